//! A plain model of one account's limits, bars and holds. It keeps every event with its time, and sums on demand.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    customers::protection::{LimitKey, LimitKind, Period, ProtectionChange},
    types::Refusal,
};
use stakehold_raft::machine::Stamp;

pub const HOUR_MS: u64 = 3_600_000;
pub const DAY_MS: u64 = 24 * HOUR_MS;

#[derive(Debug, Default)]
pub struct Model {
    pub limits: BTreeMap<LimitKey, i64>,
    /// The requested amount, and the time of the request.
    increases: BTreeMap<LimitKey, (Option<i64>, Stamp)>,
    counted: Vec<(LimitKind, Stamp, i64)>,
    pub in_markets: i64,
    time_out_ends: Stamp,
    /// The end of the term, and of the exclusion itself.
    exclusion: Option<(Stamp, Stamp)>,
    /// By day: when the case was opened, and whether its latest review confirmed it.
    pub cases: BTreeMap<u64, (Stamp, Option<bool>)>,
}

impl Model {
    pub fn change(&mut self, now: Stamp, change: ProtectionChange) -> Result<(), Refusal> {
        self.increases.retain(|_, (_, requested)| now - *requested < 7 * DAY_MS);
        match change {
            ProtectionChange::SetLimit { key, amount } => self.set_limit(now, key, amount.map(|amount| amount.0)),
            ProtectionChange::ConfirmLimits => {
                let ready: Vec<_> = self.increases.extract_if(.., |_, (_, at)| now - *at >= DAY_MS).collect();
                if ready.is_empty() {
                    return Err(if self.increases.is_empty() {
                        Refusal::NoPendingIncrease
                    } else {
                        Refusal::CoolingOff
                    });
                }
                for (key, (amount, _)) in ready {
                    self.limits.remove(&key);
                    self.limits.extend(amount.map(|amount| (key, amount)));
                }
            }
            ProtectionChange::TimeOut { hours } => {
                self.time_out_ends = self.time_out_ends.max(now + u64::from(hours) * HOUR_MS);
            }
            ProtectionChange::Exclude { months } => {
                self.exclusion = self.exclusion.max(Some((now + u64::from(months) * 31 * DAY_MS, Stamp::MAX)));
            }
            ProtectionChange::RequestReturn => match &mut self.exclusion {
                Some((term_ends, _)) if now < *term_ends => return Err(Refusal::ExclusionRunning),
                Some((_, ends)) if now < *ends => *ends = (*ends).min(now + DAY_MS),
                _ => return Err(Refusal::NotExcluded),
            },
        }
        Ok(())
    }

    fn set_limit(&mut self, now: Stamp, key: LimitKey, amount: Option<i64>) {
        if amount.unwrap_or(i64::MAX) <= self.limits.get(&key).copied().unwrap_or(i64::MAX) {
            self.increases.remove(&key);
            self.limits.extend(amount.map(|amount| (key, amount)));
        } else if self.increases.get(&key).is_none_or(|(requested, _)| *requested != amount) {
            self.increases.insert(key, (amount, now));
        }
    }

    pub fn is_barred(&self, now: Stamp) -> bool {
        now < self.time_out_ends || self.exclusion.is_some_and(|(_, ends)| now < ends)
    }

    pub fn used(&self, now: Stamp, LimitKey { kind, period }: LimitKey) -> i64 {
        let days = match period {
            Period::Day => 1,
            Period::Week => 7,
            Period::Month => 31,
        };
        let counts = |at: Stamp| now < (at / HOUR_MS + 1) * HOUR_MS + days * DAY_MS;
        let counted = self.counted.iter().filter(|(of, at, _)| *of == kind && counts(*at));
        counted.map(|(.., amount)| amount).sum::<i64>() + if kind == LimitKind::Deposit { 0 } else { self.in_markets }
    }

    /// Every refusal that fits a further amount under the limits of these kinds.
    pub fn refusals(&self, now: Stamp, kinds: &[LimitKind], amount: i64) -> Vec<Refusal> {
        if self.is_barred(now) {
            return vec![Refusal::Excluded];
        }
        let limits = self.limits.iter().filter(|(key, _)| kinds.contains(&key.kind));
        let exceeded = limits.filter(|(key, limit)| self.used(now, **key) + amount > **limit);
        let refusal = |kind| match kind {
            LimitKind::Deposit => Refusal::DepositLimit,
            LimitKind::Stake => Refusal::StakeLimit,
            LimitKind::Loss => Refusal::LossLimit,
        };
        exceeded.map(|(key, _)| refusal(key.kind)).collect()
    }

    pub fn count(&mut self, now: Stamp, kind: LimitKind, amount: i64) {
        if kind == LimitKind::Deposit || self.limits.keys().any(|key| key.kind == kind) {
            self.counted.push((kind, now, amount));
        }
    }

    /// A negative `loss` is a win.
    pub fn count_loss(&mut self, now: Stamp, loss: i64) {
        self.count(now, LimitKind::Loss, loss.max(0));
        // An account without a stake or loss limit is not followed at all.
        let is_followed = self.limits.keys().any(|key| key.kind != LimitKind::Deposit);
        let mut win = if is_followed { (-loss).max(0) } else { 0 };
        for (.., lost) in self.counted.iter_mut().rev().filter(|(kind, ..)| *kind == LimitKind::Loss) {
            let cancelled = win.min(*lost);
            (*lost, win) = (*lost - cancelled, win - cancelled);
        }
    }

    pub fn is_held(&self, now: Stamp) -> bool {
        self.cases.values().any(|(opened, review)| review.unwrap_or(now - opened < 3 * DAY_MS))
    }
}
