//! The ledger log, fraud detection, player protection and reports, against real processes.

mod cases;
pub mod log;
mod protection;
mod reports;
mod watch;
