//! The sportsbook through HTTP, QUIC and `ctl`, against real processes. `actors/tests/tickets` covers lost cells, late
//! messages and large markets.

#[expect(dead_code, reason = "the security tests use the rest")]
#[path = "../security/exchange.rs"]
mod exchange;

mod examples;
mod house;
mod odds;
mod refusals;
mod settlement;
