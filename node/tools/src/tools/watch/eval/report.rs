//! Compares the alerts with the injected schemes.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use stakehold_actors::domain::customers::cases::Rule;

use super::{Plan, schemes::Scheme, tape::Tape};
use crate::tools::watch::{Alert, Subject};

/// The strength that [`Report::recall`] is for.
const MAIN_STRENGTH: u32 = 2;

/// Rules go by their names. `rings` are the schemes of `dumping` and `wash` with three to five accounts.
#[derive(Debug, Serialize)]
pub struct Report {
    /// Always true: only the prices and sizes are real.
    pub synthetic: bool,
    pub seed: u64,
    pub rounds: u32,
    pub markets: usize,
    pub trades: usize,
    /// Honest accounts that matched a bet, summed over all deals.
    pub accounts: usize,
    /// The share of schemes of strength 2 that their own rule reported. A rule without any is left out.
    pub recall: BTreeMap<&'static str, f64>,
    pub by_strength: BTreeMap<&'static str, BTreeMap<u32, Found>>,
    /// In the deals with schemes: the shares of reported subjects, and of all accounts, that took part in one.
    pub precision: Option<f64>,
    pub injected_share: f64,
    /// Honest subjects that each rule reported.
    pub false_alarms: BTreeMap<&'static str, usize>,
    /// Honest accounts with a case, and with a hold.
    pub false_alarms_per_1000: f64,
    pub false_holds_per_1000: f64,
    pub model: ModelReport,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Found {
    pub found: usize,
    pub injected: usize,
}

/// There is no model, so this reads as that of an untrained one.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct ModelReport {
    pub schemes: usize,
    pub found_by_rules: usize,
    pub found_by_model: usize,
    pub found_by_either: usize,
    pub false_alarms_per_1000: Option<f64>,
}

#[derive(Debug, Default)]
pub struct Tally {
    by_strength: BTreeMap<&'static str, BTreeMap<u32, Found>>,
    false_alarms: BTreeMap<&'static str, usize>,
    honest: usize,
    accused: usize,
    held: usize,
    /// In the deals with schemes.
    bystanders: usize,
    cheats: usize,
    reported: usize,
    reported_rightly: usize,
}

impl Tally {
    /// Counts one deal.
    pub fn add(&mut self, alerts: &[Alert], honest: usize, schemes: &[Scheme]) {
        let guilty: BTreeSet<Subject> = schemes.iter().flat_map(|scheme| scheme.subjects.iter().copied()).collect();
        let subjects = |is_wanted: &dyn Fn(&Alert) -> bool| -> BTreeSet<Subject> {
            alerts.iter().filter(|alert| is_wanted(alert)).map(|alert| alert.subject).collect()
        };
        let honest_accounts = |reported: &BTreeSet<Subject>| reported.difference(&guilty).filter(is_account).count();
        let names =
            |reported: &BTreeSet<Subject>, scheme: &Scheme| scheme.subjects.iter().any(|s| reported.contains(s));
        for rule in Rule::ALL.into_iter().filter(|rule| !matches!(rule, Rule::Traffic | Rule::Anomaly)) {
            let reported = subjects(&|alert| alert.rule == rule);
            *self.false_alarms.entry(rule.name()).or_default() += reported.difference(&guilty).count();
            for scheme in schemes.iter().filter(|scheme| scheme.rule == rule) {
                let counts = self
                    .by_strength
                    .entry(if scheme.is_ring { "rings" } else { rule.name() })
                    .or_default()
                    .entry(scheme.strength)
                    .or_default();
                counts.injected += 1;
                counts.found += usize::from(names(&reported, scheme));
            }
        }
        let by_rules = subjects(&|_| true);
        self.honest += honest;
        self.accused += honest_accounts(&by_rules);
        self.held += honest_accounts(&subjects(&|alert| alert.hold));
        if !schemes.is_empty() {
            self.bystanders += honest;
            self.cheats += guilty.iter().filter(is_account).count();
            self.reported += by_rules.len();
            self.reported_rightly += by_rules.intersection(&guilty).count();
        }
    }

    pub fn report(self, tapes: &[Tape], Plan { seed, rounds, .. }: Plan) -> Report {
        let share = |part: usize, whole: usize| (whole > 0).then(|| part as f64 / whole as f64);
        let per_1000 = |part: usize, whole| share(part * 1_000, whole);
        let recall = self.by_strength.iter().filter_map(|(rule, strengths)| {
            strengths.get(&MAIN_STRENGTH).and_then(|counts| Some((*rule, share(counts.found, counts.injected)?)))
        });
        Report {
            synthetic: true,
            seed,
            rounds,
            markets: tapes.len(),
            trades: tapes.iter().map(|tape| tape.trades.len()).sum(),
            accounts: self.honest,
            recall: recall.collect(),
            by_strength: self.by_strength,
            precision: share(self.reported_rightly, self.reported),
            injected_share: share(self.cheats, self.cheats + self.bystanders).unwrap_or(0.0),
            false_alarms: self.false_alarms,
            false_alarms_per_1000: per_1000(self.accused, self.honest).unwrap_or(0.0),
            false_holds_per_1000: per_1000(self.held, self.honest).unwrap_or(0.0),
            model: ModelReport::default(),
        }
    }
}

fn is_account(subject: &&Subject) -> bool {
    matches!(subject, Subject::Account(_))
}
