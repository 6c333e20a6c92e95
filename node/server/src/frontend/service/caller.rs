//! Who has authenticated, with which credential, and what that credential allows beyond its principal's rights.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{ApiError, Principal, Request},
    domain::customers::keys::Scope,
    shell::scope_for,
};

use super::{
    Api, CallError,
    login::{
        LoginError,
        sessions::{Presented, Proof},
    },
};

/// Proof of an earlier authentication, which a connection keeps between requests.
#[derive(Clone, Copy)]
pub(crate) struct Caller {
    pub(super) principal: Principal,
    pub(super) credential: Credential,
    pub(super) reach: Reach,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) enum Credential {
    /// A bearer token's hash.
    Token([u8; 32]),
    /// A session or an API key.
    Leased(Proof),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
    Token,
    Session {
        fresh_until: u64,
    },
    /// A bit per [`Scope`].
    Key {
        scopes: u8,
    },
}

impl Caller {
    pub(super) fn of_token(principal: Principal, hash: [u8; 32]) -> Self {
        Self { principal, credential: Credential::Token(hash), reach: Reach::Token }
    }

    /// Accepts a token, a session or an API key.
    pub(super) async fn authenticate(api: &Api, text: &str, address: IpAddr) -> Result<Self, CallError> {
        if let Some((principal, hash)) = api.look_up_token(text).await? {
            return Ok(Self::of_token(principal, hash));
        }
        let proof = Proof::of_session(text, None).or_else(|| Proof::of_key(text)).ok_or(CallError::InvalidToken)?;
        // Boxed, so that a request with a token has a small future.
        Ok(Box::pin(api.check_proof(proof, Some(address))).await?)
    }

    /// Whether the credential has not been revoked, and has the same roles. Streams check this before they send anything.
    pub fn is_valid(&self, api: &Api) -> bool {
        match &self.credential {
            Credential::Token(hash) => api.backend.principal(hash) == Some(self.principal),
            Credential::Leased(proof) => api.check_copy(proof).is_ok_and(|now| now.caller.principal == self.principal),
        }
    }

    pub fn principal(&self) -> Principal {
        self.principal
    }

    /// Only a token can issue tokens.
    pub(super) fn token_hash(&self) -> Result<[u8; 32], ApiError> {
        match self.credential {
            Credential::Token(hash) => Ok(hash),
            Credential::Leased(_) => Err(ApiError::Forbidden),
        }
    }

    pub(super) fn session(&self) -> Option<Proof> {
        match self.credential {
            Credential::Leased(proof @ Proof { presented: Presented::Session { .. }, .. }) => Some(proof),
            Credential::Leased(_) | Credential::Token(_) => None,
        }
    }

    /// `None` unless the credential is an API key.
    pub fn scopes(&self) -> Option<Vec<Scope>> {
        let all = [Scope::Read, Scope::Trade, Scope::Withdraw].into_iter();
        matches!(self.reach, Reach::Key { .. })
            .then(|| all.filter(|scope| self.require_scope(*scope).is_ok()).collect())
    }

    /// `None` unless the credential is a session.
    pub fn fresh_until(&self) -> Option<u64> {
        if let Reach::Session { fresh_until } = self.reach { Some(fresh_until) } else { None }
    }

    pub fn require_scope(&self, scope: Scope) -> Result<(), ApiError> {
        match self.reach {
            Reach::Key { scopes } if scopes & 1 << scope as u8 == 0 => Err(ApiError::Forbidden),
            Reach::Key { .. } | Reach::Token | Reach::Session { .. } => Ok(()),
        }
    }

    /// A service key can do nothing that needs a person at the keyboard.
    pub(super) fn require_fresh(&self, api: &Api) -> Result<(), ApiError> {
        if self.principal.actor().service_key().is_some() {
            return Err(ApiError::Forbidden);
        }
        let is_stale = self.fresh_until().is_some_and(|until| api.clock.now_ms() >= until);
        if is_stale { Err(ApiError::FreshLoginRequired) } else { Ok(()) }
    }

    /// The limits of a session or key on a request. The principal's rights are checked separately.
    pub(super) fn allows(&self, api: &Api, request: &Request) -> Result<(), ApiError> {
        match self.reach {
            // A leaked key must not lift a limit, or exclude its account for good.
            Reach::Key { .. } if matches!(request, Request::Protect { .. }) => Err(ApiError::Forbidden),
            Reach::Key { .. } => self.require_scope(scope_for(request)),
            Reach::Session { .. } if scope_for(request) == Scope::Withdraw => {
                stakehold_actors::shell::permitted(self.principal, request).and(self.require_fresh(api))
            }
            Reach::Session { .. } | Reach::Token => Ok(()),
        }
    }
}

impl From<LoginError> for CallError {
    fn from(error: LoginError) -> Self {
        match error {
            LoginError::Denied => Self::LoginDenied,
            LoginError::InvalidSession | LoginError::InvalidAppKey => Self::InvalidToken,
            LoginError::TooManyAttempts => Self::TooManyFailures,
            LoginError::Api(error) => Self::Api(error),
        }
    }
}
