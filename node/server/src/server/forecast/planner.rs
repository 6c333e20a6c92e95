//! The decisions of the meta cell's leader. See [`Planner`].

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use stakehold_raft::meta::MetaCommand;

use super::{
    records::{Entries, Event, Events, Hour, ONLY, Plan, Records, Report, Sizes, Stored as _, hour_of},
    reporter::REPORT_MINUTES,
};
use crate::{
    config::forecast::Forecast as Settings,
    forecast::{
        DAY_MINUTES, Minute,
        calendar::Calendar,
        load::Load,
        minute_of,
        peak::{HISTORY_MINUTES, minutes_needed, predict},
        series::Series,
        sizing::{Stabilizer, nodes_for},
    },
};

/// Time that the nodes get to report a minute.
const REPORT_GRACE_MS: u64 = 3_000;
/// Events that one hour of the history holds.
const STARTS_MAX: usize = 300;
/// Upcoming events that are stored for display.
const EVENTS_SHOWN_MAX: usize = 100;

/// Turns the records into the commands that bring them up to date. It lives for one term of leadership.
///
/// Call [`step`](Self::step) every second, and [`set_events`](Self::set_events) after each scan of the markets. A
/// command that fails needs no retry, because a later step finds the same difference.
#[derive(Debug)]
pub struct Planner {
    settings: Settings,
    /// `None` until the first scan.
    events: Option<Vec<Event>>,
    /// The latest prediction, and the minute in which it was made.
    predicted: Option<(Minute, Option<Load>)>,
    /// For storage nodes and edges. `None` until the first step.
    stabilizers: Option<[Stabilizer; 2]>,
}

#[derive(Clone, Copy, Debug)]
pub struct Now {
    pub wall_ms: u64,
    pub monotonic_ms: u64,
}

impl Planner {
    pub fn new(settings: Settings) -> Self {
        Self { settings, events: None, predicted: None, stabilizers: None }
    }

    /// Replaces the recent and upcoming events, which are ordered by start.
    pub fn set_events(&mut self, events: Vec<Event>) {
        if self.events.as_ref() != Some(&events) {
            (self.events, self.predicted) = (Some(events), None);
        }
    }

    pub fn step(&mut self, records: &impl Records, now: Now, current: Sizes) -> Vec<MetaCommand> {
        let minute = minute_of(now.wall_ms.saturating_sub(REPORT_GRACE_MS));
        let mut history = History { records, edited: BTreeMap::new() };
        let mut chores = Vec::new();
        // Reading the whole history is too costly for every step.
        if history.add_reports(minute) || self.predicted.is_none_or(|(at, _)| at != minute) {
            history.add_starts(self.events.iter().flatten(), minute);
            let hours: Vec<Hour> = history.hours(minute - HISTORY_MINUTES..minute).collect();
            let calendar = self.calendar(&hours);
            self.predicted = Some((minute, self.predict(&hours, &calendar, minute)));
            chores.extend(self.show_events(records, now));
            chores.extend(prune(records, minutes_needed(&calendar, minute, self.lead_minutes()), minute, now));
        }

        let (predicted, announced) = (self.predicted.and_then(|(_, load)| load), self.announced(records, now));
        let peak = predicted.map(|load| load.max(announced));
        let mut needed = self.nodes_for(peak.unwrap_or(announced));
        if let Some(peak) = peak {
            history.add_forecast(minute + self.lead_minutes(), peak);
        } else if announced == Load::default() {
            needed = current;
        } else {
            needed = Sizes { storage: needed.storage.max(current.storage), edge: needed.edge.max(current.edge) };
        }
        let plan = Plan { desired: self.stabilize(records, now, needed), peak };
        records.update(ONLY, &plan).into_iter().chain(history.commands()).chain(chores).collect()
    }

    fn lead_minutes(&self) -> Minute {
        self.settings.lead_s.div_ceil(60).cast_signed()
    }

    fn calendar(&self, hours: &[Hour]) -> Calendar {
        let scanned = self.events.iter().flatten().map(|event| (minute_of(event.start_ms), event.kind));
        hours.iter().flat_map(|hour| &hour.starts).copied().chain(scanned).collect()
    }

    fn predict(&self, hours: &[Hour], calendar: &Calendar, now: Minute) -> Option<Load> {
        let of = |measure: fn(&Load) -> u64| {
            let known = hours.iter().flat_map(|hour| &hour.actual).map(|(minute, load)| (*minute, measure(load)));
            predict(&Series::sparse(now - HISTORY_MINUTES..now, known), calendar, now, self.lead_minutes())
        };
        Some(Load {
            commands: of(|load| load.commands)?,
            requests: of(|load| load.requests)?,
            connections: of(|load| load.connections)?,
        })
    }

    /// The highest peak among the operator's entries that are under way or begin within the lead time.
    fn announced(&self, records: &impl Records, now: Now) -> Load {
        let Entries(entries) = records.get::<Entries>(ONLY).unwrap_or_default().without_ended(now.wall_ms);
        let due = entries.values().filter(|entry| entry.start_ms <= now.wall_ms + self.settings.lead_s * 1_000);
        due.map(|entry| entry.peak).fold(Load::default(), Load::max)
    }

