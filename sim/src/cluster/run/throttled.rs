//! CPU throttling, as under a container quota: the node runs for part of every 100 ms and receives nothing in the
//! remainder. This slows the cells that it leads, so it must hand them over unless another fault interferes.

use std::collections::BTreeMap;

use stakehold_raft::NodeId;

use super::Run;
use crate::{cluster::EVEN_PACE, oracles::Violation, plan::Fault};

const PERIOD_US: u64 = 100_000;
/// Of a hundred: with less it must notice. Half of its time may do.
const TOO_LITTLE: u8 = 20;
/// By then it has noticed, and led its last cell.
const NOTICED_US: u64 = 12_000_000;

/// Who gets how much of a hundred, and since when.
#[derive(Debug, Default)]
pub(super) struct Throttled {
    nodes: BTreeMap<NodeId, (u8, u64)>,
    /// Something else was done to the cluster.
    hindered: bool,
}

impl Throttled {
    pub(super) fn is_anybody(&self) -> bool {
        !self.nodes.is_empty()
    }

    pub(super) fn is(&self, id: NodeId) -> bool {
        self.nodes.contains_key(&id)
    }

    /// To be told of every fault.
    pub(super) fn before_fault(&mut self, fault: &Fault) {
        self.hindered |= !matches!(fault, Fault::Throttle { .. });
    }
}

impl Run {
    /// Whether a node has a process that is neither paused nor throttled.
    pub(super) fn runs_at_full_speed(&self, id: NodeId) -> bool {
        self.nodes[&id].life.as_ref().is_some_and(|life| !life.paused) && !self.throttled.is(id)
    }

    pub(super) fn throttle(&mut self, id: NodeId, percent: u8) {
        if percent < 100 {
            self.throttled.nodes.insert(id, (percent, self.now));
        } else if self.throttled.nodes.remove(&id).is_some() {
            self.resume(id);
        }
    }

    pub(super) fn throttle_nobody(&mut self) {
        self.throttled.nodes.clear();
    }

    /// Stops them, and has them go on.
    pub(super) fn tend_throttled(&mut self) {
        for (id, (percent, _)) in self.throttled.nodes.clone() {
            if self.now % PERIOD_US < u64::from(percent) * PERIOD_US / 100 {
                self.resume(id);
            } else {
                self.pause(id);
            }
        }
    }

    pub(super) fn look_at_throttled(&self) {
        let mut starved = self.throttled.nodes.iter().filter(|(_, (percent, _))| *percent <= TOO_LITTLE);
        let (Some((id, (percent, since))), None) = (starved.next(), starved.next()) else { return };
        // That is just what a node notices, by timers that are right.
        let seems_enough = *percent == TOO_LITTLE && self.nodes[id].pace != EVEN_PACE;
        if seems_enough
            || self.throttled.hindered
            || self.is_one_node()
            || self.is_elastic()
            || self.setup.seldom > 0
            || self.now < since + self.setup.tuning.stretched(NOTICED_US)
        {
            return;
        }
        if let Some(cell) = self.nodes[id].leads().first() {
            let ms = (self.now - since) / 1_000;
            let message = format!("{id} has had too little time for {ms} ms, and it still leads {cell}");
            self.watch.violated(Violation::new("L1", message));
        }
    }
}
