//! The content hash, which distinguishes a retry from a different call under the same reference (invariant I4).

use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

/// A hash of a call's content; never [`ANY_CONTENT`].
pub fn content<T: Serialize>(call: &T) -> u64 {
    // Nearly all calls fit on the stack, and allocating would cost more than hashing.
    let mut short = [0; 192];
    let hash = match postcard::to_slice(call, &mut short) {
        Ok(bytes) => xxh3_64(bytes),
        Err(_) => xxh3_64(&postcard::to_vec(call).expect("calls are plain data")),
    };
    hash.max(1)
}

/// The content of a tombstone, which is stored before its instruction arrives and so matches any content.
pub(crate) const ANY_CONTENT: u64 = 0;
