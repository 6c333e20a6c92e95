//! The ledger log, fraud detection, player protection and reports, against real processes.

#[expect(dead_code, reason = "the security tests use the rest")]
#[path = "../security/exchange.rs"]
mod exchange;

mod cases;
mod log;
mod protection;
mod reports;
mod watch;
