//! Tracks replicas that are halted, being rebuilt, or waiting for a snapshot from a slow disk.
//!
//! They count towards no quorum for as long as that lasts, and their node may report not ready. The
//! [`service`](super::service) checks still apply to all other nodes, and to that node if it reports ready.

use std::{collections::BTreeSet, time::Duration};

use stakehold_raft::{CellId, NodeId, host::Role};

use super::Run;

/// What was committed so long ago, a node that says that it can serve does not deny, in virtual microseconds.
const KNOWN_US: u64 = 3_000_000;

pub(super) type Stragglers = BTreeSet<(NodeId, CellId)>;

impl Run {
    pub(super) fn slow_reads(&mut self, id: NodeId, read_ms: u64) {
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.kernel().is_some()) else { return };
        let read = Duration::from_millis(read_ms);
        node.disk.delay_reads((read, read));
        node.slow_read_us = node.slow_read_us.max(read_ms * 1_000);
    }

    pub(super) fn anybody_reads_slowly(&self) -> bool {
        self.nodes.values().any(|node| node.slow_read_us > 0)
    }

    /// Where all disks are whole and quick, whoever comes back has caught up before anything is asked of him.
    pub(super) fn stragglers(&self) -> Stragglers {
        let mut stragglers = self.watch.halted();
        for (cell, replicas) in self.placement.iter().filter(|_| self.damaged || self.anybody_reads_slowly()) {
            let status = |id: &NodeId| Some((*id, self.nodes[id].kernel()?.host.replica(*cell)?.status()));
            let replicas: Vec<_> = replicas.iter().filter_map(status).collect();
            let Some((_, best)) = replicas.iter().max_by_key(|(_, status)| status.committed) else { continue };
            for (id, its) in &replicas {
                // While it takes the place of an earlier incarnation there are two sets of voters, and it is in one.
                let votes =
                    [best, its].iter().all(|by| by.voters.iter().filter(|voter| voter.node() == *id).eq([&its.id]));
                if !votes || its.role == Role::Stopped || its.last_log < best.snapshot {
                    stragglers.insert((*id, *cell));
                }
            }
        }
        stragglers
    }

    /// A node that has to serve passes off nothing old as new: neither tokens nor books.
    pub(super) fn look_at_stragglers(&mut self, stragglers: &Stragglers) {
        let known = self.now.saturating_sub(self.setup.tuning.stretched(KNOWN_US));
        for &(id, cell) in stragglers.iter().filter(|(id, _)| self.clients.service.has_to_serve(*id, self.now)) {
            if cell == CellId::META {
                self.compare_tokens_of(id, Some(known));
            } else {
                self.watch.books(|books| self.feeds.ask_anew((id, cell), (self.now, known), books));
            }
        }
    }

    /// Those of their nodes that say that they cannot serve yet.
    pub(super) fn not_ready(&self, stragglers: &Stragglers) -> BTreeSet<NodeId> {
        let mut nodes: BTreeSet<NodeId> = stragglers.iter().map(|(id, _)| *id).collect();
        nodes.retain(|id| {
            let _inside = self.nodes[id].enter();
            self.nodes[id].kernel().is_some_and(|kernel| kernel.exchange.ready().is_err())
        });
        nodes
    }
}
