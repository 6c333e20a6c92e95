//! One market: its order books, positions, lifecycle and settlement. [`Market`] describes how to drive it.

mod accounts;
mod at_stake;
mod batch;
mod cancel;
mod cash_out;
mod changes;
mod check;
mod chunks;
mod correct;
mod delay;
mod details;
mod extension;
mod fills;
mod fixed_odds;
mod forecast;
mod holds;
mod house;
mod lifecycle;
mod limits;
mod listing;
mod lookups;
mod margin;
mod matched;
mod matching;
mod notes;
mod orders;
mod place;
mod plan_size;
mod prefetch;
mod preview;
mod reconcile;
mod refs;
mod removal;
mod restatements;
mod rounding;
mod route;
mod screens;
mod settle;
mod slices;
mod sp_orders;
mod supplement;
mod trades;
mod trail;
mod unmatched;
mod views;

#[cfg(test)]
mod tests;

use serde::{Deserialize, Deserializer, Serialize};

use self::{
    accounts::Accounts,
    chunks::Chunks,
    extension::Extension,
    limits::BASIS_POINTS,
    lookups::Lookups,
    orders::{Account, Order, Runner},
    settle::Settlement,
    supplement::Supplement,
};
pub(crate) use self::{
    cash_out::Trial,
    correct::{Plan, leave_out},
    delay::Delayed,
    limits::RUNNER_ID_MAX,
    plan_size::Assumed,
};
pub use self::{
    changes::{Changes, MarketAccount, PlaceError, Posting},
    forecast::Forecast,
    limits::{BET_DELAY_MAX_S, RUNNERS_MAX, SELF_CANCELS_MAX, VOLUME_MAX},
    place::ReplaceRequest,
    prefetch::PREFETCH_DEPTH,
};
use super::{
    format,
    listing::options::NonRunners,
    trading::book::OrderNo,
    types::{AccountId, MarketDefinition, MarketId, MarketStatus, Minor, OrderId, Refusal, RunnerId},
};

/// A betting market: one order book per runner, and each account's orders, positions and margin.
///
/// A market is a pure state machine. Wallets, debt, deduplication, deadlines and timing the bet delay are its
/// callers' concern.
///
/// # Methods
///
/// - Queries, such as [`book`](Self::book), [`order`](Self::order) and [`exposure`](Self::exposure), change nothing.
/// - Checks, such as [`exposure_with`](Self::exposure_with), say what an operation would need. The rounding checks
///   depend on the cell's format, so the caller runs [`check_rounding`](Self::check_rounding) or its variants first.
/// - Operations change the market and write transfers and feed updates to a [`Changes`], which the caller must apply
///   and clear before the next operation. A refused operation changes nothing.
///
/// # Call order
///
/// 1. [`new`](Self::new), then [`open`](Self::open).
/// 2. Trade with [`place`](Self::place), [`replace`](Self::replace) and [`cancel`](Self::cancel). The operator may
///    [`suspend`](Self::suspend), [`turn_in_play`](Self::turn_in_play) or [`remove_runner`](Self::remove_runner).
///    After [`reconcile`](Self::reconcile) or turning in-play, call [`reconciliation_step`](Self::reconciliation_step)
///    while the market is [`reconciling`](Self::reconciling).
/// 3. [`begin_settlement`](Self::begin_settlement), then [`settlement_step`](Self::settlement_step) until it returns
///    `true`.
/// 4. To correct the result, [`resettle`](Self::resettle) and step again.
/// 5. [`finalise`](Self::finalise).
///
/// # Invariants
///
/// Until the market closes, every operation leaves each account's margin equal to its exposure (I2): any excess is
/// released and any shortfall collected. Settlement then pays each margin out in full. A fill never raises an exposure,
/// so only a new or replaced order or a removed runner can need more margin. These assertions guard money and stay on
/// in release builds.
///
/// In a [covered](NonRunners::Covered) market, "exposure" means the reserve throughout, including for caps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Market {
    id: MarketId,
    definition: MarketDefinition,
    status: MarketStatus,
    in_play: bool,
    epoch: u64,
    sequence: u64,
    /// In definition order. Other records refer to a runner by its index here.
    runners: Vec<Runner>,
    by_runner_id: Vec<(RunnerId, u16)>,
    /// Number of runners that have not been removed.
    live: u16,
    accounts: Accounts,
    /// By ascending id.
    orders: Chunks<Order>,
    /// Σ of the accounts' margins.
    margins: i128,
    /// Stake matched so far and stake that rests, over all runners.
    matched: Minor,
    resting: Minor,
    settlement: Settlement,
    #[serde(skip)]
    lookups: Lookups,
    /// The cell's snapshot stores this and the next fields separately, because the market's encoding is fixed.
    #[serde(skip)]
    non_runners: NonRunners,
    #[serde(skip)]
    extension: Extension,
    #[serde(skip)]
    supplement: Supplement,
}

