//! The simulation on generated traces, and the files that it accepts and refuses.

use super::*;

const POLICY: Policy = Policy { capacity: 1_000, nodes_min: 3, lead: 30, headroom_percent: 25, quiet: 15 };
/// 2030-06-01 15:30 UTC.
const START: Minute = 31_775_970;

fn series(minutes: Minute, load: impl Fn(Minute) -> u64) -> Series {
    Series::new(0, (0..minutes).map(|minute| Some(load(minute))))
}

#[test]
fn an_unforeseen_step_is_overloaded_until_the_new_nodes_are_usable() {
    let load = series(400, |minute| if (100..200).contains(&minute) { 8_000 } else { 0 });
    let report = run(&load, &Calendar::default(), POLICY, 60..360);
    // The recent load needs 4, 7 and 10 nodes at minutes 101 to 103, and 10 last at minute 200.
    assert_eq!((report.minutes, report.overloaded_minutes, report.peak_nodes), (300, 33, 10));
    let extra_node_minutes = 1 + 4 + 7 * (98 + 15) + 4 + 1;
    assert_eq!(report.node_hours, u64::div_ceil(3 * 300 + extra_node_minutes, 60));
    assert_eq!(report.fixed_node_hours, 8 * 5);
}

#[test]
fn the_calendar_prevents_the_overload_of_events_at_changing_times() {
    let starts: Vec<Minute> = (0..6).map(|day| day * DAY_MINUTES + 300 + day * 170).collect();
    let is_playing = |minute| starts.iter().any(|start| (*start..start + 110).contains(&minute));
    let load = series(6 * DAY_MINUTES, |minute| if is_playing(minute) { 9_000 } else { 2_000 });
    let calendar: Calendar = starts.iter().map(|start| (*start, None)).collect();
    let period = 3 * DAY_MINUTES..6 * DAY_MINUTES;
    let (blind, informed) =
        (run(&load, &Calendar::default(), POLICY, period.clone()), run(&load, &calendar, POLICY, period));
    assert!(blind.overloaded_minutes >= 3 * 30, "{blind:?}");
    assert_eq!(informed.overloaded_minutes, 0);
    assert!(informed.node_hours < informed.fixed_node_hours * 2 / 3, "{informed:?}");
}

#[test]
fn the_default_period_is_the_days_of_the_events_within_the_trace() {
    let load = Series::new(100, vec![Some(1); 5 * DAY_MINUTES as usize]);
    let days = |starts: &[Minute]| event_days(&load, &starts.iter().map(|start| (*start, None)).collect());
    assert_eq!(days(&[1_500, 3_000, 99_000]), Some(DAY_MINUTES..3 * DAY_MINUTES));
    assert_eq!(days(&[200, 7_250]), Some(load.minutes()));
    assert_eq!(days(&[50, 99_000]), None);
}

#[test]
fn a_trace_reads_the_same_however_it_was_saved() {
    let plain = "period,count\n2030-06-01 15:30:00,1200\n2030-06-01 15:31:00,7\n2030-06-01 15:33:00,9\n";
    let utf16 = |unit: fn(u16) -> [u8; 2]| format!("\u{feff}{plain}").encode_utf16().flat_map(unit).collect();
    let texts = [
        plain.into(),
        format!("\u{feff}{}", plain.replace('\n', "\r\n")),
        plain.replace('\n', "\r"),
        plain.replace(',', "\t"),
        plain.replace("period,count\n", ""),
        format!("sep=;\nExport of 2030-06-02 09:00\n\n{};\n# end", plain.replace(',', ";").replace("1200", "1 200,0")),
        "\"count\", \"time\"\n\n9, \"2030-06-01T15:33Z\"\n7,2030-06-01T15:31Z,\n1200,2030-06-01T15:30Z".into(),
        format!("{}Total,\"1,216\"", plain.replace("1200", "\"1,200\"")),
        format!("{};Grand total;1.216", plain.replace(',', ";").replace("1200", "1.200")),
        "Date,Time,TZ,n\n2030-06-01,17:30,UTC+2,1200\n2030-06-01,15:31,Z,7\n2030-06-01,16:33,Europe/London,9".into(),
        "#,at,Requests\n1,1906558200,1.2E+03\n2,1906558260,7\n3,1906558380,9\n".into(),
    ];
    for bytes in texts.map(String::into_bytes).into_iter().chain([utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]) {
        let expected = Series::new(START, [1_200, 7, 0, 9].map(Some));
        assert_eq!(files::trace(&bytes), Ok(expected), "{}", String::from_utf8_lossy(&bytes));
    }
}

