//! Corrections for front ends. [`stakehold_actors::domain::corrections`] has the rules.

use std::{cmp::Reverse, collections::BTreeMap};

use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::{
        corrections::{Aftermath, Corrected, Correction, CorrectionId, Fix},
        oversight::{AdminOutcome, AdminQuery, AdminRequest},
        reads::corrections::{Impact, LISTED_MAX, PREVIEWED_MAX, Preview},
        sportsbook::{SpanLegs, VoidedTicket},
        types::{AccountId, Minor, Refusal, Role, Roles},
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

fn corrections_of(outcome: AdminOutcome) -> Vec<Corrected> {
    if let AdminOutcome::Corrections(made) = outcome { made } else { Vec::new() }
}

impl RequestContext<'_> {
    pub(crate) async fn correct(&mut self, correction: Correction) -> Result<(), CallError> {
        self.require_role(CORRECTORS)?;
        self.cell_of(&correction)?;
        self.require_result_for_write_off(&correction).await?;
        self.confirm_token().await?;
        let (actor, reason) = (self.principal().actor(), self.reason.clone());
        self.api.backend.admin(AdminRequest::Correct { actor, reason, correction: correction.into() }).await?;
        Ok(())
    }

    /// Before the result, the debtor could pass the margin that the house has paid on to an accomplice. Its cell does not
    /// know the market.
    async fn require_result_for_write_off(&mut self, correction: &Correction) -> Result<(), CallError> {
        let Fix::WriteOff { market, .. } = correction.fix else { return Ok(()) };
        match self.call(Request::GetMarket { market }).await?.0 {
            Response::Market(view) if view.result.is_none() => Err(ApiError::Invalid(
                "A debt is written off after the market's result, which may still repay it.".into(),
            )
            .into()),
            _ => Ok(()),
        }
    }

    pub(crate) async fn preview(&mut self, correction: Correction) -> Result<CorrectionPreview, CallError> {
        self.require_role(CASE_READERS)?;
        self.require_result_for_write_off(&correction).await?;
        let cell = self.cell_of(&correction)?;
        let answer = self.api.read_admin(cell, AdminQuery::Preview(correction.clone().into())).await?;
        let AdminOutcome::Preview(preview) = answer else { return Err(ApiError::Unavailable.into()) };
        let Preview { matches, stake, accounts: mut impacts } = preview.map_err(ApiError::Refused)?;
        let debtors =
            self.rows(&impacts).await?.into_iter().filter(|row| row.would_owe > 0).map(|row| AccountId(row.account));
        let query = AdminQuery::Aftermath(correction.into(), debtors.collect());
        let Aftermath { house, legs, hedges } = match self.api.is_upgraded() {
            true if let AdminOutcome::Aftermath(aftermath) = self.api.read_admin(cell, query).await? => aftermath,
            _ => Aftermath::default(),
        };
        let (mut tickets, more_tickets) = self.voided_tickets(legs).await?;
        impacts.extend(tickets.iter().map(|ticket| ticket.impact));
        let mut accounts = self.rows(&impacts).await?;
        accounts.sort_by_key(|row| Reverse((row.would_owe, row.least.abs().max(row.most.abs()))));
        Ok(CorrectionPreview {
            matches,
            stake: stake.0,
            would_owe: accounts.iter().map(|row| row.would_owe).sum(),
            more_accounts: accounts.drain(accounts.len().min(PREVIEWED_MAX)..).count(),
            accounts,
            house_least: house.0.0,
            house_most: house.1.0,
            more_tickets: more_tickets + tickets.drain(tickets.len().min(PREVIEWED_MAX)..).count() as u64,
            tickets: all(tickets),
            hedges: all(hedges),
        })
    }

    /// One for each account, with what its wallet lacks.
    async fn rows(&self, impacts: &[Impact]) -> Result<Vec<CorrectionImpact>, ApiError> {
        let sums = Impact::by_account(impacts.iter().copied());
        let payers = sums.iter().filter(|impact| impact.collected.is_positive());
        let available = self.available(payers.map(|impact| impact.account).collect()).await?;
        let row = |Impact { account, least, most, collected }| {
            let would_owe = (collected - available.get(&account).copied().unwrap_or_default()).or_zero().0;
            CorrectionImpact { account: account.0, least: least.0, most: most.0, collected: collected.0, would_owe }
        };
        Ok(sums.into_iter().map(row).collect())
    }

    /// Those that the cells list, largest first, and the number of the others. Every cell must answer.
    async fn voided_tickets(&self, legs: Option<SpanLegs>) -> Result<(Vec<VoidedTicket>, u64), ApiError> {
        let Some(legs) = legs else { return Ok(Default::default()) };
        let of_cell = |outcome| {
            if let AdminOutcome::VoidedTickets(some, more) = outcome { vec![(some, more)] } else { Vec::new() }
        };
        let (cells, true) = self.api.gather(AdminQuery::VoidedTickets(legs), of_cell).await? else {
            return Err(ApiError::Unavailable);
        };
        let mut tickets = Vec::from_iter(cells.iter().flat_map(|(some, _)| some).copied());
        tickets.sort_by_key(|ticket| Reverse(ticket.stake));
        Ok((tickets, cells.iter().map(|(_, more)| more).sum()))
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
