//! Hands each [`AdminCommand`] to its subject.

use std::sync::Arc;

use super::context::Context;
use crate::domain::{
    command::{AdminCommand, Oversight},
    customers::login::Holder,
    staff::Staff,
    state::Subjects,
    types::{Minor, Refusal},
};

impl Subjects {
    pub(super) fn administer(&mut self, turn: &mut Context<'_>, command: AdminCommand) -> Result<(), Refusal> {
        if command.cell(turn.cells) != turn.id {
            return Err(Refusal::WrongState);
        }
        let Self { customers, admin, payments, lifecycle, .. } = self;
        match command {
            AdminCommand::AddStaff { staff, user, name, roles, code } => {
                admin.add_staff(customers, staff, Staff { user, name, roles, created: turn.now }, code)?
            }
            AdminCommand::SetRoles { staff, roles } => admin.set_roles(staff, roles)?,
            AdminCommand::DisableStaff { staff } => admin.disable_staff(customers, staff)?,
            AdminCommand::Reset { holder: Holder::Staff(key), .. } if key.maker().is_some() => {
                return Err(Refusal::UnknownStaff);
            }
            AdminCommand::Reset { holder, user, code } => {
                admin.require_holder(turn, holder)?;
                customers.reset_login(turn, holder, user, code);
            }
            AdminCommand::SetStanding { account, standing } => {
                turn.require_account(account)?;
                customers.set_standing(turn, account, standing);
            }
            AdminCommand::ReleaseHold { account } => {
                turn.require_account(account)?;
                customers.restrict(account).held_until = 0;
            }
            AdminCommand::SetPolicy(policy) => admin.set_policy(turn, customers, policy, None)?,
            AdminCommand::SetRules(policy, safeguards) => {
                admin.set_policy(turn, customers, policy, Some(safeguards))?
            }
            AdminCommand::AddCountedKey(command, threshold) => {
                let AdminCommand::AddServiceKey { key, .. } = *command else { return Err(Refusal::WrongState) };
                if threshold.is_some_and(|amount| !(Minor::ZERO..=Minor::MAX_AMOUNT).contains(&amount)) {
                    return Err(Refusal::InvalidAmount);
                }
                self.administer(turn, *command)?;
                Arc::make_mut(&mut self.admin.tallies).key_thresholds.insert(key, threshold);
            }
            AdminCommand::Claim(claim) => Arc::make_mut(&mut admin.tallies).claim(turn.now, claim),
            AdminCommand::Allow(claim, allowance) => {
                Arc::make_mut(&mut admin.tallies).allow(turn.now, claim, allowance);
            }
            AdminCommand::DismissNews { market } => lifecycle.dismiss_news(turn, market)?,
            AdminCommand::DismissLostWithdrawal { account, reference } => {
                payments.forget_lost_withdrawal(account, &reference).ok_or(Refusal::UnknownPayment)?;
            }
            AdminCommand::ReviewCase { case, review } => customers.review_case(turn, case, review)?,
            AdminCommand::ReopenLog { epoch, .. } => turn.ledger.reopen_log(epoch)?,
            AdminCommand::AddServiceKey { key, name, roles, hash, grant } => {
                admin.add_service_key(turn, customers, key, name, roles, (hash, grant))?;
            }
            AdminCommand::RevokeServiceKey { key } => admin.revoke_service_key(customers, key)?,
            AdminCommand::SetIdentity { account, identity, gates, check } => {
                customers.set_identity(turn, account, (identity, gates), check)?;
            }
            AdminCommand::Note(_) | AdminCommand::FeedHeartbeat { .. } | AdminCommand::ConfirmResult { .. } => {}
        }
        Ok(())
    }

    pub(super) fn oversee(&mut self, turn: &mut Context<'_>, message: Oversight) {
        match message {
            Oversight::Rules(policy, safeguards) => (self.admin.policy, self.admin.safeguards) = (policy, safeguards),
            Oversight::Counted(claim) => self.admin.count_report(turn.now, claim),
            Oversight::Staked(market, stake) => self.book.count_stake(market, stake),
            Oversight::Link(message) => self.customers.follow_link(turn, message),
        }
    }
}
