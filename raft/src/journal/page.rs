//! Frames, and finding a run of them in a volume.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Position, PositionError};
use crate::{machine::Stamp, plain};

/// Frames per entry of a [`SparseIndex`].
const STRIDE: u64 = 64;

/// Consecutive records, as they are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The position before the first record.
    pub after: Position,
    frames: Bytes,
}

impl Page {
    pub fn empty(after: Position) -> Self {
        Self { after, frames: Bytes::new() }
    }

    /// The encoded size.
    pub fn bytes(&self) -> usize {
        self.frames.len()
    }

    /// Each encoded record, with the position after it.
    pub fn records(&self) -> impl Iterator<Item = (Position, &[u8])> {
        let numbered = Frames(&self.frames).zip(self.after.sequence + 1..);
        numbered.map(|((at, record), sequence)| (Position { sequence, at }, record))
    }
}

pub(super) fn write_frame(at: Stamp, record: impl FnOnce(Vec<u8>) -> Vec<u8>, volume: Vec<u8>) -> Vec<u8> {
    /// Shorter lengths take one byte.
    const LONG: usize = 128;
    let volume = plain::write(&(at, 0_u8), volume);
    let start = volume.len();
    let mut volume = record(volume);
    match volume.len() - start {
        length @ ..LONG => volume[start - 1] = length as u8,
        length => drop(volume.splice(start - 1..start, plain::write(&length, Vec::new()))),
    }
    volume
}

/// Iterates over frames, and holds the unread bytes.
struct Frames<'a>(&'a [u8]);

impl<'a> Iterator for Frames<'a> {
    type Item = (Stamp, &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        let (frame, rest) = postcard::take_from_bytes(self.0).ok()?;
        self.0 = rest;
        Some(frame)
    }
}

/// The byte offset of every [`STRIDE`]-th frame of a volume.
#[derive(Clone, Debug, Default)]
pub(super) struct SparseIndex {
    offsets: Vec<u32>,
    frames: u64,
}

impl SparseIndex {
    pub fn of(volume: &[u8]) -> Self {
        let (mut index, mut frames, mut offset) = (Self::default(), Frames(volume), 0);
        while frames.next().is_some() {
            index.push(offset);
            offset = (volume.len() - frames.0.len()) as u32;
        }
        index
    }

    pub fn push(&mut self, offset: u32) {
        if self.frames.is_multiple_of(STRIDE) {
            self.offsets.push(offset);
        }
        self.frames += 1;
    }

    /// Copies a page out of `volume`, which begins at `start`. A slice would let a stalled reader pin the whole volume.
    pub fn page(
        &self,
        volume: &[u8],
        start: Position,
        after: Position,
        page_bytes: usize,
    ) -> Result<Page, PositionError> {
        let rest = self.seek(volume, start, after).ok_or(PositionError::Mismatch)?;
        let mut frames = Frames(rest);
        while rest.len() - frames.0.len() < page_bytes && frames.next().is_some() {}
        Ok(Page { after, frames: Bytes::copy_from_slice(&rest[..rest.len() - frames.0.len()]) })
    }

    /// The bytes after a position, if the volume has that position.
    fn seek<'a>(&self, volume: &'a [u8], start: Position, after: Position) -> Option<&'a [u8]> {
        if after == start {
            return Some(volume);
        }
        let nth = after.sequence.checked_sub(start.sequence + 1)?;
        let offset = *self.offsets.get(usize::try_from(nth / STRIDE).ok()?)?;
        let mut frames = Frames(&volume[offset as usize..]);
        let (at, _) = frames.nth((nth % STRIDE) as usize)?;
        (at == after.at).then_some(frames.0)
    }
}
