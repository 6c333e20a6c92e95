//! Drives the [`Planner`] while this node leads the meta cell.

use std::time::Duration;

use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::{
    TICK, current_nodes, markets,
    planner::{Now, Planner},
    records::Event,
    store::Store,
};
use crate::{
    config::forecast::Forecast as Settings,
    forecast::{MINUTE_MS, peak::EVENT_AFTER_MINUTES},
};

/// How far ahead markets are read. It exceeds the longest lead time.
const LOOK_AHEAD_MS: u64 = 12 * 60 * MINUTE_MS;
/// After a scan of the markets, the leader pauses this many times as long as it took, within the bounds below.
const SCAN_PAUSE_FACTOR: u32 = 100;
const SCAN_PAUSE_MIN: Duration = Duration::from_secs(15);
const SCAN_PAUSE_MAX: Duration = Duration::from_secs(300);

pub async fn run(store: Store) {
    loop {
        sleep(TICK).await;
        if store.is_leader() && store.kernel.exchange.knows_tokens() {
            // A scan waits for every cell, and must not hold up the decisions.
            let ((found, events), settings) = (watch::channel(Vec::new()), super::settings(&store));
            tokio::select! {
                () = plan(&store, settings, events) => {}
                () = scan(&store, settings, found) => {}
            }
        }
    }
}

/// Returns when this node no longer leads, or the settings change.
async fn plan(store: &Store, settings: Settings, mut events: watch::Receiver<Vec<Event>>) {
    let mut planner = Planner::new(settings);
    while store.is_leader() && super::settings(store) == settings {
        if events.has_changed().unwrap_or(false) {
            planner.set_events(events.borrow_and_update().clone());
        }
        let now = Now { wall_ms: store.clock.now_ms(), monotonic_ms: store.clock.monotonic_ns() / 1_000_000 };
        let current = current_nodes(&store.kernel);
        for command in store.read(|meta| planner.step(meta, now, current)).unwrap_or_default() {
            if let Err(error) = store.write(command).await {
                tracing::debug!(%error, "the forecast was not stored");
                break;
            }
        }
        sleep(TICK).await;
    }
}

async fn scan(store: &Store, settings: Settings, found: watch::Sender<Vec<Event>>) {
    // A short lead time needs an equally recent calendar.
    let pause_max = (Duration::from_secs(settings.lead_s) / 6).clamp(TICK, SCAN_PAUSE_MAX);
    let mut was_complete = true;
    loop {
        let (began, now_ms) = (Instant::now(), store.clock.now_ms());
        let from_ms = now_ms.saturating_sub(EVENT_AFTER_MINUTES.cast_unsigned() * MINUTE_MS);
        match markets::events(store, from_ms..now_ms + LOOK_AHEAD_MS).await {
            Ok((events, is_complete)) => {
                if std::mem::replace(&mut was_complete, is_complete) && !is_complete {
                    tracing::warn!("the forecast omits some events: there are too many markets to read");
                }
                found.send_replace(events);
                sleep((began.elapsed() * SCAN_PAUSE_FACTOR).max(SCAN_PAUSE_MIN).min(pause_max)).await;
            }
            Err(error) => {
                tracing::debug!(%error, "the forecast could not read the markets");
                sleep(SCAN_PAUSE_MIN.min(pause_max)).await;
            }
        }
    }
}
