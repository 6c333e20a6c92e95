//! Whole clusters: the real node code on a runtime per node, over simulated wires, disks and clocks.
//!
//! - [`run`]: the driver, window by window. Start here.
//! - [`node`]: a node's disk and its lives. `seam`: the world it sees. [`wires`]: what is between nodes.
//! - `alarms`: when a node has something to do by itself. `told`: what an entry is, as the trace says it.
//! - [`clients`]: who asks. [`watch`]: who looks. `asked`, `delays`, `overdue`, `cancels`, `i6_calls`: what commands
//!   are held against; `answers`, `room`, `backlog`, `served`, `outages`, `i8_verdicts`, `i8_reads`, `history`,
//!   `feeds`: what answers, feeds and leaders are; `memory`: what logs find again.
//! - [`coverage`]: what was tried.

mod checks;
pub mod clients;
pub mod coverage;
mod entry_text;
pub mod node;
pub mod run;
mod seam;
mod timers;
pub mod watch;
pub mod wires;

pub use checks::history;
pub use seam::{EPOCH_MS, EVEN_PACE, Plug, SimClock, SimEntropy, SimFate};
