//! Adds and removes second factors. A new one counts only after its holder has used it once.

use serde_json::Value;
use stakehold_actors::{
    api::ApiError,
    domain::customers::{
        credentials::Digest,
        factors::{FACTORS_MAX, FactorKind},
        keys::Key,
        login::{Holder, LoginAction, LoginOutcome, LoginQuery, LoginRequest},
    },
};

use super::{
    SecondFactor, codes,
    credentials::{Change, invalid},
};
use crate::frontend::service::{CallError, RequestContext};

/// What the holder's app or browser needs to create a factor.
pub(crate) enum Offer {
    Totp { secret: String, uri: String },
    Passkey(Value),
}

impl RequestContext<'_> {
    pub async fn begin_enrolment(&mut self, holder: Holder, kind: FactorKind) -> Result<Offer, CallError> {
        let (asker, api) = (self.authorise(holder, Change::Factors).await?, self.api);
        let login = api.read_login(holder).await?;
        let user = login.user.filter(|_| login.has_password);
        let user = user.ok_or_else(|| invalid("A second factor needs a password; set one first."))?;
        let (offer, secret) = match kind {
            FactorKind::Totp => {
                let seed = codes::new_seed(&*api.entropy);
                let (secret, uri) = codes::provisioning(&seed, &user);
                (Offer::Totp { secret, uri }, seed)
            }
            FactorKind::Passkey => {
                let read = api.backend.login(LoginRequest::Read(LoginQuery::Factors(holder))).await?;
                let factors = if let LoginOutcome::Factors(factors) = read { factors } else { Vec::new() };
                let ceremony = api.passkeys()?.start_enrolment(holder, &user, &factors);
                let (options, state) = ceremony.ok_or(ApiError::Unavailable)?;
                (Offer::Passkey(options), state)
            }
        };
        self.commit(holder, asker, LoginAction::Enrol { kind, secret }).await.map(|_| offer)
    }

    /// Returns the factor's id and, if it is the first, the recovery codes.
    pub async fn confirm_enrolment(
        &mut self,
        holder: Holder,
        name: Option<&str>,
        given: SecondFactor,
    ) -> Result<(u32, Vec<String>), CallError> {
        // Beginning needed a fresh login, and scanning a code takes time.
        let (asker, api) = (self.authorise(holder, Change::Confirm).await?, self.api);
        name.map_or(Ok(()), Key::validate_name).map_err(invalid)?;
        let now = api.clock.now_ms();
        let pending = match api.backend.login(LoginRequest::Read(LoginQuery::Enrolment(holder))).await? {
            LoginOutcome::Enrolment(Some(pending)) if now < pending.expires => pending,
            _ => return Err(invalid("No enrolment began in the last five minutes; begin one.")),
        };
        let enrolment = Digest::of(&pending.secret.0);
        let (default_name, secret, counter) = match (pending.kind, given) {
            (FactorKind::Totp, SecondFactor::Code(code)) => {
                let step = codes::totp_step(&pending.secret, &code, now);
                let step = step.ok_or_else(|| invalid("`code` is wrong; check the clock of the device."))?;
                ("Authenticator app", pending.secret, step)
            }
            (FactorKind::Passkey, SecondFactor::Passkey(response)) => {
                let passkeys = api.passkeys()?;
                let checked = api.enter_hasher()?.run(move || passkeys.finish_enrolment(&pending.secret, response));
                ("Passkey", checked.await?.map_err(|why| invalid(format!("`passkey` is not accepted: {why}.")))?, 0)
            }
            (FactorKind::Totp, _) => return Err(invalid("The enrolment is of TOTP; give `code`.")),
            (FactorKind::Passkey, _) => return Err(invalid("The enrolment is of a passkey; give `passkey`.")),
        };
        let (texts, recovery_codes) = codes::new_recovery_codes(&*api.entropy);
        let name = name.map_or(default_name, str::trim).to_owned();
        let action = LoginAction::AddFactor { enrolment, name, secret, counter, recovery_codes };
        match self.commit(holder, asker, action).await? {
            LoginOutcome::Factor { id, is_first } => Ok((id, if is_first { texts } else { Vec::new() })),
            _ => Err(invalid(format!("The enrolment has ended, or the login has {FACTORS_MAX} factors."))),
        }
    }

    pub async fn remove_factor(&mut self, holder: Holder, id: u64) -> Result<(), CallError> {
        let asker = self.authorise(holder, Change::Factors).await?;
        let factors = self.api.read_login(holder).await?.factors;
        let factor = factors.iter().find(|factor| u64::from(factor.id) == id);
        let id = factor.ok_or_else(|| invalid(format!("There is no factor {id}.")))?.id;
        match self.commit(holder, asker, LoginAction::RemoveFactor { id }).await? {
            LoginOutcome::Done => Ok(()),
            _ => Err(invalid("Staff need a second factor; add another one first.")),
        }
    }

    pub async fn renew_recovery_codes(&mut self, holder: Holder) -> Result<Vec<String>, CallError> {
        let asker = self.authorise(holder, Change::Factors).await?;
        let (texts, hashes) = codes::new_recovery_codes(&*self.api.entropy);
        match self.commit(holder, asker, LoginAction::SetRecoveryCodes(hashes)).await? {
            LoginOutcome::Done => Ok(texts),
            _ => Err(invalid("Recovery codes stand in for a second factor; add one first.")),
        }
    }
}
