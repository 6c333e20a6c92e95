//! Tracks which replicas exist and which of them vote, and checks that no voter is deleted.
//!
//! The voters come from committed entries, so the check relies neither on the topology nor on any node's own view.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::{CellId, NodeId, RaftId};

use crate::oracles::{Violation, ensure};

#[derive(Debug, Default)]
pub struct Replicas {
    /// By group: the index of the latest committed membership, and its one or two sets of voters.
    memberships: BTreeMap<CellId, (u64, Vec<BTreeSet<RaftId>>)>,
    /// The groups of which each node has opened a log and not deleted it.
    stored: BTreeSet<(NodeId, CellId)>,
    /// Those that it has opened since its last start.
    running: BTreeSet<(NodeId, CellId)>,
    deleted: BTreeSet<(CellId, RaftId)>,
}

impl Replicas {
    /// Returns whether the node had no replica of the group.
    pub fn opened(&mut self, group: CellId, id: RaftId) -> bool {
        // A crash can undo a deletion.
        self.deleted.remove(&(group, id));
        self.running.insert((id.node(), group));
        self.stored.insert((id.node(), group))
    }

    /// # Errors
    /// Fails if the replica votes.
    pub fn deleted(&mut self, group: CellId, id: RaftId) -> Result<(), Violation> {
        self.stored.remove(&(id.node(), group));
        self.running.remove(&(id.node(), group));
        self.deleted.insert((group, id));
        ensure!(!self.voters(group).any(|voter| voter == id), "Raft", "{id} of {group} is deleted while it votes");
        Ok(())
    }

    pub fn stopped(&mut self, node: NodeId) {
        self.running.retain(|(of, _)| *of != node);
    }

    /// A replica applies the membership at `index`.
    ///
    /// # Errors
    /// Fails if it is new, and makes a deleted replica a voter.
    pub fn committed(&mut self, group: CellId, index: u64, voters: &[BTreeSet<RaftId>]) -> Result<(), Violation> {
        if self.memberships.get(&group).is_some_and(|(known, _)| *known >= index) {
            return Ok(());
        }
        self.memberships.insert(group, (index, voters.to_vec()));
        for id in self.voters(group) {
            ensure!(!self.deleted.contains(&(group, id)), "Raft", "{id} of {group} was deleted, and becomes a voter");
        }
        Ok(())
    }

    /// The new group starts with its parent's voters.
    pub fn split(&mut self, parent: CellId, group: CellId, index: u64) {
        let voters = self.memberships[&parent].1.clone();
        self.memberships.insert(group, (index, voters));
    }

    fn voters(&self, group: CellId) -> impl Iterator<Item = RaftId> {
        self.memberships.get(&group).into_iter().flat_map(|(_, sets)| sets.iter().flatten().copied())
    }

    /// Every group's sets of voters.
    pub fn voter_sets(&self) -> impl Iterator<Item = (CellId, &BTreeSet<RaftId>)> {
        self.memberships.iter().flat_map(|(group, (_, sets))| sets.iter().map(|voters| (*group, voters)))
    }

    /// The groups that run on the node, including those that serve nothing.
    pub fn running_on(&self, node: NodeId) -> BTreeSet<CellId> {
        self.running.iter().filter(|(of, _)| *of == node).map(|(_, group)| *group).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_may_be_deleted_only_while_no_committed_membership_counts_its_vote() {
        let (group, [old, new]) = (CellId(0), [1, 2].map(|node| RaftId::new(NodeId(node), 0)));
        let mut replicas = Replicas::default();
        replicas.committed(group, 5, &[[old].into(), [new].into()]).unwrap();
        assert!(replicas.deleted(group, old).is_err(), "it votes in the joint membership");
        replicas.committed(group, 6, &[[new].into()]).unwrap();
        replicas.deleted(group, old).unwrap();
        replicas.committed(group, 5, &[[old].into(), [new].into()]).expect("a follower replays an old entry");
        assert!(replicas.committed(group, 7, &[[new].into(), [old].into()]).is_err());
    }
}
