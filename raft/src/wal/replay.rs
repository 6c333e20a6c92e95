//! Replays scanned batches to rebuild each group's state, find missing batches and attribute them to groups.
//!
//! This module does no I/O. `recover` explains the rules that it applies.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use bytes::Bytes;

use super::{
    Group, GroupState, Position, Record,
    batch::{BLOCK, Bad, Header, Item, Misdirected, segment_file},
    frame::{self, Checkpoint, Frame},
    index::{Index, Op},
    labels::{Mark, SLOTS},
};
use crate::reached;

/// The classification of the end of the log.
pub(super) struct Tail {
    /// Number of the next batch.
    pub next: u64,
    pub cut_bytes: u64,
    /// Anything after the last intact batch is a torn write and is discarded.
    pub cut: bool,
    /// Nothing follows the last intact batch.
    pub clean: bool,
}

/// The state of a replay. Pass the segments in order to [`segment`](Self::segment), then call [`finish`](Self::finish).
pub(super) struct Replay<'a> {
    dir: &'a str,
    pub groups: BTreeMap<Group, GroupState>,
    pub index: Index,
    /// Number of the next batch. `None` until an intact batch has been seen.
    pub expected: Option<u64>,
    /// The end of the last intact batch.
    pub last_good: Option<Position>,
    /// Offset at which each segment's last intact batch ends.
    pub ends: BTreeMap<u64, u64>,
    pub last_groups: BTreeSet<Group>,
    pub last_batch: Vec<u8>,
    /// Damaged regions since the last intact batch, each with its segment.
    pub pending: Vec<(u64, Bad)>,
    /// Batches found at the wrong position.
    misdirected: Vec<Misdirected>,
    /// Leading segments whose first batch, which holds the checkpoints, is damaged.
    headless: Vec<(u64, Vec<Item>, Vec<u8>)>,
    pub marks: [Option<Mark>; SLOTS],
    /// Mark slots that name the groups of a missing batch. They may be the only record of this.
    pub evidence: [bool; SLOTS],
    pub damaged: BTreeMap<Group, String>,
    pub lost: Option<String>,
    /// Groups that were forgotten after the damage in `lost`, and so are unaffected by it.
    renewed: BTreeSet<Group>,
}

impl<'a> Replay<'a> {
    pub fn new(dir: &'a str, marks: [Option<Mark>; SLOTS]) -> Self {
        Self {
            dir,
            groups: BTreeMap::new(),
            index: Index::default(),
            expected: None,
            last_good: None,
            ends: BTreeMap::new(),
            last_groups: BTreeSet::new(),
            last_batch: Vec::new(),
            pending: Vec::new(),
            misdirected: Vec::new(),
            headless: Vec::new(),
            marks,
            evidence: [false; SLOTS],
            damaged: BTreeMap::new(),
            lost: None,
            renewed: BTreeSet::new(),
        }
    }

    /// Replays a segment. A leading segment with a damaged first batch has lost its checkpoints, and is skipped if a
    /// later segment has them. [`Replay::check_entries`] detects any live entries lost that way.
    pub fn segment(&mut self, segment: u64, items: Vec<Item>, data: Vec<u8>) {
        // Every segment starts with checkpoints, except the one with batch 1. The outcome must not depend on whether
        // the batch number is readable, so that it stays the same after earlier segments are unlinked.
        let had_checkpoints = |bad: &Bad| bad.batch.as_ref().is_none_or(|(number, _)| *number > 1);
        if self.expected.is_none() && self.pending.is_empty() {
            match items.first() {
                Some(Item::Good { .. }) => self.headless.clear(),
                Some(Item::Bad(bad)) if !self.headless.is_empty() || had_checkpoints(bad) => {
                    self.headless.push((segment, items, data));
                    return;
                }
                _ => {}
            }
        }
        self.replay_items(segment, items, &data);
    }

