//! The actors around the pure exchange, and the gateway in front of them.
//!
//! The modules are layers. Each imports only from the rows below its own.
//!
//! | Modules | Job |
//! |---|---|
//! | [`kernel`], [`payments`] | A node without its front ends, and its payment driver, as the server and the simulator run them |
//! | [`exchange`] | Start-up, and dispatch of client and peer requests. Start here. |
//! | [`attach`], [`recovery`] | Set up the components' state for each local replica, and a restored cluster's |
//! | [`voting`] | Elects the cluster's settings |
//! | [`auth`], [`query`], [`audit`], [`feed`], [`journal`], [`status`] | Tokens, reads, audits, streams, health |
//! | [`leader`] | Executes writes: admission control, market and wallet actors, their supervisor |
//! | [`router`] | Finds a cell's leader and retries until the deadline; the peer RPC types |
//! | [`replica`] | Reads from and proposes to one local cell |
//! | [`failure`], [`limits`], [`trace`], [`work`], [`bet_delay`] | The shared error type, a node's settings, spans and measurements |
//! | [`settings`], [`prices`] | The cluster's settings and the rules of their election, and the test of a match's prices |
//!
//! Nothing here is durable. All durable state is in the cells' logs, so actors that overlap during a leader change
//! are harmless.

mod attach;
mod audit;
mod auth;
pub mod bet_delay;
mod exchange;
mod failure;
mod feed;
mod journal;
pub mod kernel;
mod leader;
mod limits;
pub mod payments;
pub mod prices;
mod query;
pub mod recovery;
mod replica;
mod router;
pub mod settings;
mod sportsbook;
mod status;
pub mod trace;
mod voting;
pub mod work;

pub use auth::rights::{is_harmless, permitted, scope_for};
pub use exchange::Exchange;
pub use feed::subscription::{FeedEvent, MarketFeed};
pub use journal::LogAccess;
pub use limits::{Limits, Rules};
pub use replica::{hold::Hold, settings::Applied};
pub use status::gauges::{CellGauge, LatencyView, Load};

pub use crate::api::guards::ACCOUNT_READERS;
