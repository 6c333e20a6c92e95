//! Generates a plan's requests. [`base`] is the workload of every plan, and each other module adds one traffic pattern.

pub mod acts;
pub mod base;
pub mod bookmakers;
pub mod catalogue;
pub mod delay_changes;
pub mod duplicates;
pub mod edge_cases;
pub mod herds;
pub mod ladders;
pub mod matches;
pub mod pollers;
pub mod products;
pub mod rushes;
pub mod sportsbook;
pub mod stale_reads;
