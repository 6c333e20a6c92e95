//! Applies a market's result to one bet when it is read, from memory or from the archive.

use crate::domain::{
    archive::filed_details::UnsettledBet,
    ordering::order_details::{BetOutcome, ClearedBet, OrderDetail},
    types::{MarketResult, Minor, OrderView, Side, WinFraction},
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
            let (_, fraction) = fractions.iter().find(|(runner, _)| *runner == order.runner)?;
            bet_result(order, rounded_off, *fraction)
        }
        _ if order.voided.is_positive() => (BetOutcome::Void, Minor::ZERO),
        _ => return None,
    };
    Some(ClearedBet { outcome, profit, settled_at })
}

/// A back gains the fraction of what its fills return, less its stake. A lay gains the opposite.
fn bet_result(order: &OrderView, rounded_off: u32, fraction: WinFraction) -> (BetOutcome, Minor) {
    let (share, whole) = (i128::from(fraction.numerator), i128::from(fraction.denominator));
    let returned = (order.matched_value - i128::from(rounded_off)) / 100;
    let backers = share * returned - whole * i128::from(order.matched.0);
    let (won, gain) = match order.side {
        Side::Back => (share, backers),
        Side::Lay => (whole - share, -backers),
    };
    let outcome = match won {
        0 => BetOutcome::Lost,
        _ if won == whole => BetOutcome::Won,
        _ => BetOutcome::DeadHeat,
    };
    (outcome, Minor(i64::try_from(gain.div_euclid(whole)).expect("a profit is bounded by the order's value")))
}
