//! Runs the reconciliation every hour and on request, one run at a time, and keeps its report.

use std::{
    sync::{Arc, MutexGuard},
    time::Duration,
};

use stakehold_actors::{
    domain::{customers::cases::DAY_MS, types::HOME},
    shell::payments::Report,
};
use tokio::time::{Instant, sleep, timeout};

use super::Service;
use crate::{frontend::service::payments::RECONCILE_DAYS, protocol::json::payments::PaymentReconciliation};

const INTERVAL: Duration = Duration::from_hours(1);
const RETRY_PAUSE: Duration = Duration::from_mins(5);
/// How often a node checks whether it leads cell 0. Leaders of a new cluster settle within the first of these.
const LEADER_POLL: Duration = Duration::from_secs(10);
const REQUEST_WAIT: Duration = Duration::from_secs(5);

/// Reconciles on the leader of cell 0: soon after it begins to lead, and then every hour.
pub(super) async fn hourly(service: Arc<Service>) {
    let mut due = Instant::now();
    loop {
        sleep(LEADER_POLL).await;
        if !service.exchange.leads(HOME) {
            *service.reconciled_at() = None;
            continue;
        }
        service.reconciled_at().get_or_insert(service.clock.now_ms());
        if Instant::now() >= due {
            let is_complete = run_or_join(&service, RECONCILE_DAYS).await.error.is_none();
            due = Instant::now() + if is_complete { INTERVAL } else { RETRY_PAUSE };
        }
    }
}

pub(super) async fn on_request(service: Arc<Service>, days: u32) -> PaymentReconciliation {
    let finished = timeout(REQUEST_WAIT, run_or_join(&service, days)).await;
    finished.unwrap_or_else(|_| service.reconciliation.borrow().clone().unwrap_or_default())
}

/// The run has a task of its own, so it outlives the caller.
async fn run_or_join(service: &Arc<Service>, days: u32) -> PaymentReconciliation {
    let is_idle = |latest: &Option<PaymentReconciliation>| latest.as_ref().is_none_or(|run| run.finished.is_some());
    let started = service.clock.now_ms();
    if is_idle(&service.reconciliation.borrow()) {
        service.publish(started, days, None, &Report::default());
        tokio::spawn(service.stop.clone().run_until_cancelled_owned(service.clone().run(started, days)));
    }
    let mut changes = service.reconciliation.subscribe();
    changes.wait_for(is_idle).await.ok().and_then(|latest| latest.clone()).unwrap_or_default()
}

impl Service {
    async fn run(self: Arc<Self>, started: u64, days: u32) {
        let since = started.saturating_sub(u64::from(days) * DAY_MS);
        let report = self.driver.reconcile(since, &|report| self.publish(started, days, None, report)).await;
        let now = self.clock.now_ms();
        match &report.error {
            None => self.reconciled_at().iter_mut().for_each(|at| *at = now),
            Some(error) => tracing::warn!(error, "the reconciliation of payments is incomplete"),
        }
        tracing::info!(
            report.compared,
            report.booked,
            report.only_at_provider,
            report.only_at_exchange,
            report.mismatched,
            "reconciled payments"
        );
        self.publish(started, days, Some(now), &report);
    }

    fn publish(&self, started: u64, days: u32, finished: Option<u64>, report: &Report) {
        let Report { compared, booked, only_at_provider, only_at_exchange, mismatched, error, .. } = report.clone();
        self.reconciliation.send_replace(Some(PaymentReconciliation {
            started,
            finished,
            days,
            compared,
            booked,
            only_at_provider,
            only_at_exchange,
            mismatched,
            error,
        }));
    }

    pub(super) fn reconciled_at(&self) -> MutexGuard<'_, Option<u64>> {
        self.reconciled_at.lock().expect("the lock of the reconciliation's time is not poisoned")
    }
}
