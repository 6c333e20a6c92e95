//! Maps and sets for what grows with every call of a run, and is only ever looked up by its key.
//!
//! In a tree each look is several waits for the memory. These keep their entries in the order of their coming, so
//! what is under way lies together, and whoever goes through one meets the same order in every process.

use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

pub type Table<K, V> = IndexMap<K, V, FxBuildHasher>;
pub type Set<T> = IndexSet<T, FxBuildHasher>;
