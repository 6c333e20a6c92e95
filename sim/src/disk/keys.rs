//! The keys and the entropy of an episode's starts. They are apart from its dice, which a sealed episode leaves alone.

use std::{cell::Cell, sync::Arc};

use stakehold_raft::seal::{Keyring, Sealer};

use crate::{cluster::SimEntropy, sealing};

/// Starts of the log, or of the snapshot store, for which a key stays the current one.
const STARTS_PER_KEY: u64 = 3;

thread_local! {
    /// The starts so far in the episode that this thread runs, if it is sealed.
    static STARTS: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Runs an episode whose first start is in the clear, and whose later ones get more and more keys.
pub(super) fn sealed<R>(episode: impl FnOnce() -> R) -> R {
    STARTS.set(Some(0));
    let result = episode();
    STARTS.set(None);
    result
}

/// The keys for the next start, and entropy that no other start has. There are no keys outside [`sealed`].
pub(super) fn next_start() -> (Keyring, Arc<SimEntropy>) {
    let starts = STARTS.replace(STARTS.get().map(|starts| starts + 1)).unwrap_or(0);
    (sealing::keyring(starts.div_ceil(STARTS_PER_KEY)), Arc::new(SimEntropy { seed: starts, drawn: 0.into() }))
}

pub(super) fn next_sealer() -> Sealer {
    let (keys, entropy) = next_start();
    Sealer::new(keys, entropy)
}
