//! The match projection of a book: an account's fills on one runner, singly or rolled up.

use stakehold_actors::domain::{
    ordering::order_details::OrderDetail,
    types::{Minor, Side},
};

use super::common::group;
use crate::frontend::exchange_api::wire::{Decimal, Id, Money, Time};

words! { MatchProjection { NoRollup, RolledUpByPrice, RolledUpByAvgPrice } }

object! { Match { side: Side, price: Decimal, size: Money } optional { bet_id: Id, match_id: Id, match_date: Time } }

impl Match {
    fn new(side: Side, price: Decimal, size: Minor) -> Self {
        Self { side, price, size: Money(size), bet_id: None, match_id: None, match_date: None }
    }
}

impl MatchProjection {
    /// Void fills are left out.
    pub fn apply(self, orders: &[&OrderDetail]) -> Vec<Match> {
        let matched = orders.iter().copied().filter(|detail| detail.order.matched.is_positive());
        match self {
            Self::NoRollup => matched.flat_map(fills).collect(),
            Self::RolledUpByPrice => group(matched.flat_map(fills), |fill| Some((fill.side, fill.price.0)))
                .into_iter()
                .map(|((side, price), fills)| {
                    Match::new(side, Decimal(price), fills.iter().map(|fill| fill.size.0).sum())
                })
                .collect(),
            Self::RolledUpByAvgPrice => group(matched.map(|detail| &detail.order), |order| Some(order.side))
                .into_iter()
                .map(|(side, orders)| {
                    let size = orders.iter().map(|order| order.matched).sum();
                    let value = orders.iter().map(|order| order.matched_value).sum();
                    Match::new(side, Decimal::average_price(value, size), size)
                })
                .collect(),
        }
    }
}

/// Of an order with very many fills, the earlier ones are known only by price.
fn fills(detail: &OrderDetail) -> impl Iterator<Item = Match> {
    let (side, bet_id) = (detail.order.side, Some(Id(detail.order.order.0)));
    let at = move |price: u32, size| Match { bet_id, ..Match::new(side, Decimal::from_hundredths(price), size) };
    let latest = detail.fills.iter().map(move |fill| Match {
        match_id: Some(Id(fill.position.into())),
        match_date: Some(Time(fill.at)),
        ..at(fill.price, fill.size)
    });
    detail.earlier_fills.iter().map(move |&(price, size)| at(price, size)).chain(latest)
}
