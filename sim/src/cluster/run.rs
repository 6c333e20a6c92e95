//! The driver, which advances virtual time in windows as long as the shortest latency between nodes.
//!
//! In each window it delivers the frames that are due, runs every node to the window's end on the node's own clock, and
//! schedules the frames sent. No node can observe the future, and the plan alone determines the run.
//!
//! - Each window: `arrivals`, `faults`, `sampling`.
//! - Elastic clusters: `members`, `operator`, `aimed`. Backups: `shipper`, `recover_group`. Payments: `payers`. Staff: `acts`.
//! - Faults with their own checks: `archives`, `backups`, `decay`, `drain`, `encryption`, `majority_loss`,
//!   `missing_files`, `only_replica`, `throttled`, `versions`.
//! - Checks on live nodes: `allowed_exits`, `elections`, `followers`, `i7_replicas`, `isolation`, `learners`,
//!   `service`, `stragglers`, `subscribers`, `token_theft`, `tokens`.
//! - After the last fault: `l1_rest`, `journals`, `statuses`, `l1_work`.
//! - Display: `dashboard`, `state`, [`entity`].

mod acts;
mod aimed;
mod allowed_exits;
mod archives;
mod arrivals;
mod backups;
mod dashboard;
mod decay;
mod drain;
mod elections;
mod encryption;
pub mod entity;
mod faults;
mod followers;
pub(super) mod i7_replicas;
mod isolation;
mod journals;
mod l1_rest;
mod l1_work;
mod learners;
mod majority_loss;
mod members;
mod missing_files;
mod only_replica;
mod operator;
mod payers;
mod recover_group;
mod sampling;
mod service;
mod settings;
mod shipper;
mod state;
mod statuses;
mod stragglers;
mod subscribers;
mod throttled;
mod token_theft;
mod tokens;
mod versions;

use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    time::Duration,
};

use stakehold_actors::shell::{Limits, kernel::Record};
use stakehold_raft::{CellId, Cells, HostConfig, NodeId, disk::Faults, placement::Placement};
use xxhash_rust::xxh3::xxh3_64;

use self::{
    drain::Leaving, elections::Elections, followers::Stalls, isolation::Founded, l1_work::Work, learners::Voting,
    majority_loss::Ruin, service::Standing, throttled::Throttled, tokens::Tokens, versions::Programs,
};
use super::{
    checks::feeds::Feeds,
    clients::{Clients, Counts},
    defaults,
    node::{End, SimNode},
    seam::EVEN_PACE,
    watch::{Seen, Watch, violation_of},
    wires::Wires,
};
use crate::{
    books::CONGESTED_AT,
    oracles::Violation,
    plan::{Fault, Plan, Setup, Step, Tuning},
    rng,
    trace::{Event, Trace},
};

/// Of the operator's token.
const TOKEN_HASH: [u8; 32] = [0x5a; 32];
/// A window is at least this long: timers count in milliseconds.
const WINDOW_US: u64 = 1_000;
/// How often leaders are looked at.
const LOOK_US: u64 = 10_000;
const REST_LOOK_US: u64 = 100_000;
/// How often somebody begins to follow markets.
const FOLLOW_US: u64 = 200_000;
/// How often the trace is told how much money is between cells.
const MONEY_US: u64 = 100_000;
/// How often it is looked at who has to serve, and who hears nobody.
const SERVICE_US: u64 = 100_000;
/// How often it is looked at who lacks what his leader has.
const BEHIND_US: u64 = 250_000;
/// How often those who have to serve are asked whether they can.
const READY_US: u64 = 1_000_000;
/// After it ended itself, or failed to start, a node is started again by whoever watches over it.
const RESTART_US: u64 = 500_000;

/// Every node's [`HostConfig::snapshot_stall`].
const SNAPSHOT_STALL: Duration = Duration::from_secs(2);

/// What became of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub violation: Option<Violation>,
    /// Virtual microseconds when it ended.
    pub at: u64,
    pub events: u64,
    /// The hash of the whole trace.
    pub digest: u64,
    pub seen: Seen,
    pub counts: Counts,
    pub accepted: u64,
    /// Faults that were injected.
    pub faults: u64,
    /// Lives of nodes.
    pub lives: u64,
    /// Wallets and markets of which it cannot be decided whether an order of the calls explains what clients saw.
    pub undecided: usize,
    /// Cells that lost most of their replicas at once, and refused from then on.
    pub ruined: usize,
}

