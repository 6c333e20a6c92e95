//! An account's keys and certificates.

use core::net::IpAddr;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::credentials::Digest;
use crate::domain::types::validation::{self, InvalidField};

/// Keys and client certificates per account.
pub const KEYS_MAX: usize = 16;
/// Networks per key.
pub const NETWORKS_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum KeyKind {
    /// Accompanies a session, and grants nothing by itself.
    Application,
    /// Accompanies the password, and counts as a second factor.
    Certificate,
    /// A bearer token with a [`Grant`].
    Api,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    /// Counts from 1 within the account, and is never reused.
    pub id: u32,
    pub kind: KeyKind,
    pub name: String,
    pub created: Stamp,
    pub hash: Digest,
    pub grant: Option<Grant>,
}

impl Key {
    /// # Errors
    /// If the name is not one short line.
    pub fn validate_name(name: &str) -> Result<(), InvalidField> {
        validation::name("name", name)
    }
}

/// No scope implies another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    Read,
    Trade,
    Withdraw,
}

/// What an API key may do, from where and until when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub scopes: Vec<Scope>,
    /// Addresses with their prefix lengths. Empty allows all.
    pub networks: Vec<(IpAddr, u8)>,
    pub expires: Option<Stamp>,
}

impl Grant {
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self, now: Stamp) -> Result<(), InvalidField> {
        validation::require(!self.scopes.is_empty(), "scopes", "must name `read`, `trade` or `withdraw`")?;
        validation::entries("networks", self.networks.len(), NETWORKS_MAX)?;
        validation::time("expires", self.expires)?;
        validation::require(self.expires.is_none_or(|expires| expires > now), "expires", "must be in the future")
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Keys {
    pub all: Vec<Key>,
    pub last_id: u32,
}

impl Keys {
    /// Returns the key's id, which replaces that in `key`.
    pub fn add(&mut self, key: Key) -> Option<u32> {
        if let Some(same) = self.all.iter().find(|known| (known.kind, known.hash) == (key.kind, key.hash)) {
            return Some(same.id);
        }
        if self.all.len() >= KEYS_MAX {
            return None;
        }
        self.last_id = self.last_id.checked_add(1)?;
        self.all.push(Key { id: self.last_id, ..key });
        Some(self.last_id)
    }

    pub fn certificates(&self) -> Vec<Digest> {
        self.all.iter().filter(|key| key.kind == KeyKind::Certificate).map(|key| key.hash).collect()
    }
}
