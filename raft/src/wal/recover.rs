//! Reads the log back. The question at every place that does not read back is: was this ever
//! durable? If a later batch, the mark, or the shape of the damage itself says so (`batch`), it is
//! bit rot, and the groups that had records there are named; if not, it is a stopped write, of
//! which nobody was told, and it is cut. After a cut the next batch takes the same number again,
//! after rot the number stays missing for ever, so that every later recovery judges alike.
//!
//! Two more things say so. A batch whose header lies where another batch belongs was written to the wrong
//! place, and is missing in its own. And a segment that is gone was unlinked when the batch that made it
//! superfluous was durable; groups whose live entries were in it have lost that batch (`fold`).
//!
//! A block that the disk cannot read counts as damage, too, and so does a newest segment that is gone or cut short.
//! What nobody can tell: zeros in place of all that was written since the last mark, or the end of the log gone
//! together with the mark that told of it.
//!
//! Nothing is written before all of it is read and judged. What the judgement rests on is made durable then,
//! and kept until nobody needs the segments around what is missing: the last batch, what is left of what
//! does not read back, the mark that says whose it was. The next recovery finds the same, whatever a power
//! loss takes in between.

use std::{
    collections::{BTreeSet, VecDeque},
    io,
};

use bytes::Bytes;

use super::{
    Recovered, WalConfig, WalError,
    batch::{self, BLOCK, Bad, Seed, UNREADABLE, segment_file},
    labels::{self, Mark, SLOTS, Slots, mark_file},
    replay::{Fold, Tail},
    writer::{Active, Start},
};
use crate::{
    mistake,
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

/// Reads the first `len` bytes of a file. Of what the disk has lost, whole blocks are [`UNREADABLE`].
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
    let mut label_whole = false;
    if founded {
        let data = read(disk, &super_file, 2 * BLOCK).await?;
        labels::check_superblock(&data, &super_file, &config.identity, world.node)?;
        label_whole = data == superblock;
    } else if !ids.is_empty() {
        return Err(WalError::Superblock { file: super_file });
    }
    let marks = match names.iter().any(|name| name == "mark") {
        true if !mistake!("wal.mark_not_read") => {
            let file = mark_file(dir);
            Mark::read(&read(disk, &file, SLOTS as u64 * BLOCK).await?, seed)
        }
        _ => Default::default(),
    };

    let mut fold = Fold::new(dir, marks);
    let mut files = Vec::new();
    for segment in ids {
        let file = segment_file(dir, segment);
        let len = disk.len(&file).await.map_err(failed(&file))?;
        let mut data = read(disk, &file, len).await?;
        let scan = batch::scan(&mut data, segment, seed).map_err(|found| WalError::Newer {
            file,
            found,
            known: batch::VERSION,
        })?;
        files.push(Segment { id: segment, len, end: scan.end, empty: scan.items.is_empty() });
        fold.segment(segment, scan.items, data);
    }
    let tail = fold.finish(is_cut_short(&fold, &files) && !mistake!("wal.short_file_not_noticed"));

    if !label_whole || mistake!("log.label_written_at_every_start") {
        if founded {
            tracing::warn!(file = super_file, "one of two copies was damaged and is written again");
        }
        // One copy will do until a start finds room.
        let can_wait = founded && !mistake!("log.label_written_at_every_start");
        match disk.replace(&super_file, superblock).await {
            Err(error) if can_wait && error.kind() == io::ErrorKind::StorageFull => {}
            replaced => replaced.map_err(failed(&super_file))?,
        }
    }
    let mark_file = mark_file(dir);
    // With its own name those of the segments are durable: a spare one may be from a process that was killed
    // before that was so, and what is written to it now is to be found after a power loss.
    labels::make_room_for_marks(disk, &mark_file).await.map_err(failed(&mark_file))?;
    settle(disk, config, seed, fold, files, tail).await
}

async fn write(disk: &dyn Disk, file: &str, offset: u64, bytes: Bytes) -> Result<(), WalError> {
    disk.write(file, offset, bytes, true).await.map_err(failed(file))
}

/// A segment's file, and where its records end.
struct Segment {
    id: u64,
    len: u64,
    end: u64,
    empty: bool,
}

/// The mark of the latest batch, and its slot. Of two for the same batch, the one by which more may have followed.
fn newest_mark<'a>(fold: &'a Fold<'_>) -> Option<(usize, &'a Mark)> {
    let marks = fold.marks.iter().enumerate().filter_map(|(slot, mark)| Some((slot, mark.as_ref()?)));
    marks.max_by_key(|(_, mark)| (mark.number, mark.open_to))
}