#[test]
fn a_time_has_many_spellings_and_an_ambiguous_one_is_refused() {
    for text in [
        "2030-06-01 15:30",
        "2030-06-01T15:30:59.999Z",
        "2030-06-01 17:30:00 +0200",
        "2030-06-01 15:30:00 UTC",
        "2030/6/1 3:30 PM",
        "01.06.2030 15:30",
        "1 Jun 2030 15:30:00",
        "June 1, 2030 3:30:00 pm",
        "Sat, 01 Jun 2030 11:30:00 -0400",
        "1906558200",
        "1906558200000",
    ] {
        assert_eq!(values::time(text), Some(START), "{text}");
    }
    for text in ["01/06/2030 15:30", "01.06.30 15:30", "2030-06-01", "2030-06-01T15:30[Europe/Paris]", "47635.6458"] {
        assert_eq!(values::time(text), None, "{text}");
    }
}

#[test]
fn a_defect_of_a_trace_names_its_line() {
    for (rows, expected) in [
        ("", "line 1: there are no rows"),
        (
            "01/06/2030 15:30,1\n2030-06-01 15:31,1",
            "line 2: \"01/06/2030 15:30\" is not clear about day and month; give --date-order",
        ),
        ("2030-06-01 15:30,1\r\n\r\n\r\nTotal\u{1b},1", "line 5: \"Total\\u{1b}\" is not a time"),
        ("2030-06-01 15:30,\"1,20\"", "line 2: \"1,20\" is not a count"),
        ("2030-06-01 15:30,1.250\n2030-06-01 15:31,0.500", "line 2: \"1.250\" is not a count"),
        ("2030-06-01 15:30,1.000", "line 2: \"1.000\" is not a count"),
        ("2030-06-01 15:30,-1", "line 2: \"-1\" is not a count"),
        ("2030-06-01 15:30,1,200", "line 2: the row has more fields"),
        ("2030-06-01 15:30,1\n2030-06-01 15:31,1,200", "line 3: the row has more fields"),
        ("2030-06-01 15:30,1\n2030-06-01 15:31", "line 3: \"\" is not a count"),
        ("2030-06-01 15:30,1\n2030-06-01 15:30:30,1", "line 3: line 2 has the same minute"),
        ("2030-06-01 15:30,1\n2030-06-01 15:35,1", "line 2: no two rows are a minute apart"),
        ("2030-06-01 15:30,1\n2130-06-01 15:31,1", "line 3: this is over 732 days after line 2"),
        ("\0", "line 2: this is not text"),
    ] {
        let defect = files::trace(format!("period,count\n{rows}").as_bytes()).unwrap_err();
        assert!(defect.starts_with(expected), "{rows:?}: {defect}");
    }
}

#[test]
fn a_calendar_has_kinds_only_in_a_column_of_that_name() {
    let read = |column: &str| {
        let rows = "\"A; B\n(replay)\";2030-06-01 15:30;Golf\nC;2030-06-01 15:31;Darts\nD;2030-06-01 15:32;GOLF";
        files::calendar(format!("match;start;{column}\n{rows}").as_bytes())
    };
    let events = |kinds: [Option<u64>; 3]| Ok((START..).zip(kinds).collect());
    assert_eq!(read("stage"), events([None; 3]));
    assert_eq!(read("Sport"), events([0, 1, 0].map(Some)));
}

