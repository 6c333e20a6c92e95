//! Whether peers answer within a heartbeat.
//!
//! openraft waits for the answer to a heartbeat until the next is due, and no longer. Where the way there and back
//! takes more, a leader is heard, so nobody takes its place, and hears no quorum, so it refuses every write. From
//! outside that looks like a cluster that is well; this is where it is told. If it is so with some links only, those
//! count as [broken](super::reach).

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use crate::{ids::NodeId, mistake};

/// So many slow answers in a row are the distance, and not a moment's load.
const IN_A_ROW: u32 = 10;
/// After so many the peer is out of reach, until it answers in time again.
const TOO_FAR: u32 = 4;

#[derive(Debug, Default)]
pub(super) struct RoundTrips(Mutex<BTreeMap<NodeId, Peer>>);

#[derive(Debug, Default)]
struct Peer {
    /// How many of its last answers have come too late.
    late: u32,
    /// It has said that its disk takes as long.
    slow_disk: bool,
}

impl RoundTrips {
    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Peer>> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// Whether the peer's last answers have all come too late.
    pub fn is_too_far(&self, peer: NodeId) -> bool {
        self.peers().get(&peer).is_some_and(|peer| peer.late >= TOO_FAR)
    }

    /// Whether, by its very last answer, the peer would be elected in time if it were handed a cell. If not, nobody
    /// leads that until the next election.
    pub fn is_prompt(&self, peer: NodeId) -> bool {
        self.peers().get(&peer).is_none_or(|peer| {
            (peer.late == 0 || mistake!("lead.back_to_who_is_late"))
                && (!peer.slow_disk || mistake!("lead.back_to_a_slow_disk"))
        })
    }

    /// A peer has taken so long to answer, or has not answered yet. True once it has been slow for a while.
    pub fn took(&self, peer: NodeId, time: Duration, heartbeat: Duration) -> bool {
        let mut peers = self.peers();
        let late = &mut peers.entry(peer).or_default().late;
        *late = if time < heartbeat { 0 } else { late.saturating_add(1) };
        *late == IN_A_ROW
    }

    /// A peer says whether its disk is slow.
    pub fn learn(&self, peer: NodeId, slow_disk: bool) {
        self.peers().entry(peer).or_default().slow_disk = slow_disk;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_too_far_away_is_told_once_and_a_busy_one_is_not() {
        let ms = Duration::from_millis;
        let trips = RoundTrips::default();
        let told =
            |peer, times: &[u64]| times.iter().filter(|time| trips.took(NodeId(peer), ms(**time), ms(100))).count();
        assert_eq!(told(2, &[150; 50]), 1);
        assert_eq!(told(3, &[&[150; 9][..], &[20], &[150; 9]].concat()[..]), 0);
        assert!(trips.is_too_far(NodeId(2)));
        assert_eq!(told(2, &[20, 150, 150, 150]), 0);
        assert!(!trips.is_too_far(NodeId(2)), "it was in time lately");
        assert!(!trips.is_prompt(NodeId(2)));
        assert_eq!(told(2, &[20]), 0);
        assert!(trips.is_prompt(NodeId(2)));
        trips.learn(NodeId(2), true);
        assert!(!trips.is_prompt(NodeId(2)));
    }
}