    fn replay_items(&mut self, segment: u64, items: Vec<Item>, data: &[u8]) {
        let last_good = items.iter().rposition(|item| matches!(item, Item::Good { .. }));
        for (n, item) in items.into_iter().enumerate() {
            match item {
                Item::Bad(mut bad) => {
                    self.misdirected.append(&mut bad.misdirected);
                    self.pending.push((segment, bad));
                }
                Item::Good { header, body, opened, groups } => {
                    match frame::decode(opened.as_deref().unwrap_or(&data[body])) {
                        Some(frames) => {
                            let end = header.place.offset + header.extent();
                            self.intact_batch(&header, end, frames);
                            self.last_groups = groups;
                            if last_good == Some(n) {
                                let mut batch = data[header.place.offset as usize..end as usize].to_vec();
                                header.fill(&mut batch);
                                self.last_batch = batch;
                            }
                        }
                        None => {
                            let offset = header.place.offset;
                            let batch = Some((header.number, Some(groups)));
                            let (misdirected, what) = (Vec::new(), "its records make no sense".into());
                            let end = offset + header.extent();
                            let bytes = Bytes::copy_from_slice(&data[offset as usize..end as usize]);
                            self.pending
                                .push((segment, Bad { offset, end, batch, misdirected, bytes, torn: false, what }));
                        }
                    }
                }
            }
        }
    }

    fn intact_batch(&mut self, header: &Header, end: u64, frames: Vec<(Group, Frame)>) {
        let Header { number, place, durable, .. } = *header;
        let base = self.expected.is_none() && self.pending.is_empty();
        let expected =
            self.expected.unwrap_or(if base { number } else { self.first_pending().min(number.saturating_sub(1)) });
        if number > expected {
            self.attribute_missing(expected, number - 1, Some(durable.segment));
        } else if number < expected {
            self.damage_all(format!("{}: batch {number} lies where batch {expected} belongs", self.at(place)));
        } else if self.last_good.is_some_and(|last| last < durable) {
            // A discarded torn write now verifies, while the batch that reused its number does not.
            self.damage_all(format!(
                "{}: batch {number} followed another batch than the one before it",
                self.at(place)
            ));
        }
        // Pending regions that account for no missing number are torn writes, discarded by an earlier recovery.
        self.pending.clear();
        self.expected = Some(number + 1);
        self.last_good = Some(Position { segment: place.segment, offset: end });
        self.ends.insert(place.segment, end);
        self.index.touch(place.segment);
        for (group, frame) in frames {
            self.frame(place, base, group, frame);
        }
    }

    /// Estimates the number of the first pending batch when no intact batch precedes it.
    fn first_pending(&self) -> u64 {
        let known = self.pending.iter().flat_map(|(_, bad)| &bad.batch).map(|(number, _)| *number).min();
        // Each unidentified region is at least one batch.
        let unread = self.pending.iter().take_while(|(_, bad)| bad.batch.is_none()).count() as u64;
        known.map_or(1, |known| known.saturating_sub(unread).max(1))
    }

    fn frame(&mut self, place: Position, base: bool, group: Group, frame: Frame) {
        if let Frame::Record(Record::Forget) = frame {
            self.groups.remove(&group);
            self.damaged.remove(&group);
            self.renewed.insert(group);
            self.record(place, group, &Record::Forget);
            return;
        }
        if let Some(lost) = &self.lost
            && !self.groups.contains_key(&group)
            && !self.renewed.contains(&group)
        {
            self.damage(group, lost.clone());
        }
        match frame {
            Frame::Checkpoint(checkpoint) => self.checkpoint(place, base, group, checkpoint),
            // A damaged group keeps only the state that it needs to rejoin.
            Frame::Record(record)
                if matches!(record, Record::Vote { .. } | Record::Note { .. })
                    || !self.damaged.contains_key(&group) =>
            {
                self.record(place, group, &record);
            }
            Frame::Record(_) => {}
        }
    }

