//! The seam: traits for the clock, disk, network and randomness. All access to the environment goes through them, so
//! that the simulator can replace it and run the remaining code unchanged.
//!
//! The runtime is single-threaded tokio, whose time is virtual when its clock is paused. Only implementations of these
//! traits may use `std::time` clocks, `std::fs`, `tokio::fs`, `tokio::net`, `std::thread` or `rand::rng`.

use std::{fmt, io, sync::Arc};

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::ids::NodeId;

/// Wall-clock time. For sleeps and timeouts, use [`crate::timer`].
pub trait Clock: Send + Sync + 'static {
    /// Milliseconds since the Unix epoch.
    fn now_ms(&self) -> u64;
    /// Nanoseconds on a monotonic clock, for measurements only.
    fn monotonic_ns(&self) -> u64;
    /// Nanoseconds of processor time that the calling thread has used. A constant disables balancing by load.
    fn busy_ns(&self) -> u64 {
        0
    }
}

/// A source of randomness, which the simulator seeds.
pub trait Entropy: Send + Sync + 'static {
    fn next_u64(&self) -> u64;
}

/// A directory of files with the durability that databases need. Names are relative to the node's
/// data directory and contain no `..`. Every call may fail, and a failed write or sync leaves the
/// bytes undefined: the caller must stop using the file.
pub trait Disk: Send + Sync + 'static {
    /// Creates or extends a file to at least `len` bytes, adding allocated, durable zeros. It also syncs the directory,
    /// which makes entries left by a killed process durable. A new file appears atomically, and `StorageFull` changes
    /// nothing.
    fn create(&self, name: &str, len: u64) -> BoxFuture<'static, io::Result<()>>;
    /// Writes at `offset` of an existing file. With `sync`, the whole file is durable (`fdatasync`) on completion, even
    /// if `data` is empty.
    ///
    /// Writes are ordered by call, not by first poll, and dropping the future does not cancel one. For a log file,
    /// `StorageFull` means that nothing was synced and that the same write may be retried.
    fn write(&self, name: &str, offset: u64, data: Bytes, sync: bool) -> BoxFuture<'static, io::Result<()>>;
    /// Reads up to `len` bytes, or fewer at the end of the file. `InvalidData` means that the disk has permanently lost
    /// some of them. Other errors imply nothing about the contents.
    fn read(&self, name: &str, offset: u64, len: u64) -> BoxFuture<'static, io::Result<Vec<u8>>>;
    /// Evicts the file's cached pages and handles, so that the next read goes to the disk.
    fn uncache(&self, name: &str);
    /// The file's length in bytes, or `NotFound`.
    fn len(&self, name: &str) -> BoxFuture<'static, io::Result<u64>>;
    /// Replaces the file atomically and durably: temporary file, sync, rename, directory sync.
    fn replace(&self, name: &str, data: Bytes) -> BoxFuture<'static, io::Result<()>>;
    /// Renames a file durably, replacing any file at `to`.
    fn rename(&self, from: &str, to: &str) -> BoxFuture<'static, io::Result<()>>;
    /// Removes a file durably. Succeeds if it does not exist.
    fn remove(&self, name: &str) -> BoxFuture<'static, io::Result<()>>;
    /// Names of the files directly in `dir` ("" for the root), sorted; none if there is no `dir`.
    fn list(&self, dir: &str) -> BoxFuture<'static, io::Result<Vec<String>>>;
    /// Number of `fsync` and `fdatasync` calls so far, for metrics.
    fn syncs(&self) -> u64;
    /// Runs a long computation for a file on another thread, where `work` can use no timer. The result ends with it, and
    /// repeats its panic. By default, polling the result does the work.
    fn offload(&self, work: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        work
    }
}

/// A traffic class. Each has its own ordered stream, so that no class blocks another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Class {
    /// Raft, heartbeats, messages between cells.
    Raft = 0,
    /// Client requests and their replies.
    Request = 1,
    /// Snapshots, volumes, and entries that a follower has missed.
    Bulk = 2,
}

impl Class {
    pub const ALL: [Class; 3] = [Class::Raft, Class::Request, Class::Bulk];
}

/// Sends frames between nodes. Frames of one class to one peer arrive in order. A broken connection loses a suffix of
/// them, which the next connection does not resend.
pub trait Transport: Send + Sync + 'static {
    /// Queues a frame without blocking. Returns `false` and drops the frame if the peer is disconnected or its queue is
    /// full. Retrying is up to the caller.
    fn send(&self, to: NodeId, class: Class, frame: Bytes) -> bool;
    /// Whether a connection to the peer is up now.
    fn connected(&self, to: NodeId) -> bool;
    /// Whether the peer's process has stopped or is out of reach, as opposed to busy. It is only a hint, with which a
    /// follower campaigns sooner.
    fn seems_dead(&self, _peer: NodeId) -> bool {
        false
    }
    /// Maximum frame size in bytes.
    fn largest(&self) -> usize {
        usize::MAX
    }
}

/// Receives what [`Transport`] delivers. Called on the node's runtime thread; must not block.
pub trait Inbound: Send + Sync + 'static {
    fn frame(&self, from: NodeId, class: Class, frame: Bytes);
    /// The connection for these classes has closed, and its frames in flight are lost.
    fn disconnected(&self, from: NodeId, classes: &[Class]);
}

/// Terminates this node after a fatal error, such as a failed fsync or a corrupt file.
pub trait Fate: Send + Sync + 'static {
    fn end(&self, reason: &str);
}

/// A node's environment: its implementations of the seam.
#[derive(Clone)]
pub struct World {
    pub node: NodeId,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    pub disk: Arc<dyn Disk>,
    pub net: Arc<dyn Transport>,
    pub fate: Arc<dyn Fate>,
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("World").field("node", &self.node).finish_non_exhaustive()
    }
}
