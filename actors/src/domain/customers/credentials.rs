//! The values that a login stores. `Debug` prints no name, no secret and no hash of one.

use core::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, Cells, ids::kind, machine::Stamp};

use super::login::IDLE_MS;
use crate::domain::{
    containers::buckets::Keyed,
    types::validation::{self, InvalidField},
};

const USER_CHARS_MAX: usize = 100;

/// In lower case. Only ASCII, so that no two names look alike.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserName(String);

impl fmt::Debug for UserName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("UserName(…)")
    }
}

impl UserName {
    /// Ignores case and surrounding space.
    ///
    /// # Errors
    /// If the name is empty or too long, or has other characters than those of a common email address.
    pub fn new(text: &str) -> Result<Self, InvalidField> {
        let text = text.trim();
        let is_plain = !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"._@+-'".contains(&b));
        validation::require(is_plain, "user", "must consist of ASCII letters, digits and `._@+-'`")?;
        validation::length("user", text, USER_CHARS_MAX)?;
        Ok(Self(text.to_ascii_lowercase()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn key(&self) -> NameKey {
        NameKey::of(&self.0)
    }
}

/// The BLAKE3 hash of a token, a key, a code or a certificate.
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

/// Bytes that a node needs in the clear, such as a TOTP seed.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret(pub Vec<u8>);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// The hash of a [`UserName`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NameKey(Digest);

impl NameKey {
    pub(crate) fn of(text: &str) -> Self {
        Self(Digest::of(text.as_bytes()))
    }

    pub(crate) fn cell(&self, cells: Cells) -> CellId {
        cells.cell_of(kind::USER_NAME, self.prefix())
    }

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

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::V4(prefix) => write!(f, "{}/24", Ipv4Addr::from_bits(prefix << 8)),
            Self::V6(prefix) => write!(f, "{}/64", Ipv6Addr::from_bits(u128::from(prefix) << 64)),
        }
    }
}

impl From<IpAddr> for Network {
    fn from(address: IpAddr) -> Self {
        match address.to_canonical() {
            IpAddr::V4(address) => Self::V4(address.to_bits() >> 8),
            IpAddr::V6(address) => Self::V6((address.to_bits() >> 64) as u64),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// Counts from 1 within the login.
    pub id: u32,
    pub hash: Digest,
    pub created: Stamp,
    pub expires: Stamp,
    /// The last recorded use, if the session ends when it is idle.
    pub used: Option<Stamp>,
    pub network: Network,
}

impl Session {
    pub fn ends(&self) -> Stamp {
        self.used.map_or(self.expires, |used| used.saturating_add(IDLE_MS).min(self.expires))
    }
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
