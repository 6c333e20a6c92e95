//! Deduplication of repeated calls: [`references`] stores their verdicts, and [`content`] identifies them.

pub mod content;
pub mod references;
