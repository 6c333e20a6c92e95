//! Deduplication of repeated calls: [`references`] stores their verdicts, and [`content`] identifies them.

mod list;
pub mod references;
pub mod refusals;
pub mod sorter;
pub(crate) mod verdicts;
