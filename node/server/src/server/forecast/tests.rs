//! The planner against records in memory, on a clock that the tests set.

use std::collections::BTreeMap;

use stakehold_raft::meta::{MetaCommand, Record};

use super::{
    planner::{Now, Planner},
    records::*,
    reporter::Meter,
    source::{self, ENTRIES_MAX},
    *,
};
use crate::{
    forecast::{DAY_MINUTES, Minute, load::Load, start_ms},
    protocol::json::forecast::CalendarEntry,
};

const SETTINGS: Settings = Settings {
    lead_s: 600,
    quiet_s: 300,
    headroom_percent: 25,
    storage_min: 3,
    storage_commands: 1_000,
    edge_min: 0,
    edge_requests: 1_000,
    edge_connections: 100,
};
/// A midnight.
const START: Minute = 20_000 * DAY_MINUTES;
const CURRENT: Sizes = Sizes { storage: 4, edge: 1 };

#[derive(Default)]
struct Memory(BTreeMap<(String, Vec<u8>), Record>);

impl Records for Memory {
    fn raw(&self, space: &'static str, key: &[u8]) -> Option<&Record> {
        self.0.get(&(space.into(), key.into()))
    }

    fn raw_keys(&self, space: &'static str) -> impl Iterator<Item = &[u8]> {
        self.0.keys().filter(move |name| name.0 == space).map(|name| name.1.as_slice())
    }
}

impl Memory {
    fn apply(&mut self, command: MetaCommand) {
        match command {
            MetaCommand::Put { space, key, value, expect } => {
                let record = self.0.entry((space, key)).or_insert(Record { version: 0, value: Vec::new() });
                assert!(expect.is_none_or(|version| version == record.version));
                *record = Record { version: record.version + 1, value };
            }
            MetaCommand::Remove { space, key } => drop(self.0.remove(&(space, key))),
            other => panic!("{other:?}"),
        }
    }
}

struct Rig {
    records: Memory,
    planner: Planner,
}

impl Rig {
    fn new(settings: Settings) -> Self {
        Self { records: Memory::default(), planner: Planner::new(settings) }
    }

    /// Reports the minute before `minute`.
    fn report(&mut self, node: i64, minute: Minute, load: Load) {
        self.records.apply(Report([(START + minute - 1, load)].into()).put(node, None));
    }

    /// Steps ten seconds into the minute, and checks that another step would write nothing.
    fn step(&mut self, minute: Minute) -> Plan {
        let wall_ms = start_ms(START + minute) + 10_000;
        let now = Now { wall_ms, monotonic_ms: wall_ms };
        self.planner.step(&self.records, now, CURRENT).into_iter().for_each(|command| self.records.apply(command));
        assert_eq!(self.planner.step(&self.records, now, CURRENT), []);
        self.records.get(ONLY).unwrap()
    }

    fn storage_after(&mut self, minute: Minute, load: u64) -> u32 {
        self.report(1, minute, commands(load));
        self.step(minute).desired.storage
    }

    fn announce(&mut self, start: Minute, end: Minute, peak: Load) {
        let entry =
            Entry { name: "Final".into(), start_ms: start_ms(START + start), end_ms: start_ms(START + end), peak };
        self.records.apply(Entries([(1, entry)].into()).put(ONLY, None));
    }
}

fn commands(commands: u64) -> Load {
    Load { commands, ..Load::default() }
}

fn event(start: Minute) -> Event {
    Event { start_ms: start_ms(START + start), event: 7, name: "A v B".into(), kind: Some(1) }
}

#[test]
fn without_recent_load_the_size_is_held_and_only_an_entry_raises_it() {
    let mut rig = Rig::new(SETTINGS);
    assert_eq!(rig.step(0), Plan { desired: CURRENT, peak: None });
    rig.announce(1, 2, commands(4_800));
    assert_eq!(rig.step(1).desired, Sizes { storage: 6, edge: 1 });
    assert_eq!(rig.storage_after(20, 0), 3);
    assert_eq!(rig.step(23), Plan { desired: CURRENT, peak: None });
}

#[test]
fn each_role_follows_its_measures() {
    let load = |commands, requests, connections| Load { commands, requests, connections };
    for (storage_min, edge_min, load, storage, edge) in [
        (3, 0, load(4_000, 800, 80), 5, 0),
        (3, 0, load(0, 2_400, 80), 3, 3),
        (3, 0, load(0, 2_400, 321), 3, 5),
        (1, 1, load(800, 0, 0), 1, 1),
        (1, 2, load(801, 800, 0), 3, 2),
    ] {
        let mut rig = Rig::new(Settings { storage_min, edge_min, ..SETTINGS });
        rig.report(1, 0, load);
        assert_eq!(rig.step(0).desired, Sizes { storage, edge }, "{load:?}");
    }
}

#[test]
fn an_entry_counts_from_the_lead_time_before_its_start_to_the_quiet_time_after_its_end() {
    let mut rig = Rig::new(SETTINGS);
    rig.announce(20, 30, commands(4_000));
    let raised: Vec<Minute> = (0..40).filter(|minute| rig.storage_after(*minute, 100) == 5).collect();
    assert_eq!(raised, Vec::from_iter(10..35));
    assert_eq!(rig.records.get(ONLY), Some(Entries::default()));
}

