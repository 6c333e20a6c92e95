//! Staff, policy, approvals, acts and restrictions for front ends. Each method checks the caller's role.
//! [`stakehold_actors::domain::oversight::admin`] has the rules.

use std::{cmp::Reverse, sync::atomic::Ordering::Relaxed, time::Duration};

use futures::future::join_all;
use stakehold_actors::{
    api::{ApiError, Principal, Request},
    domain::{
        acts::{Act, ActQuery, Deed},
        command::{AdminCommand, Approval, Decision},
        customers::{
            credentials::{Digest, UserName},
            login::{Asker, Holder},
        },
        oversight::{AdminOutcome, AdminQuery, AdminRequest},
        staff::{Policy, Safeguards, Staff, StaffView},
        types::{AccountId, Actor, ApprovalId, HOME, Minor, Reference, Refusal, Role, Roles, StaffId},
    },
    shell::{ACCOUNT_READERS, permitted},
};
use stakehold_raft::CellId;

use super::{Api, CallError, RequestContext, login::tokens, mail::Notice};

pub(crate) const ACT_READERS: Roles = Roles::of(&[Role::Risk, Role::Auditor, Role::Admin]);
/// Staff numbers have six digits.
const STAFF_IDS: std::ops::Range<u64> = 100_000..1_000_000;
/// How long a finished act waits to be recorded, a list waits for a cell, and a new policy waits to spread.
const WAIT_MAX: Duration = Duration::from_secs(3);
const POLICY_POLL: Duration = Duration::from_millis(20);

/// A one-time code that sets a password.
pub(crate) struct IssuedCode {
    pub holder: Holder,
    pub user: UserName,
    pub code: String,
    /// If set, the code works only after this approval.
    pub approval: Option<ApprovalId>,
}

/// What the cells that answered have, and whether all did.
pub(crate) type Gathered<T> = (Vec<T>, bool);

impl Api {
    /// By account.
    pub(in crate::frontend) async fn lost_withdrawals(
        &self,
    ) -> Result<Gathered<(AccountId, Reference, Minor)>, CallError> {
        let items = |outcome| if let AdminOutcome::LostWithdrawals(all) = outcome { all } else { Vec::new() };
        let (mut all, is_complete) = self.gather(AdminQuery::LostWithdrawals, items).await?;
        all.sort_by_key(|(account, ..)| *account);
        Ok((all, is_complete))
    }

    pub(super) async fn read_admin(&self, cell: CellId, query: AdminQuery) -> Result<AdminOutcome, ApiError> {
        self.backend.admin(AdminRequest::Read(cell, query)).await
    }

    async fn read_all(&self, query: &AdminQuery) -> Result<Vec<Result<AdminOutcome, ApiError>>, ApiError> {
        let read = async |cell| {
            let answer = tokio::time::timeout(WAIT_MAX, self.read_admin(cell, query.clone())).await;
            answer.unwrap_or(Err(ApiError::Unavailable))
        };
        Ok(join_all(self.backend.cells().ok_or(ApiError::Unavailable)?.all().map(read)).await)
    }

    /// Fails only if no cell answers.
    pub(super) async fn gather<T>(
        &self,
        query: AdminQuery,
        items: fn(AdminOutcome) -> Vec<T>,
    ) -> Result<Gathered<T>, ApiError> {
        let answers = self.read_all(&query).await?;
        if let (Some(Err(error)), false) = (answers.first(), answers.iter().any(Result::is_ok)) {
            return Err(error.clone());
        }
        let is_complete = answers.iter().all(Result::is_ok);
        self.admin_format_seen.fetch_or(is_complete, Relaxed);
        Ok((answers.into_iter().flatten().flat_map(items).collect(), is_complete))
    }

    /// Checks that every cell can store what a command sends it. Formats never fall.
    pub(super) async fn require_admin_format(&self) -> Result<(), ApiError> {
        if !self.admin_format_seen.load(Relaxed) {
            self.read_all(&AdminQuery::Policy).await?.into_iter().try_for_each(|answer| answer.map(drop))?;
            self.admin_format_seen.store(true, Relaxed);
        }
        Ok(())
    }

