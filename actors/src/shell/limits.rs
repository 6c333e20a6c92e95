//! The settings of an exchange node.

use crate::domain::{
    listing::options::NonRunners,
    money::payments::{StaffTerms, Terms},
};

/// Capacity limits, timeouts and defaults.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Calls in flight per cell on its leader. New orders may use half, fundings three quarters and other calls all, so
    /// a cancel is admitted when an order no longer is. Fundings rank above orders because cells full of orders would
    /// otherwise deadlock waiting for each other's money. Operator calls get an eighth more. All cells
    /// together admit about as many single bets without a delay as one cell does.
    pub calls_per_cell: usize,
    /// Milliseconds after which an idle actor is passivated; it stops if it stays unused for as long again. Kept short
    /// because an idle actor costs 7 KB. Under load, idle actors are reused sooner.
    pub idle_ms: u64,
    /// Deadline of a call that names none, in milliseconds.
    pub deadline_ms: u64,
    /// Milliseconds that a cancel's response waits for the wallet to confirm the released money.
    pub cancel_wait_ms: u64,
    /// Milliseconds after which a settled market becomes final and can no longer be corrected. With `None`, only the
    /// operator makes it final.
    pub final_after_ms: Option<u64>,
    /// The policy of a new market that names none.
    pub default_non_runners: NonRunners,
    /// Whether a new market has a [firm delay](crate::domain::ordering::delay).
    pub default_firm_delay: bool,
    /// Milliseconds for which journal records are retained at least. With `None`, they are kept for good.
    pub journal_keep_ms: Option<u64>,
    /// With `None`, there is no payment provider, and customers may use the instant withdrawal.
    pub payments: Option<Terms>,
    /// If set, staff pay the customers' withdrawals that no provider pays.
    pub staff_payouts: Option<StaffTerms>,
    /// Whether the operator has not chosen `staff_payouts`. Staff then pay only if no withdrawal was ever paid outside
    /// the exchange.
    pub staff_payouts_by_default: bool,
    /// Whether a withdrawal awaits approval if it needs money that came through a provider and was never bet.
    pub approve_unplayed: bool,
    /// Milliseconds of work per second that one account's reads may cause on this node, and likewise its cross-matched
    /// orders. 0 is no limit.
    pub account_work_ms: u32,
    /// Resting orders in one market from which an account can place no more, or twice as many in a cell. 0 is no limit.
    pub resting_orders: usize,
    /// Milliseconds after its closure at which an account's personal data is erased. With `None`, it is kept.
    pub erase_after_ms: Option<u64>,
}

impl Limits {
    /// Whether a customer may make a withdrawal that no provider or member of staff pays out.
    pub(crate) fn allows_unpaid_withdrawals(&self) -> bool {
        self.payments.is_none_or(|terms| terms.instant_withdrawals)
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            calls_per_cell: 4_096,
            idle_ms: 200,
            deadline_ms: 10_000,
            cancel_wait_ms: 250,
            final_after_ms: Some(30 * 24 * 3_600_000),
            default_non_runners: NonRunners::Uncovered,
            default_firm_delay: false,
            journal_keep_ms: None,
            payments: None,
            staff_payouts: None,
            staff_payouts_by_default: false,
            approve_unplayed: false,
            account_work_ms: 0,
            resting_orders: 0,
            erase_after_ms: None,
        }
    }
}
