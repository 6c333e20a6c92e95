//! An in-memory index of each group's state in the log, without the entry bodies. It supplies the checkpoints that
//! start a new segment, and decides which old segments can be unlinked. Recovery and the writer update it through the
//! same code. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::{Group, Record, frame::Checkpoint};

/// A record without the bodies of its entries.
#[derive(Clone, Debug)]
pub(super) enum Op {
    Vote(Bytes),
    Append { first: u64, last: u64 },
    Carry { first: u64, last: u64 },
    Truncate(Option<u64>),
    Purge(u64, Bytes),
    Committed(Bytes),
    Forget,
    Note(String, Bytes),
}

impl Op {
    /// `None` if there are no entries to append or carry forward.
    pub fn of(record: &Record) -> Option<Self> {
        Some(match record {
            Record::Vote { vote } => Self::Vote(vote.clone()),
            Record::Append { entries } => Self::Append { first: entries.first()?.index, last: entries.last()?.index },
            Record::Carry { entries } => Self::Carry { first: entries.first()?.index, last: entries.last()?.index },
            Record::Truncate { after } => Self::Truncate(*after),
            Record::Purge { through, id } => Self::Purge(*through, id.clone()),
            Record::Committed { id } => Self::Committed(id.clone()),
            Record::Forget => Self::Forget,
            Record::Note { key, value } => Self::Note(key.clone(), value.clone()),
        })
    }
}

#[derive(Debug, Default)]
pub(super) struct Index {
    groups: BTreeMap<Group, Checkpoint>,
    /// Segment → group → first and last index of the group's live entries in that segment. After a carry, entries
    /// within such a range may be in other segments. Every segment that holds records has a key.
    segments: BTreeMap<u64, BTreeMap<Group, (u64, u64)>>,
    /// Groups that lost records. No segment is unlinked while there are any.
    damaged: BTreeSet<Group>,
    /// The newest segment that contains or directly precedes missing batches, or 0.
    hole: u64,
    /// Segments up to and including this one are to be unlinked as soon as possible. 0 if there are none.
    retired_through: u64,
    /// Likewise for segments that need an older key. They are intact, so there is no hurry.
    outdated_through: u64,
}

impl Index {
    /// Applies an operation that is stored in `segment`.
    ///
    /// # Errors
    /// Fails if an append leaves a gap or overlaps purged entries, or if carried entries are not live.
    pub fn apply(&mut self, segment: u64, group: Group, op: &Op) -> Result<(), String> {
        if let Op::Forget = op {
            self.groups.remove(&group);
            self.damaged.remove(&group);
            self.update_ranges(group, |_| None);
            return Ok(());
        }
        let state = self.groups.entry(group).or_default();
        match op {
            Op::Vote(vote) => state.vote = Some(vote.clone()),
            Op::Committed(id) => state.committed = Some(id.clone()),
            Op::Note(key, value) if value.is_empty() => {
                state.notes.remove(key);
            }
            Op::Note(key, value) => {
                state.notes.insert(key.clone(), value.clone());
            }
            Op::Truncate(after) => self.truncate(group, *after),
            Op::Purge(through, id) => {
                state.purged = Some((*through, id.clone()));
                state.live = state.live.filter(|(_, last)| last > through).map(|(f, l)| (f.max(through + 1), l));
                self.update_ranges(group, |(f, l)| (l > *through).then_some((f.max(through + 1), l)));
            }
            Op::Append { first, last } => {
                let next = match (state.live, &state.purged) {
                    (Some((_, last)), _) => last + 1,
                    (None, Some((through, _))) => through + 1,
                    (None, None) => *first,
                };
                if *first > next || state.purged.as_ref().is_some_and(|(through, _)| first <= through) {
                    return Err(format!("group {group}: entry {first} was appended where {next} comes next"));
                }
                if *first < next {
                    self.truncate(group, first.checked_sub(1));
                }
                let state = self.groups.entry(group).or_default();
                state.live = Some((state.live.map_or(*first, |(f, _)| f), *last));
                let ranges = self.segments.entry(segment).or_default();
                ranges.entry(group).and_modify(|(_, l)| *l = *last).or_insert((*first, *last));
            }
            Op::Carry { first, last } => {
                if !state.live.is_some_and(|(f, l)| f <= *first && *last <= l) {
                    return Err(format!("group {group}: entries {first} to {last} are carried forward and not there"));
                }
                // A range that starts earlier stays unchanged until its own first entry is carried forward.
                self.update_ranges(group, |(f, l)| {
                    if f < *first { Some((f, l)) } else { (l > *last).then_some((f.max(last + 1), l)) }
                });
                let ranges = self.segments.entry(segment).or_default();
                let widen = |(f, l): &mut (u64, u64)| (*f, *l) = ((*f).min(*first), (*l).max(*last));
                ranges.entry(group).and_modify(widen).or_insert((*first, *last));
            }
            Op::Forget => {}
        }
        Ok(())
    }