    /// Lets a caller who has set the policy rely on it. A cell that is down learns it when it returns.
    async fn await_policy(&self, query: AdminQuery, expected: AdminOutcome) {
        let has_spread = async || {
            let answers = self.read_all(&query).await.unwrap_or_default();
            answers.into_iter().flatten().all(|answer| answer == expected)
        };
        let wait = async {
            while !has_spread().await {
                tokio::time::sleep(POLICY_POLL).await;
            }
        };
        let _ = tokio::time::timeout(WAIT_MAX, wait).await;
    }

    /// Records an act whose effect lies outside the cells.
    async fn note(&self, actor: Actor, reason: &str, deed: Deed) -> Result<(), ApiError> {
        let request =
            AdminRequest::Change { actor, reason: reason.into(), command: Box::new(AdminCommand::Note(deed)) };
        match self.backend.admin(request).await {
            Ok(_) => Ok(()),
            Err(ApiError::Unknown) => Err(ApiError::Unavailable),
            Err(error) => Err(error),
        }
    }

    /// As [`note`](Self::note), for an act that must be possible while cell 0 is down. It then goes to the log.
    pub(crate) async fn note_or_log(&self, actor: Actor, reason: &str, deed: Deed) {
        if !matches!(tokio::time::timeout(WAIT_MAX, self.note(actor, reason, deed.clone())).await, Ok(Ok(()))) {
            self.metrics.logins().unrecorded_acts.fetch_add(1, Relaxed);
            tracing::warn!(?actor, reason, ?deed, "an act could not be recorded in cell 0");
        }
    }
}

