//! An account's login, keys and profile as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::login::{Key, KeyKind, LoginView, Profile as ApiProfile};
use utoipa::ToSchema;

use super::mirror;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Login {
    /// `null` while the account has no password.
    pub user: Option<String>,
    pub profile: Profile,
    pub keys: Vec<LoginKey>,
    /// The number of open sessions.
    pub sessions: usize,
    /// The end of a lock-out that is in force, for known or for unknown networks.
    pub locked_until: Option<u64>,
}

impl Login {
    pub fn new(view: LoginView, now: u64) -> Self {
        let key = |Key { id, kind, name, created, .. }| LoginKey { key: id, kind, name, created };
        Self {
            user: view.user.map(|user| user.as_str().into()),
            profile: view.profile.into(),
            keys: view.keys.into_iter().map(key).collect(),
            sessions: view.sessions.iter().filter(|session| session.expires > now).count(),
            locked_until: Some(view.locked_until).filter(|until| *until > now),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LoginKey {
    pub key: u32,
    /// `APPLICATION` or `CERTIFICATE`.
    #[schema(value_type = String)]
    pub kind: KeyKind,
    pub name: String,
    pub created: u64,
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

/// With only a `name`, the node generates an application key.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddKey {
    #[schema(max_length = 100)]
    pub name: String,
    /// An application key that a program already has.
    #[schema(min_length = 8, max_length = 128)]
    pub app_key: Option<String>,
    /// A client certificate in PEM, which may be self-signed.
    pub certificate: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AddedKey {
    pub key: u32,
    /// Returned only once; the server stores only its hash. `null` for a certificate.
    pub app_key: Option<String>,
}
