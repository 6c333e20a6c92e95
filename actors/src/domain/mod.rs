//! The exchange's rules as a pure state machine. Start with [`types`], then read [`market`] and [`cell`].
//!
//! | Modules | Subject |
//! |---|---|
//! | [`types`], [`command`], [`records`], [`format`](mod@format) | A cell's inputs and outputs, and their versions |
//! | [`cell`], [`market`] | The state machines |
//! | [`trading`] | Prices, books, exposure and settlement |
//! | [`ordering`] | Batches, cash-out, starting prices and orders in flight |
//! | [`sportsbook`] | Fixed-odds tickets |
//! | [`money`] | Wallets, the ledger and payments |
//! | [`listing`] | Events and the catalogue |
//! | [`matches`](mod@matches) | Scores, and the markets that they settle |
//! | [`reads`] | Read models |
//! | [`oversight`] | Logins, people, staff, cases, corrections and player protection |
//! | [`retries`] | Deduplication |
//! | [`archive`] | Settled markets and statements on disk |
//! | [`containers`] | Data structures |
//!
//! Everything here is deterministic: no clock (time comes with the command), I/O, randomness, floating point or
//! iteration over a randomly seeded map. The domain imports nothing from the rest of this crate. Invariants I1 to I9
//! are listed in `docs/architecture.md`, section 3.

pub mod acts;
pub mod archive;
pub mod base;
pub mod cell;
pub mod command;
pub mod containers;
pub mod corrections;
pub mod customers;
pub mod deadlines;
pub mod ledger;
pub mod lifecycle;
pub mod listing;
pub mod market;
pub mod markets;
pub mod matches;
pub mod ordering;
pub mod oversight;
pub mod past;
pub mod payments;
pub mod reads;
pub mod records;
pub mod retries;
pub mod rules;
pub mod sportsbook;
pub mod staff;
mod state;
pub mod trading;
pub mod types;
pub mod wallet;
