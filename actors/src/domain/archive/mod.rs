//! What a cell moves from memory to its history. To *file* is to archive, and a *sheet* is one archived node.
//!
//! - [`filed_tree`]: the B+ tree behind [`filed_orders`], [`filed_details`], [`filed_answers`] and [`filed_trades`].
//! - [`statement`], [`filed_results`]: an account's append-only lists.
//! - [`order_locator`]: finds an order's market.

pub mod filed_answers;
pub mod filed_details;
pub mod filed_orders;
pub mod filed_results;
pub mod filed_trades;
pub mod order_locator;
