//! Logging in, as JSON. The types that hold secrets have no `Debug`.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use stakehold_actors::domain::{
    customers::{factors::FactorKind, keys::Scope},
    types::Role,
};
use utoipa::ToSchema;

use super::named;

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LogIn {
    pub user: String,
    pub password: String,
    /// A TOTP or recovery code. Without it, a login that has a second factor gets a `ticket`.
    pub code: Option<String>,
    /// The session also ends after 30 idle minutes, as those of staff always do.
    pub browser: Option<bool>,
}

/// Give `code` or `passkey`.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PresentFactor {
    pub ticket: String,
    /// A TOTP or recovery code.
    pub code: Option<String>,
    /// The JSON form of what `navigator.credentials.get` returned.
    #[schema(value_type = Option<Object>)]
    pub passkey: Option<Value>,
    pub browser: Option<bool>,
}

/// Has `token` if the login is complete, and `ticket` if a second factor is due.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct LoginStep {
    /// The session's bearer token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub staff: Option<u64>,
    /// Allows one try at `POST /v1/login/factor`, within five minutes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ticket: Option<String>,
    /// The kinds that the login has. A recovery code is always accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<named::FactorKind>>)]
    pub factors: Option<Vec<FactorKind>>,
    /// The JSON form of the `publicKey` options for `navigator.credentials.get`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub passkey: Option<Value>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RedeemCode {
    pub code: String,
    /// Without it, the call only checks the code and names its user.
    #[schema(min_length = 8, max_length = 128)]
    pub password: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Redeemed {
    /// The name to log in with.
    pub user: String,
}

/// The caller. For the operator's token, `account` and `staff` are both `null`.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Me {
    pub account: Option<u64>,
    pub staff: Option<u64>,
    /// Set for a session.
    pub user: Option<String>,
    /// Those in effect.
    #[schema(value_type = Vec<named::Role>)]
    pub roles: Vec<Role>,
    /// Set for an API key.
    #[schema(value_type = Option<Vec<named::Scope>>)]
    pub scopes: Option<Vec<Scope>>,
    /// A member of staff who can do nothing until a second factor is enrolled.
    pub needs_factor: bool,
    /// Until when a session may withdraw and change credentials.
    pub fresh_until: Option<u64>,
}
