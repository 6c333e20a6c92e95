//! Deduplication of repeated calls: [`references`] stores their verdicts.

mod list;
pub mod references;
pub mod refusals;
pub mod sorter;
pub(crate) mod verdicts;