/// Whether the segment that was being written has lost its end, or everything. A busy log's mark is old: nobody knows
/// what was behind it. Segments have their whole length before they are written to, so no crash does that.
fn is_cut_short(fold: &Fold<'_>, files: &[Segment]) -> bool {
    let Some((_, mark)) = newest_mark(fold) else { return false };
    let segment = mark.durable.segment;
    // A later batch may be in a segment with a lower number: older programs take the names of lost ones again.
    let went_on = fold.expected.is_some_and(|next| next > mark.number + 1);
    let went_elsewhere = went_on && fold.last_good.is_some_and(|last| last.segment != segment);
    let was_written = mark.open_to > 0 && !went_elsewhere;
    // A block that was never written says that none behind it was.
    let has_its_end = |file: &Segment| !file.empty && file.len >= mark.open_to.min(file.end + BLOCK);
    was_written && !files.iter().any(|file| file.id == segment && has_its_end(file))
}

/// Makes the end of the log fit to be written on.
async fn settle(
    disk: &dyn Disk,
    config: &WalConfig,
    seed: Seed,
    mut fold: Fold<'_>,
    files: Vec<Segment>,
    tail: Tail,
) -> Result<Opened, WalError> {
    let dir = config.dir.as_str();
    let last = fold.last_good;
    // The last batch may be whole in the page cache and nowhere else, even behind a sync that
    // failed: before anyone relies on it, the same bytes are written again and synced.
    if let Some(place) = last.filter(|_| !mistake!("wal.last_batch_not_synced_again")) {
        let bytes = Bytes::from(std::mem::take(&mut fold.last_batch));
        write(disk, &segment_file(dir, place.segment), place.offset - bytes.len() as u64, bytes).await?;
    }
    // And so is what says that something is missing, and whose it was: the next recovery is to judge alike.
    if !tail.cut && !mistake!("wal.verdict_not_synced") {
        for (segment, Bad { offset, mut bytes, .. }) in std::mem::take(&mut fold.pending) {
            let len = files.iter().find(|file| file.id == segment).map_or(0, |file| file.len);
            // What was read behind the end of the file is zeros, and needs no room.
            bytes.truncate(len.saturating_sub(offset) as usize);
            write(disk, &segment_file(dir, segment), offset, bytes).await?;
        }
    }
    for (slot, mark) in fold.marks.iter().enumerate().filter(|(slot, _)| fold.telling[*slot]) {
        if let Some(mark) = mark {
            write(disk, &mark_file(dir), slot as u64 * BLOCK, mark.encode(seed)).await?;
        }
    }
    let mut active = None;
    let mut spares = VecDeque::new();
    // That the mark's segment is gone or blank may be all that says how much is missing. Its name is not taken again: a
    // stopped write there would make it look as if it had its end.
    let marked = newest_mark(&fold).map_or(0, |(_, mark)| mark.durable.segment);
    let first_free = if mistake!("wal.lost_segment_named_again") { 1 } else { marked + 1 };
    let mut next_segment = first_free;
    // Damage stays, and what is written from now on must lie behind it: not in an older segment that has lost everything.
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
        } else if let Some(place) = last.filter(|place| file.id == place.segment) {
            // A file that has lost only blank blocks would look cut short once it is full.
            let was_longer = |mark: &Mark| mark.durable.segment == file.id && mark.open_to > file.len;
            let is_whole = file.end <= file.len && !fold.marks.iter().flatten().any(was_longer);
            if mistake!("wal.remains_written_over") {
                active = Some(Active { id: file.id, len: file.len, next: place.offset });
            } else if tail.clean && is_whole && !fold.book.has_hole(file.id) {
                active = Some(Active { id: file.id, len: file.len, next: file.end });
            }
        }
        let is_spare = file.empty && (beyond || mistake!("wal.emptied_segment_left"));
        if !is_spare && !mistake!("wal.rotten_segment_left") {
            // Nothing in it may be good, and it goes all the same when those before it go: were it to stay,
            // all that lay beside it would be missed each time the log is opened.
            fold.book.touch(file.id);
        }
        next_segment = first_free.max(file.id + 1);
    }
    let mut slots = Slots { telling: fold.telling, relied_on: newest_mark(&fold).map(|(slot, _)| slot) };
    // The last life may have ended between a segment's first batch and the mark that tells of it.
    if let Some(durable) = last.filter(|_| tail.cut && !mistake!("wal.segment_found_and_not_marked")) {
        let open_to = active.as_ref().map_or(0, |active| active.len);
        let mark = Mark { durable, number: tail.next - 1, groups: fold.last_groups.clone(), open_to };
        slots.write(disk, dir, mark.encode(seed), true).await.map_err(failed(&mark_file(dir)))?;
    }
    let Fold { groups, book, ends, last_groups, damaged, lost, .. } = fold;
    let recovered = Recovered { groups, cut_bytes: tail.cut_bytes, damaged, lost };
    let start = Start {
        book,
        ends,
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
