//! Compares the exchange's payments with the providers' records, and commits whatever a lost webhook would have.

use std::{
    collections::BTreeSet,
    sync::{Arc, MutexGuard},
    time::Duration,
};

use stakehold_actors::{
    api::{ApiError, Call, Principal, Request, Response, payments::PaymentRequest},
    domain::{
        admin::HOME,
        cases::DAY_MS,
        paging::ROWS_MAX,
        payments::{PaymentCommand, PaymentId, PaymentQuery, PaymentStatus, PaymentView},
    },
};
use tokio::time::{Instant, sleep, timeout};

use super::{
    Error, Match, Service,
    adapter::{Adapter, Seen},
};
use crate::{frontend::service::payments::RECONCILE_DAYS, protocol::json::payments::PaymentReconciliation};

const INTERVAL: Duration = Duration::from_hours(1);
const RETRY_PAUSE: Duration = Duration::from_mins(5);
/// How often a node checks whether it leads cell 0. Leaders of a new cluster settle within the first of these.
const LEADER_POLL: Duration = Duration::from_secs(10);
const REQUEST_WAIT: Duration = Duration::from_secs(5);
/// Pages of one provider's list in one run.
const PAGES_MAX: usize = 10_000;
/// Cases for unknown payments in one run. A provider's account that is shared with a shop must not fill a cell's cases.
const CASES_MAX: u64 = 100;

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
    let report = PaymentReconciliation { started: service.clock.now_ms(), days, ..PaymentReconciliation::default() };
    if is_idle(&service.reconciliation.borrow()) {
        service.reconciliation.send_replace(Some(report.clone()));
        let run = Run { service: service.clone(), report, compared: BTreeSet::new() };
        tokio::spawn(service.stop.clone().run_until_cancelled_owned(run.finish()));
    }
    let mut changes = service.reconciliation.subscribe();
    changes.wait_for(is_idle).await.ok().and_then(|latest| latest.clone()).unwrap_or_default()
}

impl Service {
    pub(super) fn reconciled_at(&self) -> MutexGuard<'_, Option<u64>> {
        self.reconciled_at.lock().expect("the lock of the reconciliation's time is not poisoned")
    }
}

struct Run {
    service: Arc<Service>,
    report: PaymentReconciliation,
    compared: BTreeSet<PaymentId>,
}

impl Run {
    async fn finish(mut self) {
        let service = self.service.clone();
        let since = self.report.started.saturating_sub(u64::from(self.report.days) * DAY_MS);
        for adapter in &service.providers.adapters {
            let outcome = self.compare_theirs(adapter.as_ref(), since).await;
            self.note(outcome);
        }
        // After a failure, this would ask a provider that is down for every payment.
        for (status, since) in [(Some(PaymentStatus::Open), 0), (Some(PaymentStatus::Sending), 0), (None, since)] {
            if self.report.error.is_none() {
                let outcome = self.compare_ours(status, since).await;
                self.note(outcome);
            }
        }
        let (now, report) = (service.clock.now_ms(), self.report);
        match &report.error {
            None => service.reconciled_at().iter_mut().for_each(|at| *at = now),
            Some(error) => tracing::warn!(error, "the reconciliation of payments is incomplete"),
        }
        tracing::info!(
            report.compared,
            report.only_at_provider,
            report.only_at_exchange,
            report.mismatched,
            "reconciled payments"
        );
        service.reconciliation.send_replace(Some(PaymentReconciliation { finished: Some(now), ..report }));
    }

    /// Keeps the first error.
    fn note(&mut self, outcome: Result<(), Error>) {
        if let Err(error) = outcome {
            self.report.error.get_or_insert(error.to_string());
        }
    }

    async fn compare_theirs(&mut self, adapter: &dyn Adapter, since: u64) -> Result<(), Error> {
        let mut cursor = None;
        for _ in 0..PAGES_MAX {
            let page = adapter.list(since, cursor.as_deref()).await?;
            for record in page.records {
                match record {
                    Ok(seen) => self.compare(&seen).await?,
                    Err(error) => self.note(Err(error)),
                }
            }
            self.service.reconciliation.send_replace(Some(self.report.clone()));
            cursor = page.next;
            if cursor.is_none() {
                return Ok(());
            }
        }
        Err(adapter.connection().error(format!("lists more than {PAGES_MAX} pages")))
    }

    async fn compare(&mut self, seen: &Seen) -> Result<(), Error> {
        self.report.compared += 1;
        self.compared.extend(seen.id);
        match self.service.observe(seen).await? {
            Match::Agrees => {}
            Match::Differs => self.report.mismatched += 1,
            Match::Unknown => {
                self.report.only_at_provider += 1;
                if self.report.only_at_provider <= CASES_MAX {
                    self.service.report_unknown(seen).await?;
                }
            }
        }
        Ok(())
    }

    /// Fetches the payments with this status, created since that time, that their provider has not listed.
    async fn compare_ours(&mut self, status: Option<PaymentStatus>, since: u64) -> Result<(), Error> {
        let (exchange, mut before) = (self.service.exchange.clone(), None);
        loop {
            let request =
                Request::Payment(PaymentRequest::List(PaymentQuery { account: None, status, before, limit: ROWS_MAX }));
            let call =
                Call { principal: Principal::Operator, request_id: 0, good_until: exchange.usual_deadline(), request };
            let Response::Payments(page) = exchange.call(call).await? else { return Err(ApiError::Unavailable.into()) };
            for payment in page.items.iter().filter(|payment| payment.created >= since && !payment.is_by_staff()) {
                self.compare_own(payment).await?;
            }
            before = page.next.filter(|(created, _)| *created >= since);
            if before.is_none() {
                return Ok(());
            }
        }
    }

    async fn compare_own(&mut self, payment: &PaymentView) -> Result<(), Error> {
        let is_acknowledged = payment.provider_id.is_some();
        if !is_acknowledged && payment.status != PaymentStatus::Sending || !self.compared.insert(payment.id) {
            return Ok(());
        }
        match self.service.fetch(payment).await? {
            Some(seen) => self.compare(&Seen { id: Some(payment.id), ..seen }).await,
            None if is_acknowledged => {
                self.report.only_at_exchange += 1;
                self.service.commit(PaymentCommand::Missing(payment.id)).await
            }
            // The driver is still sending it, and opens the case once it is overdue.
            None => Ok(()),
        }
    }
}
