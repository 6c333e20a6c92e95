//! The rules of each [`AdminCommand`], and the administrative queries.

use std::sync::Arc;

use stakehold_raft::CellId;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::{AdminCommand, Message, Oversight},
    customers::{login::Holder, notices::Notice, restrictions::Standing},
    oversight::{AdminOutcome, AdminQuery},
    past::format,
    staff::{Policy, STAFF_MAX, Safeguards, Staff, StaffView},
    types::{AccountId, Minor, Refusal, Role, Roles, StaffId},
    wallet::Wallet,
};

/// The four-eyes policy can be turned on only with this many admins.
const ADMINS_MIN: usize = 2;

impl Cell {
    pub(super) fn administer(&mut self, ctx: &mut ApplyContext<'_>, command: AdminCommand) -> Result<(), Refusal> {
        if command.cell(self.head.cells) != self.head.id {
            return Err(Refusal::WrongState);
        }
        match command {
            AdminCommand::AddStaff { staff, user, name, roles, code } => {
                if self.admin.staff.contains_key(&staff) {
                    return Err(Refusal::StaffExists);
                }
                if self.people().count() >= STAFF_MAX {
                    return Err(Refusal::TooManyStaff);
                }
                self.logins.reset(ctx.stamp, Holder::Staff(staff), user.clone(), code);
                Arc::make_mut(&mut self.admin.staff).insert(staff, Staff { user, name, roles, created: ctx.stamp });
            }
            AdminCommand::SetRoles { staff, roles } => self.set_roles(staff, roles)?,
            AdminCommand::DisableStaff { staff } => {
                self.set_roles(staff, Roles::NONE)?;
                self.logins.disable(Holder::Staff(staff));
                self.revoke_keys_of(staff);
            }
            AdminCommand::Reset { holder: Holder::Staff(key), .. } if key.maker().is_some() => {
                return Err(Refusal::UnknownStaff);
            }
            AdminCommand::Reset { holder, user, code } => {
                self.require_holder(holder)?;
                self.logins.reset(ctx.stamp, holder, user, code);
                self.hold_withdrawals(ctx.stamp, holder);
                if let Holder::Account(account) = holder {
                    self.notify(ctx.stamp, account, Notice::Reset);
                }
            }
            AdminCommand::SetStanding { account, standing } => {
                self.require_holder(Holder::Account(account))?;
                self.set_standing(ctx, account, standing);
            }
            AdminCommand::ReleaseHold { account } => {
                self.require_holder(Holder::Account(account))?;
                self.admin.restrictions(account).held_until = 0;
            }
            AdminCommand::SetPolicy(policy) => self.set_policy(ctx, policy, None)?,
            AdminCommand::SetRules(policy, safeguards) => self.set_policy(ctx, policy, Some(safeguards))?,
            AdminCommand::AddCountedKey(command, threshold) => {
                let AdminCommand::AddServiceKey { key, .. } = *command else { return Err(Refusal::WrongState) };
                if threshold.is_some_and(|amount| !(Minor::ZERO..=Minor::MAX_AMOUNT).contains(&amount)) {
                    return Err(Refusal::InvalidAmount);
                }
                self.administer(ctx, *command)?;
                Arc::make_mut(&mut self.admin.tallies).key_thresholds.insert(key, threshold);
            }
            AdminCommand::Claim(claim) => Arc::make_mut(&mut self.admin.tallies).claim(ctx.stamp, claim),
            AdminCommand::Allow(claim, allowance) => {
                Arc::make_mut(&mut self.admin.tallies).allow(ctx.stamp, claim, allowance);
            }
            AdminCommand::DismissNews { market } => self.dismiss_news(market)?,
            AdminCommand::DismissLostWithdrawal { account, reference } => {
                self.forget_lost_withdrawal(account, &reference).ok_or(Refusal::UnknownPayment)?;
            }
            AdminCommand::ReviewCase { case, review } => self.review_case(ctx.stamp, case, review)?,
            AdminCommand::ReopenLog { epoch, .. } => self.reopen_log(epoch)?,
            AdminCommand::AddServiceKey { key, name, roles, hash, grant } => {
                self.add_service_key(ctx.stamp, key, name, roles, (hash, grant))?;
            }
            AdminCommand::RevokeServiceKey { key } => self.revoke_service_key(key)?,
            AdminCommand::SetIdentity { account, identity, gates, check } => {
                self.set_identity(ctx, account, (identity, gates), check)?;
            }
            AdminCommand::Note(_) | AdminCommand::FeedHeartbeat { .. } | AdminCommand::ConfirmResult { .. } => {}
        }
        Ok(())
    }

