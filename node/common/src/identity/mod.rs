//! Binds a data directory to one node of one cluster, and decides whether that node may found the cluster.
//!
//! ```text
//! data/
//!   identity.json   format, cluster, node and groups, which never change, and the id of the encryption key
//!   permit.json     one-time founding permit; written by `init`, consumed by founding
//!   LOCK            `RealDisk`'s lock, with the pid of its holder
//!   topology        the members as last known, owned by `raft/`
//!   wal/ …          log and snapshots, owned by `raft/`
//! ```
//!
//! The permit is in the data directory so that wiping the data removes it and restoring the configuration does not
//! bring it back. A node with neither data nor permit can only rejoin, so wiped nodes never form a second, empty
//! cluster.
//!
//! A directory that belongs to another node or program is refused before anything in it is modified.
//!
//! - [`founding`]: the cluster's initial parameters.
//! - [`join_token`]: what a new node needs to join.
//! - [`key_file`], [`key_source`]: the keys for encryption at rest.
//! - [`pki`]: the cluster's certificate authority and node certificates.

pub mod client_certificate;
pub mod founding;
pub mod join_token;
pub mod key_file;
pub mod key_source;
pub mod pki;

use std::{
    fmt, io,
    path::{Path, PathBuf},
    str::FromStr,
};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use stakehold_raft::{
    NodeId,
    disk::{OpenError, RealDisk},
    seal::{Key, KeyId, Keyring},
};

use self::founding::{FoundingRecord, describe_groups};
use crate::sys::files;

/// The format of the data directory and founding record if each cell has its own Raft group.
pub const FORMAT: u32 = 1;
/// The format if cells share groups, and the newest of a founding record. Older programs refuse it.
pub(crate) const FORMAT_SHARED: u32 = 2;
/// The format of an encrypted data directory, and the newest that this program reads.
pub(crate) const FORMAT_ENCRYPTED: u32 = 3;

/// The oldest format that can express [`FoundingRecord::groups`].
pub fn format_for(groups: Option<u16>) -> u32 {
    if groups.is_some() { FORMAT_SHARED } else { FORMAT }
}

pub const IDENTITY: &str = "identity.json";
const PERMIT: &str = "permit.json";
/// The lock file of [`RealDisk`].
const LOCK: &str = "LOCK";
/// Where replication keeps its files. Each may be a mount point, and so exist before the first start.
pub const SUBDIRECTORIES: [&str; 3] = ["wal", "snapshots", "archive"];
/// Holds the Merkle trees of the ledger log, which a node checks and can rebuild.
pub const TREES: &str = "trees";

/// A cluster's permanent id: 128 random bits, written as 32 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterId(pub u128);

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl FromStr for ClusterId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match u128::from_str_radix(text, 16) {
            Ok(id) if text.len() == 32 && !text.starts_with('+') => Ok(Self(id)),
            _ => Err(format!("{text:?} is not a cluster id: 32 hexadecimal digits")),
        }
    }
}

impl Serialize for ClusterId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for ClusterId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

impl ClusterId {
    /// The zero-padded form used by the log and hosts of `raft/`.
    pub fn bytes(self) -> [u8; 32] {
        let mut bytes = [0; 32];
        bytes[..16].copy_from_slice(&self.0.to_le_bytes());
        bytes
    }

    /// The inverse of [`bytes`](Self::bytes), which ignores the padding.
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(u128::from_le_bytes(*bytes.first_chunk().expect("32 bytes")))
    }
}

