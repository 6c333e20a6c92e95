//! Results that rest in the reference exchange (`docs/exchange-rules.md`).

use stakehold_actors::domain::{
    command::Verdict,
    types::{MarketId, MarketResult, Refusal, RunnerId},
};

use super::{
    cell::{Cell, Due, MONEY_SAFEGUARDS},
    lifecycle::Moves,
    market::Market,
};

#[derive(Clone, Debug)]
pub struct Rest {
    pub result: MarketResult,
    pub seconds: u32,
    pub is_score: bool,
    next: u64,
}

impl Market {
    /// Fractions are the same result in any order.
    fn spelt(&self, result: &MarketResult) -> Result<MarketResult, Refusal> {
        let mut trial = self.clone();
        trial.settle(result)?;
        Ok(match trial.result {
            Some(MarketResult::Fractions(mut shares)) if trial.finishing_order.is_empty() => {
                shares.sort_by_key(|(id, _)| self.definition.runners.iter().position(|runner| runner.id == *id));
                MarketResult::Fractions(shares)
            }
            _ => result.clone(),
        })
    }

    /// A runner that the result places cannot be removed.
    pub fn rest_without(&self, runner: RunnerId) -> Result<Option<Rest>, Refusal> {
        let mut rest = self.rest.clone();
        match rest.as_mut().map(|rest| &mut rest.result) {
            Some(MarketResult::FinishingOrder(order)) if order.concat().contains(&runner) => {
                return Err(Refusal::InvalidResult);
            }
            Some(MarketResult::Fractions(shares))
                if shares.iter().any(|(id, share)| *id == runner && share.numerator > 0) =>
            {
                return Err(Refusal::InvalidResult);
            }
            Some(MarketResult::Fractions(shares)) => shares.retain(|(id, _)| *id != runner),
            _ => {}
        }
        Ok(rest)
    }

    fn lapse_unmatched(&mut self) -> Moves {
        let open = self.all_open();
        if !self.is_reconciling() && open.iter().all(|at| self.orders[*at].sp.is_none()) {
            open.into_iter().for_each(|at| self.lapse(at));
        }
        self.release_all()
    }
}

impl Cell {
    pub(super) fn is_resting(&self, id: MarketId) -> bool {
        self.markets.get(&id).is_some_and(|market| market.rest.is_some())
    }

    /// A first result, or one in the place of that which rests.
    pub(super) fn give(&mut self, id: MarketId, result: &MarketResult, is_score: bool) -> Result<(), Refusal> {
        let (has_tickets, rest_s, now) = (!self.subscribers(id).is_empty(), self.rest_s, self.stamp);
        let market = self.market(id)?;
        let Some(spelt) = (rest_s.is_some() || market.rest.is_some()).then(|| market.spelt(result)).transpose()? else {
            return self.close(id, result, is_score);
        };
        let has_stakes = has_tickets || market.has_matched;
        match (rest_s, market.rest.as_ref().is_some_and(|rest| rest.result == spelt)) {
            (Some(_), true) => {}
            (None, true) => self.end_rest(id),
            (Some(seconds), false) if seconds > 0 && has_stakes => {
                let next = (now + 1_000).next_multiple_of(1_000);
                market.rest = Some(Rest { result: spelt, seconds, is_score, next });
                self.due.insert((next, Due::Rest(id)));
                self.halt(id)?;
                self.live(id, |market| Ok(market.lapse_unmatched()))?;
            }
            _ => self.close(id, result, is_score)?,
        }
        Ok(())
    }

    fn close(&mut self, id: MarketId, result: &MarketResult, is_score: bool) -> Result<(), Refusal> {
        self.live(id, |market| market.settle(result).map(|()| Moves::default()))?;
        self.market(id)?.rest = None;
        self.due.insert((self.stamp, Due::Settlement(id)));
        if is_score {
            self.follow_score(id);
        }
        Ok(())
    }

    pub(super) fn end_rest(&mut self, id: MarketId) {
        if let Some(rest) = self.markets[&id].rest.clone() {
            self.close(id, &rest.result, rest.is_score).expect("it still fits");
        }
    }

    pub(super) fn count_second(&mut self, id: MarketId, at: u64) {
        let next = (self.stamp + 1).next_multiple_of(1_000);
        let Some(rest) = self.market(id).ok().and_then(|market| market.rest.as_mut()).filter(|rest| rest.next == at)
        else {
            return;
        };
        (rest.seconds, rest.next) = (rest.seconds - 1, next);
        if rest.seconds == 0 { self.end_rest(id) } else { _ = self.due.insert((next, Due::Rest(id))) }
    }

    pub(super) fn confirm(&mut self, id: MarketId) -> Result<Verdict, Refusal> {
        if self.format < MONEY_SAFEGUARDS {
            return Err(Refusal::WrongState);
        }
        self.market(id)?;
        self.end_rest(id);
        if self.markets[&id].result.is_some() { Ok(Verdict::Done) } else { Err(Refusal::WrongState) }
    }
}