    fn checkpoint(&mut self, place: Position, base: bool, group: Group, checkpoint: Checkpoint) {
        match self.index.checkpoint(group) {
            Some(known) if *known == checkpoint => {}
            Some(_) => {
                let reason = format!("{}: the checkpoint differs from the log before it", self.at(place));
                self.damage(group, reason);
            }
            None => {
                let state = self.groups.entry(group).or_default();
                state.vote.clone_from(&checkpoint.vote);
                state.committed.clone_from(&checkpoint.committed);
                state.purged.clone_from(&checkpoint.purged);
                state.notes.clone_from(&checkpoint.notes);
                self.index.adopt(group, checkpoint);
                if !base {
                    self.damage(group, format!("{}: what was before this checkpoint is missing", self.at(place)));
                }
            }
        }
    }

    fn record(&mut self, place: Position, group: Group, record: &Record) {
        let Some(op) = Op::of(record) else { return };
        if let Err(reason) = self.index.apply(place.segment, group, &op) {
            self.damage(group, format!("{}: {reason}", self.at(place)));
            return;
        }
        if *record != Record::Forget {
            apply(self.groups.entry(group).or_default(), record);
        }
    }

    /// Decides whether the log ends in a torn write or has lost durable batches. `cut_short` means that the active
    /// segment's file was truncated, which is always a loss.
    pub fn finish(&mut self, cut_short: bool) -> Tail {
        for (segment, items, data) in std::mem::take(&mut self.headless) {
            self.replay_items(segment, items, &data);
            if self.expected.is_some() {
                // The intact batches in this segment will be skipped once a later segment has checkpoints.
                self.damage_all(format!("{}: its beginning is damaged", segment_file(self.dir, segment)));
            }
        }
        let numbers = || self.pending.iter().flat_map(|(_, bad)| &bad.batch).map(|(number, _)| *number);
        let first = self.expected.unwrap_or(numbers().min().unwrap_or(1));
        let highest = numbers().max().unwrap_or(0);
        let marked = self.marks.iter().flatten().map(|mark| mark.number).max().unwrap_or(0);
        // The last intact batch is a discarded torn write that now verifies, if the marked batch with the same number
        // ended later.
        let supersedes_last =
            |mark: &Mark| Some(mark.number + 1) == self.expected && Some(mark.durable) > self.last_good;
        let end_gone = cut_short || self.marks.iter().flatten().any(supersedes_last);
        // If the end is gone, skip one more number than any evidence mentions. That batch has no known groups, so every
        // later recovery also concludes that any group may be affected.
        let proven = if end_gone { marked.max(highest).max(first) + 1 } else { marked.max(highest.saturating_sub(1)) };
        // A misdirected batch is missing from its own position.
        let mut corrupt: Vec<u64> =
            self.misdirected.iter().map(|batch| batch.number).filter(|number| *number >= first).collect();
        let mut next = first;
        for (segment, bad) in &self.pending {
            let last = bad.batch.as_ref().map(|(number, _)| *number);
            let is_corrupt = !bad.torn;
            // Without a readable number, assume one batch per block, numbered on from the preceding batches.
            let counted = next + (bad.end - bad.offset) / BLOCK - 1;
            let most = counted.max(self.marked_before(Position { segment: *segment, offset: bad.end }) + 1);
            if let Some(number) = last.or_else(|| is_corrupt.then_some(most)) {
                next = next.max(number + 1);
                corrupt.extend(is_corrupt.then_some(number));
            }
        }
        let beginning_gone = self.expected.is_none() && first > 1 && corrupt.is_empty();
        let tail = if proven < first && corrupt.is_empty() && !beginning_gone {
            let cut_bytes = self.pending.iter().map(|(_, bad)| bad.end - bad.offset).sum();
            reached!("wal.torn_tail_cut", cut_bytes > 0);
            Tail { next: first, cut_bytes, cut: true, clean: self.pending.is_empty() }
        } else {
            let through = corrupt.into_iter().fold(proven.max(first), u64::max);
            self.attribute_missing(if beginning_gone { 1 } else { first }, through, None);
            // A torn write after the missing batches is still discarded, and its number is reused.
            Tail { next: through + 1, cut_bytes: 0, cut: false, clean: false }
        };
        self.check_entries();
        tail
    }

