//! The markets of a match whose result no longer follows its score.

use std::collections::BTreeSet;

use super::Corrections;
use crate::domain::{
    base::Base,
    lifecycle::{WrongResult, winners},
    market::Market,
    types::MarketResult,
};

impl Corrections {
    /// A market that staff have voided is not listed.
    pub(crate) fn wrong_results(&self, base: &Base) -> Vec<WrongResult> {
        let wrong = self
            .strayed(base)
            .filter(|(market, due)| market.result().is_some_and(|paid| ![due, &MarketResult::Void].contains(&paid)));
        wrong
            .map(|(market, due)| WrongResult { market: market.summary(), winners: winners(market, &due), due })
            .collect()
    }

    /// The markets that a score settled and that have stopped following it, although staff may only have corrected bets
    /// there in an older format. Each has the result that the score gives now.
    pub(crate) fn strayed<'a>(&self, base: &'a Base) -> impl Iterator<Item = (&'a Market, MarketResult)> {
        let corrected = self.made.values().filter_map(|made| made.correction.fix.market());
        BTreeSet::from_iter(corrected).into_iter().filter_map(|id| {
            let market =
                base.markets.get(id).filter(|market| !market.finalised() && !base.matches.follows_score(market))?;
            let (scored, known) = (base.matches.scored(market)?, base.matches.known.get(&market.definition().event)?);
            Some((market, scored.rule.result(known.board, market.definition()).filter(|_| scored.settlement > 0)?))
        })
    }
}
