//! The state of all detectors, and the step that passes an event to each.

mod first_layout;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::customers::cases::Rule;

pub(super) use self::first_layout::FirstLayout;
use super::{
    Alert, DAY_MS, Event, HOUR_MS, Leaf, Rates, Settings, Subject,
    books::Books,
    books::Fact,
    event::Body,
    positions::Positions,
    rules::{
        Context, debt::Debt, dumping::Dumping, late::LateBetting, odds::Odds, spoofing::Spoofing, takeover::Takeover,
        traffic::Traffic, velocity::Velocity, wash::Wash,
    },
    tables::{Rolling, Table, Trim},
    wallets::Wallets,
};

/// Events between two checks of the tables' sizes.
const TRIM_EVERY: u64 = 64;

/// All that the watcher remembers. Serialising it with postcard and reading it back changes no later alert.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Detectors {
    books: Books,
    wallets: Wallets,
    positions: Positions,
    dumping: Dumping,
    wash: Wash,
    spoofing: Spoofing,
    late: LateBetting,
    velocity: Velocity,
    takeover: Takeover,
    debt: Debt,
    odds: Odds,
    traffic: Traffic,
    /// By account: the orders that it has placed.
    orders: Table<u64, Rolling<DAY_MS, HOUR_MS>>,
    /// The key of each recent case: rule, subject and UTC day.
    raised: Table<(Rule, Subject, u64), ()>,
    /// Each cell's last sequence.
    seen: BTreeMap<u16, u64>,
    /// Earlier events only rebuild books and balances.
    from: u64,
    expired_at: u64,
    events: u64,
    evicted: u64,
}

impl Detectors {
    /// Detectors whose rules skip the events before `at`.
    pub fn starting_at(at: u64) -> Self {
        Self { from: at, ..Self::default() }
    }

    /// Takes a cell's next event, and ignores one that it has had. A rule reports a subject once per UTC day.
    pub fn step(&mut self, settings: &Settings, event: &Event) -> Vec<Alert> {
        let Event { leaf: leaf @ Leaf { cell, sequence }, at, .. } = *event;
        let last = self.seen.entry(cell).or_default();
        if sequence <= *last {
            return Vec::new();
        }
        *last = sequence;
        let mut facts = Vec::new();
        self.books.apply(event, &mut facts);
        self.wallets.apply(event);
        let mut context = Context { settings, at, leaf, alerts: Vec::new() };
        if at >= self.from {
            facts.iter().for_each(|fact| self.on_fact(fact, &mut context));
            self.on_account(&event.body, &mut context);
        }
        self.trim(settings, at);
        self.admit(settings, context.alerts)
    }

    /// Takes a sample of the cluster's traffic.
    pub fn sample(&mut self, settings: &Settings, at: u64, rates: Rates) -> Vec<Alert> {
        let alerts = self.traffic.sample(settings, at, rates);
        self.admit(settings, alerts.into_iter().collect())
    }

    /// Drops the books and balances of a cell after some of its events were lost.
    pub fn forget_cell(&mut self, cell: u16) {
        self.books.forget_cell(cell);
        self.wallets.forget_cell(cell);
    }

    /// The number of events taken, without repeats.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// The number of entries that `entries_max` has cost.
    pub fn evicted(&self) -> u64 {
        self.evicted
    }

    fn on_fact(&mut self, fact: &Fact, context: &mut Context<'_>) {
        match *fact {
            Fact::Bet(ref bet) => {
                self.positions.bet(bet);
                self.dumping.bet(bet);
                self.spoofing.bet(bet);
                self.velocity.bet(bet);
                self.late.bet(bet, context);
            }
            Fact::Match { ref taker, ref maker } => {
                self.positions.pair(taker, maker);
                self.dumping.matched(taker, maker, context);
                self.wash.matched(taker, maker, &self.positions, context);
                self.takeover.matched(taker, maker, context);
            }
            Fact::Placed { ref order, ticks_behind } => {
                self.orders.touch(order.account, context.at).add(context.at, 1.0);
                self.spoofing.placed(order, ticks_behind, &self.books, context);
            }
            Fact::Cancelled { ref order } => {
                let orders = self.orders.get(order.account).map_or(0.0, |orders| orders.sum(context.at));
                self.spoofing.cancelled(order, orders, context);
            }
            Fact::Fair(ref moved) => {
                self.late.moved(moved, context);
                self.odds.moved(moved, context);
            }
            Fact::RunnerRemoved { market } => {
                self.odds.forget(market);
                self.late.runner_removed(market);
            }
            Fact::Settled { market } => {
                self.late.close(market);
                self.positions.close(market);
                self.wash.close(market);
                self.odds.forget(market);
            }
        }
    }

    fn on_account(&mut self, body: &Body, context: &mut Context<'_>) {
        match body {
            Body::Login(login) => self.takeover.login(login, &self.wallets, context),
            Body::Payment(payment) => {
                self.velocity.payment(payment, context);
                self.takeover.payment(payment, context);
            }
            Body::Post(post) => {
                for posting in &post.postings {
                    self.debt.posting(posting, &self.positions, context);
                    self.takeover.posting(posting, &self.wallets);
                }
            }
            Body::Order(_) | Body::Fill(_) | Body::Market(_) | Body::Open(_) | Body::Account(_) | Body::Other => {}
        }
    }

    fn admit(&mut self, settings: &Settings, mut alerts: Vec<Alert>) -> Vec<Alert> {
        alerts.retain_mut(|alert| {
            if let Subject::Account(account) = alert.subject {
                if settings.exempt.contains(&account) || settings.exempt_from.is_some_and(|first| account >= first) {
                    return false;
                }
                alert.hold &= settings.hold_only.as_ref().is_none_or(|accounts| accounts.contains(&account));
            }
            let key = (alert.rule, alert.subject, alert.at / DAY_MS);
            !settings.off.contains(&alert.rule) && self.raised.insert(key, alert.at, ())
        });
        alerts
    }

    fn trim(&mut self, settings: &Settings, now: u64) {
        self.events += 1;
        if !self.events.is_multiple_of(TRIM_EVERY) {
            return;
        }
        let expires = now >= self.expired_at + HOUR_MS;
        if expires {
            self.expired_at = now;
        }
        let entries_max = usize::try_from(settings.entries_max).unwrap_or(usize::MAX);
        let trim = &mut Trim { now, entries_max, expires, evicted: self.evicted };
        self.books.trim(trim);
        self.wallets.trim(trim);
        self.positions.trim(trim);
        self.dumping.trim(trim);
        self.wash.trim(trim);
        self.spoofing.trim(trim);
        self.late.trim(trim);
        self.velocity.trim(trim);
        self.takeover.trim(trim);
        self.debt.trim(trim);
        self.odds.trim(trim);
        self.orders.trim(DAY_MS, trim);
        self.raised.trim(2 * DAY_MS, trim);
        self.evicted = trim.evicted;
    }
}
