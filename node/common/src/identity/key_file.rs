//! The text of a key file: one 256-bit key to a line, in hexadecimal or base64. The last key is the current one, and `#`
//! begins a comment.
//!
//! No error quotes a line, because it may hold a key.

use crate::sys::text;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use stakehold_raft::{
    seal::{Key, KeyId, Keyring},
    seam::Entropy,
};

pub(crate) const BYTES_MAX: usize = 64 << 10;
const KEYS_MAX: usize = 100;
const HEADING: &str =
    "# Stakehold encryption keys. The last one encrypts new data. Data cannot be read without its key.";

/// A key file with its comments. It has no `Debug`, because the lines hold the keys.
pub struct KeyFile {
    lines: Vec<(String, Option<Key>)>,
}

/// What is wrong with a key file. The message completes a sentence about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyFileError {
    #[error("is larger than 64 KiB")]
    TooLarge,
    #[error("has no key")]
    Empty,
    #[error("may have at most {KEYS_MAX} keys")]
    TooManyKeys,
    #[error(
        "has no key in line {line}: a key is 64 hexadecimal digits or 44 characters of base64, and the line has {characters} characters"
    )]
    NotAKey { line: usize, characters: usize },
    #[error("repeats key {id} in line {line}")]
    Repeated { line: usize, id: KeyId },
}

impl KeyFile {
    /// A file with a heading and no key.
    pub fn empty() -> Self {
        Self { lines: vec![(HEADING.into(), None)] }
    }

    /// The result may have no key.
    pub fn parse(bytes: &[u8]) -> Result<Self, KeyFileError> {
        if bytes.len() > BYTES_MAX {
            return Err(KeyFileError::TooLarge);
        }
        let mut file = Self { lines: Vec::new() };
        let text = text::decode(bytes);
        for (line, text) in (1..).zip(text.lines()) {
            let word = text.split('#').next().unwrap_or_default().trim().trim_matches(['"', '\'']);
            let not_a_key = KeyFileError::NotAKey { line, characters: word.chars().count() };
            let key = (!word.is_empty()).then(|| parse_key(word).ok_or(not_a_key)).transpose()?;
            if let Some(key) = key.as_ref().filter(|key| file.keys().any(|other| other == *key)) {
                return Err(KeyFileError::Repeated { line, id: key.id() });
            }
            file.lines.push((text.into(), key));
        }
        file.check().map(|()| file)
    }

    /// Appends a key, which becomes the current one.
    pub fn add(&mut self, key: Key) -> Result<(), KeyFileError> {
        let digits = hex::encode(key.secret());
        self.lines.push((format!("{digits}  # id {}", key.id()), Some(key)));
        self.check()
    }

    pub fn remove(&mut self, id: KeyId) {
        self.lines.retain(|(_, key)| key.as_ref().is_none_or(|key| key.id() != id));
    }

    /// Fails if there is no key, so that an emptied file cannot turn encryption off.
    pub fn keyring(&self) -> Result<Keyring, KeyFileError> {
        self.keys().next().map(|_| self.keys().cloned().collect()).ok_or(KeyFileError::Empty)
    }

    pub fn text(&self) -> String {
        self.lines.iter().flat_map(|(text, _)| [text, "\n"]).collect()
    }

    fn keys(&self) -> impl Iterator<Item = &Key> {
        self.lines.iter().filter_map(|(_, key)| key.as_ref())
    }

    fn check(&self) -> Result<(), KeyFileError> {
        if self.keys().count() > KEYS_MAX {
            return Err(KeyFileError::TooManyKeys);
        }
        if self.text().len() > BYTES_MAX { Err(KeyFileError::TooLarge) } else { Ok(()) }
    }
}

pub fn generate_key(entropy: &dyn Entropy) -> Key {
    let mut secret = [0; 32];
    secret.as_chunks_mut().0.fill_with(|| entropy.next_u64().to_le_bytes());
    Key::new(secret)
}

pub(super) fn parse_key(word: &str) -> Option<Key> {
    let hexadecimal = blake3::Hash::from_hex(word).ok().map(<[u8; 32]>::from);
    hexadecimal.or_else(|| BASE64_STANDARD.decode(word).ok()?.try_into().ok()).map(Key::new)
}
