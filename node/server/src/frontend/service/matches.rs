//! The matches that wait for a trader, and the rules of markets, for front ends.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use stakehold_actors::{
    api::ApiError,
    domain::{
        matches::RuleKind,
        oversight::{AdminOutcome, AdminQuery},
        types::{MarketId, Refusal},
    },
};
use stakehold_raft::CellId;

use super::{Api, CallError, RequestContext, results::RESULT_READERS};
use crate::protocol::json::{all, matches::WaitingMatches};

/// A market's rule never changes. Forgetting bounds the memory, and lets a recovered cell use a market's id again.
const REMEMBERED_MS: u64 = 10_000;

/// The answers that were read in one period.
#[derive(Default)]
pub(super) struct NewRules(Mutex<(u64, BTreeMap<MarketId, Option<RuleKind>>)>);

impl Api {
    fn remembered_rules(&self) -> MutexGuard<'_, (u64, BTreeMap<MarketId, Option<RuleKind>>)> {
        let (mut rules, period) =
            (self.new_rules.0.lock().unwrap_or_else(PoisonError::into_inner), self.monotonic_ms() / REMEMBERED_MS);
        if rules.0 != period {
            *rules = (period, BTreeMap::new());
        }
        rules
    }

    /// See [`AdminOutcome::NewRule`].
    pub(crate) async fn new_rule(&self, market: MarketId) -> Result<Option<RuleKind>, ApiError> {
        let Some(cell) = market.cell().filter(|_| self.is_upgraded()) else { return Ok(None) };
        if let Some(known) = self.remembered_rules().1.get(&market) {
            return Ok(*known);
        }
        match self.read_admin(CellId(cell), AdminQuery::NewRule(market)).await {
            Ok(AdminOutcome::NewRule(Ok(rule))) => {
                self.remembered_rules().1.insert(market, rule);
                Ok(rule)
            }
            Ok(AdminOutcome::NewRule(Err(_))) | Err(ApiError::Refused(_)) => {
                Err(ApiError::Refused(Refusal::UnknownMarket))
            }
            _ => Err(ApiError::Unavailable),
        }
    }
}

impl RequestContext<'_> {
    pub(crate) async fn waiting_matches(&self) -> Result<WaitingMatches, CallError> {
        self.require_role(RESULT_READERS)?;
        if !self.api.is_upgraded() {
            return Ok(WaitingMatches { matches: Vec::new(), complete: true });
        }
        let of = |outcome| if let AdminOutcome::WaitingMatches(all) = outcome { all } else { Vec::new() };
        let (mut waiting, complete) = self.api.gather(AdminQuery::WaitingMatches(self.api.clock.now_ms()), of).await?;
        waiting.sort_by_key(|one| (one.start.or(one.event.open_date), one.event.event));
        Ok(WaitingMatches { matches: all(waiting), complete })
    }
}
