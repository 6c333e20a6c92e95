//! A cell's cases.

use std::{cmp::Reverse, collections::BTreeMap};

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, machine::Stamp};

use super::{Case, CaseId, CaseQuery, CaseStatus, DAY_MS, Finding, HOLD_MS, PAGE_MAX, Review, Subject};
use crate::domain::types::{AccountId, Actor, Refusal};

/// Cases that a cell keeps outside its journal.
pub const CASES_KEPT: usize = 5_000;
/// New holds per cell in any 60 minutes, in format 11. Later formats do not ration holds.
pub const HOLDS_PER_HOUR_MAX: usize = 100;
/// A watcher without its state rereads seven days. It must find the cases again, or it would reopen dismissed ones.
const KEEP_MS: u64 = 8 * DAY_MS;
const HOUR_MS: u64 = 3_600_000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Cases {
    /// The number of ids used.
    count: u64,
    all: BTreeMap<CaseId, Case>,
}

impl Cases {
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Oldest first.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = &Case> {
        self.all.values()
    }

    pub fn get(&self, id: CaseId) -> Option<&Case> {
        self.all.get(&id)
    }

    /// Newest first.
    pub fn repeated_by(&self, finding: &Finding) -> impl Iterator<Item = &Case> {
        self.all().rev().filter(|case| finding.repeats(&case.finding))
    }

    /// Drops and returns a case if the table is full. Only an urgent finding displaces one that is recent or holds.
    pub fn make_room(&mut self, now: Stamp, is_urgent: bool) -> Result<Option<Case>, Refusal> {
        if self.all.len() < CASES_KEPT {
            return Ok(None);
        }
        let expendable = self.all().filter(|case| now >= case.opened.saturating_add(KEEP_MS) && !case.holds(now));
        let expendable = expendable.min_by_key(|case| case.status() == CaseStatus::Open);
        let dropped = expendable.or_else(|| is_urgent.then(|| self.least_needed(now)).flatten());
        let id = dropped.ok_or(Refusal::TooManyCases)?.id;
        Ok(self.all.remove(&id))
    }

    /// A case of the busiest filer, so that a flood displaces only itself. A dismissed hold goes last, because
    /// a repeat of its finding would bring it back.
    fn least_needed(&self, now: Stamp) -> Option<&Case> {
        let mut filed: BTreeMap<Actor, usize> = BTreeMap::new();
        self.all().for_each(|case| *filed.entry(case.opened_by).or_default() += 1);
        self.all().min_by_key(|case| {
            let is_dismissed_hold = case.status() == CaseStatus::Dismissed && case.hold_lapses.is_some();
            (
                Reverse(filed[&case.opened_by]),
                is_dismissed_hold,
                case.holds(now),
                case.status() == CaseStatus::Confirmed,
            )
        })
    }

    pub fn has_holds_left(&self, now: Stamp) -> bool {
        let last_hour = self.all().rev().take_while(|case| now < case.opened.saturating_add(HOUR_MS));
        last_hour.filter(|case| case.hold_lapses.is_some()).count() < HOLDS_PER_HOUR_MAX
    }

    /// Call [`Self::make_room`] first.
    pub fn open(&mut self, now: Stamp, cell: CellId, opened_by: Actor, finding: Finding, holds: bool) -> Case {
        let hold_lapses = holds.then(|| now.saturating_add(HOLD_MS));
        self.count += 1;
        let id = CaseId(self.count * CaseId::STRIDE + u64::from(cell.0));
        let case = Case { id, finding, opened: now, opened_by, hold_lapses, review: None };
        self.all.insert(id, case.clone());
        case
    }

    pub fn review(&mut self, now: Stamp, id: CaseId, review: Review) -> Result<Case, Refusal> {
        let case = self.all.get_mut(&id).ok_or(Refusal::UnknownCase)?;
        case.review = Some((review, now));
        Ok(case.clone())
    }

    pub fn holds(&self, now: Stamp, account: AccountId) -> bool {
        self.all().any(|case| case.finding.subject == Subject::Account(account) && case.holds(now))
    }

    /// Newest first.
    pub fn find(&self, query: &CaseQuery) -> Vec<Case> {
        self.all().rev().filter(|case| query.selects(case)).take(query.limit.min(PAGE_MAX) as usize).cloned().collect()
    }

    /// Takes over the cases that only a `later` state has, and its confirmations, and returns them. Dismissals are not
    /// taken over, since a restore may be meant to undo an intruder's changes.
    pub fn tighten_as_in(&mut self, later: &Self) -> Vec<Case> {
        self.count = self.count.max(later.count);
        let is_stricter = |case: &&Case| match self.get(case.id) {
            None => true,
            Some(own) => case.status() == CaseStatus::Confirmed && own.status() != CaseStatus::Confirmed,
        };
        let mut taken: Vec<Case> = later.all().filter(is_stricter).cloned().collect();
        for case in &mut taken {
            case.review.take_if(|(review, _)| !review.confirms);
            self.all.insert(case.id, case.clone());
        }
        taken
    }
}
