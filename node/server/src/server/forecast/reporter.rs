//! Measures this node's load by the minute, and reports it to the meta cell.

use std::{collections::BTreeMap, sync::Arc};

use super::{
    TICK,
    records::{Report, Stored as _},
    store::Store,
};
use crate::{
    forecast::{Minute, load::Load, minute_of},
    frontend::service::Api,
};

/// Minutes in a report. An outage of the meta cell that is shorter loses no history.
pub const REPORT_MINUTES: Minute = 5;

pub async fn run(store: Store, api: Arc<Api>) {
    let key = store.kernel.host.node().0.into();
    let (mut meter, mut reported) = (Meter::default(), Report::default());
    loop {
        let report = meter.sample(minute_of(store.clock.now_ms()), api.metrics.traffic());
        if report != reported {
            match store.write(report.put(key, None)).await {
                Ok(_) => reported = report,
                Err(error) => tracing::debug!(%error, "the load was not reported"),
            }
        }
        tokio::time::sleep(TICK).await;
    }
}

/// Divides a node's running totals into minutes.
#[derive(Debug, Default)]
pub struct Meter {
    totals: Load,
    minutes: BTreeMap<Minute, Load>,
}

impl Meter {
    /// Adds the traffic since the last sample to the minute `now`, and returns the minutes before it.
    pub fn sample(&mut self, now: Minute, totals: Load) -> Report {
        let before = std::mem::replace(&mut self.totals, totals);
        let load = self.minutes.entry(now).or_default();
        load.commands += totals.commands - before.commands;
        load.requests += totals.requests - before.requests;
        load.connections = load.connections.max(totals.connections);
        self.minutes.retain(|minute, _| (now - REPORT_MINUTES..=now).contains(minute));
        Report(self.minutes.range(..now).map(|(minute, load)| (*minute, *load)).collect())
    }
}
