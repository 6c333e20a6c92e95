//! Tests of the built program, with real processes. They are one executable so that it is linked once.
//!
//! Those marked `ignore` run in `.ci/run slow`, or in the part that their reason names.
#![expect(clippy::disallowed_methods, reason = "real processes live in real time")]

mod audit;
mod backup;
mod crash;
mod defaults;
mod disk_faults;
mod disks;
mod elastic;
mod integrity;
mod monitoring;
mod payments;
mod program;
mod released;
mod replay_and_bench;
mod security;
mod sportsbook;
mod streams;
mod support;
mod upgrade;
