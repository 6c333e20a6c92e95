//! What a match's score means for its markets.

use std::sync::Arc;

use super::Base;
use crate::domain::{
    matches::RuleKind,
    types::{MarketId, MarketStatus, Refusal},
};

impl Base {
    /// The kind of a ruled market that was created in [`selection_ids`](crate::domain::rules::Rules::selection_ids) or later.
    pub(crate) fn new_rule(&self, id: MarketId) -> Result<Option<RuleKind>, Refusal> {
        let scored = self.matches.scored(self.markets.get(id).ok_or(Refusal::UnknownMarket)?);
        let is_new = self.rules.selection_ids && Some(id) > self.matches.last_old_market;
        Ok(scored.filter(|_| is_new).map(|scored| scored.rule.kind))
    }

    /// Tells a market what no snapshot stores for it: its format's rules, and the runners that the score has decided.
    pub(crate) fn derive_guards(&mut self, id: MarketId) {
        let Some(market) = self.markets.get(id).filter(|_| self.rules.known_outcomes) else { return };
        let known = self.matches.known.get(&market.definition().event);
        let rule = known.and_then(|known| Some((&known.scored(id)?.rule, known.board)));
        let is_decided = |runner| rule.is_some_and(|(rule, board)| rule.decides_runner(board, runner));
        let decided = market.definition().runners.iter().zip(0..).filter(|(runner, _)| is_decided(runner.id));
        let guard = (market.status() != MarketStatus::Closed).then(|| decided.map(|(_, number)| number).collect());
        if !market.has_guard(self.rules, guard.as_ref()) {
            Arc::make_mut(&mut self.markets.slot_mut(id).expect("it was read").market).set_guard(self.rules, guard);
        }
    }

    /// Records that it is.
    pub(crate) fn follow_score(&mut self, id: MarketId) {
        let Some((event, settlement)) = self.markets.get(id).map(|it| (it.definition().event, it.settlement())) else {
            return;
        };
        let markets = self.matches.known.get_mut(&event).into_iter().flat_map(|known| &mut known.markets);
        markets.filter(|scored| scored.market == id).for_each(|scored| scored.settlement = settlement);
    }
}
