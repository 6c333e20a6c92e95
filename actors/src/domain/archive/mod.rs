//! What a cell moves from memory to its history when a market is settled.
//!
//! - [`filed_orders`], [`filed_details`], [`filed_answers`], [`filed_trades`]: a market's
//!   [B+ trees](super::containers::filed_tree).
//! - [`filed_results`]: an account's append-only list of results.
//! - [`order_locator`]: finds an order's market.

pub mod filed_answers;
pub mod filed_details;
pub mod filed_orders;
pub mod filed_results;
pub mod filed_trades;
pub mod order_locator;
