//! A recording that can be read repeatedly: a file, a member of an archive, or a copy of piped input.

use std::fmt;
#[cfg(test)]
use std::{io, path::Path};

#[cfg(test)]
use super::find::{Entry, find};
use super::storage::Extent;

/// One recording: a byte range of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The file's path, followed by the member's name if it is an archive.
    pub(super) name: String,
    pub(super) extent: Extent,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

#[cfg(test)]
impl Source {
    /// All files behind a path: a file, an archive, a directory, a pipe, or `-` for standard input. A damaged archive
    /// gives those before the damage, then the error.
    pub(crate) fn all_in(path: &Path) -> Vec<io::Result<Source>> {
        let source = |entry| match entry {
            Entry::File(source) => Some(Ok(source)),
            Entry::Failed { error, .. } => Some(Err(error)),
            Entry::Skipped { .. } => None,
        };
        find(&[path]).into_iter().flat_map(|input| input.entries).filter_map(source).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::recording::reader::Lines;

    #[test]
    fn a_device_is_refused() {
        let [Err(error)] = &Source::all_in(Path::new("/dev/null"))[..] else { panic!("a device is no recording") };
        assert!(error.to_string().contains("not a file, a directory or a pipe"), "{error}");
    }

    #[test]
    fn an_archive_without_any_file_is_an_error() {
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Directory);
        header.set_size(0);
        archive.append_data(&mut header, "BASIC/", &b""[..]).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), archive.into_inner().unwrap()).unwrap();
        let [Err(error)] = &Source::all_in(file.path())[..] else { panic!("there is nothing to replay") };
        assert!(error.to_string().contains("without any file"), "{error}");
    }

    #[test]
    fn the_members_of_an_archive_are_recordings_of_their_own() {
        let long = format!("BASIC/{}1.2.bz2", "a-long-name/".repeat(20));
        let mut archive = tar::Builder::new(Vec::new());
        for (name, text) in [("BASIC/1.1", "one\ntwo\n"), (long.as_str(), "three\n")] {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            archive.append_data(&mut header, name, text.as_bytes()).unwrap();
        }
        let bytes = archive.into_inner().unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), &bytes).unwrap();
        let sources: Vec<Source> = Source::all_in(file.path()).into_iter().collect::<io::Result<_>>().unwrap();
        let names: Vec<String> = sources.iter().map(Source::to_string).collect();
        let archive = file.path().display();
        assert_eq!(names, [format!("{archive}/BASIC/1.1"), format!("{archive}/{long}")]);
        let mut lines = Lines::open(&sources[0]).unwrap();
        let mut next = || lines.next_line().unwrap().map(<[u8]>::to_vec);
        assert_eq!([next(), next(), next()], [Some(b"one\n".to_vec()), Some(b"two\n".to_vec()), None]);

        // The header of the second member is damaged.
        std::fs::write(file.path(), [&bytes[..1024], &[7; 512], &bytes[1536..]].concat()).unwrap();
        let sources = Source::all_in(file.path());
        assert!(matches!(sources.as_slice(), [Ok(_), Err(_)]), "{sources:?}");
    }
}
