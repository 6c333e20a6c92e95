//! Results that rest, for front ends.

use stakehold_actors::domain::{
    lifecycle::PendingResult,
    oversight::{AdminOutcome, AdminQuery},
    types::{Actor, MarketId, Role, Roles},
};
use stakehold_raft::CellId;

use super::{CallError, RequestContext};
use crate::protocol::json::{
    all,
    results::{PendingMarket, PendingResults},
};

pub(crate) const RESULT_READERS: Roles = Roles::of(&[Role::Trader, Role::Risk, Role::Auditor]);

fn pending_of(outcome: AdminOutcome) -> Vec<PendingResult> {
    if let AdminOutcome::PendingResults(all) = outcome { all } else { Vec::new() }
}

impl RequestContext<'_> {
    /// Checks no role: the caller must have read the market. That read has succeeded, so a failure is not reported.
    pub(crate) async fn pending_result(&self, market: MarketId) -> Option<PendingResult> {
        let cell = CellId(market.cell().filter(|_| self.api.is_upgraded())?);
        pending_of(self.api.read_admin(cell, AdminQuery::PendingResults(Some(market))).await.ok()?).pop()
    }

    pub(crate) async fn pending_results(&self) -> Result<PendingResults, CallError> {
        self.require_role(RESULT_READERS)?;
        if !self.api.is_upgraded() {
            return Ok(PendingResults { results: Vec::new(), wrong: Vec::new(), complete: true });
        }
        let (mut pending, has_all) = self.api.gather(AdminQuery::PendingResults(None), pending_of).await?;
        pending.sort_by_key(|pending| (pending.given, pending.market.market));
        let wrong_of = |outcome| if let AdminOutcome::WrongResults(all) = outcome { all } else { Vec::new() };
        let (wrong, is_complete) = self.api.gather(AdminQuery::WrongResults, wrong_of).await?;
        let actor = self.principal().actor();
        let is_entitled = self.require_role(Roles::of(&[Role::Trader])).is_ok() && actor.service_key().is_none();
        let row = |pending: PendingResult| {
            let is_second = actor == Actor::Operator || !actor.stands_behind(pending.giver);
            let can_confirm = is_entitled && is_second && !pending.is_contested;
            PendingMarket::new(pending, can_confirm)
        };
        Ok(PendingResults {
            results: pending.into_iter().map(row).collect(),
            wrong: all(wrong),
            complete: has_all && is_complete,
        })
    }
}
