//! Replays the [forecast](crate::forecast) over recorded load, and counts what it would have cost and missed.
//!
//! - [`run`]: the simulation.
//! - [`files`]: reads the trace and the calendar.
//! - [`table`]: reads CSV as spreadsheets save it. [`values`] parses its times and counts.

pub mod files;
pub(super) mod table;
mod times;
pub(super) mod values;

use std::{collections::VecDeque, ops::Range};

use serde::Serialize;

use crate::forecast::{
    DAY_MINUTES, Minute,
    calendar::Calendar,
    peak::predict,
    series::Series,
    sizing::{Stabilizer, nodes_for},
    start_ms,
};

#[derive(Clone, Copy, Debug)]
pub struct Policy {
    /// The load that one node carries in a minute.
    pub capacity: u64,
    pub nodes_min: u32,
    /// Minutes from the request for a node until it is usable.
    pub lead: Minute,
    pub headroom_percent: u32,
    /// Minutes of lower need before a node is released.
    pub quiet: Minute,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The period, in milliseconds since the Unix epoch. It excludes `to`.
    pub from: u64,
    pub to: u64,
    pub minutes: u64,
    /// Minutes whose load exceeded the capacity of the usable nodes.
    pub overloaded_minutes: u64,
    /// Rounded up. A node counts from the moment it is requested.
    pub node_hours: u64,
    pub peak_nodes: u32,
    /// The node-hours of the smallest fixed cluster that is never overloaded.
    pub fixed_node_hours: u64,
}

/// Decides at the start of each minute of `period`, from the load before that minute. A requested node is usable after
/// the lead time, and a released one is gone at once.
pub fn run(load: &Series, calendar: &Calendar, policy: Policy, period: Range<Minute>) -> Report {
    let Policy { capacity, nodes_min, lead, headroom_percent, quiet } = policy;
    let mut stabilizer = Stabilizer::new(start_ms(quiet));
    // The decisions of the last `lead` minutes, and the present one.
    let mut decisions = VecDeque::new();
    let (mut overloaded_minutes, mut node_minutes, mut peak_nodes, mut peak_load) = (0, 0, 0, 0);
    // Starts early, so that the period begins with the nodes that the policy would have by then.
    for now in period.start - lead - quiet..period.end {
        let needed = predict(load, calendar, now, lead).map_or(0, |peak| nodes_for(peak, capacity, headroom_percent));
        let desired = stabilizer.update(start_ms(now), needed.max(nodes_min));
        decisions.push_back(desired);
        if decisions.len() as Minute > lead + 1 {
            decisions.pop_front();
        }
        if period.contains(&now) {
            let (usable, actual) = (decisions.iter().copied().fold(desired, u32::min), load.get(now).unwrap_or(0));
            overloaded_minutes += u64::from(actual > u64::from(usable) * capacity);
            node_minutes += u64::from(desired);
            (peak_nodes, peak_load) = (peak_nodes.max(desired), peak_load.max(actual));
        }
    }
    let minutes = period.end.abs_diff(period.start);
    let fixed_nodes = peak_load.div_ceil(capacity).max(nodes_min.into());
    Report {
        from: start_ms(period.start),
        to: start_ms(period.end),
        minutes,
        overloaded_minutes,
        node_hours: node_minutes.div_ceil(60),
        peak_nodes,
        fixed_node_hours: (fixed_nodes * minutes).div_ceil(60),
    }
}

/// The UTC days from the trace's first event to its last, as far as the trace covers them. `None` if the trace contains
/// no event.
pub fn event_days(load: &Series, calendar: &Calendar) -> Option<Range<Minute>> {
    let trace = load.minutes();
    let days = || calendar.by_kind().flat_map(|starts| starts.range(trace.clone())).map(|start| start / DAY_MINUTES);
    Some(trace.start.max(days().min()? * DAY_MINUTES)..trace.end.min((days().max()? + 1) * DAY_MINUTES))
}

#[cfg(test)]
mod tests;
