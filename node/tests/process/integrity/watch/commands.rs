//! `watch scan` and `watch eval`, which need no cluster.

use std::{fs, path::Path};

use serde_json::{Value, json};
use stakehold_tools::tools::recording::generate::{Shape, generate};

use super::{failure, journal::Journal, stakehold};

fn output(directory: &Path, args: &[&str]) -> String {
    let output = stakehold(directory, args).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn scan_reads_a_file_as_an_editor_saves_it_and_skips_unknown_types() {
    let (home, mut journal) = (tempfile::tempdir().unwrap(), Journal::new());
    let lines = journal.record(1, "news", json!([1])).dump(40_000).lines();
    fs::write(home.path().join("clean"), lines.join("\n")).unwrap();
    fs::write(home.path().join("saved"), format!("\u{feff}{} \r\n\r\n", lines.join("\r\n"))).unwrap();
    let clean = output(home.path(), &["watch", "scan", "clean", "--json"]);
    assert_eq!(output(home.path(), &["watch", "scan", "saved", "--json"]), clean);
    let found: Value = serde_json::from_str(&clean).unwrap();
    assert_eq!((&found["events"], &found["alerts"][0]["account"]), (&json!(lines.len()), &json!(1)));
    assert!(output(home.path(), &["watch", "scan", "clean"]).contains("Account 2 passed 200.02 to account 1"));
}

#[test]
fn unusable_files_are_named_with_their_cause() {
    let (home, first) = (tempfile::tempdir().unwrap(), &Journal::new().lines()[0]);
    let fill = r#"{"cell":0,"sequence":1,"at":1,"type":"fill","data":{"account":1}}"#;
    for (args, text, cause) in [
        (&["scan", "file"][..], format!("{first}\n{}", &first[..40]).into_bytes(), "file: line 2 is not a JSON event"),
        (&["scan", "file"], fill.into(), "missing field `market`"),
        (&["scan", "file"], b"\x1f\x8b\x08".into(), "not UTF-8"),
        (&["scan", "absent"], Vec::new(), "absent cannot be read"),
        (&["scan", "absent", "--settings", "file"], b"wash = 1".into(), "file: line 1: unknown field `wash`"),
        (&["eval", "file"], first.clone().into(), "file holds no recorded market"),
        (&["eval", "absent"], Vec::new(), "absent cannot be read"),
        (&["--target", "http://127.0.0.1:1", "--state", "file"], b"notes".into(), "holds something else"),
    ] {
        fs::write(home.path().join("file"), &text).unwrap();
        let error = failure(stakehold(home.path(), &["watch"]).args(args).output().unwrap());
        assert!(error.contains(cause), "{args:?}: {error}");
        assert_eq!(fs::read(home.path().join("file")).unwrap(), text);
    }
}

#[test]
fn eval_is_repeatable_and_its_figures_follow_the_detectors() {
    let home = tempfile::tempdir().unwrap();
    generate(Shape::default(), &mut fs::File::create(home.path().join("races")).unwrap()).unwrap();
    fs::write(home.path().join("deaf"), "debt_amount = 1_000_000\ntakeover_amount = 1_000_000").unwrap();
    fs::write(home.path().join("jumpy"), "dumping_amount = 1\nlate_betting_score = 1").unwrap();
    let run = |more: &[&str]| {
        output(home.path(), &[&["watch", "eval", "races", "--rounds", "1", "--accounts", "300"], more].concat())
    };
    let report = |more: &[&str]| serde_json::from_str::<Value>(&run(&[more, &["--json"]].concat())).unwrap();
    let (usual, deaf, jumpy) = (report(&[]), report(&["--settings", "deaf"]), report(&["--settings", "jumpy"]));
    assert_eq!(report(&[]), usual);
    assert_ne!(report(&["--seed", "2"])["accounts"], usual["accounts"]);
    for rule in ["wash", "velocity", "takeover", "debt", "odds"] {
        assert!(usual["recall"][rule].as_f64().unwrap() > 0.0, "{rule}: {usual}");
        assert_eq!(usual["by_strength"][rule]["4"]["injected"], 4);
    }
    assert_eq!([&deaf["recall"]["debt"], &deaf["recall"]["takeover"]], [0.0; 2]);
    assert!(jumpy["false_holds_per_1000"].as_f64().unwrap() > usual["false_holds_per_1000"].as_f64().unwrap());
    let table = run(&[]);
    assert!(table.contains("Found at 2×") && table.contains("synthetic"), "{table}");
}
