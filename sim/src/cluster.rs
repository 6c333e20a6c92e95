//! The cluster level: the real node code, on one runtime per node, with a simulated network, disks and clocks.
//!
//! - [`run`]: the driver. Start here.
//! - [`node`]: a node's disk and process. `seam` implements its environment, and `timers` tracks when it must run.
//! - [`wires`]: the network. [`clients`]: the clients that send the plan's requests.
//! - [`watch`]: observes the nodes, and feeds the trace (`entry_text`) and the oracles.
//! - `checks`: the oracles for requests, responses, feeds and durability.
//! - [`coverage`]: which interleavings of the money protocol a run exercised.

mod checks;
pub mod clients;
pub mod coverage;
mod defaults;
mod entry_text;
pub mod meetings;
pub mod node;
mod provider;
pub mod run;
mod seam;
mod timers;
pub mod watch;
pub mod wires;

pub use checks::history;
pub use seam::{EPOCH_MS, EVEN_PACE, Plug, SimClock, SimEntropy, SimFate};
