//! A cell's matches.

use super::{Match, Scored};
use crate::domain::{
    containers::buckets::Buckets,
    market::Market,
    types::{EventId, MarketId, RunnerId},
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Matches {
    pub known: Buckets<EventId, Match>,
    /// The last market from before `Rules::selection_ids`.
    pub last_old_market: Option<MarketId>,
}

impl Matches {
    pub(crate) fn scored(&self, market: &Market) -> Option<&Scored> {
        self.known.get(&market.definition().event)?.scored(market.id())
    }

    /// Tells the market's runners that the score has [ruled out](super::Rule::rules_out).
    pub(crate) fn ruled_out(&self, market: &Market) -> impl Fn(RunnerId) -> bool {
        let known = self.known.get(&market.definition().event);
        let rule = known.and_then(|known| Some((&known.scored(market.id())?.rule, known.board)));
        move |runner| rule.is_some_and(|(rule, board)| rule.rules_out(board, runner))
    }

    /// Whether the market's present result is the score's.
    pub(crate) fn follows_score(&self, market: &Market) -> bool {
        self.scored(market).is_some_and(|scored| scored.settlement == market.settlement())
    }
}
