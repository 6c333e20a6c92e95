//! Unusual traffic: a rate stays far above its median of the last hour.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::customers::cases::Rule;

use crate::tools::watch::{
    Alert, HOUR_MS, SECOND_MS, Settings, Subject,
    tables::{median_and_deviation, push_bounded},
};

const LASTING_MS: u64 = 30 * SECOND_MS;
/// Five minutes, at one sample in 5 s.
const SAMPLES_MIN: usize = 60;
const SAMPLES_MAX: usize = 3_600;
const NAMES: [&str; 3] = ["Requests", "Refused requests", "Failed logins"];

/// Events a second, over all nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Rates {
    pub requests: f64,
    pub refusals: f64,
    pub failed_logins: f64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Traffic {
    samples: VecDeque<(u64, [f64; 3])>,
    /// For each rate, since when it has been too high.
    high_since: [Option<u64>; 3],
}

impl Traffic {
    pub fn sample(&mut self, settings: &Settings, at: u64, rates: Rates) -> Option<Alert> {
        let rates = [rates.requests, rates.refusals, rates.failed_logins];
        // Nothing is known about a pause between samples.
        if self.samples.back().is_some_and(|(last, _)| last.abs_diff(at) >= LASTING_MS) {
            self.high_since = [None; 3];
        }
        self.samples.retain(|(earlier, _)| earlier + HOUR_MS >= at);
        let mut alert = None;
        for (index, (rate, name)) in rates.into_iter().zip(NAMES).enumerate() {
            let (median, deviation) = median_and_deviation(self.samples.iter().map(|(_, rates)| rates[index]));
            // A steady rate has no deviation, and any change would count.
            let threshold = median + settings.traffic_deviations as f64 * deviation.max(0.05 * median).max(1.0);
            let is_high = rate > threshold && self.samples.len() >= SAMPLES_MIN;
            self.high_since[index] = is_high.then(|| self.high_since[index].unwrap_or(at));
            if self.high_since[index].is_some_and(|since| at >= since + LASTING_MS) {
                let summary = format!(
                    "{name} have been unusually frequent for 30 s: {rate:.0} a second, against a median of {median:.0} \
                     in the last hour."
                );
                let first = alert.unwrap_or_else(|| Alert::new(Rule::Traffic, Subject::Cluster, at, summary));
                alert =
                    Some(first.figure(&format!("{name} a second"), format!("{rate:.1}"), format!("{threshold:.1}")));
            }
        }
        push_bounded(&mut self.samples, (at, rates), SAMPLES_MAX);
        alert
    }
}
