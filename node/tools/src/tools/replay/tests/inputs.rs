//! Directories, duplicates, skipped lines, and recordings that other tools have rewritten.

use std::sync::Arc;

use serde_json::Value;

use super::{generated, replay, replay_files};
use crate::tools::{
    recording::generate::Shape,
    replay::report::{Report, verdict},
};

fn recording(seed: u64, markets: u32) -> String {
    String::from_utf8(generated(Shape { seed, messages: 30, markets, ..Shape::default() })).unwrap()
}

fn messages(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn replay_directory(files: &[(&str, &str)]) -> Report {
    let root = tempfile::tempdir().unwrap();
    files.iter().for_each(|(name, text)| std::fs::write(root.path().join(name), text).unwrap());
    replay_files(Arc::default(), &[root.path().to_owned()])
}

#[track_caller]
fn assert_noted(report: &Report, text: &str) {
    assert!(report.notes.iter().any(|note| note.contains(text)), "{text}: {:?}", report.notes);
}

fn map_leaves(value: &Value, change: fn(&Value) -> Option<Value>) -> Value {
    match value {
        Value::Array(items) => items.iter().map(|item| map_leaves(item, change)).collect(),
        Value::Object(fields) => fields.iter().map(|(key, item)| (key.clone(), map_leaves(item, change))).collect(),
        leaf => change(leaf).unwrap_or_else(|| leaf.clone()),
    }
}

#[test]
fn a_rewritten_recording_gives_the_same_result() {
    let text = recording(7, 1).replace(r#""clk":""#, r#""clk":"}\"🐎\\"#);
    let (messages, marked) = (messages(&text), format!("\u{feff}{text}"));
    let array = Value::from(messages.clone());
    let leaves = |change| map_leaves(&array, change).to_string().into_bytes();
    let outcome = |bytes: &[u8]| {
        let (report, exchange) = replay(bytes);
        (report.counts, report.orders, report.fills, report.notes, exchange.results())
    };
    for (form, bytes) in [
        ("array", array.to_string().into_bytes()),
        ("indented array", format!("\u{feff}{array:#}\n").replace('\n', "\r\n").into_bytes()),
        ("indented", messages.iter().flat_map(|message| format!("{message:#}\n").into_bytes()).collect()),
        ("floats", leaves(|leaf| leaf.as_f64().map(Value::from))),
        ("quoted numbers", leaves(|leaf| leaf.as_number().map(|number| number.to_string().into()))),
        ("upper case", leaves(|leaf| leaf.as_str().map(|text| text.to_uppercase().into()))),
        ("lower case", leaves(|leaf| leaf.as_str().map(|text| text.to_lowercase().into()))),
        ("padded", leaves(|leaf| leaf.as_str().map(|text| format!(" {text} ").into()))),
        ("UTF-16LE", marked.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("UTF-16BE", marked.encode_utf16().flat_map(u16::to_be_bytes).collect()),
    ] {
        assert_eq!(outcome(&bytes), outcome(text.as_bytes()), "{form}");
    }
}

#[test]
fn a_bad_element_of_an_array_is_named_by_its_line() {
    let elements = recording(7, 1).trim().replace('\n', ",\n");
    let (report, _) = replay(format!("[\n{{\"op\":\"mcm\",\n\"pt\":1.5}},\nnull,\n{elements}]").as_bytes());
    assert_eq!((report.files[0].lines_unreadable, report.counts.reproduced), (2, elements.lines().count() as u64));
    assert_noted(&report, "line 2 is not a message: 1.5 is not a whole number");
    assert_noted(&report, "line 4 ");
}

#[test]
fn skipped_lines_are_counted_and_named() {
    let other = format!("{{\"op\":\"connection\"}}\n{}", "{\"op\":\"status\"}\n".repeat(7));
    let (report, _) = replay((other + &recording(7, 1)).as_bytes());
    assert_noted(&report, "skipped 1 line whose `op` is `connection`: line 1");
    assert_noted(&report, "skipped 7 lines whose `op` is `status`: lines 2, 3, 4, 5, 6 and 2 more");
    assert_eq!(verdict(&report), Ok(()));

    let (report, _) = replay(recording(7, 1).replacen("mcm", "mmc", 1).as_bytes());
    assert_noted(&report, "line 1 has market changes, but its `op` is `mmc`");
    assert!(verdict(&report).is_err());
}

#[test]
fn other_files_in_a_directory_are_skipped_and_named() {
    let text = recording(7, 1);
    let files = [("1.1", &*text), ("README", "Each line is an \"mcm\".\n"), ("c.json", r#"{"op":"x"}"#), ("empty", "")];
    let report = replay_directory(&files);
    assert_eq!((report.files.len(), verdict(&report)), (1, Ok(())), "{report}");
    files[1..].iter().for_each(|(name, _)| assert_noted(&report, &format!("/{name}: skipped")));
    for files in [&files[1..], &[]] {
        assert!(verdict(&replay_directory(files)).unwrap_err().contains("holds no recording"));
    }
}

#[test]
fn an_unreadable_recording_in_a_directory_is_a_failure() {
    let text = recording(7, 1);
    for broken in [&text.replace("\"pt\"", "\"time\""), &text[..50]] {
        let report = replay_directory(&[("broken", broken), ("good", &text)]);
        assert!(verdict(&report).unwrap_err().contains("broken") && report.orders > 0, "{report}");
    }
}

#[test]
fn a_market_in_its_own_file_and_its_events_is_replayed_once() {
    let event = recording(7, 2);
    let mut market = messages(&event);
    for changes in market.iter_mut().filter_map(|message| message["mc"].as_array_mut()) {
        changes.retain(|change| change["id"] == "1.900000001");
    }
    let report = replay_directory(&[("1.900000001", &Value::from(market).to_string()), ("event", &event)]);
    assert_eq!((report.orders, verdict(&report)), (replay(event.as_bytes()).0.orders, Ok(())));
    assert_noted(&report, "1.900000001: skipped, because it was already replayed from");
}

#[test]
fn different_recordings_of_one_market_are_both_replayed() {
    let report = replay_directory(&[("a", &recording(7, 1)), ("b", &recording(8, 1))]);
    assert_eq!((report.files[0].markets, report.files[1].markets), (1, 1));
    assert_noted(&report, "1.900000001: replayed again");
}