/// Why a data directory cannot be used. A refused directory is left unchanged.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error(
        "The data directory {path} belongs to cluster {found}, and this node is of cluster {expected}; set `data` to this node's own directory."
    )]
    OtherCluster { path: String, found: ClusterId, expected: ClusterId },
    #[error(
        "The data directory {path} belongs to {found}, and this node is {expected}; set `data` to this node's own directory."
    )]
    OtherNode { path: String, found: NodeId, expected: NodeId },
    #[error(
        "The data directory {path} was written by a newer version (format {found}, this program knows {FORMAT_ENCRYPTED}); start the newer version on it."
    )]
    Newer { path: String, found: u32 },
    #[error(
        "The data directory {path} is in use by process {pid}; stop that first, or set `data` to another directory."
    )]
    Locked { path: String, pid: String },
    #[error(
        "The data directory {path} holds files but no {IDENTITY}, so they may be another program's; set `data` to an empty directory, or restore {IDENTITY}."
    )]
    Foreign { path: String },
    #[error(
        "{path} is damaged ({error}); restore it or, only if the cluster is ready without this node, move the whole data directory away so that the node can rejoin with an empty one."
    )]
    Damaged { path: String, error: String },
    #[error(
        "The data directory {path} has a founding permit now, but the node had begun in it without one; if the cluster has never run, remove everything but {PERMIT} and start again, and if it has, remove {PERMIT}."
    )]
    LatePermit { path: String },
    #[error("The data directory {path} cannot be used: {error}.")]
    Io { path: String, error: io::Error },
    #[error(
        "The data directory {path} was made for {}, and the founding record has {}; the groups cannot be changed, so restore the record that `init` wrote.",
        describe_groups(*.found),
        describe_groups(*.expected)
    )]
    OtherGroups { path: String, found: Option<u16>, expected: Option<u16> },
    #[error(
        "The data directory {path} is encrypted with key {key}, which is not among the configured keys; set `encryption.key_file` to a file that has it."
    )]
    MissingKey { path: String, key: KeyId },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    cluster: ClusterId,
    node: NodeId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    groups: Option<u16>,
    /// Founding began and may not have finished.
    founding: bool,
    /// The node started without data and may not have rejoined yet.
    #[serde(default)]
    rejoining: bool,
    /// The current encryption key at the last start. The files may need older ones too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<KeyId>,
}

#[derive(Deserialize)]
struct Versioned {
    format: u32,
}

#[derive(Serialize)]
struct Stored<'a> {
    format: u32,
    #[serde(flatten)]
    record: &'a Record,
}

/// How a node may start, given its data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The node has a permit and may found its replicas. Call [`DataDir::begin_founding`] first.
    MayFound,
    /// Founding was interrupted. The node may found its remaining replicas.
    Founding,
    /// The node resumes from its data.
    Member,
    /// The node has no data, or is partly rebuilt. It must not found; its peers have to readmit it.
    RejoinOnly,
}

impl Standing {
    /// The message logged at start-up.
    pub fn sentence(self) -> &'static str {
        match self {
            Self::MayFound => "The data directory is new and holds a founding permit: founding the cluster.",
            Self::Founding => "Founding was interrupted: finishing it.",
            Self::Member => "The data directory is this node's: going on where it was.",
            Self::RejoinOnly => {
                "The data directory has nothing of the cluster yet and holds no founding permit: this node founds \
                 nothing and votes for nothing. It waits for the others to take it back in; if a majority of the nodes \
                 is in this state, start them on their disks as they were last, not on earlier copies."
            }
        }
    }
}

/// A node's data directory, locked for this process.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    record: Record,
    standing: Standing,
    /// Holds the lock until the last clone is dropped.
    disk: RealDisk,
}

impl DataDir {
    /// Checks that the directory is unclaimed or belongs to this node, and locks it.
    ///
    /// # Errors
    /// If it is foreign, damaged, locked or inaccessible.
    pub fn open(path: &Path, cluster: ClusterId, node: NodeId) -> Result<Self, IdentityError> {
        // `inspect` reports an unreadable record.
        let stored = [IDENTITY, PERMIT].into_iter().find_map(|name| read(&path.join(name)).ok().flatten());
        Self::open_with(path, cluster, node, stored.and_then(|record| record.groups))
    }

    /// As [`open`](Self::open), and checks that the directory was made for the record's groups.
    ///
    /// # Errors
    /// As [`open`](Self::open), or if the groups differ.
    pub fn open_for(path: &Path, founding: &FoundingRecord, node: NodeId) -> Result<Self, IdentityError> {
        Self::open_with(path, founding.cluster, node, founding.groups)
    }

