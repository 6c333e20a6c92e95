//! Injects the plan's faults into the cluster.

use std::{sync::atomic::Ordering, time::Duration};

use stakehold_raft::{
    CellId, NodeId,
    disk::{Faults, MemDisk},
};

use super::{Run, only_replica::Flip, usual};
use crate::{
    cluster::node::{End, Life},
    disk::damage,
    plan::{Fault, Tuning, What},
    rng,
};

/// How long a node that leaves may take, in milliseconds.
const DRAIN_MS: u64 = 2_000;
/// The last bytes of a log, which are its last batch or two.
const LOG_END: usize = 4_096;

impl Run {
    /// Carries out those that are due.
    pub(super) fn plan_steps(&mut self) {
        while let Some(step) = self.steps.next_if(|step| step.at <= self.now) {
            if let What::Act(act) = step.what {
                self.acts.add(act);
            } else if let What::Fault(fault) = step.what
                && !self.resting
            {
                self.faults += 1;
                self.before_fault(&fault);
                self.watch.note("fault", None, &[], || format!("{fault:?}"));
                if self.admit_fault(&fault) {
                    self.fault(&fault);
                } else {
                    self.watch.note("skipped", None, &[], || format!("{fault:?}"));
                }
            }
        }
    }

    /// Injects a fault that follows from the run, and is not a step of the plan.
    pub(super) fn inject(&mut self, fault: &Fault) {
        self.faults += 1;
        self.before_fault(fault);
        self.watch.note("fault", None, &[], || format!("{fault:?}"));
        self.fault(fault);
    }

    pub(super) fn fault(&mut self, fault: &Fault) {
        let now = self.now;
        match *fault {
            Fault::Kill { node } => self.end(NodeId(node), false),
            Fault::PowerLoss { node } => self.end(NodeId(node), true),
            Fault::PowerLossOfAll => {
                for id in self.nodes.keys().copied().collect::<Vec<_>>() {
                    self.end(id, true);
                }
            }
            Fault::Start { node } => self.start(NodeId(node)),
            Fault::Pause { node } => self.pause(NodeId(node)),
            Fault::Suspend { node } => {
                self.pause(NodeId(node));
                if let Some(life) = self.life(node) {
                    life.suspended = true;
                }
            }
            Fault::Resume { node } => self.resume(NodeId(node)),
            Fault::Throttle { node, percent } => self.throttle(NodeId(node), percent),
            Fault::Halt { node, cell } => self.watch.halt(NodeId(node), CellId(cell)),
            Fault::Drain { node } => {
                let limit = Duration::from_millis(self.setup.tuning.stretched(DRAIN_MS));
                if let Some(life) = self.life(node) {
                    life.leaves |= life.drain(limit);
                }
            }
            Fault::Retune { node, heartbeat_ms, election_ms } => {
                self.retuned.insert(NodeId(node), Tuning { heartbeat_ms, election_ms, ..self.setup.tuning });
            }
            Fault::Install { node, format } => self.programs.install(NodeId(node), format),
            Fault::Cut { from, to } => self.wires.cut(now, NodeId(from), NodeId(to)),
            Fault::Heal { from, to } => self.wires.heal(now, NodeId(from), NodeId(to)),
            Fault::HealAll => self.wires.heal_all(now),
            Fault::Reset { a, b } => {
                let (a, b) = (NodeId(a.min(b)), NodeId(a.max(b)));
                if let Some(change) = self.wires.reset(now, a, b) {
                    self.changed(&change);
                }
            }
            Fault::ResetBulk { a, b } => {
                let (a, b) = (NodeId(a.min(b)), NodeId(a.max(b)));
                if let Some(change) = self.wires.reset_bulk(now, a, b) {
                    self.changed(&change);
                }
            }
            Fault::Slow { a, b, more_ms } => self.wires.slow(NodeId(a), NodeId(b), more_ms * 1_000),
            Fault::CutClients { node } => {
                self.cut_off.insert(NodeId(node));
            }
            Fault::HealClients { node } => {
                self.cut_off.remove(&NodeId(node));
            }
            Fault::Clock { node, ahead_ms } => {
                let were = self.wrong_clocks();
                if let Some(node) = self.nodes.get(&NodeId(node)) {
                    node.ahead_ms.store(ahead_ms, Ordering::Relaxed);
                }
                self.watch.clocks_changed(self.now, self.wrong_clocks(), were, self.nodes.len());
                self.excuse_lone_voter();
            }
            Fault::FailWrite { node, after } => self.disk(node, |faults| faults.fail_write = Some(after)),
            Fault::FailSync { node, after } => self.disk(node, |faults| faults.fail_sync = Some(after)),
            Fault::FailRead { node, after } => self.disk(node, |faults| faults.fail_read = Some(after)),
            Fault::Misdirect { node, after } => {
                self.harmed(NodeId(node), true);
                self.disk(node, |faults| faults.misdirect = Some(after));
            }
            Fault::SlowDisk { node, sync_ms } => {
                let sync = Duration::from_millis(sync_ms);
                self.disk(node, |faults| faults.sync_delay = (sync, sync * 2));
            }
            Fault::SlowReads { node, read_ms } => self.slow_reads(NodeId(node), read_ms),
            Fault::FullDisk { node, room } => {
                if let Some(node) = self.nodes.get_mut(&NodeId(node)) {
                    let (capacity, usual) = (Some(node.disk.used() + room), usual(&self.setup));
                    node.set_disk(now, Faults { capacity, ..usual.clone() }, &usual);
                }
            }
            Fault::HealDisk { node } => self.disk(node, |_| ()),
            Fault::Rot { node, snapshot, place } => self.rot(NodeId(node), snapshot, place),
            Fault::Decay { node, snapshots, place, cached } => self.decay(NodeId(node), snapshots, place, cached),
            Fault::DecayHistories { node, place } => self.decay_histories(NodeId(node), place, |id| id.0 == node),
            Fault::DecayOtherHistories { node, place } => self.decay_histories(NodeId(node), place, |id| id.0 != node),
            Fault::Unmount { node, snapshots } => self.unmount(NodeId(node), snapshots),
            Fault::LoseFiles { node, place } => self.lose_files(NodeId(node), place),
            Fault::BackUp { node } => self.back_up(NodeId(node)),
            Fault::RollBack { node } => self.roll_back(NodeId(node)),
            Fault::Wipe { node } => self.wipe(NodeId(node)),
            Fault::NewDisk { node } => {
                if self.is_elastic() || self.can_spare(NodeId(node)) {
                    self.wipe(NodeId(node));
                }
            }
            Fault::Operate(ref operation) => self.operate(operation),
        }
    }

