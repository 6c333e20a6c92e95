//! Checks that a replica never loses a vote or an entry that it acknowledged as durable.
//!
//! A reopened log must contain all of them, or the replica must rejoin as a new incarnation. A new incarnation is
//! allowed only after injected disk damage: a mere crash must not cause a rebuild.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::{
    CellId, NodeId, RaftId,
    placement::Placement,
    points::{EntryId, Kept, Vote},
};

use crate::oracles::Violation;

/// What a replica has said.
#[derive(Clone, Copy, Debug, Default)]
struct Said {
    vote: Option<Vote>,
    entries: Option<EntryId>,
}

impl Said {
    /// Whether this is all that `node` has said or more, under another leader.
    fn covers(&self, node: NodeId, its: &Said) -> bool {
        let its_term = its.vote.map_or(0, |vote| vote.term);
        let follows = |vote: Vote| vote.elected && vote.term >= its_term && vote.candidate.node() != node;
        // After a truncation the term of its last entry is not known, but it is no later than that of its vote.
        let its_last = its.entries.map(|(term, index)| (if term == 0 { its_term } else { term }, index));
        self.vote.is_some_and(follows) && self.entries >= its_last
    }
}

/// What the replicas of one node had said at some time.
#[derive(Debug)]
pub struct Promises(Vec<((CellId, RaftId), Said)>);

#[derive(Debug, Default)]
pub struct Memory {
    said: BTreeMap<(CellId, RaftId), Said>,
    /// Nodes whose disk lost, or may lose, what was synced.
    damaged: BTreeSet<NodeId>,
}

impl Memory {
    /// From now on this node's disk may not have what was synced on it.
    pub fn damaged(&mut self, node: NodeId) {
        self.damaged.insert(node);
    }

    /// The replica may begin without damage to its disk, because it has moved in or split off.
    pub fn allow_new(&mut self, replica: (CellId, RaftId)) {
        self.said.entry(replica).or_default();
    }

    /// What the node's replicas have said until now.
    pub fn of(&self, node: NodeId) -> Promises {
        let its = self.said.iter().filter(|((_, replica), _)| replica.node() == node);
        Promises(its.map(|(who, said)| (*who, *said)).collect())
    }

    /// Whether the node could forget all that it has said: in each of its cells there are others, and all have it too.
    /// Only where nobody was ever rebuilt.
    pub fn can_do_without(&self, node: NodeId, placement: &Placement) -> bool {
        self.of(node).0.iter().all(|((cell, _), its)| {
            let said = |other: NodeId| self.said.get(&(*cell, RaftId::new(other, 0)));
            let has_it = |other: &NodeId| *other == node || said(*other).is_some_and(|said| said.covers(node, its));
            placement[cell].len() > 1 && placement[cell].iter().all(has_it)
        })
    }

    /// The node is held to these again, and to nothing that it has said since.
    pub fn roll_back(&mut self, node: NodeId, to: &Promises) {
        self.said.retain(|(_, replica), _| replica.node() != node);
        self.said.extend(to.0.iter().copied());
    }

    /// A replica's log has said something, or is opened.
    ///
    /// # Errors
    /// When it has forgotten what it said before, or begins anew without a reason.
    pub fn hear(&mut self, (cell, replica): (CellId, RaftId), kept: Kept) -> Result<(), Violation> {
        let begins = !self.said.contains_key(&(cell, replica));
        if begins && replica.incarnation() > 0 && !self.damaged.contains(&replica.node()) {
            let message = format!("{replica} of {cell} begins anew, and nothing has happened to its disk");
            return Err(Violation::new("Raft", message));
        }
        let said = self.said.entry((cell, replica)).or_default();
        let forgot = |what: String| Err(Violation::new("Raft", format!("{replica} of {cell} has forgotten {what}")));
        match kept {
            Kept::Vote(vote) => {
                if let Some(before) = said.vote.filter(|before| !may_follow(before, &vote)) {
                    return forgot(format!("{before:?}, and says {vote:?}"));
                }
                said.vote = Some(vote);
            }
            Kept::Entries { through } => said.entries = through.or(said.entries),
            Kept::Truncated { after } => {
                // Of which term the entry is that is the last now is not known.
                said.entries = said.entries.and_then(|(term, index)| match after? {
                    after if after < index => Some((0, after)),
                    _ => Some((term, index)),
                });
            }
            // Its promises stand, in case the same id is used again.
            Kept::Deleted => {}
            Kept::Opened { vote, last, purged } => {
                if let Some(before) = said.vote
                    && !vote.is_some_and(|vote| may_follow(&before, &vote))
                {
                    return forgot(format!("{before:?}: its log has {vote:?}"));
                }
                if let Some((term, index)) = said.entries
                    && purged.is_none_or(|purged| purged < index)
                    && last.is_none_or(|(now, last)| last < index || now < term)
                {
                    return forgot(format!("entry {term}.{index}, which was on its disk: its log ends at {last:?}"));
                }
            }
        }
        Ok(())
    }
}

