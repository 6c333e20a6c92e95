//! Data structures that hold no exchange rules.
//!
//! - [`buckets`], [`index`]: copy-on-write maps. [`packed`]: a list of encoded values. [`participants`]: a set of accounts.
//! - [`paging`]: keyset pagination. [`prefetch`]: CPU cache hints. [`shared`]: the encoding of an `Arc`.
//! - [`filing`], [`filed_tree`]: lists and trees in the history. `encoding`: the values of a snapshot.

pub mod buckets;
pub(crate) mod encoding;
pub mod filed_tree;
pub mod filing;
pub(super) mod index;
pub mod packed;
pub mod paging;
pub(super) mod participants;
pub(super) mod prefetch;
pub(crate) mod shared;
