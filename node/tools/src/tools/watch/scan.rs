//! Runs the detectors over saved events.
//!
//! The cells may be interleaved in any way, or follow each other. An external merge sort puts them in order of time:
//! each cell's events go to a temporary file in chunks, and only one chunk per cell is in memory.

use std::{
    collections::{BTreeMap, VecDeque},
    fs::File,
    io::{self, Write as _},
    os::unix::fs::FileExt as _,
};

use super::{Alert, Detectors, Event, Settings};

const CHUNK_BYTES: usize = 16 << 10;

/// The result of [`scan()`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Scanned {
    /// Without repeats.
    pub events: u64,
    pub alerts: Vec<Alert>,
    /// The entries that `entries_max` has cost.
    pub evicted: u64,
}

/// Takes one JSON event per line, with each cell's events in their order. Blank lines and repeated events are skipped.
///
/// # Errors
/// The reason, as a clause, if a line cannot be read or is no event, or the temporary file fails.
pub fn scan<L: AsRef<str>>(
    lines: impl IntoIterator<Item = io::Result<L>>,
    settings: &Settings,
) -> Result<Scanned, String> {
    let spool_failed = |error: io::Error| format!("a temporary file cannot be used: {error}");
    let mut spool = Spool { file: tempfile::tempfile().map_err(spool_failed)?, length: 0, cells: BTreeMap::new() };
    for (number, line) in (1_u64..).zip(lines) {
        let line = line.map_err(|error| format!("line {number} cannot be read: {error}"))?;
        let line = line.as_ref().trim();
        if !line.is_empty() {
            let event = Event::parse(line).map_err(|cause| format!("line {number} is not a JSON event: {cause}"))?;
            spool.push(&event).map_err(spool_failed)?;
        }
    }
    let (mut detectors, mut alerts) = (Detectors::default(), Vec::new());
    spool.merge(|event| alerts.extend(detectors.step(settings, event))).map_err(spool_failed)?;
    Ok(Scanned { events: detectors.events(), alerts, evicted: detectors.evicted() })
}

struct Spool {
    file: File,
    length: u64,
    cells: BTreeMap<u16, Cell>,
}

/// A cell's events are those of `loaded`, then `chunks`, then `tail`.
#[derive(Default)]
struct Cell {
    loaded: VecDeque<Event>,
    /// Offset and length in the file.
    chunks: VecDeque<(u64, usize)>,
    tail: Vec<u8>,
}

impl Spool {
    fn push(&mut self, event: &Event) -> io::Result<()> {
        let cell = self.cells.entry(event.leaf.cell).or_default();
        cell.tail = stakehold_raft::plain::write(event, std::mem::take(&mut cell.tail));
        if cell.tail.len() >= CHUNK_BYTES {
            self.file.write_all(&cell.tail)?;
            cell.chunks.push_back((self.length, cell.tail.len()));
            self.length += cell.tail.len() as u64;
            cell.tail.clear();
        }
        Ok(())
    }

    fn merge(self, mut take: impl FnMut(&Event)) -> io::Result<()> {
        let mut heads = BTreeMap::new();
        for (id, mut cell) in self.cells {
            if let Some(event) = cell.pop(&self.file)? {
                heads.insert((event.at, id), (event, cell));
            }
        }
        while let Some(((_, id), (event, mut cell))) = heads.pop_first() {
            take(&event);
            if let Some(next) = cell.pop(&self.file)? {
                heads.insert((next.at, id), (next, cell));
            }
        }
        Ok(())
    }
}

impl Cell {
    fn pop(&mut self, file: &File) -> io::Result<Option<Event>> {
        if self.loaded.is_empty() {
            let bytes = match self.chunks.pop_front() {
                Some((offset, length)) => {
                    let mut bytes = vec![0; length];
                    file.read_exact_at(&mut bytes, offset)?;
                    bytes
                }
                None => std::mem::take(&mut self.tail),
            };
            let mut rest = &bytes[..];
            while !rest.is_empty() {
                let (event, after) = postcard::take_from_bytes(rest).map_err(io::Error::other)?;
                self.loaded.push_back(event);
                rest = after;
            }
        }
        Ok(self.loaded.pop_front())
    }
}
