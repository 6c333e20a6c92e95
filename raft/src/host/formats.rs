//! Negotiates the newest format that all nodes support.
//!
//! Clusters are upgraded node by node. Each node reports its newest format in replies to time requests, and a cell is
//! raised to a format only once every replica can read it. Formats are opaque numbers here.
//!
//! A cell below the oldest format that this build serves is new, or holds the data of an old release. It serves nothing
//! until it is raised, so that raise waits only for a majority of the nodes.

use std::{
    collections::BTreeMap,
    ops::RangeInclusive,
    sync::{
        Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::time::Instant;

use super::Host;
use crate::{ids::NodeId, machine::Machine, reached};

/// The format of a new cell, assumed for a peer that reports none.
pub const FIRST: u16 = 1;

#[derive(Debug)]
pub(crate) struct Formats {
    /// The newest format that this build supports.
    own: u16,
    /// The oldest in which it serves.
    oldest: u16,
    /// How long a peer's report stays fresh.
    stale: Duration,
    known: Mutex<Known>,
    /// Spares every message the lock, until a peer is outdated.
    has_met_outdated: AtomicBool,
}

#[derive(Debug)]
struct Known {
    /// Each peer's last reported format, and when it arrived.
    peers: BTreeMap<NodeId, Option<(u16, Instant)>>,
    /// The newest format that all nodes support, and when that last changed.
    common: (u16, Instant),
    /// On a founder, the oldest served format that it or any peer has ever reported. On other nodes, the oldest served.
    founding: u16,
}

impl Formats {
    pub fn new(served: RangeInclusive<u16>, peers: impl Iterator<Item = NodeId>, stale: Duration) -> Self {
        let ((oldest, own), peers) = (served.into_inner(), peers.map(|peer| (peer, None)).collect());
        let known = Known { peers, common: (FIRST, Instant::now()), founding: oldest };
        Self { own, oldest, stale, known: Mutex::new(known), has_met_outdated: AtomicBool::new(false) }
    }

    /// Makes this node found cells in the newest format that it and all reporting peers support.
    pub(crate) fn found_in_newest(&self) {
        self.known().founding = self.own;
    }

    /// The format in which a cell begins to serve. `None` until a majority has reported, and beside an outdated peer.
    pub fn founding(&self) -> Option<u16> {
        let has_outdated = self.outdated().is_some();
        let known = self.known();
        let heard = known.peers.values().flatten().filter(|(format, _)| *format >= self.oldest).count() + 1;
        let is_known = known.founding == FIRST || 2 * heard > known.peers.len() + 1;
        (is_known && !has_outdated).then_some(known.founding)
    }

    fn is_outdated(&self, (format, at): &(u16, Instant)) -> bool {
        *format < self.oldest && at.elapsed() < self.stale
    }

    /// An outdated peer would apply its old rules to the calls that it forwards, and to the meta cell if it led it.
    pub fn refuses(&self, peer: NodeId) -> bool {
        self.has_met_outdated.load(Ordering::Relaxed)
            && self.known().peers.get(&peer).and_then(Option::as_ref).is_some_and(|report| self.is_outdated(report))
    }

    /// Names a running peer that does not know the oldest served format, and the remedy.
    pub fn outdated(&self) -> Option<String> {
        let (known, oldest) = (self.known(), self.oldest);
        let is_outdated = |report: &(u16, Instant)| self.is_outdated(report);
        let (peer, (format, _)) =
            known.peers.iter().find_map(|(peer, report)| Some((peer, report.filter(is_outdated)?)))?;
        Some(format!(
            "{peer} runs format {format}, and this program runs only beside format {oldest} or newer: stop all nodes, \
             remove `format` from their configuration and start them with this program, or first upgrade them one by \
             one to the release of format {oldest}"
        ))
    }

    pub fn own(&self) -> u16 {
        self.own
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().expect("no code that holds this lock panics")
    }

    /// Replaces the set of peers, keeping the reports of those that stay.
    pub fn set_peers(&self, peers: &[NodeId]) {
        let mut known = self.known();
        known.peers = peers.iter().map(|peer| (*peer, known.peers.get(peer).copied().flatten())).collect();
    }

    pub fn learn(&self, peer: NodeId, format: u16) {
        let is_news = format < self.oldest && self.outdated().is_none();
        let mut known = self.known();
        // A reply may arrive after its sender was removed.
        known.peers.entry(peer).and_modify(|report| *report = Some((format, Instant::now())));
        known.founding = known.founding.min(format).max(self.oldest);
        drop(known);
        if is_news && let Some(refusal) = self.outdated() {
            self.has_met_outdated.store(true, Ordering::Relaxed);
            tracing::error!("{refusal}");
        }
    }

    /// Recomputes the common format. Must be called more often than reports become stale.
    pub fn evaluate(&self) {
        let mut known = self.known();
        let fresh = |report: &Option<(u16, Instant)>| {
            report.filter(|(_, at)| at.elapsed() < self.stale).map(|(format, _)| format)
        };
        let common =
            known.peers.values().map(fresh).try_fold(self.own, |least, report| report.map(|format| least.min(format)));
        reached!("format.not_known_to_all", common.is_some_and(|common| common < self.own));
        let common = common.unwrap_or(FIRST);
        if common != known.common.0 {
            known.common = (common, Instant::now());
        }
    }

    /// The newest format that all nodes support. It must have held for a whole staleness period, so that a node which
    /// restarted with an older version has been noticed.
    pub fn agreed(&self) -> u16 {
        let (common, since) = self.known().common;
        if since.elapsed() > self.stale { common } else { FIRST }
    }
}

impl<M: Machine> Host<M> {
    /// For a node with a cell below the oldest served format, to which the old program can therefore still return.
    pub fn end_beside_outdated_peer(&self) {
        if let Some(refusal) = self.batcher.formats.outdated() {
            self.world.fate.end(&refusal);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::health::clocks::MIN_STALE_AFTER, *};

    async fn pass(formats: &Formats, steps: u32, say: &[(u16, u16)]) {
        for _ in 0..steps {
            for (peer, format) in say {
                formats.learn(NodeId(*peer), *format);
            }
            formats.evaluate();
            tokio::time::advance(MIN_STALE_AFTER / 6).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_format_is_agreed_once_all_nodes_have_reported_it_for_a_while() {
        let formats = Formats::new(FIRST..=2, [2, 3].map(NodeId).into_iter(), MIN_STALE_AFTER);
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
        let formats = Formats::new(FIRST..=5, [2, 3].map(NodeId).into_iter(), MIN_STALE_AFTER);
        assert_eq!(formats.founding(), Some(FIRST), "not a founder");
        formats.found_in_newest();
        assert_eq!(formats.founding(), None);
        for (peer, format, expected) in [(2, 6, 5), (3, 4, 4), (3, 5, 4)] {
            formats.learn(NodeId(peer), format);
            assert_eq!(formats.founding(), Some(expected));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn old_data_is_raised_by_a_majority_once_no_outdated_peer_runs() {
        let formats = Formats::new(4..=5, [2, 3].map(NodeId).into_iter(), MIN_STALE_AFTER);
        pass(&formats, 1, &[(3, 3)]).await;
        assert!(
            formats.outdated().unwrap().starts_with("n3 runs format 3, and this program runs only beside format 4")
        );
        pass(&formats, 7, &[]).await;
        assert_eq!((formats.outdated(), formats.founding()), (None, None), "its report is no vote");
        pass(&formats, 1, &[(2, 5), (3, 3)]).await;
        assert_eq!(formats.founding(), None, "it runs again");
        pass(&formats, 7, &[(2, 5)]).await;
        assert_eq!(formats.founding(), Some(4));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_without_peers_agrees_with_itself() {
        let formats = Formats::new(FIRST..=2, [].into_iter(), MIN_STALE_AFTER);
        pass(&formats, 8, &[]).await;
        assert_eq!(formats.agreed(), 2);
    }
}
