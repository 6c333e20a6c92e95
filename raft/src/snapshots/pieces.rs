//! The body of an encrypted snapshot: [sealed pieces](crate::seal) of 64 KiB each. The last one may be shorter, and
//! even an empty body has one.
//!
//! Each piece is bound to its number and to whether it is the last, so pieces cannot be reordered or cut off.

use std::fmt;

use crate::{
    seal::{OVERHEAD, Place, SealError, Sealer},
    wal::Group,
};

const PLAIN_BYTES: usize = 64 << 10;
const SEALED_BYTES: usize = PLAIN_BYTES + OVERHEAD;

/// Seals or opens one body, which arrives in chunks of any size.
pub(super) struct Pieces {
    sealer: Sealer,
    cluster: [u8; 32],
    group: Group,
    /// The snapshot's index and term.
    id: (u64, u64),
    next: u64,
    /// Input that may belong to the last piece.
    pending: Vec<u8>,
}

impl Pieces {
    pub fn new(sealer: Sealer, cluster: [u8; 32], group: Group, id: (u64, u64)) -> Self {
        Self { sealer, cluster, group, id, next: 0, pending: Vec::new() }
    }

    /// Returns the pieces that `chunk` completes. `ends` says that nothing follows it.
    pub fn seal(&mut self, chunk: &[u8], ends: bool) -> Vec<u8> {
        let mut sealed = Vec::new();
        self.split(chunk, ends, PLAIN_BYTES, |sealer, place, piece| sealer.seal(place, piece, &mut sealed));
        sealed
    }

    /// The inverse of [`seal`](Self::seal).
    pub fn open(&mut self, chunk: &[u8], ends: bool) -> Result<Vec<u8>, SealError> {
        let (mut plain, mut failure) = (Vec::new(), None);
        self.split(chunk, ends, SEALED_BYTES, |sealer, place, piece| match sealer.open(place, piece) {
            Ok((_, opened)) => plain.extend(opened),
            Err(error) => failure = Some(error),
        });
        failure.map_or(Ok(plain), Err)
    }

    fn split(&mut self, chunk: &[u8], ends: bool, size: usize, mut each: impl FnMut(&Sealer, &Place<'_>, &[u8])) {
        let Self { sealer, cluster, group, id: (index, term), next, pending } = self;
        pending.extend_from_slice(chunk);
        let mut emit = |bytes: &[u8], is_last| {
            let place = Place::Snapshot { cluster, group: *group, index: *index, term: *term, piece: *next, is_last };
            each(sealer, &place, bytes);
            *next += 1;
        };
        let before_last = pending.len().saturating_sub(1) / size * size;
        pending[..before_last].chunks(size).for_each(|piece| emit(piece, false));
        pending.drain(..before_last);
        if ends {
            emit(pending, true);
        }
    }
}

impl fmt::Debug for Pieces {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pieces").field("next", &self.next).finish_non_exhaustive()
    }
}

/// The size of the data in a body of `stored` bytes.
pub(super) fn plain_len(stored: u64) -> u64 {
    stored.saturating_sub(stored.div_ceil(SEALED_BYTES as u64) * OVERHEAD as u64)
}
