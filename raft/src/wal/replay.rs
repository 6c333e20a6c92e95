//! The log as recovery takes it in, batch by batch: what each group has, what is missing and whose it was.
//! Nothing is read or written here; `recover` says why it is judged as it is.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use bytes::Bytes;

use super::{
    Group, GroupState, Position, Record,
    batch::{BLOCK, Bad, Header, Item, Stray, segment_file},
    frame::{self, Checkpoint, Frame},
    index::{Book, Op},
    labels::{Mark, SLOTS},
};
use crate::{mistake, reached};

/// What was decided about the end of the log.
pub(super) struct Tail {
    /// Number of the next batch.
    pub next: u64,
    pub cut_bytes: u64,
    /// What follows the last intact batch is a stopped write.
    pub cut: bool,
    /// Nothing follows the last intact batch.
    pub clean: bool,
}

/// The log, batch by batch.
pub(super) struct Fold<'a> {
    dir: &'a str,
    pub groups: BTreeMap<Group, GroupState>,
    pub book: Book,
    /// Number of the next batch, once there was one.
    pub expected: Option<u64>,
    /// The end of the last intact batch.
    pub last_good: Option<Position>,
    /// The same of each segment.
    pub ends: BTreeMap<u64, u64>,
    pub last_groups: BTreeSet<Group>,
    pub last_batch: Vec<u8>,
    /// What did not read back since the last intact batch.
    pub pending: Vec<(u64, Bad)>,
    /// Batches that were found at another place than their own.
    strays: Vec<Stray>,
    /// Segments without a readable beginning, while nothing good was found.
    headless: Vec<(u64, Vec<Item>, Vec<u8>)>,
    pub marks: [Option<Mark>; SLOTS],
    /// Marks that say whose something was that is missing. Perhaps nothing else does.
    pub telling: [bool; SLOTS],
    pub damaged: BTreeMap<Group, String>,
    pub lost: Option<String>,
    /// Groups that were forgotten, and so began anew, after `lost`.
    renewed: BTreeSet<Group>,
}

impl<'a> Fold<'a> {
    pub fn new(dir: &'a str, marks: [Option<Mark>; SLOTS]) -> Self {
        Self {
            dir,
            groups: BTreeMap::new(),
            book: Book::default(),
            expected: None,
            last_good: None,
            ends: BTreeMap::new(),
            last_groups: BTreeSet::new(),
            last_batch: Vec::new(),
            pending: Vec::new(),
            strays: Vec::new(),
            headless: Vec::new(),
            marks,
            telling: [false; SLOTS],
            damaged: BTreeMap::new(),
            lost: None,
            renewed: BTreeSet::new(),
        }
    }

    /// Takes in a segment. One with nothing good before it and a beginning that is damaged has its
    /// checkpoints no more: where a later one has them, it does not matter ([`Fold::check_entries`] misses
    /// entries that are still needed).
    pub fn segment(&mut self, segment: u64, items: Vec<Item>, data: Vec<u8>) {
        // Whether its number can be read must not count: it is judged alike when the segments before it are gone.
        // Only the very first batch has no checkpoints.
        let had_checkpoints =
            |bad: &Bad| bad.batch.as_ref().is_none_or(|(number, _)| *number > 1 && !mistake!("wal.beginning_missed"));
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
        self.take(segment, items, &data);
    }

    fn take(&mut self, segment: u64, items: Vec<Item>, data: &[u8]) {
        let last_good = items.iter().rposition(|item| matches!(item, Item::Good { .. }));
        for (n, item) in items.into_iter().enumerate() {
            match item {
                Item::Bad(mut bad) => {
                    self.strays.append(&mut bad.strays);
                    self.pending.push((segment, bad));
                }
                Item::Good { header, body, groups } => match frame::decode(&data[body]) {
                    Some(frames) => {
                        let end = header.place.offset + header.extent();
                        self.good(&header, end, frames);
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
                        let (strays, what) = (Vec::new(), "its records make no sense".into());
                        let end = offset + header.extent();
                        let bytes = Bytes::copy_from_slice(&data[offset as usize..end as usize]);
                        self.pending.push((segment, Bad { offset, end, batch, strays, bytes, torn: false, what }));
                    }
                },
            }
        }
    }