pub struct Run {
    setup: Setup,
    steps: std::iter::Peekable<std::vec::IntoIter<Step>>,
    watch: Rc<Watch>,
    nodes: BTreeMap<NodeId, SimNode>,
    /// `None` if the members are fixed.
    members: Option<members::Members>,
    operator: operator::Operator,
    /// `None` if the plan has no backup.
    shipping: Option<shipper::Shipping>,
    aimed: aimed::Aimed,
    acts: acts::Acts,
    /// `None` if the plan has no payments.
    payers: Option<payers::Payers>,
    wires: Wires,
    clients: Clients,
    /// Until then nothing gets in the way of what is under way, in virtual microseconds.
    calm_until: u64,
    /// Nodes that clients cannot reach.
    cut_off: BTreeSet<NodeId>,
    /// When nodes that ended by themselves are started again.
    restarts: BTreeMap<NodeId, u64>,
    feeds: Feeds,
    /// Up to which entry, in which of its lives, a replica was compared with what its log makes.
    compared: BTreeMap<(NodeId, CellId), (u64, u64)>,
    /// Who led what last, in which term, and whether it still did when it was last looked at.
    leading: BTreeMap<(NodeId, CellId), (u64, bool)>,
    /// Nodes whose log could not be written, and since when that is seen.
    failing: BTreeMap<NodeId, u64>,
    /// Of every node, but for its program and its tuning.
    config: HostConfig,
    /// Nodes that start with other timers than the setup's.
    retuned: BTreeMap<NodeId, Tuning>,
    now: u64,
    faults: u64,
    /// Nodes through which everything was audited at the end.
    audited: BTreeSet<NodeId>,
    /// The topology's version when the first of them was asked.
    audited_topology: Option<u64>,
    programs: Programs,
    leaving: Leaving,
    throttled: Throttled,
    tokens: Tokens,
    theft: token_theft::Theft,
    resting: bool,
    /// By then all must be at rest, in virtual microseconds.
    rest_until: u64,
    work: Work,
    journal_check: Option<journals::JournalCheck>,
    undecided: usize,
    ruin: Ruin,
    /// The voters of each cell, the preferred leader first.
    placement: Placement,
    standing: Standing,
    elections: Elections,
    stalls: Stalls,
    founded: Founded,
    voting: Voting,
    /// Some disk has lost something that was synced.
    damaged: bool,
    rotten: archives::Rotten,
    /// Some volume has decayed on all of its replicas but one.
    last_copies: bool,
    /// What has rotted on the only node's disk and was not put back, the oldest first.
    flips: Vec<only_replica::Flip>,
    decayed: decay::Decayed,
    unmounted: missing_files::Unmounted,
    harms: BTreeMap<NodeId, allowed_exits::Harms>,
    backups: backups::Backups,
}

impl std::fmt::Debug for Run {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Run").field("now", &self.now).finish_non_exhaustive()
    }
}

/// Runs a plan to its end, or to the first violation.
pub fn run(plan: &Plan, trace: Trace) -> Outcome {
    let mut run = Run::new(plan, trace);
    while !run.step() {}
    run.finish()
}

/// Runs a plan as [`run`] does; everything that happened too.
pub fn kept(plan: &Plan) -> (Outcome, Vec<Event>) {
    let mut run = Run::new(plan, Trace::kept());
    while !run.step() {}
    run.finish_kept()
}

