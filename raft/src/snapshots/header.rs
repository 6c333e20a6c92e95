//! The header of a snapshot file.
//!
//! ```text
//! snapshots/<group>-<index>-<term>.snap, all integers little-endian:
//!  0 magic "STAKESNP"       16 index u64          72 length of the log id u32
//!  8 version u16            24 term u64           76 length of the membership u32
//! 10 group u16              32 body length u64    80 log id | membership | zeros
//! 12 crc32c of 0..12        40 blake3 of the      next multiple of 4096: body
//!    and 16..80 + ids          body, 32 bytes
//! ```
//!
//! In version 2 the body is [encrypted](super::pieces), and the id of its key ends the membership. An older program
//! therefore still verifies the header, and reports an unknown format instead of damage.

use bytes::Bytes;

use super::{BLOCK, SnapshotError, SnapshotMeta, pieces};
use crate::{seal::KeyId, wal::Group};

const MAGIC: &[u8; 8] = b"STAKESNP";
const PLAIN_VERSION: u16 = 1;
const SEALED_VERSION: u16 = 2;
/// The newest format.
pub(super) const VERSION: u16 = SEALED_VERSION;
pub(super) const FIXED: usize = 80;

pub(super) struct Header {
    pub group: Group,
    pub meta: SnapshotMeta,
    /// `None` if the body is in the clear.
    pub key: Option<KeyId>,
    pub body_at: u64,
    /// Of the stored body, as is the hash.
    pub body_len: u64,
    pub hash: blake3::Hash,
}

impl Header {
    /// The size of the body as its writer pushed it.
    pub fn plain_len(&self) -> u64 {
        if self.key.is_some() { pieces::plain_len(self.body_len) } else { self.body_len }
    }

    pub fn encode(&self) -> Bytes {
        let SnapshotMeta { index, term, log_id, membership } = &self.meta;
        let (version, key) = self.key.as_ref().map_or((PLAIN_VERSION, &[][..]), |key| (SEALED_VERSION, &key.0));
        let mut h = Vec::with_capacity(self.body_at as usize);
        h.extend_from_slice(MAGIC);
        h.extend_from_slice(&version.to_le_bytes());
        h.extend_from_slice(&self.group.to_le_bytes());
        h.extend_from_slice(&[0; 4]);
        h.extend_from_slice(&index.to_le_bytes());
        h.extend_from_slice(&term.to_le_bytes());
        h.extend_from_slice(&self.body_len.to_le_bytes());
        h.extend_from_slice(self.hash.as_bytes());
        h.extend_from_slice(&(log_id.len() as u32).to_le_bytes());
        h.extend_from_slice(&((membership.len() + key.len()) as u32).to_le_bytes());
        h.extend_from_slice(log_id);
        h.extend_from_slice(membership);
        h.extend_from_slice(key);
        let crc = checksum(&h);
        h[12..16].copy_from_slice(&crc.to_le_bytes());
        h.into()
    }

    pub fn decode(h: &[u8], file: &str) -> Result<Self, SnapshotError> {
        let damaged = |what: &str| SnapshotError::Damaged { file: file.into(), what: what.into() };
        if h.len() < FIXED || &h[..8] != MAGIC {
            return Err(damaged("it does not begin like a snapshot"));
        }
        if checksum(h).to_le_bytes() != h[12..16] {
            return Err(damaged("the checksum of its header does not match"));
        }
        let version = u16::from_le_bytes([h[8], h[9]]);
        if !(PLAIN_VERSION..=VERSION).contains(&version) {
            return Err(SnapshotError::Newer { file: file.into(), found: version });
        }
        let u64_at = |at: usize| u64::from_le_bytes(h[at..at + 8].try_into().expect("eight bytes"));
        let hash: [u8; 32] = h[40..72].try_into().expect("32 bytes");
        let log_id =
            u32_at(h, 72).filter(|len| FIXED + len <= h.len()).ok_or_else(|| damaged("its ids are cut off"))?;
        let (mut membership, mut key) = (&h[FIXED + log_id..], None);
        if version == SEALED_VERSION {
            let (rest, id) = membership.split_last_chunk().ok_or_else(|| damaged("its key id is cut off"))?;
            (membership, key) = (rest, Some(KeyId(*id)));
        }
        let meta = SnapshotMeta {
            index: u64_at(16),
            term: u64_at(24),
            log_id: Bytes::copy_from_slice(&h[FIXED..FIXED + log_id]),
            membership: Bytes::copy_from_slice(membership),
        };
        Ok(Self {
            group: u16::from_le_bytes([h[10], h[11]]),
            meta,
            key,
            body_at: body_at(h.len() - FIXED),
            body_len: u64_at(32),
            hash: hash.into(),
        })
    }
}

pub(super) fn checksum(header: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&header[..12]), &header[16..])
}

fn u32_at(h: &[u8], at: usize) -> Option<usize> {
    Some(u32::from_le_bytes(h.get(at..at + 4)?.try_into().ok()?) as usize)
}

pub(super) fn ids_len(fixed: &[u8]) -> Option<usize> {
    u32_at(fixed, 72)?.checked_add(u32_at(fixed, 76)?)
}

pub(super) fn body_at(ids: usize) -> u64 {
    ((FIXED + ids) as u64).next_multiple_of(BLOCK)
}
