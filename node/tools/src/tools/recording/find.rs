//! Lists the files behind a path: walks directories, opens tar and zip archives, and reads pipes.
//!
//! The name of an archive's member is only displayed. It is never used as a path.

use std::{
    fs::File,
    io::{self, BufReader, IsTerminal as _, Read},
    os::unix::fs::FileTypeExt as _,
    path::Path,
};

use walkdir::WalkDir;
use zip::{ZipArchive, result::ZipError};

use super::{
    decode::{Archive, decode},
    printable,
    source::Source,
    storage::{Extent, Spool},
};

/// The path that stands for standard input.
pub const STDIN: &str = "-";
/// Archives within archives.
const ARCHIVE_DEPTH_MAX: usize = 4;
const DIRECTORY_DEPTH_MAX: usize = 64;
/// Files behind one path.
const FILES_MAX: usize = 1_000_000;
/// A tar member's long name or extended header, which the tar reader holds in memory.
const TAR_METADATA_BYTES_MAX: u64 = 256 << 10;
/// Temporary space for all paths together.
const SPOOL_MIB_MAX: u64 = 16 << 10;

/// One path of the command line, and the files behind it.
pub struct Input {
    pub name: String,
    /// A directory or an archive, which may hold other files beside recordings.
    pub is_collection: bool,
    pub entries: Vec<Entry>,
}

pub enum Entry {
    File(Source),
    Skipped { name: String, why: &'static str },
    Failed { name: String, error: io::Error },
}

/// Blocks until pipes have ended and archives are unpacked. Directories are listed by name, archives in their order.
pub fn find(paths: &[impl AsRef<Path>]) -> Vec<Input> {
    let mut finder = Finder::new(SPOOL_MIB_MAX, FILES_MAX);
    paths.iter().map(|path| finder.input(path.as_ref())).collect()
}

struct Finder {
    spool: Spool,
    files_max: usize,
    is_collection: bool,
    entries: Vec<Entry>,
}

impl Finder {
    fn new(spool_mib_max: u64, files_max: usize) -> Self {
        Self { spool: Spool::new(spool_mib_max), files_max, is_collection: false, entries: Vec::new() }
    }

    fn input(&mut self, path: &Path) -> Input {
        let name = if path == Path::new(STDIN) { "standard input".into() } else { printable(path.display()) };
        let listed = self.path(&name, path);
        self.record(&name, listed);
        let (is_collection, entries) = (std::mem::take(&mut self.is_collection), std::mem::take(&mut self.entries));
        Input { name, is_collection, entries }
    }

    fn path(&mut self, name: &str, path: &Path) -> io::Result<()> {
        if path == Path::new(STDIN) {
            if io::stdin().is_terminal() {
                return Err(io::Error::other("it is a terminal; pipe a recording in, or name a file"));
            }
            return self.pipe(name, io::stdin().lock());
        }
        match path.metadata()?.file_type() {
            kind if kind.is_dir() => self.directory(path),
            kind if kind.is_file() => self.file(name, Extent::of_file(path.to_owned())?, 0),
            kind if kind.is_fifo() => self.pipe(name, File::open(path)?),
            _ => Err(io::Error::other("it is not a file, a directory or a pipe")),
        }
    }

    fn pipe(&mut self, name: &str, input: impl Read) -> io::Result<()> {
        let (extent, damage) = self.spool.append(input)?;
        damage.map_or_else(|| self.file(name, extent, 0), Err)
    }

    fn directory(&mut self, root: &Path) -> io::Result<()> {
        self.is_collection = true;
        let mut walk = WalkDir::new(root).min_depth(1).follow_links(true).sort_by_file_name().into_iter();
        while let Some(entry) = walk.next() {
            self.check_count()?;
            let entry = match entry {
                Ok(entry) => entry,
                Err(error) => {
                    let name = printable(error.path().unwrap_or(root).display());
                    match error.into_io_error() {
                        Some(error) => self.record(&name, Err(error)),
                        None => self.skip(name, "it links to a directory that contains it"),
                    }
                    continue;
                }
            };
            let name = printable(entry.path().display());
            if entry.file_type().is_file() {
                let listed = Extent::of_file(entry.into_path()).and_then(|extent| self.file(&name, extent, 0));
                self.record(&name, listed);
            } else if !entry.file_type().is_dir() {
                self.skip(name, "it is not a regular file");
            } else if entry.file_name().as_encoded_bytes().starts_with(b".") {
                walk.skip_current_dir();
                self.skip(name, "it is a hidden directory");
            } else if entry.depth() > DIRECTORY_DEPTH_MAX {
                walk.skip_current_dir();
                let why = format!("directories are nested more than {DIRECTORY_DEPTH_MAX} deep");
                self.record(&name, Err(io::Error::other(why)));
            }
        }
        Ok(())
    }

