//! What an actor must not do, whatever the approvers say, and which commands repeat a proposal.

use super::Review;
use crate::domain::{
    command::{AdminCommand, Attributed, Command},
    matches::{MatchAction, Scoreboard},
    payments::{NewPayment, PaymentCommand, PaymentStatus},
    types::{AccountId, Actor, Flow, HOME, Minor, Reference, Role},
};

impl Review<'_> {
    /// A payment's retry carries another id.
    pub(crate) fn is_retry(&self, pending: &Command, Attributed { actor, command, .. }: &Attributed) -> bool {
        // These wait only when staff give them. A customer's own exclusion must not wait behind an equal proposal.
        if matches!(command, Command::Protect { .. } | Command::Sportsbook(_)) && !matches!(actor, Actor::Staff(_)) {
            return false;
        }
        if let (Command::Match { call: first, .. }, Command::Match { call: second, .. }) = (pending, command) {
            let is_bounded = self.base.rules.bounded_acts;
            let finals = |report: &Scoreboard| Scoreboard { live: report.live.filter(|_| !is_bounded), ..*report };
            match (&first.action, &second.action) {
                _ if is_bounded && !self.subjects.admin.binds(*actor) => return false,
                // A feed repeats a score under new references, and with each goal.
                (MatchAction::Score { report, .. }, MatchAction::Score { report: again, .. }) => {
                    return (first.event, finals(report)) == (second.event, finals(again))
                        && (first.may_pay() || report == again);
                }
                (MatchAction::Abandon { .. }, MatchAction::Abandon { .. }) => return first.event == second.event,
                _ => {}
            }
        }
        if instant_withdrawal(pending).is_some() {
            return instant_withdrawal(pending) == instant_withdrawal(command);
        }
        match new_payment(pending).zip(new_payment(command)) {
            Some((first, second)) => payment_of(pending) == payment_of(command) && first.reference == second.reference,
            None => pending == command,
        }
    }

    /// Gateways trust a session's roles for a lease. In that time, a dismissed admin must not appoint a successor.
    pub(crate) fn has_lost_admin_role(&self, given: &Attributed) -> bool {
        let (Actor::Staff(staff), Command::Admin(command)) = (given.actor, &given.command) else { return false };
        self.base.id == HOME
            && command.role() == Some(Role::Admin)
            && !self.subjects.admin.roles_of(self.base, &self.subjects.customers, staff).has(Role::Admin)
    }

    /// Staff may only tighten an account's protection.
    pub(crate) fn relaxes_for_customer(&self, given: &Attributed) -> bool {
        let (Actor::Staff(_), &Command::Protect { account, change }) = (given.actor, &given.command) else {
            return false;
        };
        self.subjects.customers.protections.is_relaxed_by(account, change)
    }

    pub(crate) fn approves_own_withdrawal(&self, actor: Actor, command: &Command) -> bool {
        let Command::Payment(command) = command else { return false };
        let PaymentCommand::Review { payment, approves: true, .. } = **command else { return false };
        let is_staff = matches!(actor, Actor::Staff(_)) && self.base.rules.staff_safeguards;
        (self.subjects.admin.policy.four_eyes || is_staff)
            && self.subjects.payments.requesters.get(&payment).is_some_and(|requester| actor.stands_behind(*requester))
            && self
                .subjects
                .payments
                .get(payment)
                .is_some_and(|payment| payment.status() == PaymentStatus::AwaitingApproval)
    }
}

pub(crate) fn approves_with_key(given: &Attributed) -> bool {
    given.actor.service_key().is_some()
        && match &given.command {
            Command::Payment(command) => matches!(**command, PaymentCommand::Review { approves: true, .. }),
            Command::Admin(command) => matches!(**command, AdminCommand::ConfirmResult { .. }),
            _ => false,
        }
}

pub(crate) fn payment_of(command: &Command) -> Option<(AccountId, Flow, Minor)> {
    match *command {
        Command::Deposit { account, amount, .. } => Some((account, Flow::Deposit, amount)),
        Command::Withdraw { account, amount, .. } => Some((account, Flow::Withdrawal, amount)),
        _ => new_payment(command).map(|call| (call.id.account, call.flow, call.amount)),
    }
}

pub(crate) fn new_payment(command: &Command) -> Option<&NewPayment> {
    let Command::Payment(command) = command else { return None };
    if let PaymentCommand::Begin(call) | PaymentCommand::BeginWith(call, _) = &**command { Some(call) } else { None }
}

/// The call that was made, if the command is an instant withdrawal, whether or not staff then pay it.
pub(super) fn instant_withdrawal(command: &Command) -> Option<(AccountId, Minor, &Reference)> {
    match command {
        Command::Withdraw { account, amount, reference } => Some((*account, *amount, reference)),
        Command::Payment(command) => match &**command {
            PaymentCommand::BeginWith(call, handling) if handling.is_instant => {
                Some((call.id.account, call.amount, &call.reference))
            }
            _ => None,
        },
        _ => None,
    }
}
