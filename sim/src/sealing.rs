//! Encryption at rest in simulations: keys that change from start to start, and the check that no nonce repeats.

use std::{cell::RefCell, collections::BTreeSet, sync::Arc};

use stakehold_raft::seal::{Key, KeyId, Keyring, Sealer};

use crate::cluster::SimEntropy;

/// The number of keys after which a node gets no new one.
pub(crate) const KEYS_MAX: u64 = 4;

/// The first `count` keys. A count that rises with each start migrates a disk from the clear, and then rotates its key.
pub(crate) fn keyring(count: u64) -> Keyring {
    (1..=count.min(KEYS_MAX)).map(|n| Key::new([n as u8; 32])).collect()
}

/// Has every key, and seals with nonces from `seed`.
pub(crate) fn sealer(seed: u64) -> Sealer {
    Sealer::new(keyring(KEYS_MAX), Arc::new(SimEntropy { seed, drawn: 0.into() }))
}

/// Opens the data of any node.
pub(crate) fn opener() -> Sealer {
    sealer(0)
}

/// The nonces of all pieces that were sealed in a run, on any node.
#[derive(Debug, Default)]
pub(crate) struct Nonces(RefCell<BTreeSet<(KeyId, [u8; 24])>>);

impl Nonces {
    /// Fails if the key was used with this nonce before, whatever the contents.
    pub fn record(&self, key: KeyId, nonce: [u8; 24]) -> Result<(), String> {
        let is_new = self.0.borrow_mut().insert((key, nonce));
        if is_new { Ok(()) } else { Err(format!("key {key} seals a second piece with the nonce {nonce:02x?}")) }
    }
}