impl Run {
    /// # Panics
    /// If the plan names a mutant and this is not the [overlay build](crate::overlay).
    pub fn new(plan: &Plan, trace: Trace) -> Self {
        let setup = plan.setup.clone();
        let cells = Cells::new(setup.cells).expect("the plan was checked");
        let watch = Watch::attach(cells, &setup, trace);
        let drift = u64::from(setup.drift);
        watch.asked(|asked| (asked.delays.drift, asked.delays.applied_late) = (drift, setup.seldom > 0));
        watch.asked(|asked| asked.journal_keep_ms = setup.tuning.journal.and_then(|journal| journal.keep_ms));
        let ids: Vec<NodeId> = (1..=setup.nodes).map(NodeId).collect();
        let founders = &ids[..setup.founders.unwrap_or(setup.nodes).into()];
        let config = HostConfig {
            extra: vec![CellId::META],
            groups: setup.groups,
            oldest_format: stakehold_actors::domain::past::format::OLDEST_SERVED,
            congested_at: CONGESTED_AT,
            snapshot_stall: SNAPSHOT_STALL,
            // Oracles take the placement from here, and that depends on how many replicas there are.
            ..setup.tuning.applied_to(HostConfig::new(cells, founders.iter().copied()))
        };
        let mut run = Self {
            steps: plan.steps.clone().into_iter().peekable(),
            nodes: founders.iter().map(|id| (*id, new_node(&setup, *id))).collect(),
            members: setup.founders.map(|_| members::Members::new(plan, config.topology())),
            operator: operator::Operator::default(),
            shipping: setup.backup.then(|| shipper::Shipping::new(setup.choices, setup.sealed)),
            aimed: aimed::Aimed::default(),
            acts: acts::Acts::default(),
            payers: setup.payments.then(|| payers::Payers::new(setup.choices)),
            wires: Wires::new(setup.net, setup.choices, ids.iter().copied()),
            clients: Clients::new(plan),
            calm_until: plan.calm_until(),
            cut_off: BTreeSet::new(),
            restarts: BTreeMap::new(),
            feeds: Feeds::default(),
            compared: BTreeMap::new(),
            leading: BTreeMap::new(),
            now: 0,
            faults: 0,
            audited: BTreeSet::new(),
            audited_topology: None,
            undecided: 0,
            ruin: Ruin::default(),
            failing: BTreeMap::new(),
            programs: Programs::new(ids.iter().copied(), setup.knows),
            leaving: Leaving::default(),
            throttled: Throttled::default(),
            tokens: Tokens::new(&setup),
            theft: token_theft::Theft::default(),
            resting: false,
            rest_until: 0,
            work: Work::default(),
            journal_check: None,
            placement: config.placement(),
            standing: Standing::default(),
            elections: Elections::default(),
            stalls: Stalls::new(),
            founded: Founded::default(),
            voting: Voting::default(),
            damaged: false,
            rotten: BTreeMap::new(),
            last_copies: false,
            flips: Vec::new(),
            decayed: BTreeMap::new(),
            unmounted: BTreeMap::new(),
            harms: BTreeMap::new(),
            backups: BTreeMap::new(),
            config,
            retuned: BTreeMap::new(),
            setup,
            watch,
        };
        for (_, fault) in plan.faults().filter(|(at, fault)| *at == 0 && matches!(fault, Fault::Retune { .. })) {
            run.fault(fault);
        }
        for id in founders {
            run.start(*id);
        }
        run
    }

    pub fn now(&self) -> u64 {
        self.now
    }

    /// When faults stop, in virtual microseconds.
    pub fn until(&self) -> u64 {
        self.setup.until_ms * 1_000
    }

    /// One window. True when the run is over.
    pub fn step(&mut self) -> bool {
        let now = self.now;
        self.watch.now_us.set(now);
        self.plan_steps();
        self.aim_faults();
        self.tend_restarts();
        self.tend_throttled();
        let due: Vec<NodeId> = self.restarts.iter().filter(|(_, at)| **at <= now).map(|(id, _)| *id).collect();
        for id in due {
            self.restarts.remove(&id);
            self.start(id);
        }
        for change in self.wires.tend(now) {
            self.changed(&change);
        }
        self.deliver();
        self.ask();
        let to = now + self.window();
        for id in (1..=self.setup.nodes).map(NodeId) {
            self.run_node(id, to);
        }
        self.watch.enter(None, 0);
        let look = |every: u64| now / every != to / every;
        self.now = to;
        self.watch.now_us.set(to);
        if look(LOOK_US) {
            self.follow_topology();
            self.tend_shipper();
            self.tend_acts();
            self.look_at_leaders();
            self.look_at_formats();
            self.look_at_ruins();
            self.look_at_newcomers();
        }
        if look(SERVICE_US) {
            self.tend_operator();
            self.look_at_service();
            self.look_at_who_is_alone();
            self.look_at_throttled();
            self.look_at_histories();
            self.tend_tokens();
            self.tend_theft();
            self.tend_payers();
        }
        if look(READY_US) {
            self.look_at_readiness();
            self.look_at_scrubs();
        }
        if look(BEHIND_US) {
            self.look_at_followers();
        }
        if look(FOLLOW_US) {
            self.look_at_subscribers();
            self.follow();
        }
        if look(MONEY_US) {
            self.tell_money();
        }
        let compare_us = self.compare_us();
        if look(compare_us) {
            self.compare_replicas(Some(now / compare_us));
        }
        if self.watch.violation().is_some() {
            return true;
        }
        if !self.resting && to >= self.until() {
            self.rest();
        }
        self.resting && look(REST_LOOK_US) && self.rested()
    }

