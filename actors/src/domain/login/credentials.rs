//! The values that a login stores. Secrets are stored as hashes, which `Debug` does not print.

use core::{fmt, net::IpAddr};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::{
    buckets::Keyed,
    validation::{self, InvalidField},
};

const USER_CHARS_MAX: usize = 100;

/// In lower case. Only ASCII, so that no two names look alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserName(String);

impl UserName {
    /// Ignores case and surrounding space.
    ///
    /// # Errors
    /// If the name is empty or too long, or has other characters than those of a common email address.
    pub fn new(text: &str) -> Result<Self, InvalidField> {
        let text = text.trim();
        let is_plain = !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"._@+-".contains(&b));
        validation::require(is_plain, "user", "must consist of ASCII letters, digits and `._@+-`")?;
        validation::length("user", text, USER_CHARS_MAX)?;
        Ok(Self(text.to_ascii_lowercase()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn key(&self) -> NameKey {
        NameKey(Digest::of(self.0.as_bytes()))
    }
}

/// The BLAKE3 hash of a session token, an application key or a certificate.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Digest(pub [u8; 32]);

impl Digest {
    pub fn of(bytes: &[u8]) -> Self {
        Self(blake3::hash(bytes).into())
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Digest(…)")
    }
}

/// The hash of a [`UserName`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NameKey(Digest);

impl NameKey {
    /// Evenly distributed.
    pub fn prefix(&self) -> u64 {
        u64::from_le_bytes(std::array::from_fn(|at| self.0.0[at]))
    }
}

impl Keyed for NameKey {
    fn bucket(&self) -> usize {
        self.prefix() as usize
    }
}

/// Argon2id, version 19, with one lane. The costs are stored so that later releases can raise them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordHash {
    pub memory_kib: u32,
    pub passes: u32,
    pub salt: [u8; 16],
    pub output: Digest,
}

/// A client's /24 in IPv4, or its /64 in IPv6.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Network {
    V4(u32),
    V6(u64),
}

impl From<IpAddr> for Network {
    fn from(address: IpAddr) -> Self {
        match address.to_canonical() {
            IpAddr::V4(address) => Self::V4(address.to_bits() >> 8),
            IpAddr::V6(address) => Self::V6((address.to_bits() >> 64) as u64),
        }
    }
}

/// Neither kind grants anything without the password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum KeyKind {
    Application,
    Certificate,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    /// Counts from 1 within the account, and is never reused.
    pub id: u32,
    pub kind: KeyKind,
    pub name: String,
    pub created: Stamp,
    pub hash: Digest,
}

impl Key {
    /// # Errors
    /// If the name is not one short line.
    pub fn validate_name(name: &str) -> Result<(), InvalidField> {
        validation::name("name", name)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    pub hash: Digest,
    pub expires: Stamp,
}

/// Labels that describe an account's holder. They affect nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    pub first_name: Option<String>,
    pub last_name: Option<String>,
    /// Two capital letters.
    pub country: Option<String>,
    pub locale: Option<String>,
    pub timezone: Option<String>,
}

impl Profile {
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        let is_code = |code: &String| code.len() == 2 && code.bytes().all(|b| b.is_ascii_uppercase());
        validation::require(self.country.iter().all(is_code), "country", "must be two letters, such as GB")?;
        validation::optional_name("first_name", &self.first_name)?;
        validation::optional_name("last_name", &self.last_name)?;
        validation::optional_name("locale", &self.locale)?;
        validation::optional_name("timezone", &self.timezone)
    }
}
