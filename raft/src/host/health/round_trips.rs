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
/// After so many, cells have moved because of it.
const MOVED: u32 = 2 * TOO_FAR;
/// If that happens again within so many timely answers, some minutes, the way takes about a heartbeat: cells would go
/// back and forth all day. Then it stays out of reach until so many in a row have been in time.
const RELAPSE: u32 = 600;
const PROBATION: u32 = 10;

#[derive(Debug, Default)]
pub(in crate::host) struct RoundTrips(Mutex<BTreeMap<NodeId, Peer>>);

#[derive(Debug, Default)]
struct Peer {
    /// How many of its last answers have come too late.
    late: u32,
    /// For so many more timely ones it is remembered that cells have moved.
    remembered: u32,
    /// So many in a row still have to be in time.
    probation: u32,
    /// It has said that its disk takes as long, or may soon have no room.
    poor_disk: bool,
}

impl RoundTrips {
    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Peer>> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// Whether the peer's answers come too late.
    pub fn is_too_far(&self, peer: NodeId) -> bool {
        self.peers().get(&peer).is_some_and(|peer| peer.late >= TOO_FAR || peer.probation > 0)
    }

    /// Whether, by its very last answer, the peer would be elected in time if it were handed a cell. If not, nobody
    /// leads that until the next election.
    pub fn is_prompt(&self, peer: NodeId) -> bool {
        self.peers().get(&peer).is_none_or(|peer| {
            (peer.late == 0 || mistake!("lead.back_to_who_is_late"))
                && (!peer.poor_disk || mistake!("lead.back_to_a_slow_disk"))
        })
    }

    /// A peer has taken so long to answer, or has not answered yet. True once it has been slow for a while.
    pub fn took(&self, peer: NodeId, time: Duration, heartbeat: Duration) -> bool {
        let mut peers = self.peers();
        let Peer { late, remembered, probation, .. } = peers.entry(peer).or_default();
        if time < heartbeat {
            *remembered = if *late >= MOVED { RELAPSE } else { remembered.saturating_sub(1) };
            (*late, *probation) = (0, probation.saturating_sub(1));
        } else {
            *late = late.saturating_add(1);
            let again = *late >= MOVED && *remembered > 0 && !mistake!("reach.starved_peer_is_a_slow_link");
            if again || *probation > 0 {
                *probation = PROBATION;
            }
        }
        *late == IN_A_ROW
    }

    /// A peer says whether its disk is slow, or nearly full.
    pub fn learn(&self, peer: NodeId, poor_disk: bool) {
        self.peers().entry(peer).or_default().poor_disk = poor_disk;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_that_is_too_far_again_and_again_stays_so_until_it_has_long_been_in_time() {
        let (trips, peer) = (RoundTrips::default(), NodeId(2));
        let is_far_after = |answers: u32, ms| {
            for _ in 0..answers {
                trips.took(peer, Duration::from_millis(ms), Duration::from_millis(100));
            }
            trips.is_too_far(peer)
        };
        for _ in 0..2 {
            assert!(is_far_after(MOVED, 101) && !is_far_after(1, 99), "once is nothing");
            assert!(is_far_after(MOVED - 1, 101) && !is_far_after(1, 99), "nor is a moment's load");
            assert!(is_far_after(MOVED, 101) && is_far_after(PROBATION - 1, 99));
            assert!(is_far_after(1, 101) && is_far_after(PROBATION - 1, 99));
            assert!(!is_far_after(1, 99) && !is_far_after(RELAPSE, 99));
        }
    }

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