    fn open_with(path: &Path, cluster: ClusterId, node: NodeId, groups: Option<u16>) -> Result<Self, IdentityError> {
        let shown = || path.display().to_string();
        let io = |error| IdentityError::Io { path: shown(), error };
        // Inspect before modifying anything, and again under the lock.
        inspect(path, cluster, node, groups)?;
        files::make_dir(path).map_err(io)?;
        let disk = RealDisk::open(path.into()).map_err(|error| match error {
            OpenError::Held { root: path, pid } => IdentityError::Locked { path, pid },
            OpenError::Io { root: path, source: error } => IdentityError::Io { path, error },
        })?;
        let standing = inspect(path, cluster, node, groups)?;
        let key = read(&path.join(IDENTITY))?.and_then(|record| record.key);
        let record = Record { cluster, node, groups, founding: standing == Standing::Founding, rejoining: false, key };
        let dir = Self { path: path.into(), record, standing, disk };
        if matches!(standing, Standing::Founding | Standing::Member) {
            // A crash in `begin_founding` can leave a spent permit behind.
            files::remove(&path.join(PERMIT)).map_err(io)?;
        }
        Ok(dir)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The directory as the seam's disk.
    pub fn disk(&self) -> RealDisk {
        self.disk.clone()
    }

    pub fn standing(&self) -> Standing {
        self.standing
    }

    /// Durably claims the directory and consumes the permit, so that the node cannot found a second time.
    ///
    /// # Errors
    /// On an I/O error.
    ///
    /// # Panics
    /// Unless the [`standing`](Self::standing) is `MayFound` or `Founding`.
    pub fn begin_founding(&mut self) -> Result<(), IdentityError> {
        assert!(matches!(self.standing, Standing::MayFound | Standing::Founding), "only a permit lets a node found");
        self.record.founding = true;
        self.store()?;
        files::remove(&self.path.join(PERMIT)).map_err(|error| self.io(error))?;
        self.standing = Standing::Founding;
        Ok(())
    }

    /// Claims the empty directory. Otherwise a restart during the rejoin would find a log without an identity and
    /// refuse it as foreign.
    ///
    /// # Errors
    /// On an I/O error.
    ///
    /// # Panics
    /// Unless the [`standing`](Self::standing) is `RejoinOnly`.
    pub fn begin_rejoining(&mut self) -> Result<(), IdentityError> {
        assert_eq!(self.standing, Standing::RejoinOnly, "a node with data or a permit must not rejoin");
        self.record.rejoining = true;
        self.store()
    }

    /// Records that founding or rejoining is complete and durable.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn settled(&mut self) -> Result<(), IdentityError> {
        (self.record.founding, self.record.rejoining) = (false, false);
        self.store()?;
        self.standing = Standing::Member;
        Ok(())
    }

    pub fn is_encrypted(&self) -> bool {
        self.record.key.is_some()
    }

    /// Notes the current key for the next write of the identity. Returns whether it has changed.
    pub fn note_key(&mut self, keys: &Keyring) -> bool {
        let current = keys.current().map(Key::id);
        std::mem::replace(&mut self.record.key, current) != current
    }

    /// Durably records the current key. Programs without encryption then refuse the directory.
    pub fn record_key(&mut self, keys: &Keyring) -> Result<(), IdentityError> {
        if self.note_key(keys) { self.store() } else { Ok(()) }
    }

    fn store(&self) -> Result<(), IdentityError> {
        let format = if self.is_encrypted() { FORMAT_ENCRYPTED } else { format_for(self.record.groups) };
        let stored = Stored { format, record: &self.record };
        let text = serde_json::to_vec_pretty(&stored).map_err(|e| self.io(e.into()))?;
        files::replace(&self.path.join(IDENTITY), &text, files::PUBLIC).map_err(|error| self.io(error))
    }

    fn io(&self, error: io::Error) -> IdentityError {
        IdentityError::Io { path: self.path.display().to_string(), error }
    }
}

/// Writes the founding permit into a new data directory, for a cluster with one Raft group per cell.
///
/// # Errors
/// If the permit exists or cannot be written.
pub fn grant_permit(data: &Path, cluster: ClusterId, node: NodeId) -> io::Result<()> {
    grant_permit_with(data, cluster, node, None)
}

pub fn grant_permit_with(data: &Path, cluster: ClusterId, node: NodeId, groups: Option<u16>) -> io::Result<()> {
    files::make_dir(data)?;
    let record = Record { cluster, node, groups, founding: false, rejoining: false, key: None };
    let text = serde_json::to_vec_pretty(&Stored { format: format_for(groups), record: &record })?;
    files::create(&data.join(PERMIT), &text, files::SECRET)
}