#[test]
fn accents_in_either_form_give_one_kind() {
    let read =
        |kind| files::calendar(format!("start,kind\n2030-06-01 15:30,f\u{fa}tbol\n2030-06-02 15:30,{kind}").as_bytes());
    assert_eq!(read("Fu\u{301}tbol").unwrap(), read("f\u{fa}tbol").unwrap());
}

#[test]
fn a_fixture_list_may_have_its_days_clocks_and_zones_in_columns() {
    let expected: Calendar = [START, START + 12 * DAY_MINUTES].map(|start| (start, None)).into_iter().collect();
    for text in [
        "Div,Date,Time,Score\nL1,2030-06-01,15:30,2:1\nL1,2030-06-13,15:30,21:19",
        "Date,Time\n2030-06-01 00:00:00,15:30:00\n2030-06-13 00:00:00,3:30 PM",
        "2030-06-01 00:00,15:30\n2030-06-13 00:00,15:30",
        "Date;Kick-off\n01/06/30;15:30\n13/06/30;15:30",
        "start,length\n6/1/2030 3:30 PM,01:45\n6/13/2030 3:30 PM,01:45",
        "start,Time zone\n2030-06-01 11:30,America/New_York\n2030-06-13 21:00,+5:30",
        "2030-06-01 17:30,Europe/Berlin\n2030-06-13 21:00,+05:30",
        "name,Kick-off (UTC +2)\na,2030-06-01 17:30\nb,2030-06-13 17:30",
        "Date,Time America/New_York\n2030-06-01,11:30\n2030-06-13,11:30",
        "start_utc,timezone\n2030-06-01 15:30,Europe/Berlin\n2030-06-13 15:30,Asia/Tokyo",
    ] {
        assert_eq!(files::calendar(text.as_bytes()).as_ref(), Ok(&expected), "{text}");
    }
    for (text, order) in [("01/06/2030 15:30", files::DateOrder::Dmy), ("06/01/2030 15:30", files::DateOrder::Mdy)] {
        assert_eq!(files::calendar_with(text.as_bytes(), Some(order)), Ok([(START, None)].into_iter().collect()));
    }
}

#[test]
fn a_calendar_loses_no_event_silently() {
    for (text, expected) in [
        ("start,match\n2030-06-01 15:30,\"A v B\n2030-06-02 15:30,C v D\n", "line 2: a quote is not closed"),
        ("", "line 1: there is neither a column named `time`"),
        ("start,match\nJun 1st 15:30,A v B\n", "line 2: \"Jun 1st 15:30\" is not a time"),
        ("start,match\n2030-06-01,A v B\n", "line 2: \"2030-06-01\" is not a time"),
        ("start,match\nTBC,A v B\n2030-06-02 15:30,C v D\n", "line 2: \"TBC\" is not a time"),
        ("date,time\n2030-06-01 00:00,TBC\n", "line 2: \"TBC\" is not a time of day"),
        ("date,time\n2030-06-01 00:00,15:30\n2030-06-02 01:00,15:30\n", "line 2: \"15:30\" is not a whole time"),
        ("13/06/2030 15:30\n06/14/2030 15:30", "line 2: \"06/14/2030 15:30\" is not a time"),
        ("Kick-off (CEST)\n2030-06-01 15:30\n", "line 2: `cest` in the header is not a time zone"),
        ("name,start\n#1 race,2030-06-01 15:30\n", "line 2: the row begins with `#`"),
        ("start,tz\n2030-06-01 15:30,IST\n", "line 2: \"IST\" is not a time zone"),
        ("start,tz\n2030-10-27 01:30,Europe/London\n", "line 2: its time zone skips or repeats"),
        ("a,b\n2030-06-01 15:30,2030-06-01 17:30\n", "line 2: several columns hold a time"),
    ] {
        let defect = files::calendar(text.as_bytes()).unwrap_err();
        assert!(defect.starts_with(expected), "{text:?}: {defect}");
    }
}
