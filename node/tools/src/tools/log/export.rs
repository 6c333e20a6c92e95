//! The files of an export, and reading its records.
//!
//! ```text
//! DIR/export.json        the audit's totals, and the leaf of its cut in each cell; written last
//! DIR/decimals.json      the decimals of the currency, unless they are two; not signed
//! DIR/cK/checkpoint      a signed checkpoint that covers the cut
//! DIR/cK/leaves          that tree's leaves, one to a line
//! DIR/cK/hashes          their hashes, 32 bytes each, with which a verifier finds a changed line
//! DIR/cK/records/INDEX   the records that are too long for their leaves
//! ```

use std::{
    fs::File,
    io::{BufRead, BufReader, Read as _},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use stakehold_actors::{api::AuditView, domain::types::decimals::Decimals};
use stakehold_raft::{CellId, Cells, journal::Position};

use crate::{
    protocol::{
        events::Event,
        json::{self, events::JournalEvent},
        log::leaf::{self, LEAF_BYTES_MAX},
    },
    sys::text,
};

pub(super) const MANIFEST: &str = "export.json";
pub(super) const DECIMALS: &str = "decimals.json";
pub(super) const VERSION: u32 = 1;
const MANIFEST_BYTES_MAX: usize = 1 << 20;
const RECORD_BYTES_MAX: u64 = 4 << 20;

/// A sentence that names the file, and the line if there is one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ExportError(pub String);

/// The records of each cell, from its first through the audit's cut. Together they are a consistent state of the
/// exchange. This checks no signature: [`verify`](super::verify::verify) does.
///
/// # Errors
/// If the directory holds no complete export.
pub fn read_export(dir: &Path) -> Result<Vec<CellEvents>, ExportError> {
    let cuts = Manifest::read(dir)?.cuts;
    let cell = |(cell, cut): (u16, u64)| {
        let files = CellFiles::new(dir, CellId(cell));
        CellEvents { cell: CellId(cell), files, lines: None, next: 0, end: cut.saturating_add(1) }
    };
    Ok((0..).zip(cuts).map(cell).collect())
}

/// As [`read_export`], one cell after the other, with each event's time and its JSON as `/v1/events` sends it.
pub fn read_as_json(dir: &Path) -> Result<impl Iterator<Item = Result<(u64, String), ExportError>>, ExportError> {
    let render = |event: Event| {
        (event.position.at, String::from_utf8_lossy(&json::bytes(&JournalEvent::from(event))).into_owned())
    };
    Ok(read_export(dir)?.into_iter().flatten().map(move |event| event.map(render)))
}

/// The decimals of the exported cluster's currency.
pub fn read_decimals(dir: &Path) -> Result<Decimals, ExportError> {
    let path = dir.join(DECIMALS);
    if !path.exists() {
        return Ok(Decimals::TWO);
    }
    let places = super::read_text(&path, MANIFEST_BYTES_MAX).map_err(ExportError)?.trim().parse().ok();
    places.and_then(Decimals::new).ok_or_else(|| ExportError(format!("{} is damaged.", path.display())))
}

/// One cell's events, in order. It ends after its first error.
pub struct CellEvents {
    pub cell: CellId,
    pub(super) files: CellFiles,
    lines: Option<Leaves>,
    next: u64,
    end: u64,
}

impl CellEvents {
    fn read(&mut self) -> Result<Event, ExportError> {
        let (index, files) = (self.next, &self.files);
        let lines = match &mut self.lines {
            Some(lines) => lines,
            unopened => unopened.insert(Leaves::open(files.leaves())?),
        };
        let leaf = lines.read()?.ok_or_else(|| files.fault(index, "is missing"))?;
        let detached = leaf::is_detached(&leaf).then(|| {
            let (path, mut bytes) = (files.record(index), Vec::new());
            let read = File::open(&path).and_then(|file| file.take(RECORD_BYTES_MAX).read_to_end(&mut bytes));
            read.map(|_| bytes).map_err(unreadable(&path))
        });
        let (at, record) =
            leaf::parse(&leaf, detached.transpose()?.as_deref()).map_err(|why| files.fault(index, why))?;
        Ok(Event { cell: self.cell, position: Position { sequence: index + 1, at }, record })
    }
}

impl Iterator for CellEvents {
    type Item = Result<Event, ExportError>;

    fn next(&mut self) -> Option<Self::Item> {
        let event = (self.next < self.end).then(|| self.read())?;
        self.next = if event.is_ok() { self.next + 1 } else { self.end };
        Some(event)
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub version: u32,
    /// By cell, the index of the leaf with the audit's cut.
    pub cuts: Vec<u64>,
    pub audit: AuditTotals,
}

impl Manifest {
    pub fn read(dir: &Path) -> Result<Self, ExportError> {
        let path = dir.join(MANIFEST);
        if dir.is_dir() && !path.exists() {
            return Err(ExportError(format!("{} has no {MANIFEST}; it is no complete export.", dir.display())));
        }
        let wrong = |why: String| ExportError(format!("{} {why}.", path.display()));
        let text = super::read_text(&path, MANIFEST_BYTES_MAX).map_err(ExportError)?;
        let manifest: Self = serde_json::from_str(&text).map_err(|error| wrong(format!("is damaged: {error}")))?;
        if manifest.version != VERSION {
            return Err(wrong(format!("has version {}, and this program reads {VERSION}", manifest.version)));
        }
        let cells = manifest.cuts.len();
        Cells::new(cells.try_into().unwrap_or(0))
            .map_err(|_| wrong(format!("names {cells} cells, as no cluster has")))?;
        Ok(manifest)
    }
}

/// An audit's sums over all cells, in minor units. See [`AuditView`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditTotals {
    pub available: i128,
    pub margin: i128,
    pub held: i128,
    pub owed: i128,
    pub commission: i128,
    pub rounding: i128,
    pub clearing: i128,
    pub in_flight: i128,
    pub external: i128,
}

impl AuditTotals {
    pub(super) fn named(self) -> [(&'static str, i128); 9] {
        [
            ("available", self.available),
            ("margin", self.margin),
            ("held", self.held),
            ("owed", self.owed),
            ("commission", self.commission),
            ("rounding", self.rounding),
            ("clearing", self.clearing),
            ("in_flight", self.in_flight),
            ("external", self.external),
        ]
    }
}

impl From<&AuditView> for AuditTotals {
    fn from(view: &AuditView) -> Self {
        let AuditView { available, margin, held, owed, commission, rounding, clearing, in_flight, external, .. } =
            *view;
        Self { available, margin, held, owed, commission, rounding, clearing, in_flight, external }
    }
}

/// The directory of one cell.
#[derive(Clone, Debug)]
pub(super) struct CellFiles(pub PathBuf);

impl CellFiles {
    pub fn new(dir: &Path, cell: CellId) -> Self {
        Self(dir.join(cell.to_string()))
    }

    pub fn checkpoint(&self) -> PathBuf {
        self.0.join("checkpoint")
    }

    pub fn leaves(&self) -> PathBuf {
        self.0.join("leaves")
    }

    pub fn hashes(&self) -> PathBuf {
        self.0.join("hashes")
    }

    pub fn record(&self, index: u64) -> PathBuf {
        self.0.join(format!("records/{index}"))
    }

    pub fn fault(&self, index: u64, predicate: impl std::fmt::Display) -> ExportError {
        ExportError(format!("Line {} of {} (leaf {index}) {predicate}.", index + 1, self.leaves().display()))
    }
}

pub(super) fn unreadable(path: &Path) -> impl Fn(std::io::Error) -> ExportError {
    move |error| ExportError(format!("{} cannot be read: {error}.", path.display()))
}

/// The lines of a file of leaves. It undoes what editors add: another encoding, other line ends, and trailing blanks.
pub(super) struct Leaves {
    path: PathBuf,
    file: Box<dyn BufRead + Send>,
}

impl Leaves {
    pub fn open(path: PathBuf) -> Result<Self, ExportError> {
        let file = Box::new(BufReader::new(text::reader(File::open(&path).map_err(unreadable(&path))?)));
        Ok(Self { path, file })
    }

    /// The next line that is not blank. One that is too long for a leaf comes in pieces, which fit no hash.
    pub fn read(&mut self) -> Result<Option<String>, ExportError> {
        let mut line = Vec::new();
        while line.trim_ascii_end().is_empty() {
            line.clear();
            let read = crate::sys::files::read_line(&mut self.file.by_ref().take(2 * LEAF_BYTES_MAX as u64), &mut line);
            if read.map_err(unreadable(&self.path))? == 0 {
                return Ok(None);
            }
        }
        Ok(Some(format!("{}\n", String::from_utf8_lossy(line.trim_ascii_end()))))
    }
}
