//! The on-disk format of a batch, and the classification of batches that fail verification.
//!
//! All integers are little-endian. A batch starts on a 4 KiB boundary and fills whole 4 KiB blocks of a zero-filled
//! segment. Blocks are written once, with two exceptions. Recovery rewrites the last batch, and damaged blocks as it
//! found them, to make its findings durable. A write that hit a full disk is retried in place.
//!
//! ```text
//! | header 80 | body: frames, see `frame` | filler 0xA5 ... | group ids u16 ... | footer 80 |
//!
//! header, and the footer is the same bytes again:
//!  0  magic "STAKEWAL"           40  durable: segment u64      everything before this place
//!  8  version u16                48  durable: offset u64       was durable when this was written
//! 10  0 u16                      56  body length u32
//! 12  checksum of the header     60  checksum of the body
//! 16  segment u64                64  group ids u32
//! 24  offset in it u64           68  checksum of the group ids
//! 32  batch number u64           72  sectors of 512 bytes that are all zero u32
//!                                76  "EOH."
//! ```
//!
//! Checksums are crc32c, seeded with the log's identity. The body's also covers segment and offset, so a block from
//! another log or a misdirected write fails verification. Magic, version and header checksum keep their offsets in all
//! future formats.
//!
//! In version 3 the body is one [sealed piece](crate::seal). Its length and checksum are those of the stored bytes.
//!
//! # Torn writes and corruption
//!
//! Batch numbers have no gaps. Batch n + 1 is written only after n is durable, so any header of n + 1 proves that n was
//! durable. Only the mark (see `labels`) can prove this for the last batch, so the format also makes torn writes
//! recognisable. Disks write whole sectors, here over zeros, so a torn write leaves one of two patterns:
//!
//! - *Missing sectors*: more all-zero sectors than the header counts. This is why the filler is not zero.
//! - *A prefix*: the last byte is zero instead of the footer's `.`.
//!
//! Anything else is corruption, even in the last batch. A header found at another position than the one it states is a
//! misdirected write, and the batch is missing from its own position.
//!
//! Without the mark, corruption that zeroes whole sectors or a suffix of the last batch is indistinguishable from a
//! torn write.

use std::{collections::BTreeSet, ops::Range};

use bytes::Bytes;

use super::{Group, Position, frame};

pub(super) const BLOCK: u64 = 4096;
pub(super) const HEADER: usize = 80;
pub(super) const FIRST_VERSION: u16 = 1;
/// Used only for batches with a record kind that version 1 lacks, so that an older release reports an unknown format
/// instead of mistaking the record for corruption.
pub(super) const CARRY_VERSION: u16 = 2;
/// Used for all encrypted batches.
pub(super) const SEALED_VERSION: u16 = 3;
/// The newest batch format.
pub(super) const VERSION: u16 = SEALED_VERSION;

const SECTOR: usize = 512;
const MAGIC: &[u8; 8] = b"STAKEWAL";
const END: &[u8; 4] = b"EOH.";
const FILLER: u8 = 0xA5;
/// Substituted for each byte of an unreadable block. It is not zero, because the block may have held data and must not
/// look like a torn write.
pub(super) const UNREADABLE: u8 = 0xEE;

pub(super) fn segment_file(dir: &str, segment: u64) -> String {
    format!("{dir}/{segment:016}.wal")
}

/// The initial CRC state, which ties checksums to the log's identity.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seed(pub u32);

impl Seed {
    pub fn new(identity: &[u8; 32]) -> Self {
        Self(crc32c::crc32c(identity))
    }

    pub fn checksum(self, parts: &[&[u8]]) -> u32 {
        parts.iter().fold(self.0, |crc, part| crc32c::crc32c_append(crc, part))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub place: Position,
    pub number: u64,
    pub durable: Position,
    pub body_len: u32,
    pub body_crc: u32,
    pub groups: u32,
    pub groups_crc: u32,
    pub zero_sectors: u32,
    pub is_sealed: bool,
}

impl Header {
    /// Bytes on the disk, a multiple of [`BLOCK`].
    pub fn extent(&self) -> u64 {
        extent(self.body_len as usize, self.groups as usize)
    }

