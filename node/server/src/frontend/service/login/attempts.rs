//! Logging in: with a password, then with a second factor, or with a reset code. All failures look the same.

use std::{net::IpAddr, sync::atomic::Ordering::Relaxed, time::Duration};

use serde_json::Value;
use stakehold_actors::{
    api::ApiError,
    domain::customers::{
        credentials::{Digest, NameKey, UserName},
        factors::{Factor, FactorKind, FactorUse},
        login::{Holder, LoginAction, LoginOutcome, LoginQuery, LoginRequest},
        person::PersonAction,
    },
};
use tokio::time::Instant;

use super::{
    Api, LoginError,
    codes::{self, TOTP_DIGITS},
    passwords, tokens,
};
use crate::frontend::service::{clients, mail::Notice};

/// A denial takes at least this long, so that its time does not tell whether the name exists.
const DENIAL_TIME: Duration = Duration::from_millis(250);

#[derive(Clone, Copy)]
pub(crate) struct Attempt<'a> {
    pub user: &'a str,
    pub password: &'a str,
    pub code: Code<'a>,
    /// The TLS peer's certificate in DER. If given, it must be one of the account's, and is the second factor.
    pub certificate: Option<&'a [u8]>,
    pub address: IpAddr,
    /// Whether the session ends when it is idle. Those of staff always do.
    pub idles: bool,
}

/// Where a login's second factor is, if it needs one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Code<'a> {
    /// The password ends with a TOTP code, as in the Betfair-compatible API. Staff cannot log in this way.
    Appended,
    Given(&'a str),
    /// In a second request.
    Later,
}

/// A code that a person typed, or a WebAuthn response.
pub(crate) enum SecondFactor {
    Code(String),
    Passkey(Value),
}

#[derive(Debug, PartialEq)]
pub(crate) enum Step {
    Session {
        holder: Holder,
        token: String,
    },
    /// The password was right. `passkey` has the options for the browser, if the holder has a passkey.
    FactorDue {
        ticket: String,
        kinds: Vec<FactorKind>,
        passkey: Option<Value>,
    },
}

impl Api {
    pub(crate) async fn log_in(&self, attempt: Attempt<'_>) -> Result<Step, LoginError> {
        self.within_budget(attempt.address, self.check_password(attempt)).await
    }

    /// Continues a login that [`Step::FactorDue`] has paused. A ticket allows one try.
    pub(crate) async fn present_factor(
        &self,
        ticket: &str,
        given: SecondFactor,
        address: IpAddr,
        idles: bool,
    ) -> Result<Step, LoginError> {
        self.within_budget(address, async {
            let (holder, ticket) = tokens::parse(tokens::TICKET, ticket).ok_or(LoginError::Denied)?;
            let (place, attempt) = (self.enter_hasher()?, self.entropy.next_u64());
            let resumed = self.anonymous_step(holder, LoginAction::Resume { ticket, attempt }).await?;
            let LoginOutcome::Resumed { challenge, factors } = resumed else { return Err(LoginError::Denied) };
            let factor = match given {
                SecondFactor::Code(code) => codes::check(&factors, &code, self.clock.now_ms()),
                SecondFactor::Passkey(response) => {
                    let passkeys = self.passkeys()?;
                    place.run(move || passkeys.finish_login(&factors, &challenge, response)).await?
                }
            };
            self.finish(holder, attempt, Some(factor.ok_or(LoginError::Denied)?), idles).await
        })
        .await
    }

    /// Sets a password with a reset code or one from a recovery mail, and returns the user name. Without a password it only
    /// checks the code.
    pub(crate) async fn redeem_code(
        &self,
        code: &str,
        password: Option<&str>,
        address: IpAddr,
    ) -> Result<UserName, LoginError> {
        password.iter().try_for_each(|password| self.check_new_password(password))?;
        self.within_budget(address, async {
            let (reset, recovery) =
                (tokens::parse(tokens::RESET_CODE, code), tokens::parse(tokens::RECOVERY_CODE, code));
            let (holder, code) = reset.or(recovery).ok_or(LoginError::Denied)?;
            // A node of an older release does not know this read.
            let user = if self.is_upgraded() { Some(self.code_user(holder, code).await?) } else { None };
            let Some(password) = password else { return Ok(user.ok_or(ApiError::Unavailable)?) };
            let hash = self.hash_password(self.enter_hasher()?, password).await?;
            let action = match reset {
                Some(_) => LoginAction::Redeem { code, hash },
                None => LoginAction::Person(PersonAction::Recover { code, password: hash }),
            };
            self.anonymous_step(holder, action).await?;
            if let Holder::Account(account) = holder {
                self.notify(account, Notice::Password);
            }
            self.read_login(holder).await?.user.ok_or(LoginError::Denied)
        })
        .await
    }

    async fn code_user(&self, holder: Holder, code: Digest) -> Result<UserName, LoginError> {
        match self.backend.login(LoginRequest::Read(LoginQuery::CodeUser(holder, code, self.clock.now_ms()))).await {
            Ok(LoginOutcome::User(user)) => Ok(user),
            Ok(_) | Err(ApiError::Refused(_)) => Err(LoginError::Denied),
            Err(error) => Err(error.into()),
        }
    }

