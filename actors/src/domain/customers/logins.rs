//! A cell's logins and user names, and the rule of each action.

use serde::{Deserialize, Serialize};
use stakehold_raft::{machine::Stamp, plain::ReadError};

use super::{
    credentials::{Digest, NameKey, PasswordHash, Profile, Session, UserName},
    factors::{Enrolment, Factor, FactorUse, Factors},
    keys::{Key, Keys},
    login::{Asker, CHALLENGE_MS, Holder, LoginAction, LoginCommand, LoginOutcome, LoginView, RESET_MS},
    password::Password,
};
use crate::domain::containers::buckets::Buckets;

#[derive(Clone, Debug, Default)]
pub struct Logins {
    names: Buckets<NameKey, Holder>,
    holders: Buckets<Holder, Login>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Login {
    password: Option<Password>,
    factors: Factors,
    keys: Keys,
    profile: Profile,
    last_session: u32,
    /// Until an administrator sets a password, or a reset code does.
    is_disabled: bool,
    reset: Option<Reset>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Reset {
    user: UserName,
    code: Digest,
    expires: Stamp,
}

impl Logins {
    /// Whether the asker's credential still holds.
    pub(crate) fn accepts(&self, now: Stamp, holder: Holder, asker: &Asker) -> bool {
        let login = self.holders.get(&holder);
        match asker {
            Asker::Node | Asker::Admin { .. } => true,
            Asker::Token => login.is_none_or(|login| !login.is_disabled),
            Asker::Session(hash) => login.and_then(|login| login.password.as_ref()?.session(now, *hash)).is_some(),
        }
    }

    /// The caller has checked the holder and the asker.
    pub fn apply(&mut self, now: Stamp, LoginCommand { holder, asker, action }: LoginCommand) -> LoginOutcome {
        let own_session = if let Asker::Session(hash) = asker { Some(hash) } else { None };
        let outcome = match action {
            LoginAction::ClaimName(name) => self.owner(name).is_none_or(|owner| owner == holder).then(|| {
                self.names.insert(name, holder);
                LoginOutcome::Done
            }),
            // Anyone can cause these, so they create no state.
            action @ (LoginAction::Resume { .. } | LoginAction::Redeem { .. }) => {
                self.holders.get_mut(&holder).and_then(|login| login.apply(now, holder, None, action))
            }
            action => self.login(holder).apply(now, holder, own_session, action),
        };
        outcome.unwrap_or(LoginOutcome::Denied)
    }

    /// As [`apply`](Self::apply), but a new password takes over the known networks of the one that it replaces.
    pub(crate) fn apply_keeping_networks(&mut self, now: Stamp, command: LoginCommand) -> LoginOutcome {
        let holder = command.holder;
        let old = self.holders.get(&holder).and_then(|login| login.password.as_ref());
        let old = old.filter(|_| matches!(command.action, LoginAction::SetPassword { .. }));
        let old = old.map(|old| ((old.user.clone(), old.hash), old.lockout.lifted()));
        let outcome = self.apply(now, command);
        if let Some((credentials, lockout)) = old
            && let Some(new) = &mut self.login(holder).password
            && (new.user.clone(), new.hash) != credentials
        {
            new.lockout = lockout;
        }
        outcome
    }

    pub(crate) fn disable(&mut self, holder: Holder) {
        self.login(holder).disable();
    }

    pub(crate) fn reset(&mut self, now: Stamp, holder: Holder, user: UserName, code: Digest) {
        self.disable(holder);
        self.login(holder).reset = Some(Reset { user, code, expires: now.saturating_add(RESET_MS) });
    }

    pub(crate) fn end_sessions(&mut self, holder: Holder) {
        if let Some(password) = self.holders.get_mut(&holder).and_then(|login| login.password.as_mut()) {
            password.end_all_but(None);
        }
    }

    /// The output of the password's hash.
    pub(crate) fn password(&self, holder: Holder) -> Option<Digest> {
        Some(self.holders.get(&holder)?.password.as_ref()?.hash.output)
    }

    /// The user for whom this reset code is valid.
    pub(crate) fn reset_user(&self, now: Stamp, holder: Holder, code: Digest) -> Option<UserName> {
        let reset = self.holders.get(&holder)?.reset.as_ref();
        reset.filter(|reset| reset.code == code && now < reset.expires).map(|reset| reset.user.clone())
    }

    /// With a second factor the lock-out stays, or the owner of a mailbox could guess codes without end.
    pub(crate) fn replace_password(&mut self, holder: Holder, hash: PasswordHash) {
        let Login { password, factors, .. } = self.login(holder);
        *password = password.take().map(|old| {
            let mut new = Password::new(old.user, hash);
            new.lockout = if factors.all.is_empty() { old.lockout.lifted() } else { old.lockout };
            new
        });
    }

    /// Leaves a disabled login that says nothing of its holder, and returns the user name.
    pub(crate) fn erase(&mut self, holder: Holder) -> Option<UserName> {
        let (user, login) = (self.view(holder).user, self.login(holder));
        login.disable();
        login.profile = Profile::default();
        user
    }

    pub(crate) fn release_name(&mut self, name: NameKey, holder: Holder) {
        if self.owner(name) == Some(holder) {
            self.names.remove(&name);
        }
    }

    pub fn owner(&self, name: NameKey) -> Option<Holder> {
        self.names.get(&name).copied()
    }

    pub(crate) fn has_factor(&self, holder: Holder) -> bool {
        self.holders.get(&holder).is_some_and(|login| !login.factors.all.is_empty())
    }

    /// Whether the attempt comes from a new network. `None` if it is unknown or finished.
    pub(crate) fn is_new_network(&self, holder: Holder, attempt: u64) -> Option<bool> {
        self.holders.get(&holder)?.password.as_ref()?.is_new_network(attempt)
    }

    pub(crate) fn enrolment(&self, holder: Holder) -> Option<Enrolment> {
        self.holders.get(&holder)?.factors.enrolment.clone()
    }

    pub(crate) fn factors(&self, holder: Holder) -> Vec<Factor> {
        self.holders.get(&holder).map(|login| login.factors.all.clone()).unwrap_or_default()
    }

    /// Without the holder's standing, hold and roles.
    pub fn view(&self, holder: Holder) -> LoginView {
        let Some(Login { password, factors, keys, profile, is_disabled, reset, .. }) = self.holders.get(&holder) else {
            return LoginView::default();
        };
        let password = password.as_ref();
        LoginView {
            user: password.map(|password| &password.user).or(reset.as_ref().map(|reset| &reset.user)).cloned(),
            has_password: password.is_some(),
            is_disabled: *is_disabled,
            profile: profile.clone(),
            keys: keys.all.clone(),
            sessions: password.map(|password| password.sessions.clone()).unwrap_or_default(),
            locked_until: password.map_or(0, |password| password.lockout.locked_until()),
            factors: factors.all.iter().map(|factor| factor.label.clone()).collect(),
            recovery_codes: factors.recovery_codes.len() as u32,
            ..LoginView::default()
        }
    }

    /// Ends all sessions and reset codes, and removes the passwords, factors and keys that a `later` state no longer
    /// has. Nothing is taken over from that state, since the restore may be meant to undo an intruder's changes. Returns
    /// the holders that lose their password.
    pub(crate) fn revoke_as_in(&mut self, later: Option<&Self>) -> Vec<Holder> {
        let mut without_password = Vec::new();
        for holder in self.holders.iter().map(|(holder, _)| *holder).collect::<Vec<_>>() {
            self.end_sessions(holder);
            let login = self.login(holder);
            login.reset = None;
            let Some(later) = later.and_then(|later| later.holders.get(&holder)) else { continue };
            login.keys.all.retain(|key| later.keys.all.contains(key));
            login.keys.last_id = login.keys.last_id.max(later.keys.last_id);
            login.is_disabled |= later.is_disabled;
            let is_protected = login.factors.revoke_as_in(&later.factors);
            let kept = later.password.as_ref().map(|password| password.hash).filter(|_| is_protected);
            without_password.extend(login.password.take_if(|password| Some(password.hash) != kept).map(|_| holder));
        }
        without_password
    }

    fn login(&mut self, holder: Holder) -> &mut Login {
        if self.holders.get(&holder).is_none() {
            self.holders.insert(holder, Login::default());
        }
        self.holders.get_mut(&holder).expect("inserted above")
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.names.count() + self.holders.count() == 0
    }

    pub(crate) fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        self.names.chunks().chain(self.holders.chunks())
    }

    pub(crate) fn read(bytes: &mut &[u8]) -> Result<Self, ReadError> {
        Ok(Self { names: Buckets::read(bytes)?, holders: Buckets::read(bytes)? })
    }
}

impl Login {
    /// `None` denies the action.
    fn apply(&mut self, now: Stamp, holder: Holder, own: Option<Digest>, action: LoginAction) -> Option<LoginOutcome> {
        match action {
            LoginAction::ClaimName(_) | LoginAction::Person(_) => return None,
            LoginAction::SetPassword { user, hash } => self.set_password(now, user, hash, own),
            LoginAction::SetProfile(profile) => self.profile = profile,
            LoginAction::Disable => self.disable(),
            LoginAction::AddKey { kind, name, hash, grant } => {
                return self.keys.add(Key { id: 0, kind, name, created: now, hash, grant }).map(LoginOutcome::Key);
            }
            LoginAction::RemoveKey { id } => {
                // An attempt may rely on the removed certificate.
                if self.keys.all.extract_if(.., |key| key.id == id).next().is_some() {
                    self.password.iter_mut().for_each(Password::cancel_attempts);
                }
            }
            LoginAction::Begin { name, network, attempt } => {
                // An earlier name still leads to this holder.
                let password = self.password.as_mut().filter(|password| password.user.key() == name)?;
                password.begin(now, network, attempt)?;
                let (certificates, factors) = (self.keys.certificates(), self.factors.all.clone());
                return Some(LoginOutcome::Challenge { hash: password.hash, certificates, factors });
            }
            LoginAction::Pause { attempt, ticket, challenge } => {
                self.password.as_mut()?.pause(now, attempt, ticket, challenge)?;
            }
            LoginAction::Resume { ticket, attempt } => {
                let challenge = self.password.as_mut()?.resume(now, ticket, attempt)?;
                return Some(LoginOutcome::Resumed { challenge, factors: self.factors.all.clone() });
            }
            LoginAction::Finish { attempt, session, factor, idles } => {
                self.finish(now, attempt, session, factor, idles || matches!(holder, Holder::Staff(_)))?;
            }
            LoginAction::KeepAlive { session } => {
                let password = self.password.as_mut()?;
                password.open(now, password.session(now, session)?);
            }
            LoginAction::Touch { session } => self.password.as_mut()?.touch(now, session)?,
            LoginAction::End { session } => self.password.as_mut()?.sessions.retain(|open| open.hash != session),
            LoginAction::EndSessions { id: Some(id) } => self.password.as_mut()?.sessions.retain(|open| open.id != id),
            LoginAction::EndSessions { id: None } => self.password.as_mut()?.end_all_but(own),
            LoginAction::Enrol { kind, secret } => {
                self.password.as_ref()?;
                self.factors.enrolment = Some(Enrolment { kind, secret, expires: now.saturating_add(CHALLENGE_MS) });
            }
            LoginAction::AddFactor { enrolment, name, secret, counter, recovery_codes } => {
                let (password, had_none) = (self.password.as_mut()?, self.factors.all.is_empty());
                let added = self.factors.add(now, enrolment, name, secret, counter, recovery_codes)?;
                // The other sessions have shown only the password.
                if had_none {
                    password.end_all_but(own);
                }
                return Some(added);
            }
            LoginAction::RemoveFactor { id } => {
                let has_other = self.factors.all.iter().any(|factor| factor.label.id != id);
                (has_other || matches!(holder, Holder::Account(_))).then(|| self.factors.remove(id))?;
            }
            LoginAction::SetRecoveryCodes(codes) => {
                self.factors.all.first()?;
                self.factors.recovery_codes = codes;
            }
            LoginAction::Redeem { hash, .. } if self.password.as_ref().is_some_and(|set| set.hash == hash) => {}
            LoginAction::Redeem { code, hash } => {
                let reset = self.reset.take_if(|reset| reset.code == code && now < reset.expires)?;
                self.set_password(now, reset.user, hash, None);
            }
        }
        Some(LoginOutcome::Done)
    }

    fn set_password(&mut self, now: Stamp, user: UserName, hash: PasswordHash, own: Option<Digest>) {
        if self.password.as_ref().is_none_or(|old| (&old.user, old.hash) != (&user, hash)) {
            let mut password = Password::new(user, hash);
            password.sessions.extend(own.and_then(|own| self.password.as_ref()?.session(now, own)));
            (self.password, self.is_disabled, self.reset) = (Some(password), false, None);
        }
    }

    fn disable(&mut self) {
        (self.password, self.is_disabled, self.reset) = (None, true, None);
        self.keys.all.clear();
        self.factors.clear();
    }

    fn finish(&mut self, now: Stamp, attempt: u64, hash: Digest, factor: Option<FactorUse>, idles: bool) -> Option<()> {
        let password = self.password.as_mut()?;
        if password.sessions.iter().all(|open| open.hash != hash) {
            password.has_attempt(attempt).then_some(())?;
            self.factors.consume(factor)?;
            let network = password.succeed(attempt)?;
            self.last_session = self.last_session.wrapping_add(1);
            let used = idles.then_some(now);
            password.open(now, Session { id: self.last_session, hash, created: now, expires: now, used, network });
        }
        Some(())
    }
}
