//! The bytes of a file in memory, sector by sector. Most of a log is zeros or filler: such a sector is kept as one
//! byte, or a simulation would spend its processor's cache on them.
//!
//! What never lives here: what is durable, and what fails.

use std::{ops::Range, sync::Arc};

pub(super) const SECTOR: usize = 512;

#[derive(Clone, Default)]
pub(super) struct Contents {
    /// What the last one has behind `len` is zeros.
    sectors: Vec<Sector>,
    len: usize,
}

#[derive(Clone)]
enum Sector {
    Filled(u8),
    Mixed(Arc<[u8; SECTOR]>),
}

/// A sector as it once was, as far as the file went then.
#[derive(Clone)]
pub(super) struct Earlier {
    sector: Sector,
    len: usize,
}

impl Contents {
    pub fn len(&self) -> usize {
        self.len
    }

    /// Adds zeros until it is at least so long.
    pub fn grow(&mut self, len: usize) {
        self.len = self.len.max(len);
        self.sectors.resize(self.len.div_ceil(SECTOR), Sector::Filled(0));
    }

    /// It ends at `len`, if it was longer.
    pub fn truncate(&mut self, len: usize) {
        let len = self.len.min(len);
        self.write(len, &[0; SECTOR][..len.next_multiple_of(SECTOR) - len]);
        self.sectors.truncate(len.div_ceil(SECTOR));
        self.len = len;
    }

    /// Grows as far as it must.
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

    /// What there is of these bytes.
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

    /// One of its sectors, to be [put back](Self::put_back).
    pub fn keep(&self, nth: usize) -> Earlier {
        Earlier { sector: self.sectors[nth].clone(), len: SECTOR.min(self.len - nth * SECTOR) }
    }

    pub fn put_back(&mut self, nth: usize, earlier: &Earlier) {
        self.write(nth * SECTOR, &earlier.sector.bytes()[..earlier.len]);
    }
}

impl Earlier {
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

/// The sectors in which these bytes lie, and where in each.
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

    /// Often just at the edge of a sector.
    fn place() -> impl Strategy<Value = usize> {
        prop_oneof![0..4 * SECTOR, (0..4_usize, 0..3_usize).prop_map(|(nth, by)| (nth * SECTOR + by).saturating_sub(1))]
    }

    proptest! {
        #[test]
        fn it_is_a_list_of_bytes(steps in vec((0..4, place(), place(), 0..3_u8), 1..30)) {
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
