//! Implementations of [`crate::seam::Disk`].
//!
//! - [`RealDisk`]: a directory of real files, held by one process at a time.
//! - [`MemDisk`]: memory that behaves like a disk at its worst, decided by a seed: what was not
//!   synced may be lost by the sector, writes and syncs fail on demand, space runs out, bytes flip.
//!
//! `disk::real` is the only module of this crate that may name `std::fs` and `std::thread`.

mod mem;
mod real;

#[cfg(test)]
mod tests;

use std::{io, time::Duration};

use crate::{seam::Disk, timer};

pub use mem::{Faults, MemDisk};
pub use real::{OpenError, RealDisk};

/// So much of a large file is read and checked at once: a millisecond of work, or less.
pub(crate) const PIECE: u64 = 1 << 20;

/// Reads what nobody waits for, at 20 MB a second or less: the log's syncs need the same disk.
pub(crate) async fn read_slowly(disk: &dyn Disk, file: &str, offset: u64, len: u64) -> io::Result<Vec<u8>> {
    const NANOS_PER_BYTE: u64 = 50;
    let data = disk.read(file, offset, len).await?;
    timer::sleep(Duration::from_nanos(data.len() as u64 * NANOS_PER_BYTE)).await;
    Ok(data)
}
