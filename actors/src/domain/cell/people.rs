//! Registers [people](crate::domain::customers::person), verifies them, recovers their passwords and erases them.

use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::{Message, Verdict},
    containers::paging::ROWS_MAX,
    customers::{
        credentials::{Digest, NameKey, PasswordHash, UserName},
        login::{Asker, Holder, LoginAction, LoginCommand, LoginKind, LoginOutcome},
        notices::Notice,
        person::{Gate, Gates, Identity, NAMESAKES_MAX, Person, PersonAction, RECOVERY_MS, Recovery, Registration},
        protection::{LimitKey, LimitKind, ProtectionChange},
        restrictions::Standing,
    },
    records::Record,
    types::{AccountId, Minor, Refusal},
    wallet::Wallet,
};

impl Cell {
    pub(super) fn change_person(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        holder: Holder,
        asker: &Asker,
        action: PersonAction,
    ) -> Result<Verdict, Refusal> {
        let (Holder::Account(account), true) = (holder, action.is_allowed(self.rules)) else {
            return Err(Refusal::WrongState);
        };
        let now = ctx.stamp;
        let done = match action {
            PersonAction::Enlist(mark) => return Ok(Verdict::Login(self.enlist(mark, account))),
            PersonAction::Register { registration, gates, namesakes, attempt } => {
                let gates = if namesakes.is_empty() { gates } else { Gates::from_iter(Gates::ALL) };
                self.register(ctx, account, *registration, Person { gates, namesakes, attempt, ..Person::default() })?
            }
            PersonAction::AskForCheck | PersonAction::ConfirmKey(_) if !self.logins.accepts(now, holder, asker) => {
                return Ok(Verdict::Forbidden);
            }
            PersonAction::AskForCheck => {
                self.require_holder(holder).and(self.admin.standing(account).require_active())?;
                if self.admin.people.identity(account) == Identity::Unverified {
                    self.admin.people.set_identity(now, account, Identity::Pending);
                }
                Some(())
            }
            PersonAction::BeginRecovery(code) => self.recoverable(account).map(|(person, password)| {
                person.recovery = Some(Recovery { code, password, expires: now.saturating_add(RECOVERY_MS) });
            }),
            PersonAction::Recover { code, password } => self.recover_password(now, account, code, password),
            PersonAction::Link(marks) => {
                self.link(ctx, account, marks);
                Some(())
            }
            PersonAction::ConfirmKey(id) => {
                self.admin
                    .people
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
                self.is_erasable(account, closed_before).then(|| self.erase(ctx, account))
            }
        };
        Ok(Verdict::Login(done.map_or(LoginOutcome::Denied, |()| LoginOutcome::Done)))
    }

    pub(super) fn enlist(&mut self, mark: NameKey, account: AccountId) -> LoginOutcome {
        let accounts = self.admin.people.namesakes.get_or_default(mark);
        if !accounts.contains(&account) && accounts.len() < NAMESAKES_MAX {
            accounts.push(account);
        }
        if accounts.contains(&account) { LoginOutcome::Namesakes(accounts.clone()) } else { LoginOutcome::Denied }
    }

    /// `None` if another attempt has created the account.
    fn register(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        Registration { details, terms, password, deposit_limit }: Registration,
        person: Person,
    ) -> Result<Option<()>, Refusal> {
        if self.wallets.get(account).is_some() {
            let known = self.admin.people.accounts.get(&account);
            return Ok(known.filter(|known| known.accepted.is_some() && known.attempt == person.attempt).map(drop));
        }
        let limit = deposit_limit.map(|(period, amount)| ProtectionChange::SetLimit {
            key: LimitKey { kind: LimitKind::Deposit, period },
            amount: Some(amount),
        });
        limit.iter().try_for_each(ProtectionChange::validate).map_err(|_| Refusal::InvalidAmount)?;
        self.create_account(ctx.stamp, account, &details.name)?;
        let action = LoginAction::SetPassword { user: details.email.clone(), hash: password };
        self.logins.apply(ctx.stamp, LoginCommand { holder: Holder::Account(account), asker: Asker::Node, action });
        let person = Person { details: Some(details), accepted: Some((ctx.stamp, terms)), ..person };
        self.admin.people.accounts.insert(account, person);
        if self.rules.customer_safeguards {
            self.admin.people.care.unlinked.insert(account, ());
        }
        limit.into_iter().try_for_each(|limit| self.protect(ctx, account, limit).map(drop)).map(Some)
    }

    /// The person and the hash of the password, if the account is active and has confirmed an address.
    fn recoverable(&mut self, account: AccountId) -> Option<(&mut Person, Digest)> {
        let password = self.logins.password(Holder::Account(account))?;
        self.admin.standing(account).require_active().ok()?;
        self.admin.people.accounts.get_mut(&account).filter(|person| person.details.is_some()).zip(Some(password))
    }

    /// The user for whom this code of a recovery link is valid.
    pub(super) fn recovery_user(&self, now: Stamp, holder: Holder, code: Digest) -> Option<UserName> {
        let Holder::Account(account) = holder else { return None };
        let (given, present) =
            self.admin.people.accounts.get(&account)?.recovery.as_ref().zip(self.logins.password(holder))?;
        self.login(holder).ok()?.user.filter(|_| (given.code, given.password) == (code, present) && now < given.expires)
    }

    fn recover_password(&mut self, now: Stamp, account: AccountId, code: Digest, new: PasswordHash) -> Option<()> {
        let (person, present) = self.recoverable(account)?;
        if present != new.output {
            person.recovery.take_if(|given| (given.code, given.password) == (code, present) && now < given.expires)?;
            self.logins.replace_password(Holder::Account(account), new);
            self.hold_withdrawals(now, Holder::Account(account));
            if self.rules.customer_safeguards {
                self.admin.people.care.keys.get_or_default(account).awaits_login = true;
            }
            self.notify(now, account, Notice::Password);
            self.record(now, &Record::Login { account, kind: LoginKind::Credentials, new_network: false });
        }
        Some(())
    }

