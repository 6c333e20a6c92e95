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
        match command {
            AdminCommand::AddStaff { staff, user, name, roles, code } => self.admin.add_staff(
                &mut self.customers,
                staff,
                Staff { user, name, roles, created: turn.now },
                code,
            )?,
            AdminCommand::SetRoles { staff, roles } => self.admin.set_roles(staff, roles)?,
            AdminCommand::DisableStaff { staff } => self.admin.disable_staff(&mut self.customers, staff)?,
            AdminCommand::Reset { holder: Holder::Staff(key), .. } if key.maker().is_some() => {
                return Err(Refusal::UnknownStaff);
            }
            AdminCommand::Reset { holder, user, code } => {
                self.admin.require_holder(turn, holder)?;
                self.customers.reset_login(turn, holder, user, code);
            }
            AdminCommand::SetStanding { account, standing } => {
                turn.require_account(account)?;
                self.customers.set_standing(turn, account, standing);
            }
            AdminCommand::ReleaseHold { account } => {
                turn.require_account(account)?;
                self.customers.restrict(account).held_until = 0;
            }
            AdminCommand::SetPolicy(policy) => self.admin.set_policy(turn, &self.customers, policy, None)?,
            AdminCommand::SetRules(policy, safeguards) => {
                self.admin.set_policy(turn, &self.customers, policy, Some(safeguards))?
            }
            AdminCommand::AddCountedKey(command, threshold) => {
                let AdminCommand::AddServiceKey { key, .. } = *command else { return Err(Refusal::WrongState) };
                if threshold.is_some_and(|amount| !(Minor::ZERO..=Minor::MAX_AMOUNT).contains(&amount)) {
                    return Err(Refusal::InvalidAmount);
                }
                self.administer(turn, *command)?;
                Arc::make_mut(&mut self.admin.tallies).key_thresholds.insert(key, threshold);
            }
            AdminCommand::Claim(claim) => Arc::make_mut(&mut self.admin.tallies).claim(turn.now, claim),
            AdminCommand::Allow(claim, allowance) => {
                Arc::make_mut(&mut self.admin.tallies).allow(turn.now, claim, allowance);
            }
            AdminCommand::DismissNews { market } => self.lifecycle.dismiss_news(turn, market)?,
            AdminCommand::DismissLostWithdrawal { account, reference } => {
                self.payments.forget_lost_withdrawal(account, &reference).ok_or(Refusal::UnknownPayment)?;
            }
            AdminCommand::ReviewCase { case, review } => self.customers.review_case(turn, case, review)?,
            AdminCommand::ReopenLog { epoch, .. } => turn.ledger.reopen_log(epoch)?,
            AdminCommand::AddServiceKey { key, name, roles, hash, grant } => {
                self.admin.add_service_key(turn, &mut self.customers, turn.now, key, name, roles, (hash, grant))?;
            }
            AdminCommand::RevokeServiceKey { key } => self.admin.revoke_service_key(&mut self.customers, key)?,
            AdminCommand::SetIdentity { account, identity, gates, check } => {
                self.customers.set_identity(turn, account, (identity, gates), check)?;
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