/// Mirrors the fields of [`Market`], so that deserialising can rebuild the lookups afterwards.
#[derive(Deserialize)]
#[serde(remote = "Market")]
struct MarketFields {
    id: MarketId,
    definition: MarketDefinition,
    status: MarketStatus,
    in_play: bool,
    epoch: u64,
    sequence: u64,
    runners: Vec<Runner>,
    by_runner_id: Vec<(RunnerId, u16)>,
    live: u16,
    accounts: Accounts,
    orders: Chunks<Order>,
    margins: i128,
    matched: Minor,
    resting: Minor,
    settlement: Settlement,
    #[serde(skip)]
    lookups: Lookups,
    #[serde(skip)]
    non_runners: NonRunners,
    #[serde(skip)]
    extension: Extension,
    #[serde(skip)]
    supplement: Supplement,
}

impl<'de> Deserialize<'de> for Market {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut market = MarketFields::deserialize(deserializer)?;
        market.rebuild_lookups();
        Ok(market)
    }
}

impl Market {
    /// Creates an inactive market.
    ///
    /// # Errors
    /// [`Refusal::InvalidDefinition`] unless it has distinct runners, at least one winner and valid limits.
    pub fn new(id: MarketId, definition: MarketDefinition) -> Result<Self, Refusal> {
        Self::in_format(format::FIRST, id, definition)
    }

    /// As [`new`](Self::new), with the kinds of market that a cell of this format has.
    pub fn in_format(format: u16, id: MarketId, definition: MarketDefinition) -> Result<Self, Refusal> {
        let d = &definition;
        // Checked first, because numbering the runners could overflow `u16`.
        if d.runners.len() > RUNNERS_MAX {
            return Err(Refusal::InvalidDefinition);
        }
        let mut by_runner_id: Vec<_> = d.runners.iter().zip(0..).map(|(r, number)| (r.id, number)).collect();
        by_runner_id.sort_unstable();
        let distinct = by_runner_id.windows(2).all(|pair| pair[0].0 != pair[1].0);
        let numbered = by_runner_id.last().is_some_and(|(last, _)| last.0 <= RUNNER_ID_MAX);
        let stakes = d.min_stake.is_positive() && d.min_stake <= d.max_stake && d.max_stake <= Minor::MAX_AMOUNT;
        let caps = [d.market_cap, d.event_cap].into_iter().flatten().all(|cap| !cap.is_negative());
        let fits = if d.has_lines() { format >= format::LINES && d.check_lines().is_ok() } else { numbered };
        let sized = d.bet_delay_s <= BET_DELAY_MAX_S;
        if !(distinct && fits && stakes && caps && sized && d.commission_bp <= BASIS_POINTS) {
            return Err(Refusal::InvalidDefinition);
        }
        Ok(Self {
            id,
            status: MarketStatus::Inactive,
            in_play: false,
            epoch: 0,
            sequence: 0,
            runners: d.runners.iter().map(|runner| Runner::new(runner.id)).collect(),
            by_runner_id,
            live: d.runners.len() as u16,
            accounts: Accounts::default(),
            orders: Chunks::default(),
            margins: 0,
            matched: Minor::ZERO,
            resting: Minor::ZERO,
            settlement: Settlement::default(),
            lookups: Lookups::default(),
            non_runners: NonRunners::default(),
            extension: Extension::default(),
            supplement: Supplement::default(),
            definition,
        })
    }

    fn runner_number(&self, id: RunnerId) -> Option<u16> {
        let at = self.by_runner_id.binary_search_by_key(&id, |&(id, _)| id).ok()?;
        Some(self.by_runner_id[at].1)
    }

    /// The account's commission discount in basis points, or `None` if it has not entered this market.
    pub fn discount(&self, account: AccountId) -> Option<u32> {
        Some(self.accounts[self.account_number(account)? as usize].discount_bp)
    }

    pub fn set_discount(&mut self, account: AccountId, discount_bp: u32) {
        assert!(discount_bp <= BASIS_POINTS, "a discount is at most the whole");
        if let Some(number) = self.account_number(account) {
            self.accounts.at_mut(number as usize).discount_bp = discount_bp;
        }
    }

    fn account_number(&self, id: AccountId) -> Option<u32> {
        self.accounts.number(id)
    }

    fn account(&self, id: AccountId) -> Option<&Account> {
        self.account_number(id).map(|number| &self.accounts[number as usize])
    }

    fn account_mut(&mut self, number: u32) -> &mut Account {
        self.accounts.at_mut(number as usize)
    }

    fn order_number(&self, id: OrderId) -> Option<OrderNo> {
        self.orders.find_sorted(&id, |order| order.id).map(|at| OrderNo(at as u32))
    }

    fn order_ref(&self, number: OrderNo) -> &Order {
        &self.orders[number.0 as usize]
    }

    fn order_mut(&mut self, number: OrderNo) -> &mut Order {
        self.orders.at_mut(number.0 as usize)
    }

    /// All orders of an account, latest first.
    fn orders_of_account(&self, account: &Account) -> impl Iterator<Item = OrderNo> {
        self.orders_back_from(account.latest)
    }

    /// Follows an account's order chain backwards, starting at `order`.
    fn orders_back_from(&self, order: Option<OrderNo>) -> impl Iterator<Item = OrderNo> {
        std::iter::successors(order, |&number| self.order_ref(number).earlier)
    }
}
