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

use crate::ids::NodeId;

/// So many slow answers in a row are the distance, and not a moment's load.
const IN_A_ROW: u32 = 10;
/// After so many the peer is out of reach, until it answers in time again.
const TOO_FAR: u32 = 4;

#[derive(Debug, Default)]
pub(super) struct RoundTrips(Mutex<BTreeMap<NodeId, u32>>);

impl RoundTrips {
    fn slow(&self) -> MutexGuard<'_, BTreeMap<NodeId, u32>> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// Whether the peer's last answers have all come too late.
    pub fn is_too_far(&self, peer: NodeId) -> bool {
        self.slow().get(&peer).is_some_and(|count| *count >= TOO_FAR)
    }

    /// A peer has taken so long to answer, or has not answered yet. True once it has been slow for a while.
    pub fn took(&self, peer: NodeId, time: Duration, heartbeat: Duration) -> bool {
        let mut slow = self.slow();
        let count = slow.entry(peer).or_default();
        *count = if time < heartbeat { 0 } else { count.saturating_add(1) };
        *count == IN_A_ROW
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
    }
}
