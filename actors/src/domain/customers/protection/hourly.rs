//! Amounts summed by the hour, for rolling periods.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{HOUR_MS, Period};
use crate::domain::{types::Minor, wallet::MAX_BALANCE};

/// Pairs of hour and sum, oldest first. It keeps a month, so at most 745 pairs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct HourlySums(Vec<(u64, Minor)>);

impl HourlySums {
    pub fn sum(&self, now: Stamp, period: Period) -> Minor {
        self.0.iter().rev().take_while(|(hour, _)| counts(*hour, now, period)).map(|(_, sum)| *sum).sum()
    }

    pub fn add(&mut self, now: Stamp, amount: Minor) {
        if !amount.is_positive() {
            return;
        }
        self.0.retain(|(hour, _)| counts(*hour, now, Period::Month));
        // The cap is above every limit, and keeps a month's sum from overflowing.
        match self.0.last_mut().filter(|(hour, _)| *hour == now / HOUR_MS) {
            Some((_, sum)) => *sum = (*sum + amount).min(MAX_BALANCE),
            None => self.0.push((now / HOUR_MS, amount.min(MAX_BALANCE))),
        }
    }

    /// Takes the amount off the newest sums, and forgets any rest. With a net sum, an old win would let the customer
    /// lose more than the limit within one period.
    pub fn cancel_newest(&mut self, mut amount: Minor) {
        while let Some((_, sum)) = self.0.last_mut() {
            if *sum > amount {
                *sum -= amount;
                return;
            }
            amount -= *sum;
            self.0.pop();
        }
    }
}

fn counts(hour: u64, now: Stamp, period: Period) -> bool {
    hour + period.hours() >= now / HOUR_MS
}