    fn nodes_for(&self, peak: Load) -> Sizes {
        let settings = &self.settings;
        let nodes = |load, capacity| nodes_for(load, capacity, settings.headroom_percent);
        let storage = nodes(peak.commands, settings.storage_commands).max(settings.storage_min);
        let edge = nodes(peak.requests, settings.edge_requests).max(nodes(peak.connections, settings.edge_connections));
        Sizes {
            // Two voters stop when either does.
            storage: if storage == 2 { 3 } else { storage },
            // Storage nodes serve clients too, so traffic that one node can carry needs no edge.
            edge: if edge == 1 { 0 } else { edge }.max(settings.edge_min),
        }
    }

    /// A new leader does not know since when the stored size has been needed, so its quiet time starts anew.
    fn stabilize(&mut self, records: &impl Records, now: Now, needed: Sizes) -> Sizes {
        let [storage, edge] = self.stabilizers.get_or_insert_with(|| {
            let stored = records.get::<Plan>(ONLY).unwrap_or_default().desired;
            [stored.storage, stored.edge].map(|nodes| {
                let mut stabilizer = Stabilizer::new(self.settings.quiet_s * 1_000);
                stabilizer.update(now.monotonic_ms, nodes);
                stabilizer
            })
        });
        Sizes {
            storage: storage.update(now.monotonic_ms, needed.storage),
            edge: edge.update(now.monotonic_ms, needed.edge),
        }
    }

    fn show_events(&self, records: &impl Records, now: Now) -> Option<MetaCommand> {
        let upcoming = self.events.as_ref()?.iter().filter(|event| event.start_ms > now.wall_ms);
        records.update(ONLY, &Events(upcoming.take(EVENTS_SHOWN_MAX).cloned().collect()))
    }
}

/// Removes the reports of silent nodes, ended entries, and the hours that are neither needed nor within the next day.
fn prune(records: &impl Records, mut needed: Vec<Range<Minute>>, minute: Minute, now: Now) -> Vec<MetaCommand> {
    needed.push(minute..minute + DAY_MINUTES);
    let kept: BTreeSet<i64> = needed.iter().flat_map(|range| hour_of(range.start)..=hour_of(range.end - 1)).collect();
    let hours = records.keys::<Hour>().filter(|hour| !kept.contains(hour)).map(Hour::remove);
    let is_recent = |report: &Report| report.0.range(minute - REPORT_MINUTES..=minute + 1).next().is_some();
    let reports = records.all().filter(|(_, report)| !is_recent(report)).map(|(node, _)| Report::remove(node));
    let entries = records.get::<Entries>(ONLY).map(|entries| entries.without_ended(now.wall_ms));
    hours.chain(reports).chain(entries.and_then(|entries| records.update(ONLY, &entries))).collect()
}

/// The stored hours, with the edits of one step.
struct History<'a, R> {
    records: &'a R,
    edited: BTreeMap<i64, Hour>,
}

impl<R: Records> History<'_, R> {
    fn edit(&mut self, minute: Minute) -> &mut Hour {
        self.edited.entry(hour_of(minute)).or_insert_with_key(|hour| self.records.get(*hour).unwrap_or_default())
    }

    fn hours(&self, minutes: Range<Minute>) -> impl Iterator<Item = Hour> {
        let hours = hour_of(minutes.start)..=hour_of(minutes.end);
        hours.filter_map(|hour| self.edited.get(&hour).cloned().or_else(|| self.records.get(hour)))
    }

    /// Adds up the nodes' reports, and returns whether that changed the history. A minute's load never falls, although
    /// a node that restarts forgets what it has reported.
    fn add_reports(&mut self, now: Minute) -> bool {
        let mut sums: BTreeMap<Minute, Load> = BTreeMap::new();
        for (_, Report(minutes)) in self.records.all() {
            for (minute, load) in minutes.range(now - REPORT_MINUTES..now) {
                let sum = sums.entry(*minute).or_default();
                *sum = sum.plus(*load);
            }
        }
        let mut has_changed = false;
        for (minute, sum) in sums {
            has_changed |= raise(&mut self.edit(minute).actual, minute, sum);
        }
        has_changed
    }

    fn add_starts<'e>(&mut self, events: impl Iterator<Item = &'e Event>, now: Minute) {
        for (start, kind) in events.map(|event| (minute_of(event.start_ms), event.kind)) {
            if (now - HISTORY_MINUTES..now).contains(&start) && self.edit(start).starts.len() < STARTS_MAX {
                self.edit(start).starts.insert((start, kind));
            }
        }
    }

    fn add_forecast(&mut self, minute: Minute, peak: Load) {
        raise(&mut self.edit(minute).forecast, minute, peak);
    }

    fn commands(&self) -> impl Iterator<Item = MetaCommand> {
        self.edited.iter().filter_map(|(key, hour)| self.records.update(*key, hour))
    }
}

/// Raises a minute's load to at least `load`, and returns whether it changed.
fn raise(loads: &mut BTreeMap<Minute, Load>, minute: Minute, load: Load) -> bool {
    let raised = loads.get(&minute).map_or(load, |known| known.max(load));
    loads.insert(minute, raised) != Some(raised)
}
