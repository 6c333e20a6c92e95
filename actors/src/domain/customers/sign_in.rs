//! The cell's [logins](super::login), and their effects on accounts and on the record of acts.

use stakehold_raft::machine::Stamp;

use super::{
    Customers, Host,
    credentials::{Digest, UserName},
    factors::FactorUse,
    login::{Asker, Holder, LoginAction, LoginCommand, LoginKind, LoginOutcome, LoginView},
    notices::Notice,
    person::{KeyRecovery, SUSPENDED},
    restrictions::{HOLD_MS, Standing},
};
use crate::domain::{
    acts::ActOutcome,
    base::Base,
    types::{AccountId, Refusal, StaffId},
};

impl Customers {
    /// `None` if the asker's credential has ended. `is_staff` tells the cell's staff.
    pub(crate) fn change_login(
        &mut self,
        turn: &mut impl Host,
        command: LoginCommand,
        is_staff: impl Fn(StaffId) -> bool,
    ) -> Result<Option<LoginOutcome>, Refusal> {
        if !turn.rules.logins {
            return Err(Refusal::WrongState);
        }
        let (now, LoginCommand { holder, asker, action }) = (turn.now(), &command);
        let holder = *holder;
        if let LoginAction::Person(action) = action {
            return self.change_person(turn, holder, asker, action.clone());
        }
        // A name's cell is not its holder's.
        if matches!(action, LoginAction::ClaimName(_)) {
            return Ok(Some(self.logins.apply(now, command)));
        }
        let standing = match holder {
            Holder::Account(account) => turn.require_account(account).map(|()| self.standing(account))?,
            Holder::Staff(staff) => is_staff(staff).then_some(Standing::Active).ok_or(Refusal::UnknownStaff)?,
        };
        let act = match asker {
            Asker::Admin { actor, reason } => action.deed().map(|deed| (*actor, reason.clone(), holder.named_in(deed))),
            Asker::Node if standing != Standing::Active => return Ok(Some(LoginOutcome::Denied)),
            Asker::Node | Asker::Token | Asker::Session(_) => standing.require_active().map(|()| None)?,
        };
        if !self.logins.accepts(now, holder, asker) {
            return Ok(None);
        }
        let is_recovery = matches!(
            action,
            LoginAction::Redeem { .. } | LoginAction::Finish { factor: Some(FactorUse::RecoveryCode(_)), .. }
        );
        let (record, notice) = (self.login_record(holder, action), Notice::of(action));
        let is_login = matches!(action, LoginAction::Finish { .. });
        let outcome = if turn.rules.customer_allowances {
            self.logins.apply_keeping_networks(now, command)
        } else {
            self.logins.apply(now, command)
        };
        if outcome != LoginOutcome::Denied {
            if is_recovery {
                self.hold_withdrawals(turn, now, holder);
            }
            if let Holder::Account(account) = holder {
                notice.into_iter().for_each(|notice| self.notify(turn, now, account, notice));
                if is_login {
                    self.suspend_recovered_keys(account);
                }
            }
            act.into_iter().for_each(|(actor, reason, deed)| turn.record_act(actor, reason, deed, ActOutcome::Done));
            record.into_iter().for_each(|(account, kind, new_network)| turn.record_login(account, kind, new_network));
        }
        Ok(Some(outcome))
    }

    fn suspend_recovered_keys(&mut self, account: AccountId) {
        let recoveries = &mut self.people.care.keys;
        if recoveries.get(&account).is_some_and(|recovery| recovery.awaits_login) {
            let keys = self.logins.view(Holder::Account(account)).keys.into_iter().filter(|key| key.grant.is_some());
            recoveries
                .insert(account, KeyRecovery { awaits_login: false, suspended: keys.map(|key| key.id).collect() });
        }
    }

    /// What the journal says if the action succeeds.
    fn login_record(&self, holder: Holder, action: &LoginAction) -> Option<(AccountId, LoginKind, bool)> {
        let Holder::Account(account) = holder else { return None };
        let (kind, new_network) = match action {
            LoginAction::Finish { attempt, .. } => (LoginKind::Login, self.logins.is_new_network(holder, *attempt)?),
            LoginAction::SetPassword { .. }
            | LoginAction::Redeem { .. }
            | LoginAction::AddKey { .. }
            | LoginAction::AddFactor { .. }
            | LoginAction::RemoveFactor { .. }
            | LoginAction::SetRecoveryCodes(_) => (LoginKind::Credentials, false),
            _ => return None,
        };
        Some((account, kind, new_network))
    }

    pub(super) fn hold_withdrawals(&mut self, base: &Base, now: Stamp, holder: Holder) {
        if let Holder::Account(account) = holder {
            // A dropped case may have left a longer hold.
            let longer = if base.rules.oversight_safeguards { self.held_until(account) } else { 0 };
            self.restrict(account).held_until = now.saturating_add(HOLD_MS).max(longer);
        }
    }

    pub(crate) fn account_login(&self, account: AccountId) -> LoginView {
        let mut view = self.logins.view(Holder::Account(account));
        let suspended = self.people.care.keys.get(&account).map_or(&[][..], |keys| &keys.suspended);
        let grants = view.keys.iter_mut().filter(|key| suspended.contains(&key.id)).flat_map(|key| &mut key.grant);
        grants.for_each(|grant| grant.expires = Some(SUSPENDED));
        LoginView { standing: self.standing(account), held_until: self.held_until(account), ..view }
    }

    pub(crate) fn reset_login(&mut self, turn: &mut impl Host, holder: Holder, user: UserName, code: Digest) {
        self.logins.reset(turn.now(), holder, user, code);
        self.hold_withdrawals(turn, turn.now(), holder);
        if let Holder::Account(account) = holder {
            self.notify(turn, turn.now(), account, Notice::Reset);
        }
    }
}
