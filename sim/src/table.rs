//! Insertion-ordered hash maps and sets, for keyed data that grows with every request.
//!
//! A tree lookup costs several cache misses. Insertion order keeps in-flight entries close together in memory, and
//! makes iteration deterministic across processes.

use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

pub type Table<K, V> = IndexMap<K, V, FxBuildHasher>;
pub type Set<T> = IndexSet<T, FxBuildHasher>;
