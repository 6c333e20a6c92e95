//! Registers [people](super::person), verifies them, recovers their passwords and erases them.

use stakehold_raft::machine::Stamp;

use super::{
    Customers, Host,
    accounts::create_account,
    credentials::{Digest, NameKey, PasswordHash, UserName},
    login::{Asker, Holder, LoginAction, LoginCommand, LoginKind, LoginOutcome},
    notices::Notice,
    person::{Gate, Gates, Identity, NAMESAKES_MAX, Person, PersonAction, RECOVERY_MS, Recovery, Registration},
    protection::{LimitKey, LimitKind, ProtectionChange},
    restrictions::Standing,
};
use crate::domain::{
    base::Base,
    containers::paging::ROWS_MAX,
    types::{AccountId, Minor, Refusal},
    wallet::Wallet,
};

impl Customers {
    pub(super) fn change_person(
        &mut self,
        turn: &mut impl Host,
        holder: Holder,
        asker: &Asker,
        action: PersonAction,
    ) -> Result<Option<LoginOutcome>, Refusal> {
        let (Holder::Account(account), true) = (holder, action.is_allowed(turn.rules)) else {
            return Err(Refusal::WrongState);
        };
        let now = turn.now();
        let done = match action {
            PersonAction::Enlist(mark) => return Ok(Some(self.enlist(mark, account))),
            PersonAction::Register { registration, gates, namesakes, attempt } => {
                let gates = if namesakes.is_empty() { gates } else { Gates::from_iter(Gates::ALL) };
                self.register(turn, account, *registration, Person { gates, namesakes, attempt, ..Person::default() })?
            }
            PersonAction::AskForCheck | PersonAction::ConfirmKey(_) if !self.logins.accepts(now, holder, asker) => {
                return Ok(None);
            }
            PersonAction::AskForCheck => {
                turn.require_account(account).and(self.standing(account).require_active())?;
                if self.people.identity(account) == Identity::Unverified {
                    self.people.set_identity(now, account, Identity::Pending);
                }
                Some(())
            }
            PersonAction::BeginRecovery(code) => self.recoverable(account).map(|(person, password)| {
                person.recovery = Some(Recovery { code, password, expires: now.saturating_add(RECOVERY_MS) });
            }),
            PersonAction::Recover { code, password } => self.recover_password(turn, account, code, password),
            PersonAction::Link(marks) => {
                self.link(turn, account, marks);
                Some(())
            }
            PersonAction::ConfirmKey(id) => {
                self.people
                    .care
                    .keys
                    .get_mut(&account)
                    .into_iter()
                    .for_each(|keys| keys.suspended.retain(|key| *key != id));
                Some(())
            }
            PersonAction::Notified(at) => {
                self.end_notice(account, at);
                Some(())
            }
            PersonAction::Erase { closed_before } => {
                self.is_erasable(turn, account, closed_before).then(|| self.erase(turn, account))
            }
        };
        Ok(Some(done.map_or(LoginOutcome::Denied, |()| LoginOutcome::Done)))
    }

    pub(super) fn enlist(&mut self, mark: NameKey, account: AccountId) -> LoginOutcome {
        let accounts = self.people.namesakes.get_or_default(mark);
        if !accounts.contains(&account) && accounts.len() < NAMESAKES_MAX {
            accounts.push(account);
        }
        if accounts.contains(&account) { LoginOutcome::Namesakes(accounts.clone()) } else { LoginOutcome::Denied }
    }

