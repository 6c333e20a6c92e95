//! Where a recording's bytes are: a range of a file on disk, or of the spool.
//!
//! A recording is read twice, so input that cannot be read in place (a pipe, a zip member, a compressed archive)
//! is copied to the spool. The spool is a temporary file without a name, which the system frees when the process ends.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    os::unix::fs::FileExt as _,
    path::PathBuf,
    sync::Arc,
};

/// A range of bytes in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    store: Store,
    start: u64,
    pub length: u64,
}

#[derive(Clone, Debug)]
enum Store {
    Path(PathBuf),
    Spool(Arc<File>),
}

impl PartialEq for Store {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Path(one), Self::Path(other)) => one == other,
            (Self::Spool(one), Self::Spool(other)) => Arc::ptr_eq(one, other),
            _ => false,
        }
    }
}

impl Eq for Store {}

impl Extent {
    pub fn of_file(path: PathBuf) -> io::Result<Self> {
        Ok(Self { length: path.metadata()?.len(), start: 0, store: Store::Path(path) })
    }

    /// A part of this range, clamped to its end.
    pub fn slice(&self, offset: u64, length: u64) -> Self {
        let offset = offset.min(self.length);
        Self { store: self.store.clone(), start: self.start + offset, length: length.min(self.length - offset) }
    }

    pub fn open(&self) -> io::Result<ExtentReader> {
        let file = match &self.store {
            Store::Path(path) => Arc::new(File::open(path)?),
            Store::Spool(file) => file.clone(),
        };
        Ok(ExtentReader { file, start: self.start, length: self.length, position: 0 })
    }
}

/// Keeps its own position, so that several readers can share the spool.
pub(super) struct ExtentReader {
    file: Arc<File>,
    start: u64,
    length: u64,
    position: u64,
}

impl Read for ExtentReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let wanted = self.length.saturating_sub(self.position).min(buffer.len() as u64) as usize;
        if wanted == 0 {
            return Ok(0);
        }
        let read = self.file.read_at(&mut buffer[..wanted], self.start + self.position)?;
        self.position += read as u64;
        Ok(read)
    }
}

impl Seek for ExtentReader {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(offset) => self.length.checked_add_signed(offset),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
        };
        self.position = position.ok_or_else(|| io::Error::other("an offset points outside the file"))?;
        Ok(self.position)
    }
}

/// An append-only temporary file, created on first use.
pub(super) struct Spool {
    file: Option<Arc<File>>,
    length: u64,
    mib_max: u64,
}

impl Spool {
    pub fn new(mib_max: u64) -> Self {
        Self { file: None, length: 0, mib_max }
    }

    /// Copies `input` up to its end or its first read error. Returns the copy and that error.
    ///
    /// # Errors
    /// When the spool is full or cannot be written.
    pub fn append(&mut self, mut input: impl Read) -> io::Result<(Extent, Option<io::Error>)> {
        let file = match &self.file {
            Some(file) => file.clone(),
            None => self.file.insert(Arc::new(tempfile::tempfile().map_err(unwritable)?)).clone(),
        };
        let (start, mut buffer) = (self.length, vec![0; 1 << 16]);
        let damage = loop {
            let read = match input.read(&mut buffer) {
                Ok(0) => break None,
                Ok(read) => read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => break Some(error),
            };
            if self.length + read as u64 > self.mib_max << 20 {
                return Err(io::Error::other(format!(
                    "the input needs more than {} MiB of temporary space; unpack it into a directory first",
                    self.mib_max
                )));
            }
            file.write_all_at(&buffer[..read], self.length).map_err(unwritable)?;
            self.length += read as u64;
        };
        Ok((Extent { store: Store::Spool(file), start, length: self.length - start }, damage))
    }
}

fn unwritable(error: io::Error) -> io::Error {
    let directory = std::env::temp_dir();
    io::Error::other(format!("a temporary file in {} cannot be written ({error}); set TMPDIR", directory.display()))
}
