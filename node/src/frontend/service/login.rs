//! Logins and sessions for front ends. [`stakehold_actors::domain::login`] has the protocol and the stored state.
//!
//! - [`sessions`]: checks session tokens against a leased copy of that state.
//! - [`credentials`]: sets passwords and keys.
//! - [`gathering`]: batches the renewals of leases.
//! - [`hasher`]: Argon2id on a thread of its own.
//! - [`addresses`]: limits the failures of each client address.
//! - [`turns`]: queues by name, address or account.

mod addresses;
mod credentials;
mod gathering;
mod hasher;
pub(super) mod sessions;
#[cfg(test)]
mod tests;
mod turns;

use std::{net::IpAddr, sync::atomic::Ordering::Relaxed, time::Duration};

pub(crate) use stakehold_actors::domain::login::LoginView;
use stakehold_actors::{
    api::{ApiError, Principal},
    domain::{
        login::{Digest, LoginAction, LoginCommand, LoginOutcome, LoginRequest, NameKey, UserName},
        types::AccountId,
    },
};
use tokio::time::Instant;

use self::{addresses::Addresses, hasher::Hasher, sessions::Sessions, turns::Turns};
use super::{Api, auth};

/// A denial takes at least this long, so that its time does not tell whether the name exists.
const DENIAL_TIME: Duration = Duration::from_millis(250);
const PASSWORD_CHARS: std::ops::RangeInclusive<usize> = 8..=128;
/// Requests that a keep-alive counts as, since it is a commit.
const KEEP_ALIVE_COST: u32 = 100;
const BUSY: ApiError = ApiError::Busy { retry_after_ms: 500 };

/// A node's volatile state for logins.
#[derive(Default)]
pub(super) struct Logins {
    hasher: Hasher,
    addresses: Addresses,
    sessions: Sessions,
    /// Each attempt counts as a failure until it finishes, so five at once would lock their own account.
    name_turns: Turns<1>,
    /// One address cannot fill the hashing queue.
    address_turns: Turns<4>,
}

#[derive(Clone, Copy)]
pub(crate) struct Attempt<'a> {
    pub user: &'a str,
    pub password: &'a str,
    /// The TLS peer's certificate in DER. If given, it must be one of the account's.
    pub certificate: Option<&'a [u8]>,
    pub address: IpAddr,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LoginError {
    #[error("The name, password or certificate is wrong, or the login is locked.")]
    Denied,
    #[error("The session has ended or never existed; log in again.")]
    InvalidSession,
    #[error("The application key is not one of this account's.")]
    InvalidAppKey,
    #[error("There have been too many attempts; wait a minute.")]
    TooManyAttempts,
    #[error(transparent)]
    Api(#[from] ApiError),
}

impl Api {
    /// Returns a new session's token.
    pub(crate) async fn log_in(&self, attempt: Attempt<'_>) -> Result<String, LoginError> {
        let begun = Instant::now();
        let outcome = self.admit_login(attempt).await;
        let counts = self.metrics.logins();
        match outcome {
            Ok(_) => counts.accepted.fetch_add(1, Relaxed),
            Err(LoginError::Denied) => counts.denied.fetch_add(1, Relaxed),
            Err(_) => counts.shed.fetch_add(1, Relaxed),
        };
        if outcome.is_err() {
            tokio::time::sleep_until(begun + DENIAL_TIME).await;
        }
        outcome
    }

    async fn admit_login(&self, attempt: Attempt<'_>) -> Result<String, LoginError> {
        let _turn = self.logins.address_turns.wait(addresses::key(attempt.address)).await?;
        if !self.logins.addresses.charge(attempt.address, self.monotonic_ms()) {
            return Err(LoginError::TooManyAttempts);
        }
        let outcome = self.check_login(attempt).await;
        if outcome != Err(LoginError::Denied) {
            self.logins.addresses.refund(attempt.address);
        }
        outcome
    }

    async fn check_login(&self, given: Attempt<'_>) -> Result<String, LoginError> {
        let name = UserName::new(given.user).map_err(|_| LoginError::Denied)?.key();
        if given.password.chars().count() > *PASSWORD_CHARS.end() {
            return Err(LoginError::Denied);
        }
        let _turn = self.logins.name_turns.wait(name.prefix()).await?;
        let place = self.logins.hasher.enter()?;
        let attempt = self.entropy.next_u64();
        let Some((account, LoginOutcome::Challenge { hash, certificates })) =
            self.begin_login(name, given.address, attempt).await?
        else {
            // Takes as long as a real check, also when the queue is long.
            place.hash(given.password, [0; 16]).await?;
            return Err(LoginError::Denied);
        };
        let has_certificate = given.certificate.is_none_or(|der| certificates.contains(&Digest::of(der)));
        if !place.verify(given.password, hash).await? || !has_certificate {
            return Err(LoginError::Denied);
        }
        let token = format!("{}{account}_{}", sessions::PREFIX, auth::new_secret(&*self.entropy));
        match self.change_login(account, LoginAction::Finish { attempt, session: Digest::of(token.as_bytes()) }).await?
        {
            LoginOutcome::Done => Ok(token),
            _ => Err(LoginError::Denied),
        }
    }

    /// `None` for an unknown name.
    async fn begin_login(
        &self,
        name: NameKey,
        address: IpAddr,
        attempt: u64,
    ) -> Result<Option<(AccountId, LoginOutcome)>, ApiError> {
        let LoginOutcome::Owner(Some(account)) = self.backend.login(LoginRequest::Owner(name)).await? else {
            return Ok(None);
        };
        let begin = LoginAction::Begin { name, network: address.into(), attempt };
        Ok(Some((account, self.change_login(account, begin).await?)))
    }

    /// Restarts the session's 24 hours.
    pub(crate) async fn keep_alive(&self, token: &str) -> Result<(), LoginError> {
        let proof = self.check_session(token, None).await?;
        let cost = KEEP_ALIVE_COST.min(self.limits.account_burst);
        self.pay(Principal::Account(proof.account), cost).map_err(|_| LoginError::TooManyAttempts)?;
        match self.change_login(proof.account, LoginAction::KeepAlive { session: proof.session }).await? {
            LoginOutcome::Done => Ok(()),
            _ => Err(LoginError::InvalidSession),
        }
    }

    /// Takes effect at once on this node, and within a lease on the others.
    pub(crate) async fn log_out(&self, token: &str) -> Result<(), LoginError> {
        let proof = self.check_session(token, None).await?;
        self.change_login(proof.account, LoginAction::End { session: proof.session }).await?;
        self.logins.sessions.forget(&proof);
        self.renew_lease(proof.account).await;
        Ok(())
    }

    async fn change_login(&self, account: AccountId, action: LoginAction) -> Result<LoginOutcome, ApiError> {
        self.backend.login(LoginRequest::Change(Box::new(LoginCommand { account, action }))).await
    }
}
