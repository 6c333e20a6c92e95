//! Second factors as JSON.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use stakehold_actors::domain::customers::{
    factors::{FactorKind, FactorLabel},
    login::LoginView,
};
use utoipa::ToSchema;

use super::named;

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LoginFactors {
    pub factors: Vec<LoginFactor>,
    /// The number of unused recovery codes.
    pub recovery_codes: u32,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LoginFactor {
    pub factor: u32,
    #[schema(value_type = named::FactorKind)]
    pub kind: FactorKind,
    pub name: String,
    pub created: u64,
}

impl From<LoginView> for LoginFactors {
    fn from(view: LoginView) -> Self {
        let factor = |FactorLabel { id, kind, name, created }| LoginFactor { factor: id, kind, name, created };
        Self { factors: view.factors.into_iter().map(factor).collect(), recovery_codes: view.recovery_codes }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BeginEnrolment {
    #[schema(value_type = named::FactorKind)]
    pub kind: FactorKind,
}

/// To be confirmed within five minutes. It has `passkey`, or else the fields for TOTP.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct Enrolment {
    /// The seed in base 32.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// An `otpauth` URI.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uri: Option<String>,
    /// The URI's QR code, row by row and without its margin. `1` is a dark module and `0` a light one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub qr: Option<Vec<String>>,
    /// The JSON form of the `publicKey` options for `navigator.credentials.create`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub passkey: Option<Value>,
}

impl Enrolment {
    pub fn of_totp(secret: String, uri: String) -> Self {
        let qr = qrcode::QrCode::new(&uri).ok().map(|code| {
            let row = |row: &[qrcode::Color]| row.iter().map(|module| module.select('1', '0')).collect();
            code.to_colors().chunks(code.width()).map(row).collect()
        });
        Self { secret: Some(secret), uri: Some(uri), qr, passkey: None }
    }
}

/// Give `code` or `passkey`.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmEnrolment {
    #[schema(max_length = 100)]
    pub name: Option<String>,
    /// The app's present code. It cannot then be used to log in.
    pub code: Option<String>,
    /// The JSON form of what `navigator.credentials.create` returned.
    #[schema(value_type = Option<Object>)]
    pub passkey: Option<Value>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AddedFactor {
    pub factor: u32,
    /// Empty unless it is the login's first factor. Returned only once.
    pub recovery_codes: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RecoveryCodes {
    /// Each stands in for the second factor once. Returned only once.
    pub recovery_codes: Vec<String>,
}
