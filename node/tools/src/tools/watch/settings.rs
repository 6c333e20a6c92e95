//! The watcher's settings file.

use std::collections::BTreeSet;

use serde::Deserialize;
use stakehold_actors::domain::{customers::cases::Rule, types::Minor};

use crate::tools::recording::printable;

/// Amounts are in minor units. `docs/operations/fraud.md` explains each setting.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Settings {
    pub dumping_amount: u64,
    pub wash_amount: u64,
    pub velocity_amount: u64,
    pub velocity_deposits: u64,
    pub takeover_amount: u64,
    pub debt_amount: u64,
    pub spoofing_times: u64,
    pub late_betting_score: u64,
    pub odds_points: u64,
    pub traffic_deviations: u64,
    /// Rules that open no cases.
    pub off: Vec<Rule>,
    /// Accounts that are never the subject of a case.
    pub exempt: BTreeSet<u64>,
    /// Also exempts the accounts from this number up. Only `dev` sets it.
    #[serde(skip)]
    pub exempt_from: Option<u64>,
    /// If present, cases about other accounts ask for no hold.
    pub hold_only: Option<BTreeSet<u64>>,
    /// Entries in each of the detectors' tables.
    pub entries_max: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            dumping_amount: 20_000,
            wash_amount: 100_000,
            velocity_amount: 100_000,
            velocity_deposits: 5,
            takeover_amount: 5_000,
            debt_amount: 20_000,
            spoofing_times: 3,
            late_betting_score: 12,
            odds_points: 10,
            traffic_deviations: 6,
            off: Vec::new(),
            exempt: BTreeSet::new(),
            exempt_from: None,
            hold_only: None,
            entries_max: 1_000_000,
        }
    }
}

impl Settings {
    /// # Errors
    /// The reason, as a clause, if `text` is not TOML, or a setting is unknown or out of range.
    pub fn parse(text: &str) -> Result<Self, String> {
        let settings: Self = toml::from_str(text).map_err(|error| {
            let line = error.span().map_or(1, |span| text.bytes().take(span.start).filter(|b| *b == b'\n').count() + 1);
            let is_fraction = error.message().contains("floating point");
            let hint = if is_fraction { "; numbers are whole, and 200.00 is written 20000" } else { "" };
            format!("line {line}: {:.400}{hint}", printable(error.message()))
        })?;
        let amounts = 1..=Minor::MAX_AMOUNT.0.unsigned_abs();
        for (name, value, range) in [
            ("dumping_amount", settings.dumping_amount, amounts.clone()),
            ("wash_amount", settings.wash_amount, amounts.clone()),
            ("velocity_amount", settings.velocity_amount, amounts.clone()),
            ("velocity_deposits", settings.velocity_deposits, 2..=1_000),
            ("takeover_amount", settings.takeover_amount, amounts.clone()),
            ("debt_amount", settings.debt_amount, amounts),
            ("spoofing_times", settings.spoofing_times, 1..=1_000),
            ("late_betting_score", settings.late_betting_score, 1..=1_000),
            ("odds_points", settings.odds_points, 1..=99),
            ("traffic_deviations", settings.traffic_deviations, 1..=1_000),
            ("entries_max", settings.entries_max, 100..=1_000_000_000),
        ] {
            if !range.contains(&value) {
                return Err(format!("`{name}` is between {} and {}, not {value}", range.start(), range.end()));
            }
        }
        Ok(settings)
    }
}
