//! A login with its keys, sessions and profile as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::customers::{
    credentials::{Digest, Profile as ApiProfile},
    keys::{Key, KeyKind, Scope},
    login::LoginView,
    person::SUSPENDED,
    restrictions::Standing,
};
use utoipa::ToSchema;

use super::{all, mirror, named, time};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Login {
    /// `null` while an account has neither a password nor a reset code.
    pub user: Option<String>,
    pub has_password: bool,
    /// The number of second factors.
    pub factors: usize,
    pub profile: Profile,
    pub keys: Vec<LoginKey>,
    /// The number of open sessions.
    pub sessions: usize,
    /// The end of a lock-out that is in force, for known or for unknown networks.
    pub locked_until: Option<u64>,
    #[schema(value_type = named::Standing)]
    pub standing: Standing,
    /// The end of a hold on withdrawals that is in force.
    pub withdrawals_held_until: Option<u64>,
}

impl Login {
    pub fn new(view: LoginView, now: u64) -> Self {
        Self {
            user: view.user.map(|user| user.as_str().into()),
            has_password: view.has_password,
            factors: view.factors.len(),
            profile: view.profile.into(),
            keys: all(view.keys),
            sessions: view.sessions.iter().filter(|session| session.ends() > now).count(),
            locked_until: Some(view.locked_until).filter(|until| *until > now),
            standing: view.standing,
            withdrawals_held_until: Some(view.held_until).filter(|until| *until > now),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LoginKey {
    pub key: u32,
    /// `APPLICATION`, `CERTIFICATE` or `API`.
    #[schema(value_type = String)]
    pub kind: KeyKind,
    pub name: String,
    pub created: u64,
    /// Empty unless it is an API key.
    #[schema(value_type = Vec<named::Scope>)]
    pub scopes: Vec<Scope>,
    /// The networks that may use it. Empty allows all.
    pub networks: Vec<String>,
    pub expires: Option<u64>,
    /// Whether a recovery of the password has stopped the key until it is confirmed. `expires` is then null.
    #[serde(default)]
    pub suspended: bool,
}

impl From<Key> for LoginKey {
    fn from(Key { id, kind, name, created, grant, .. }: Key) -> Self {
        let (scopes, networks, expires) =
            grant.map(|grant| (grant.scopes, grant.networks, grant.expires)).unwrap_or_default();
        let (suspended, expires) = (expires == Some(SUSPENDED), expires.filter(|at| *at != SUSPENDED));
        Self { key: id, kind, name, created, scopes, networks: network_texts(&networks), expires, suspended }
    }
}

pub(super) fn network_texts(networks: &[(std::net::IpAddr, u8)]) -> Vec<String> {
    networks.iter().map(|(address, length)| format!("{address}/{length}")).collect()
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LoginKeys {
    pub keys: Vec<LoginKey>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LoginSessions {
    pub sessions: Vec<LoginSession>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LoginSession {
    pub session: u32,
    pub created: u64,
    /// When it ends. Use postpones this for the sessions of staff and browsers.
    pub ends: u64,
    /// The /24 or /64 that it logged in from.
    pub network: String,
    /// Whether it is the caller's.
    pub current: bool,
}

impl LoginSessions {
    pub fn new(view: &LoginView, now: u64, own: Option<Digest>) -> Self {
        let open = view.sessions.iter().filter(|session| session.ends() > now).map(|session| LoginSession {
            session: session.id,
            created: session.created,
            ends: session.ends(),
            network: session.network.to_string(),
            current: Some(session.hash) == own,
        });
        Self { sessions: open.collect() }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetStanding {
    #[schema(value_type = named::Standing)]
    pub standing: Standing,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResetLogin {
    /// The user name from now on. Required for an account that has none.
    #[schema(max_length = 100)]
    pub user: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ResetCode {
    /// Set for a member of staff.
    pub staff: Option<u64>,
    pub user: String,
    /// Sets a password at `POST /v1/login/reset`, once and within 72 hours. Returned only once.
    pub code: String,
    /// If set, nothing has changed yet, and the code works only after this approval.
    pub approval: Option<u64>,
}

mirror! {
    /// Labels of up to 100 characters that describe the account's holder. A field that is left out is removed.
    #[serde(deny_unknown_fields)]
    Profile = ApiProfile {
        first_name: Option<String>,
        last_name: Option<String>,
        /// An ISO 3166 code of two letters.
        country: Option<String>,
        locale: Option<String>,
        timezone: Option<String>,
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetPassword {
    /// ASCII letters, digits and `._@+-`, in any case. It stays reserved for this account.
    #[schema(max_length = 100)]
    pub user: String,
    #[schema(min_length = 8, max_length = 128)]
    pub password: String,
}

/// With `scopes`, the node generates an API key. With only a `name`, it generates an application key.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddKey {
    #[schema(max_length = 100)]
    pub name: String,
    /// An application key that a program already has.
    #[schema(min_length = 8, max_length = 128)]
    pub app_key: Option<String>,
    /// A client certificate in PEM, which may be self-signed.
    pub certificate: Option<String>,
    #[schema(value_type = Option<Vec<named::Scope>>)]
    pub scopes: Option<Vec<Scope>>,
    /// For an API key: up to 16 addresses or networks, such as 192.0.2.0/24, that may use it.
    #[schema(max_items = 16)]
    pub networks: Option<Vec<String>>,
    /// For an API key.
    #[serde(default, deserialize_with = "time::optional")]
    #[schema(value_type = Option<named::Time>)]
    pub expires: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AddedKey {
    pub key: u32,
    /// Returned only once; the server stores only its hash. `null` for the other kinds.
    pub app_key: Option<String>,
    /// An API key's bearer token, also returned only once.
    pub token: Option<String>,
}
