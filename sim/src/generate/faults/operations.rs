//! Schedules membership operations throughout the run.
//!
//! The generator assumes that each operation succeeds, so that most of them make sense. The cluster may refuse any.

use stakehold_raft::topology::{NodeRole, SettingsChange, Survive};

use super::{Kind, QUIET_MS};
use crate::{
    generate::profile::Profile,
    plan::{Fault, Operation, Step, What},
    rng::Rng,
};

/// The shortest that the cluster accepts.
const ABSENT_AFTER_MS: u64 = 5_000;

struct Schedule<'a> {
    profile: &'a Profile,
    rng: &'a mut Rng,
    steps: Vec<Step>,
    has_zones: bool,
    /// The members that are not leaving.
    storage: Vec<u16>,
    edges: Vec<u16>,
    last_id: u16,
}

pub fn steps(profile: &Profile, rng: &mut Rng) -> Vec<Step> {
    let Some(founders) = profile.founders else { return Vec::new() };
    let (has_zones, storage) = (rng.percent(40), (1..=founders).collect());
    let mut schedule =
        Schedule { profile, rng, steps: Vec::new(), has_zones, storage, edges: Vec::new(), last_id: founders };
    let mut ms = profile.tuning.stretched(QUIET_MS);
    for node in (1..=founders).filter(|_| has_zones) {
        schedule.operate(ms, Operation::Zone { node, zone: zone(node) });
    }
    let first_ms = ms;
    while ms < profile.until_ms {
        schedule.add_operation(ms);
        ms += schedule.up_to(3_000);
    }
    if first_ms < profile.until_ms && schedule.rng.percent(60) {
        let ms = first_ms + schedule.rng.below((profile.until_ms - first_ms).div_ceil(2));
        schedule.operate(ms, Operation::Rebalance);
    }
    schedule.steps
}

/// Consecutive nodes are in different regions, of which there are three.
fn zone(node: u16) -> String {
    format!("r{}/z{}", node % 3, node % 6)
}

impl Schedule<'_> {
    fn up_to(&mut self, ms: u64) -> u64 {
        self.profile.tuning.stretched(1 + self.rng.below(ms))
    }

    fn at(&mut self, ms: u64, fault: Fault) {
        self.steps.push(Step { at: ms * 1_000, what: What::Fault(fault) });
    }

    fn operate(&mut self, ms: u64, operation: Operation) {
        self.at(ms, Fault::Operate(operation));
    }

    fn configure(&mut self, ms: u64, settings: SettingsChange) {
        self.operate(ms, Operation::Configure(settings));
    }

    /// Keeps the cluster at three to five storage nodes, for as long as there are unused nodes.
    fn add_operation(&mut self, ms: u64) {
        let (node, size) = (*self.rng.pick(&self.storage), self.storage.len());
        let can_join = self.last_id < self.profile.nodes;
        let unchanged = SettingsChange::default();
        if self.profile.recovery && size >= 3 && self.rng.percent(25) {
            let is_rebuild = self.rng.percent(80);
            for node in self.storage.clone() {
                self.operate(ms, if is_rebuild { Operation::Rebuild { node } } else { Operation::Rotate { node } });
            }
            return;
        }
        match self.rng.below(if can_join && size < 3 { 9 } else { 22 }) {
            0..=6 if can_join && size < 5 => self.join(ms, NodeRole::Storage, None),
            7..=8 if can_join => self.replace(ms, node),
            9 if can_join => self.join(ms, NodeRole::Edge, None),
            10..=11 => {
                let later = ms + self.up_to(5_000);
                self.operate(ms, Operation::Drain { node });
                self.operate(later, Operation::Undrain { node });
            }
            12..=13 => {
                let replicas = Some(*self.rng.pick(&[1, 3, 3, 5, 5][usize::from(self.profile.recovery)..]));
                self.configure(ms, SettingsChange { replicas, ..unchanged });
            }
            14 => {
                let back = ms + ABSENT_AFTER_MS + self.up_to(8_000);
                self.configure(ms, SettingsChange { absent_after_ms: Some(ABSENT_AFTER_MS), ..unchanged });
                self.at(ms, Fault::Kill { node });
                self.at(back, Fault::Start { node });
            }
            15 if self.has_zones => {
                let survive = self.rng.percent(50).then_some(Survive::Region);
                let primary_region = Some(format!("r{}", self.rng.below(3)));
                self.configure(ms, SettingsChange { survive, primary_region, ..unchanged });
            }
            16 if self.has_zones => {
                let zone = zone(self.rng.below(6) as u16);
                self.operate(ms, Operation::Zone { node, zone });
            }
            17..=18 if self.may_wipe() => self.at(ms, Fault::NewDisk { node }),
            _ => self.decommission(ms),
        }
    }

    /// Other losses can stay hidden for long, so that nothing tells whether the cluster can spare a second disk.
    fn may_wipe(&self) -> bool {
        let faults = &self.profile.faults;
        faults.contains(&Kind::Wipe) && faults.iter().all(|kind| *kind == Kind::Wipe || !kind.destroys())
    }

    fn join(&mut self, ms: u64, role: NodeRole, replaces: Option<u16>) {
        self.last_id += 1;
        match role {
            NodeRole::Storage => self.storage.push(self.last_id),
            NodeRole::Edge => self.edges.push(self.last_id),
        }
        let zone = if self.has_zones { zone(replaces.unwrap_or(self.last_id)) } else { String::new() };
        self.operate(ms, Operation::Join { role, zone, replaces });
    }

    /// Some of the replaced nodes have died.
    fn replace(&mut self, ms: u64, old: u16) {
        if self.storage.len() >= 3 && self.rng.percent(40) {
            self.at(ms, Fault::PowerLoss { node: old });
        }
        self.storage.retain(|node| *node != old);
        self.join(ms, NodeRole::Storage, Some(old));
    }

    /// Some are taken back, and the last three storage nodes are usually not allowed to leave.
    fn decommission(&mut self, ms: u64) {
        let is_useful = self.storage.len() > 3 || !self.edges.is_empty();
        if !is_useful && self.last_id < self.profile.nodes && self.rng.percent(80) {
            return self.join(ms, NodeRole::Storage, None);
        }
        let node = *self.rng.pick(&[&self.storage[..], &self.edges].concat());
        self.operate(ms, Operation::Decommission { node });
        if self.rng.percent(25) {
            let later = ms + self.up_to(2_000);
            self.operate(later, Operation::Undrain { node });
        } else if self.storage.len() > 3 || self.edges.contains(&node) {
            self.storage.retain(|other| *other != node);
            self.edges.retain(|other| *other != node);
        }
    }
}
