use std::{fs, io::Write as _, os::unix::fs::symlink};

use super::*;
use crate::tools::recording::reader::Lines;

/// `echo one | xz --check=crc32`
const XZ: &[u8] = b"\xfd\x37\x7a\x58\x5a\x00\x00\x01\x69\x22\xde\x36\x02\x00\x21\x01\x16\x00\x00\x00\x74\x2f\xe5\xa3\
    \x01\x00\x03\x6f\x6e\x65\x0a\x00\x9f\xa8\x17\xf8\x00\x01\x18\x04\x6b\xe9\xf0\xa5\x90\x42\x99\x0d\
    \x01\x00\x00\x00\x00\x01\x59\x5a";

fn gz(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn bz(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn tar(members: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, bytes) in members {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        archive.append_data(&mut header, name, *bytes).unwrap();
    }
    archive.into_inner().unwrap()
}

fn zip(members: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(io::Cursor::new(Vec::new()));
    for (name, bytes) in members {
        archive.start_file(*name, zip::write::SimpleFileOptions::default()).unwrap();
        archive.write_all(bytes).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

/// Each entry below `path` with its text, or the reason why it has none. The limits are 1 MiB and 8 files.
fn listing(path: &Path) -> String {
    let text = |source: &Source| -> io::Result<String> {
        let (mut lines, mut text) = (Lines::open(source)?, String::new());
        while let Some(line) = lines.next_line()? {
            text.push_str(String::from_utf8_lossy(line).trim());
        }
        Ok(text)
    };
    let show = |entry: &Entry| match entry {
        Entry::File(source) => format!("{source}={}", text(source).unwrap_or_else(|error| error.to_string())),
        Entry::Skipped { name, why } => format!("{name} skipped: {why}"),
        Entry::Failed { name, error } => format!("{name} failed: {error}"),
    };
    let input = Finder::new(1, 8).input(path);
    input.entries.iter().map(show).collect::<Vec<_>>().join(" ").replace(&input.name, "")
}

fn unpacked(bytes: &[u8]) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), bytes).unwrap();
    listing(file.path())
}

fn nested(times: usize, pack: fn(&[u8]) -> Vec<u8>) -> Vec<u8> {
    (0..times).fold(b"one".to_vec(), |bytes, _| pack(&bytes))
}

#[test]
fn archives_and_compression_combine() {
    let members: [(&str, &[u8]); 3] = [("a", XZ), ("d/b", &bz(b"two")), ("c", b"three")];
    for archive in [tar(&members), zip(&members)] {
        for bytes in [gz(&archive), bz(&archive), archive] {
            assert_eq!(unpacked(&bytes), "/a=one /d/b=two /c=three");
            for pack in [tar, zip] {
                let outer = pack(&[("x", &bytes), ("y", b"four")]);
                assert_eq!(unpacked(&outer), "/x/a=one /x/d/b=two /x/c=three /y=four");
            }
        }
    }
    assert_eq!(unpacked(&XZ.repeat(2)), "=oneone");
    assert_eq!(unpacked(&tar(&[("BZh9", b"one")])), "/BZh9=one");
}

#[test]
fn each_limit_admits_its_value_and_names_itself_beyond() {
    let in_zip = |bytes: &[u8]| zip(&[("a", bytes)]);
    let file: (&str, &[u8]) = ("a", b"");
    for (within, beyond, says) in [
        (nested(4, gz), nested(5, gz), "more than 4 layers"),
        (nested(4, in_zip), nested(5, in_zip), "more than 4 deep"),
        (in_zip(&vec![b' '; 1 << 20]), in_zip(&vec![b' '; (1 << 20) + 1]), "more than 1 MiB"),
        (tar(&[file; 8]), tar(&[file; 9]), "more than 8 files"),
    ] {
        assert!(!unpacked(&within).contains("failed"), "{says}");
        assert!(unpacked(&beyond).contains(says), "{says}");
    }
}

#[test]
fn a_truncated_archive_gives_its_intact_members_and_an_error() {
    let members: [(&str, &[u8]); 2] = [("a", b"one"), ("b", b"second")];
    assert_eq!(unpacked(&tar(&members)[..1539]), "/a=one /b=sec  failed: the archive is cut off");
    let whole = gz(&tar(&members));
    assert!(unpacked(&whole[..whole.len() - 4]).starts_with("/a=one /b=second  failed"));
    assert!(unpacked(&zip(&members)[..60]).contains("damaged or cut off"));
    assert!(unpacked(&XZ[..40]).contains("failed"));
}

#[test]
fn no_corrupt_byte_in_a_zip_or_xz_file_changes_the_text_unnoticed() {
    for whole in [zip(&[("a", b"one")]), XZ.to_vec()] {
        // Without its signature, a file is taken as text.
        for at in 6..whole.len() {
            let mut bytes = whole.clone();
            bytes[at] ^= 0x55;
            let listed = unpacked(&bytes);
            assert!(listed.ends_with("=one") || listed.contains("failed"), "{at}: {listed}");
        }
    }
}

#[test]
fn a_members_name_cannot_control_the_terminal() {
    assert_eq!(unpacked(&zip(&[("é's\x1b[2J\n\u{202e}", b"one")])), r"/é's\u{1b}[2J\n\u{202e}=one");
}

#[test]
fn a_tree_is_listed_by_name_without_loops_or_hidden_directories() {
    let root = tempfile::tempdir().unwrap();
    let deep = format!("e{}", "/e".repeat(DIRECTORY_DEPTH_MAX));
    let too_deep = format!("{deep}/x");
    for (name, bytes) in [("b", XZ), ("a/z", &zip(&[("m", b"two")])), (".git/x", XZ), (&too_deep, XZ)] {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
    symlink("b", root.path().join("c")).unwrap();
    symlink(".", root.path().join("d")).unwrap();
    let expected = format!(
        "/.git skipped: it is a hidden directory /a/z/m=two /b=one /c=one \
         /d skipped: it links to a directory that contains it /{deep} failed: directories are nested more than 64 deep"
    );
    assert_eq!(listing(root.path()), expected);
}

#[test]
fn an_oversized_tar_header_is_refused() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, tar(&[(&"n".repeat(257 << 10), b"{}")])).unwrap();
    assert!(listing(file.path()).contains("header exceeds 256 KiB"));
}
