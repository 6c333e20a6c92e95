//! Corrections for front ends. [`stakehold_actors::domain::oversight::corrections`] has the rules.

use std::{cmp::Reverse, collections::BTreeMap};

use stakehold_actors::{
    api::ApiError,
    domain::{
        oversight::{
            admin::{AdminOutcome, AdminQuery, AdminRequest, Role, Roles},
            corrections::{Corrected, Correction, CorrectionId, Impact, LISTED_MAX},
        },
        types::{AccountId, Minor, Refusal},
    },
};
use stakehold_raft::{CellId, ids::kind};

use super::{CallError, RequestContext, cases::CASE_READERS};
use crate::protocol::json::{
    all,
    corrections::{CorrectionImpact, CorrectionPreview, Corrections},
};

/// Not the traders, whose errors they may be.
pub(crate) const CORRECTORS: Roles = Roles::of(&[Role::Risk]);
const IMPACTS_MAX: usize = 1_000;

fn corrections_of(outcome: AdminOutcome) -> Vec<Corrected> {
    if let AdminOutcome::Corrections(made) = outcome { made } else { Vec::new() }
}

impl RequestContext<'_> {
    pub(crate) async fn correct(&mut self, correction: Correction) -> Result<(), CallError> {
        self.require_role(CORRECTORS)?;
        self.cell_of(&correction)?;
        self.confirm_token().await?;
        let (actor, reason) = (self.principal().actor(), self.reason.clone());
        self.api.backend.admin(AdminRequest::Correct { actor, reason, correction: correction.into() }).await?;
        Ok(())
    }

    pub(crate) async fn preview(&self, correction: Correction) -> Result<CorrectionPreview, CallError> {
        self.require_role(CASE_READERS)?;
        let answer = self.api.read_admin(self.cell_of(&correction)?, AdminQuery::Preview(correction.into())).await?;
        let AdminOutcome::Preview(preview) = answer else { return Err(ApiError::Unavailable.into()) };
        let preview = preview.map_err(ApiError::Refused)?;
        let payers = preview.accounts.iter().filter(|impact| impact.collected.is_positive());
        let available = self.available(payers.map(|impact| impact.account).collect()).await?;
        let row = |&Impact { account, least, most, collected }: &Impact| {
            let would_owe = (collected - available.get(&account).copied().unwrap_or_default()).or_zero().0;
            CorrectionImpact { account: account.0, least: least.0, most: most.0, collected: collected.0, would_owe }
        };
        let mut accounts = Vec::from_iter(preview.accounts.iter().map(row));
        accounts.sort_by_key(|row| Reverse((row.would_owe, row.least.abs().max(row.most.abs()))));
        let would_owe = accounts.iter().map(|row| row.would_owe).sum();
        let more_accounts = accounts.drain(accounts.len().min(IMPACTS_MAX)..).count();
        Ok(CorrectionPreview { matches: preview.matches, stake: preview.stake.0, accounts, more_accounts, would_owe })
    }

    pub(crate) async fn corrections(&self) -> Result<Corrections, CallError> {
        self.require_role(CASE_READERS)?;
        let (mut made, has_all) = self.api.gather(AdminQuery::Corrections(Vec::new()), corrections_of).await?;
        made.sort_by_key(|made| Reverse(made.id));
        made.truncate(LISTED_MAX);
        let debts_of = |outcome| if let AdminOutcome::Debts(debts) = outcome { debts } else { Vec::new() };
        let (mut debts, is_complete) = self.api.gather(AdminQuery::Debts, debts_of).await?;
        debts.sort_by_key(|debt| Reverse(debt.left));
        Ok(Corrections { corrections: all(made), debts: all(debts), complete: has_all && is_complete })
    }

    /// Checks no role: the caller must have found the id in a statement that it may read.
    pub(crate) async fn corrected(&self, id: CorrectionId) -> Result<Option<Corrected>, CallError> {
        Ok(corrections_of(self.api.read_admin(id.cell(), AdminQuery::Corrections(vec![id])).await?).pop())
    }

    fn cell_of(&self, correction: &Correction) -> Result<CellId, ApiError> {
        let unknown = correction.fix.market().map_or(Refusal::NothingToCorrect, |_| Refusal::UnknownMarket);
        correction.fix.cell(self.api.backend.cells().ok_or(ApiError::Unavailable)?).ok_or(ApiError::Refused(unknown))
    }

    async fn available(&self, accounts: Vec<AccountId>) -> Result<BTreeMap<AccountId, Minor>, ApiError> {
        let (cells, mut by_cell) = (self.api.backend.cells().ok_or(ApiError::Unavailable)?, BTreeMap::new());
        for account in accounts {
            by_cell.entry(cells.cell_of(kind::ACCOUNT, account.0)).or_insert_with(Vec::new).push(account);
        }
        let mut found = BTreeMap::new();
        for (cell, accounts) in by_cell {
            if let AdminOutcome::Available(amounts) =
                self.api.read_admin(cell, AdminQuery::Available(accounts.clone())).await?
            {
                found.extend(accounts.into_iter().zip(amounts));
            }
        }
        Ok(found)
    }
}
