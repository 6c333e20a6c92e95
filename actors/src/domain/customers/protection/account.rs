//! One account's protection, and the rule of each change.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{
    COOLING_OFF_MS, Exclusion, HOUR_MS, LimitKey, LimitKind, LimitView, PendingIncrease, Period, ProtectionChange,
    ProtectionEvent, ProtectionView, hourly::HourlySums,
};
use crate::domain::types::{AccountId, Minor, Refusal};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Protection {
    limits: BTreeMap<LimitKey, Limit>,
    /// Counted for every account, so that a new limit sees earlier deposits.
    pub deposits: HourlySums,
    /// This and the next are counted only while the account has such a limit.
    stakes: HourlySums,
    losses: HourlySums,
    time_out_ends: Stamp,
    exclusion: Option<Exclusion>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Limit {
    amount: Minor,
    /// It may have lapsed.
    pending: Option<PendingIncrease>,
}

impl Limit {
    fn of(amount: Minor) -> Self {
        Self { amount, pending: None }
    }

    fn pending(&self, now: Stamp) -> Option<PendingIncrease> {
        self.pending.filter(|pending| now < pending.lapses())
    }
}

impl Protection {
    /// Returns what took effect. The change must be valid.
    pub fn change(&mut self, now: Stamp, change: ProtectionChange) -> Result<Vec<ProtectionEvent>, Refusal> {
        let event = match change {
            ProtectionChange::SetLimit { key, amount } => self.set_limit(now, key, amount),
            ProtectionChange::ConfirmLimits => return self.confirm_limits(now),
            ProtectionChange::TimeOut { hours } => {
                let ends = now.saturating_add(u64::from(hours) * HOUR_MS);
                (ends > self.time_out_ends).then(|| {
                    self.time_out_ends = ends;
                    ProtectionEvent::TimedOut { ends }
                })
            }
            ProtectionChange::Exclude { months } => {
                let term_ends = now.saturating_add(u64::from(months) * Period::Month.hours() * HOUR_MS);
                self.exclusion.is_none_or(|running| term_ends > running.term_ends).then(|| {
                    self.exclusion = Some(Exclusion { term_ends, ends: None });
                    ProtectionEvent::Excluded { term_ends }
                })
            }
            ProtectionChange::RequestReturn => self.request_return(now)?,
        };
        Ok(Vec::from_iter(event))
    }

    /// Whether the change allows more than before, at once or after its cooling-off.
    pub fn is_relaxed_by(&self, change: ProtectionChange) -> bool {
        match change {
            ProtectionChange::SetLimit { key, amount } => {
                self.limits.get(&key).is_some_and(|limit| amount.is_none_or(|amount| amount > limit.amount))
            }
            ProtectionChange::ConfirmLimits | ProtectionChange::RequestReturn => true,
            ProtectionChange::TimeOut { .. } | ProtectionChange::Exclude { .. } => false,
        }
    }

    fn set_limit(&mut self, now: Stamp, key: LimitKey, amount: Option<Minor>) -> Option<ProtectionEvent> {
        if self.is_relaxed_by(ProtectionChange::SetLimit { key, amount }) {
            let limit = self.limits.get_mut(&key)?;
            // Asking again does not restart the cooling-off.
            if limit.pending(now).is_some_and(|pending| pending.amount == amount) {
                return None;
            }
            limit.pending = Some(PendingIncrease { amount, requested: now });
            return Some(ProtectionEvent::IncreaseRequested { key, amount });
        }
        let before = self.limits.insert(key, Limit::of(amount?));
        let is_same = before.is_some_and(|before| Some(before.amount) == amount && before.pending(now).is_none());
        (!is_same).then_some(ProtectionEvent::LimitSet { key, amount })
    }

    fn confirm_limits(&mut self, now: Stamp) -> Result<Vec<ProtectionEvent>, Refusal> {
        let pending = self.limits.iter().filter_map(|(key, limit)| Some((*key, limit.pending(now)?)));
        let (ready, waiting): (Vec<_>, Vec<_>) = pending.partition(|(_, pending)| now >= pending.confirm_from());
        if ready.is_empty() {
            return Err(if waiting.is_empty() { Refusal::NoPendingIncrease } else { Refusal::CoolingOff });
        }
        let apply = |(key, PendingIncrease { amount, .. })| {
            match amount {
                Some(amount) => self.limits.insert(key, Limit::of(amount)),
                None => self.limits.remove(&key),
            };
            ProtectionEvent::LimitSet { key, amount }
        };
        Ok(ready.into_iter().map(apply).collect())
    }

    fn request_return(&mut self, now: Stamp) -> Result<Option<ProtectionEvent>, Refusal> {
        let exclusion = self.running_exclusion(now).ok_or(Refusal::NotExcluded)?;
        if now < exclusion.term_ends {
            return Err(Refusal::ExclusionRunning);
        }
        Ok(exclusion.ends.is_none().then(|| {
            let ends = now.saturating_add(COOLING_OFF_MS);
            self.exclusion = Some(Exclusion { ends: Some(ends), ..exclusion });
            ProtectionEvent::ReturnRequested { ends }
        }))
    }

    fn running_exclusion(&self, now: Stamp) -> Option<Exclusion> {
        self.exclusion.filter(|exclusion| exclusion.ends.is_none_or(|ends| now < ends))
    }

    /// Deposits and orders are refused before this time.
    pub fn barred_until(&self) -> Stamp {
        self.time_out_ends.max(self.exclusion.map_or(0, |exclusion| exclusion.ends.unwrap_or(Stamp::MAX)))
    }

    pub fn has_limit(&self, kind: LimitKind) -> bool {
        self.limits.keys().any(|key| key.kind == kind)
    }

    /// What counts against a limit, without the money that is still in markets.
    fn counted(&self, now: Stamp, LimitKey { kind, period }: LimitKey) -> Minor {
        match kind {
            LimitKind::Deposit => self.deposits.sum(now, period),
            LimitKind::Stake => self.stakes.sum(now, period),
            LimitKind::Loss => self.losses.sum(now, period),
        }
    }

    /// What the tightest limit of these kinds has left, which may be negative, and that limit's refusal.
    pub fn room(&self, now: Stamp, kinds: &[LimitKind]) -> Option<(Minor, Refusal)> {
        let limits = self.limits.iter().filter(|(key, _)| kinds.contains(&key.kind));
        limits.map(|(key, limit)| (limit.amount - self.counted(now, *key), key.kind.refusal())).min()
    }

    /// Counts a settlement or a correction. A negative `loss` is a win.
    pub fn count_result(&mut self, now: Stamp, stake: Minor, loss: Minor) {
        if self.has_limit(LimitKind::Stake) {
            self.stakes.add(now, stake);
        }
        if loss.is_negative() {
            self.losses.cancel_newest(-loss);
        } else if self.has_limit(LimitKind::Loss) {
            self.losses.add(now, loss);
        }
    }

    /// Takes over the limits and bars of a `later` state that are stricter, and returns what took effect.
    pub fn tighten_as_in(&mut self, now: Stamp, later: &Self) -> Vec<ProtectionEvent> {
        let mut events = Vec::new();
        for (&key, limit) in &later.limits {
            if self.limits.get(&key).is_none_or(|own| limit.amount < own.amount) {
                events.extend(self.set_limit(now, key, Some(limit.amount)));
            }
        }
        events.extend(self.share(later.time_out_ends, later.exclusion));
        events
    }

    /// Takes over a time-out and an exclusion if they are longer, and returns what took effect.
    pub fn share(&mut self, ends: Stamp, exclusion: Option<Exclusion>) -> Vec<ProtectionEvent> {
        let mut events = Vec::new();
        if ends > self.time_out_ends {
            self.time_out_ends = ends;
            events.push(ProtectionEvent::TimedOut { ends });
        }
        if let Some(new) = exclusion.filter(|new| self.exclusion.is_none_or(|own| new.term_ends > own.term_ends)) {
            self.exclusion = exclusion;
            events.push(ProtectionEvent::Excluded { term_ends: new.term_ends });
        }
        events
    }

    pub fn view(&self, now: Stamp, account: AccountId, in_markets: Minor) -> ProtectionView {
        let view = |(&key, limit): (&LimitKey, &Limit)| {
            let at_risk = if key.kind == LimitKind::Deposit { Minor::ZERO } else { in_markets };
            LimitView { key, amount: limit.amount, used: self.counted(now, key) + at_risk, pending: limit.pending(now) }
        };
        ProtectionView {
            account,
            limits: self.limits.iter().map(view).collect(),
            time_out_ends: Some(self.time_out_ends).filter(|ends| now < *ends),
            exclusion: self.running_exclusion(now),
        }
    }
}