    /// The highest marked batch number that ends before `place`, or 0. It is a lower bound for later batches where
    /// counting blocks falls short because a segment is missing.
    fn marked_before(&self, place: Position) -> u64 {
        self.marks.iter().flatten().filter(|mark| mark.durable < place).map(|mark| mark.number).max().unwrap_or(0)
    }

    /// Marks a group as damaged unless all its live entries were read. Entries can be absent with no gap in the batch
    /// numbers: their segment was unlinked, and the batch that released them is lost. That batch was durable, even if
    /// its remains look like a torn write.
    fn check_entries(&mut self) {
        let mut short = Vec::new();
        for (group, state) in &self.groups {
            let live = self.index.checkpoint(*group).and_then(|known| known.live);
            let read = state.entries.front().zip(state.entries.back()).map(|(f, l)| (f.index, l.index));
            let whole = read.is_none_or(|(f, l)| state.entries.len() as u64 == l - f + 1);
            if live != read || !whole {
                let reason = match live {
                    Some((first, last)) => format!("{}: of entries {first} to {last} some are missing", self.dir),
                    None => format!("{}: entries are there that belong to nothing", self.dir),
                };
                short.push((*group, reason));
            }
        }
        for (group, reason) in short {
            self.damage(group, reason);
        }
    }

    /// Attributes the lost durable batches `first..=last` to groups, or to all groups if the evidence is incomplete.
    /// `reached` is the segment of the durable position recorded in the next intact batch, if there is one.
    fn attribute_missing(&mut self, first: u64, last: u64, reached: Option<u64>) {
        let before = self.last_good.map(|place| place.segment);
        self.index.record_hole(self.pending.last().map(|(segment, _)| *segment).or(before).unwrap_or_default());
        let is_evidence = |mark: &Mark| !mark.groups.is_empty() && (first..=last).contains(&mark.number);
        for (evidence, mark) in self.evidence.iter_mut().zip(&self.marks) {
            *evidence |= mark.as_ref().is_some_and(is_evidence);
        }
        let marked =
            self.marks.iter().flatten().filter(|mark| is_evidence(mark)).map(|mark| (mark.number, Some(&mark.groups)));
        let misdirected = self.misdirected.iter().map(|Misdirected { number, segment, groups }| {
            let is_doubtful = self.may_be_reused(*number, *segment, &(first..=last), reached);
            (*number, groups.as_ref().filter(|_| !is_doubtful))
        });
        let corrupt = self.claims(false, first..=last, reached);
        let sure: Vec<_> = misdirected.chain(corrupt).chain(marked).collect();
        let mut owners: BTreeMap<u64, BTreeSet<Group>> = BTreeMap::new();
        for (number, groups) in &sure {
            let Some(groups) = groups else { continue };
            owners.entry(*number).or_default().extend(*groups);
        }
        // A region that looks torn names a batch's groups only if there is no other candidate for that batch. Among
        // several with the same number, the last one wins.
        if self.pending.iter().all(|(_, bad)| bad.batch.is_some()) {
            let open = |number: &u64| sure.iter().all(|(other, _)| other != number);
            for (number, groups) in self.claims(true, first..=last, reached).filter(|(number, _)| open(number)) {
                match groups {
                    Some(groups) => owners.insert(number, groups.clone()),
                    None => owners.remove(&number),
                };
            }
        }
        let which = if first == last { format!("batch {first}") } else { format!("batches {first} to {last}") };
        let reason = if self.pending.is_empty() {
            let place = self.last_good.unwrap_or_default();
            format!("{}: {which} should follow here and is gone", self.at(place))
        } else {
            let places = self.pending.iter().map(|(segment, bad)| {
                let place = Position { segment: *segment, offset: bad.offset };
                format!("{}: {}", self.at(place), bad.what)
            });
            format!("{} ({which})", places.collect::<Vec<_>>().join("; "))
        };
        let named: Vec<_> = owners.range(first..=last).collect();
        if named.len() as u64 == last - first + 1 && !self.numbers_are_guessed() {
            let groups: BTreeSet<Group> = named.into_iter().flat_map(|(_, groups)| groups).copied().collect();
            for group in groups {
                self.damage(group, reason.clone());
            }
        } else {
            self.damage_all(reason);
        }
    }

