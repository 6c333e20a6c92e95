//! Charges a client for the processor time that its requests take in a front end.
//!
//! A request runs under [`Api::metered`], at the cost of its address until it has authenticated. Reads and cancels each have
//! their own budget, so no other debt blocks a cancel, and that of reads blocks no bet. A refused read is charged to the
//! common budget, which refuses a request before its body is read.

use std::{
    cell::Cell,
    net::IpAddr,
    pin::{Pin, pin},
    time::Duration,
};

use stakehold_actors::{api::Principal, domain::types::AccountId, shell::work::metered};

use super::{Api, clients::stand_in, limits::Buckets};

/// A client may spend the budget of this many seconds at once.
const BURST_SECONDS: u32 = 2;

tokio::task_local! {
    static BILL: Cell<Bill>;
}

#[derive(Clone, Copy)]
struct Bill {
    /// `None` for the operator and staff, who have no limit.
    payer: Option<AccountId>,
    kind: Budget,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Budget {
    Common,
    Reads,
    Cancels,
}

/// Their unit is a millisecond.
pub(super) struct Budgets([Buckets; 3]);

impl Budgets {
    fn of(&self, kind: Budget) -> &Buckets {
        &self.0[kind as usize]
    }
}

impl Api {
    /// Call this before any front end starts. 0 is no limit.
    pub(crate) fn limit_work(&self, ms_per_second: u32) {
        if ms_per_second > 0 {
            let budget = || Buckets::new(ms_per_second, ms_per_second * BURST_SECONDS);
            self.work.get_or_init(|| Budgets(std::array::from_fn(|_| budget())));
        }
    }

    /// Runs a request, and charges it. `address` is absent if the connection has authenticated.
    pub(in crate::frontend) async fn metered<T>(
        &self,
        address: Option<IpAddr>,
        request: Pin<&mut impl Future<Output = T>>,
    ) -> T {
        if self.work.get().is_none() {
            return request.await;
        }
        let bill = Cell::new(Bill { payer: address.map(stand_in), kind: Budget::Common });
        BILL.scope(bill, pin!(metered(&*self.clock, request, |work| self.charge_work(work)))).await
    }

    /// Charges the current request, if it is metered.
    pub(in crate::frontend) fn charge_work(&self, work: Duration) {
        if let (Some(budgets), Ok(Bill { payer: Some(payer), kind })) = (self.work.get(), BILL.try_with(Cell::get)) {
            budgets.of(kind).owe_thousandths(payer, work.as_micros() as i64, self.monotonic_ms());
        }
    }

    /// Has `who` pay for the current request from now on, from the budget for cancels if it is one.
    ///
    /// # Errors
    /// The milliseconds until `who` has repaid its debt.
    pub(super) fn bill(&self, who: Principal, is_cancel: bool) -> Result<(), u64> {
        let payer = if let Principal::Account(account) = who { Some(account) } else { None };
        let cancels = is_cancel.then_some(Budget::Cancels);
        let _ = BILL.try_with(|bill| bill.set(Bill { payer, kind: cancels.unwrap_or(bill.get().kind) }));
        self.check_debt(payer, cancels.unwrap_or(Budget::Common))
    }

    /// As [`Api::bill`], for the present payer.
    pub(in crate::frontend) fn check_payer(&self) -> Result<(), u64> {
        self.check_debt(BILL.try_with(|bill| bill.get().payer).ok().flatten(), Budget::Common)
    }

    /// Charges the current request to its payer's budget for reads from now on, unless that is in debt.
    pub(in crate::frontend) fn bill_as_read(&self) -> Result<(), u64> {
        let Ok(bill) = BILL.try_with(Cell::get) else { return Ok(()) };
        self.check_debt(bill.payer, Budget::Reads)?;
        BILL.with(|current| current.set(Bill { kind: Budget::Reads, ..bill }));
        Ok(())
    }

    fn check_debt(&self, payer: Option<AccountId>, kind: Budget) -> Result<(), u64> {
        let Some((budgets, payer)) = self.work.get().zip(payer) else { return Ok(()) };
        budgets.of(kind).take(payer, 0, self.monotonic_ms()).inspect_err(|_| self.metrics.refused_for_work())
    }
}