    /// `None` if another attempt has created the account.
    fn register(
        &mut self,
        turn: &mut impl Host,
        account: AccountId,
        Registration { details, terms, password, deposit_limit }: Registration,
        person: Person,
    ) -> Result<Option<()>, Refusal> {
        if turn.wallets.get(account).is_some() {
            let known = self.people.accounts.get(&account);
            return Ok(known.filter(|known| known.accepted.is_some() && known.attempt == person.attempt).map(drop));
        }
        let limit = deposit_limit.map(|(period, amount)| ProtectionChange::SetLimit {
            key: LimitKey { kind: LimitKind::Deposit, period },
            amount: Some(amount),
        });
        limit.iter().try_for_each(ProtectionChange::validate).map_err(|_| Refusal::InvalidAmount)?;
        create_account(turn, account, &details.name)?;
        let action = LoginAction::SetPassword { user: details.email.clone(), hash: password };
        self.logins.apply(turn.now(), LoginCommand { holder: Holder::Account(account), asker: Asker::Node, action });
        let person = Person { details: Some(details), accepted: Some((turn.now(), terms)), ..person };
        self.people.accounts.insert(account, person);
        if turn.rules.customer_safeguards {
            self.people.care.unlinked.insert(account, ());
        }
        limit.into_iter().try_for_each(|limit| self.protect(turn, account, limit)).map(Some)
    }

    /// The person and the hash of the password, if the account is active and has confirmed an address.
    fn recoverable(&mut self, account: AccountId) -> Option<(&mut Person, Digest)> {
        let password = self.logins.password(Holder::Account(account))?;
        self.standing(account).require_active().ok()?;
        self.people.accounts.get_mut(&account).filter(|person| person.details.is_some()).zip(Some(password))
    }

    /// The user for whom this code of a recovery link is valid.
    pub(crate) fn recovery_user(&self, base: &Base, now: Stamp, holder: Holder, code: Digest) -> Option<UserName> {
        let Holder::Account(account) = holder else { return None };
        base.require_account(account).ok()?;
        let (given, present) =
            self.people.accounts.get(&account)?.recovery.as_ref().zip(self.logins.password(holder))?;
        self.logins.view(holder).user.filter(|_| (given.code, given.password) == (code, present) && now < given.expires)
    }

    fn recover_password(
        &mut self,
        turn: &mut impl Host,
        account: AccountId,
        code: Digest,
        new: PasswordHash,
    ) -> Option<()> {
        let now = turn.now();
        let (person, present) = self.recoverable(account)?;
        if present != new.output {
            person.recovery.take_if(|given| (given.code, given.password) == (code, present) && now < given.expires)?;
            self.logins.replace_password(Holder::Account(account), new);
            self.hold_withdrawals(turn, now, Holder::Account(account));
            if turn.rules.customer_safeguards {
                self.people.care.keys.get_or_default(account).awaits_login = true;
            }
            self.notify(turn, now, account, Notice::Password);
            turn.record_login(account, LoginKind::Credentials, false);
        }
        Some(())
    }

    /// Checks, in any cell, that neither the account's protection nor its identity keeps it from betting.
    pub(crate) fn require_may_bet(&self, now: Stamp, account: AccountId) -> Result<(), Refusal> {
        self.protections.require_not_barred(now, account).and(self.people.require_not_stopped(account))
    }

    /// `check` is given for a provider's decision.
    pub(crate) fn set_identity(
        &mut self,
        turn: &mut impl Host,
        account: AccountId,
        (identity, gates): (Identity, Option<Gates>),
        check: Option<u32>,
    ) -> Result<(), Refusal> {
        turn.require_account(account)?;
        let awaits_provider = |person: &Person| {
            (person.identity, Some(person.check)) == (Identity::Pending, check)
                && person.namesakes.is_empty()
                && !self.people.is_doubted(account)
        };
        if check.is_some() && !self.people.accounts.get(&account).is_some_and(awaits_provider) {
            return Err(Refusal::WrongState);
        }
        self.people.set_identity(turn.now(), account, identity);
        let person = self.people.accounts.get_or_default(account);
        person.gates = gates.unwrap_or(person.gates);
        if check.is_none() && self.people.is_doubted(account) && identity != Identity::Pending {
            self.people.care.links.get_or_default(account).is_doubted = false;
            self.people.pending.remove(&account);
        }
        self.publish_stop(turn, account);
        Ok(())
    }

