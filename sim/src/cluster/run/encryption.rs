//! The keys of a [sealed](crate::plan::Setup::sealed) run, and L1 for their rotation: at rest, every file is under its
//! node's current key.

use stakehold_raft::{NodeId, seal::Keyring};

use super::Run;
use crate::{plan::Setup, rng, sealing};

/// The keys for a node's start, after `lives` earlier ones. Half of the nodes begin in the clear.
pub(super) fn keys_of(setup: &Setup, node: NodeId, lives: u64) -> Keyring {
    let first = rng::of(setup.choices, &[0x5EA1, u64::from(node.0)]) % 2;
    sealing::keyring(if setup.sealed { first + lives } else { 0 })
}

impl Run {
    /// A node whose rotation has not ended, in a sentence. A halted replica, or a log that may not carry entries
    /// forward, can hold it up for good.
    pub(super) fn unrotated(&self) -> Option<String> {
        if !self.setup.sealed || self.setup.tuning.format_held {
            return None;
        }
        self.nodes.iter().find_map(|(id, node)| {
            let host = &node.kernel()?.host;
            let (usage, is_halted) = (host.key_usage(), host.replicas().any(|group| group.status().halted.is_some()));
            (usage.pending() > 0 && !is_halted).then(|| format!("{id} has not rotated its key: {usage:?}"))
        })
    }
}