    fn good(&mut self, header: &Header, end: u64, frames: Vec<(Group, Frame)>) {
        let Header { number, place, durable, .. } = *header;
        let base = self.expected.is_none() && self.pending.is_empty();
        let expected =
            self.expected.unwrap_or(if base { number } else { self.first_pending().min(number.saturating_sub(1)) });
        if number > expected {
            self.missing(expected, number - 1, Some(durable.segment));
        } else if number < expected {
            self.lose(format!("{}: batch {number} lies where batch {expected} belongs", self.at(place)));
        } else if self.last_good.is_some_and(|last| last < durable) {
            // A stopped write that was cut reads back after all, and the batch that took its number does not.
            self.lose(format!("{}: batch {number} followed another batch than the one before it", self.at(place)));
        }
        // Whatever else did not read back here was cut by an earlier recovery: no number is missing.
        self.pending.clear();
        self.expected = Some(number + 1);
        self.last_good = Some(Position { segment: place.segment, offset: end });
        self.ends.insert(place.segment, end);
        self.book.touch(place.segment);
        for (group, frame) in frames {
            self.frame(place, base, group, frame);
        }
    }

    /// The first number that what is pending can have had, where nothing good lies before it.
    fn first_pending(&self) -> u64 {
        let known = self.pending.iter().flat_map(|(_, bad)| &bad.batch).map(|(number, _)| *number).min();
        // What cannot be read is one batch at least.
        let unread = self.pending.iter().take_while(|(_, bad)| bad.batch.is_none()).count() as u64;
        known.map_or(1, |known| known.saturating_sub(unread).max(1))
    }

