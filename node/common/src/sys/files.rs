//! File access outside the seam, for keys, configuration and records. Every write is durable when the call returns.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, fchown},
    path::Path,
};

/// World-readable file mode.
pub const PUBLIC: u32 = 0o644;
/// Owner-only file mode, for keys and tokens.
pub const SECRET: u32 = 0o600;

/// Entries that file systems create on an otherwise empty volume.
pub(crate) const VOLUME_ENTRIES: [&str; 6] =
    ["lost+found", ".snapshot", ".zfs", ".fseventsd", ".Spotlight-V100", ".Trashes"];

/// Creates a new file.
///
/// # Errors
/// If it exists or cannot be written.
pub fn create(path: &Path, contents: &[u8], mode: u32) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
    file.write_all(contents)?;
    file.sync_all()?;
    sync_parent(path)
}

/// Atomically creates or replaces a file.
///
/// # Errors
/// When it cannot be written.
pub fn replace(path: &Path, contents: &[u8], mode: u32) -> io::Result<()> {
    put(path, contents, mode, |_| Ok(()))
}

/// Atomically replaces a file's contents, keeping its owner and permissions.
///
/// # Errors
/// If it is missing or cannot be written.
pub fn rewrite(path: &Path, contents: &[u8]) -> io::Result<()> {
    let before = fs::metadata(path)?;
    put(path, contents, SECRET, |file| {
        fchown(file, Some(before.uid()), Some(before.gid()))?;
        file.set_permissions(before.permissions())
    })
}

fn put(path: &Path, contents: &[u8], mode: u32, prepare: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(".new");
    let temporary = Path::new(&temporary);
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(temporary)?;
    prepare(&file)?;
    file.write_all(contents)?;
    file.sync_all()?;
    fs::rename(temporary, path)?;
    sync_parent(path)
}

/// As [`read_until`](io::BufRead::read_until) a line end, which may be LF, CR LF or CR.
///
/// # Errors
/// If the input fails.
pub fn read_line(input: &mut impl io::BufRead, line: &mut Vec<u8>) -> io::Result<usize> {
    let before = line.len();
    loop {
        let buffer = input.fill_buf()?;
        let length = buffer.iter().position(|byte| matches!(byte, b'\n' | b'\r')).map_or(buffer.len(), |end| end + 1);
        line.extend(&buffer[..length]);
        input.consume(length);
        let is_whole = match line[before..].last() {
            Some(b'\r') => input.fill_buf()?.first() != Some(&b'\n'),
            last => last == Some(&b'\n'),
        };
        if is_whole || length == 0 {
            return Ok(line.len() - before);
        }
    }
}

/// Removes a file if it exists.
///
/// # Errors
/// If it cannot be removed.
pub fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        other => other?,
    }
    sync_parent(path)
}

/// Reads a whole file. Returns `None` if it is missing.
///
/// # Errors
/// On any other I/O error.
pub fn read(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Checks that a file can be opened for reading.
///
/// # Errors
/// If it is missing or access is denied.
pub fn check_readable(path: &Path) -> io::Result<()> {
    File::open(path).map(drop)
}

/// Creates an owner-only directory and any missing parents.
///
/// # Errors
/// If one of them cannot be created.
pub fn make_dir(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    match sync_parent(path) {
        // The parent grants only search permission, so nothing was created in it that needs a sync.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        synced => synced,
    }
}

/// The names in a directory, sorted; `None` if there is no such directory.
///
/// # Errors
/// When it cannot be read.
pub fn list(path: &Path) -> io::Result<Option<Vec<String>>> {
    let entries = match fs::read_dir(path) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut names = Vec::new();
    for entry in entries {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    Ok(Some(names))
}

/// Whether a directory is missing, empty, or the mount point of a fresh volume.
pub fn is_unused(path: &Path) -> io::Result<bool> {
    Ok(list(path)?.unwrap_or_default().iter().all(|name| VOLUME_ENTRIES.contains(&name.as_str())))
}

fn sync_parent(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => File::open(".")?.sync_all(),
        Some(parent) => File::open(parent)?.sync_all(),
        None => Ok(()),
    }
}
