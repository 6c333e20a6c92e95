//! What the exchange and a payment provider agree on.
//!
//! - [`generic`]: the JSON of the generic provider's API.
//! - [`signature`]: the two schemes that sign webhooks.

pub mod generic;
pub mod signature;
