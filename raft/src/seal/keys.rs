//! Encryption keys and their ids.

use std::{fmt, str::FromStr, sync::Arc};

use chacha20poly1305::{KeyInit as _, XChaCha20Poly1305};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The keys that can open data, oldest first. The last one seals new data. Without any, data is stored in the clear.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keyring(Arc<[Key]>);

impl Keyring {
    pub fn keys(&self) -> &[Key] {
        &self.0
    }

    pub fn current(&self) -> Option<&Key> {
        self.0.last()
    }

    pub fn find(&self, id: KeyId) -> Option<&Key> {
        self.0.iter().find(|key| key.id == id)
    }
}

impl FromIterator<Key> for Keyring {
    fn from_iter<I: IntoIterator<Item = Key>>(keys: I) -> Self {
        Self(keys.into_iter().collect())
    }
}

/// A 256-bit key. `Debug` shows only its id.
#[derive(Clone, PartialEq, Eq)]
pub struct Key {
    id: KeyId,
    secret: [u8; 32],
}

impl Key {
    pub fn new(secret: [u8; 32]) -> Self {
        let hash = blake3::derive_key("stakehold encryption key id 1", &secret);
        Self { id: KeyId(*hash.first_chunk().expect("a hash is longer than an id")), secret }
    }

    pub fn id(&self) -> KeyId {
        self.id
    }

    /// For writing a key file.
    pub fn secret(&self) -> &[u8; 32] {
        &self.secret
    }

    pub(super) fn cipher(&self) -> XChaCha20Poly1305 {
        XChaCha20Poly1305::new(&self.secret.into())
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key").field("id", &self.id).finish_non_exhaustive()
    }
}

/// The public name of a key: the start of a hash of it, written as 16 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyId(pub [u8; Self::BYTES]);

impl KeyId {
    pub const BYTES: usize = 8;
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", u64::from_be_bytes(self.0))
    }
}

impl fmt::Debug for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for KeyId {
    /// It does not quote the text, which may be a key given by mistake.
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match u64::from_str_radix(text, 16) {
            Ok(id) if text.len() == 2 * Self::BYTES && !text.starts_with('+') => Ok(Self(id.to_be_bytes())),
            _ => Err("a key id has 16 hexadecimal digits"),
        }
    }
}

impl Serialize for KeyId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for KeyId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}
