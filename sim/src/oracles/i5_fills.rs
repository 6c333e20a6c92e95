//! I5 for the fills of a batch, a cross-match or an auction, as the journal records them. No fill breaks a limit, makers
//! are matched in priority and at their own price, an auction has one price, and no layer in it exceeds its liability.
//!
//! The reference exchange checks that these are the right fills, and I2 that the house cannot lose by them.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::Trade,
    domain::{
        reads::fills::{Fill, FillKind},
        types::{AccountId, OrderId, OrderView, Persistence, Side},
    },
};

use super::{
    Violation,
    bets::{HOUSE, Pitch, liability},
    ensure,
};

/// The stake that each order has matched in one market operation.
pub type Given = BTreeMap<OrderId, i64>;

/// Checks the fills of one market operation, and adds them to the model.
pub fn write_down(
    pitch: &mut Pitch,
    fills: &[Fill],
    trades: &[Trade],
    orders: &[(AccountId, &OrderView)],
) -> Result<Given, Violation> {
    let (mut given, mut public) = (Given::new(), Vec::new());
    // A taker's record, and those of the makers that it met.
    for records in fills.chunk_by(|_, next| !next.taker) {
        let taker = &records[0];
        for fill in records {
            keeps_limit(pitch, fill, orders)?;
            let stake = given.get(&fill.order).copied().unwrap_or_default() + fill.size.0;
            if fill.kind == FillKind::StartingPrice {
                ensure!(
                    (fill.runner, fill.price) == (fills[0].runner, fills[0].price),
                    "I5",
                    "an auction gave {fills:?}"
                );
                let (owed, most) = (liability(stake, fill.price), pitch.bets[&fill.order].cost());
                ensure!(fill.side == Side::Back || owed <= most, "I5", "{fill:?} exceeds a liability of {most}");
            } else if !fill.taker {
                is_next(pitch, fill, taker.account, &given)?;
            }
            given.insert(fill.order, stake);
        }
        let (legs, other) = match records {
            [_, _, ..] if taker.kind == FillKind::Cross => (records, HOUSE),
            [_, maker] if maker.side != taker.side => (&records[..1], maker.order),
            _ => return Err(Violation::new("I5", format!("{records:?} are not the sides of a match"))),
        };
        for &Fill { order, runner, side, price, size, kind, .. } in legs {
            pitch.fill(order, other, size.0, price);
            if other == HOUSE {
                pitch.runners.entry(runner).or_default().matched[usize::from(side == Side::Back)] += size.0;
            }
            public.extend((kind != FillKind::StartingPrice).then_some(Trade { runner, price, size }));
        }
    }
    let mut told = trades.to_vec();
    for trades in [&mut told, &mut public] {
        trades.sort_by_key(|trade| trade.runner);
    }
    ensure!(told == public, "I5", "the feed has the trades {told:?}, and the journal {public:?}");
    Ok(given)
}

fn keeps_limit(pitch: &Pitch, fill: &Fill, orders: &[(AccountId, &OrderView)]) -> Result<(), Violation> {
    let Some((_, order)) = orders.iter().find(|(_, order)| order.order == fill.order) else {
        return Err(Violation::new("I5", format!("{fill:?} does not change its order")));
    };
    let (is_sp, is_auction) = (pitch.bets[&fill.order].is_sp, fill.kind == FillKind::StartingPrice);
    ensure!(is_auction || !is_sp, "I5", "{fill:?} does not wait for the starting price");
    let is_converted = is_auction && !is_sp && order.persistence == Persistence::MarketOnClose;
    let fits = if order.side == Side::Back { fill.price >= order.price } else { fill.price <= order.price };
    ensure!(fits || is_converted, "I5", "{fill:?} breaks the limit of {order:?}");
    Ok(())
}

/// The maker is the first in its queue that is neither used up nor the taker's own.
fn is_next(pitch: &Pitch, fill: &Fill, taker: AccountId, given: &Given) -> Result<(), Violation> {
    let field = &pitch.runners[&fill.runner];
    let queue = if fill.side == Side::Back { &field.backs } else { &field.lays };
    let next = queue.iter().find(|((_, id), size)| given.get(id) != Some(size) && pitch.bets[id].account != taker);
    let next = next.map(|((_, id), _)| (*id, pitch.bets[id].price));
    ensure!(next == Some((fill.order, fill.price)), "I5", "{fill:?} passed over (order, price) {next:?}");
    Ok(())
}
