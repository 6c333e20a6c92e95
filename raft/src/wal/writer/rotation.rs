//! The writer's part in a key rotation: it counts segments by key, and retires those that need an older one.

use std::collections::BTreeMap;

use super::{PendingBatch, Shared};
use crate::seal::KeyId;

impl Shared {
    /// See [`Wal::rotate_key`](crate::wal::Wal::rotate_key).
    pub fn rotate_key(&self) {
        self.outdate(|key| key != self.key);
    }

    /// Retires the segments up to the newest whose key passes the test. False if that has to wait.
    pub fn outdate(&self, is_outdated: impl Fn(Option<KeyId>) -> bool) -> bool {
        let mut state = self.state();
        // On a full disk, the active segment may be the only space left for cancels and settlement.
        if state.full || state.write_blocked || state.spares.is_empty() || state.refused.is_some() {
            return false;
        }
        let newest = state.keys.iter().rfind(|(_, keys)| keys.iter().any(|key| is_outdated(*key)));
        if let Some((&segment, _)) = newest
            && state.index.outdate(segment)
        {
            // Only a write releases segments, and an idle log has none.
            state.queue.push_back(PendingBatch::new_segment());
            self.wake_writer.notify_one();
        }
        true
    }

    pub fn segments_by_key(&self) -> BTreeMap<Option<KeyId>, u64> {
        let mut counts = BTreeMap::new();
        for key in self.state().keys.values().flatten() {
            *counts.entry(*key).or_default() += 1;
        }
        counts
    }
}
