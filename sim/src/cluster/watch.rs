//! Observes a run from outside the nodes. It records the trace and the marks, and passes each applied entry to the
//! shadow cells and their oracles.
//!
//! The observer is thread-local, so a thread can have only one run at a time.

mod clocks;
mod entries;
mod groups;
mod hooks;
pub(super) mod settings;
mod shared;

use std::{
    cell::{Cell as StdCell, RefCell},
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    sync::Once,
};

use stakehold_actors::{
    api::{AuditView, Request},
    domain::types::MarketId,
};
use stakehold_raft::{CellId, Cells, NodeId, machine::Stamp, points};
use tokio::runtime::TaskMeta;
use xxhash_rust::xxh3::xxh3_64;

use self::{clocks::Clocks, entries::Log, groups::Groups};
use super::{
    checks::{
        answers::Answers,
        durability::Memory,
        i8_reads::Reads,
        i8_verdicts::Verdicts,
        overdue::Overdue,
        promises::Promises,
        replicas::Replicas,
        requests::{Asked, commands_of, once},
    },
    coverage::Coverage,
    node::tuned_cell,
};
use crate::{
    books::Books,
    oracles::{Oracles, Violation},
    overlay,
    plan::Setup,
    table::Table,
    trace::Trace,
};

thread_local! {
    static WATCH: RefCell<Option<Rc<Watch>>> = const { RefCell::new(None) };
    static SPINNING: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
    static POLLS: StdCell<u64> = const { StdCell::new(0) };
    static LAST_PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Runs `f` with the watch of this thread, if there is one.
pub fn with<R>(f: impl FnOnce(&Watch) -> R) -> Option<R> {
    let watch = WATCH.try_with(|watch| watch.borrow().clone()).ok().flatten();
    watch.map(|watch| f(&watch))
}

/// Tasks that a node may poll in one window: more is a task that wakes itself without end, and
/// virtual time stands still.
const POLLS_MAX: u64 = 2_000_000;

/// A node begins a window.
pub(crate) fn window() {
    POLLS.set(0);
}

/// Whether the node has run any task in this window.
pub(crate) fn has_polled() -> bool {
    POLLS.get() > 0
}

/// A node is about to poll a task.
///
/// # Panics
/// When it has polled too many in this window.
pub(crate) fn poll(task: &TaskMeta<'_>) {
    let polls = POLLS.get() + 1;
    POLLS.set(polls);
    if polls > POLLS_MAX - 100 {
        let name = format!("{}:{}", in_its_crate(task.spawned_at().file()), task.spawned_at().line());
        SPINNING.with_borrow_mut(|spinning| spinning.insert(name));
    }
    assert!(
        polls < POLLS_MAX,
        "tasks wake each other without end, and time stands still; they were spawned at {:?}",
        SPINNING.take()
    );
}

/// The message of the last panic on this thread.
pub(crate) fn last_panic() -> Option<String> {
    LAST_PANIC.take()
}

pub struct Watch {
    /// Virtual microseconds: the beginning of the window that is being run.
    pub now_us: StdCell<u64>,
    pub node: StdCell<Option<NodeId>>,
    groups: RefCell<Groups>,
    is_elastic: bool,
    replicas: RefCell<Replicas>,
    clock_ms: StdCell<u64>,
    clocks: RefCell<Clocks>,
    mistake: Option<String>,
    miniature: bool,
    /// Chance, in thousandths, that what happens seldom happens.
    seldom: StdCell<u32>,
    has_spells: bool,
    choices: u64,
    asked: RefCell<Table<(NodeId, &'static str), u64>>,
    marks: RefCell<Table<&'static str, u64>>,
    trace: RefCell<Trace>,
    violations: RefCell<Vec<Violation>>,
    memory: RefCell<Memory>,
    /// Nodes whose log finds no room, and since when, in virtual microseconds.
    full: RefCell<BTreeMap<NodeId, u64>>,
    /// When a node's log has last found none.
    last_full: RefCell<BTreeMap<NodeId, u64>>,
    /// Replicas that the plan halts at their next entry, and whether they have met that in their node's present life.
    halting: RefCell<BTreeMap<(NodeId, CellId), bool>>,
    /// When a node last found no room for what it asked again, in virtual microseconds.
    shed: RefCell<BTreeMap<NodeId, u64>>,
    /// Nodes that were ever sent a snapshot by a peer.
    sent_snapshots: RefCell<BTreeSet<NodeId>>,
    /// The stages of moves and splits that nodes have reached since these were last taken.
    stages: RefCell<Vec<(NodeId, &'static str)>>,
    /// When a cell has last refused something for want of room.
    refused_us: StdCell<u64>,
    /// The entry that a replica is applying: if that panics, this is why.
    applying: RefCell<Applying>,
    committed: RefCell<Committed>,
    nonces: crate::sealing::Nonces,
}

/// An entry that is being applied, if there is one.
#[derive(Default)]
struct Applying {
    entry: Option<ReplicaEntry>,
    batch: Vec<u8>,
}

/// Where an entry is, and on which node.
struct ReplicaEntry {
    node: NodeId,
    cell: CellId,
    term: u64,
    index: u64,
}

struct Committed {
    /// By Raft group.
    logs: BTreeMap<CellId, Log>,
    books: Books,
    oracles: Oracles,
    promises: Promises,
    verdicts: Verdicts,
    reads: Reads,
    asked: Asked,
    overdue: Overdue,
    answers: Answers,
    coverage: Coverage,
    elected: settings::Elected,
    /// The first leader that was seen in each term.
    leaders: BTreeMap<(CellId, u64), NodeId>,
    entries: u64,
    funded_across: u64,
}

/// What a run did, in numbers.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    pub entries: u64,
    pub funded_across: u64,
    pub marks: BTreeMap<&'static str, u64>,
    /// How often a leader died in each step of the money protocol: see [`super::coverage`].
    pub kills: BTreeMap<String, u64>,
    /// The different interleavings of the steps of instructions, as hashes.
    pub interleavings: BTreeSet<u64>,
    /// The pairs of features that have [met](super::meetings).
    pub pairs: BTreeSet<String>,
}

impl std::fmt::Debug for Watch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watch").field("now_us", &self.now_us).finish_non_exhaustive()
    }
}

