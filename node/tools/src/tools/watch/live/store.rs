//! The state file. It can always be rebuilt from the journal, so a damaged one, or one of an unknown layout, is ignored.
//!
//! ```text
//! "stakehold-watch\n" | XXH3 of the rest, seeded with the layout's version (u64 LE) | `Saved` in postcard
//! ```

use std::{
    collections::{BTreeMap, VecDeque},
    path::Path,
};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::WatchError;
use crate::{
    sys::files,
    tools::watch::{Alert, Detectors, detectors::FirstLayout},
};

const MAGIC: &[u8] = b"stakehold-watch\n";
/// Raise it with any change to a type within [`Saved`], and convert the earlier ones.
const LAYOUT: u64 = 2;

#[derive(Debug, Serialize, Deserialize)]
pub struct Saved {
    pub cluster: String,
    /// By cell: resumes after the last event that the detectors took.
    pub cursors: BTreeMap<u16, String>,
    pub detectors: Detectors,
    pub unfiled: VecDeque<Alert>,
}

impl Saved {
    pub fn new(cluster: String, detectors: Detectors) -> Self {
        Self { cluster, cursors: BTreeMap::new(), detectors, unfiled: VecDeque::new() }
    }
}

pub fn load(path: &Path) -> Result<Option<Saved>, WatchError> {
    if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return Err(WatchError::of_file(path, "is not a regular file"));
    }
    let bytes = files::read(path).map_err(|error| WatchError::of_file(path, format!("cannot be read: {error}")))?;
    let Some(bytes) = bytes.filter(|bytes| !bytes.is_empty()) else { return Ok(None) };
    let Some(rest) = bytes.strip_prefix(MAGIC) else {
        return Err(WatchError::of_file(path, "holds something else; name another with --state"));
    };
    let intact = |layout| rest.split_first_chunk().filter(|(sum, body)| **sum == checksum(body, layout));
    let saved = intact(LAYOUT).and_then(|(_, body)| postcard::from_bytes(body).ok()).or_else(|| {
        let (cluster, cursors, detectors, unfiled): (_, _, FirstLayout, _) = postcard::from_bytes(intact(1)?.1).ok()?;
        Some(Saved { cluster, cursors, detectors: detectors.into(), unfiled })
    });
    if saved.is_none() {
        tracing::warn!(file = %path.display(), "the saved state is damaged or of another version, and is replaced");
    }
    Ok(saved)
}

pub fn save(path: &Path, saved: &Saved) -> Result<(), WatchError> {
    let start = MAGIC.len() + size_of::<u64>();
    let mut bytes = stakehold_raft::plain::write(saved, vec![0; start]);
    let header = [MAGIC, &checksum(&bytes[start..], LAYOUT)].concat();
    bytes[..start].copy_from_slice(&header);
    files::replace(path, &bytes, files::SECRET)
        .map_err(|error| WatchError::of_file(path, format!("cannot be written: {error}")))
}

fn checksum(body: &[u8], layout: u64) -> [u8; 8] {
    xxh3_64_with_seed(body, layout).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_the_first_layout_opens_and_is_saved_in_the_present_one() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("state");
        let mut packed = bzip2::read::BzDecoder::new(&include_bytes!("first-layout.state.bz2")[..]);
        std::io::copy(&mut packed, &mut std::fs::File::create(&path).unwrap()).unwrap();
        let old = load(&path).unwrap().unwrap();
        assert!(old.detectors.events() > 0 && !old.cursors.is_empty());
        save(&path, &old).unwrap();
        assert_eq!(format!("{:?}", load(&path).unwrap().unwrap()), format!("{old:?}"));
    }
}
