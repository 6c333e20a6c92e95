//! `stakehold keys`, and key files as people save them.

use std::{fs, os::unix::fs::PermissionsExt as _, process::Command};

use super::{PROGRAM, add_key, failure, keys, success};

const HEX: &str = "abababababababababababababababababababababababababababababababab";
const BASE64: &str = "q6urq6urq6urq6urq6urq6urq6urq6urq6urq6urq6s=";

#[test]
fn a_key_file_is_read_as_people_save_it() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("keys");
    let list = |bytes: &[u8]| {
        fs::write(&file, bytes).unwrap();
        success(&mut keys("list", &file))
    };
    let expected = list(HEX.as_bytes());
    let commented = format!("# Schlüssel 上\r\n\r\n\t{HEX} \u{a0} # ours\r\n");
    let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
    for bytes in [
        format!("\u{feff}{commented}").into_bytes(),
        format!("# old Mac\r{}\r", HEX.to_uppercase()).into_bytes(),
        format!("\"{BASE64}\"\n").into_bytes(),
        [b"# Schl\xfcssel\n", HEX.as_bytes()].concat(),
        utf16(&format!("\u{feff}{commented}"), u16::to_le_bytes),
        utf16(&format!("\u{feff}{commented}"), u16::to_be_bytes),
    ] {
        assert_eq!(list(&bytes), expected, "{bytes:?}");
    }
}

#[test]
fn a_bad_key_file_is_refused_without_showing_a_key() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("keys");
    for (text, expected) in [
        (format!("# a\n{}\n", &HEX[1..]), "has no key in line 2"),
        (format!("{HEX} {HEX}"), "the line has 129 characters"),
        (format!("{HEX}\n{BASE64}\n"), "repeats key"),
        ((0..101).map(|n| format!("{n:064x}\n")).collect(), "at most 100 keys"),
        (format!("{HEX}\n{}", "#".repeat(64 << 10)), "larger than 64 KiB"),
    ] {
        fs::write(&file, &text).unwrap();
        let error = failure(&mut keys("add", &file));
        assert!(error.contains(expected) && !error.contains(&HEX[..20]), "{error}");
        assert_eq!(fs::read_to_string(&file).unwrap(), text);
    }
    for (flag, value, expected) in [
        ("--key-file", HEX, "A key was given in place of the key file"),
        ("--key-file", "/dev/null", "has no key"),
        ("--key-command", &format!("echo {HEX}; exit 3"), "The key command failed (exit status: 3)"),
        ("--key-command", "true", "The output of the key command has no key"),
        ("--key-command", &format!("yes {HEX} 2>&-"), "larger than 64 KiB"),
    ] {
        let error = failure(Command::new(PROGRAM).args(["backup", "list", flag, value]).arg(dir.path()));
        assert!(error.contains(expected) && !error.contains(HEX), "{error}");
    }
}

#[test]
fn keys_are_added_and_dropped_and_comments_stay() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("keys");
    let first = add_key(&file);
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    fs::write(&file, fs::read_to_string(&file).unwrap() + "# no line end").unwrap();
    let second = add_key(&file);
    assert_eq!(success(&mut keys("list", &file)), format!("{first}\n{second}  current\n"));
    for (id, expected) in [(&*second, "is the current one"), (&HEX[..16], "has no key"), (HEX, "not a key id")] {
        let error = failure(keys("drop", &file).args([id, "--force"]));
        assert!(error.contains(expected) && !error.contains(HEX), "{error}");
    }
    success(keys("drop", &file).args([&first, "--force"]));
    assert_eq!(success(&mut keys("list", &file)), format!("{second}  current\n"));
    assert!(fs::read_to_string(&file).unwrap().contains("# no line end\n"));
}
