//! Damages a disk while its node is down.

use std::fmt;

use stakehold_raft::disk::MemDisk;

use crate::rng::Rng;

/// The end of a file is where what is young is, of which nothing else tells: half of all damage is there.
const YOUNG: u64 = 8 << 10;
/// What a disk writes whole or not at all.
const SECTOR: usize = 512;
/// What a file system gives a file, and a log its batches, whole numbers of.
const BLOCK: usize = 4096;
/// What a sector is filled with that is garbled.
const GARBAGE: u8 = 0x5A;

/// A bit that has flipped.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Flip {
    file: String,
    at: usize,
    bit: u8,
}

impl Flip {
    /// None if there is no such byte.
    fn on(disk: &MemDisk, file: String, at: usize, bit: u8) -> Option<Self> {
        disk.flip(&file, at, 1 << bit).then_some(Self { file, at, bit })
    }
}

impl fmt::Display for Flip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "bit {} of byte {} of {}", self.bit, self.at, self.file)
    }
}

/// Flips a bit in one of these files, if there are any with anything in them, and says where. Never in zeros
/// at the end, which nobody wrote. Only if it `may_zero` one, a sector can be all zeros then.
pub fn rot(disk: &MemDisk, rng: &mut Rng, may_zero: bool, which: impl Fn(&str) -> bool) -> Option<Flip> {
    let (name, data) = pick(disk, rng, which)?;
    let mut at = rng.below(data.len() as u64);
    if rng.percent(50) {
        at = data.len() as u64 - 1 - rng.below(YOUNG.min(data.len() as u64));
    }
    // Half of all bytes are filler, or padding.
    if rng.percent(50) {
        at = data[..=at as usize].iter().rposition(|byte| *byte != 0 && *byte != FILLER)? as u64;
    }
    let mut bit = rng.below(8) as u8;
    if !may_zero {
        bit = bit_to_flip(&data, at as usize, bit);
    }
    Flip::on(disk, name, at as usize, bit)
}

/// Flips a bit of what was written last to the youngest of these files, and says where.
pub fn rot_last(disk: &MemDisk, rng: &mut Rng, which: impl Fn(&str) -> bool) -> Option<Flip> {
    let (name, data) = written(disk, which).pop()?;
    let end = data.len().saturating_sub(BLOCK)..data.len();
    let places: Vec<usize> = end.filter(|at| ![0, FILLER].contains(&data[*at])).collect();
    let at = *places.get(rng.below(places.len() as u64) as usize)?;
    let bit = bit_to_flip(&data, at, rng.below(8) as u8);
    Flip::on(disk, name, at, bit)
}

/// A sector or a block of one of these files is zeros again, as if the disk had only said that it wrote it.
pub fn blank(disk: &MemDisk, rng: &mut Rng, which: impl Fn(&str) -> bool) -> Option<String> {
    let (name, data) = pick(disk, rng, which)?;
    let size = *rng.pick(&[SECTOR, BLOCK]);
    let from = rng.below(data.len() as u64) as usize / size * size;
    cover(disk, &name, from, &[0; BLOCK][..size]);
    Some(format!("a stretch of {size} bytes from byte {from} of {name}, now zeros,"))
}

/// A block of one of these files reads as another one does, as if the file system had given both the same place.
pub fn cross_link(disk: &MemDisk, rng: &mut Rng, which: impl Fn(&str) -> bool) -> Option<String> {
    let ((name, data), (other, others)) = (pick(disk, rng, &which)?, pick(disk, rng, &which)?);
    let [at, from] = [&data, &others].map(|data| rng.below(data.len() as u64) as usize / BLOCK * BLOCK);
    cover(disk, &name, at, others[from..].chunks(BLOCK).next()?);
    Some(format!("the block at {at} of {name}, now the one at {from} of {other},"))
}

/// The block at this byte of this file cannot be read, or is garbled at its beginning, its end or between. Only if it
/// `may_zero` anything, it can be blank or read as one of the `others` does.
pub fn block(
    disk: &MemDisk,
    rng: &mut Rng,
    may_zero: bool,
    (name, at): (&str, usize),
    others: impl Fn(&str) -> bool,
) -> Option<String> {
    let how = match rng.below(if may_zero { 5 } else { 2 }) {
        0 => {
            disk.spoil(name, at);
            "unreadable".into()
        }
        1 => {
            let from = *rng.pick(&[0, SECTOR, BLOCK - SECTOR]);
            cover(disk, name, at + from, &[GARBAGE; SECTOR]);
            format!("garbled in the sector at {from}")
        }
        2 => {
            cover(disk, name, at, &[0; BLOCK]);
            "zeros".into()
        }
        _ => {
            let (other, data) = pick(disk, rng, others)?;
            let from = rng.below(data.len() as u64) as usize / BLOCK * BLOCK;
            cover(disk, name, at, data[from..].chunks(BLOCK).next()?);
            format!("the one at {from} of {other}")
        }
    };
    Some(format!("the block at {at} of {name}, now {how},"))
}