    /// Tells all cells if the account may bet again, or no longer.
    pub(super) fn publish_stop(&mut self, turn: &mut impl Host, account: AccountId) {
        let people = &mut self.people;
        let is_stopped = people.require(account, Gate::Bets).is_err();
        if is_stopped != people.require_not_stopped(account).is_err() {
            people.stop(account, is_stopped);
            // This goes ahead of the cancels, so that no order can rest behind them.
            turn.broadcast_stop(account, is_stopped);
            if is_stopped {
                turn.cancel_in_all(account);
            }
        }
    }

    pub(super) fn note_closure(&mut self, base: &Base, now: Stamp, account: AccountId, standing: Standing) {
        let closed = &mut self.people.closed;
        if standing != Standing::Closed {
            closed.remove(&account);
        } else if base.rules.people && closed.get(&account).is_none() {
            closed.insert(account, now);
        }
    }

    fn is_erasable(&self, base: &Base, account: AccountId, closed_before: Stamp) -> bool {
        let is_empty = |wallet: &Wallet| [wallet.available(), wallet.owed(), wallet.in_markets()] == [Minor::ZERO; 3];
        self.people.closed.get(&account).is_some_and(|at| *at < closed_before)
            && base.wallets.get(account).is_some_and(is_empty)
    }

    pub(crate) fn erasable(&self, base: &Base, closed_before: Stamp) -> impl Iterator<Item = AccountId> {
        let closed = self.people.closed.iter().map(|(account, _)| *account);
        closed.filter(move |account| self.is_erasable(base, *account, closed_before))
    }

    /// A barred account keeps the hashes by which a new registration finds it.
    fn erase(&mut self, turn: &mut impl Host, account: AccountId) {
        let user = self.logins.erase(Holder::Account(account));
        turn.wallets.change(account, |wallet| wallet.name = "".into());
        self.people.closed.remove(&account);
        let person = self.people.accounts.get_or_default(account);
        (person.is_erased, person.recovery, person.namesakes) = (true, None, Vec::new());
        let keys = person.details.take().into_iter().flat_map(|details| [details.email.key(), details.mark]);
        let care = &mut self.people.care;
        (_, _, _) = (care.notices.remove(&account), care.keys.remove(&account), care.unlinked.remove(&account));
        if self.protections.require_not_barred(turn.now(), account).is_err() {
            return;
        }
        let marks = care.links.remove(&account).into_iter().flat_map(|links| links.marks).map(|(key, _)| key);
        for key in keys.chain(user.map(|user| user.key())).chain(marks) {
            match key.cell(turn.cells) {
                to if to == turn.id => self.forget(key, account),
                to => turn.send_forget(to, key, account),
            }
        }
    }

    /// Applies `Message::Forget`.
    pub(crate) fn forget(&mut self, key: NameKey, account: AccountId) {
        self.logins.release_name(key, Holder::Account(account));
        if let Some(accounts) = self.people.namesakes.get_mut(&key) {
            accounts.retain(|other| *other != account);
            if accounts.is_empty() {
                self.people.namesakes.remove(&key);
            }
        }
    }

    pub(crate) fn person(&self, base: &Base, account: AccountId) -> Result<LoginOutcome, Refusal> {
        base.require_account(account)?;
        let user = self.logins.view(Holder::Account(account)).user;
        let mut person = Person { recovery: None, ..self.people.accounts.get(&account).cloned().unwrap_or_default() };
        // The operator changes an address by renaming the login.
        if let Some((details, user)) = person.details.as_mut().zip(user.filter(|user| user.as_str().contains('@'))) {
            details.email = user;
        }
        Ok(LoginOutcome::Person(Box::new(person)))
    }

    /// The longest waiting first.
    pub(crate) fn pending_identities(&self) -> Vec<(Stamp, AccountId)> {
        let mut pending = Vec::from_iter(self.people.pending.iter().map(|(account, since)| (*since, *account)));
        pending.sort_unstable();
        pending.truncate(ROWS_MAX as usize);
        pending
    }

    pub fn identities_pending(&self) -> u64 {
        self.people.pending.count()
    }
}
