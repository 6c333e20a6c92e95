//! Logins and sessions for front ends. [`stakehold_actors::domain::customers::login`] has the protocol and the stored state.
//!
//! - [`attempts`]: the steps of logging in.
//! - [`sessions`]: checks sessions and keys against a leased copy of that state.
//! - [`credentials`], [`enrolment`]: change passwords, keys, sessions and second factors.
//! - [`registration`]: opens accounts and recovers passwords by mail.
//! - [`tokens`], [`codes`], [`passkeys`]: the secrets that clients present.
//! - [`gathering`]: batches the renewals of leases.
//! - [`hasher`]: slow checks on threads of their own.
//! - [`addresses`]: limits the failures of each client address.
//! - [`turns`]: queues by name, address or holder.

mod addresses;
mod attempts;
mod codes;
pub(crate) mod credentials;
mod enrolment;
mod gathering;
mod hasher;
mod passkeys;
mod passwords;
pub(crate) mod registration;
pub(super) mod sessions;
#[cfg(test)]
mod tests;
pub mod tokens;
mod turns;

pub(crate) use stakehold_actors::domain::customers::login::LoginView;
use stakehold_actors::{
    api::ApiError,
    domain::customers::{
        credentials::{NameKey, PasswordHash, UserName},
        login::{Asker, Holder, LoginAction, LoginCommand, LoginOutcome, LoginQuery, LoginRequest},
    },
};

use self::{
    addresses::Addresses,
    hasher::{Hasher, Place},
    passkeys::Passkeys,
    sessions::{Proof, Sessions},
    turns::Turns,
};
pub(crate) use self::{
    attempts::{Attempt, Code, SecondFactor, Step},
    enrolment::Offer,
};
use super::Api;

/// Requests that a keep-alive or a change of credentials counts as, since it is a commit.
const COMMIT_COST: u32 = 100;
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
    /// Restarts the 24 hours of an account's session.
    pub(crate) async fn keep_alive(&self, token: &str) -> Result<(), LoginError> {
        let proof = Proof::of_account_session(token, None)?;
        let who = self.check_proof(proof, None).await?.principal();
        self.pay(who, COMMIT_COST.min(self.limits.account_burst)).map_err(|_| LoginError::TooManyAttempts)?;
        match self.login_step(proof.holder, LoginAction::KeepAlive { session: proof.hash }).await? {
            LoginOutcome::Done => Ok(()),
            _ => Err(LoginError::InvalidSession),
        }
    }

    /// Ends an account's session.
    pub(crate) async fn log_out(&self, token: &str) -> Result<(), LoginError> {
        let proof = Proof::of_account_session(token, None)?;
        self.check_proof(proof, None).await?;
        Ok(self.end_session(&proof).await?)
    }

    /// Takes effect at once on this node, and within a lease on the others.
    async fn end_session(&self, proof: &Proof) -> Result<(), ApiError> {
        self.login_step(proof.holder, LoginAction::End { session: proof.hash }).await?;
        self.logins.sessions.forget(proof);
        self.renew_lease(proof.holder).await;
        Ok(())
    }

    pub(super) async fn owner_of(&self, name: NameKey) -> Result<Option<Holder>, ApiError> {
        match self.backend.login(LoginRequest::Read(LoginQuery::Owner(name))).await? {
            LoginOutcome::Owner(owner) => Ok(owner),
            _ => Err(ApiError::Unavailable),
        }
    }

    /// A claim is permanent, so the caller must have checked the holder and the asker.
    pub(super) async fn claim_name(&self, holder: Holder, asker: Asker, user: &UserName) -> Result<(), ApiError> {
        match self.change_login(holder, asker, LoginAction::ClaimName(user.key())).await? {
            LoginOutcome::Done => Ok(()),
            _ => Err(ApiError::Invalid("`user` is the name of another account; choose a different one.".into())),
        }
    }

    async fn login_step(&self, holder: Holder, action: LoginAction) -> Result<LoginOutcome, ApiError> {
        self.change_login(holder, Asker::Node, action).await
    }

    pub(super) async fn change_login(
        &self,
        holder: Holder,
        asker: Asker,
        action: LoginAction,
    ) -> Result<LoginOutcome, ApiError> {
        self.backend.login(LoginRequest::Change(Box::new(LoginCommand { holder, asker, action }))).await
    }

    fn enter_hasher(&self) -> Result<Place, ApiError> {
        self.logins.hasher.enter(self.access().login_threads)
    }

    async fn hash_password(&self, place: Place, password: &str) -> Result<PasswordHash, ApiError> {
        let salt = (u128::from(self.entropy.next_u64()) << 64 | u128::from(self.entropy.next_u64())).to_le_bytes();
        place.hash(password, salt).await
    }

    fn passkeys(&self) -> Result<Passkeys, ApiError> {
        let passkeys = Passkeys::new(self.settings(|settings| settings.passkey_origin()).as_ref());
        passkeys.ok_or_else(|| ApiError::Invalid("The cluster's `passkey_origin` is unusable.".into()))
    }

    fn check_new_password(&self, password: &str) -> Result<(), ApiError> {
        passwords::check_new(password, self.settings(|settings| settings.refuses_common_passwords()))
    }
}