/// In one term a replica votes once; whoever is elected then, it follows.
fn may_follow(before: &Vote, vote: &Vote) -> bool {
    let same = (before.candidate, before.elected) == (vote.candidate, vote.elected);
    vote.term > before.term || (vote.term == before.term && (same || (vote.elected && !before.elected)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CELL: CellId = CellId(1);

    fn replica(incarnation: u32) -> (CellId, RaftId) {
        (CELL, RaftId::new(NodeId(2), incarnation))
    }

    fn vote(term: u64, candidate: u32, elected: bool) -> Vote {
        Vote { term, candidate: replica(candidate).1, elected }
    }

    fn opened(term: u64, last: Option<EntryId>, purged: Option<u64>) -> Kept {
        Kept::Opened { vote: Some(vote(term, 0, false)), last, purged }
    }

    fn is_forgotten(heard: Result<(), Violation>) -> bool {
        heard.is_err_and(|violation| violation.oracle == "Raft")
    }

    #[test]
    fn a_vote_is_there_again() {
        let mut memory = Memory::default();
        memory.hear(replica(0), Kept::Vote(vote(3, 0, false))).unwrap();
        memory.hear(replica(0), opened(3, None, None)).unwrap();
        let empty = Kept::Opened { vote: None, last: None, purged: None };
        assert!(is_forgotten(memory.hear(replica(0), empty)));
        assert!(is_forgotten(memory.hear(replica(0), opened(2, None, None))));
        assert!(is_forgotten(memory.hear(replica(0), Kept::Vote(vote(3, 1, false)))));
        memory.hear(replica(0), Kept::Vote(vote(3, 1, true))).unwrap();
        assert!(is_forgotten(memory.hear(replica(0), Kept::Vote(vote(3, 0, true)))));
        assert!(is_forgotten(memory.hear(replica(0), opened(3, None, None))));
        memory.hear(replica(0), Kept::Vote(vote(4, 0, false))).unwrap();
        assert!(memory.hear(replica(1), empty).is_err(), "its disk is whole");
        memory.damaged(NodeId(2));
        memory.hear(replica(1), empty).unwrap();
    }

    #[test]
    fn a_node_may_forget_only_what_all_others_have_under_another_leader() {
        let [n1, n2, n3] = [1, 2, 3].map(NodeId);
        let placement = Placement::from([(CELL, vec![n1, n2, n3])]);
        let mut memory = Memory::default();
        let mut says = |node, term, leader, last| {
            let vote = Vote { term, candidate: RaftId::new(leader, 0), elected: true };
            for kept in [Kept::Vote(vote), Kept::Entries { through: Some(last) }] {
                memory.hear((CELL, RaftId::new(node, 0)), kept).unwrap();
            }
            memory.can_do_without(n2, &placement)
        };
        assert!(!says(n2, 1, n2, (1, 9)) && !says(n1, 1, n2, (1, 9)));
        assert!(!says(n3, 1, n2, (1, 9)), "they still follow it");
        assert!(!says(n1, 2, n1, (2, 10)));
        assert!(says(n3, 2, n1, (2, 10)));
        assert!(!says(n2, 2, n1, (2, 11)));
        assert!(!says(n1, 2, n1, (2, 11)), "n3 lacks what the two have committed");
    }

    #[test]
    fn entries_are_there_again_unless_they_were_cut_off_or_purged() {
        let mut memory = Memory::default();
        memory.hear(replica(0), Kept::Entries { through: Some((2, 10)) }).unwrap();
        memory.hear(replica(0), opened(2, Some((2, 12)), None)).unwrap();
        memory.hear(replica(0), opened(2, Some((2, 10)), Some(10))).unwrap();
        assert!(is_forgotten(memory.hear(replica(0), opened(2, Some((2, 9)), None))));
        assert!(is_forgotten(memory.hear(replica(0), opened(2, Some((1, 10)), None))));
        assert!(is_forgotten(memory.hear(replica(0), opened(2, None, None))));
        memory.hear(replica(0), Kept::Truncated { after: Some(8) }).unwrap();
        memory.hear(replica(0), Kept::Entries { through: None }).unwrap();
        memory.hear(replica(0), opened(2, Some((1, 8)), None)).unwrap();
        assert!(is_forgotten(memory.hear(replica(0), opened(2, Some((1, 7)), None))));
        memory.hear(replica(0), Kept::Truncated { after: None }).unwrap();
        memory.hear(replica(0), opened(2, None, None)).unwrap();
    }
}
