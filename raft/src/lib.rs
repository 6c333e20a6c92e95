//! Multi-group Raft replication for any deterministic state machine. This crate knows nothing about betting.
//!
//! Start with [`machine`] (what is replicated), then [`replica`] (the pure wrapper that adds ordered, exactly-once
//! streams between cells), then [`host`] (all cells of one node).
//!
//! - [`seam`]: the clock, disk, network and randomness traits, through which all I/O goes. [`disk`] has the real disk
//!   and an in-memory one with fault injection.
//! - [`wal`]: the write-ahead log that all cells of a node share, with one fsync per batch.
//! - [`snapshots`]: the snapshot store.
//! - [`seal`]: encryption at rest for the log, the snapshots, the archive and backups.
//! - [`history`]: a machine's immutable records, which `archive` stores on disk.
//! - [`journal`]: a second history, whose records are numbered and read in order.
//! - `cell_set`: the replicas of the cells that share a Raft group.
//! - `consensus`: the openraft integration.
//! - `mesh`: RPCs to peers, batched into frames.
//! - `outbox`: delivery of messages between cells.
//! - [`grouping`] assigns cells to Raft groups at founding, and [`placement`] assigns those to nodes.
//! - [`topology`]: the members, and the moves and splits that follow when they change. [`meta`] stores it.
//! - [`backup`]: ships the logs to an object store, and restores a consistent cut.
//! - [`timer`]: sleeps and timeouts.
//! - [`points`]: hooks for the simulator.
//! - [`plain`]: serialisation that rejects trailing bytes.
//!
//! Prices, wallets, HTTP, quinn and configuration files do not belong here. Only this crate depends on openraft, and no
//! openraft type appears in its public API.

mod archive;
pub mod backoff;
pub mod backup;
mod cell_set;
mod consensus;
pub mod disk;
pub mod grouping;
pub mod history;
pub mod host;
pub mod ids;
pub mod journal;
pub mod machine;
mod mesh;
pub mod meta;
mod outbox;
mod pieces;
pub mod placement;
pub mod plain;
pub mod points;
pub mod replica;
pub mod seal;
pub mod seam;
pub mod snapshots;
pub mod timer;
pub mod topology;
pub mod wal;

#[cfg(test)]
#[path = "../tests/golden/lines.rs"]
mod lines;

pub use grouping::Grouping;
pub use host::{Group, Host, HostConfig};
pub use ids::{CellId, Cells, NodeId, RaftId};
pub use machine::{Machine, Out};
