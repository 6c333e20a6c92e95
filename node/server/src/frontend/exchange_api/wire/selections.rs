//! The selection ids of a market's runners.
//!
//! On Betfair an id names the same runner in every market, and bots keep tables of them. A ruled market numbers its runners
//! from 1, where Betfair has its correct scores in another order.

use stakehold_actors::{
    api::ApiError,
    domain::{
        matches::RuleKind,
        trading::lines::Handicap,
        types::{MarketId, RunnerId},
    },
};

use super::Decimal;
use crate::frontend::service::Api;

/// Betfair's ids of 0-0, 0-1 and so on to 3-3.
const SCORES: [u64; 16] = [1, 4, 9, 16, 2, 3, 8, 15, 5, 6, 7, 14, 10, 11, 12, 13];
/// Far above Betfair's ids, and within the 32 bits that some clients have for one.
const APART: u64 = 2_000_000_000;
/// More runners than any rule has.
const RULED_MAX: u64 = 100;

/// The default keeps the ids that the market's runners have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Selections(Option<RuleKind>);

impl Selections {
    pub async fn of(api: &Api, market: MarketId) -> Result<Self, ApiError> {
        api.new_rule(market).await.map(Self)
    }

    pub fn id(self, runner: RunnerId) -> u64 {
        match (self.0, runner.selection().0) {
            (None, own) => own,
            (Some(RuleKind::CorrectScore), place @ 1..=16) => SCORES[place as usize - 1],
            (Some(_), place) => APART + place,
        }
    }

    /// `None` if the market cannot have this selection at this handicap.
    pub fn runner_at(self, id: u64, handicap: Option<Decimal>) -> Option<RunnerId> {
        let own = match self.0 {
            None => RunnerId(id),
            Some(_) => (1..RULED_MAX).map(RunnerId).find(|runner| self.id(*runner) == id)?,
        };
        own.at(Handicap::from_millionths(handicap.unwrap_or_default().0)?)
    }
}
