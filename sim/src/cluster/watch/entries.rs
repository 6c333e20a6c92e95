//! Records each Raft group's committed log, and passes new entries to the shadow cells and the oracles.
//!
//! An entry is checked as a list of steps. A step is one batch that one cell applied. A group of one cell has one step
//! per entry; [`shared`] describes the steps of a larger group.

use std::{
    collections::{BTreeSet, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
};

use stakehold_actors::domain::{cell::Cell, command::Command};
use stakehold_raft::{
    CellId,
    meta::{MetaCommand, MetaOr, WithMeta},
    points::Witness,
    replica::{Applied, Batch, Item},
};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{Committed, ReplicaEntry, Watch, last_panic, shared, violation_of};
use crate::{
    books::Entry,
    cluster::{checks::i8_verdicts::funded_across, entry_text, run::i7_replicas::same},
    oracles::{Violation, ensure},
};

/// Entries per group whose results are kept for comparison with other replicas.
const KEPT: usize = 512;

type StoredCommand = MetaOr<MetaCommand, Command>;

/// The committed log of one Raft group.
#[derive(Default)]
pub(super) struct Log {
    /// The index of the first entry. The log of a group that split off continues after the split.
    first: u64,
    entries: Vec<Fingerprint>,
    /// The result of each step of the newest entries.
    results: VecDeque<Vec<Applied<Cell>>>,
}

struct Fingerprint {
    term: u64,
    hash: u64,
    steps_hash: u64,
}

impl Fingerprint {
    fn of(entry: &Witness<'_>, steps: &[Witness<'_>]) -> Self {
        let roll = |hash: u64, step: &Witness<'_>| {
            xxh3_64_with_seed(step.batch.unwrap_or_default(), hash ^ u64::from(step.cell.0))
        };
        Self { term: entry.term, hash: entry.batch.map_or(0, xxh3_64), steps_hash: steps.iter().fold(0, roll) }
    }
}

impl Log {
    pub fn next_index(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    fn push(&mut self, entry: Fingerprint, results: Vec<Applied<Cell>>) {
        self.entries.push(entry);
        self.results.push_back(results);
        if self.results.len() > KEPT {
            self.results.pop_front();
        }
    }

    /// Compares a replica with the first one that applied the entry.
    fn compare(&self, entry: &Witness<'_>, steps: &[Witness<'_>], here: &Fingerprint) -> Result<(), Violation> {
        let Witness { cell, term, index, .. } = *entry;
        let node = entry.replica.node();
        ensure!(index >= self.first, "Raft", "{node} applied entry {index} of {cell}, which precedes its split");
        let place = (index - self.first) as usize;
        let first = &self.entries[place];
        ensure!(
            (first.term, first.hash) == (here.term, here.hash),
            "Raft",
            "{node} applied another entry {index} of {cell} than others before: term {term} and not {}",
            first.term
        );
        ensure!(
            first.steps_hash == here.steps_hash,
            "I7",
            "entry {index} of {cell} has other steps on {node} than on the first that applied it"
        );
        let results = self.results.iter().nth_back(self.entries.len() - 1 - place);
        steps.iter().zip(results.into_iter().flatten()).try_for_each(|(step, did)| has_result(step, did))
    }
}

