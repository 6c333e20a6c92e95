//! Crash recovery: reads the log and prepares it for writing.
//!
//! For each region that fails verification, recovery decides whether it was ever durable. Any of these proves that it
//! was:
//!
//! - A later batch, or the mark.
//! - Damage that a torn write cannot cause (see `batch`).
//! - The batch's header at another position, which shows a misdirected write.
//! - An unlinked segment that still seems to hold live entries. The batch that released them must have been durable
//!   (see `replay`).
//!
//! A durable region is corrupt, and the groups with records in it are reported as damaged. Its batch number is never
//! reused, so that every later recovery reaches the same result. Any other region is an unacknowledged torn write: it
//! is discarded, and the next batch reuses its number.
//!
//! Unreadable blocks and a missing or truncated newest segment also count as damage. Two losses are undetectable: zeros
//! in place of everything written since the last mark, and loss of the log's end together with its mark.
//!
//! Recovery writes nothing until it has classified the whole log. It then syncs its evidence: the last batch, the
//! damaged regions, and the marks that name their groups. The evidence is kept until the surrounding segments are
//! unlinked, so a power failure cannot change the next recovery's result.

use std::{
    collections::{BTreeSet, VecDeque},
    io,
};

use bytes::Bytes;

use super::{
    Recovered, WalConfig, WalError,
    batch::{self, BLOCK, Bad, Seed, UNREADABLE, segment_file},
    labels::{self, Mark, SLOTS, Slots, mark_file},
    replay::{Replay, Tail},
    sealing::{BatchSealer, SegmentKeys},
    writer::{Active, Start},
};
use crate::{
    seal::KeyId,
    seam::{Disk, World},
};

pub(super) struct Opened {
    pub recovered: Recovered,
    pub start: Start,
}

fn failed(what: &str) -> impl FnOnce(io::Error) -> WalError {
    let what = what.to_owned();
    move |source| WalError::Io { what, source }
}

/// Reads the first `len` bytes of a file, filling blocks that the disk cannot read with [`UNREADABLE`].
async fn read(disk: &dyn Disk, file: &str, len: u64) -> Result<Vec<u8>, WalError> {
    match disk.read(file, 0, len).await {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            tracing::error!(file, %error, "the disk cannot read all of this file, and may be about to fail");
        }
        read => return read.map_err(failed(file)),
    }
    let mut data = Vec::with_capacity(len as usize);
    for at in (0..len).step_by(BLOCK as usize) {
        let block = BLOCK.min(len - at);
        match disk.read(file, at, block).await {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                data.resize(data.len() + block as usize, UNREADABLE);
            }
            read => data.extend(read.map_err(failed(file))?),
        }
    }
    Ok(data)
}

