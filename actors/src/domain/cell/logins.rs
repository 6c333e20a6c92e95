//! The cell's [logins](crate::domain::customers::login), and their effects on accounts and on the record of acts.

use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    acts::{ActOutcome, Deed},
    command::Verdict,
    customers::{
        factors::FactorUse,
        login::{Asker, Holder, LoginAction, LoginCommand, LoginKind, LoginOutcome, LoginQuery, LoginView},
        notices::Notice,
        person::{KeyRecovery, SUSPENDED},
        restrictions::{HOLD_MS, Standing},
    },
    records::Record,
    types::{AccountId, Refusal},
};

impl Cell {
    pub(super) fn change_login(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        command: LoginCommand,
    ) -> Result<Verdict, Refusal> {
        if !self.rules.logins {
            return Err(Refusal::WrongState);
        }
        let (now, LoginCommand { holder, asker, action }) = (ctx.stamp, &command);
        let holder = *holder;
        if let LoginAction::Person(action) = action {
            return self.change_person(ctx, holder, asker, action.clone());
        }
        // A name's cell is not its holder's.
        if matches!(action, LoginAction::ClaimName(_)) {
            return Ok(Verdict::Login(self.logins.apply(now, command)));
        }
        self.require_holder(holder)?;
        let standing =
            if let Holder::Account(account) = holder { self.admin.standing(account) } else { Standing::Active };
        let act = match asker {
            Asker::Admin { actor, reason } => Deed::of_login(holder, action)
                .map(|deed| self.new_act(now, *actor, reason.clone(), deed, ActOutcome::Done)),
            Asker::Node if standing != Standing::Active => return Ok(Verdict::Login(LoginOutcome::Denied)),
            Asker::Node | Asker::Token | Asker::Session(_) => standing.require_active().map(|()| None)?,
        };
        if !self.logins.accepts(now, holder, asker) {
            return Ok(Verdict::Forbidden);
        }
        let is_recovery = matches!(
            action,
            LoginAction::Redeem { .. } | LoginAction::Finish { factor: Some(FactorUse::RecoveryCode(_)), .. }
        );
        let (record, notice) = (self.login_record(holder, action), Notice::of(action));
        let is_login = matches!(action, LoginAction::Finish { .. });
        let outcome = if self.rules.customer_allowances {
            self.logins.apply_keeping_networks(now, command)
        } else {
            self.logins.apply(now, command)
        };
        if outcome != LoginOutcome::Denied {
            if is_recovery {
                self.hold_withdrawals(now, holder);
            }
            if let Holder::Account(account) = holder {
                notice.into_iter().for_each(|notice| self.notify(now, account, notice));
                if is_login {
                    self.suspend_recovered_keys(account);
                }
            }
            act.into_iter().for_each(|act| self.record_act(act));
            record.iter().for_each(|record| self.record(now, record));
        }
        Ok(Verdict::Login(outcome))
    }

    fn suspend_recovered_keys(&mut self, account: AccountId) {
        let recoveries = &mut self.admin.people.care.keys;
        if recoveries.get(&account).is_some_and(|recovery| recovery.awaits_login) {
            let keys = self.logins.view(Holder::Account(account)).keys.into_iter().filter(|key| key.grant.is_some());
            recoveries
                .insert(account, KeyRecovery { awaits_login: false, suspended: keys.map(|key| key.id).collect() });
        }
    }

    /// What the journal says if the action succeeds.
    fn login_record(&self, holder: Holder, action: &LoginAction) -> Option<Record> {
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
        Some(Record::Login { account, kind, new_network })
    }

    pub(super) fn hold_withdrawals(&mut self, now: Stamp, holder: Holder) {
        if let Holder::Account(account) = holder {
            // A dropped case may have left a longer hold.
            let longer = if self.rules.oversight_safeguards { self.admin.held_until(account) } else { 0 };
            self.admin.restrictions(account).held_until = now.saturating_add(HOLD_MS).max(longer);
        }
    }

    pub(super) fn require_holder(&self, holder: Holder) -> Result<(), Refusal> {
        match holder {
            Holder::Account(account) => self.wallets.get(account).map(drop).ok_or(Refusal::UnknownAccount),
            Holder::Staff(staff) => self.admin.staff.get(&staff).map(drop).ok_or(Refusal::UnknownStaff),
        }
    }

    /// # Errors
    /// If the holder is unknown.
    pub fn login(&self, holder: Holder) -> Result<LoginView, Refusal> {
        self.require_holder(holder)?;
        let mut view = self.logins.view(holder);
        Ok(match holder {
            Holder::Account(account) => {
                let suspended = self.admin.people.care.keys.get(&account).map_or(&[][..], |keys| &keys.suspended);
                let grants =
                    view.keys.iter_mut().filter(|key| suspended.contains(&key.id)).flat_map(|key| &mut key.grant);
                grants.for_each(|grant| grant.expires = Some(SUSPENDED));
                LoginView { standing: self.admin.standing(account), held_until: self.admin.held_until(account), ..view }
            }
            Holder::Staff(staff) => {
                let user = self.admin.staff.get(&staff).map(|member| member.user.clone());
                LoginView { user, roles: self.roles_of(staff), ..view }
            }
        })
    }

    /// # Errors
    /// If the holder is unknown.
    pub fn query_login(&self, query: LoginQuery) -> Result<LoginOutcome, Refusal> {
        Ok(match query {
            LoginQuery::Owner(name) => LoginOutcome::Owner(self.logins.owner(name)),
            LoginQuery::View(holder) => LoginOutcome::View(Box::new(self.login(holder)?)),
            LoginQuery::Person(account) => self.person(account)?,
            LoginQuery::Namesakes(mark) => {
                LoginOutcome::Namesakes(self.admin.people.namesakes.get(&mark).cloned().unwrap_or_default())
            }
            LoginQuery::CodeUser(holder, code, now) => {
                let user = self.logins.reset_user(now, holder, code).or_else(|| self.recovery_user(now, holder, code));
                user.map_or(LoginOutcome::Denied, LoginOutcome::User)
            }
            LoginQuery::Enrolment(holder) => LoginOutcome::Enrolment(self.logins.enrolment(holder)),
            LoginQuery::Factors(holder) => LoginOutcome::Factors(self.logins.factors(holder)),
        })
    }
}