impl Watch {
    /// A replica has applied an entry of the group `entry.cell`.
    pub(super) fn entry_applied(&self, entry: &Witness<'_>, steps: &[Witness<'_>]) {
        self.applying.borrow_mut().entry = None;
        let Witness { replica, cell, term, index, .. } = *entry;
        let fingerprint = Fingerprint::of(entry, steps);
        let numbers = [u64::from(cell.0), term, index, fingerprint.hash];
        self.note("apply", Some(replica.node()), &numbers, || format!("{cell} {term}.{index}"));
        if let Err(violation) = self.record(entry, steps, fingerprint) {
            self.violated(violation);
        }
    }

    /// A replica applies an entry by which `cells` leave the group `entry.cell`.
    pub(super) fn split_applied(&self, entry: &Witness<'_>, cells: &BTreeSet<CellId>) {
        let Witness { cell: parent, index, .. } = *entry;
        let group = *cells.first().expect("a split has cells");
        let logs = &mut self.committed.borrow_mut().logs;
        if logs.get(&parent).is_some_and(|log| log.next_index() == index) {
            self.note_here("split", &[parent.0.into(), group.0.into(), index], || format!("{cells:?} leave {parent}"));
            logs.insert(group, Log { first: index + 1, ..Log::default() });
            self.groups.borrow_mut().split(cells);
            self.replicas.borrow_mut().split(parent, group, index);
        } else if logs.get(&group).is_none_or(|log| log.first != index + 1) {
            let message =
                format!("entry {index} splits {parent} on {}, and did not on the first replica", entry.replica);
            self.violated(Violation::new("I7", message));
        }
    }

    /// Traces the entry that a replica was applying when it panicked.
    pub(super) fn tell_applying(&self) {
        let Ok(mut applying) = self.applying.try_borrow_mut() else { return };
        let Some(ReplicaEntry { node, cell: group, term, index }) = applying.entry.take() else { return };
        let numbers = |cell: CellId| [u64::from(cell.0), term, index, xxh3_64(&applying.batch)];
        self.note("apply", Some(node), &numbers(group), || format!("{group} {term}.{index}, which does not end"));
        if group == CellId::META || self.committed(group) > index {
            return;
        }
        for (cell, batch) in self.proposed(group, &applying.batch).unwrap_or_default() {
            self.note("entry", Some(node), &numbers(cell), || entry_text::entry(cell, term, index, &batch.items));
        }
    }

    fn is_shared(&self, group: CellId) -> bool {
        self.groups.borrow().is_shared(group)
    }

    /// The batches that the leader put into an entry.
    fn proposed(&self, group: CellId, entry: &[u8]) -> Option<Vec<shared::Step>> {
        if !self.is_shared(group) {
            return Some(vec![(group, decode(entry)?)]);
        }
        let batches: Vec<(CellId, Batch<StoredCommand>)> = postcard::from_bytes(entry).ok()?;
        Some(batches.into_iter().map(|(cell, batch)| (cell, without_meta(batch))).collect())
    }

    fn record(&self, entry: &Witness<'_>, steps: &[Witness<'_>], fingerprint: Fingerprint) -> Result<(), Violation> {
        let Witness { cell: group, term, index, .. } = *entry;
        let committed = &mut *self.committed.borrow_mut();
        let log = committed.logs.entry(group).or_default();
        let (node, next) = (entry.replica.node(), log.next_index());
        if index + 1 >= next {
            let is_leader = committed.leaders.get(&(group, term)) == Some(&node);
            for cell in self.cells_of(group) {
                committed.asked.calls.applied(cell, is_leader, index >= next, self.now_us.get());
            }
        }
        if index < next {
            return log.compare(entry, steps, &fingerprint);
        }
        ensure!(index == next, "Raft", "{node} applied entry {index} of {group}, and no replica applied entry {next}");
        committed.entries += 1;
        let mut results = Vec::new();
        let checked = self.check_new(committed, entry, steps, &mut results);
        // An entry is atomic, so a read must not see the state between two of its steps.
        for cell in steps[..results.len()].iter().map(|step| step.cell).collect::<BTreeSet<_>>() {
            committed.reads.hear(cell, &committed.books);
        }
        committed.logs.entry(group).or_default().push(fingerprint, results);
        checked
    }

    /// Applies and checks the steps of a new entry, up to the first violation.
    fn check_new(
        &self,
        committed: &mut Committed,
        entry: &Witness<'_>,
        steps: &[Witness<'_>],
        results: &mut Vec<Applied<Cell>>,
    ) -> Result<(), Violation> {
        let Witness { cell: group, term, index, .. } = *entry;
        let Some(bytes) = entry.batch else { return Ok(()) };
        if group == CellId::META {
            committed.elected.hear(bytes);
            return Ok(());
        }
        let unreadable = || Violation::new("Raft", format!("entry {index} of {group} is unreadable"));
        let batches = steps.iter().map(|step| Some((step.cell, decode(step.batch?)?)));
        let batches: Vec<_> = batches.collect::<Option<_>>().ok_or_else(unreadable)?;
        let shared = self.is_shared(group).then(|| shared::SharedEntry { cells: self.cells_of(group), group, index });
        if let Some(shared) = &shared {
            shared.check_steps(&self.proposed(group, bytes).ok_or_else(unreadable)?, &batches)?;
        }
        for (step, (cell, batch)) in steps.iter().zip(&batches) {
            self.clocks.borrow().committed(self.now_us.get(), group, (term, index), batch.stamp)?;
            let has_content = !batch.items.is_empty() || !batch.acks.is_empty();
            ensure!(has_content, "L1", "entry {index} of {cell} holds nothing, and cost a quorum a sync");
            let did = self.apply_step(committed, step, batch)?;
            let checked = self.check_step(committed, step, batch, &did);
            results.push(did);
            checked?;
        }
        shared.map_or(Ok(()), |shared| shared.check_drained(&committed.books))
    }

    fn apply_step(
        &self,
        committed: &mut Committed,
        step: &Witness<'_>,
        batch: &Batch<Command>,
    ) -> Result<Applied<Cell>, Violation> {
        let Witness { cell, term, index, .. } = *step;
        let node = Some(step.replica.node());
        // Traced first, in case applying it panics.
        let numbers = [u64::from(cell.0), term, index, step.batch.map_or(0, xxh3_64)];
        self.note("entry", node, &numbers, || entry_text::entry(cell, term, index, &batch.items));
        let did = catch_unwind(AssertUnwindSafe(|| committed.books.apply(cell, batch.clone())))
            .map_err(|_| violation_of(&last_panic().unwrap_or_default()))?;
        let numbers = [u64::from(cell.0), index, did.outcomes.len() as u64, did.effects.len() as u64];
        self.note("did", node, &numbers, || entry_text::did(cell, index, &did));
        has_result(step, &did)?;
        Ok(did)
    }

    fn check_step(
        &self,
        committed: &mut Committed,
        &Witness { cell, term, index, .. }: &Witness<'_>,
        batch: &Batch<Command>,
        did: &Applied<Cell>,
    ) -> Result<(), Violation> {
        let (books, now_us) = (&committed.books, self.now_us.get());
        let bare = |item: &Item<Command>| match item {
            Item::Command(command) => Item::Command(without_actor(command)),
            item => item.clone(),
        };
        let has_acts = batch.items.iter().any(|item| {
            matches!(item, Item::Command(Command::By(_) | Command::Resting { .. } | Command::Tested { .. }))
        });
        let items = has_acts.then(|| Vec::from_iter(batch.items.iter().map(bare)));
        let entry = Entry {
            cell,
            term,
            index,
            stamp: books.replica(cell).stamp(),
            acks: &batch.acks,
            items: items.as_deref().unwrap_or(&batch.items),
            outcomes: &did.outcomes,
            effects: &did.effects,
        };
        committed.elected.check(books.cell(cell).format(), entry.items)?;
        committed.funded_across += funded_across(&entry);
        committed.verdicts.hear(&entry);
        committed.verdicts.note_sealed(books.cell(entry.cell));
        committed.coverage.hear(&entry);
        committed.answers.hear(&entry, books);
        let leader = committed.leaders.get(&(cell, term));
        let full = leader.and_then(|leader| Some((*leader, *self.full.borrow().get(leader)?)));
        let asked = committed.asked.committed(&entry, books, now_us, full);
        let overdue = committed.overdue.committed(&Entry { cell: self.group_of(cell), ..entry }, now_us);
        let interrupted = committed.asked.calls.committed(&entry, books, now_us);
        let verdict = committed
            .oracles
            .entry(books, &entry)
            .and_then(|facts| committed.promises.entry(books, &facts, &batch.items));
        verdict.and(asked).and(if self.clocks.borrow().doubtful { Ok(()) } else { overdue.and(interrupted) })
    }
}