    pub(super) fn wrong_clocks(&self) -> usize {
        self.nodes.values().filter(|node| !node.has_the_time()).count()
    }

    fn life(&mut self, node: u16) -> Option<&mut Life> {
        self.nodes.get_mut(&NodeId(node))?.life.as_mut()
    }

    pub(super) fn pause(&mut self, id: NodeId) {
        if let Some(life) = self.life(id.0).filter(|life| !life.paused) {
            life.paused = true;
            self.wires.pause(self.now, id);
        }
    }

    /// A node goes on, and finds what has come meanwhile: from its peers, and from clients who still wait.
    pub(super) fn resume(&mut self, id: NodeId) {
        let now = self.now;
        let life = self.nodes.get_mut(&id).and_then(|node| node.life.as_mut()).filter(|life| life.paused);
        let Some(unread) = life.map(|life| std::mem::take(&mut life.unread)) else { return };
        for flight in self.wires.resume(now, id) {
            self.arrive(flight);
        }
        for ask in unread {
            if self.clients.waits_for(ask.attempt) {
                self.call(&ask);
            }
        }
        let node = self.nodes.get_mut(&id).expect("it lives");
        node.silent_since = now;
        let Some(life) = &mut node.life else { return };
        self.watch.enter(Some(id), life.clock_ms_at(now));
        if let Err(message) = life.resume(now) {
            self.ended(id, End::Panic(message));
        }
    }

