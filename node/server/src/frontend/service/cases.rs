//! Cases for front ends. Each method checks the caller's role. [`stakehold_actors::domain::customers::cases`] has the rules.

use std::cmp::Reverse;

use stakehold_actors::{
    api::ApiError,
    domain::{
        command::AdminCommand,
        customers::cases::{Case, CaseId, CaseQuery, Finding, Review},
        oversight::{AdminOutcome, AdminQuery, AdminRequest},
        types::{Refusal, Role, Roles},
    },
};

use super::{CallError, RequestContext, admin::Gathered};

/// Support is left out, so that it cannot warn a suspect.
pub(crate) const CASE_READERS: Roles = Roles::of(&[Role::Risk, Role::Auditor]);

fn cases_of(outcome: AdminOutcome) -> Vec<Case> {
    if let AdminOutcome::Cases(cases) = outcome { cases } else { Vec::new() }
}

impl RequestContext<'_> {
    pub fn now_ms(&self) -> u64 {
        self.api.clock.now_ms()
    }

    /// Newest first.
    pub async fn cases(&self, query: CaseQuery) -> Result<Gathered<Case>, CallError> {
        self.require_role(CASE_READERS)?;
        let (mut cases, is_complete) = self.api.gather(AdminQuery::Cases(query), cases_of).await?;
        cases.sort_by_key(|case| Reverse(case.key()));
        cases.truncate(query.limit as usize);
        Ok((cases, is_complete))
    }

    pub async fn case(&self, id: CaseId) -> Result<Case, CallError> {
        self.require_role(CASE_READERS)?;
        let found = cases_of(self.api.read_admin(id.cell(), AdminQuery::Case(id)).await?).pop();
        Ok(found.ok_or(ApiError::Refused(Refusal::UnknownCase))?)
    }

    /// Returns the new case, or the one that the finding repeats.
    pub async fn open_case(&mut self, finding: Finding) -> Result<Case, CallError> {
        self.require_role(Roles::of(&[Role::Risk]))?;
        finding.validate().map_err(ApiError::from)?;
        self.confirm_token().await?;
        let request = AdminRequest::OpenCase { actor: self.principal().actor(), finding: Box::new(finding) };
        Ok(cases_of(self.api.backend.admin(request).await?).pop().ok_or(ApiError::Unknown)?)
    }

    /// The request's reason becomes the review's note.
    pub async fn review_case(&mut self, case: CaseId, confirms: bool) -> Result<Case, CallError> {
        let review = Review { confirms, reviewer: self.principal().actor(), note: self.reason.clone() };
        self.administer(AdminCommand::ReviewCase { case, review }).await?;
        self.case(case).await
    }
}
