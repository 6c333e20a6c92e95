//! Runs the payment driver on every node, and the payers, webhooks and approvals around it.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use stakehold_actors::{
    api::{Principal, Request},
    domain::{
        past::format,
        payments::{PaymentStatus, PaymentView},
        types::{AccountId, Flow, Minor, Provider},
    },
};
use stakehold_common::fake_books::Books;
use stakehold_raft::NodeId;

use super::Run;
use crate::{
    cluster::{
        EPOCH_MS,
        provider::{self, PAYERS, SimProvider},
    },
    rng::{self, Rng},
};

pub(super) struct Payers {
    pub provider: Arc<SimProvider>,
    /// The life of each node in which its driver was last started.
    drivers: BTreeMap<NodeId, u64>,
    /// A reconciliation has run after the last payment ended.
    is_reconciled: Arc<AtomicBool>,
}

impl Payers {
    pub fn new(choices: u64) -> Self {
        Self {
            provider: SimProvider::new(Books::default(), rng::of(choices, &[0x9A1D])),
            drivers: BTreeMap::new(),
            is_reconciled: Arc::default(),
        }
    }
}

impl Run {
    fn payments(&self) -> Vec<PaymentView> {
        self.watch.books(|books| books.cells.all().flat_map(|id| provider::payments_of(books.cell(id))).collect())
    }

    pub(super) fn tend_payers(&mut self) {
        let Some(payers) = &mut self.payers else { return };
        let provider = payers.provider.clone();
        provider.now_ms.store(EPOCH_MS + self.now / 1_000, Relaxed);
        provider.is_faulty.store(!self.resting, Relaxed);
        let running = self.nodes.values().filter(|node| node.kernel().is_some());
        let running =
            Vec::from_iter(running.filter_map(|node| Some((node, node.life.as_ref().filter(|life| !life.paused)?))));
        for (node, life) in &running {
            if payers.drivers.insert(node.id, node.lives) != Some(node.lives) {
                life.spawn(|exchange| provider.driver(exchange).run());
            }
        }
        let is_reconciled = payers.is_reconciled.clone();
        let (payments, mut dice) = (self.payments(), Rng::new(rng::of(self.setup.choices, &[0x9A7E, self.now])));
        provider.check_payouts(&payments).unwrap_or_else(|violation| self.watch.violated(violation));
        let is_raised =
            self.watch.books(|books| books.cells.all().all(|id| books.cell(id).format() >= format::PAYMENT_SAFEGUARDS));
        if running.is_empty() || !is_raised {
            return;
        }
        let (_, life) = *dice.pick(&running);
        // Half of the webhooks are lost.
        for key in provider.end_payments(20).into_iter().filter(|_| dice.percent(50)) {
            let provider = provider.clone();
            life.spawn(
                |exchange| async move { drop(provider.driver(exchange).follow_hint(Provider::Generic, &key).await) },
            );
        }
        // A checkout can be paid although the exchange has given it up. If its webhook is lost, only this finds it.
        if payments.iter().any(|payment| payment.status.is_unfinished()) || provider.has_pending() {
            is_reconciled.store(false, Relaxed);
        } else if self.resting && !is_reconciled.load(Relaxed) && dice.percent(10) {
            let provider = provider.clone();
            life.spawn(|exchange| async move {
                let report = provider.driver(exchange).reconcile(0, &|_| ()).await;
                is_reconciled.fetch_or(report.error.is_none(), Relaxed);
            });
        }
        // A hold that outlasts the faults would outlast the run.
        let requested = payments.iter().find(|payment| payment.status == PaymentStatus::Requested);
        if let Some(account) = requested.filter(|_| self.resting && dice.percent(10)).map(|payment| payment.id.account)
        {
            life.spawn(|exchange| async move { provider::release_hold(&exchange, account).await });
        }
        let waiting = payments.into_iter().find(|payment| payment.status == PaymentStatus::AwaitingApproval);
        if let Some(payment) = waiting.filter(|_| dice.percent(10)) {
            let approves = dice.percent(80);
            life.spawn(|exchange| async move { provider::review(&exchange, &payment, approves).await });
        }
        if self.resting || dice.percent(60) {
            return;
        }
        // The payers come one by one, so that a restore loses some accounts.
        let account =
            AccountId(PAYERS.start + dice.below(1 + self.now * (PAYERS.end - PAYERS.start - 1) / self.until()));
        let payment = (*dice.pick(&[Flow::Deposit, Flow::Withdrawal]), Minor(dice.between(1, 1_000)));
        let number = self.now;
        life.spawn(|exchange| async move {
            provider::ask(&exchange, Principal::Operator, Request::CreateAccount { account, name: "payer".into() })
                .await;
            provider::begin(&exchange, account, payment, number).await;
        });
    }

    /// Returns what it still waits for, in a sentence.
    pub(super) fn check_payments(&self) -> Option<String> {
        let Payers { provider, is_reconciled, .. } = self.payers.as_ref()?;
        if let Some(payment) = self.payments().iter().find(|payment| payment.status.is_unfinished()) {
            return Some(format!("{payment:?} has not ended"));
        }
        let ours =
            self.watch.books(|books| books.cells.all().map(|id| provider::providers_account(books.cell(id))).sum());
        let violation = provider.check_balance(ours).err()?;
        if !is_reconciled.load(Relaxed) {
            return Some(format!("no reconciliation has ended, and {}", violation.message));
        }
        self.watch.violated(violation);
        None
    }
}