#[test]
fn a_new_leader_shrinks_only_after_its_own_quiet_time() {
    let mut rig = Rig::new(SETTINGS);
    assert_eq!(rig.storage_after(0, 8_000), 10);
    rig.planner = Planner::new(SETTINGS);
    assert_eq!([60, 65, 66].map(|minute| rig.storage_after(minute, 0)), [10, 10, 3]);
}

#[test]
fn reports_add_up_even_if_one_is_late_or_forgotten() {
    let mut rig = Rig::new(SETTINGS);
    rig.report(1, 0, commands(100));
    assert_eq!(rig.step(0).peak, Some(commands(100)));
    rig.report(2, 0, commands(50));
    assert_eq!(rig.step(0).peak, Some(commands(150)));
    rig.report(1, 1, commands(30));
    rig.step(1);
    let view = source::view(&rig.records, SETTINGS, start_ms(START + 1), CURRENT, 3);
    let actual: Vec<_> = view.minutes.iter().map(|minute| minute.actual.map(|load| load.commands)).collect();
    assert_eq!(actual[..4], [None, Some(150), Some(30), None]);
    let ahead = view.minutes.iter().filter_map(|minute| Some((minute.at, minute.forecast?.commands)));
    assert_eq!(Vec::from_iter(ahead), [(start_ms(START + 10), 150), (start_ms(START + 11), 90)]);
}

#[test]
fn the_history_remembers_the_load_around_an_event_for_four_weeks() {
    let mut rig = Rig::new(SETTINGS);
    rig.planner.set_events(vec![event(10)]);
    assert_eq!(rig.storage_after(0, 1_600), 4, "a first event doubles the load");
    assert_eq!(rig.records.get(ONLY), Some(Events(vec![event(10)])));
    for minute in 1..15 {
        rig.storage_after(minute, if minute > 10 { 8_000 } else { 1_600 });
    }
    rig.planner = Planner::new(SETTINGS);
    for (days, expected) in [(10, 5_000), (29, 2_000)] {
        let now = days * DAY_MINUTES + 505;
        rig.planner.set_events(Vec::new());
        rig.step(now - 100);
        rig.planner.set_events(vec![event(now + 5)]);
        rig.report(1, now, commands(1_000));
        assert_eq!(rig.step(now).peak, Some(commands(expected)), "after {days} days");
    }
    assert_eq!(rig.records.get::<Hour>(hour_of(START)), None);
}

#[test]
fn the_history_keeps_a_week_and_forgets_silent_nodes() {
    let mut rig = Rig::new(SETTINGS);
    rig.report(2, 1, commands(1));
    for hour in (0..9 * 24).step_by(6) {
        rig.storage_after(hour * 60 + 5, 100);
    }
    let (oldest, newest) = (rig.records.keys::<Hour>().min().unwrap(), rig.records.keys::<Hour>().max().unwrap());
    assert_eq!(newest - oldest, 7 * 24);
    assert_eq!(Vec::from_iter(rig.records.keys::<Report>()), [1]);
}

#[test]
fn a_meter_reports_complete_minutes() {
    let mut meter = Meter::default();
    let load = |commands, requests, connections| Load { commands, requests, connections };
    meter.sample(10, load(1, 2, 9));
    assert_eq!(meter.sample(10, load(3, 5, 4)), Report::default());
    assert_eq!(meter.sample(11, load(4, 9, 1)), Report([(10, load(3, 5, 9))].into()));
    assert_eq!(meter.sample(16, load(4, 9, 1)), Report([(11, load(1, 4, 1))].into()));
}

#[test]
fn a_full_calendar_takes_only_replacements() {
    let entry =
        |entry, name: &str, end| CalendarEntry { entry, name: name.into(), start: 1, end, peak: commands(1).into() };
    let mut entries = Entries::default();
    (0..ENTRIES_MAX as u64).for_each(|number| source::add(&mut entries, entry(number, "Final", 2)).unwrap());
    let full = entries.clone();
    assert!(source::add(&mut entries, entry(999, "Final", 2)).unwrap_err().to_string().contains("full"));
    assert!(source::add(&mut entries, entry(0, "Derby", 2)).unwrap_err().to_string().contains("change the name"));
    assert_eq!(entries, full);
    source::add(&mut entries, entry(0, "Final", 9)).unwrap();
    assert_eq!(entries.0[&0].end_ms, 9);
}

#[test]
fn the_stored_bytes_are_pinned() {
    fn bytes(record: impl Stored) -> Vec<u8> {
        postcard::to_vec(&record).unwrap()
    }
    let load = Load { commands: 1, requests: 2, connections: 3 };
    assert_eq!(bytes(Report([(4, load)].into())), [1, 8, 1, 2, 3]);
    let hour = Hour { actual: [(4, load)].into(), forecast: [(5, load)].into(), starts: [(6, Some(7))].into() };
    assert_eq!(bytes(hour), [1, 8, 1, 2, 3, 1, 10, 1, 2, 3, 1, 12, 1, 7]);
    assert_eq!(bytes(Plan { desired: CURRENT, peak: Some(load) }), [4, 1, 1, 1, 2, 3]);
    assert_eq!(bytes(Events(vec![Event { start_ms: 4, event: 5, name: "a".into(), kind: None }])), [1, 4, 5, 1, 97, 0]);
    let entry = Entry { name: "a".into(), start_ms: 4, end_ms: 5, peak: load };
    assert_eq!(bytes(Entries([(9, entry)].into())), [1, 9, 1, 97, 4, 5, 1, 2, 3]);
}
