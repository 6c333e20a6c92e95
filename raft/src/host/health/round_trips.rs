//! Tracks whether peers reply within a heartbeat interval.
//!
//! A leader waits for a heartbeat's reply only until the next is due. With a longer round trip, followers still hear
//! the leader and elect no other, but the leader sees no quorum and refuses every write. Such a cluster looks healthy
//! from outside, so this module detects the condition. If only some links are slow, they count as
//! [broken](super::reach).

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use crate::ids::NodeId;

/// Consecutive late replies that trigger a warning, since they indicate latency rather than transient load.
const WARN_AFTER: u32 = 10;
/// Consecutive late replies after which the peer counts as unreachable, until it replies in time again.
const UNREACHABLE_AFTER: u32 = 4;
/// Consecutive late replies after which leadership is assumed to have moved.
const MOVED_AFTER: u32 = 2 * UNREACHABLE_AFTER;
/// Flap damping. If [`MOVED_AFTER`] is reached again within this many timely replies (a few minutes), the round trip is
/// close to the heartbeat interval and cells would keep moving. The peer then stays unreachable until [`PROBATION`]
/// consecutive replies are timely.
const FLAP_WINDOW: u32 = 600;
const PROBATION: u32 = 10;

#[derive(Debug, Default)]
pub(in crate::host) struct RoundTrips(Mutex<BTreeMap<NodeId, Peer>>);

#[derive(Debug, Default)]
struct Peer {
    /// Number of consecutive late replies.
    late: u32,
    /// Timely replies left in the [`FLAP_WINDOW`].
    flap_window: u32,
    /// Consecutive timely replies still needed to count as reachable.
    probation: u32,
    /// Whether the peer reported a slow or nearly full disk.
    poor_disk: bool,
}

impl RoundTrips {
    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Peer>> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// Whether the link is slow enough to count as broken.
    pub fn is_too_slow(&self, peer: NodeId) -> bool {
        self.peers().get(&peer).is_some_and(|peer| peer.late >= UNREACHABLE_AFTER || peer.probation > 0)
    }

    /// Whether the peer's latest reply suggests that it would complete a leadership transfer in time. Otherwise the
    /// cell would be leaderless until the next election.
    pub fn is_prompt(&self, peer: NodeId) -> bool {
        self.peers().get(&peer).is_none_or(|peer| peer.late == 0 && !peer.poor_disk)
    }

    /// Records the duration of a round trip or timeout. Returns true once per streak, at [`WARN_AFTER`].
    pub fn took(&self, peer: NodeId, time: Duration, heartbeat: Duration) -> bool {
        let mut peers = self.peers();
        let Peer { late, flap_window, probation, .. } = peers.entry(peer).or_default();
        if time < heartbeat {
            *flap_window = if *late >= MOVED_AFTER { FLAP_WINDOW } else { flap_window.saturating_sub(1) };
            (*late, *probation) = (0, probation.saturating_sub(1));
        } else {
            *late = late.saturating_add(1);
            let again = *late >= MOVED_AFTER && *flap_window > 0;
            if again || *probation > 0 {
                *probation = PROBATION;
            }
        }
        *late == WARN_AFTER
    }

    /// Records whether the peer reports a slow or nearly full disk.
    pub fn learn(&self, peer: NodeId, poor_disk: bool) {
        self.peers().entry(peer).or_default().poor_disk = poor_disk;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flapping_peer_stays_unreachable_during_probation() {
        let (trips, peer) = (RoundTrips::default(), NodeId(2));
        let is_far_after = |answers: u32, ms| {
            for _ in 0..answers {
                trips.took(peer, Duration::from_millis(ms), Duration::from_millis(100));
            }
            trips.is_too_slow(peer)
        };
        for _ in 0..2 {
            assert!(is_far_after(MOVED_AFTER, 101) && !is_far_after(1, 99), "once is nothing");
            assert!(is_far_after(MOVED_AFTER - 1, 101) && !is_far_after(1, 99), "nor is a moment's load");
            assert!(is_far_after(MOVED_AFTER, 101) && is_far_after(PROBATION - 1, 99));
            assert!(is_far_after(1, 101) && is_far_after(PROBATION - 1, 99));
            assert!(!is_far_after(1, 99) && !is_far_after(FLAP_WINDOW, 99));
        }
    }

    #[test]
    fn a_slow_link_warns_once_and_transient_load_never() {
        let ms = Duration::from_millis;
        let trips = RoundTrips::default();
        let warnings =
            |peer, times: &[u64]| times.iter().filter(|time| trips.took(NodeId(peer), ms(**time), ms(100))).count();
        assert_eq!(warnings(2, &[150; 50]), 1);
        assert_eq!(warnings(3, &[&[150; 9][..], &[20], &[150; 9]].concat()[..]), 0);
        assert!(trips.is_too_slow(NodeId(2)));
        assert_eq!(warnings(2, &[20, 150, 150, 150]), 0);
        assert!(!trips.is_too_slow(NodeId(2)), "it was in time lately");
        assert!(!trips.is_prompt(NodeId(2)));
        assert_eq!(warnings(2, &[20]), 0);
        assert!(trips.is_prompt(NodeId(2)));
        trips.learn(NodeId(2), true);
        assert!(!trips.is_prompt(NodeId(2)));
    }
}
