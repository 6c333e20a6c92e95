//! Answers the front ends from the local replica of the meta cell, and edits the operator's entries.

use std::{collections::BTreeMap, time::Duration};

use futures::future::BoxFuture;
use stakehold_actors::api::ApiError;
use tokio::time::sleep;

use super::{
    current_nodes,
    records::{Entries, Entry, Events, Hour, ONLY, Plan, Records, Sizes, Stored as _, hour_of},
    store::Store,
};
use crate::{
    config::forecast::Forecast as Settings,
    forecast::{Minute, minute_of, start_ms},
    frontend::service::forecast::ForecastSource,
    protocol::json::forecast::{CalendarEntry, Forecast, ForecastMinute, MinuteLoad, NodeCounts, UpcomingEvent},
    sys::threads::hop,
};

/// Entries that have not ended.
pub const ENTRIES_MAX: usize = 100;
/// Pause while the local replica catches up.
const POLL_PAUSE: Duration = Duration::from_millis(10);

#[derive(Clone)]
pub struct Source {
    pub store: Store,
}

impl ForecastSource for Source {
    fn desired(&self) -> Option<[(&'static str, u32); 2]> {
        let current = current_nodes(&self.store.kernel);
        let Sizes { storage, edge } = self.store.read(|meta| plan(meta, current).desired).ok()?;
        self.store.kernel.exchange.has_token_lease().then_some([("storage", storage), ("edge", edge)])
    }

    fn view(&self, minutes: u64) -> BoxFuture<'static, Result<Forecast, ApiError>> {
        let (store, settings) = (self.store.clone(), super::settings(&self.store));
        hop::call(async move {
            let (now_ms, current) = (store.clock.now_ms(), current_nodes(&store.kernel));
            store.read(|meta| view(meta, settings, now_ms, current, minutes))
        })
    }

    fn add_entry(&self, entry: CalendarEntry) -> BoxFuture<'static, Result<(), ApiError>> {
        let store = self.store.clone();
        hop::call(async move { edit_entries(&store, |entries| add(entries, entry.clone())).await? })
    }

    fn remove_entry(&self, entry: u64) -> BoxFuture<'static, Result<bool, ApiError>> {
        let store = self.store.clone();
        hop::call(async move { edit_entries(&store, |entries| entries.0.remove(&entry).is_some()).await })
    }
}

/// Before the leader's first decision, the cluster keeps its size.
fn plan(records: &impl Records, current: Sizes) -> Plan {
    records.get(ONLY).unwrap_or(Plan { desired: current, peak: None })
}

pub fn view(records: &impl Records, settings: Settings, now_ms: u64, current: Sizes, minutes: u64) -> Forecast {
    let Plan { desired, peak } = plan(records, current);
    let now = minute_of(now_ms);
    let (first, last) = (now - minutes.cast_signed(), now + settings.lead_s.div_ceil(60).cast_signed());
    let hours: BTreeMap<i64, Hour> =
        (hour_of(first)..=hour_of(last)).map(|hour| (hour, records.get(hour).unwrap_or_default())).collect();
    let minute = |minute: Minute| {
        let Hour { actual, forecast, .. } = &hours[&hour_of(minute)];
        let [actual, forecast] = [actual, forecast].map(|loads| loads.get(&minute).copied().map(Into::into));
        ForecastMinute { at: start_ms(minute), actual, forecast }
    };
    let Entries(entries) = records.get::<Entries>(ONLY).unwrap_or_default().without_ended(now_ms);
    let mut entries: Vec<CalendarEntry> = entries
        .into_iter()
        .map(|(entry, Entry { name, start_ms: start, end_ms: end, peak })| CalendarEntry {
            entry,
            name,
            start,
            end,
            peak: peak.into(),
        })
        .collect();
    entries.sort_by_key(|entry| entry.start);
    let Events(events) = records.get(ONLY).unwrap_or_default();
    let events = events.into_iter().filter(|event| event.start_ms > now_ms);
    Forecast {
        storage: NodeCounts { desired: desired.storage, current: current.storage },
        edge: NodeCounts { desired: desired.edge, current: current.edge },
        lead_s: settings.lead_s,
        capacity: MinuteLoad {
            commands: settings.storage_commands,
            requests: settings.edge_requests,
            connections: settings.edge_connections,
        },
        peak: peak.map(Into::into),
        minutes: (first..=last).map(minute).collect(),
        entries,
        events: events.map(|e| UpcomingEvent { event: e.event, name: e.name, start: e.start_ms }).collect(),
    }
}

/// Leaves the entries unchanged on an error.
pub fn add(Entries(entries): &mut Entries, new: CalendarEntry) -> Result<(), ApiError> {
    let CalendarEntry { entry, name, start, end, peak } = new;
    match entries.get(&entry) {
        Some(old) if (&old.name, old.start_ms) != (&name, start) => {
            Err(ApiError::Invalid(format!("Another entry has the number {entry}; change the name.")))
        }
        None if entries.len() >= ENTRIES_MAX => {
            Err(ApiError::Invalid(format!("The calendar is full with {ENTRIES_MAX} entries; remove one first.")))
        }
        _ => {
            entries.insert(entry, Entry { name, start_ms: start, end_ms: end, peak: peak.into() });
            Ok(())
        }
    }
}

/// Edits by compare-and-swap. Unchanged entries are written too: the version check proves that `edit` saw the latest.
async fn edit_entries<T>(store: &Store, edit: impl Fn(&mut Entries) -> T) -> Result<T, ApiError> {
    let deadline = store.kernel.exchange.usual_deadline();
    let read = || store.read(|meta| (meta.version::<Entries>(ONLY), meta.get::<Entries>(ONLY).unwrap_or_default()));
    while store.clock.now_ms() < deadline {
        let (version, entries) = read()?;
        let mut entries = entries.without_ended(store.clock.now_ms());
        let outcome = edit(&mut entries);
        match store.write(entries.put(ONLY, Some(version))).await {
            Ok(written) => {
                // The caller's next read on this node then shows the edit.
                while read().is_ok_and(|(version, _)| version < written) && store.clock.now_ms() < deadline {
                    sleep(POLL_PAUSE).await;
                }
                return Ok(outcome);
            }
            // The version has changed.
            Err(ApiError::Invalid(_)) => sleep(POLL_PAUSE).await,
            Err(error) => return Err(error),
        }
    }
    Err(ApiError::Unavailable)
}
