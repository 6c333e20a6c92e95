//! Checks that a draining node hands over its leaderships unless another fault interferes, so that clients need not
//! wait for an election.

use std::collections::BTreeMap;

use stakehold_raft::{CellId, NodeId};

use super::Run;
use crate::{cluster::node::SimNode, oracles::Violation, plan::Fault};

/// So long nothing may have happened to any node.
const QUIET_US: u64 = 3_000_000;

/// Nodes that drain, and what had happened before.
#[derive(Debug, Default)]
pub(super) struct Leaving {
    /// Something was done to the cluster that gets in the way, perhaps for good.
    hindered: bool,
    /// When a node last began, ended or was asked to leave.
    moved: u64,
    /// How many faults there were when a node was asked to leave, if nothing was in its way then.
    since: BTreeMap<NodeId, u64>,
}

impl Leaving {
    pub(super) fn moved(&self) -> u64 {
        self.moved
    }
}

impl Run {
    /// To be told of every fault before it is carried out.
    pub(super) fn before_fault(&mut self, fault: &Fault) {
        if !fault.is_an_excuse() {
            return;
        }
        self.throttled.before_fault(fault);
        self.excuse_elections(fault);
        match *fault {
            Fault::Drain { node } => {
                let quiet = self.now >= self.leaving.moved + self.setup.tuning.stretched(QUIET_US);
                self.leaving.since.remove(&NodeId(node));
                if quiet && self.unhindered() && !self.is_one_node() {
                    self.leaving.since.insert(NodeId(node), self.faults);
                }
            }
            // Nobody notices before the node starts again. In an upgrade it comes right before each drain.
            Fault::Install { .. } | Fault::Retune { .. } => return,
            Fault::Start { .. } => {}
            _ => self.leaving.hindered = true,
        }
        self.moved();
    }

    /// A node has begun, ended, or is about to.
    pub(super) fn moved(&mut self) {
        self.leaving.moved = self.now;
        self.clients.service.is_disturbed();
    }

    /// A node has drained, and leads `led` all the same.
    pub(super) fn has_left(&mut self, id: NodeId, led: &[CellId]) {
        let faults = self.leaving.since.remove(&id);
        let unhindered = faults == Some(self.faults) && self.unhindered();
        if let Some(cell) = led.first().filter(|_| unhindered) {
            let message = format!("{id} has drained, with nothing in its way, and it still led {cell}");
            self.watch.violated(Violation::new("L1", message));
        }
    }

    /// The node that drains, if nothing has got in its way.
    pub(super) fn drains_unhindered(&self) -> Option<NodeId> {
        let (id, _) = self.leaving.since.iter().find(|(_, faults)| **faults == self.faults)?;
        self.unhindered().then_some(*id)
    }

    /// Every node runs and votes everywhere, and no frame is late.
    fn unhindered(&self) -> bool {
        let runs = |node: &SimNode| node.kernel().is_some_and(|kernel| kernel.host.notices().is_empty());
        !self.leaving.hindered
            && !self.is_elastic()
            && self.setup.seldom == 0
            && !self.setup.net.has_late_frames()
            && self.nodes.values().all(runs)
    }
}
