//! Which format all nodes of the cluster know.
//!
//! A cluster is upgraded node by node. Whoever asks a node the time is told the newest format that its
//! program knows as well, and a cell is raised to a newer format only when that is safe: when no replica can
//! meet what its program cannot read. What must never be here: what a format means.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use tokio::time::Instant;

use crate::{ids::NodeId, mistake, reached};

/// Every program knows this one; one that says nothing of formats knows no other.
pub const FIRST: u16 = 1;

#[derive(Debug)]
pub(crate) struct Formats {
    /// The newest that this node's program knows.
    own: u16,
    /// For how long what a peer has said counts.
    stale: Duration,
    known: Mutex<Known>,
}

#[derive(Debug)]
struct Known {
    /// What each other node said last, and when.
    peers: BTreeMap<NodeId, Option<(u16, Instant)>>,
    /// The newest that all have said they know, and since when that is so.
    common: (u16, Instant),
    /// On a founder, the oldest format that it or any peer has ever reported. [`FIRST`] on other nodes.
    founding: u16,
}

impl Formats {
    pub fn new(own: u16, peers: impl Iterator<Item = NodeId>, stale: Duration) -> Self {
        let peers = peers.map(|peer| (peer, None)).collect();
        Self { own, stale, known: Mutex::new(Known { peers, common: (FIRST, Instant::now()), founding: FIRST }) }
    }

    /// Makes this node found cells in the newest format that the nodes it hears from know.
    pub fn found_in_newest(&self) {
        self.known().founding = self.own;
    }

    /// The format for new cells; `None` until a majority has reported. Waiting for every node would leave a cluster
    /// that starts with one node missing in the first format.
    pub fn founding(&self) -> Option<u16> {
        let known = self.known();
        let (heard, nodes) = (known.peers.values().flatten().count() + 1, known.peers.len() + 1);
        (known.founding == FIRST || 2 * heard > nodes).then_some(known.founding)
    }

    pub fn own(&self) -> u16 {
        self.own
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().expect("no code that holds this lock panics")
    }

    pub fn learn(&self, peer: NodeId, format: u16) {
        let mut known = self.known();
        known.peers.insert(peer, Some((format, Instant::now())));
        known.founding = known.founding.min(format);
    }

    /// Compares what the nodes have said; to be called more often than what they say gets stale.
    pub fn judge(&self) {
        let mut known = self.known();
        let fresh =
            |said: &Option<(u16, Instant)>| said.filter(|(_, at)| at.elapsed() < self.stale).map(|(format, _)| format);
        let common = if mistake!("format.raised_without_asking") {
            Some(self.own)
        } else {
            known.peers.values().map(fresh).try_fold(self.own, |least, said| said.map(|format| least.min(format)))
        };
        reached!("format.not_known_to_all", common.is_some_and(|common| common < self.own));
        let common = common.unwrap_or(FIRST);
        if common != known.common.0 {
            known.common = (common, Instant::now());
        }
    }

    /// The newest format that all nodes know. They have said so for as long as what they say counts: a node
    /// that was started again with an older program meanwhile has been heard since.
    pub fn agreed(&self) -> u16 {
        let (common, since) = self.known().common;
        let for_long = since.elapsed() > self.stale || mistake!("format.agreed_at_once");
        if for_long { common } else { FIRST }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::health::clocks::STALE, *};

    async fn pass(formats: &Formats, steps: u32, say: &[(u16, u16)]) {
        for _ in 0..steps {
            for (peer, format) in say {
                formats.learn(NodeId(*peer), *format);
            }
            formats.judge();
            tokio::time::advance(STALE / 6).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn what_all_have_said_for_a_while_is_agreed() {
        let formats = Formats::new(2, [2, 3].map(NodeId).into_iter(), STALE);
        pass(&formats, 20, &[(2, 2)]).await;
        assert_eq!(formats.agreed(), FIRST, "nothing is known of node 3");
        pass(&formats, 20, &[(2, 2), (3, 1)]).await;
        assert_eq!(formats.agreed(), FIRST, "node 3 runs an older program");
        pass(&formats, 6, &[(2, 2), (3, 2)]).await;
        assert_eq!(formats.agreed(), FIRST, "node 2 may have been started again with an older one meanwhile");
        pass(&formats, 2, &[(2, 2), (3, 2)]).await;
        assert_eq!(formats.agreed(), 2);
        pass(&formats, 20, &[(2, 3), (3, 3)]).await;
        assert_eq!(formats.agreed(), 2, "this node's own program knows no newer one");
        pass(&formats, 7, &[(2, 2)]).await;
        assert_eq!(formats.agreed(), FIRST, "node 3 is gone, and may come back as anything");
    }

    #[tokio::test(start_paused = true)]
    async fn a_founder_takes_the_oldest_format_that_it_has_heard_from_a_majority() {
        let formats = Formats::new(5, [2, 3].map(NodeId).into_iter(), STALE);
        assert_eq!(formats.founding(), Some(FIRST), "not a founder");
        formats.found_in_newest();
        assert_eq!(formats.founding(), None);
        for (peer, format, expected) in [(2, 6, 5), (3, 4, 4), (3, 5, 4)] {
            formats.learn(NodeId(peer), format);
            assert_eq!(formats.founding(), Some(expected));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_without_peers_agrees_with_itself() {
        let formats = Formats::new(2, [].into_iter(), STALE);
        pass(&formats, 8, &[]).await;
        assert_eq!(formats.agreed(), 2);
    }
}
