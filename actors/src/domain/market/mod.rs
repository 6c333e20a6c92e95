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
mod stored;
#[cfg(test)]
mod tests;
mod trades;
mod trail;
mod unmatched;
mod views;

use std::{collections::BTreeMap, sync::Arc};

use self::{
    accounts::Accounts,
    chunks::Chunks,
    delay::Delays,
    holds::Holds,
    house::House,
    limits::BASIS_POINTS,
    listing::Listing,
    lookups::Lookups,
    notes::Note,
    orders::{Account, Fill, Order, Runner},
    refs::RefTable,
    restatements::Restatements,
    settle::Settlement,
    sp_orders::SpBook,
    trail::Trail,
};
pub(crate) use self::{
    cash_out::Trial,
    correct::{MarketFix, Plan, leave_out},
    delay::Delayed,
    plan_size::Assumed,
};
pub use self::{
    changes::{Changes, MarketAccount, PlaceError, Posting},
    forecast::Forecast,
    limits::{BET_DELAY_MAX_S, SELF_CANCELS_MAX, VOLUME_MAX},
    place::ReplaceRequest,
    prefetch::PREFETCH_DEPTH,
};
use crate::domain::{
    listing::{catalogue::Catalogue, options::NonRunners},
    ordering::delay::DelayRules,
    rules::Rules,
    trading::book::OrderNo,
    types::{
        AccountId, MarketDefinition, MarketId, MarketStatus, Minor, OrderId, RUNNER_ID_MAX, RUNNERS_MAX, Refusal,
        RunnerId,
    },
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Market {
    id: MarketId,
    definition: MarketDefinition,
    /// The cell's, from [`known_outcomes`](Rules::known_outcomes) on.
    rules: &'static Rules,
    lookups: Lookups,

    // The lifecycle.
    status: MarketStatus,
    in_play: bool,
    epoch: u64,
    /// The scheduled start has passed. In format 12, only if the market was not open then.
    has_missed_start: bool,

    // The runners.
    /// In definition order. Other records refer to a runner by its index here.
    runners: Vec<Runner>,
    by_runner_id: Vec<(RunnerId, u16)>,
    /// Number of runners that have not been removed.
    live: u16,
    non_runners: NonRunners,
    /// The reduction factors, in the order of the removals.
    factors: Vec<u32>,
    /// The runners that take no orders, ascending. It is derived from the cell's state, and is `None` in a closed market
    /// and before [`known_outcomes`](Rules::known_outcomes).
    guard: Option<Vec<u16>>,

    // Accounts and their money.
    accounts: Accounts,
    /// Σ of the accounts' margins.
    margins: i128,
    /// Whether the reserve also has the bound by scale. It is fixed at creation, since margins must equal the reserve.
    scales_reserve: bool,

    // Orders.
    /// By ascending id.
    orders: Chunks<Order>,
    /// Stake matched so far and stake that rests, over all runners.
    matched: Minor,
    resting: Minor,
    delay_rules: DelayRules,
    delays: Arc<Delays>,
    /// Present if the market has cross-matching.
    house: Option<Box<House>>,
    /// Present if the market has starting prices.
    sp: Option<Box<SpBook>>,

    // The listing and the feed.
    listing: Box<Listing>,
    version: u64,
    sequence: u64,
    /// The trades of all later feed sequences have their sequence recorded.
    sequenced_after: u64,
    last_match_at: Option<u64>,

    // The details of orders.
    /// Whether the market keeps these and its listing; see [`Rules::catalogue`].
    has_details: bool,
    /// One for each order.
    notes: Chunks<Note>,
    /// `None` until an order has a reference.
    refs: Option<Box<RefTable>>,
    /// The fills of removed runners, by runner index.
    void_fills: BTreeMap<u16, Chunks<Fill>>,
    is_filed: bool,

    // The result and its corrections.
    settlement: Settlement,
    /// That of the present result, or empty.
    finishing_order: Vec<Vec<RunnerId>>,
    restatements: Arc<Restatements>,
    holds: Arc<Holds>,
    /// `None` without holds, and for those that began in an older format.
    trail: Option<Arc<Trail>>,
}

impl Market {
    /// Creates an inactive market.
    ///
    /// # Errors
    /// [`Refusal::InvalidDefinition`] unless it has distinct runners, at least one winner and valid limits.
    pub fn new(id: MarketId, definition: MarketDefinition) -> Result<Self, Refusal> {
        Self::by_rules(&Rules::NONE, id, definition)
    }

    /// As [`new`](Self::new), with the kinds of market that these rules allow.
    pub fn by_rules(rules: &Rules, id: MarketId, definition: MarketDefinition) -> Result<Self, Refusal> {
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
        let fits = if d.has_lines() { rules.lines && d.check_lines().is_ok() } else { numbered };
        let sized = d.bet_delay_s <= BET_DELAY_MAX_S;
        if !(distinct && fits && stakes && caps && sized && d.commission_bp <= BASIS_POINTS) {
            return Err(Refusal::InvalidDefinition);
        }
        Ok(Self {
            runners: d.runners.iter().map(|runner| Runner::new(runner.id)).collect(),
            by_runner_id,
            live: d.runners.len() as u16,
            ..Self::empty(id, definition)
        })
    }

    fn empty(id: MarketId, definition: MarketDefinition) -> Self {
        Self {
            id,
            definition,
            rules: &Rules::NONE,
            lookups: Lookups::default(),
            status: MarketStatus::Inactive,
            in_play: false,
            epoch: 0,
            has_missed_start: false,
            runners: Vec::new(),
            by_runner_id: Vec::new(),
            live: 0,
            non_runners: NonRunners::default(),
            factors: Vec::new(),
            guard: None,
            accounts: Accounts::default(),
            margins: 0,
            scales_reserve: false,
            orders: Chunks::default(),
            matched: Minor::ZERO,
            resting: Minor::ZERO,
            delay_rules: DelayRules::default(),
            delays: Arc::default(),
            house: None,
            sp: None,
            listing: Box::default(),
            version: 0,
            sequence: 0,
            sequenced_after: 0,
            last_match_at: None,
            has_details: false,
            notes: Chunks::default(),
            refs: None,
            void_fills: BTreeMap::new(),
            is_filed: false,
            settlement: Settlement::default(),
            finishing_order: Vec::new(),
            restatements: Arc::default(),
            holds: Arc::default(),
            trail: None,
        }
    }

    /// Gives a new market the options that the rules have.
    pub(crate) fn set_up(&mut self, rules: &Rules, catalogue: &Catalogue, non_runners: NonRunners, is_firm: bool) {
        if rules.market_safeguards {
            self.scales_reserve = self.definition.winners == 1;
            self.delay_rules.firm = is_firm;
        }
        self.set_non_runners(non_runners);
        if rules.catalogue {
            (self.has_details, self.version) = (true, 1);
            self.house = catalogue.flags.cross_matching.then(Box::default);
            self.sp = catalogue.flags.starting_price.then(|| Box::new(SpBook::new(self.runners.len())));
            self.listing.catalogue = catalogue.clone();
        }
    }

    pub(crate) fn has_details(&self) -> bool {
        self.has_details
    }

    fn runner_number(&self, id: RunnerId) -> Option<u16> {
        let at = self.by_runner_id.binary_search_by_key(&id, |&(id, _)| id).ok()?;
        Some(self.by_runner_id[at].1)
    }

    /// The account's commission discount in basis points, or `None` if it has not entered this market.
    pub fn discount(&self, account: AccountId) -> Option<u32> {
        Some(self.accounts[self.account_number(account)? as usize].discount_bp)
    }

    pub fn grant_discount(&mut self, account: AccountId, discount_bp: u32) {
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