impl Watch {
    /// Attaches a watch to this thread.
    pub fn attach(cells: Cells, setup: &Setup, trace: Trace) -> Rc<Self> {
        overlay::assert_available(setup.mistake.as_deref());
        hear_panics();
        let watch = Rc::new(Self {
            now_us: StdCell::new(0),
            node: StdCell::new(None),
            groups: RefCell::new(Groups::new(setup.grouping())),
            is_elastic: setup.founders.is_some(),
            replicas: RefCell::default(),
            clock_ms: StdCell::new(0),
            clocks: RefCell::default(),
            mistake: setup.mistake.clone(),
            miniature: setup.tuning.miniature,
            seldom: StdCell::new(setup.seldom),
            has_spells: setup.aimed > 0,
            choices: setup.choices,
            asked: RefCell::default(),
            marks: RefCell::default(),
            trace: RefCell::new(trace),
            violations: RefCell::default(),
            memory: RefCell::default(),
            full: RefCell::default(),
            last_full: RefCell::default(),
            halting: RefCell::default(),
            shed: RefCell::default(),
            sent_snapshots: RefCell::default(),
            stages: RefCell::default(),
            refused_us: StdCell::default(),
            applying: RefCell::default(),
            nonces: Default::default(),
            committed: RefCell::new(Committed {
                logs: BTreeMap::new(),
                books: Books::new(cells, |id| tuned_cell(id, cells, setup.tuning.journal)),
                oracles: Oracles::new(cells),
                promises: Promises::default(),
                verdicts: Verdicts::default(),
                reads: Reads::default(),
                asked: Asked::default(),
                overdue: Overdue::default(),
                answers: Answers::default(),
                coverage: Coverage::default(),
                leaders: BTreeMap::new(),
                entries: 0,
                funded_across: 0,
                elected: settings::Elected::default(),
            }),
        });
        WATCH.set(Some(watch.clone()));
        LAST_PANIC.set(None);
        points::attach(watch.clone());
        watch
    }

    pub(crate) fn detach() {
        points::detach();
        WATCH.set(None);
    }

    /// From now on `node` is what runs; `clock_ms` is what its clock says.
    pub fn enter(&self, node: Option<NodeId>, clock_ms: u64) {
        self.node.set(node);
        self.clock_ms.set(clock_ms);
    }

    pub fn note(&self, kind: &'static str, node: Option<NodeId>, numbers: &[u64], text: impl FnOnce() -> String) {
        self.trace.borrow_mut().note(self.now_us.get(), node, kind, numbers, text);
    }