    fn set_roles(&mut self, staff: StaffId, roles: Roles) -> Result<(), Refusal> {
        let person = Arc::make_mut(&mut self.admin.staff).get_mut(&staff).filter(|_| staff.maker().is_none());
        person.ok_or(Refusal::UnknownStaff)?.roles = roles;
        Ok(())
    }

    fn people(&self) -> impl Iterator<Item = (&StaffId, &Staff)> {
        self.admin.staff.iter().filter(|(id, _)| id.maker().is_none())
    }

    /// The roles that are in effect: none for a person without a second factor.
    pub(super) fn roles_of(&self, staff: StaffId) -> Roles {
        let is_trusted = staff.maker().is_some() || self.logins.has_factor(Holder::Staff(staff));
        let member = self.admin.staff.get(&staff).filter(|_| is_trusted);
        let roles = member.map_or(Roles::NONE, |member| member.roles);
        // Other cells may be raised before this one.
        if !self.rules.bounded_acts { roles.upgraded(staff) } else { roles }
    }

    pub(super) fn set_standing(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId, standing: Standing) {
        self.admin.restrictions(account).standing = standing;
        self.note_closure(ctx.stamp, account, standing);
        // A hedge needs no money from the wallet, so only the market's cell can refuse it.
        self.broadcast(ctx, &Message::Standing { account, standing });
        if standing != Standing::Active {
            self.logins.end_sessions(Holder::Account(account));
            self.cancel_in_all(ctx, account);
        }
    }

    pub(super) fn set_policy(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        policy: Policy,
        safeguards: Option<Safeguards>,
    ) -> Result<(), Refusal> {
        policy.validate().map_err(|_| Refusal::InvalidAmount)?;
        let admins = self.admin.staff.keys().filter(|staff| self.roles_of(**staff).has(Role::Admin));
        if policy.four_eyes && !self.admin.policy.four_eyes && admins.count() < ADMINS_MIN {
            return Err(Refusal::TooFewAdmins);
        }
        self.admin.policy = policy;
        self.admin.safeguards = safeguards.unwrap_or(self.admin.safeguards);
        self.broadcast(ctx, &safeguards.map_or(Message::Policy(policy), |new| Oversight::Rules(policy, new).into()));
        Ok(())
    }

    pub(super) fn broadcast(&mut self, ctx: &mut ApplyContext<'_>, message: &Message) {
        let (own, cells) = (self.head.id, self.head.cells);
        for to in cells.all().filter(|to| *to != own) {
            self.send(ctx, to, message.clone());
        }
    }

    /// Sends the message, or applies it if it is for this cell.
    pub(super) fn inform(&mut self, ctx: &mut ApplyContext<'_>, to: CellId, message: Oversight) {
        if to == self.head.id { self.oversee(ctx, message) } else { self.send(ctx, to, message.into()) }
    }

    pub(super) fn oversee(&mut self, ctx: &mut ApplyContext<'_>, message: Oversight) {
        // Its sender has this format, so every node knows it.
        self.raise(ctx, format::STAFF_SAFEGUARDS);
        match message {
            Oversight::Rules(policy, safeguards) => (self.admin.policy, self.admin.safeguards) = (policy, safeguards),
            Oversight::Counted(claim) => self.count_report(ctx.stamp, claim),
            Oversight::Staked(market, stake) => self.count_stake(market, stake),
            Oversight::Link(message) => self.follow_link(ctx, message),
        }
    }

