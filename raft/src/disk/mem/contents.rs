//! The bytes of an in-memory file, stored by sector. A log is mostly zeros and filler, so a uniform sector is stored as
//! one byte to save CPU cache in the simulator.
//!
//! Durability and faults are modelled in the parent module.

use std::{ops::Range, sync::Arc};

pub(super) const SECTOR: usize = 512;

#[derive(Clone, Default)]
pub(super) struct Contents {
    /// The last sector is zero-padded beyond `len`.
    sectors: Vec<Sector>,
    len: usize,
}

#[derive(Clone)]
enum Sector {
    Filled(u8),
    Mixed(Arc<[u8; SECTOR]>),
}

/// An earlier version of a sector, and how many of its bytes were within the file.
#[derive(Clone)]
pub(super) struct SavedSector {
    sector: Sector,
    len: usize,
}

impl Contents {
    pub fn len(&self) -> usize {
        self.len
    }

    /// Extends the file with zeros to at least `len` bytes.
    pub fn grow(&mut self, len: usize) {
        self.len = self.len.max(len);
        self.sectors.resize(self.len.div_ceil(SECTOR), Sector::Filled(0));
    }

    /// Shortens the file to at most `len` bytes.
    pub fn truncate(&mut self, len: usize) {
        let len = self.len.min(len);
        self.write(len, &[0; SECTOR][..len.next_multiple_of(SECTOR) - len]);
        self.sectors.truncate(len.div_ceil(SECTOR));
        self.len = len;
    }

    /// Writes at `offset`, extending the file if necessary.
    pub fn write(&mut self, offset: usize, mut data: &[u8]) {
        self.grow(offset + data.len());
        for (nth, within) in pieces(offset..offset + data.len()) {
            let (piece, rest) = data.split_at(within.len());
            self.sectors[nth] = match piece.try_into() {
                Ok(whole) => Sector::of(whole),
                Err(_) => {
                    let mut bytes = self.sectors[nth].bytes();
                    bytes[within].copy_from_slice(piece);
                    Sector::of(&bytes)
                }
            };
            data = rest;
        }
    }

    /// Reads the part of `range` that is within the file.
    pub fn read(&self, range: Range<usize>) -> Vec<u8> {
        let range = range.start.min(self.len)..range.end.min(self.len);
        let mut read = Vec::with_capacity(range.len());
        for (nth, within) in pieces(range) {
            match &self.sectors[nth] {
                Sector::Filled(byte) => read.resize(read.len() + within.len(), *byte),
                Sector::Mixed(bytes) => read.extend_from_slice(&bytes[within]),
            }
        }
        read
    }

    /// Saves a sector for [`put_back`](Self::put_back).
    pub fn keep(&self, nth: usize) -> SavedSector {
        SavedSector { sector: self.sectors[nth].clone(), len: SECTOR.min(self.len - nth * SECTOR) }
    }

    pub fn put_back(&mut self, nth: usize, saved: &SavedSector) {
        self.write(nth * SECTOR, &saved.sector.bytes()[..saved.len]);
    }
}

impl SavedSector {
    pub fn truncate(&mut self, len: usize) {
        self.len = self.len.min(len);
    }
}

impl Sector {
    fn of(bytes: &[u8; SECTOR]) -> Self {
        if bytes[1..] == bytes[..SECTOR - 1] { Self::Filled(bytes[0]) } else { Self::Mixed(Arc::new(*bytes)) }
    }

    fn bytes(&self) -> [u8; SECTOR] {
        match self {
            Self::Filled(byte) => [*byte; SECTOR],
            Self::Mixed(bytes) => **bytes,
        }
    }
}

/// Splits a byte range into sector numbers and the range within each sector.
fn pieces(bytes: Range<usize>) -> impl Iterator<Item = (usize, Range<usize>)> {
    (bytes.start / SECTOR..bytes.end.div_ceil(SECTOR)).map(move |nth| {
        let begins = nth * SECTOR;
        (nth, bytes.start.saturating_sub(begins)..SECTOR.min(bytes.end - begins))
    })
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

    use super::*;

    /// An offset, biased towards sector boundaries.
    fn place() -> impl Strategy<Value = usize> {
        prop_oneof![0..4 * SECTOR, (0..4_usize, 0..3_usize).prop_map(|(nth, by)| (nth * SECTOR + by).saturating_sub(1))]
    }

    proptest! {
        #[test]
        fn behaves_like_a_byte_vector(steps in vec((0..4, place(), place(), 0..3_u8), 1..30)) {
            let (mut contents, mut plain) = (Contents::default(), Vec::new());
            for (what, at, len, byte) in steps {
                match what {
                    0 => {
                        contents.truncate(at);
                        plain.truncate(at);
                    }
                    1 => {
                        contents.grow(at);
                        plain.resize(plain.len().max(at), 0);
                    }
                    _ => {
                        let data: Vec<u8> = (0..len).map(|nth| if what == 2 { byte } else { nth as u8 }).collect();
                        contents.write(at, &data);
                        plain.resize(plain.len().max(at + len), 0);
                        plain[at..at + len].copy_from_slice(&data);
                    }
                }
                prop_assert_eq!(&contents.read(0..usize::MAX), &plain);
                let part: Vec<u8> = plain.iter().skip(len).take(at).copied().collect();
                prop_assert_eq!(contents.read(len..len + at), part);
            }
        }
    }
}
