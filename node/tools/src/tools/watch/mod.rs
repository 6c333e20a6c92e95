//! Fraud detection on the journal's events. `docs/operations/fraud.md` describes the rules.
//!
//! The detectors are pure: [`Detectors::step`] takes one [`Event`] and returns [`Alert`]s, and reads no clock. Several
//! rules join cells, so every source merges the cells by time first. Small disorder between cells does no harm.
//!
//! - Sources: [`live`] follows a cluster and files cases, [`scan()`] reads saved events, and [`eval`] makes them up.
//! - `detectors`: the whole state. It passes each event to `books`, and the resulting facts to `rules`.
//! - `positions`, `wallets`: what several rules need to know about accounts.
//! - `rings`: finds the accounts that deal mostly with each other.
//! - `tables`: the containers that bound memory.

mod alert;
mod books;
mod detectors;
pub mod eval;
mod event;
pub mod live;
mod positions;
mod rings;
mod rules;
mod scan;
mod settings;
mod tables;
mod wallets;

pub use self::{
    alert::{Alert, Figure, Leaf, Subject},
    detectors::Detectors,
    event::Event,
    rules::traffic::Rates,
    scan::{Scanned, scan},
    settings::Settings,
};

const SECOND_MS: u64 = 1_000;
const MINUTE_MS: u64 = 60 * SECOND_MS;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
/// The longest period that a rule looks at.
const WEEK_MS: u64 = 7 * DAY_MS;
