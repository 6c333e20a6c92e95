//! Encryption at rest with XChaCha20-Poly1305. The log, the snapshots, the archive and backups all store *sealed
//! pieces*:
//!
//! ```text
//! | key id 8 | nonce 24 | ciphertext | tag 16 |
//! ```
//!
//! The associated data is the piece's [`Place`], so a piece opens only where it was written.
//!
//! Nonces are random. A position would repeat: recovery reuses batch numbers, an emptied node starts again at segment
//! 1, and all nodes have the same key.
//!
//! Every format verifies a checksum of the stored bytes before it opens them. A [`SealError`] therefore never means
//! damage, and callers must not discard or repair anything because of one.

mod keys;
mod place;
mod usage;

use std::{fmt, sync::Arc};

use chacha20poly1305::AeadInOut as _;

pub use self::{
    keys::{Key, KeyId, Keyring},
    place::Place,
    usage::{FileCounts, KeyUsage},
};
use crate::seam::Entropy;

const NONCE_BYTES: usize = 24;
const TAG_BYTES: usize = 16;
/// Bytes that sealing adds to a piece.
pub(crate) const OVERHEAD: usize = KeyId::BYTES + NONCE_BYTES + TAG_BYTES;

/// Seals with a keyring's current key, and opens with any of its keys. The default has no key.
#[derive(Clone, Default)]
pub struct Sealer(Option<(Keyring, Arc<dyn Entropy>)>);

/// Why intact bytes cannot be opened. The message completes a sentence about their file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    #[error("is encrypted with key {0}, which is not among the configured keys")]
    UnknownKey(KeyId),
    #[error("fails authentication with key {0}, so it was altered or copied from elsewhere")]
    Rejected(KeyId),
    #[error("is too short to be encrypted data")]
    TooShort,
}

impl Sealer {
    pub fn new(keys: Keyring, entropy: Arc<dyn Entropy>) -> Self {
        Self(Some((keys, entropy)))
    }

    /// The key of new data. `None` if it is stored in the clear.
    pub fn current(&self) -> Option<KeyId> {
        self.0.as_ref()?.0.current().map(Key::id)
    }

    /// # Errors
    /// If the keyring lacks the key.
    pub fn find(&self, id: KeyId) -> Result<&Key, SealError> {
        self.0.as_ref().and_then(|(keys, _)| keys.find(id)).ok_or(SealError::UnknownKey(id))
    }

    /// Appends `plain` to `out` as a sealed piece.
    ///
    /// # Panics
    /// If there is no [current](Self::current) key.
    pub fn seal(&self, place: &Place<'_>, plain: &[u8], out: &mut Vec<u8>) {
        let current = self.0.as_ref().and_then(|(keys, entropy)| Some((keys.current()?, entropy)));
        let (key, entropy) = current.expect("callers seal only if there is a key");
        let mut nonce = [0; NONCE_BYTES];
        nonce.as_chunks_mut().0.fill_with(|| entropy.next_u64().to_le_bytes());
        #[cfg(feature = "simulation")]
        crate::points::sealed(key.id(), nonce);
        out.reserve(plain.len() + OVERHEAD);
        out.extend_from_slice(&key.id().0);
        out.extend_from_slice(&nonce);
        let text_at = out.len();
        out.extend_from_slice(plain);
        let tag = key.cipher().encrypt_inout_detached(&nonce.into(), &place.encode(), (&mut out[text_at..]).into());
        out.extend_from_slice(&tag.expect("a piece is smaller than 256 GiB"));
    }

    /// Decrypts a piece into a new buffer, and also returns its key. The stored bytes stay sealed, because recovery
    /// writes them again.
    ///
    /// # Errors
    /// See [`SealError`].
    pub fn open(&self, place: &Place<'_>, piece: &[u8]) -> Result<(KeyId, Vec<u8>), SealError> {
        let (id, rest) = piece.split_first_chunk().ok_or(SealError::TooShort)?;
        let (nonce, rest) = rest.split_first_chunk::<NONCE_BYTES>().ok_or(SealError::TooShort)?;
        let (text, tag) = rest.split_last_chunk::<TAG_BYTES>().ok_or(SealError::TooShort)?;
        let (id, mut plain) = (KeyId(*id), text.to_vec());
        let cipher = self.find(id)?.cipher();
        cipher
            .decrypt_inout_detached(&(*nonce).into(), &place.encode(), plain.as_mut_slice().into(), &(*tag).into())
            .map_err(|_| SealError::Rejected(id))?;
        Ok((id, plain))
    }

    /// A file of one piece, followed by its crc32c in little-endian.
    ///
    /// # Panics
    /// If there is no [current](Self::current) key.
    pub(crate) fn seal_file(&self, place: &Place<'_>, plain: &[u8]) -> Vec<u8> {
        let mut file = Vec::with_capacity(plain.len() + OVERHEAD + size_of::<u32>());
        self.seal(place, plain, &mut file);
        file.extend_from_slice(&crc32c::crc32c(&file).to_le_bytes());
        file
    }

    /// Opens the result of [`seal_file`](Self::seal_file). Returns `None` if it is damaged.
    ///
    /// # Errors
    /// See [`SealError`].
    pub fn open_file(&self, place: &Place<'_>, file: &[u8]) -> Result<Option<Vec<u8>>, SealError> {
        match file.split_last_chunk() {
            // The length matters because four zeros are an empty piece with a correct checksum.
            Some((piece, sum)) if piece.len() >= OVERHEAD && crc32c::crc32c(piece).to_le_bytes() == *sum => {
                self.open(place, piece).map(|(_, plain)| Some(plain))
            }
            _ => Ok(None),
        }
    }
}

impl fmt::Debug for Sealer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sealer").field("current", &self.current()).finish_non_exhaustive()
    }
}

#[cfg(test)]
pub(crate) mod tests;
