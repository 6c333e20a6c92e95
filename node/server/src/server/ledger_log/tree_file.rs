//! Saves the roots of a tree's whole tiles, so that a restart need not hash the journal again. The file is a cache: it
//! is never synced, and whatever is missing or damaged is rebuilt. It holds no part of a record, so it is not encrypted.
//!
//! ```text
//! file  = entry · entry · …
//! entry = root of 256 leaves (32) · stamp of the last (8, little-endian) · checksum (8)
//! ```
//!
//! The checksum is BLAKE3 over the entry's number, root and stamp, keyed by a key that is derived from the salts' secret.
//! An entry of another log or position therefore counts as damaged.

use std::{
    fs::{File, OpenOptions},
    io::{self, BufReader, Read as _},
    os::unix::fs::{FileExt as _, OpenOptionsExt as _},
    path::PathBuf,
};

use stakehold_actors::domain::ledger::log::SaltSecret;
use stakehold_raft::machine::Stamp;

use crate::{protocol::log::tree::Hash, sys::files};

const ENTRY_BYTES: usize = 48;

pub(super) struct TreeFile {
    path: PathBuf,
    key: [u8; 32],
}

impl TreeFile {
    pub fn new(path: PathBuf, secret: &SaltSecret) -> Self {
        Self { path, key: blake3::derive_key("stakehold tree file 1", &secret.0) }
    }

    /// The entries before the first that is missing or damaged.
    pub fn read(&self) -> impl Iterator<Item = (Hash, Stamp)> {
        let mut file = File::open(&self.path).ok().map(BufReader::new);
        (0..).map_while(move |number| {
            let mut entry = [0; ENTRY_BYTES];
            file.as_mut()?.read_exact(&mut entry).ok()?;
            let (root, rest) = entry.split_first_chunk()?;
            let (root, at) = (Hash(*root), Stamp::from_le_bytes(*rest.first_chunk()?));
            (self.entry(number, root, at) == entry).then_some((root, at))
        })
    }

    /// Writes consecutive entries from the number `first` on, and drops all later ones.
    pub fn write(&self, first: u64, entries: impl Iterator<Item = (Hash, Stamp)>) -> io::Result<()> {
        if let Some(directory) = self.path.parent().filter(|directory| !directory.exists()) {
            // Not its parents: a data directory that was removed must stay so.
            std::fs::create_dir(directory)?;
        }
        let file = OpenOptions::new().write(true).create(true).truncate(false).mode(files::SECRET).open(&self.path)?;
        let bytes: Vec<u8> =
            (first..).zip(entries).flat_map(|(number, (root, at))| self.entry(number, root, at)).collect();
        let offset = first * ENTRY_BYTES as u64;
        file.write_all_at(&bytes, offset)?;
        file.set_len(offset + bytes.len() as u64)
    }

    fn entry(&self, number: u64, root: Hash, at: Stamp) -> Vec<u8> {
        let content = [&root.0[..], &at.to_le_bytes()].concat();
        let checksum = blake3::Hasher::new_keyed(&self.key).update(&number.to_le_bytes()).update(&content).finalize();
        [&content[..], &checksum.as_bytes()[..8]].concat()
    }
}
