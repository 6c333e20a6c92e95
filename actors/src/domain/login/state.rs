//! A cell's logins and user names, and the rule of each action.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{
    Digest, KEYS_MAX, Key, KeyKind, LoginAction, LoginCommand, LoginOutcome, LoginView, NameKey, Network, PasswordHash,
    Profile, SESSION_MS, SESSIONS_MAX, Session, UserName, lockout::Lockout,
};
use crate::domain::{buckets::Buckets, types::AccountId};

/// Attempts that can still finish. A further one displaces the oldest.
const ATTEMPTS_MAX: usize = 16;

#[derive(Clone, Debug, Default)]
pub struct Logins {
    names: Buckets<NameKey, AccountId>,
    accounts: Buckets<AccountId, Login>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Login {
    password: Option<Password>,
    profile: Profile,
    keys: Vec<Key>,
    last_key: u32,
}

/// A password, and everything that ends with it.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Password {
    user: UserName,
    hash: PasswordHash,
    lockout: Lockout,
    /// Newest first.
    attempts: Vec<(u64, Network)>,
    /// The latest expiry first.
    sessions: Vec<Session>,
}

impl Logins {
    /// The caller has checked that the account exists.
    pub fn apply(&mut self, now: Stamp, command: LoginCommand) -> LoginOutcome {
        self.try_apply(now, command).unwrap_or(LoginOutcome::Denied)
    }

    fn try_apply(&mut self, now: Stamp, LoginCommand { account, action }: LoginCommand) -> Option<LoginOutcome> {
        match action {
            LoginAction::ClaimName(name) => {
                if self.owner(name).is_some_and(|owner| owner != account) {
                    return None;
                }
                self.names.insert(name, account);
            }
            LoginAction::SetPassword { user, hash } => self.login(account).set_password(user, hash),
            LoginAction::SetProfile(profile) => self.login(account).profile = profile,
            LoginAction::Disable => {
                if let Some(login) = self.accounts.get_mut(&account) {
                    login.password = None;
                    login.keys.clear();
                }
            }
            LoginAction::AddKey { kind, name, hash } => return self.login(account).add_key(now, kind, name, hash),
            LoginAction::RemoveKey { id } => self.login(account).remove_key(id),
            LoginAction::Begin { name, network, attempt } => {
                return self.accounts.get_mut(&account)?.begin(now, name, network, attempt);
            }
            LoginAction::Finish { attempt, session } => self.password(account)?.finish(now, attempt, session)?,
            LoginAction::KeepAlive { session } => self.password(account)?.keep_alive(now, session)?,
            LoginAction::End { session } => self.password(account)?.sessions.retain(|open| open.hash != session),
        }
        Some(LoginOutcome::Done)
    }

    pub fn owner(&self, name: NameKey) -> Option<AccountId> {
        self.names.get(&name).copied()
    }

    pub fn view(&self, account: AccountId) -> LoginView {
        let Login { password, profile, keys, .. } = self.accounts.get(&account).cloned().unwrap_or_default();
        let (user, sessions, locked_until) = password
            .map(|password| (Some(password.user), password.sessions, password.lockout.locked_until()))
            .unwrap_or_default();
        LoginView { user, profile, keys, sessions, locked_until }
    }

    /// Ends all sessions, and removes the passwords and keys that a `later` state no longer has. Nothing is taken over
    /// from that state, since the restore may be meant to undo an intruder's changes. Returns the accounts that lose
    /// their password.
    pub(in crate::domain) fn revoke_as_in(&mut self, later: Option<&Self>) -> Vec<AccountId> {
        let mut without_password = Vec::new();
        for account in self.accounts.iter().map(|(account, _)| *account).collect::<Vec<_>>() {
            let login = self.login(account);
            if let Some(later) = later.and_then(|later| later.accounts.get(&account)) {
                login.keys.retain(|key| later.keys.contains(key));
                login.last_key = login.last_key.max(later.last_key);
                let kept = later.password.as_ref().map(|password| password.hash);
                without_password
                    .extend(login.password.take_if(|password| Some(password.hash) != kept).map(|_| account));
            }
            if let Some(password) = &mut login.password {
                (password.sessions, password.attempts) = Default::default();
            }
        }
        without_password
    }

