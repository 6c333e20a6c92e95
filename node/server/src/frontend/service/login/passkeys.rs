//! WebAuthn ceremonies. Credentials and the state of a ceremony are stored as the library's JSON.
//!
//! A passkey follows a password here, so the user's presence suffices. The library calls that a security key.

use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;
use stakehold_actors::domain::customers::{
    credentials::{Digest, Secret, UserName},
    factors::{Factor, FactorKind, FactorUse},
    login::Holder,
};
use webauthn_rs::prelude::{SecurityKey, Url, Uuid, Webauthn, WebauthnBuilder};

const NAME: &str = "Stakehold";
/// A credential with its attestation.
const CREDENTIAL_BYTES_MAX: usize = 16 << 10;

/// Options for the browser, and the state that checks its response.
pub type Ceremony = (Value, Secret);

#[derive(Clone)]
pub struct Passkeys(Webauthn);

impl Passkeys {
    /// Without an origin, passkeys work at `localhost`.
    pub fn new(origin: Option<&Url>) -> Option<Self> {
        let local = ["http://localhost", "https://localhost"].map(|url| Url::parse(url).expect("a valid URL"));
        let builder = match origin {
            Some(origin) => WebauthnBuilder::new(origin.domain()?, origin).ok()?,
            None => WebauthnBuilder::new("localhost", &local[0]).ok()?.append_allowed_origin(&local[1]),
        };
        builder.allow_any_port(origin.is_none()).rp_name(NAME).build().ok().map(Self)
    }

    /// The authenticators behind `factors` are excluded.
    pub fn start_enrolment(&self, holder: Holder, user: &UserName, factors: &[Factor]) -> Option<Ceremony> {
        let known = Some(credentials(factors).map(|(_, credential)| credential.cred_id().clone()).collect());
        let handle = Digest::of(&postcard::to_vec(&holder).ok()?);
        let (handle, name) = (Uuid::from_slice(&handle.0[..16]).ok()?, user.as_str());
        let (mut options, state) = self.0.start_securitykey_registration(handle, name, name, known, None, None).ok()?;
        // Chromium refuses the library's `credProtect` unless user verification is required.
        options.public_key.extensions = None;
        // The library's hint would steer browsers away from the device's own authenticator.
        options.public_key.hints = None;
        Some((serde_json::to_value(options.public_key).ok()?, encode(&state)?))
    }

    /// The credential to store. The error is for the user.
    pub fn finish_enrolment(&self, state: &Secret, response: Value) -> Result<Secret, String> {
        let response = serde_json::from_value(response).map_err(|_| "it is not a new PublicKeyCredential in JSON")?;
        let state = decode(state).ok_or("its enrolment is unreadable")?;
        let credential =
            self.0.finish_securitykey_registration(&response, &state).map_err(|error| error.to_string())?;
        Ok(encode(&credential).filter(|stored| stored.0.len() <= CREDENTIAL_BYTES_MAX).ok_or("it is too large")?)
    }

    /// `None` if no factor is a passkey.
    pub fn start_login(&self, factors: &[Factor]) -> Option<Ceremony> {
        let credentials: Vec<SecurityKey> = credentials(factors).map(|(_, credential)| credential).collect();
        credentials.first()?;
        let (mut options, state) = self.0.start_securitykey_authentication(&credentials).ok()?;
        options.public_key.hints = None;
        Some((serde_json::to_value(options.public_key).ok()?, encode(&state)?))
    }

    /// Checks type, challenge, origin, RP id, presence and signature. The cell checks the counter.
    pub fn finish_login(&self, factors: &[Factor], state: &Secret, response: Value) -> Option<FactorUse> {
        let response = serde_json::from_value(response).ok()?;
        let result = self.0.finish_securitykey_authentication(&response, &decode(state)?).ok()?;
        let (id, _) = credentials(factors).find(|(_, credential)| credential.cred_id() == result.cred_id())?;
        Some(FactorUse::Factor { id, counter: result.counter().into() })
    }
}

fn credentials(factors: &[Factor]) -> impl Iterator<Item = (u32, SecurityKey)> {
    let passkeys = factors.iter().filter(|factor| factor.label.kind == FactorKind::Passkey);
    passkeys.filter_map(|factor| {
        let mut stored: Value = decode(&factor.secret)?;
        // The library would demand user verification for ever from a passkey that gave it at its enrolment.
        *stored.pointer_mut("/cred/user_verified")? = false.into();
        Some((factor.label.id, serde_json::from_value(stored).ok()?))
    })
}

fn encode(value: &impl Serialize) -> Option<Secret> {
    serde_json::to_vec(value).ok().map(Secret)
}

fn decode<T: DeserializeOwned>(stored: &Secret) -> Option<T> {
    serde_json::from_slice(&stored.0).ok()
}
