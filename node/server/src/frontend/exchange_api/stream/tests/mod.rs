//! Tests of whole connections, in virtual time.
//!
//! - [`exchange`]: a backend with one real cell.
//! - [`client`]: a client, with the cache that the published rules build.
//! - [`input`], [`markets`], [`orders`]: examples, and the parser's properties.
//! - [`random`]: under random trading and faults, the cache equals the cell.

mod client;
mod exchange;
mod input;
mod markets;
mod orders;
mod random;