    fn login(&mut self, account: AccountId) -> &mut Login {
        if self.accounts.get(&account).is_none() {
            self.accounts.insert(account, Login::default());
        }
        self.accounts.get_mut(&account).expect("inserted above")
    }

    fn password(&mut self, account: AccountId) -> Option<&mut Password> {
        self.accounts.get_mut(&account)?.password.as_mut()
    }

    /// A flag for whether there is anything, and if so the names and the logins.
    pub(in crate::domain) fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        let any = self.names.count() + self.accounts.count() > 0;
        let maps = any.then(|| self.names.chunks().chain(self.accounts.chunks()));
        std::iter::once(vec![u8::from(any)]).chain(maps.into_iter().flatten())
    }

    pub(in crate::domain) fn read(bytes: &mut &[u8]) -> Result<Self, postcard::Error> {
        let any;
        (any, *bytes) = postcard::take_from_bytes::<bool>(bytes)?;
        Ok(if any { Self { names: Buckets::read(bytes)?, accounts: Buckets::read(bytes)? } } else { Self::default() })
    }
}

impl Login {
    fn set_password(&mut self, user: UserName, hash: PasswordHash) {
        if self.password.as_ref().is_none_or(|old| (&old.user, old.hash) != (&user, hash)) {
            let (lockout, attempts, sessions) = Default::default();
            self.password = Some(Password { user, hash, lockout, attempts, sessions });
        }
    }

    fn add_key(&mut self, created: Stamp, kind: KeyKind, name: String, hash: Digest) -> Option<LoginOutcome> {
        if let Some(same) = self.keys.iter().find(|key| (key.kind, key.hash) == (kind, hash)) {
            return Some(LoginOutcome::Key(same.id));
        }
        if self.keys.len() >= KEYS_MAX {
            return None;
        }
        self.last_key = self.last_key.checked_add(1)?;
        self.keys.push(Key { id: self.last_key, kind, name, created, hash });
        Some(LoginOutcome::Key(self.last_key))
    }

    fn remove_key(&mut self, id: u32) {
        let Some(at) = self.keys.iter().position(|key| key.id == id) else { return };
        self.keys.remove(at);
        // An attempt may rely on the removed certificate.
        if let Some(password) = &mut self.password {
            password.attempts.clear();
        }
    }

    fn begin(&mut self, now: Stamp, name: NameKey, network: Network, attempt: u64) -> Option<LoginOutcome> {
        // An earlier name still leads to this account.
        let password = self.password.as_mut().filter(|password| password.user.key() == name)?;
        if !password.attempts.contains(&(attempt, network)) {
            if !password.lockout.admit(network, now) {
                return None;
            }
            password.attempts.insert(0, (attempt, network));
            password.attempts.truncate(ATTEMPTS_MAX);
        }
        let certificates =
            self.keys.iter().filter(|key| key.kind == KeyKind::Certificate).map(|key| key.hash).collect();
        Some(LoginOutcome::Challenge { hash: password.hash, certificates })
    }
}

impl Password {
    fn finish(&mut self, now: Stamp, attempt: u64, session: Digest) -> Option<()> {
        if self.sessions.iter().all(|open| open.hash != session) {
            let at = self.attempts.iter().position(|(id, _)| *id == attempt)?;
            self.lockout.succeed(self.attempts.remove(at).1);
            self.open(now, session);
        }
        Some(())
    }

    fn keep_alive(&mut self, now: Stamp, session: Digest) -> Option<()> {
        self.sessions.iter().any(|open| open.hash == session && open.expires > now).then(|| self.open(now, session))
    }

    fn open(&mut self, now: Stamp, hash: Digest) {
        self.sessions.retain(|open| open.hash != hash && open.expires > now);
        self.sessions.insert(0, Session { hash, expires: now.saturating_add(SESSION_MS) });
        self.sessions.truncate(SESSIONS_MAX);
    }
}