    fn frame(&mut self, place: Position, base: bool, group: Group, frame: Frame) {
        if let Frame::Record(Record::Forget) = frame {
            if !mistake!("wal.forgotten_group_is_back") {
                self.groups.remove(&group);
            }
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
            // Of a damaged group only what helps to begin anew is kept up.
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
        match self.book.checkpoint(group) {
            Some(known) if *known == checkpoint => {}
            Some(_) => {
                let sentence = format!("{}: the checkpoint differs from the log before it", self.at(place));
                self.damage(group, sentence);
            }
            None => {
                let state = self.groups.entry(group).or_default();
                if !mistake!("wal.vote_lost_with_segment") {
                    state.vote.clone_from(&checkpoint.vote);
                }
                if !mistake!("wal.commit_lost_with_segment") {
                    state.committed.clone_from(&checkpoint.committed);
                }
                if !mistake!("wal.purge_point_lost_with_segment") {
                    state.purged.clone_from(&checkpoint.purged);
                }
                if !mistake!("wal.notes_lost_with_segment") {
                    state.notes.clone_from(&checkpoint.notes);
                }
                self.book.adopt(group, checkpoint);
                if !base {
                    self.damage(group, format!("{}: what was before this checkpoint is missing", self.at(place)));
                }
            }
        }
    }

    fn record(&mut self, place: Position, group: Group, record: &Record) {
        let Some(op) = Op::of(record) else { return };
        if let Err(sentence) = self.book.apply(place.segment, group, &op) {
            self.damage(group, format!("{}: {sentence}", self.at(place)));
            return;
        }
        if *record != Record::Forget {
            apply(self.groups.entry(group).or_default(), record);
        }
    }

    /// The end: is what follows the last intact batch a stopped write? Not if its file is `cut_short`.
    pub fn finish(&mut self, cut_short: bool) -> Tail {
        for (segment, items, data) in std::mem::take(&mut self.headless) {
            self.take(segment, items, &data);
            if self.expected.is_some() {
                // What is good behind it will count no more once there is a segment with checkpoints.
                self.lose(format!("{}: its beginning is damaged", segment_file(self.dir, segment)));
            }
        }
        let numbers = || self.pending.iter().flat_map(|(_, bad)| &bad.batch).map(|(number, _)| *number);
        let first = self.expected.unwrap_or(numbers().min().unwrap_or(1));
        let highest = numbers().max().unwrap_or(0);
        let marked = self.marks.iter().flatten().map(|mark| mark.number).max().unwrap_or(0);
        // The last intact batch is a stopped write that reads back after all: the one that took its number ended later.
        let stands_in = |mark: &Mark| Some(mark.number + 1) == self.expected && Some(mark.durable) > self.last_good;
        let end_gone = cut_short || self.marks.iter().flatten().any(stands_in);
        // One number more than anything tells of: it is nobody's, so every later recovery says that it may be anybody's.
        let proven = if end_gone { marked.max(highest).max(first) + 1 } else { marked.max(highest.saturating_sub(1)) };
        // What was written to the wrong place is not in its own.
        let blind = mistake!("wal.written_elsewhere_and_not_missed");
        let elsewhere = self.strays.iter().map(|stray| stray.number).filter(|number| *number >= first);
        let mut rotten: Vec<u64> = elsewhere.filter(|_| !blind).collect();
        let mut next = first;
        for (segment, bad) in &self.pending {
            let last = bad.batch.as_ref().map(|(number, _)| *number);
            let is_rotten = !bad.torn && !mistake!("wal.rot_taken_for_torn");
            // Without a number that can be read there may be a batch in each block, behind those before it.
            let counted = next + (bad.end - bad.offset) / BLOCK - 1;
            let most = counted.max(self.marked_before(Position { segment: *segment, offset: bad.end }) + 1);
            if let Some(number) = last.or_else(|| is_rotten.then_some(if blind { first } else { most })) {
                next = next.max(number + 1);
                rotten.extend(is_rotten.then_some(number));
            }
        }
        let beginning_gone = self.expected.is_none() && first > 1 && rotten.is_empty();
        let tail = if proven < first && rotten.is_empty() && !beginning_gone {
            let cut_bytes = self.pending.iter().map(|(_, bad)| bad.end - bad.offset).sum();
            reached!("wal.torn_tail_cut", cut_bytes > 0);
            Tail { next: first, cut_bytes, cut: true, clean: self.pending.is_empty() }
        } else {
            let through = rotten.into_iter().fold(proven.max(first), u64::max);
            self.missing(if beginning_gone { 1 } else { first }, through, None);
            // A stopped write behind what is missing is cut, too: its number is taken again.
            let next = if mistake!("wal.stopped_write_missed") { through.max(highest) + 1 } else { through + 1 };
            Tail { next, cut_bytes: 0, cut: false, clean: false }
        };
        self.check_entries();
        tail
    }

    /// The latest batch that a mark says has ended before this place; 0 if none does. What lies behind it has a higher
    /// number, which counting falls short of where a segment is gone.
    fn marked_before(&self, place: Position) -> u64 {
        self.marks.iter().flatten().filter(|mark| mark.durable < place).map(|mark| mark.number).max().unwrap_or(0)
    }

    /// The live entries of every group must all have been read. If not, although no batch seems to
    /// be missing, then the segment was unlinked that they were in, and the batch is lost that said
    /// they are not needed, however much its remains look like a stopped write.
    fn check_entries(&mut self) {
        let mut short = Vec::new();
        for (group, state) in &self.groups {
            let live = self.book.checkpoint(*group).and_then(|known| known.live);
            let read = state.entries.front().zip(state.entries.back()).map(|(f, l)| (f.index, l.index));
            let whole = read.is_none_or(|(f, l)| state.entries.len() as u64 == l - f + 1);
            if live != read || !whole {
                let sentence = match live {
                    Some((first, last)) => format!("{}: of entries {first} to {last} some are missing", self.dir),
                    None => format!("{}: entries are there that belong to nothing", self.dir),
                };
                short.push((*group, sentence));
            }
        }
        for (group, sentence) in short {
            self.damage(group, sentence);
        }
    }

    /// Batches `first..=last` were durable and are gone: whose were they? A batch that follows them says which segment
    /// the log had `reached`.
    fn missing(&mut self, first: u64, last: u64, reached: Option<u64>) {
        let before = self.last_good.map(|place| place.segment);
        self.book.hole(self.pending.last().map(|(segment, _)| *segment).or(before).unwrap_or_default());
        let tells = |mark: &Mark| !mark.groups.is_empty() && (first..=last).contains(&mark.number);
        for (telling, mark) in self.telling.iter_mut().zip(&self.marks) {
            *telling |= mark.as_ref().is_some_and(tells) && !mistake!("wal.telling_mark_written_over");
        }
        let marked =
            self.marks.iter().flatten().filter(|mark| tells(mark)).map(|mark| (mark.number, Some(&mark.groups)));
        let strays = self.strays.iter().map(|Stray { number, segment, groups }| {
            let is_doubtful = self.may_be_taken_again(*number, *segment, &(first..=last), reached);
            (*number, groups.as_ref().filter(|_| !is_doubtful))
        });
        let rotten = self.claims(false, first..=last, reached);
        let sure: Vec<_> = strays.chain(rotten).chain(marked).collect();
        let mut owners: BTreeMap<u64, BTreeSet<Group>> = BTreeMap::new();
        for (number, groups) in &sure {
            let Some(groups) = groups else { continue };
            owners.entry(*number).or_default().extend(*groups);
        }
        // What looks like a stopped write says whose a batch was only where nothing else can have been that batch.
        // Of several the last was.
        if self.pending.iter().all(|(_, bad)| bad.batch.is_some()) {
            let open = |number: &u64| {
                sure.iter().all(|(other, _)| other != number) || mistake!("wal.remains_name_the_missing")
            };
            for (number, groups) in self.claims(true, first..=last, reached).filter(|(number, _)| open(number)) {
                match groups {
                    Some(groups) => owners.insert(number, groups.clone()),
                    None => owners.remove(&number),
                };
            }
        }
        let which = if first == last { format!("batch {first}") } else { format!("batches {first} to {last}") };
        let sentence = if self.pending.is_empty() {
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
                self.damage(group, sentence.clone());
            }
        } else {
            self.lose(sentence);
        }
    }