    /// What became of it.
    pub fn finish(mut self) -> Outcome {
        let lives = self.nodes.values().map(|node| node.lives).sum();
        for node in self.nodes.values_mut() {
            node.end();
        }
        let (seen, accepted) = self.seen();
        let outcome = {
            let mut trace = self.watch.trace();
            // Whoever asked for the file looks whether it is whole.
            let _ = trace.flush();
            Outcome {
                violation: self.watch.violation(),
                at: self.now,
                events: trace.count(),
                digest: trace.digest(),
                seen,
                counts: self.clients.counts,
                accepted,
                faults: self.faults,
                lives,
                undecided: self.undecided,
                ruined: self.ruin.cells(),
            }
        };
        Watch::detach();
        outcome
    }

    /// What became of it, and every event that was kept and not taken yet.
    pub(crate) fn finish_kept(self) -> (Outcome, Vec<Event>) {
        let watch = self.watch.clone();
        let outcome = self.finish();
        let events = watch.trace().take_kept();
        (outcome, events)
    }

    /// Who looks at this run.
    pub fn watch(&self) -> &Rc<Watch> {
        &self.watch
    }

    /// As long as nothing can arrive meanwhile.
    fn window(&self) -> u64 {
        (self.setup.net.least_us / WINDOW_US * WINDOW_US).clamp(WINDOW_US, 10 * WINDOW_US)
    }

    // -- nodes --

    fn start(&mut self, id: NodeId) {
        let (record, ballot) = (self.record(), self.ballot());
        let node = self.nodes.get_mut(&id).expect("a node of the plan");
        if node.life.is_some() {
            return;
        }
        let limits = Limits { ballot, ..defaults::limits(&self.setup) };
        let usual = usual(&self.setup);
        node.set_disk(self.now, Faults { capacity: node.capacity, ..usual.clone() }, &usual);
        (node.disk_fails, node.heard, node.slow_read_us) = (false, false, 0);
        self.watch.note("start", Some(id), &[node.lives + 1], String::new);
        self.moved();
        let up = self.nodes.iter().filter(|(_, node)| node.life.is_some()).map(|(id, _)| *id);
        let tuning = self.retuned.get(&id).unwrap_or(&self.setup.tuning);
        let keys = encryption::keys_of(&self.setup, id, self.nodes[&id].lives);
        let config = tuning.applied_to(HostConfig { format: self.programs.start(id, up), keys, ..self.config.clone() });
        let node = self.nodes.get_mut(&id).expect("a node of the plan");
        let topology = self.members.as_ref().map(|members| members.first_topology(id));
        node.start_tuned(self.now, self.setup.choices, (self.setup.tuning.journal, topology), config, limits, record);
    }

    /// What the cluster is founded with.
    fn record(&self) -> Record {
        let members = (1..=self.founders()).map(|n| (NodeId(n), String::new())).collect();
        let operator_token_hash = hex::encode(TOKEN_HASH);
        Record { operator_token_hash, cluster: "simulated".into(), members }
    }

