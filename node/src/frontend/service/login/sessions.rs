//! Checks session tokens. A node reads all of an account's sessions and keys at once, and trusts that copy for a lease
//! counted from the request. While the account's cell is down, an older copy still serves reads and cancels.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use stakehold_actors::{
    api::ApiError,
    domain::{
        login::{Digest, KeyKind, LoginOutcome, LoginRequest, LoginView},
        types::{AccountId, Refusal},
    },
};

use super::{Api, LoginError, gathering::Gathering, turns::Turns};

/// A token is this, the account, `_` and 256 random bits in hex.
pub(super) const PREFIX: &str = "sh_ses_";
const LEASE_MS: u64 = 5_000;
/// A copy that is in use is renewed at this age, so that its lease outlasts an election.
const RENEW_MS: u64 = 2_000;
/// From this age, a renewal does not wait for others to share its round.
const URGENT_MS: u64 = 4_000;
/// How long a request waits for a renewal before it goes on with an expired copy.
const RENEWAL_WAIT: Duration = Duration::from_secs(1);
const ACCOUNTS_MAX: usize = 65_536;

#[derive(Default)]
pub(super) struct Sessions {
    copies: Mutex<BTreeMap<AccountId, Leased>>,
    lookups: Turns<1>,
    renewals: Gathering,
}

struct Leased {
    view: LoginView,
    asked_ns: u64,
    /// The wall clock also counts, because the monotonic one stops while the machine is suspended.
    asked_at: u64,
    is_renewing: bool,
    /// When a renewal last failed.
    failed_ms: Option<u64>,
}

/// The hashes that a client has presented.
#[derive(Clone, Copy)]
pub(in crate::frontend::service) struct Proof {
    pub account: AccountId,
    pub session: Digest,
    pub app_key: Option<Digest>,
}

impl Sessions {
    fn copies(&self) -> MutexGuard<'_, BTreeMap<AccountId, Leased>> {
        self.copies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// If so, a cancel should not wait for another renewal.
    fn has_just_failed(&self, account: AccountId, now_ms: u64) -> bool {
        self.copies().get(&account).and_then(|copy| copy.failed_ms).is_some_and(|at| now_ms < at + LEASE_MS)
    }

    pub fn forget(&self, proof: &Proof) {
        if let Some(copy) = self.copies().get_mut(&proof.account) {
            copy.view.sessions.retain(|session| session.hash != proof.session);
        }
    }

    /// Keeps the copy, unless a later request was answered first.
    fn store(&self, account: AccountId, copy: Leased) {
        let mut copies = self.copies();
        if copies.len() >= ACCOUNTS_MAX {
            let mut times: Vec<u64> = copies.values().map(|old| old.asked_ns).collect();
            let (_, &mut cut, _) = times.select_nth_unstable(ACCOUNTS_MAX / 8);
            copies.retain(|_, old| old.asked_ns > cut);
        }
        if copies.get(&account).is_none_or(|old| old.asked_ns <= copy.asked_ns) {
            copies.insert(account, copy);
        }
    }
}

impl Api {
    /// The copy's lease may have ended; see [`Self::confirm_session`].
    pub(in crate::frontend::service) async fn check_session(
        &self,
        token: &str,
        app_key: Option<&str>,
    ) -> Result<Proof, LoginError> {
        let token = token.trim();
        let account = token.strip_prefix(PREFIX).and_then(|rest| rest.split_once('_')?.0.parse().ok());
        let account = AccountId(account.ok_or(LoginError::InvalidSession)?);
        let app_key = app_key.map(|key| Digest::of(key.trim().as_bytes()));
        let proof = Proof { account, session: Digest::of(token.as_bytes()), app_key };
        match self.is_leased(&proof) {
            Ok(true) => return Ok(proof),
            Ok(false) if self.logins.sessions.has_just_failed(account, self.monotonic_ms()) => {}
            Ok(false) => drop(tokio::time::timeout(RENEWAL_WAIT, self.look_up(account)).await),
            // The session or key may be newer than the copy.
            Err(_) => self.look_up(account).await.map_err(|error| match error {
                ApiError::Refused(Refusal::UnknownAccount) => LoginError::InvalidSession,
                error => error.into(),
            })?,
        }
        self.is_leased(&proof).map(|_| proof)
    }

    /// As [`Api::confirm_token`], for a session.
    pub(in crate::frontend::service) async fn confirm_session(&self, proof: &Proof) -> Result<(), ApiError> {
        if self.is_leased(proof) == Ok(true) {
            return Ok(());
        }
        self.read_login(proof.account).await?;
        // That read began after the request had arrived, so its age does not matter.
        self.is_leased(proof).map(drop).map_err(|_| ApiError::Forbidden)
    }

    /// Checks the proof against the copy, and returns whether its lease holds. Starts a renewal if one is due.
    pub(in crate::frontend::service) fn is_leased(&self, proof: &Proof) -> Result<bool, LoginError> {
        let (now, mut copies) = (self.clock.now_ms(), self.logins.sessions.copies());
        let copy = copies.get_mut(&proof.account).ok_or(LoginError::InvalidSession)?;
        if !copy.view.sessions.iter().any(|session| session.hash == proof.session && session.expires > now) {
            return Err(LoginError::InvalidSession);
        }
        let is_known = |hash| copy.view.keys.iter().any(|key| (key.kind, key.hash) == (KeyKind::Application, hash));
        if !proof.app_key.is_none_or(is_known) {
            return Err(LoginError::InvalidAppKey);
        }
        let age_ms = self.clock.monotonic_ns().saturating_sub(copy.asked_ns) / 1_000_000;
        let age_ms = age_ms.max(now.saturating_sub(copy.asked_at));
        if age_ms >= RENEW_MS && !std::mem::replace(&mut copy.is_renewing, true) {
            let (api, account) = (self.shared(), proof.account);
            tokio::spawn(async move {
                if age_ms < URGENT_MS {
                    api.logins.sessions.renewals.wait().await;
                }
                if api.read_login(account).await.is_err() {
                    api.logins.sessions.copies().entry(account).and_modify(|copy| {
                        copy.is_renewing = false;
                        copy.failed_ms = Some(api.monotonic_ms());
                    });
                }
            });
        }
        Ok(age_ms < LEASE_MS)
    }

    /// Gets a copy that was requested after this call. Callers that wait together share one read.
    async fn look_up(&self, account: AccountId) -> Result<(), ApiError> {
        let (sessions, arrived_ns) = (&self.logins.sessions, self.clock.monotonic_ns());
        let _turn = sessions.lookups.wait(account.0).await?;
        let is_current = sessions.copies().get(&account).is_some_and(|copy| copy.asked_ns > arrived_ns);
        if is_current { Ok(()) } else { self.read_login(account).await.map(drop) }
    }

    /// If this fails, the old copy stays.
    pub(super) async fn renew_lease(&self, account: AccountId) {
        let _ = tokio::time::timeout(RENEWAL_WAIT, self.read_login(account)).await;
    }

    /// A linearizable read, which also replaces the copy.
    pub(super) async fn read_login(&self, account: AccountId) -> Result<LoginView, ApiError> {
        let (asked_ns, asked_at) = (self.clock.monotonic_ns(), self.clock.now_ms());
        let LoginOutcome::View(view) = self.backend.login(LoginRequest::View(account)).await? else {
            return Err(ApiError::Unavailable);
        };
        self.logins
            .sessions
            .store(account, Leased { view: (*view).clone(), asked_ns, asked_at, is_renewing: false, failed_ms: None });
        Ok(*view)
    }
}
