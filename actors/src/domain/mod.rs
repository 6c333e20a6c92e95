//! The exchange's rules as a pure state machine. Start with [`types`], then read [`market`] and [`cell`].
//!
//! The modules are floors: each imports only from those below it, and the structure test enforces that.
//!
//! | Floor, from the top | Holds |
//! |---|---|
//! | [`cell`] | The dispatch of inputs, the path of an order and the conservation check |
//! | [`past`] | Formats, the layouts of snapshots, and migrations |
//! | [`oversight`], `state` | Four eyes, which read all of a cell's state |
//! | [`command`], [`records`] | The stored enums, which wrap the subjects' own types |
//! | [`corrections`], [`lifecycle`], [`sportsbook`], [`payments`], [`staff`], [`customers`] | The subjects, each with its state, commands, rules and views |
//! | [`base`] | What all subjects build on, and the turn through which they change it |
//! | [`markets`], [`matches`](mod@matches), [`archive`], [`market`], [`wallet`], [`listing`], [`reads`] | Markets and wallets |
//! | [`acts`], [`deadlines`], [`retries`], [`ordering`], [`trading`], [`ledger`] | Acts, timers, references, instructions, arithmetic and postings |
//! | [`containers`], [`types`], [`rules`] | Data structures; ids, amounts and refusals; the flags of a format |
//!
//! A subject's rules are methods of its own state, or functions if they need none. Their parameters say what else they may
//! touch: `&Base` to read wallets and markets, a `Host` to change them and to write records, and lower subjects.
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
