//! Who reaches how many of the others: a cell is best led by a node that all can ask.
//!
//! A link between two nodes may be broken while both are well, and no election ends that. Each keeps its quorums
//! through a third, and neither can send anything to the cells that the other leads. With four replicas or more it is
//! worse: a leader that has one follower left keeps him from voting, and the others may have no quorum without him.
//!
//! So whoever is asked the time also says how many peers it reaches, and a leader hands over to a replica that reaches
//! more than it does itself. A link that is [too slow](super::round_trips) is as good as broken. A node that is gone is
//! missed by all alike, and moves nothing.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use tokio::time::Instant;

use crate::{host::Host, ids::NodeId, machine::Machine, mistake};

/// For so long a peer has to reach more: not all notice at the same moment that a node has gone, or come.
const SURE: Duration = Duration::from_secs(2);

/// What a peer has said last.
#[derive(Clone, Copy, Debug)]
struct Said {
    /// How many it reaches.
    peers: u16,
    at: Instant,
    /// Since when that is more than this node is, at each of its answers.
    more_since: Option<Instant>,
}

/// What peers have said. One whose program says nothing of it counts as reaching what this node does.
#[derive(Debug)]
pub(in crate::host) struct Reach {
    said: Mutex<BTreeMap<NodeId, Said>>,
    /// For how long that counts.
    stale: Duration,
}

impl Reach {
    pub fn new(stale: Duration) -> Self {
        Self { said: Mutex::default(), stale }
    }

    fn said(&self) -> MutexGuard<'_, BTreeMap<NodeId, Said>> {
        self.said.lock().expect("no code that holds this lock panics")
    }

    /// A peer reaches `theirs` others, and this node with `own`.
    pub fn learn(&self, peer: NodeId, theirs: Option<u16>, own: u16) {
        let (mut said, at) = (self.said(), Instant::now());
        let before = said.remove(&peer).filter(|before| at - before.at < self.stale);
        let Some(peers) = theirs else { return };
        let more_since = (peers > own).then(|| before.and_then(|before| before.more_since).unwrap_or(at));
        said.insert(peer, Said { peers, at, more_since });
    }

    /// Whether a peer reaches more than `own` others, and has for a while.
    pub fn is_more(&self, peer: NodeId, own: u16) -> bool {
        self.said().get(&peer).is_some_and(|said| {
            let sure = said.more_since.is_some_and(|since| said.at - since >= SURE);
            sure && said.peers > own && said.at.elapsed() < self.stale
        })
    }

    /// Whether a peer reaches fewer than `own` others. That is believed at once: nothing moves because of it.
    pub fn is_less(&self, peer: NodeId, own: u16) -> bool {
        self.said().get(&peer).is_some_and(|said| said.peers < own)
    }
}

impl<M: Machine> Host<M> {
    /// The other nodes of the cluster.
    pub(in crate::host) fn peers(&self) -> impl Iterator<Item = NodeId> {
        self.config.members.iter().map(|member| member.node).filter(|peer| *peer != self.world.node)
    }

    /// A starved peer is late now for one and now for another, whatever their links: they would pass all cells back and
    /// forth. It declines to lead, so no other node has to wait for it.
    fn is_in_reach(&self, peer: NodeId) -> bool {
        let may_be_late = || self.is_declining(peer) && !mistake!("reach.starved_peer_is_a_slow_link");
        self.world.net.connected(peer)
            && (!self.round_trips.is_too_far(peer) || may_be_late() || mistake!("reach.however_slow"))
    }

    /// How many of the other nodes this one reaches, and in time.
    pub fn reaches(&self) -> u16 {
        self.peers().filter(|peer| self.is_in_reach(*peer)).count() as u16
    }

    /// Whom this node does not reach, if another reaches more: then it is not only that some are down.
    pub(in crate::host) fn unreached(&self) -> Vec<NodeId> {
        let own = self.reaches();
        let is_short = self.peers().any(|peer| self.reach.is_more(peer, own));
        self.peers().filter(|peer| is_short && !self.is_in_reach(*peer)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{super::clocks::STALE, *};

    const PEER: NodeId = NodeId(2);

    /// The peer answers twice a second; this node reaches one.
    async fn answers(reach: &Reach, theirs: &[u16]) {
        for theirs in theirs {
            tokio::time::advance(Duration::from_millis(500)).await;
            reach.learn(PEER, Some(*theirs), 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_reaches_more_when_it_has_said_so_for_a_while() {
        let reach = Reach::new(STALE);
        answers(&reach, &[2, 2, 2, 2, 1, 2, 2, 2, 2]).await;
        assert!(!reach.is_more(PEER, 1), "it noticed later than this node that somebody went, twice");
        answers(&reach, &[2]).await;
        assert!(reach.is_more(PEER, 1));
        assert!(!reach.is_more(PEER, 2), "the link is mended");
        tokio::time::advance(STALE).await;
        assert!(!reach.is_more(PEER, 1), "nobody knows what became of it");
        answers(&reach, &[2]).await;
        assert!(!reach.is_more(PEER, 1), "nor what it reached meanwhile");
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_reaches_less_as_soon_as_it_says_so_and_not_when_it_says_nothing() {
        let reach = Reach::new(STALE);
        assert!(!reach.is_less(PEER, 1));
        answers(&reach, &[0]).await;
        assert!(reach.is_less(PEER, 1));
        reach.learn(PEER, None, 1);
        assert!(!reach.is_less(PEER, 1), "it was started again with an older program");
    }
}