    /// Yields the batch number of each pending region whose `torn` flag matches, with its groups if they can be
    /// trusted.
    fn claims(
        &self,
        torn: bool,
        missing: RangeInclusive<u64>,
        reached: Option<u64>,
    ) -> impl Iterator<Item = (u64, Option<&BTreeSet<Group>>)> {
        self.pending.iter().filter(move |(_, bad)| bad.torn == torn).filter_map(move |(segment, bad)| {
            let (number, groups) = bad.batch.as_ref()?;
            let is_doubtful = self.may_be_reused(*number, *segment, &missing, reached);
            Some((*number, groups.as_ref().filter(|_| !is_doubtful)))
        })
    }

    /// Whether a segment after `segment` may have reused the batch `number`, even if the only trace of that segment is
    /// that the log `reached` it.
    ///
    /// The next segment reuses the number of a torn write. If the torn remains are later corrupted or misplaced, they
    /// look like a durable batch, but name the wrong groups.
    fn may_be_reused(&self, number: u64, segment: u64, missing: &RangeInclusive<u64>, reached: Option<u64>) -> bool {
        let may_be_it = |bad: &Bad| bad.batch.as_ref().map_or(!bad.torn, |(other, _)| *other == number);
        let has_rival = self.pending.iter().any(|(later, bad)| *later > segment && may_be_it(bad));
        let was_left = reached > Some(segment);
        let in_later_segment = |mark: &Mark| missing.contains(&mark.number) && mark.durable.segment > segment;
        has_rival || was_left || self.marks.iter().flatten().any(in_later_segment)
    }

    /// Whether the log is empty or has no intact batch and starts with an unidentified region. Any batch may then be
    /// missing, and a stale mark may describe a different one.
    fn numbers_are_guessed(&self) -> bool {
        self.expected.is_none() && self.pending.first().is_none_or(|(_, bad)| bad.batch.is_none())
    }

    fn damage_all(&mut self, reason: String) {
        for group in self.groups.keys().copied().collect::<Vec<_>>() {
            self.damage(group, reason.clone());
        }
        self.renewed.clear();
        self.lost.get_or_insert(reason);
    }

    fn damage(&mut self, group: Group, reason: String) {
        reached!("wal.damage_found");
        self.index.damage(group);
        self.groups.entry(group).or_default();
        self.damaged.entry(group).or_insert(reason);
    }

    fn at(&self, place: Position) -> String {
        format!("{} offset {}", segment_file(self.dir, place.segment), place.offset)
    }
}

fn apply(state: &mut GroupState, record: &Record) {
    match record {
        Record::Vote { vote } => state.vote = Some(vote.clone()),
        Record::Append { entries } => {
            let first = entries.first().map_or(u64::MAX, |entry| entry.index);
            while state.entries.back().is_some_and(|entry| entry.index >= first) {
                state.entries.pop_back();
            }
            state.entries.extend(entries.iter().cloned());
        }
        Record::Carry { entries } => {
            let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return };
            // Entries with higher indexes may already have been replayed from older segments.
            let at = state.entries.partition_point(|entry| entry.index < first.index);
            let behind = state.entries.split_off(at);
            state.entries.extend(entries.iter().cloned());
            state.entries.extend(behind.into_iter().filter(|entry| entry.index > last.index));
        }
        Record::Truncate { after } => {
            while state.entries.back().is_some_and(|entry| after.is_none_or(|after| entry.index > after)) {
                state.entries.pop_back();
            }
        }
        Record::Purge { through, id } => {
            while state.entries.front().is_some_and(|entry| entry.index <= *through) {
                state.entries.pop_front();
            }
            state.purged = Some((*through, id.clone()));
        }
        Record::Committed { id } => state.committed = Some(id.clone()),
        Record::Note { key, value } if value.is_empty() => {
            state.notes.remove(key);
        }
        Record::Note { key, value } => {
            state.notes.insert(key.clone(), value.clone());
        }
        Record::Forget => {}
    }
}