    fn end(&mut self, id: NodeId, power: bool) {
        let node = self.nodes.get_mut(&id).expect("a node of the plan");
        if node.life.is_none() {
            return;
        }
        self.watch.died(id, &node.leads());
        if power {
            node.disk.crash(rng::of(self.setup.choices, &[0xC4A5, u64::from(id.0), node.lives]));
        } else {
            node.disk.kill();
        }
        self.watch.note("end", Some(id), &[u64::from(power)], String::new);
        self.watch.enter(Some(id), 0);
        node.end();
        self.watch.enter(None, 0);
        self.undo_decay(id);
        self.feeds.end(id);
        self.wires.left(self.now, id);
        if !power {
            self.clients.lost(self.now, id);
        }
    }

    fn run_node(&mut self, id: NodeId, to: u64) {
        // Where few effects or changes are kept, a node misses some of its own.
        let calm = self.work_until().is_some() && !self.setup.is_narrow();
        let Some(node) = self.nodes.get_mut(&id) else { return };
        let Some(life) = node.life.as_mut().filter(|life| !life.paused) else { return };
        if life.skip(to) {
            return;
        }
        life.plug().set_dead(self.wires.without_pulse(id));
        let was_up = life.kernel().is_some();
        self.watch.enter(Some(id), life.clock_ms());
        let end = node.run(to);
        if let Some(life) = &node.life {
            for sent in life.plug().take_sent() {
                let hash = xxh3_64(&sent.frame);
                let numbers = [u64::from(sent.to.0), sent.class as u64, sent.frame.len() as u64, hash];
                self.watch.note_here("send", &numbers, || format!("to {} {:?}", sent.to, sent.class));
                self.wires.send(to, id, sent.to, sent.class, sent.frame);
            }
            for answer in life.take_answers() {
                self.clients.answered(answer, &self.watch);
            }
            for (market, event) in life.take_fed() {
                let heard = match event {
                    Some(event) => self.watch.books(|books| self.feeds.hear((id, market), &event, calm, books)),
                    None => {
                        self.watch.note_here("feed-ended", &[market.0], || market.to_string());
                        self.feeds.note_sent_away((id, market), to)
                    }
                };
                if let Err(violation) = heard {
                    self.watch.violated(violation);
                }
            }
            if !was_up && life.kernel().is_some() {
                (node.log_harmed, node.silent_since) = (false, to);
                self.watch.note_here("up", &[], String::new);
                self.unmounted.remove(&id);
                // It has got over all that a start finds.
                self.harms.remove(&id);
                self.look_at_only_replica(id);
                for change in self.wires.joined(to, id) {
                    self.changed(&change);
                }
            }
        }
        if let Some(end) = end {
            self.ended(id, end);
        }
    }

    fn ended(&mut self, id: NodeId, end: End) {
        self.watch.note("ended", Some(id), &[], || format!("{end:?}"));
        if let End::Panic(message) = &end {
            self.watch.violated(violation_of(message));
        }
        if let End::Drained(led) = &end {
            self.has_left(id, led);
        }
        self.moved();
        self.look_at_reading(id, &end);
        let mounted = self.mount(id, &end);
        if !mounted {
            self.look_at_start(id, &end);
        }
        self.end(id, false);
        // What the sentence says to do is done.
        match &end {
            _ if mounted => {}
            End::NoStart(reason) if self.is_one_node() && reason.contains("restore it") => self.restore(id),
            End::NoStart(reason) if reason.contains("let it rejoin") => self.empty(id),
            _ => {}
        }
        self.restarts.insert(id, self.now + RESTART_US);
    }
}

fn new_node(setup: &Setup, id: NodeId) -> SimNode {
    let (drift, choice) = (u64::from(setup.drift), |what: u64| rng::of(setup.choices, &[what, u64::from(id.0)]));
    SimNode::new(id, choice(0xD15C), EVEN_PACE - drift + choice(0xD21F) % (2 * drift + 1))
}

fn usual(setup: &Setup) -> Faults {
    let us = |(least, most): (u64, u64)| (Duration::from_micros(least), Duration::from_micros(most));
    let [read_delay, write_delay, sync_delay] = [setup.disk.read_us, setup.disk.write_us, setup.disk.sync_us].map(us);
    Faults { read_delay, write_delay, sync_delay, ..Faults::default() }
}