    /// Lists a file, or its members if it is an archive. `depth` counts the archives around it.
    fn file(&mut self, name: &str, extent: Extent, depth: usize) -> io::Result<()> {
        let decoded = decode(extent.open()?)?;
        let Some(archive) = decoded.archive else {
            self.entries.push(Entry::File(Source { name: name.to_owned(), extent }));
            return Ok(());
        };
        if depth == ARCHIVE_DEPTH_MAX {
            let why = format!("archives are nested more than {ARCHIVE_DEPTH_MAX} deep; unpack it first");
            return Err(io::Error::other(why));
        }
        self.is_collection = true;
        let (extent, damage) = if decoded.compressed { self.spool.append(decoded.stream)? } else { (extent, None) };
        let before = self.entries.len();
        let listed = match archive {
            Archive::Tar => self.tar(name, &extent, depth + 1),
            Archive::Zip => self.zip(name, &extent, depth + 1),
        };
        damage.map_or(listed, Err)?;
        if self.entries.len() == before {
            return Err(io::Error::other("it is an archive without any file"));
        }
        Ok(())
    }

    fn tar(&mut self, name: &str, extent: &Extent, depth: usize) -> io::Result<()> {
        check_tar_metadata(extent)?;
        let mut archive = tar::Archive::new(extent.open()?);
        for member in archive.entries_with_seek()? {
            self.check_count()?;
            let member = member?;
            let name = member_name(name, &String::from_utf8_lossy(&member.path_bytes()));
            let kind = member.header().entry_type();
            if kind.is_file() {
                let content = extent.slice(member.raw_file_position(), member.size());
                let truncated = content.length < member.size();
                let listed = self.file(&name, content, depth);
                self.record(&name, listed);
                if truncated {
                    return Err(io::Error::other("the archive is cut off"));
                }
            } else if !kind.is_dir() && !kind.is_pax_global_extensions() {
                self.skip(name, "it is not a regular file");
            }
        }
        Ok(())
    }

    fn zip(&mut self, name: &str, extent: &Extent, depth: usize) -> io::Result<()> {
        let mut archive = ZipArchive::new(BufReader::new(extent.open()?)).map_err(zip_error)?;
        for index in 0..archive.len() {
            self.check_count()?;
            let name = member_name(name, &archive.name_for_index(index).and_then(Result::ok).unwrap_or_default());
            match archive.by_index(index) {
                Ok(member) if member.is_dir() => {}
                Ok(member) if member.is_symlink() => self.skip(name, "it is not a regular file"),
                Ok(member) => {
                    let (content, damage) = self.spool.append(member)?;
                    let listed = damage.map_or_else(|| self.file(&name, content, depth), Err);
                    self.record(&name, listed);
                }
                Err(error) => self.record(&name, Err(zip_error(error))),
            }
        }
        Ok(())
    }

    fn check_count(&self) -> io::Result<()> {
        if self.entries.len() >= self.files_max {
            return Err(io::Error::other(format!("it holds more than {} files; replay it in parts", self.files_max)));
        }
        Ok(())
    }

    fn skip(&mut self, name: String, why: &'static str) {
        self.entries.push(Entry::Skipped { name, why });
    }

    /// Records a failure, so that the search can go on with the next file.
    fn record(&mut self, name: &str, listed: io::Result<()>) {
        self.entries.extend(listed.err().map(|error| Entry::Failed { name: name.to_owned(), error }));
    }
}

/// Damage is left to the listing, which keeps the members before it.
fn check_tar_metadata(extent: &Extent) -> io::Result<()> {
    let mut archive = tar::Archive::new(extent.open()?);
    for member in archive.entries_with_seek()?.raw(true).map_while(Result::ok) {
        let kind = member.header().entry_type();
        let is_metadata = kind.is_gnu_longname() || kind.is_gnu_longlink() || kind.is_pax_local_extensions();
        if is_metadata && member.size() > TAR_METADATA_BYTES_MAX {
            return Err(io::Error::other(format!("a member's header exceeds {} KiB", TAR_METADATA_BYTES_MAX >> 10)));
        }
    }
    Ok(())
}

fn member_name(archive: &str, member: &str) -> String {
    const CHARACTERS_MAX: usize = 1_024;
    format!("{archive}/{}", printable(member.chars().take(CHARACTERS_MAX).collect::<String>()))
}

fn zip_error(error: ZipError) -> io::Error {
    match error {
        ZipError::Io(error) => error,
        ZipError::InvalidArchive(why) => io::Error::other(format!("the zip archive is damaged or cut off ({why})")),
        other => io::Error::other(format!("{other}; unpack it first")),
    }
}

#[cfg(test)]
mod tests;