    /// Applies [`Message::Policy`]. An older snapshot format could not store it.
    pub(super) fn learn_policy(&mut self, policy: Policy) {
        if self.rules.admin {
            self.admin.policy = policy;
        }
    }

    /// Applies [`Message::Standing`].
    pub(super) fn learn_standing(&mut self, account: AccountId, standing: Standing) {
        if self.rules.admin {
            self.admin.restrictions(account).standing = standing;
        }
    }

    pub fn query_admin(&self, query: &AdminQuery) -> AdminOutcome {
        match query {
            AdminQuery::Staff => {
                let view = |(id, staff): (&StaffId, &Staff)| {
                    let login = self.logins.view(Holder::Staff(*id));
                    let (has_password, has_factor) = (login.has_password, !login.factors.is_empty());
                    StaffView { id: *id, staff: staff.clone(), has_password, has_factor }
                };
                AdminOutcome::Staff(self.people().map(view).collect())
            }
            AdminQuery::ServiceKeys => AdminOutcome::ServiceKeys(self.service_keys()),
            AdminQuery::PendingIdentities => AdminOutcome::PendingIdentities(self.pending_identities()),
            AdminQuery::Preview(correction) => AdminOutcome::Preview(self.preview_correction(correction)),
            AdminQuery::Corrections(ids) => AdminOutcome::Corrections(self.corrections(ids)),
            AdminQuery::Debts => AdminOutcome::Debts(self.debts()),
            AdminQuery::UnpaidWithdrawals => AdminOutcome::UnpaidWithdrawals(self.has_unpaid_withdrawals()),
            AdminQuery::Rules => {
                let safeguards = (self.rules.staff_safeguards).then_some(self.admin.safeguards);
                AdminOutcome::Rules(self.admin.policy, safeguards)
            }
            AdminQuery::KeyThresholds => {
                let all = self.admin.tallies.key_thresholds.iter();
                AdminOutcome::KeyThresholds(all.filter_map(|(key, amount)| Some((*key, (*amount)?))).collect())
            }
            AdminQuery::LostWithdrawals => AdminOutcome::LostWithdrawals(self.lost_withdrawals().collect()),
            AdminQuery::PendingResults(None) => AdminOutcome::PendingResults(self.pending_results()),
            AdminQuery::PendingResults(Some(id)) => {
                AdminOutcome::PendingResults(Vec::from_iter(self.pending_result(*id)))
            }
            AdminQuery::WaitingMatches(now) => AdminOutcome::WaitingMatches(self.waiting_matches(*now)),
            AdminQuery::NewRule(id) => AdminOutcome::NewRule(self.new_rule(*id)),
            AdminQuery::WrongResults => AdminOutcome::WrongResults(self.wrong_results()),
            AdminQuery::Aftermath(correction, debtors) => AdminOutcome::Aftermath(self.aftermath(correction, debtors)),
            AdminQuery::VoidedTickets(legs) => {
                let (tickets, more) = self.voided_tickets(legs);
                AdminOutcome::VoidedTickets(tickets, more)
            }
            AdminQuery::Policy => AdminOutcome::Policy(self.admin.policy),
            AdminQuery::Approvals => AdminOutcome::Approvals(self.admin.approvals.all().cloned().collect()),
            AdminQuery::Acts(query) => AdminOutcome::Acts(self.admin.acts.find(query)),
            AdminQuery::Cases(query) => AdminOutcome::Cases(self.cases.find(query)),
            AdminQuery::Case(id) => AdminOutcome::Cases(Vec::from_iter(self.cases.get(*id).cloned())),
            AdminQuery::Payouts(after) => AdminOutcome::Payouts(self.revocable_payouts(*after)),
            AdminQuery::Available(accounts) => {
                let available = |account: &AccountId| self.wallets.get(*account).map_or(Minor::ZERO, Wallet::available);
                AdminOutcome::Available(accounts.iter().map(available).collect())
            }
        }
    }
}
