//! Verifies the log while it is in use, to find damage before recovery does: a corrupt batch, or non-zero bytes in the
//! space for future batches. The scrubber never repairs in place. It retires a damaged segment, which is then unlinked
//! as usual once it has no live entries.

use std::{io, sync::Arc};

use super::{
    Position, WalConfig,
    batch::{self, Seed, segment_file},
    writer::Shared,
};
use crate::{
    disk::{self, PIECE},
    limit, reached,
    seam::Disk,
};

pub(super) struct Scrubber {
    disk: Arc<dyn Disk>,
    dir: String,
    seed: Seed,
    log: Arc<Shared>,
}

impl Scrubber {
    pub fn new(disk: Arc<dyn Disk>, config: &WalConfig, log: Arc<Shared>) -> Self {
        Self { disk, dir: config.dir.clone(), seed: Seed::new(&config.identity), log }
    }

    /// See [`Wal::scrub`](super::Wal::scrub).
    pub async fn scrub(&self) {
        // Newest first, because retiring a segment also retires all older ones.
        for segment in self.log.segments_in_use().into_iter().rev() {
            let Some(end) = self.log.end_of(segment) else { continue };
            let file = segment_file(&self.dir, segment);
            self.disk.uncache(&file);
            let read = self.read(&file, Position { segment, offset: end }).await;
            self.disk.uncache(&file);
            match read {
                Ok(()) => {}
                // The segment was unlinked during the read.
                Err(_) if self.log.end_of(segment).is_none() => {}
                Err(error) if matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::NotFound) => {
                    reached!("scrub.log_damaged");
                    let next = match self.log.retire(segment) {
                        true => "its live records are being rewritten; look at the disk",
                        false => "make room for another, and do not stop this node before the next scrub",
                    };
                    tracing::error!(file, %error, "a segment of the log is damaged: {next}");
                }
                Err(error) => tracing::warn!(file, %error, "a segment of the log could not be read back"),
            }
        }
    }

    /// Verifies a segment whose durable batches end at `end`. Returns `InvalidData` if it is damaged.
    async fn read(&self, file: &str, end: Position) -> io::Result<()> {
        self.read_batches(file, end).await?;
        // Recovery ignores data after the last batch of a sealed segment, because no batch number is missing.
        if end.segment >= self.log.blank_from().segment {
            self.read_blank(file, end).await?;
        }
        Ok(())
    }

    async fn read_batches(&self, file: &str, end: Position) -> io::Result<()> {
        let mut next = Position { offset: 0, ..end };
        // Bytes read but not yet verified, starting at `next`.
        let mut data = Vec::new();
        while next < end {
            let from = next.offset + data.len() as u64;
            let piece = disk::read_slowly(&*self.disk, file, from, piece_bytes().min(end.offset - from)).await?;
            data.extend_from_slice(&piece);
            let verified_len = batch::verified_len(&data, next, self.seed).map_err(damaged_at)?;
            if piece.is_empty() {
                return Err(damaged_at(from));
            }
            data.drain(..verified_len);
            next.offset += verified_len as u64;
        }
        Ok(())
    }

    async fn read_blank(&self, file: &str, mut next: Position) -> io::Result<()> {
        loop {
            let piece = disk::read_slowly(&*self.disk, file, next.offset, piece_bytes()).await?;
            if piece.is_empty() {
                return Ok(());
            }
            // Fetch this after the read, during which the writer may have advanced.
            let blank_from = self.log.blank_from().max(next);
            let zeros_from = Position { offset: next.offset + batch::zeros_from(&piece) as u64, ..next };
            if zeros_from > blank_from {
                return Err(damaged_at(zeros_from.offset - 1));
            }
            next.offset += piece.len() as u64;
        }
    }
}

fn piece_bytes() -> u64 {
    limit!(PIECE, miniature = 8 * batch::BLOCK)
}

fn damaged_at(offset: u64) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("at offset {offset} it is not what was written"))
}