impl RequestContext<'_> {
    pub(super) async fn note_before(&self, deed: Deed) -> Result<(), ApiError> {
        self.api.note(self.principal().actor(), &self.reason, deed).await
    }

    pub async fn note_after(&self, deed: Deed) {
        self.api.note_or_log(self.principal().actor(), &self.reason, deed).await;
    }

    pub async fn staff(&self) -> Result<Vec<StaffView>, CallError> {
        self.require_role(Roles::ALL)?;
        match self.api.read_admin(HOME, AdminQuery::Staff).await? {
            AdminOutcome::Staff(staff) => Ok(staff),
            _ => Err(ApiError::Unavailable.into()),
        }
    }

    /// Without safeguards if the cells' format has none.
    pub async fn policy(&self) -> Result<(Policy, Option<Safeguards>), CallError> {
        self.require_role(Roles::ALL)?;
        let query = if self.api.is_upgraded() { AdminQuery::Rules } else { AdminQuery::Policy };
        match self.api.read_admin(HOME, query).await? {
            AdminOutcome::Rules(policy, safeguards) => Ok((policy, safeguards)),
            AdminOutcome::Policy(policy) => Ok((policy, None)),
            _ => Err(ApiError::Unavailable.into()),
        }
    }

    pub async fn lost_withdrawals(&self) -> Result<Gathered<(AccountId, Reference, Minor)>, CallError> {
        self.require_role(ACCOUNT_READERS)?;
        self.api.lost_withdrawals().await
    }

    /// Newest first. Staff see those that their roles can decide, and the readers of acts see all.
    pub async fn approvals(&self) -> Result<Gathered<Approval>, CallError> {
        self.require_role(Roles::ALL)?;
        let items = |outcome| if let AdminOutcome::Approvals(all) = outcome { all } else { Vec::new() };
        let (mut approvals, is_complete) = self.api.gather(AdminQuery::Approvals, items).await?;
        let sees_all = self.require_role(ACT_READERS).is_ok();
        approvals.retain(|approval| sees_all || self.require_role(Roles::of(&[approval.role])).is_ok());
        approvals.sort_by_key(|approval| Reverse((approval.proposed, approval.id)));
        Ok((approvals, is_complete))
    }

    /// Newest first.
    pub async fn acts(&self, query: ActQuery) -> Result<Gathered<Act>, CallError> {
        self.require_role(ACT_READERS)?;
        let items = |outcome| if let AdminOutcome::Acts(all) = outcome { all } else { Vec::new() };
        let (mut acts, is_complete) = self.api.gather(AdminQuery::Acts(query), items).await?;
        acts.sort_by_key(|act| Reverse(act.key));
        acts.truncate(query.limit as usize);
        Ok((acts, is_complete))
    }

    /// Tells the proposals that the caller may approve.
    pub async fn approvable(&self) -> impl Fn(&Approval) -> bool + use<> {
        let (actor, roles) = (
            self.principal().actor(),
            match self.principal() {
                Principal::Staff { staff, roles } if staff.maker().is_none() => roles,
                Principal::Operator => match self.policy().await {
                    Ok((policy, Some(safeguards))) if safeguards.binds_staff && !policy.four_eyes => Roles::ALL,
                    _ => Roles::NONE,
                },
                _ => Roles::NONE,
            },
        );
        move |approval| {
            approval.is_pending()
                && roles.has(approval.role)
                && (actor == Actor::Operator || !actor.stands_behind(approval.proposer))
        }
    }

    /// An error that concerns the caller ends all of them before the first.
    pub async fn approve_all(&mut self, approvals: &[u64]) -> Result<Vec<Result<Approval, CallError>>, CallError> {
        self.require_role(Roles::ALL)?;
        self.caller().require_fresh(self.api)?;
        let mut decided = Vec::new();
        for approval in approvals {
            decided.push(self.decide(ApprovalId(*approval), true).await);
        }
        Ok(decided)
    }

    pub async fn decide(&mut self, approval: ApprovalId, approves: bool) -> Result<Approval, CallError> {
        self.require_role(Roles::ALL)?;
        let roles = match self.principal() {
            Principal::Staff { roles, .. } => roles,
            // The cell knows whether the policy lets the operator approve.
            Principal::Operator => Roles::NONE,
            Principal::Account(_) => return Err(ApiError::Forbidden.into()),
        };
        if approves {
            self.caller().require_fresh(self.api)?;
            self.require_standing_proposer(approval).await?;
        }
        self.confirm_token().await?;
        let decision =
            Decision { approval, actor: self.principal().actor(), roles, approves, reason: self.reason.clone() };
        match self.api.backend.admin(AdminRequest::Decide(Box::new(decision))).await? {
            AdminOutcome::Decided(approval) => Ok(*approval),
            _ => Err(ApiError::Unknown.into()),
        }
    }

    /// A thief may have proposed with a key before it was revoked. Only the home cell knows of that.
    async fn require_standing_proposer(&self, id: ApprovalId) -> Result<(), CallError> {
        if self.api.backend.cells().is_some_and(|cells| id.cell().0 >= cells.count()) {
            return Ok(());
        }
        let AdminOutcome::Approvals(all) = self.api.read_admin(id.cell(), AdminQuery::Approvals).await? else {
            return Err(ApiError::Unavailable.into());
        };
        let pending = all.iter().find(|approval| approval.id == id && approval.is_pending());
        let Some(key) = pending.and_then(|approval| approval.proposer.service_key()) else { return Ok(()) };
        if self.service_keys().await?.iter().any(|known| known.key == key && known.grant.is_none()) {
            return Err(ApiError::Invalid(
                "The key that proposed this has been revoked, so it can only be rejected.".into(),
            )
            .into());
        }
        Ok(())
    }

    /// Under four eyes, approving a withdrawal needs a fresh login, as approving a proposal does.
    pub(super) async fn require_fresh_approver(&self, request: &Request) -> Result<(), CallError> {
        permitted(self.principal(), request)?;
        let Err(stale) = self.caller().require_fresh(self.api) else { return Ok(()) };
        let (policy, safeguards) = self.policy().await?;
        if policy.four_eyes || safeguards.is_some_and(|it| it.binds_staff) { Err(stale.into()) } else { Ok(()) }
    }

    pub async fn administer(&mut self, command: AdminCommand) -> Result<(), CallError> {
        self.require_role(Roles::of(command.role().as_slice()))?;
        self.confirm_token().await?;
        if matches!(
            command,
            AdminCommand::SetPolicy(_)
                | AdminCommand::SetRules(..)
                | AdminCommand::SetRoles { .. }
                | AdminCommand::ConfirmResult { .. }
        ) {
            self.caller().require_fresh(self.api)?;
        }
        if let AdminCommand::SetPolicy(policy) | AdminCommand::SetRules(policy, _) = &command {
            policy.validate().map_err(ApiError::from)?;
        }
        if matches!(command, AdminCommand::SetPolicy(_) | AdminCommand::SetStanding { .. }) {
            self.api.require_admin_format().await?;
        }
        let (actor, reason) = (self.principal().actor(), self.reason.clone());
        self.api.backend.admin(AdminRequest::Change { actor, reason, command: Box::new(command.clone()) }).await?;
        match command {
            AdminCommand::SetPolicy(policy) => {
                self.api.await_policy(AdminQuery::Policy, AdminOutcome::Policy(policy)).await
            }
            AdminCommand::SetRules(policy, safeguards) => {
                self.api.await_policy(AdminQuery::Rules, AdminOutcome::Rules(policy, Some(safeguards))).await;
            }
            AdminCommand::SetRoles { staff, .. }
            | AdminCommand::DisableStaff { staff }
            | AdminCommand::RevokeServiceKey { key: staff } => {
                self.api.renew_lease(Holder::Staff(staff)).await;
            }
            AdminCommand::SetStanding { account, .. } => self.api.renew_lease(Holder::Account(account)).await,
            AdminCommand::Reset { holder, .. } => self.api.renew_lease(holder).await,
            AdminCommand::AddStaff { .. }
            | AdminCommand::ReleaseHold { .. }
            | AdminCommand::ReviewCase { .. }
            | AdminCommand::ReopenLog { .. }
            | AdminCommand::AddServiceKey { .. }
            | AdminCommand::FeedHeartbeat { .. }
            | AdminCommand::SetIdentity { .. }
            | AdminCommand::AddCountedKey(..)
            | AdminCommand::Claim(_)
            | AdminCommand::Allow(..)
            | AdminCommand::DismissNews { .. }
            | AdminCommand::ConfirmResult { .. }
            | AdminCommand::DismissLostWithdrawal { .. }
            | AdminCommand::Note(_) => {}
        }
        Ok(())
    }

    pub async fn add_staff(&mut self, user: &str, name: Option<&str>, roles: Roles) -> Result<IssuedCode, CallError> {
        self.require_role(Roles::of(&[Role::Admin]))?;
        self.caller().require_fresh(self.api)?;
        let user = UserName::new(user).map_err(ApiError::from)?;
        let name = name.map_or(user.as_str(), str::trim).to_owned();
        Staff::validate_name(&name).map_err(ApiError::from)?;
        let known = self.staff().await?;
        let is_free = |staff: &StaffId| known.iter().all(|member| member.id != *staff);
        let staff = match self.api.owner_of(user.key()).await? {
            // An earlier proposal has claimed the name.
            Some(Holder::Staff(staff)) => Some(staff).filter(is_free).ok_or(ApiError::Refused(Refusal::StaffExists))?,
            Some(Holder::Account(_)) | None => {
                let draw =
                    || StaffId(STAFF_IDS.start + self.api.entropy.next_u64() % (STAFF_IDS.end - STAFF_IDS.start));
                std::iter::repeat_with(draw).find(is_free).expect("the iterator is endless")
            }
        };
        let command = |user, code| AdminCommand::AddStaff { staff, user, name, roles, code };
        self.issue_code(Holder::Staff(staff), user, command).await
    }

    /// `user` is needed for an account that has no user name.
    pub async fn reset_login(&mut self, holder: Holder, user: Option<&str>) -> Result<IssuedCode, CallError> {
        let role = if matches!(holder, Holder::Staff(_)) { Role::Admin } else { Role::Support };
        self.require_role(Roles::of(&[role]))?;
        self.caller().require_fresh(self.api)?;
        let given = user.map(UserName::new).transpose().map_err(ApiError::from)?;
        let present = self.api.read_login(holder).await?.user;
        if given.is_some() && present.is_some() && given != present && self.require_operator().is_err() {
            return Err(ApiError::Invalid("`user` must be the present user name.".into()).into());
        }
        let user = given.or(present);
        let user = user.ok_or_else(|| ApiError::Invalid("The account has no user name; give `user`.".into()))?;
        self.issue_code(holder, user, |user, code| AdminCommand::Reset { holder, user, code }).await
    }

    async fn issue_code(
        &mut self,
        holder: Holder,
        user: UserName,
        command: impl FnOnce(UserName, Digest) -> AdminCommand,
    ) -> Result<IssuedCode, CallError> {
        let asker = Asker::Admin { actor: self.principal().actor(), reason: String::new() };
        self.api.claim_name(holder, asker, &user).await?;
        let (code, hash) = tokens::generate(tokens::RESET_CODE, holder, &*self.api.entropy);
        let approval = match self.administer(command(user.clone(), hash)).await {
            Err(CallError::Api(ApiError::ApprovalRequired { approval })) => Some(approval),
            outcome => outcome.map(|()| None)?,
        };
        if let Holder::Account(account) = holder {
            self.api.notify(account, Notice::Reset);
        }
        Ok(IssuedCode { holder, user, code, approval })
    }
}