/// Checks that a replica got the same result from a step as the shadow cell.
fn has_result(step: &Witness<'_>, expected: &Applied<Cell>) -> Result<(), Violation> {
    let applied = step.applied.and_then(|applied| applied.downcast_ref::<Applied<WithMeta<Cell>>>());
    same(step.replica.node(), step.cell, step.index, expected, applied.expect("an applied batch has a result"))
}

/// Only the [promises](crate::cluster::checks::promises) ask who gave a command.
fn without_actor(command: &Command) -> Command {
    match command {
        Command::By(act) => act.command.clone(),
        Command::Resting { rest_s, command } => {
            Command::Resting { rest_s: *rest_s, command: without_actor(command).into() }
        }
        Command::Tested { test, command } => {
            Command::Tested { test: test.clone(), command: without_actor(command).into() }
        }
        command => command.clone(),
    }
}

fn decode(batch: &[u8]) -> Option<Batch<Command>> {
    postcard::from_bytes(batch).ok().map(without_meta)
}

fn without_meta(Batch { stamp, origin, acks, items }: Batch<StoredCommand>) -> Batch<Command> {
    let plain = |item| match item {
        Item::Command(MetaOr::Cell(command)) => Item::Command(command),
        Item::Deliver(delivery) => Item::Deliver(delivery),
        // A command of the meta cell changes nothing in another.
        Item::Command(MetaOr::Meta(_)) | Item::Tick => Item::Tick,
    };
    Batch { stamp, origin, acks, items: items.into_iter().map(plain).collect() }
}