    fn truncate(&mut self, group: Group, after: Option<u64>) {
        let keep = |(f, l): (u64, u64)| {
            let after = after?;
            (f <= after).then_some((f, l.min(after)))
        };
        if let Some(state) = self.groups.get_mut(&group) {
            state.live = state.live.and_then(keep);
        }
        self.update_ranges(group, keep);
    }

    fn update_ranges(&mut self, group: Group, keep: impl Fn((u64, u64)) -> Option<(u64, u64)>) {
        for ranges in self.segments.values_mut() {
            if let Some(range) = ranges.get(&group) {
                match keep(*range) {
                    Some(range) => ranges.insert(group, range),
                    None => ranges.remove(&group),
                };
            }
        }
    }

    /// Registers a segment that holds records.
    pub fn touch(&mut self, segment: u64) {
        self.segments.entry(segment).or_default();
    }

    pub fn segments(&self) -> u64 {
        self.segments.len() as u64
    }

    pub fn checkpoint(&self, group: Group) -> Option<&Checkpoint> {
        self.groups.get(&group)
    }

    pub fn checkpoints(&self) -> impl Iterator<Item = (Group, &Checkpoint)> {
        self.groups.iter().map(|(group, checkpoint)| (*group, checkpoint))
    }

    /// Initialises an unknown group from a checkpoint, when the earlier segments are gone.
    pub fn adopt(&mut self, group: Group, checkpoint: Checkpoint) {
        self.groups.insert(group, checkpoint);
    }

    /// Records missing batches in or directly after `segment`. Recovery needs the earlier segments to interpret the
    /// hole.
    pub fn record_hole(&mut self, segment: u64) {
        self.hole = self.hole.max(segment);
    }

    /// Whether the newest hole is in `segment`. Batches appended after it would be lost once the earlier segments were
    /// unlinked.
    pub fn has_hole(&self, segment: u64) -> bool {
        self.hole == segment
    }

    /// Retires a damaged segment whose contents are still in memory. Groups with live entries in it, or in an earlier
    /// segment, are then reported by [`pinning`](Self::pinning).
    pub fn retire(&mut self, segment: u64) {
        self.retired_through = self.retired_through.max(segment);
    }

    /// As [`retire`](Self::retire), for an intact segment that needs an older key. Returns whether that is new.
    pub fn outdate(&mut self, segment: u64) -> bool {
        let is_new = segment > self.outdated_through;
        self.outdated_through = self.outdated_through.max(segment);
        is_new
    }

    pub fn is_retired(&self, segment: u64) -> bool {
        segment <= self.retired_through
    }

    /// Number of retired segments that are still in the log.
    pub fn retired_count(&self) -> usize {
        self.segments.range(..=self.retired_through).count()
    }

    pub fn damage(&mut self, group: Group) {
        self.damaged.insert(group);
    }

    /// Removes and returns the oldest segment if it can be unlinked: it has no live entries and precedes `current`,
    /// which starts with durable checkpoints.
    ///
    /// Segments go oldest first, because one may truncate entries in an older one. All segments up to a hole are
    /// released together, so that the log starts with the damaged segment as briefly as possible.
    pub fn pop_unneeded(&mut self, current: u64) -> Option<u64> {
        let (segment, ranges) = self.segments.first_key_value()?;
        let segment = *segment;
        let mut through_hole = self.segments.range(..=self.hole);
        let needed = !ranges.is_empty() || through_hole.any(|(_, ranges)| !ranges.is_empty());
        if segment >= current || needed || !self.damaged.is_empty() {
            return None;
        }
        self.segments.remove(&segment);
        Some(segment)
    }

    /// Index of the group's first live entry in the oldest segment that it pins.
    pub fn oldest_entry(&self, group: Group) -> Option<u64> {
        self.segments.values().find_map(|ranges| ranges.get(&group)).map(|(first, _)| *first)
    }

    /// Returns the groups with live entries in excess segments: those that are retired, outdated, or older than the
    /// newest `keep` sealed ones. If there is any excess, the oldest segment with live entries always counts.
    pub fn pinning(&self, keep: usize) -> Vec<Group> {
        let outdated = self.segments.range(..=self.outdated_through).count();
        let excess = self.segments.len().saturating_sub(keep + 1).max(self.retired_count()).max(outdated);
        if excess == 0 {
            return Vec::new();
        }
        let unneeded = self.segments.values().take_while(|ranges| ranges.is_empty()).count();
        let old = self.segments.values().take(excess.max(unneeded + 1));
        let mut groups: Vec<Group> = old.flat_map(|ranges| ranges.keys().copied()).collect();
        groups.sort_unstable();
        groups.dedup();
        groups
    }
}