    /// Restores the filler, which no checksum covers. A torn write that lost only filler is a valid batch. If it kept
    /// looking torn, later corruption in it would be mistaken for a torn write.
    pub fn fill(&self, batch: &mut [u8]) {
        let ids_at = batch.len() - HEADER - 2 * self.groups as usize;
        batch[HEADER + self.body_len as usize..ids_at].fill(FILLER);
    }

    fn encode(&self, seed: Seed, version: u16) -> [u8; HEADER] {
        let mut h = [0; HEADER];
        h[0..8].copy_from_slice(MAGIC);
        h[8..10].copy_from_slice(&version.to_le_bytes());
        h[16..24].copy_from_slice(&self.place.segment.to_le_bytes());
        h[24..32].copy_from_slice(&self.place.offset.to_le_bytes());
        h[32..40].copy_from_slice(&self.number.to_le_bytes());
        h[40..48].copy_from_slice(&self.durable.segment.to_le_bytes());
        h[48..56].copy_from_slice(&self.durable.offset.to_le_bytes());
        h[56..60].copy_from_slice(&self.body_len.to_le_bytes());
        h[60..64].copy_from_slice(&self.body_crc.to_le_bytes());
        h[64..68].copy_from_slice(&self.groups.to_le_bytes());
        h[68..72].copy_from_slice(&self.groups_crc.to_le_bytes());
        h[72..76].copy_from_slice(&self.zero_sectors.to_le_bytes());
        h[76..80].copy_from_slice(END);
        let crc = seed.checksum(&[&h[..12], &h[16..]]);
        h[12..16].copy_from_slice(&crc.to_le_bytes());
        h
    }

