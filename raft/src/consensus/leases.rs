//! The peers' leader leases, which determine how long a follower waits for each of them.
//!
//! Timers are configured per node, so they differ during a rolling change. Followers that used their own would depose a
//! leader with slower heartbeats, transfer the cell back and depose it again. They would also fail readiness checks
//! between its heartbeats. Each node therefore reports its lease, the maximum election timeout, in replies to time
//! requests.
//!
//! Safety never depends on this: no read or vote uses these values.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use crate::ids::NodeId;

/// The leases of peers, for all groups of a node.
#[derive(Debug)]
pub(crate) struct Leases {
    own: Duration,
    others: Mutex<BTreeMap<NodeId, Duration>>,
}

impl Leases {
    pub fn new(own: Duration) -> Self {
        Self { own, others: Mutex::default() }
    }

    fn others(&self) -> MutexGuard<'_, BTreeMap<NodeId, Duration>> {
        self.others.lock().expect("no code that holds this lock panics")
    }

    /// Records a peer's lease. Returns true if it has changed and differs from this node's.
    pub fn learn(&self, peer: NodeId, lease: Duration) -> bool {
        self.others().insert(peer, lease) != Some(lease) && lease != self.own
    }

    /// The peer's lease, if it is longer than this node's.
    pub fn longer(&self, peer: NodeId) -> Option<Duration> {
        self.others().get(&peer).copied().filter(|lease| *lease > self.own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_waited_for_longer_only_while_it_says_so() {
        let (peer, ms) = (NodeId(2), Duration::from_millis);
        let leases = Leases::new(ms(500));
        let says = |lease| (leases.learn(peer, ms(lease)), leases.longer(peer));
        assert_eq!(says(500), (false, None));
        assert_eq!(says(5_000), (true, Some(ms(5_000))));
        assert_eq!(says(5_000), (false, Some(ms(5_000))), "it is told once");
        assert_eq!(leases.longer(NodeId(3)), None);
        assert_eq!(says(200), (true, None));
    }
}
