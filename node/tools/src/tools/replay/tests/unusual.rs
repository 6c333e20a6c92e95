//! Recordings that use rare forms, are corrupt, or undo a removal or a close.

use std::{io::Write as _, path::PathBuf, sync::Arc};

use stakehold_actors::{
    api::Request,
    domain::types::{MarketResult, Reference, RunnerId, WinFraction},
};

use super::{
    generated, replay_files,
    rules::{CLOSED, Defined, Lines, OPEN},
};
use crate::{
    protocol::bounds,
    tools::{
        model::Model,
        recording::{generate::Shape, source::Source, survey::Survey},
        replay::outcome,
    },
};

/// Runner 3 is a non-runner.
const REMOVED: Defined = Defined { status: "SUSPENDED", runners: ["ACTIVE", "ACTIVE", "REMOVED"], ..OPEN };

/// The runners that a result names, and those of them that won.
fn settled(exchange: &Model) -> (Vec<u64>, Vec<u64>) {
    let results = exchange.results();
    let [(_, MarketResult::Fractions(fractions))] = results.as_slice() else { panic!("one result: {results:?}") };
    let number = |(RunnerId(runner), _): &(RunnerId, _)| *runner;
    let won = fractions.iter().filter(|(_, fraction)| fraction.numerator > 0);
    (fractions.iter().map(number).collect(), won.map(number).collect())
}