    fn decode(h: &[u8], seed: Seed) -> Parsed {
        let u32_at = |at: usize| u32::from_le_bytes(h[at..at + 4].try_into().expect("four bytes"));
        let u64_at = |at: usize| u64::from_le_bytes(h[at..at + 8].try_into().expect("eight bytes"));
        if &h[..8] != MAGIC || u32_at(12) != seed.checksum(&[&h[..12], &h[16..]]) {
            return Parsed::Nothing;
        }
        let version = u16::from_le_bytes([h[8], h[9]]);
        if !(FIRST_VERSION..=VERSION).contains(&version) {
            return Parsed::Newer(version);
        }
        Parsed::Header(Self {
            place: Position { segment: u64_at(16), offset: u64_at(24) },
            number: u64_at(32),
            durable: Position { segment: u64_at(40), offset: u64_at(48) },
            body_len: u32_at(56),
            body_crc: u32_at(60),
            groups: u32_at(64),
            groups_crc: u32_at(68),
            zero_sectors: u32_at(72),
            is_sealed: version == SEALED_VERSION,
        })
    }
}

enum Parsed {
    Nothing,
    Newer(u16),
    Header(Header),
}

/// On-disk size in bytes of a batch with `body` bytes of frames and `groups` group ids.
pub(super) fn extent(body: usize, groups: usize) -> u64 {
    ((2 * HEADER + body + 2 * groups) as u64).next_multiple_of(BLOCK)
}

/// Turns `buf`, which holds [`HEADER`] reserved bytes and the body, into a complete batch.
pub(super) fn assemble(
    mut buf: Vec<u8>,
    groups: &BTreeSet<Group>,
    seed: Seed,
    place: Position,
    number: u64,
    durable: Position,
    version: u16,
) -> Bytes {
    let body_len = buf.len() - HEADER;
    let body_crc = body_checksum(seed, place, &buf[HEADER..]);
    let total = extent(body_len, groups.len()) as usize;
    pad::<FILLER>(&mut buf, total);
    let ids_at = total - HEADER - 2 * groups.len();
    for (i, group) in groups.iter().enumerate() {
        buf[ids_at + 2 * i..][..2].copy_from_slice(&group.to_le_bytes());
    }
    let header = Header {
        place,
        number,
        durable,
        body_len: u32::try_from(body_len).expect("a batch of 4 GiB"),
        body_crc,
        groups: groups.len() as u32,
        groups_crc: seed.checksum(&[&buf[ids_at..total - HEADER]]),
        // The first and last sectors hold the header and footer, so they are never zero.
        zero_sectors: zero_sectors(&buf[SECTOR..total - SECTOR]),
        is_sealed: version == SEALED_VERSION,
    };
    let encoded = header.encode(seed, version);
    buf[..HEADER].copy_from_slice(&encoded);
    buf[total - HEADER..].copy_from_slice(&encoded);
    Bytes::from(buf)
}

/// Lengthens `buf` to `len` bytes. Valgrind would count an instruction for each byte of a `resize`.
pub(super) fn pad<const BYTE: u8>(buf: &mut Vec<u8>, len: usize) {
    const PIECE: usize = 2_048;
    buf.reserve_exact(len - buf.len());
    while buf.len() < len {
        buf.extend_from_slice(&const { &[BYTE; PIECE] }[..PIECE.min(len - buf.len())]);
    }
}

fn body_checksum(seed: Seed, place: Position, body: &[u8]) -> u32 {
    seed.checksum(&[&place.segment.to_le_bytes(), &place.offset.to_le_bytes(), body])
}

fn zero_sectors(bytes: &[u8]) -> u32 {
    bytes.chunks(SECTOR).filter(|sector| is_zero(sector)).count() as u32
}

fn is_zero(bytes: &[u8]) -> bool {
    const ZEROS: [u8; BLOCK as usize] = [0; BLOCK as usize];
    bytes.chunks(ZEROS.len()).all(|chunk| *chunk == ZEROS[..chunk.len()])
}

fn is_unreadable(block: &[u8]) -> bool {
    block.iter().all(|byte| *byte == UNREADABLE)
}

/// Returns the offset at which the trailing zeros begin. Compares whole blocks first, as a segment is mostly zeros.
pub(super) fn zeros_from(data: &[u8]) -> usize {
    let block = BLOCK as usize;
    let blocks = data.chunks(block).rposition(|block| !is_zero(block)).map_or(0, |at| at + 1);
    let used = &data[..(blocks * block).min(data.len())];
    used.iter().rposition(|b| *b != 0).map_or(0, |at| at + 1)
}

/// A region of a scanned segment.
#[derive(Debug)]
pub(super) enum Item {
    /// `opened` is the decrypted copy of a sealed body, which `sealing` adds after the scan.
    Good {
        header: Header,
        body: Range<usize>,
        opened: Option<Vec<u8>>,
        groups: BTreeSet<Group>,
    },
    Bad(Bad),
}

/// A run of blocks that holds data but no intact batch.
#[derive(Clone, Debug)]
pub(super) struct Bad {
    pub offset: u64,
    pub end: u64,
    /// The batch's number, if its header or footer is intact, and its groups, if those are readable too.
    pub batch: Option<(u64, Option<BTreeSet<Group>>)>,
    /// Batches that start in this region but belong elsewhere. There may be no other copy of them.
    pub misdirected: Vec<Misdirected>,
    pub bytes: Bytes,
    /// Whether the damage is consistent with a torn write.
    pub torn: bool,
    pub what: String,
}

/// A batch that was written to the wrong position.
#[derive(Clone, Debug)]
pub(super) struct Misdirected {
    pub number: u64,
    /// The segment that it belongs in.
    pub segment: u64,
    /// `None` if the group ids are unreadable.
    pub groups: Option<BTreeSet<Group>>,
}

/// The result of scanning a segment.
#[derive(Debug)]
pub(super) struct Scan {
    pub items: Vec<Item>,
    /// Offset for the next batch. Only zeros follow.
    pub end: u64,
}

/// Splits a segment into intact batches and damaged regions.
///
/// # Errors
/// Returns the format version of a batch that is too new to read.
pub(super) fn scan(data: &mut Vec<u8>, segment: u64, seed: Seed) -> Result<Scan, u16> {
    data.resize(data.len().next_multiple_of(BLOCK as usize), 0);
    let zeros_from = zeros_from(data);
    let mut items = Vec::new();
    let mut at = 0;
    while at < zeros_from {
        let place = Position { segment, offset: at as u64 };
        let end = match Header::decode(&data[at..at + HEADER], seed) {
            Parsed::Newer(version) => return Err(version),
            Parsed::Header(header) if header.place == place => {
                let end = at + header.extent() as usize;
                if end > data.len() {
                    data.resize(end, 0);
                }
                items.push(verify_batch(&data[..end], at, header, seed));
                end
            }
            Parsed::Header(header) => {
                let what = format!(
                    "it holds a batch that belongs to segment {} offset {}",
                    header.place.segment, header.place.offset
                );
                let bad = scan_headerless(data, at, zeros_from, seed, place, &what);
                let end = bad.end as usize;
                items.push(Item::Bad(bad));
                end
            }
            Parsed::Nothing => {
                let bad = scan_headerless(data, at, zeros_from, seed, place, "the header's checksum does not match");
                let end = bad.end as usize;
                items.push(Item::Bad(bad));
                end
            }
        };
        if let Some(Item::Bad(bad)) = items.last_mut() {
            bad.misdirected = misdirected(data, place, end, seed);
            bad.bytes = Bytes::copy_from_slice(&data[at..end]);
            if bad.bytes.chunks(BLOCK as usize).any(is_unreadable) {
                bad.what = "the disk cannot read it".into();
            }
        }
        at = end;
    }
    Ok(Scan { items, end: at as u64 })
}

/// Verifies the complete batches in `piece` and returns their total size in bytes. `piece` must start with the batch at
/// `place`.
///
/// # Errors
/// Returns the segment offset of the first damaged batch.
pub(super) fn verified_len(piece: &[u8], place: Position, seed: Seed) -> Result<usize, u64> {
    let mut at = 0;
    while let Some(header) = piece.get(at..at + HEADER) {
        let offset = place.offset + at as u64;
        let header = match Header::decode(header, seed) {
            Parsed::Header(header) if header.place == (Position { offset, ..place }) => header,
            _ => return Err(offset),
        };
        let Some(through) = piece.get(..at + header.extent() as usize) else { break };
        if let Item::Bad(_) = verify_batch(through, at, header, seed) {
            return Err(offset);
        }
        at = through.len();
    }
    Ok(at)
}

/// The header and body of the damaged batch at `place`, if both are intact.
pub(super) fn intact_body(batch: &[u8], place: Position, seed: Seed) -> Option<(Header, &[u8])> {
    let Parsed::Header(header) = Header::decode(batch.get(..HEADER)?, seed) else { return None };
    let body = batch.get(HEADER..HEADER + header.body_len as usize)?;
    (header.place == place && body_checksum(seed, place, body) == header.body_crc).then_some((header, body))
}

/// Finds headers between `place` and `end` that belong elsewhere. Even a misdirected write is sector-aligned.
fn misdirected(data: &[u8], place: Position, end: usize, seed: Seed) -> Vec<Misdirected> {
    let mut misdirected = Vec::new();
    for at in (place.offset as usize..end).step_by(SECTOR) {
        if let Parsed::Header(header) = Header::decode(&data[at..at + HEADER], seed)
            && header.place != (Position { segment: place.segment, offset: at as u64 })
        {
            let groups = group_ids(data, at + header.extent() as usize, &header, seed);
            misdirected.push(Misdirected { number: header.number, segment: header.place.segment, groups });
        }
    }
    misdirected
}

/// Verifies a batch whose header is intact.
fn verify_batch(data: &[u8], at: usize, header: Header, seed: Seed) -> Item {
    let end = data.len();
    let body = at + HEADER..at + HEADER + header.body_len as usize;
    let groups = group_ids(data, end, &header, seed);
    let body_good = body_checksum(seed, header.place, &data[body.clone()]) == header.body_crc;
    let footer_good = data[end - HEADER..] == data[at..at + HEADER];
    match groups {
        Some(groups) if body_good && footer_good => Item::Good { header, body, opened: None, groups },
        groups => {
            let from_body = || {
                let frames = frame::decode(&data[body.clone()])?;
                Some(frames.into_iter().map(|(group, _)| group).collect())
            };
            let what = match (body_good, groups.is_some()) {
                (false, _) => "the body's checksum does not match",
                (true, false) => "the checksum of its group ids does not match",
                (true, true) => "its footer differs from its header",
            };
            let zeros = zero_sectors(&data[at..end]);
            let groups = groups.or_else(|| if body_good && !header.is_sealed { from_body() } else { None });
            Item::Bad(Bad {
                offset: at as u64,
                end: end as u64,
                batch: Some((header.number, groups)),
                misdirected: Vec::new(),
                bytes: Bytes::new(),
                torn: zeros > header.zero_sectors || data[end - 1] == 0,
                what: what.into(),
            })
        }
    }
}

/// Delimits a region that starts without a valid header. It is either one batch identified by its footer, or
/// unidentified data that extends to the next batch with an intact header or footer.
fn scan_headerless(data: &[u8], at: usize, zeros_from: usize, seed: Seed, place: Position, what: &str) -> Bad {
    let block = BLOCK as usize;
    // Trailing zero blocks were never written, or never reached the disk.
    let limit = zeros_from.next_multiple_of(block);
    let mut batch = None;
    let mut end = at;
    loop {
        end += block;
        if let Parsed::Header(footer) = Header::decode(&data[end - HEADER..end], seed)
            && footer.place.segment == place.segment
            && footer.place.offset >= place.offset
            && footer.place.offset + footer.extent() == end as u64
        {
            let begin = footer.place.offset as usize;
            if begin > at {
                end = begin;
            } else {
                batch = Some((footer.number, group_ids(data, end, &footer, seed)));
            }
            break;
        }
        if end >= limit {
            break;
        }
        if let Parsed::Header(next) = Header::decode(&data[end..end + HEADER], seed)
            && next.place == (Position { segment: place.segment, offset: end as u64 })
        {
            break;
        }
    }
    let header_sector_missing = is_zero(&data[at..at + SECTOR]);
    let cut_within_header = zeros_from < at + HEADER;
    // An unreadable block among zeros is a bad sector in unused space. Next to other data, it may be a batch that
    // followed a misdirected one.
    let blocks = || data[at..end].chunks(block).filter(|block| !is_zero(block));
    let may_hide_a_batch = batch.is_none() && blocks().any(is_unreadable) && !blocks().all(is_unreadable);
    let torn = (header_sector_missing || cut_within_header) && !may_hide_a_batch;
    Bad {
        offset: at as u64,
        end: end as u64,
        batch,
        misdirected: Vec::new(),
        bytes: Bytes::new(),
        torn,
        what: what.into(),
    }
}

fn group_ids(data: &[u8], end: usize, header: &Header, seed: Seed) -> Option<BTreeSet<Group>> {
    let from = end.checked_sub(HEADER + 2 * header.groups as usize)?;
    let ids = data.get(from..end - HEADER)?;
    (seed.checksum(&[ids]) == header.groups_crc)
        .then(|| ids.as_chunks().0.iter().copied().map(Group::from_le_bytes).collect())
}
