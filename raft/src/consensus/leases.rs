//! How long each peer may be silent when it leads.
//!
//! Timers are set node by node, so while an operator changes them they differ. Followers that went by their own would
//! depose a leader who beats more slowly, hand his cell back to him, and depose him again; and between two of his
//! beats they would tell a balancer that they cannot serve. So a node tells whoever asks it the time its lease, which
//! is its longest election timeout, and is waited for as long.
//!
//! What never rests on this: safety. No read and no vote goes by what is known here.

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
    /// Only those that are not the same.
    others: Mutex<BTreeMap<NodeId, Duration>>,
}

impl Leases {
    pub fn new(own: Duration) -> Self {
        Self { own, others: Mutex::default() }
    }

    fn others(&self) -> MutexGuard<'_, BTreeMap<NodeId, Duration>> {
        self.others.lock().expect("no code that holds this lock panics")
    }

    /// A peer says what its lease is; one whose program does not is taken to have this node's. True if it is another,
    /// and that is news.
    pub fn learn(&self, peer: NodeId, lease: Option<Duration>) -> bool {
        match lease.filter(|lease| *lease != self.own) {
            Some(lease) => self.others().insert(peer, lease) != Some(lease),
            None => {
                self.others().remove(&peer);
                false
            }
        }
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
        let says = |lease: Option<u64>| (leases.learn(peer, lease.map(ms)), leases.longer(peer));
        assert_eq!(says(Some(500)), (false, None));
        assert_eq!(says(Some(5_000)), (true, Some(ms(5_000))));
        assert_eq!(says(Some(5_000)), (false, Some(ms(5_000))), "it is told once");
        assert_eq!(leases.longer(NodeId(3)), None);
        assert_eq!(says(None), (false, None), "it was started again with an older program");
        assert_eq!(says(Some(200)), (true, None));
    }
}