/// Empties the directory of a stopped node that has received nothing, and grants it the permit. A crash leaves a
/// directory that can only rejoin, as before.
pub fn prepare_to_found(data: &Path, founding: &FoundingRecord, node: NodeId) -> io::Result<()> {
    for directory in SUBDIRECTORIES.map(|name| data.join(name)) {
        for name in files::list(&directory)?.unwrap_or_default() {
            if directory.join(&name).is_file() {
                files::remove(&directory.join(name))?;
            }
        }
    }
    ["topology", IDENTITY].into_iter().try_for_each(|name| files::remove(&data.join(name)))?;
    grant_permit_with(data, founding.cluster, node, founding.groups)
}

/// Whether a directory holds the identity, the permit or the replicated data of any node.
pub fn holds_node_data(path: &Path) -> bool {
    // Assume that an inaccessible directory holds data.
    let exists = |name| path.join(name).try_exists().unwrap_or_else(|_| path.is_dir());
    let is_used = |name| files::is_unused(&path.join(name)).is_ok_and(|unused| !unused);
    [IDENTITY, PERMIT].into_iter().any(exists) || SUBDIRECTORIES.into_iter().any(is_used)
}

/// Checks that `keys` has the key that the directory was last written with. Changes nothing.
pub fn check_key(path: &Path, keys: &Keyring) -> Result<(), IdentityError> {
    // `inspect` reports an unreadable record.
    match read(&path.join(IDENTITY)).ok().flatten().and_then(|record| record.key) {
        Some(key) if keys.find(key).is_none() => {
            Err(IdentityError::MissingKey { path: path.display().to_string(), key })
        }
        _ => Ok(()),
    }
}

/// Determines the directory's standing without modifying it.
pub fn inspect(path: &Path, cluster: ClusterId, node: NodeId, groups: Option<u16>) -> Result<Standing, IdentityError> {
    let shown = || path.display().to_string();
    let names = files::list(path).map_err(|error| IdentityError::Io { path: shown(), error })?.unwrap_or_default();
    let check = |name: &str| -> Result<Option<Record>, IdentityError> {
        let Some(record) = read(&path.join(name))? else { return Ok(None) };
        if record.cluster != cluster {
            return Err(IdentityError::OtherCluster { path: shown(), found: record.cluster, expected: cluster });
        }
        if record.node != node {
            return Err(IdentityError::OtherNode { path: shown(), found: record.node, expected: node });
        }
        if record.groups != groups {
            return Err(IdentityError::OtherGroups { path: shown(), found: record.groups, expected: groups });
        }
        Ok(Some(record))
    };
    if let Some(record) = check(IDENTITY)? {
        return match record {
            // Only the operator knows whether the cluster already exists elsewhere.
            Record { rejoining: true, .. } if check(PERMIT)?.is_some() => {
                Err(IdentityError::LatePermit { path: shown() })
            }
            Record { rejoining: true, .. } => Ok(Standing::RejoinOnly),
            Record { founding: true, .. } => Ok(Standing::Founding),
            _ => Ok(Standing::Member),
        };
    }
    // Entries left by the file system or an interrupted first start do not make the directory foreign.
    let ours = [PERMIT, LOCK, TREES, "identity.json.new"];
    for name in names.iter().map(String::as_str) {
        let entry = path.join(name);
        let harmless = if SUBDIRECTORIES.contains(&name) && entry.is_dir() {
            files::is_unused(&entry).map_err(|error| IdentityError::Io { path: entry.display().to_string(), error })?
        } else {
            ours.contains(&name) || files::VOLUME_ENTRIES.contains(&name)
        };
        if !harmless {
            return Err(IdentityError::Foreign { path: shown() });
        }
    }
    Ok(if check(PERMIT)?.is_some() { Standing::MayFound } else { Standing::RejoinOnly })
}

fn read(path: &Path) -> Result<Option<Record>, IdentityError> {
    let shown = || path.display().to_string();
    let Some(bytes) = files::read(path).map_err(|error| IdentityError::Io { path: shown(), error })? else {
        return Ok(None);
    };
    let damaged = |e: serde_json::Error| IdentityError::Damaged { path: shown(), error: e.to_string() };
    // Read the version first: a newer format may differ in every other field.
    let Versioned { format } = serde_json::from_slice(&bytes).map_err(damaged)?;
    if format > FORMAT_ENCRYPTED {
        let path = path.parent().unwrap_or(path).display().to_string();
        return Err(IdentityError::Newer { path, found: format });
    }
    serde_json::from_slice(&bytes).map(Some).map_err(damaged)
}

#[cfg(test)]
mod tests;