pub(super) async fn open(world: &World, config: &WalConfig) -> Result<Opened, WalError> {
    let disk = &*world.disk;
    let dir = config.dir.as_str();
    let seed = Seed::new(&config.identity);
    let names = disk.list(dir).await.map_err(failed(dir))?;
    let ids: Vec<u64> = names.iter().filter_map(|name| name.strip_suffix(".wal")?.parse().ok()).collect();

    let super_file = format!("{dir}/superblock");
    let founded = names.iter().any(|name| name == "superblock");
    let superblock = labels::superblock(&config.identity, world.node);
    let mut superblock_intact = false;
    if founded {
        let data = read(disk, &super_file, 2 * BLOCK).await?;
        labels::check_superblock(&data, &super_file, &config.identity, world.node)?;
        superblock_intact = data == superblock;
    } else if !ids.is_empty() {
        return Err(WalError::Superblock { file: super_file });
    }
    let marks = if names.iter().any(|name| name == "mark") {
        let file = mark_file(dir);
        Mark::read(&read(disk, &file, SLOTS as u64 * BLOCK).await?, seed)
    } else {
        Default::default()
    };

    let mut replay = Replay::new(dir, marks);
    let (sealer, mut files) = (BatchSealer::new(world, config), Vec::new());
    for segment in ids {
        let file = segment_file(dir, segment);
        let len = disk.len(&file).await.map_err(failed(&file))?;
        let mut data = read(disk, &file, len).await?;
        let mut scan = batch::scan(&mut data, segment, seed).map_err(|found| WalError::Newer {
            file: file.clone(),
            found,
            known: batch::VERSION,
        })?;
        let keys = sealer.open_all(&mut scan.items, &data, seed, segment);
        let keys = keys.map_err(|error| WalError::Sealed { file, error })?;
        files.push(Segment { id: segment, len, end: scan.end, empty: scan.items.is_empty(), keys });
        replay.segment(segment, scan.items, data);
    }
    let tail = replay.finish(is_cut_short(&replay, &files));

    if !superblock_intact {
        if founded {
            tracing::warn!(file = super_file, "one of two copies was damaged and is written again");
        }
        // On a full disk, one intact copy suffices until a later start.
        match disk.replace(&super_file, superblock).await {
            Err(error) if founded && error.kind() == io::ErrorKind::StorageFull => {}
            replaced => replaced.map_err(failed(&super_file))?,
        }
    }
    let mark_file = mark_file(dir);
    // This also syncs the directory. A killed process may have left a spare segment whose directory entry is not
    // durable, and batches written to it must survive a power failure.
    labels::preallocate_marks(disk, &mark_file).await.map_err(failed(&mark_file))?;
    prepare_for_writing(disk, config, seed, replay, files, tail).await
}

async fn write(disk: &dyn Disk, file: &str, offset: u64, bytes: Bytes) -> Result<(), WalError> {
    disk.write(file, offset, bytes, true).await.map_err(failed(file))
}

/// A segment file's length and the offset at which its records end.
struct Segment {
    id: u64,
    len: u64,
    end: u64,
    empty: bool,
    /// The keys of its intact bodies.
    keys: BTreeSet<Option<KeyId>>,
}

/// Returns the slot and mark with the highest batch number. Ties go to the mark that allows more later writes.
fn newest_mark<'a>(replay: &'a Replay<'_>) -> Option<(usize, &'a Mark)> {
    let marks = replay.marks.iter().enumerate().filter_map(|(slot, mark)| Some((slot, mark.as_ref()?)));
    marks.max_by_key(|(_, mark)| (mark.number, mark.open_to))
}

/// Whether the active segment is missing or truncated. No crash causes this, because segments are preallocated. A busy
/// log's mark is stale, so the extent of the loss is unknown.
fn is_cut_short(replay: &Replay<'_>, files: &[Segment]) -> bool {
    let Some((_, mark)) = newest_mark(replay) else { return false };
    let segment = mark.durable.segment;
    // A later batch may be in a lower-numbered segment, because older releases reuse the ids of lost segments.
    let has_later_batch = replay.expected.is_some_and(|next| next > mark.number + 1);
    let moved_on = has_later_batch && replay.last_good.is_some_and(|last| last.segment != segment);
    let was_written = mark.open_to > 0 && !moved_on;
    // One blank block after the records proves that no later block was written.
    let has_its_end = |file: &Segment| !file.empty && file.len >= mark.open_to.min(file.end + BLOCK);
    was_written && !files.iter().any(|file| file.id == segment && has_its_end(file))
}