/// Other bytes in the place of those from `from` on, as far as the file goes.
fn cover(disk: &MemDisk, name: &str, from: usize, with: &[u8]) {
    let data = disk.contents(name).unwrap_or_default();
    for ((at, old), new) in data.iter().enumerate().skip(from).zip(with) {
        disk.flip(name, at, old ^ new);
    }
}

/// A sector of one of these files cannot be read any more, if there is any with anything in it, and where that is.
pub fn spoil(disk: &MemDisk, rng: &mut Rng, which: impl Fn(&str) -> bool) -> Option<String> {
    let (name, data) = pick(disk, rng, which)?;
    let at = rng.below(data.len() as u64);
    disk.spoil(&name, at as usize);
    Some(format!("the sector with byte {at} of {name}"))
}

/// This bit of a byte, or the next if no other is set in the whole sector. All zeros, that would be a sector which a
/// stopped write has left out, and in a log's last batch nobody can tell the two apart.
pub fn bit_to_flip(data: &[u8], at: usize, bit: u8) -> u8 {
    let sector = at - at % SECTOR;
    let set: u32 = data[sector..data.len().min(sector + SECTOR)].iter().map(|byte| byte.count_ones()).sum();
    let only_one = set == 1 && data[at] == 1 << bit;
    (bit + u8::from(only_one)) % 8
}

/// What a log puts between its records and the end of a block.
const FILLER: u8 = 0xA5;

/// Everything from some byte on is gone from one of these files, as if it had never been written, or as if the
/// file had never been longer.
pub fn cut(disk: &MemDisk, rng: &mut Rng, which: impl Fn(&str) -> bool) -> Option<String> {
    let (name, data) = pick(disk, rng, which)?;
    let at = data.len() as u64 - 1 - rng.below(YOUNG.min(data.len() as u64));
    if rng.percent(50) {
        disk.cut(&name, at as usize);
        return Some(format!("{name} from byte {at} on"));
    }
    disk.shorten(&name, at as usize);
    Some(format!("the end of {name}, which has {at} bytes left,"))
}

/// One of these files is gone, or its end is.
pub fn lose(disk: &MemDisk, rng: &mut Rng, which: impl Fn(&str) -> bool) -> Option<String> {
    let (name, _) = pick(disk, rng, which)?;
    Some(lose_file(disk, rng, &name))
}

/// This file is gone, or has nothing in it, or ends too soon as a copy does that was stopped. Says what is missing.
pub fn lose_file(disk: &MemDisk, rng: &mut Rng, name: &str) -> String {
    let any = rng.below(written_bytes(&disk.contents(name).unwrap_or_default()) as u64) as usize;
    let Some(left) = *rng.pick(&[None, None, Some(0), Some(any), Some(any - any % BLOCK)]) else {
        disk.take(|other| other == name);
        return format!("all of {name}");
    };
    disk.shorten(name, left);
    format!("all but {left} bytes of {name}")
}

/// Where the zeros begin that nobody wrote.
pub fn written_bytes(data: &[u8]) -> usize {
    // By the sector first: a segment is mostly zeros.
    let blank = data.rchunks_exact(SECTOR).take_while(|sector| **sector == [0; SECTOR]).count();
    data[..data.len() - blank * SECTOR].iter().rposition(|byte| *byte != 0).map_or(0, |at| at + 1)
}

/// Those of these files in which anything was ever written, and what.
pub fn written(disk: &MemDisk, which: impl Fn(&str) -> bool) -> Vec<(String, Vec<u8>)> {
    let with_contents = |name: String| {
        let mut data = disk.contents(&name)?;
        data.truncate(written_bytes(&data));
        (!data.is_empty()).then_some((name, data))
    };
    disk.names().into_iter().filter(|name| which(name)).filter_map(with_contents).collect()
}

/// One of them.
fn pick(disk: &MemDisk, rng: &mut Rng, which: impl Fn(&str) -> bool) -> Option<(String, Vec<u8>)> {
    let written = written(disk, which);
    let any = rng.below(written.len() as u64) as usize;
    // The last is the youngest. Behind the first there is nothing that tells of it.
    let number = match rng.below(4) {
        0 | 1 => written.len().checked_sub(1)?,
        2 => 0,
        _ => any,
    };
    written.into_iter().nth(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_sector_is_all_zeros_for_a_bit_that_flips() {
        let mut data = vec![0; 3 * SECTOR];
        (data[600], data[1100], data[1200]) = (1 << 7, 1 << 7, 1);
        assert_eq!(bit_to_flip(&data, 600, 7), 0, "nothing else is in that sector");
        assert_eq!([bit_to_flip(&data, 600, 3), bit_to_flip(&data, 1100, 7), bit_to_flip(&data, 5, 2)], [3, 7, 2]);
    }
}
