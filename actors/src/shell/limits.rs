//! The settings of an exchange node.

use std::sync::Arc;

use super::settings::{Ballot, PROVIDERS, Settings};
use crate::domain::{
    customers::cases::DAY_MS,
    listing::options::NonRunners,
    payments::{StaffTerms, Terms},
    types::{Minor, Provider, decimals::Decimals},
};

/// Capacity limits and timeouts.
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
    /// Milliseconds of work per second that one account's reads may cause on this node, and likewise its cross-matched
    /// orders. 0 is no limit.
    pub account_work_ms: u32,
    /// Resting orders in one market from which an account can place no more, or twice as many in a cell. 0 is no limit.
    pub resting_orders: usize,
    /// They apply where the [cluster's settings](super::settings) are silent.
    pub fallback: Rules,
    /// With `None`, the node takes no part in the cluster's settings.
    pub ballot: Option<Arc<Ballot>>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            calls_per_cell: 4_096,
            idle_ms: 200,
            deadline_ms: 10_000,
            cancel_wait_ms: 250,
            account_work_ms: 0,
            resting_orders: 0,
            fallback: Rules::default(),
            ballot: None,
        }
    }
}

/// The settings that a cell's leader puts into commands.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// Milliseconds after which a settled market becomes final and can no longer be corrected. With `None`, only the
    /// operator makes it final.
    pub final_after_ms: Option<u64>,
    /// The policy of a new market that names none.
    pub default_non_runners: NonRunners,
    /// Whether a new market has a [firm delay](crate::domain::ordering::delay).
    pub default_firm_delay: bool,
    /// Seconds for which a score, and a result from staff, rest before they pay.
    pub result_rest_s: u32,
    /// Milliseconds for which journal records are retained at least. With `None`, they are kept for good.
    pub journal_keep_ms: Option<u64>,
    /// With `None`, there is no payment provider, and customers may use the instant withdrawal.
    pub payments: Option<Terms>,
    /// A provider counts in the currency's own decimals, so it cannot be used with others.
    pub has_own_decimals: bool,
    /// If set, staff pay the customers' withdrawals that no provider pays.
    pub staff_payouts: Option<StaffTerms>,
    /// Whether the operator has not chosen `staff_payouts`. Staff then pay only if no withdrawal was ever paid outside
    /// the exchange.
    pub staff_payouts_by_default: bool,
    /// Whether a withdrawal awaits approval if it needs money that came through a provider and was never bet.
    pub approve_unplayed: bool,
    /// Milliseconds after its closure at which an account's personal data is erased. With `None`, it is kept.
    pub erase_after_ms: Option<u64>,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            final_after_ms: Some(30 * DAY_MS),
            default_non_runners: NonRunners::Uncovered,
            default_firm_delay: false,
            result_rest_s: 0,
            journal_keep_ms: None,
            payments: None,
            has_own_decimals: true,
            staff_payouts: None,
            staff_payouts_by_default: false,
            approve_unplayed: false,
            erase_after_ms: None,
        }
    }
}

impl Rules {
    /// These rules, changed by the settings that are given.
    #[must_use]
    pub fn with(mut self, settings: &Settings) -> Self {
        for (name, rule) in [
            ("final_after_days", &mut self.final_after_ms),
            ("journal_keep_days", &mut self.journal_keep_ms),
            ("privacy.retention_days", &mut self.erase_after_ms),
        ] {
            *rule = settings.get::<u64>(name).map_or(*rule, |days| (days > 0).then_some(days * DAY_MS));
        }
        let policies = [NonRunners::Covered, NonRunners::Uncovered, NonRunners::None];
        let policy = policies.into_iter().find(|policy| policy.name() == settings.text("default_non_runners"));
        self.default_non_runners = policy.unwrap_or(self.default_non_runners);
        self.default_firm_delay = settings.get("default_firm_delay").unwrap_or(self.default_firm_delay);
        self.result_rest_s = settings.get("result_rest_s").unwrap_or(self.result_rest_s);
        self.approve_unplayed = settings.get("payments.approve_unplayed").unwrap_or(self.approve_unplayed);
        let Some((currency, decimals)) = settings.currency() else { return self };
        let approve_above = Minor(settings.get("payments.approve_above").unwrap_or(0));
        let [has_stripe, has_generic] = PROVIDERS.map(|name| !settings.text(name).is_empty());
        let withdrawals = has_generic.then_some(Provider::Generic);
        let instant_withdrawals = settings.get("payments.instant_withdrawals").unwrap_or(false);
        self.payments = has_stripe.then_some(Provider::Stripe).or(withdrawals).map(|deposits| Terms {
            deposits,
            withdrawals,
            currency,
            approve_above,
            instant_withdrawals,
        });
        self.has_own_decimals = decimals == Decimals::of(currency);
        let staff_payouts = settings.get("payments.staff_payouts");
        self.staff_payouts = (staff_payouts != Some(false)).then_some(StaffTerms { currency, approve_above });
        self.staff_payouts_by_default = staff_payouts.is_none();
        self
    }

    /// Whether a customer may make a withdrawal that no provider or member of staff pays out.
    pub(crate) fn allows_unpaid_withdrawals(&self) -> bool {
        self.payments.is_none_or(|terms| terms.instant_withdrawals)
    }

    /// Whether customers may use [`Request::Withdraw`](crate::api::Request::Withdraw).
    pub(crate) fn allows_instant_withdrawals(&self) -> bool {
        self.allows_unpaid_withdrawals()
            || self.staff_payouts.is_some() && self.payments.is_some_and(|terms| terms.withdrawals.is_none())
    }

    pub(crate) fn uses(&self, provider: Provider) -> bool {
        self.payments.is_some_and(|terms| terms.deposits == provider || terms.withdrawals == Some(provider))
    }
}
