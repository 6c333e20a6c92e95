//! Replays the groups' logs on a base, and stops at a consistent cut.
//!
//! Timestamps alone do not give such a cut, because clocks differ. Neither do an audit's markers, because
//! acknowledgements travel outside the streams. The rule is therefore causal. A group's next entry is applied if
//!
//! 1. its stamp is at most the time to restore,
//! 2. the senders have already produced every message that it delivers, and
//! 3. the receivers have already taken in every message that it acknowledges.
//!
//! When no group can advance, each message is in its sender's outbox or has been received.

use std::{
    collections::{BTreeMap, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
};

use super::{
    BackupError, Catalog, Cut,
    envelope::damaged,
    objects::{Entry, LogObject, base_name, log_name},
};
use crate::{
    cell_set::{CellSet, entry::Batches},
    consensus::panic_message,
    ids::CellId,
    machine::{Machine, Stamp},
    replica::{Item, Outcome, Replica},
};

/// A command that was committed after the cut.
#[derive(Debug)]
pub struct Executed<M: Machine> {
    pub cell: CellId,
    pub stamp: Stamp,
    pub command: M::Command,
    /// `None` if the command depends on entries that the backup lacks.
    pub verdict: Option<M::Verdict>,
}

pub(super) type Observer<'a, M> = &'a mut dyn FnMut(Executed<M>);

pub(super) struct Replay<M: Machine> {
    base: u64,
    groups: BTreeMap<CellId, CellSet<M>>,
    group_of: BTreeMap<CellId, CellId>,
    /// By group. A group that is about to split off has its queue before its cells.
    queues: BTreeMap<CellId, Queue>,
    /// By group, the state to compare with when the replay passes its index.
    expected: BTreeMap<CellId, Expected>,
}

#[derive(Default)]
struct Queue {
    /// The index through which entries have been queued or are in the base.
    through: u64,
    entries: VecDeque<Queued>,
}

struct Queued {
    object: u64,
    index: u64,
    entry: Entry,
}

/// The digests of a group's cells in a later base.
pub(super) struct Expected {
    pub base: u64,
    pub index: u64,
    pub digests: BTreeMap<CellId, [u8; 32]>,
}

impl<M: Machine> Replay<M> {
    pub async fn load(catalog: &Catalog, base: u64, make: &impl Fn(CellId) -> M) -> Result<Self, BackupError> {
        let (groups, group_of, queues, expected) = Default::default();
        let mut replay = Self { base, groups, group_of, queues, expected };
        for (group, snapshot) in &catalog.bases[&base].groups {
            let mut replicas = Vec::new();
            for cell in snapshot.cells.keys() {
                replicas.push(catalog.load(base, *group, *cell, make(*cell)).await?);
            }
            replay.add_group(*group, CellSet::continuing(replicas, snapshot.is_shared));
            replay.queues.insert(*group, Queue { through: snapshot.index, ..Queue::default() });
        }
        Ok(replay)
    }

    fn add_group(&mut self, group: CellId, cells: CellSet<M>) {
        self.group_of.extend(cells.iter().map(|replica| (replica.id(), group)));
        self.groups.insert(group, cells);
    }

    /// Queues the entries of the next log object.
    pub fn push(&mut self, number: u64, object: LogObject) -> Result<(), BackupError> {
        for (group, chunk) in object.chunks {
            let queue = self.queues.get_mut(&group).filter(|queue| chunk.after <= queue.through);
            let queue = queue.ok_or_else(|| damaged(&log_name(number), format!("it skips entries of {group}")))?;
            let mut offspring = Vec::new();
            for (index, entry) in chunk.entries.into_iter().filter(|(index, _)| *index > queue.through) {
                if let Entry::Split { cells, .. } = &entry {
                    offspring.extend(cells.first().map(|group| (*group, Queue { through: index, ..Queue::default() })));
                }
                queue.entries.push_back(Queued { object: number, index, entry });
            }
            queue.through = queue.through.max(chunk.last.index);
            self.queues.extend(offspring);
        }
        Ok(())
    }

    /// Applies queued entries with stamps up to `until`, as far as the rule allows.
    pub fn advance(&mut self, until: Stamp, mut observer: Option<Observer<'_, M>>) -> Result<(), BackupError> {
        loop {
            let mut has_advanced = false;
            for group in self.groups.keys().copied().collect::<Vec<_>>() {
                while self.step(group, until, &mut observer)? {
                    has_advanced = true;
                }
            }
            if !has_advanced {
                return Ok(());
            }
        }
    }

    /// Applies the group's next entry if the rule allows it, and returns whether it did.
    fn step(
        &mut self,
        group: CellId,
        until: Stamp,
        observer: &mut Option<Observer<'_, M>>,
    ) -> Result<bool, BackupError> {
        let queue = &self.queues[&group];
        let applied = queue.entries.front().map_or(queue.through, |next| next.index - 1);
        if self.expected.get(&group).is_some_and(|expected| expected.index <= applied) {
            self.compare(group)?;
        }
        let Some(next) = self.queues[&group].entries.front() else { return Ok(false) };
        let (object, index) = (next.object, next.index);
        let failed = |why: String| damaged(&log_name(object), format!("entry {index} of {group} fails: {why}"));
        match next.entry.clone() {
            Entry::Split { cells, .. } => {
                let departed = self.groups.get_mut(&group).expect("it was listed").remove(&cells);
                let offspring = departed.first().map(Replica::id).ok_or_else(|| failed("it has no cells".into()))?;
                self.add_group(offspring, CellSet::new(departed));
            }
            Entry::Batches(bytes) => {
                let batches = self.groups[&group].decode(&bytes).map_err(failed)?;
                if !self.allows(&batches, until) {
                    return Ok(false);
                }
                let cells = self.groups.get_mut(&group).expect("it was listed");
                let steps = catch_unwind(AssertUnwindSafe(|| cells.apply(batches, |_| {})));
                let steps = steps.map_err(|panic| failed(panic_message(panic)))?;
                if let Some(observer) = observer {
                    let outcomes = steps.into_iter().flat_map(|(_, applied)| applied.outcomes);
                    report(cells.decode(&bytes).map_err(failed)?, outcomes, observer);
                }
            }
        }
        self.queues.get_mut(&group).expect("it was read above").entries.pop_front();
        Ok(true)
    }

    /// The rule of this module.
    fn allows(&self, batches: &Batches<M::Command>, until: Stamp) -> bool {
        let replica = |cell| self.group_of.get(&cell).map(|group| self.groups[group].get(cell));
        batches.iter().all(|(cell, batch)| {
            let is_produced = |item: &Item<M::Command>| match item {
                Item::Deliver(delivery) => replica(delivery.from).is_some_and(|sender| {
                    sender.last_sent(*cell) + 1 >= delivery.first + delivery.messages.len() as u64
                }),
                Item::Command(_) | Item::Tick => true,
            };
            let has_taken_in = |by, through| replica(by).is_some_and(|to| to.acknowledgement(*cell).through >= through);
            batch.stamp <= until
                && batch.items.iter().all(is_produced)
                && batch.acks.iter().all(|ack| has_taken_in(ack.by, ack.through))
        })
    }

    /// Reports the commands of the entries that are still queued.
    pub fn report_unapplied(&self, observer: Observer<'_, M>) {
        for (group, cells) in &self.groups {
            for queued in &self.queues[group].entries {
                if let Entry::Batches(bytes) = &queued.entry {
                    report(cells.decode(bytes).unwrap_or_default(), std::iter::empty(), observer);
                }
            }
        }
    }

    pub fn expect(&mut self, group: CellId, expected: Expected) {
        self.expected.insert(group, expected);
    }

    fn compare(&mut self, group: CellId) -> Result<(), BackupError> {
        let Expected { base, digests, .. } = self.expected.remove(&group).expect("it was looked up");
        if self.groups[&group].iter().map(|replica| (replica.id(), replica.digest())).eq(digests) {
            return Ok(());
        }
        let why = format!("its snapshot of {group} differs from `{}` with the log applied", base_name(self.base));
        Err(damaged(&base_name(base), why))
    }

    /// Fails if the replay has not reached a state that it [expects](Self::expect).
    pub fn check_compared(&self) -> Result<(), BackupError> {
        self.expected.iter().next().map_or(Ok(()), |(group, expected)| {
            Err(damaged(&base_name(expected.base), format!("the log does not lead to its snapshot of {group}")))
        })
    }

    /// Drops the closed volumes from memory. The cells can then no longer be written to a node.
    pub fn forget_volumes(&mut self) {
        for cells in self.groups.values_mut() {
            let closed =
                |replica: &Replica<M>| Vec::from_iter(replica.histories().iter().map(|h| (replica.id(), h.closed())));
            for (cell, before) in cells.iter().flat_map(closed).collect::<Vec<_>>() {
                cells.saved_history(cell, before);
            }
        }
    }

    /// A copy of the cells as they are.
    pub fn copy_cut(&self) -> Result<Cut<M>, BackupError> {
        let copy = |replica: &Replica<M>| replica.restore(&replica.freeze().snapshot().collect::<Vec<_>>().concat());
        let replicas = self.groups.values().flat_map(CellSet::iter).map(copy).collect::<Result<Vec<_>, _>>();
        replicas.and_then(Cut::new).map_err(|why| inconsistent(self.base, why))
    }

    pub fn into_cut(self) -> Result<Cut<M>, BackupError> {
        Cut::new(self.groups.into_values().flat_map(CellSet::into_replicas)).map_err(|why| inconsistent(self.base, why))
    }
}

pub(super) fn inconsistent(base: u64, why: String) -> BackupError {
    BackupError::Inconsistent { object: base_name(base), why }
}

/// `outcomes` has one for each item, and may go on with those of deliveries within the group.
fn report<M: Machine>(
    batches: Batches<M::Command>,
    mut outcomes: impl Iterator<Item = Outcome<M>>,
    to: Observer<'_, M>,
) {
    for (cell, batch) in batches {
        for item in batch.items {
            let verdict = if let Some(Outcome::Verdict(verdict)) = outcomes.next() { Some(verdict) } else { None };
            if let Item::Command(command) = item {
                to(Executed { cell, stamp: batch.stamp, command, verdict });
            }
        }
    }
}