    /// Something of the node that is being run.
    pub(crate) fn note_here(&self, kind: &'static str, numbers: &[u64], text: impl FnOnce() -> String) {
        self.note(kind, self.node.get(), numbers, text);
    }

    pub fn trace(&self) -> std::cell::RefMut<'_, Trace> {
        self.trace.borrow_mut()
    }

    /// Counts a mark that no node reaches itself.
    pub(super) fn mark(&self, name: &'static str) {
        *self.marks.borrow_mut().entry(name).or_default() += 1;
    }

    pub(crate) fn violated(&self, violation: Violation) {
        self.note("violation", self.node.get(), &[xxh3_64(violation.message.as_bytes())], || violation.to_string());
        self.violations.borrow_mut().push(violation);
    }

    pub fn violation(&self) -> Option<Violation> {
        self.violations.borrow().first().cloned()
    }

    pub fn seen(&self) -> Seen {
        let committed = self.committed.borrow();
        Seen {
            entries: committed.entries,
            funded_across: committed.funded_across,
            marks: self.marks.borrow().clone().into_iter().collect(),
            kills: committed.coverage.kills(),
            interleavings: committed.coverage.interleavings(),
            pairs: committed.promises.meetings.pairs(),
        }
    }

    /// Looks into the committed books.
    pub fn books<R>(&self, look: impl FnOnce(&Books) -> R) -> R {
        look(&self.committed.borrow().books)
    }

    pub fn reads<R>(&self, f: impl FnOnce(&mut Reads, &Books) -> R) -> R {
        let Committed { reads, books, .. } = &mut *self.committed.borrow_mut();
        f(reads, books)
    }

    pub fn asked<R>(&self, f: impl FnOnce(&mut Asked) -> R) -> R {
        f(&mut self.committed.borrow_mut().asked)
    }

    /// A market that was settled before `stamp`, and not again since, and can still be corrected.
    pub(crate) fn not_final(&self, stamp: Stamp) -> Option<MarketId> {
        let Committed { asked, books, .. } = &*self.committed.borrow();
        asked.not_final(books, stamp)
    }

    pub fn overdue(&self, f: impl FnOnce(&mut Overdue)) {
        f(&mut self.committed.borrow_mut().overdue);
    }

    pub fn answers<R>(&self, f: impl FnOnce(&mut Answers, &Books) -> R) -> R {
        let Committed { answers, books, .. } = &mut *self.committed.borrow_mut();
        f(answers, books)
    }

    /// An audit has told a client this.
    pub fn audited(&self, audit: &AuditView) {
        let told = self.committed.borrow().oracles.audited(audit);
        if let Err(violation) = told {
            self.violated(violation);
        }
    }

    pub fn verdicts<R>(&self, look: impl FnOnce(&Verdicts) -> R) -> R {
        look(&self.committed.borrow().verdicts)
    }

    /// The number of entries that any replica of the cell's group has applied.
    pub fn committed(&self, cell: CellId) -> u64 {
        self.committed.borrow().logs.get(&self.group_of(cell)).map_or(0, Log::next_index)
    }

    /// The cell's Raft group after all committed splits.
    pub(crate) fn group_of(&self, cell: CellId) -> CellId {
        self.groups.borrow().group_of(cell)
    }

    fn cells_of(&self, group: CellId) -> Vec<CellId> {
        self.groups.borrow().cells_of(group)
    }

    pub fn replicas(&self) -> std::cell::Ref<'_, Replicas> {
        self.replicas.borrow()
    }

    /// Whether a node has found no room, since then, for what it asked again; or a cell for something that may have been
    /// a part of this request, which must not be asked again.
    pub(crate) fn has_shed(&self, node: NodeId, since_us: u64, request: &Request) -> bool {
        let again = self.shed.borrow().get(&node).is_some_and(|last| *last >= since_us);
        again || (self.refused_us.get() >= since_us && once(request) && commands_of(request).len() > 1)
    }

    pub(super) fn take_stages(&self) -> Vec<(NodeId, &'static str)> {
        self.stages.take()
    }

    /// Whether a peer has ever sent this node a snapshot.
    pub(crate) fn was_sent_a_snapshot(&self, node: NodeId) -> bool {
        self.sent_snapshots.borrow().contains(&node)
    }

    /// Everything that must hold when nothing is under way.
    pub fn at_rest(&self) {
        let Committed { oracles, promises, books, .. } = &mut *self.committed.borrow_mut();
        if let Err(violation) = oracles.at_rest(books).and_then(|()| promises.at_rest(books)) {
            self.violated(violation);
        }
    }

    /// Faults are over: what happens seldom does not happen any more.
    pub(crate) fn faults_end(&self) {
        self.halting.borrow_mut().retain(|_, halted| *halted);
        self.seldom.set(0);
    }

    /// A node's clock is set; so many are wrong now, and so many were, of so many nodes.
    pub(crate) fn clocks_changed(&self, now_us: u64, wrong: usize, were: usize, nodes: usize) {
        self.clocks.borrow_mut().changed(now_us, wrong, were, nodes);
    }

    /// What was synced on a node's disk is no longer sure to be there.
    pub(crate) fn disk_damaged(&self, node: NodeId) {
        self.memory.borrow_mut().damaged(node);
    }

    /// What replicas have said is on their disks.
    pub fn memory(&self) -> std::cell::RefMut<'_, Memory> {
        self.memory.borrow_mut()
    }

    /// Since when the node's log finds no room, in virtual microseconds.
    pub(crate) fn full_since(&self, node: NodeId) -> Option<u64> {
        self.full.borrow().get(&node).copied()
    }

    /// Whether this is when some node's log has last found none.
    pub(crate) fn was_last_full(&self, is_then: impl Fn(u64) -> bool) -> bool {
        self.last_full.borrow().values().any(|at| is_then(*at))
    }

    /// The node's replica of the cell's group is to halt at its next entry.
    pub fn halt(&self, node: NodeId, cell: CellId) {
        self.halting.borrow_mut().entry((node, self.group_of(cell))).or_default();
    }

    /// Every cell of the replicas that have halted, until their nodes end.
    pub fn halted(&self) -> BTreeSet<(NodeId, CellId)> {
        let halting = self.halting.borrow();
        let halted = halting.iter().filter(|(_, halted)| **halted);
        halted.flat_map(|(&(node, group), _)| self.cells_of(group).into_iter().map(move |cell| (node, cell))).collect()
    }

    /// A node that leads these cells is about to die.
    pub(crate) fn died(&self, node: NodeId, leads: &[CellId]) {
        self.full.borrow_mut().remove(&node);
        self.replicas.borrow_mut().stopped(node);
        self.halting.borrow_mut().retain(|(of, _), halted| *of != node || !*halted);
        let Committed { coverage, books, .. } = &mut *self.committed.borrow_mut();
        coverage.died(books, leads);
    }

    /// A node says that it leads a cell in a term.
    pub fn leads(&self, cell: CellId, term: u64, node: NodeId) {
        let first = *self.committed.borrow_mut().leaders.entry((cell, term)).or_insert_with(|| {
            self.note("lead", Some(node), &[u64::from(cell.0), term], || format!("{cell} in term {term}"));
            node
        });
        if first != node {
            self.violated(Violation::new("Raft", format!("{first} and {node} both lead {cell} in term {term}")));
        }
    }
}

/// A panic as a violation: the code's own assertions begin with the invariant they guard.
pub(crate) fn violation_of(message: &str) -> Violation {
    Violation::of_panic(&message.to_owned())
}

/// A source file's path on every machine: those of other people's crates lie somewhere else on each.
fn in_its_crate(file: &str) -> &str {
    let crates = if file.starts_with('/') { file.rfind("/src/") } else { None };
    crates.and_then(|src| file[..src].rfind('/')).map_or(file, |above| &file[above + 1..])
}

/// Panics on a thread that has a watch are kept, not printed.
fn hear_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            // Outside of any node it is the simulator itself that is wrong.
            let watched = with(|watch| {
                if watch.node.get().is_none() {
                    before(info);
                }
                let message = info.payload_as_str().unwrap_or("a panic without a message");
                let place = info.location().map(|at| format!(" ({}:{})", at.file(), at.line())).unwrap_or_default();
                LAST_PANIC.set(Some(format!("{message}{place}")));
                // The books may be what panics: then they are borrowed, and the violation is made there.
                if watch.committed.try_borrow().is_ok() {
                    watch.tell_applying();
                    watch.violated(violation_of(&format!("{message}{place}")));
                }
            });
            if watched.is_none() {
                before(info);
            }
        }));
    });
}