#[test]
fn best_offers_are_the_book_where_no_ladders_were_recorded() {
    for prefix in ["b", "bd"] {
        let lines = Lines::default()
            .with(&OPEN, r#"{"id":1,"batb":[[0,3,10],[1,2.9,5]],"batl":[[0,3.1,7]]}"#)
            // The best offer is taken, and the next one moves up.
            .rc(r#"{"id":1,"batb":[[0,2.9,5],[1,0,0]],"trd":[[3,10]]}"#)
            // Two ranks have the same price: 3 more are on offer there.
            .rc(r#"{"id":1,"batb":[[1,2.9,3]]}"#)
            .change(r#"{"id":"1.1","img":true,"rc":[{"id":1,"batb":[[0,2.8,1]]}]}"#)
            .with(&CLOSED, "");
        let text = lines.text().replace("batb", &format!("{prefix}atb")).replace("batl", &format!("{prefix}atl"));
        // Three makers, a taker, two makers; the image takes away 5 and 3 @ 2.90, and 7 @ 3.10.
        assert_eq!(Lines::default().raw(&text).figures(), (5, 0, 5, 6, 3, 1), "{prefix}");
    }
}

#[test]
fn ladders_are_preferred_to_best_offers_and_those_to_what_is_displayed() {
    let lines = Lines::of(&OPEN, r#"{"id":1,"bdatb":[[0,5,10]],"batb":[[0,4,10]],"atb":[[3,10],[2,10],[1.5,10]]}"#)
        .change(r#"{"id":"1.2","rc":[{"id":1,"bdatb":[[0,5,10],[1,4.9,1]],"batb":[[0,4,10]]}]}"#)
        .with(&CLOSED, "");
    assert_eq!(lines.figures(), (3, 0, 3, 3 + 1, 0, 0));
}

#[test]
fn a_market_without_named_runners_has_those_that_were_traded_and_ends_void() {
    let lines = Lines::default()
        .change(r#"{"id":"1.1","marketDefinition":{"status":"OPEN"},"rc":[{"id":5,"atb":[[3,10]]}]}"#)
        .rc(r#"{"id":6,"atl":[[4,10]]}"#)
        .change(r#"{"id":"1.1","marketDefinition":{"status":"CLOSED","runners":[]}}"#);
    let (report, exchange) = lines.replay();
    assert_eq!((report.counts.reproduced, report.orders), (3, 2), "{report}");
    assert_eq!(exchange.results()[0].1, MarketResult::Void);
}

#[test]
fn a_definition_may_come_late_or_never() {
    let late = Lines::default().rc(r#"{"id":1,"atb":[[3,10]]}"#).with(&OPEN, "").with(&CLOSED, "");
    let (report, exchange) = late.replay();
    assert_eq!((report.counts.reproduced, report.orders, settled(&exchange).1), (3, 1, vec![2]), "{report}");

    let (report, exchange) = Lines::default().rc(r#"{"id":1,"atb":[[3,10]]}"#).replay();
    assert_eq!((report.counts.reproduced, &exchange.results()[0].1), (1, &MarketResult::Void), "{report}");
}

#[test]
fn a_recording_without_offers_says_so() {
    let says = |lines: Lines| lines.replay().0.notes.iter().any(|note| note.contains("1.1: no offers were recorded"));
    assert!(says(Lines::of(&OPEN, r#"{"id":1,"ltp":3.5}"#).with(&CLOSED, "")));
    assert!(!says(Lines::of(&OPEN, r#"{"id":1,"atb":[[3,1]]}"#).with(&CLOSED, "")));
}

#[test]
fn volume_repeated_by_an_image_is_not_traded_again() {
    let lines = Lines::of(&OPEN, r#"{"id":1,"atb":[[3,10],[2,10]],"trd":[[3,4],[2,4]]}"#)
        .change(r#"{"id":"1.1","img":true,"rc":[{"id":1,"atb":[[3,7],[2,6]],"trd":[[3,7],[2,4]]}]}"#)
        .with(&CLOSED, "");
    // The new volume of 3 @ 3.00 is a trade; the decrease @ 2.00 is a cancel.
    assert_eq!(lines.figures(), (3, 0, 3, 2 + 1, 1, 1));
}

#[test]
fn several_messages_on_a_line_are_followed_one_by_one() {
    let text = Lines::of(&OPEN, r#"{"id":1,"atb":[[3,10]]}"#).rc(r#"{"id":1,"atb":[[3,4]]}"#).with(&CLOSED, "").text();
    assert_eq!(Lines::default().raw(&text.replace('\n', "")).figures(), (3, 0, 3, 1, 1, 0));
}

#[test]
fn lines_may_end_and_begin_as_on_other_systems() {
    let text = Lines::of(&OPEN, r#"{"id":1,"atb":[[3,10]]}"#).raw("").with(&CLOSED, "").text().replace('\n', "\r\n");
    assert_eq!(Lines::default().raw(&format!("\u{feff}{text}\r\n")).figures(), (2, 0, 2, 1, 0, 0));
}

#[test]
fn a_runner_that_is_reinstated_was_never_removed() {
    let lines = Lines::of(&OPEN, r#"{"id":3,"atb":[[5,10]]}"#)
        .with(&REMOVED, r#"{"id":3,"atb":[[5,0]]}"#)
        .with(&OPEN, r#"{"id":3,"atb":[[6,10]]}"#)
        .with(&Defined { runners: ["LOSER", "LOSER", "WINNER"], ..CLOSED }, "");
    let (report, exchange) = lines.replay();
    assert_eq!((report.counts.reproduced, report.orders, report.cancels), (4, 2, 1), "{report}");
    assert_eq!(settled(&exchange), (vec![1, 2, 3], vec![3]));
}

#[test]
fn of_two_removals_the_one_that_lasts_is_followed() {
    let lines = Lines::of(&OPEN, "")
        .with(&REMOVED, "")
        .with(&OPEN, r#"{"id":3,"atb":[[6,10]]}"#)
        .with(&REMOVED, "")
        // Its offers lapse one after the other.
        .rc(r#"{"id":3,"atb":[[6,3]]}"#)
        .rc(r#"{"id":3,"atb":[[6,0]]}"#)
        .with(&Defined { runners: ["LOSER", "WINNER", "REMOVED"], ..CLOSED }, "");
    let (report, exchange) = lines.replay();
    assert_eq!((report.counts.messages, report.counts.reproduced, report.orders), (7, 7, 1), "{report}");
    assert_eq!(settled(&exchange), (vec![1, 2], vec![2]));
}

#[test]
fn a_market_that_opens_again_was_only_suspended() {
    let lines = Lines::of(&OPEN, r#"{"id":1,"atb":[[3,10]]}"#)
        .with(&Defined { runners: ["WINNER", "LOSER", "LOSER"], ..CLOSED }, r#"{"id":1,"atb":[[3,0]]}"#)
        .with(&OPEN, r#"{"id":1,"atb":[[4,10]]}"#)
        .with(&CLOSED, "");
    let (report, exchange) = lines.replay();
    assert_eq!((report.counts.reproduced, report.orders), (4, 2), "{report}");
    assert_eq!(settled(&exchange).1, [2]);
}

fn packed(text: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(text).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn a_damaged_file_ends_there_and_the_others_are_replayed() {
    let folder = tempfile::tempdir().unwrap();
    let whole = packed(&generated(Shape { seed: 4, messages: 200, ..Shape::default() }));
    let files = [("damaged", &whole[..whole.len() / 2]), ("cut off", &whole[..12]), ("whole", &whole[..])];
    let paths: Vec<PathBuf> = files.iter().map(|(name, _)| folder.path().join(name)).collect();
    files.iter().zip(&paths).for_each(|((_, bytes), path)| std::fs::write(path, bytes).unwrap());
    let report = replay_files(Arc::default(), &paths);
    let [damaged, cut_off, whole] = report.files.as_slice() else { panic!("{report}") };
    assert!(damaged.error.is_some() && damaged.markets == 2 && damaged.counts.messages > 50, "{report}");
    assert_eq!((cut_off.error.is_some(), cut_off.markets), (true, 0), "{report}");
    assert!(whole.error.is_none() && whole.counts.messages > damaged.counts.messages, "{report}");
    assert_eq!(report.counts.reproduced, report.counts.messages, "{report}");
    assert!(report.notes.iter().any(|note| note.contains("damaged: cannot be read beyond line")), "{:?}", report.notes);
}

#[test]
fn a_recording_that_is_cut_off_is_damaged_there_whether_it_is_packed_or_not() {
    let folder = tempfile::tempdir().unwrap();
    let text = Lines::of(&OPEN, r#"{"id":1,"atb":[[3,10]]}"#).rc(r#"{"id":1,"atb":[[3,4]]}"#).with(&CLOSED, "").text();
    let cut = &text.as_bytes()[..text.len() - 40];
    let paths = ["plain", "packed"].map(|name| folder.path().join(name));
    std::fs::write(&paths[0], cut).unwrap();
    std::fs::write(&paths[1], packed(cut)).unwrap();
    for path in paths {
        let report = replay_files(Arc::default(), &[path]);
        let file = &report.files[0];
        assert_eq!((file.markets, file.counts.messages, file.percent()), (1, 2, 100.0), "{report}");
        assert_eq!((file.error.as_deref(), file.lines_unreadable), (Some("line 3 is cut off"), 0), "{report}");
    }
}

#[test]
fn names_are_sanitised_for_the_exchange() {
    let change = r#"{"id":"LONG","marketDefinition":{"status":"OPEN","eventName":"two\nlines","marketType":"LONG","runners":[{"id":1,"name":"LONG"}]}}"#;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), Lines::default().change(&change.replace("LONG", &"long".repeat(50))).text()).unwrap();
    let survey = Survey::of(&Source::all_in(file.path()).remove(0).unwrap()).unwrap();
    let (name, market) = survey.markets.first_key_value().unwrap();
    let definition = outcome::definition(name, market);
    assert_eq!(definition.event_name, "two lines");
    let reference = Reference::new("m").unwrap();
    assert_eq!(bounds::check(&Request::CreateMarket { definition: Box::new(definition), reference }), Ok(()));
}

#[test]
fn a_market_with_any_number_of_winners_has_no_dead_heat() {
    let change = |status: &str, [first, second]: [&str; 2]| {
        format!(
            r#"{{"id":"1.1","marketDefinition":{{"status":"{status}","numberOfWinners":0,"runners":[{{"id":1,"status":"{first}"}},{{"id":2,"status":"{second}"}}]}}}}"#
        )
    };
    let lines = Lines::default()
        .change(&change("OPEN", ["ACTIVE"; 2]))
        .rc(r#"{"id":1,"atb":[[3,10]]}"#)
        .change(&change("CLOSED", ["WINNER"; 2]));
    let (report, exchange) = lines.replay();
    let whole = WinFraction { numerator: 1, denominator: 1 };
    let both = MarketResult::Fractions(vec![(RunnerId(1), whole), (RunnerId(2), whole)]);
    assert_eq!((report.counts.reproduced, &exchange.results()[0].1), (3, &both), "{report}");
}

#[test]
fn an_archive_is_replayed_recording_by_recording() {
    let mut archive = tar::Builder::new(tempfile::NamedTempFile::new().unwrap());
    let text = Lines::of(&OPEN, r#"{"id":1,"atb":[[3,10]]}"#).with(&CLOSED, "").text();
    for market in ["1.1", "1.2"] {
        let (name, bytes) = (format!("BASIC/2020/{market}.gz"), packed(text.replace("1.1", market).as_bytes()));
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        archive.append_data(&mut header, name, bytes.as_slice()).unwrap();
    }
    let file = archive.into_inner().unwrap();
    let report = replay_files(Arc::default(), &[file.path().to_owned()]);
    assert_eq!((report.files.len(), report.counts.reproduced, report.orders), (2, 4, 2), "{report}");
    assert!(report.files[1].file.ends_with("BASIC/2020/1.2.gz"), "{report}");
}
