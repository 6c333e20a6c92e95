//! Applies a market's result to one bet when it is read, from memory or from the archive.

use serde::{Deserialize, Serialize};

use super::views::OrdersPage;
use crate::domain::{
    ordering::order_details::{BetOutcome, ClearedBet, OrderDetail},
    trading::lines::Parts,
    types::{MarketResult, Minor, OrderId, OrderView, Side, WinFraction},
};

/// `settled_at` is `None` until the result is paid out.
pub(crate) fn settle(bet: UnsettledBet, result: Option<&MarketResult>, settled_at: Option<u64>) -> OrderDetail {
    let UnsettledBet { mut detail, rounded_off } = bet;
    if result == Some(&MarketResult::Void) {
        void(&mut detail.order);
    }
    detail.facts.cleared =
        result.zip(settled_at).and_then(|(result, at)| cleared(&detail.order, rounded_off, result, at));
    detail
}

/// Shows the order's matched part as void. Idempotent.
pub(crate) fn void(order: &mut OrderView) {
    order.voided += std::mem::take(&mut order.matched);
    order.matched_value = 0;
}

fn cleared(order: &OrderView, rounded_off: u32, result: &MarketResult, settled_at: u64) -> Option<ClearedBet> {
    let (outcome, profit) = match result {
        MarketResult::Fractions(fractions) if order.matched.is_positive() => {
            match fractions.iter().find(|(runner, _)| *runner == order.runner) {
                Some((_, fraction)) => bet_result(order, rounded_off, *fraction),
                // The line has pushed.
                None => (BetOutcome::Void, Minor::ZERO),
            }
        }
        _ if order.voided.is_positive() => (BetOutcome::Void, Minor::ZERO),
        _ => return None,
    };
    Some(ClearedBet { outcome, profit, settled_at })
}

/// A back gains its part of the fills' winnings, and loses its part of the stake. A lay gains the opposite.
fn bet_result(order: &OrderView, rounded_off: u32, fraction: WinFraction) -> (BetOutcome, Minor) {
    let (Parts { won, lost, of }, stake) = (Parts::of(order.runner, fraction), i128::from(order.matched.0));
    let winnings = (order.matched_value - i128::from(rounded_off)) / 100 - stake;
    let backers = i128::from(won) * winnings - i128::from(lost) * stake;
    let (parts, gain) = match order.side {
        Side::Back => ((won, lost), backers),
        Side::Lay => ((lost, won), -backers),
    };
    let outcome = match parts {
        (0, _) => BetOutcome::Lost,
        (_, 0) => BetOutcome::Won,
        _ => BetOutcome::DeadHeat,
    };
    (outcome, Minor(i64::try_from(gain.div_euclid(of.into())).expect("a profit is bounded by the order's value")))
}

/// An order's details without the market's result, which a correction can change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsettledBet {
    pub detail: OrderDetail,
    /// Hundredths of a minor unit that rounding took off the liabilities of all its fills.
    pub rounded_off: u32,
}

/// Which orders of a market to read.
#[derive(Clone, Debug)]
pub enum Selection {
    /// `ids` must ascend. Unknown ones are skipped.
    Ids { ids: Vec<OrderId>, with_fills: bool },
    /// A page of all accounts' orders.
    Page(OrdersPage),
}

impl Selection {
    /// Whether it includes an id above `above` and up to `highest` in a closed market, where no order is open.
    pub(crate) fn overlaps(&self, above: Option<OrderId>, highest: OrderId) -> bool {
        match self {
            Self::Ids { ids, .. } => {
                ids.get(ids.partition_point(|id| Some(*id) <= above)).is_some_and(|id| *id <= highest)
            }
            Self::Page(page) => !page.open && page.after < Some(highest),
        }
    }

    pub(crate) fn limit(&self) -> usize {
        match self {
            Self::Ids { ids, .. } => ids.len(),
            Self::Page(page) => page.limit as usize,
        }
    }
}
