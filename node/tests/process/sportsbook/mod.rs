//! The sportsbook through HTTP, QUIC and `ctl`, against real processes. `actors/tests/tickets` covers lost cells, late
//! messages and large markets.

mod examples;
mod house;
mod odds;
mod refusals;
mod settlement;
mod worst_case;