    /// Runs a step unless the address has failed too often, and charges it for a denial.
    pub(super) async fn within_budget<T>(
        &self,
        address: IpAddr,
        step: impl Future<Output = Result<T, LoginError>>,
    ) -> Result<T, LoginError> {
        let (begun, budgets) = (Instant::now(), &self.logins.addresses);
        let admitted = async {
            let _turn = self.logins.address_turns.wait(clients::key(address)).await?;
            if !budgets.charge(address, self.monotonic_ms()) {
                return Err(LoginError::TooManyAttempts);
            }
            let outcome = step.await;
            if !matches!(outcome, Err(LoginError::Denied)) {
                budgets.refund(address);
            }
            outcome
        };
        let outcome = admitted.await;
        if let Err(error) = &outcome {
            let counts = self.metrics.logins();
            if *error == LoginError::Denied { &counts.denied } else { &counts.shed }.fetch_add(1, Relaxed);
            tokio::time::sleep_until(begun + DENIAL_TIME).await;
        }
        outcome
    }

    async fn check_password(&self, given: Attempt<'_>) -> Result<Step, LoginError> {
        let name = UserName::new(given.user).map_err(|_| LoginError::Denied)?.key();
        if given.password.chars().count() > passwords::TYPED_CHARS_MAX + TOTP_DIGITS {
            return Err(LoginError::Denied);
        }
        let _turn = self.logins.name_turns.wait(name.prefix()).await?;
        let (place, attempt) = (self.enter_hasher()?, self.entropy.next_u64());
        let Some((holder, LoginOutcome::Challenge { hash, certificates, factors })) =
            self.begin(name, &given, attempt).await?
        else {
            place.verify_nothing(given.password).await?;
            return Err(LoginError::Denied);
        };
        let needs_code = !factors.is_empty() && given.certificate.is_none();
        let (password, code) = match given.code {
            Code::Appended if needs_code => {
                let at = given.password.floor_char_boundary(given.password.len().saturating_sub(TOTP_DIGITS));
                (&given.password[..at], Some(&given.password[at..]))
            }
            Code::Given(code) => (given.password, Some(code)),
            Code::Appended | Code::Later => (given.password, None),
        };
        let has_certificate = given.certificate.is_none_or(|der| certificates.contains(&Digest::of(der)));
        if !place.verify(password, hash).await? || !has_certificate {
            return Err(LoginError::Denied);
        }
        let factor = match code {
            _ if !needs_code => given.certificate.map(|_| FactorUse::Certificate),
            Some(code) => Some(codes::check(&factors, code, self.clock.now_ms()).ok_or(LoginError::Denied)?),
            None => return self.pause(holder, attempt, &factors).await,
        };
        self.finish(holder, attempt, factor, given.idles).await
    }

    /// `None` for an unknown name.
    async fn begin(
        &self,
        name: NameKey,
        given: &Attempt<'_>,
        attempt: u64,
    ) -> Result<Option<(Holder, LoginOutcome)>, ApiError> {
        let may_log_in = |holder: &Holder| given.code != Code::Appended || matches!(holder, Holder::Account(_));
        let Some(holder) = self.owner_of(name).await?.filter(may_log_in) else { return Ok(None) };
        match self.login_step(holder, LoginAction::Begin { name, network: given.address.into(), attempt }).await {
            // The name was claimed for a member of staff who has not been approved.
            Err(ApiError::Refused(_)) => Ok(None),
            outcome => Ok(Some((holder, outcome?))),
        }
    }

    async fn pause(&self, holder: Holder, attempt: u64, factors: &[Factor]) -> Result<Step, LoginError> {
        let (passkey, challenge) = self.passkeys()?.start_login(factors).unzip();
        let (text, ticket) = tokens::generate(tokens::TICKET, holder, &*self.entropy);
        self.anonymous_step(holder, LoginAction::Pause { attempt, ticket, challenge: challenge.unwrap_or_default() })
            .await?;
        let has = |kind: &FactorKind| factors.iter().any(|factor| factor.label.kind == *kind);
        let kinds = [FactorKind::Totp, FactorKind::Passkey].into_iter().filter(has).collect();
        Ok(Step::FactorDue { ticket: text, kinds, passkey })
    }

    async fn finish(
        &self,
        holder: Holder,
        attempt: u64,
        factor: Option<FactorUse>,
        idles: bool,
    ) -> Result<Step, LoginError> {
        let (token, session) = tokens::generate(tokens::SESSION, holder, &*self.entropy);
        self.anonymous_step(holder, LoginAction::Finish { attempt, session, factor, idles }).await?;
        self.metrics.logins().accepted.fetch_add(1, Relaxed);
        Ok(Step::Session { holder, token })
    }

    /// A step for a holder that the client has named, who may not exist.
    async fn anonymous_step(&self, holder: Holder, action: LoginAction) -> Result<LoginOutcome, LoginError> {
        match self.login_step(holder, action).await {
            Ok(LoginOutcome::Denied) | Err(ApiError::Refused(_)) => Err(LoginError::Denied),
            outcome => Ok(outcome?),
        }
    }
}
