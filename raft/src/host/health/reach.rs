//! Detects partial partitions, so that cells are led by the best-connected nodes.
//!
//! A broken link between two healthy nodes causes no election. Each keeps its quorums through a third node, but cannot
//! reach the cells that the other leads. With four or more replicas it is worse: a leader's last follower refuses to
//! vote for others, which may have no quorum without it.
//!
//! Each node therefore reports how many peers it reaches, and a leader transfers to a replica that reaches more. A link
//! that is [too slow](super::round_trips) counts as broken. A node that is down lowers all counts equally and causes no
//! transfer.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use tokio::time::Instant;

use crate::{host::Host, ids::NodeId, machine::Machine};

/// How long a peer must report a higher count. Nodes do not all notice a connect or disconnect at the same moment.
const DEBOUNCE: Duration = Duration::from_secs(2);

/// A peer's latest report.
#[derive(Clone, Copy, Debug)]
struct PeerReach {
    /// Number of nodes that it reaches.
    peers: u16,
    at: Instant,
    /// Since when every report has exceeded this node's count.
    more_since: Option<Instant>,
}

/// The peers' reported connectivity.
#[derive(Debug)]
pub(in crate::host) struct Reach {
    reported: Mutex<BTreeMap<NodeId, PeerReach>>,
    /// How long a report stays fresh.
    stale: Duration,
}

impl Reach {
    pub fn new(stale: Duration) -> Self {
        Self { reported: Mutex::default(), stale }
    }

    fn reported(&self) -> MutexGuard<'_, BTreeMap<NodeId, PeerReach>> {
        self.reported.lock().expect("no code that holds this lock panics")
    }

    /// Records that `peer` reaches `peers` nodes while this node reaches `own`.
    pub fn learn(&self, peer: NodeId, peers: u16, own: u16) {
        let (mut reported, at) = (self.reported(), Instant::now());
        let before = reported.remove(&peer).filter(|before| at - before.at < self.stale);
        let more_since = (peers > own).then(|| before.and_then(|before| before.more_since).unwrap_or(at));
        reported.insert(peer, PeerReach { peers, at, more_since });
    }

    /// Whether the peer has reached more than `own` nodes for at least [`DEBOUNCE`].
    pub fn is_more(&self, peer: NodeId, own: u16) -> bool {
        self.reported().get(&peer).is_some_and(|reported| {
            let sure = reported.more_since.is_some_and(|since| reported.at - since >= DEBOUNCE);
            sure && reported.peers > own && reported.at.elapsed() < self.stale
        })
    }

    /// Whether the peer reaches fewer than `own` nodes. Not debounced, since it can only prevent a transfer.
    pub fn is_less(&self, peer: NodeId, own: u16) -> bool {
        self.reported().get(&peer).is_some_and(|reported| reported.peers < own)
    }
}

impl<M: Machine> Host<M> {
    /// The other nodes that vote in some group.
    pub(in crate::host) fn peers(&self) -> impl Iterator<Item = NodeId> {
        self.view().voting.clone().into_iter()
    }

    /// Whether the peer is connected and replies in time.
    ///
    /// A peer that declines leadership may reply late, since no node depends on it. A starved peer is late for
    /// different nodes at different times, and counting that would move cells back and forth.
    fn is_in_reach(&self, peer: NodeId) -> bool {
        self.world.net.connected(peer) && (!self.round_trips.is_too_slow(peer) || self.is_declining(peer))
    }

    /// Number of peers that are connected and reply in time.
    pub fn reaches(&self) -> u16 {
        self.peers().filter(|peer| self.is_in_reach(*peer)).count() as u16
    }

    /// The peers that this node does not reach. Empty unless another node reaches more, which shows that they are not
    /// simply down.
    pub(in crate::host) fn unreached(&self) -> Vec<NodeId> {
        let own = self.reaches();
        let is_short = self.peers().any(|peer| self.reach.is_more(peer, own));
        self.peers().filter(|peer| is_short && !self.is_in_reach(*peer)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{super::clocks::MIN_STALE_AFTER, *};

    const PEER: NodeId = NodeId(2);

    /// The peer answers twice a second; this node reaches one.
    async fn answers(reach: &Reach, theirs: &[u16]) {
        for theirs in theirs {
            tokio::time::advance(Duration::from_millis(500)).await;
            reach.learn(PEER, *theirs, 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_reaches_more_when_it_has_said_so_for_a_while() {
        let reach = Reach::new(MIN_STALE_AFTER);
        answers(&reach, &[2, 2, 2, 2, 1, 2, 2, 2, 2]).await;
        assert!(!reach.is_more(PEER, 1), "it noticed later than this node that a node left, twice");
        answers(&reach, &[2]).await;
        assert!(reach.is_more(PEER, 1));
        assert!(!reach.is_more(PEER, 2), "the link is repaired");
        tokio::time::advance(MIN_STALE_AFTER).await;
        assert!(!reach.is_more(PEER, 1), "its report is stale");
        answers(&reach, &[2]).await;
        assert!(!reach.is_more(PEER, 1), "the debounce restarts after a gap");
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_reaches_less_as_soon_as_it_says_so_and_not_when_it_says_nothing() {
        let reach = Reach::new(MIN_STALE_AFTER);
        assert!(!reach.is_less(PEER, 1));
        answers(&reach, &[0]).await;
        assert!(reach.is_less(PEER, 1));
    }
}
