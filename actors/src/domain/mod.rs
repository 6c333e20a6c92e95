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
//! | [`matches`] | Scores, and the markets that they settle |
//! | [`reads`] | Read models |
//! | [`oversight`] | Logins, people, staff, cases, corrections and player protection |
//! | [`retries`] | Deduplication |
//! | [`archive`] | Settled markets and statements on disk |
//! | [`containers`] | Data structures |
//!
//! The subject folders are private. Other crates name their modules directly, as in `domain::wallet`.
//!
//! Everything here is deterministic: no clock (time comes with the command), I/O, randomness, floating point or
//! iteration over a randomly seeded map. The domain imports nothing from the rest of this crate. Invariants I1 to I9
//! are listed in `docs/architecture.md`, section 3.

pub(crate) mod archive;
pub mod cell;
pub mod command;
mod compat;
pub(crate) mod containers;
pub mod format;
pub(crate) mod listing;
pub mod market;
#[doc(hidden)]
pub mod matches;
pub(crate) mod money;
pub(crate) mod ordering;
pub(crate) mod oversight;
pub(crate) mod reads;
pub mod records;
pub(crate) mod retries;
pub mod sportsbook;
pub(crate) mod trading;
pub mod types;

pub use self::compat::*;
#[doc(hidden)]
pub use self::{
    listing::browse,
    oversight::{corrections, person},
};
