//! Implementations of [`crate::seam::Disk`].
//!
//! - [`RealDisk`]: a directory of real files, locked by one process at a time.
//! - [`MemDisk`]: an in-memory disk with seeded fault injection: loss of unsynced sectors, failed writes and syncs, a
//!   full disk and flipped bits.
//!
//! `disk::real` is the only module of this crate that may use `std::fs` and `std::thread`.

mod mem;
mod real;

#[cfg(test)]
mod tests;
pub(crate) mod untouched;

use std::{io, time::Duration};

use crate::{seam::Disk, timer};

pub use mem::{Faults, MemDisk};
pub use real::{OpenError, RealDisk};

/// Bytes of a large file that are read and verified in one step: at most about a millisecond of work.
pub(crate) const PIECE: u64 = 1 << 20;

/// A background read, throttled to 20 MB/s because the log's syncs share the disk.
pub(crate) async fn read_slowly(disk: &dyn Disk, file: &str, offset: u64, len: u64) -> io::Result<Vec<u8>> {
    const NANOS_PER_BYTE: u64 = 50;
    let data = disk.read(file, offset, len).await?;
    timer::sleep(Duration::from_nanos(data.len() as u64 * NANOS_PER_BYTE)).await;
    Ok(data)
}
