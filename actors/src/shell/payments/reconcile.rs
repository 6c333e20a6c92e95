//! Compares the exchange's payments with the providers' records, and commits whatever a lost webhook would have. After a
//! restore it also books the payments that only the providers remember.

use std::collections::BTreeSet;

use stakehold_raft::machine::Stamp;

use super::{Client, Driver, Error, Match, Seen};
use crate::{
    api::{ApiError, Call, Principal, Request, Response, payments::PaymentRequest},
    domain::{
        containers::paging::ROWS_MAX,
        customers::cases::DAY_MS,
        payments::{PaymentCommand, PaymentId, PaymentQuery, PaymentStatus, PaymentView},
        types::Flow,
    },
    shell::replica::hold::Gap,
};

/// Pages of one provider's list in one run.
const PAGES_MAX: usize = 10_000;
/// Cases without a hold for unknown payments in one run. A provider's account that is shared with a shop must not fill a
/// cell's cases.
const CASES_MAX: u64 = 100;
/// How far before a restored point the providers' lists are read, since their clocks are not the exchange's.
const GAP_MARGIN_MS: u64 = DAY_MS;

/// What a reconciliation has found so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    pub compared: u64,
    /// Payments that a restore had lost.
    pub booked: u64,
    pub only_at_provider: u64,
    pub only_at_exchange: u64,
    pub mismatched: u64,
    /// The first reason for which it is incomplete.
    pub error: Option<String>,
}

impl Driver {
    /// Compares the unfinished payments and those since that time. `progress` is called after each page.
    pub async fn reconcile(&self, since: Stamp, progress: &(dyn Fn(&Report) + Sync)) -> Report {
        let mut run = Run { driver: self, progress, report: Report::default(), compared: BTreeSet::new() };
        // Read before the lists: only a run that begins after the resume has seen all that the old cluster did.
        let (gap, is_held) = (self.exchange.gap(), self.exchange.hold().is_some());
        let adoption = gap.map(|gap| (Pass::Adopt, gap.since.saturating_sub(GAP_MARGIN_MS)));
        for (pass, since) in adoption.into_iter().chain([(Pass::Compare, since)]) {
            for client in &self.clients {
                let outcome = run.read_list(client.as_ref(), pass, since).await;
                run.note(outcome);
            }
            // A payment that was not booked would get a hold, which the next run would not end.
            if run.report.error.is_some() && is_held {
                break;
            }
        }
        // After a failure, this would ask a provider that is down for every payment.
        for (status, since) in [(Some(PaymentStatus::Open), 0), (Some(PaymentStatus::Sending), 0), (None, since)] {
            if run.report.error.is_none() {
                let outcome = run.compare_ours(status, since).await;
                run.note(outcome);
            }
        }
        if let Some(gap) = gap.filter(|_| run.report.error.is_none()) {
            let command = if is_held { Gap { is_reconciled: true, ..gap }.put() } else { Gap::close() };
            run.note(self.exchange.change_meta(command).await.map(drop).map_err(Error::from));
        }
        run.report
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    Adopt,
    Compare,
}

struct Run<'a> {
    driver: &'a Driver,
    progress: &'a (dyn Fn(&Report) + Sync),
    report: Report,
    compared: BTreeSet<PaymentId>,
}

impl Run<'_> {
    /// Keeps the first error.
    fn note(&mut self, outcome: Result<(), Error>) {
        if let Err(error) = outcome {
            self.report.error.get_or_insert(error.to_string());
        }
    }

    async fn read_list(&mut self, client: &dyn Client, pass: Pass, since: Stamp) -> Result<(), Error> {
        let mut cursor = None;
        for _ in 0..PAGES_MAX {
            let page = client.list(since, cursor.as_deref()).await?;
            for record in page.records {
                match (record, pass) {
                    (Ok(seen), Pass::Adopt) => match self.driver.adopt(&seen).await {
                        Err(error @ Error::Provider(..)) => self.note(Err(error)),
                        outcome => self.report.booked += u64::from(outcome?),
                    },
                    (Ok(seen), Pass::Compare) => self.compare(&seen).await?,
                    (Err(error), _) => self.note(Err(error)),
                }
            }
            (self.progress)(&self.report);
            cursor = page.next;
            if cursor.is_none() {
                return Ok(());
            }
        }
        Err(client.error(&format!("lists more than {PAGES_MAX} pages")))
    }

    async fn compare(&mut self, seen: &Seen) -> Result<(), Error> {
        self.report.compared += 1;
        self.compared.extend(seen.id);
        match self.driver.observe(seen).await? {
            Match::Agrees => {}
            Match::Differs => self.report.mismatched += 1,
            Match::Unknown => {
                self.report.only_at_provider += 1;
                let needs_hold = seen.id.is_some() && seen.observation.flow == Flow::Withdrawal;
                if needs_hold || self.report.only_at_provider <= CASES_MAX {
                    self.driver.report_unknown(seen).await?;
                }
            }
        }
        Ok(())
    }

    /// Fetches the payments with this status, created since that time, that their provider has not listed.
    async fn compare_ours(&mut self, status: Option<PaymentStatus>, since: u64) -> Result<(), Error> {
        let (exchange, mut before) = (self.driver.exchange.clone(), None);
        loop {
            let request =
                Request::Payment(PaymentRequest::List(PaymentQuery { account: None, status, before, limit: ROWS_MAX }));
            let call =
                Call { principal: Principal::Operator, request_id: 0, good_until: exchange.usual_deadline(), request };
            let (Response::Payments(page), _) = exchange.call(call, "").await? else {
                return Err(ApiError::Unavailable.into());
            };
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
        match self.driver.fetch(payment).await? {
            Some(seen) => self.compare(&Seen { id: Some(payment.id), ..seen }).await,
            None if is_acknowledged => {
                self.report.only_at_exchange += 1;
                self.driver.commit(PaymentCommand::Missing(payment.id)).await
            }
            // The driver is still sending it, and opens the case once it is overdue.
            None => Ok(()),
        }
    }
}
