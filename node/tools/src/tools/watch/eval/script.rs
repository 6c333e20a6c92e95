//! Writes made-up journal events in any order, and plays them back by time, as one cell's.

use stakehold_actors::domain::{
    reads::fills::FillKind,
    types::{MarketStatus, Side},
};

use super::{dice::Dice, tape::START_MS};
use crate::{
    protocol::json::markets::RunnerStatus,
    tools::{
        recording::book::Level,
        watch::{
            DAY_MS, Event, Leaf,
            event::{
                Account, Body, Fill, LedgerAccount, LedgerKind, Login, LoginKind, Market, Order, Payment, PaymentKind,
                Post, Posting, Runner,
            },
        },
    },
};

/// Above those of honest accounts and recorded markets.
const FIRST_ID: u64 = 1_000_000_000;
const EXTERNAL: LedgerAccount = LedgerAccount { kind: LedgerKind::Other, account: 0, market: 0 };

#[derive(Debug, Default)]
pub struct Script {
    /// Events of the same time keep their order.
    events: Vec<(u64, Body)>,
    ids: u64,
}

impl Script {
    pub fn events(mut self) -> impl Iterator<Item = Event> {
        self.events.sort_by_key(|(at, _)| *at);
        (1..).zip(self.events).map(|(sequence, (at, body))| Event { leaf: Leaf { cell: 0, sequence }, at, body })
    }

    /// The account of each fill.
    pub fn bettors(&self) -> impl Iterator<Item = u64> {
        self.events.iter().filter_map(|(_, body)| if let Body::Fill(fill) = body { Some(fill.account) } else { None })
    }

    /// For an order, or for a scheme's account or market.
    pub fn new_id(&mut self) -> u64 {
        self.ids += 1;
        FIRST_ID + self.ids
    }

    /// Opens an account between two days and two years before the markets.
    pub fn open(&mut self, account: u64, balance: f64, dice: &mut Dice) {
        let at = START_MS - dice.whole(2 * DAY_MS, 730 * DAY_MS);
        self.events.push((at, Body::Account(Account { account })));
        self.pay(at, account, PaymentKind::Deposit, balance);
    }

    pub fn pay(&mut self, at: u64, account: u64, kind: PaymentKind, amount: f64) {
        let wallet = LedgerAccount { kind: LedgerKind::Wallet, account, market: 0 };
        let (debit, credit) = if kind == PaymentKind::Deposit { (EXTERNAL, wallet) } else { (wallet, EXTERNAL) };
        self.events.push((at, Body::Payment(Payment { account, kind, amount })));
        self.post(at, Posting { debit, credit, amount });
    }

    pub fn post(&mut self, at: u64, posting: Posting) {
        self.events.push((at, Body::Post(Post { postings: vec![posting] })));
    }

    pub fn login(&mut self, at: u64, account: u64, kind: LoginKind, new_network: bool) {
        self.events.push((at, Body::Login(Login { account, kind, new_network })));
    }

    pub fn define(
        &mut self,
        at: u64,
        market: u64,
        (status, in_play): (MarketStatus, bool),
        runners: impl IntoIterator<Item = (u64, RunnerStatus)>,
    ) {
        let runners = runners.into_iter().map(|(runner, status)| Runner { runner, status }).collect();
        self.events.push((at, Body::Market(Market { market, status, in_play, runners })));
    }

    /// An order that is not recorded yet.
    pub fn draft(&mut self, at: u64, market: u64, account: u64, level: Level, size: f64) -> Order {
        let (Level { runner, side, price }, order) = (level, self.new_id());
        let runner = runner.0;
        Order {
            account,
            market,
            runner,
            order,
            side,
            price,
            size,
            remaining: size,
            cancelled: 0.0,
            placed: at,
            sp: None,
        }
    }

    pub fn place(&mut self, at: u64, market: u64, account: u64, level: Level, size: f64) -> Order {
        let order = self.draft(at, market, account, level, size);
        self.events.push((at, Body::Order(order)));
        order
    }

    pub fn cancel(&mut self, at: u64, order: &mut Order, size: f64) {
        order.remaining -= size;
        order.cancelled += size;
        self.events.push((at, Body::Order(*order)));
    }

    /// Matches a part of a resting order with a new order of `taker`.
    pub fn take(&mut self, at: u64, taker: u64, resting: &mut Order, size: f64) {
        resting.remaining -= size;
        let (order, side) = (self.new_id(), opposite(resting.side));
        let incoming =
            Order { account: taker, order, side, size, remaining: 0.0, cancelled: 0.0, placed: at, ..*resting };
        for (Order { account, market, runner, side, price, .. }, taker) in [(incoming, true), (*resting, false)] {
            let (position, kind) = (order as u32, FillKind::Direct);
            self.events
                .push((at, Body::Fill(Fill { account, market, runner, position, side, price, size, taker, kind })));
        }
        self.events.extend([incoming, *resting].map(|order| (at, Body::Order(order))));
    }

    /// A match with an order that never shows in the book. `level` has the maker's side.
    pub fn trade(&mut self, at: u64, market: u64, [taker, maker]: [u64; 2], level: Level, size: f64) {
        let mut offer = self.draft(at, market, maker, level, size);
        self.take(at, taker, &mut offer, size);
    }
}

pub fn opposite(side: Side) -> Side {
    if side == Side::Back { Side::Lay } else { Side::Back }
}
