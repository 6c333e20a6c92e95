//! What clients and servers agree on.
//!
//! - [`endpoints`]: the paths, types and errors of the HTTP API.
//! - [`json`]: request and response bodies of the HTTP API.
//! - [`problem`]: errors as HTTP status, code and message.
//! - [`frames`]: messages and framing of the native QUIC protocol.
//! - [`bounds`]: size limits on a single request.
//! - [`events`], [`cursor`]: the event stream.
//! - [`log`]: leaves, checkpoints and proofs of the ledger log.
//! - [`feed`]: a feed's image with definition and missed trades.
//! - [`book`]: rebuilds a market's book from a feed.
//! - [`order_pages`]: pages through an account's orders.
//! - [`decimal`]: exact decimal numbers.
//! - [`cell_name`]: the names of cells in the status and the metrics.
//! - [`diagnosis`]: specific messages for refused market operations.
//! - [`rule_texts`]: wording shared by the OpenAPI document and `ctl`.

pub mod book;
pub mod bounds;
pub mod cell_name;
pub mod cursor;
pub mod decimal;
pub mod diagnosis;
pub mod endpoints;
pub mod events;
pub mod feed;
pub mod frames;
pub mod json;
pub mod log;
pub mod order_pages;
pub mod payments;
pub mod problem;
pub mod rule_texts;
