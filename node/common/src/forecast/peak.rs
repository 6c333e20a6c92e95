//! Predicts the highest load between now and the moment when a node that is requested now becomes usable.
//!
//! The prediction is the recent load times the largest of 1, the rise in the daily pattern, and the rise around each
//! current event. A *rise* is the highest load within the lead time divided by the recent load.

use std::{collections::BTreeSet, ops::Range};

use super::{DAY_MINUTES, Minute, calendar::Calendar, series::Series};

/// The recent load is the mean of this many minutes.
const RECENT_MINUTES: Minute = 3;
/// The daily pattern is the median of this many days.
const PATTERN_DAYS: Minute = 7;
/// A prediction reads no older load, not even around events.
pub const HISTORY_MINUTES: Minute = 28 * DAY_MINUTES;

/// An event counts from this long before its start, or from the lead time if that is longer.
const EVENT_BEFORE_MINUTES: Minute = 60;
/// An event counts until this long after its start.
pub const EVENT_AFTER_MINUTES: Minute = 150;
/// Earlier events of the same kind that predict an event.
const EARLIER_EVENTS: usize = 8;
/// The rise around an event without any earlier one.
const FIRST_EVENT_RISE: f64 = 2.0;
/// A rise from almost no load is huge, and says little about a rise from today's load.
const RISE_MAX: f64 = 10.0;

/// The highest load expected in the minutes from `now` to `now + lead`. Reads only the load before `now`, and returns
/// `None` if the recent load is unknown.
pub fn predict(load: &Series, calendar: &Calendar, now: Minute, lead: Minute) -> Option<u64> {
    let past = |minute| load.get(minute).filter(|_| (now - HISTORY_MINUTES..now).contains(&minute));
    let recent = recent(past, now)?;
    let daily = rise(|minute| daily_median(past, minute), now, lead).unwrap_or(1.0);
    let events = calendar.by_kind().flat_map(|starts| {
        let current = starts.range(now - EVENT_AFTER_MINUTES..=now + EVENT_BEFORE_MINUTES.max(lead));
        current.map(move |start| event_rise(past, starts, *start, now, lead))
    });
    Some((recent * events.fold(daily, f64::max)).ceil() as u64)
}

/// The minutes that predictions from `now` on can read: the last week, and those around the last events of each kind.
pub fn minutes_needed(calendar: &Calendar, now: Minute, lead: Minute) -> Vec<Range<Minute>> {
    let (before, after) = (EVENT_BEFORE_MINUTES.max(lead) + RECENT_MINUTES, EVENT_AFTER_MINUTES + lead);
    let ended = now - HISTORY_MINUTES..now - after;
    let starts = calendar.by_kind().flat_map(|starts| starts.range(ended.clone()).rev().take(EARLIER_EVENTS));
    let week = now - PATTERN_DAYS * DAY_MINUTES - RECENT_MINUTES..now;
    starts.map(|start| start - before..start + after + 1).chain([week]).collect()
}

/// The mean of the known loads just before `at`.
fn recent(load: impl Fn(Minute) -> Option<u64>, at: Minute) -> Option<f64> {
    let known = (at - RECENT_MINUTES..at).filter_map(load);
    let (sum, count) = known.fold((0.0, 0_u32), |(sum, count), load| (sum + load as f64, count + 1));
    (count > 0).then(|| sum / f64::from(count))
}

/// From 1 to [`RISE_MAX`].
fn rise(load: impl Fn(Minute) -> Option<u64>, at: Minute, lead: Minute) -> Option<f64> {
    let peak = (at..=at + lead).filter_map(&load).max()?;
    Some((peak as f64 / recent(load, at)?.max(1.0)).clamp(1.0, RISE_MAX))
}

/// The median load at this time of day on the preceding days.
fn daily_median(load: impl Fn(Minute) -> Option<u64>, minute: Minute) -> Option<u64> {
    let mut loads: Vec<u64> = (1..=PATTERN_DAYS).filter_map(|days| load(minute - days * DAY_MINUTES)).collect();
    loads.sort_unstable();
    loads.get(loads.len() / 2).copied()
}

/// The 75th percentile of the rises of earlier events at the same offset from their start. Between two ranks it takes
/// the higher: the second largest of eight, and the largest of up to four.
fn event_rise(
    load: impl Fn(Minute) -> Option<u64>,
    starts: &BTreeSet<Minute>,
    start: Minute,
    now: Minute,
    lead: Minute,
) -> f64 {
    // A rise is known only once its whole lead time has passed.
    let earlier = starts.range(start - HISTORY_MINUTES..start - lead).rev();
    let rises = earlier.filter_map(|earlier| rise(&load, earlier + (now - start), lead));
    let mut rises: Vec<f64> = rises.take(EARLIER_EVENTS).collect();
    rises.sort_by(f64::total_cmp);
    rises.get(rises.len() * 3 / 4).copied().unwrap_or(FIRST_EVENT_RISE)
}