    pub(super) fn disk(&mut self, node: u16, change: impl FnOnce(&mut Faults)) {
        let mut faults = usual(&self.setup);
        change(&mut faults);
        if let Some(node) = self.nodes.get_mut(&NodeId(node)) {
            let Faults { fail_write, fail_sync, fail_read, misdirect, .. } = faults;
            node.disk_fails |= [fail_write, fail_sync, fail_read, misdirect].iter().any(Option::is_some);
            node.set_disk(self.now, faults, &usual(&self.setup));
        }
    }

    /// What was synced on the node's disk, and not in its log alone, is no longer sure to be there.
    pub(super) fn harmed(&mut self, id: NodeId, snapshots: bool) {
        self.watch.disk_damaged(id);
        self.damaged = true;
        self.founded.remove(&id);
        if let Some(node) = self.nodes.get_mut(&id) {
            node.disk_harmed |= snapshots;
            node.log_harmed = true;
        }
    }

    /// A few bits change in something that was written: in the log, or in a snapshot and in a volume of a history.
    fn rot(&mut self, id: NodeId, snapshot: bool, place: u64) {
        let dirs: &[&str] = match snapshot {
            // A node starts without a volume, and could get it from nobody.
            true if self.is_one_node() => &["snapshots/"],
            true => &["snapshots/", "archive/"],
            false => &["wal/"],
        };
        dirs.iter().for_each(|dir| self.rot_in(dir, id, place));
    }

    /// Where, `place` decides.
    fn rot_in(&mut self, dir: &str, id: NodeId, place: u64) {
        let Some(node) = self.nodes.get(&id).filter(|node| node.life.is_none()) else { return };
        let names: Vec<String> = node.disk.names().into_iter().filter(|name| name.starts_with(dir)).collect();
        if names.is_empty() {
            return;
        }
        // Behind its end a file may have room that nothing was written to yet.
        let contents = |name: &String| {
            let mut contents = node.disk.contents(name).unwrap_or_default();
            contents.truncate(contents.iter().rposition(|byte| *byte != 0).map_or(1, |last| last + 1));
            contents
        };
        // The end of the log is where rot and a write that was stopped look most alike.
        let newest = names.iter().rfind(|name| name.ends_with(".wal") && contents(name).len() > 1);
        let (name, within) = match newest.filter(|_| (place >> 12).is_multiple_of(4)) {
            Some(newest) => (newest, LOG_END),
            None => (&names[place as usize % names.len()], usize::MAX),
        };
        let contents = contents(name);
        let written = contents.len();
        if written == 0 || self.harms.entry(id).or_default().would_hide_harm_to(name) {
            return;
        }
        let from = written.saturating_sub(within);
        let set = |at: usize| (at..written).chain(0..at).find(|at| contents[*at] != 0);
        for n in 0..1 + (place >> 4) % 8 {
            let at = if n == 0 { place } else { rng::of(place, &[n]) } >> 16;
            if let Some(at) = set(from + at as usize % (written - from)) {
                let mut bit = ((place >> 8) % 8) as u8;
                if dir == "wal/" {
                    bit = damage::bit_to_flip(&contents, at, bit);
                }
                node.disk.flip(name, at, 1 << bit);
                if self.is_one_node()
                    && let Some(now) = node.disk.contents(name)
                {
                    self.flips.push(Flip { file: name.clone(), at, mask: 1 << bit, rotten: now[at] });
                }
                self.watch.note("rot", Some(id), &[at as u64], || name.clone());
            }
        }
        self.harms.entry(id).or_default().note(&node.disk, name);
        self.harmed(id, dir != "wal/");
    }

    fn wipe(&mut self, id: NodeId) {
        self.end(id, true);
        self.empty(id);
        self.start(id);
    }

    /// The node's disk is replaced by an empty one.
    pub(super) fn empty(&mut self, id: NodeId) {
        let node = self.nodes.get_mut(&id).expect("a node of the plan");
        let seed = rng::of(self.setup.choices, &[0x317E, u64::from(id.0), node.lives]);
        node.disk = MemDisk::new(seed);
        node.capacity = None;
        (node.member, node.disk_harmed, node.log_harmed) = (true, false, false);
        self.unmounted.remove(&id);
        self.harms.remove(&id);
        self.watch.disk_damaged(id);
        self.damaged = true;
        self.founded.remove(&id);
        self.emptied(id);
    }
}