/// Syncs the evidence, removes unusable trailing segments and decides where the writer resumes.
async fn prepare_for_writing(
    disk: &dyn Disk,
    config: &WalConfig,
    seed: Seed,
    mut replay: Replay<'_>,
    files: Vec<Segment>,
    tail: Tail,
) -> Result<Opened, WalError> {
    let dir = config.dir.as_str();
    let last = replay.last_good;
    // The last batch may exist only in the page cache, even after a failed sync. Rewrite and sync it before it is
    // relied on.
    if let Some(place) = last {
        let bytes = Bytes::from(std::mem::take(&mut replay.last_batch));
        write(disk, &segment_file(dir, place.segment), place.offset - bytes.len() as u64, bytes).await?;
    }
    // Sync the evidence of missing batches too, so that the next recovery reaches the same result.
    if !tail.cut {
        for (segment, Bad { offset, mut bytes, .. }) in std::mem::take(&mut replay.pending) {
            let len = files.iter().find(|file| file.id == segment).map_or(0, |file| file.len);
            // The scan padded the file with zeros. Writing those would need disk space.
            bytes.truncate(len.saturating_sub(offset) as usize);
            write(disk, &segment_file(dir, segment), offset, bytes).await?;
        }
    }
    for (slot, mark) in replay.marks.iter().enumerate().filter(|(slot, _)| replay.evidence[*slot]) {
        if let Some(mark) = mark {
            write(disk, &mark_file(dir), slot as u64 * BLOCK, mark.encode(seed)).await?;
        }
    }
    let mut active = None;
    let mut spares = VecDeque::new();
    let mut keys = SegmentKeys::new();
    // That the marked segment is missing or blank may be the only evidence of a loss. Never reuse its id: a torn write
    // there would make the segment look complete.
    let marked = newest_mark(&replay).map_or(0, |(_, mark)| mark.durable.segment);
    let first_free = marked + 1;
    let mut next_segment = first_free;
    // Damaged segments are kept. New batches must follow them, not go into an older segment that was zeroed.
    let newest_kept = if tail.cut {
        last.map(|place| place.segment)
    } else {
        files.iter().rfind(|file| !file.empty).map(|file| file.id)
    };
    for file in files {
        let beyond = Some(file.id) > newest_kept;
        if beyond {
            if file.empty && file.len >= config.segment_bytes && file.id >= first_free {
                spares.push_back(file.id);
            } else {
                let name = segment_file(dir, file.id);
                disk.remove(&name).await.map_err(failed(&name))?;
                continue;
            }
        } else if last.is_some_and(|place| file.id == place.segment) {
            // A file that lost only blank blocks would look truncated once it was filled.
            let was_longer = |mark: &Mark| mark.durable.segment == file.id && mark.open_to > file.len;
            let is_whole = file.end <= file.len && !replay.marks.iter().flatten().any(was_longer);
            if tail.clean && is_whole && !replay.index.has_hole(file.id) {
                active = Some(Active {
                    id: file.id,
                    file: segment_file(dir, file.id).into(),
                    len: file.len,
                    next: file.end,
                });
            }
        }
        let is_spare = file.empty && beyond;
        if !is_spare {
            // Index even a segment with no intact batch, so that it is unlinked in turn. If it stayed, every recovery
            // would report its unlinked neighbours as lost.
            replay.index.touch(file.id);
            // Remains that nothing identifies may be in the clear.
            keys.insert(file.id, if file.keys.is_empty() { [None].into() } else { file.keys });
        }
        next_segment = first_free.max(file.id + 1);
    }
    let mut slots = Slots { evidence: replay.evidence, relied_on: newest_mark(&replay).map(|(slot, _)| slot) };
    // The previous process may have died between a segment's first batch and its mark.
    if let Some(durable) = last.filter(|_| tail.cut) {
        let open_to = active.as_ref().map_or(0, |active| active.len);
        let mark = Mark { durable, number: tail.next - 1, groups: replay.last_groups.clone(), open_to };
        slots.write(disk, dir, mark.encode(seed), true).await.map_err(failed(&mark_file(dir)))?;
    }
    let Replay { groups, index, ends, last_groups, damaged, lost, .. } = replay;
    let recovered = Recovered { groups, cut_bytes: tail.cut_bytes, damaged, lost };
    let start = Start {
        index,
        ends,
        keys,
        active,
        spares,
        next_segment,
        number: tail.next,
        durable: last.unwrap_or_default(),
        last_groups: if tail.cut { last_groups } else { BTreeSet::new() },
        slots,
    };
    Ok(Opened { recovered, start })
}
