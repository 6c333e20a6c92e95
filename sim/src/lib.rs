//! A deterministic simulator that runs whole clusters of the real node code in one process.
//!
//! - Levels: [`disk`], [`core`] and [`cluster`]. Start reading at [`cluster::run`].
//! - Input: [`generate`] turns a seed into a [`plan`]; the [`corpus`] holds regression plans.
//! - Checks: [`oracles`], [`linear`] and [`marks`]. The [`museum`] tests them with the mutants of the [`overlay`].
//! - `rob` searches for ways in which customers can take the house's money.
//! - Debugging: [`trace`], [`shrink`], [`explain`] and [`timeline`].
//!
//! The node does not depend on this crate. The simulator's hooks in the node are in [`stakehold_raft::points`], and are
//! compiled out of production builds.

#[cfg(not(any(tokio_unstable, doc, doctest)))]
compile_error!(
    "the simulator needs tokio's seeded scheduler: build with RUSTFLAGS=\"--cfg tokio_unstable\" added to your own \
     flags, or unset RUSTFLAGS so that .cargo/config.toml counts"
);

pub mod books;
pub mod cli;
pub mod cluster;
pub mod core;
pub mod corpus;
pub mod disk;
pub mod explain;
pub mod extremes;
pub mod generate;
mod hooks;
pub mod linear;
pub mod marks;
pub mod museum;
pub mod oracles;
mod overlay;
pub mod plan;
pub mod rng;
mod rob;
mod sealing;
pub mod shrink;
#[cfg(test)]
mod sources;
mod table;
pub mod timeline;
pub mod trace;
pub mod words;