    /// The numbers of what did not read back and looks `torn`, or does not, and whose each was if that can be believed.
    fn claims(
        &self,
        torn: bool,
        missing: RangeInclusive<u64>,
        reached: Option<u64>,
    ) -> impl Iterator<Item = (u64, Option<&BTreeSet<Group>>)> {
        self.pending.iter().filter(move |(_, bad)| bad.torn == torn).filter_map(move |(segment, bad)| {
            let (number, groups) = bad.batch.as_ref()?;
            let is_doubtful = self.may_be_taken_again(*number, *segment, &missing, reached);
            Some((*number, groups.as_ref().filter(|_| !is_doubtful || mistake!("wal.remains_name_the_missing"))))
        })
    }

    /// Whether a segment later than this one may have had the same of the `missing` numbers, even if nothing is left of
    /// it but that the log had `reached` it.
    ///
    /// The number of a stopped write is taken again in the next segment. Its remains may rot, or turn up at another
    /// place, and then look like a batch that was durable: whose they say it was must not be believed.
    fn may_be_taken_again(
        &self,
        number: u64,
        segment: u64,
        missing: &RangeInclusive<u64>,
        reached: Option<u64>,
    ) -> bool {
        let may_be_it = |bad: &Bad| bad.batch.as_ref().map_or(!bad.torn, |(other, _)| *other == number);
        let has_rival = self.pending.iter().any(|(later, bad)| *later > segment && may_be_it(bad));
        let was_left = reached > Some(segment) && !mistake!("wal.remains_speak_for_a_lost_segment");
        let went_on = |mark: &Mark| missing.contains(&mark.number) && mark.durable.segment > segment;
        has_rival || was_left || self.marks.iter().flatten().any(went_on)
    }

    /// Whether nothing at all is left, or what is left begins with something that has no number. Any batch may be
    /// missing then, and a mark that is old tells of another one.
    fn numbers_are_guessed(&self) -> bool {
        let has_no_number = |(segment, bad): &(u64, Bad)| {
            bad.batch.is_none() && !(*segment == 1 && mistake!("wal.unreadable_beginning_is_nobodys"))
        };
        self.expected.is_none() && self.pending.first().is_none_or(has_no_number)
    }

    fn lose(&mut self, sentence: String) {
        for group in self.groups.keys().copied().collect::<Vec<_>>() {
            self.damage(group, sentence.clone());
        }
        self.renewed.clear();
        self.lost.get_or_insert(sentence);
    }

    fn damage(&mut self, group: Group, sentence: String) {
        reached!("wal.damage_found");
        if mistake!("wal.damage_not_noted") {
            return;
        }
        self.book.damage(group);
        self.groups.entry(group).or_default();
        self.damaged.entry(group).or_insert(sentence);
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
            // Those behind them may have been read before: they are in older segments.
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
        Record::Note { key, value } if value.is_empty() && !mistake!("wal.removed_note_is_back") => {
            state.notes.remove(key);
        }
        Record::Note { key, value } => {
            state.notes.insert(key.clone(), value.clone());
        }
        Record::Forget => {}
    }
}
