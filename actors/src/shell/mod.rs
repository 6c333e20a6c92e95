//! The actors around the pure exchange, and the gateway in front of them.
//!
//! - [`exchange`]: one node's exchange: takes any call, and carries out those whose cell this node
//!   leads. Start here.
//! - [`routing`]: finds a cell's leader, asks it, retries inside the caller's deadline. [`rights`]:
//!   who may ask for what. [`meta`]: tokens, and changes of the meta cell. [`token_lease`]: how old
//!   what a node knows of them may be.
//! - [`desk`]: one cell on this node while it leads: its actors, its waiting clients, its feeds.
//! - [`market`] and [`wallet`]: the process of a market and of a wallet: mailbox, admission, timers,
//!   joining retries. They own no truth: truth is in the cell's log, so two activations during a
//!   hand-over are harmless.
//! - [`activation`]: which actor works for whom, from the first message until it is idle.
//! - [`order`]: an order's way from its market, through its wallet, and back. [`flights`]: those that are on it.
//! - [`line`](mod@line): how the orders of one call keep their sequence. [`gaps`]: also where a wallet has no room.
//! - [`feed`], [`reads`], [`audit`], [`gauges`]: what can be seen. [`relay`]: feeds of cells that have no replica here.
//! - [`patience`]: how long anybody waits. [`outages`]: for which cells nobody does.
//! - [`wire`]: what nodes ask each other.
//!
//! ractor's mailboxes are unbounded and its registries process-wide, so: a permit is taken before a
//! message is sent ([`admission`]), no actor has a ractor name, and each desk keeps its own ordered
//! maps of its actors.

#[path = "leader/activation.rs"]
mod activation;
#[path = "leader/admission.rs"]
mod admission;
mod audit;
#[path = "leader/creation.rs"]
mod creation;
#[path = "leader/cell.rs"]
mod desk;
#[path = "query/details.rs"]
mod details;
mod exchange;
#[path = "feed/subscription.rs"]
mod feed;
#[path = "leader/in_flight.rs"]
mod flights;
#[path = "leader/rejected_fundings.rs"]
mod gaps;
#[path = "status/gauges.rs"]
mod gauges;
#[path = "leader/sequencer.rs"]
mod line;
#[path = "leader/market.rs"]
mod market;
#[path = "auth/mod.rs"]
mod meta;
#[path = "leader/order.rs"]
mod order;
#[path = "router/outages.rs"]
mod outages;
#[path = "router/budget.rs"]
mod patience;
#[path = "query/mod.rs"]
mod reads;
#[path = "feed/relay.rs"]
mod relay;
#[path = "auth/rights.rs"]
mod rights;
#[path = "router/mod.rs"]
mod routing;
#[path = "auth/lease.rs"]
mod token_lease;
#[path = "leader/wallet.rs"]
mod wallet;
#[path = "router/rpc.rs"]
mod wire;

pub use admission::Limits;
pub use exchange::Exchange;
pub use feed::{FeedEvent, MarketFeed};
pub use gauges::{CellGauge, LatencyView, Load};
pub use rights::{is_harmless, permitted};
