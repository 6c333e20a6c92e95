//! The envelope around each object of a backup. Integers are little-endian.
//!
//! ```text
//! in the clear  "SHBK" | 1 | backup id u64 | body | hash
//! encrypted     "SHBK" | 2 | backup id u64 | cluster 32 | the body as a sealed piece | hash
//! ```
//!
//! The hash is BLAKE3 of the object's name and all bytes before the hash. It is verified first, so a missing key is
//! never taken for damage.

use std::borrow::Cow;

use bytes::Bytes;

use super::BackupError;
use crate::seal::{KeyId, Place, Sealer};

const MAGIC: &[u8; 4] = b"SHBK";
const PLAIN_VERSION: u8 = 1;
const SEALED_VERSION: u8 = 2;

/// Wraps and opens the objects of one backup.
#[derive(Clone, Debug)]
pub struct Envelope {
    pub backup: u64,
    pub cluster: [u8; 32],
    pub sealer: Sealer,
}

pub struct Opened<'a> {
    pub backup: u64,
    /// `None` if the object is in the clear.
    pub key: Option<KeyId>,
    pub body: Cow<'a, [u8]>,
}

impl Envelope {
    pub fn wrap(&self, name: &str, body: &[u8]) -> Bytes {
        let Self { backup, cluster, sealer } = self;
        let is_sealed = sealer.current().is_some();
        let version = if is_sealed { SEALED_VERSION } else { PLAIN_VERSION };
        let mut bytes = [&MAGIC[..], &[version], &backup.to_le_bytes()].concat();
        if is_sealed {
            bytes.extend_from_slice(cluster);
            sealer.seal(&Place::Object { cluster, backup: *backup, name }, body, &mut bytes);
        } else {
            bytes.extend_from_slice(body);
        }
        bytes.extend_from_slice(checksum(name, &bytes).as_bytes());
        bytes.into()
    }

    /// Opens an object that must belong to this backup.
    pub fn open<'a>(&self, name: &str, bytes: &'a [u8]) -> Result<Opened<'a>, BackupError> {
        let opened = open(&self.sealer, name, bytes)?;
        if opened.backup == self.backup { Ok(opened) } else { Err(BackupError::Foreign { object: name.into() }) }
    }
}

/// Opens an object of any backup.
pub fn open<'a>(sealer: &Sealer, name: &str, bytes: &'a [u8]) -> Result<Opened<'a>, BackupError> {
    let intact = bytes.split_last_chunk::<32>().filter(|(contents, sum)| checksum(name, contents) == **sum);
    let (contents, _) = intact.ok_or_else(|| damaged(name, "its hash does not match"))?;
    let newer = || BackupError::Newer { object: name.into() };
    let (version, rest) = contents.strip_prefix(MAGIC).and_then(<[u8]>::split_first).ok_or_else(newer)?;
    let (backup, rest) = rest.split_first_chunk().ok_or_else(newer)?;
    let backup = u64::from_le_bytes(*backup);
    match (*version, rest.split_first_chunk()) {
        (PLAIN_VERSION, _) => Ok(Opened { backup, key: None, body: rest.into() }),
        (SEALED_VERSION, Some((cluster, piece))) => {
            let opened = sealer.open(&Place::Object { cluster, backup, name }, piece);
            let (key, body) = opened.map_err(|error| BackupError::Sealed { object: name.into(), error })?;
            Ok(Opened { backup, key: Some(key), body: body.into() })
        }
        _ => Err(newer()),
    }
}

pub fn damaged(name: &str, why: impl Into<String>) -> BackupError {
    BackupError::Damaged { object: name.into(), why: why.into() }
}

fn checksum(name: &str, contents: &[u8]) -> blake3::Hash {
    blake3::Hasher::new().update(name.as_bytes()).update(contents).finalize()
}