    /// Checks, in any cell, that neither the account's protection nor its identity keeps it from betting.
    pub(super) fn require_may_bet(&self, now: Stamp, account: AccountId) -> Result<(), Refusal> {
        self.protections.require_not_barred(now, account).and(self.admin.people.require_not_stopped(account))
    }

    /// `check` is given for a provider's decision.
    pub(super) fn set_identity(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        (identity, gates): (Identity, Option<Gates>),
        check: Option<u32>,
    ) -> Result<(), Refusal> {
        self.require_holder(Holder::Account(account))?;
        let awaits_provider = |person: &Person| {
            (person.identity, Some(person.check)) == (Identity::Pending, check)
                && person.namesakes.is_empty()
                && !self.admin.people.is_doubted(account)
        };
        if check.is_some() && !self.admin.people.accounts.get(&account).is_some_and(awaits_provider) {
            return Err(Refusal::WrongState);
        }
        self.admin.people.set_identity(ctx.stamp, account, identity);
        let person = self.admin.people.accounts.get_or_default(account);
        person.gates = gates.unwrap_or(person.gates);
        if check.is_none() && self.admin.people.is_doubted(account) && identity != Identity::Pending {
            self.admin.people.care.links.get_or_default(account).is_doubted = false;
            self.admin.people.pending.remove(&account);
        }
        self.publish_stop(ctx, account);
        Ok(())
    }

    /// Tells all cells if the account may bet again, or no longer.
    pub(super) fn publish_stop(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId) {
        let people = &mut self.admin.people;
        let is_stopped = people.require(account, Gate::Bets).is_err();
        if is_stopped != people.require_not_stopped(account).is_err() {
            people.stop(account, is_stopped);
            // This goes ahead of the cancels, so that no order can rest behind them.
            self.broadcast(ctx, &Message::Unverified { account, is_stopped });
            if is_stopped {
                self.cancel_in_all(ctx, account);
            }
        }
    }

    pub(super) fn note_closure(&mut self, now: Stamp, account: AccountId, standing: Standing) {
        let closed = &mut self.admin.people.closed;
        if standing != Standing::Closed {
            closed.remove(&account);
        } else if self.rules.people && closed.get(&account).is_none() {
            closed.insert(account, now);
        }
    }

    fn is_erasable(&self, account: AccountId, closed_before: Stamp) -> bool {
        let is_empty = |wallet: &Wallet| [wallet.available(), wallet.owed(), wallet.in_markets()] == [Minor::ZERO; 3];
        self.admin.people.closed.get(&account).is_some_and(|at| *at < closed_before)
            && self.wallets.get(account).is_some_and(is_empty)
    }

    /// The accounts for [`PersonAction::Erase`].
    pub(crate) fn erasable(&self, closed_before: Stamp) -> impl Iterator<Item = AccountId> {
        let closed = self.admin.people.closed.iter().map(|(account, _)| *account);
        closed.filter(move |account| self.is_erasable(*account, closed_before))
    }

    /// A barred account keeps the hashes by which a new registration finds it.
    fn erase(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId) {
        let user = self.logins.erase(Holder::Account(account));
        self.wallets.change(account, |wallet| wallet.name = "".into());
        self.admin.people.closed.remove(&account);
        let person = self.admin.people.accounts.get_or_default(account);
        (person.is_erased, person.recovery, person.namesakes) = (true, None, Vec::new());
        let keys = person.details.take().into_iter().flat_map(|details| [details.email.key(), details.mark]);
        let care = &mut self.admin.people.care;
        (_, _, _) = (care.notices.remove(&account), care.keys.remove(&account), care.unlinked.remove(&account));
        if self.protections.require_not_barred(ctx.stamp, account).is_err() {
            return;
        }
        let marks = care.links.remove(&account).into_iter().flat_map(|links| links.marks).map(|(key, _)| key);
        for key in keys.chain(user.map(|user| user.key())).chain(marks) {
            match key.cell(self.head.cells) {
                to if to == self.head.id => self.forget(key, account),
                to => self.send(ctx, to, Message::Forget { key, account }),
            }
        }
    }

    /// Applies [`Message::Forget`].
    pub(super) fn forget(&mut self, key: NameKey, account: AccountId) {
        self.logins.release_name(key, Holder::Account(account));
        if let Some(accounts) = self.admin.people.namesakes.get_mut(&key) {
            accounts.retain(|other| *other != account);
            if accounts.is_empty() {
                self.admin.people.namesakes.remove(&key);
            }
        }
    }

    pub(super) fn person(&self, account: AccountId) -> Result<LoginOutcome, Refusal> {
        let user = self.login(Holder::Account(account))?.user;
        let mut person =
            Person { recovery: None, ..self.admin.people.accounts.get(&account).cloned().unwrap_or_default() };
        // The operator changes an address by renaming the login.
        if let Some((details, user)) = person.details.as_mut().zip(user.filter(|user| user.as_str().contains('@'))) {
            details.email = user;
        }
        Ok(LoginOutcome::Person(Box::new(person)))
    }

    /// The longest waiting first.
    pub(super) fn pending_identities(&self) -> Vec<(Stamp, AccountId)> {
        let mut pending = Vec::from_iter(self.admin.people.pending.iter().map(|(account, since)| (*since, *account)));
        pending.sort_unstable();
        pending.truncate(ROWS_MAX as usize);
        pending
    }

    pub fn identities_pending(&self) -> u64 {
        self.admin.people.pending.count()
    }
}
