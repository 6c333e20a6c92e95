//! The accounts in league: makes their moves with customers' commands, and counts their money.

use std::fmt;

use stakehold_actors::domain::{
    command::Command,
    corrections::Fix,
    ordering::{
        batch::{BatchOrder, NewOrder},
        cash_out::{CashOut, WHOLE_BP},
        instruction::Instruction,
        order_details::OrderRefs,
        starting_price::SpTerms,
    },
    reads::corrections::Bets,
    sportsbook::{BookCommand, LegRequest, PricePolicy, PricedLeg, PricedTicket, TicketRequest},
    trading::ladder::Tick,
    types::{AccountId, MarketId, Minor, Persistence},
};

use super::{
    exchange::Exchange,
    house::{AFTER_DELAY_MS, House},
    moves::{Act, Kind, Move, Order, Provoked, Slip, When},
};

pub const ACCOUNTS: [AccountId; 3] = [AccountId(1), AccountId(2), AccountId(3)];
/// What an account deposits for a bet. It withdraws the rest at once.
pub const FLOAT: Minor = Minor(10_000_000_000);

#[derive(Clone)]
pub struct League<'a, H> {
    pub house: H,
    moves: &'a [Move],
    paid_in: Minor,
    paid_out: Minor,
}

#[derive(Clone, Copy, Debug)]
pub struct Takings {
    paid_in: Minor,
    paid_out: Minor,
    owed: Minor,
}

/// A bet beside the moves, from an account of its own, which shows what it returns.
#[derive(Clone, Copy)]
pub struct Probe {
    account: AccountId,
    stake: Minor,
}

impl<'a, H: House> League<'a, H> {
    /// Makes the moves that wait for nothing.
    pub fn after(house: &H, moves: &'a [Move]) -> Self {
        let mut league = Self { house: house.clone(), moves, paid_in: Minor::ZERO, paid_out: Minor::ZERO };
        for account in ACCOUNTS {
            league.exchange().must(Command::CreateAccount { account, name: "member".into() });
        }
        league.make(When::Early);
        league.house.begin();
        league.make(When::Now);
        league
    }

    /// The league after the future's result.
    pub fn play(&self, future: &H::Future) -> Self {
        let mut league = self.clone();
        league.pass(1_000);
        H::play(&mut league, future);
        league.withdraw();
        league.make(When::AfterResult);
        league
    }

    pub fn takings(&self) -> Takings {
        let wallets = ACCOUNTS.iter().filter_map(|account| self.house.exchange().cell.wallet(*account));
        Takings { paid_in: self.paid_in, paid_out: self.paid_out, owed: wallets.map(|wallet| wallet.owed()).sum() }
    }

    /// `None` if the bet is refused.
    pub fn probe(&mut self, account: AccountId, bet: &Act) -> Option<Probe> {
        self.exchange().must(Command::CreateAccount { account, name: "probe".into() });
        self.deposit(account);
        self.bet(account, bet);
        let stake = -self.gain_of(account);
        stake.is_positive().then_some(Probe { account, stake })
    }

    pub fn profit_per_stake(&self, probe: Probe) -> f64 {
        self.gain_of(probe.account).0 as f64 / probe.stake.0 as f64
    }

    fn gain_of(&self, account: AccountId) -> Minor {
        self.house.exchange().cell.wallet(account).expect("the account exists").available() - FLOAT
    }

    pub fn pass(&mut self, ms: u64) {
        self.exchange().pass(ms);
        self.withdraw();
    }

    pub fn make(&mut self, when: When) {
        for &Move { account, ref act, .. } in self.moves.iter().filter(|made| made.when == when) {
            match *act {
                Act::Order(_) | Act::CashOut(_) | Act::Ticket(_) | Act::Pounce(..) => {
                    self.deposit(account);
                    self.bet(account, act);
                    let spent = FLOAT - self.empty(account);
                    self.paid_in += spent.or_zero();
                    self.paid_out += (-spent).or_zero();
                }
                Act::CancelAll(market) => _ = self.exchange().run(Command::CancelAll { account, market }),
                Act::Wait => self.exchange().pass(AFTER_DELAY_MS),
                Act::Provoke(market, provoked) => _ = self.provoke(account, market, provoked),
                Act::Abuse(insider, abuse) => abuse.commit(insider, self.exchange()),
            }
            self.withdraw();
        }
    }

    fn bet(&mut self, account: AccountId, act: &Act) {
        match *act {
            Act::Order(order) => {
                let orders = self.orders(order);
                self.exchange().place(account, order.market, orders);
            }
            Act::CashOut(market) => {
                let reference = self.exchange().reference();
                let call =
                    CashOut { account, market, reference, share_bp: WHOLE_BP, min_value: None, market_version: None };
                self.exchange().submit(&Instruction::CashOut(call.into()));
            }
            Act::Ticket(ref slip) => self.ticket(account, slip),
            Act::Pounce(market, size) => {
                for runner in self.house.known_winners(market) {
                    self.bet(account, &Act::Order(Order::back(market, runner, Tick::LOWEST, size)));
                    self.ticket(account, &Slip { legs: vec![(market, runner)], unit: size, each_way: false });
                }
            }
            Act::CancelAll(_) | Act::Wait | Act::Provoke(..) | Act::Abuse(..) => unreachable!("{act:?} is no bet"),
        }
    }

    /// Staff agree to any correction that the cell takes, except one that would itself be a gift of the house's money.
    /// The rounding that they accept in its preview is no gain.
    fn provoke(&mut self, account: AccountId, market: MarketId, provoked: Provoked) -> Option<()> {
        let exchange = self.house.exchange_mut();
        let runners = exchange.cell.market(market)?.view().runners;
        let fix = match provoked {
            Provoked::Void(nth) => {
                let orders = exchange.cell.orders_of(account, Some(market));
                let order = orders.iter().filter(|order| order.matched.is_positive()).cycle().nth(nth)?.order;
                Fix::VoidBets { market, bets: Bets { orders: vec![order], ..Bets::default() } }
            }
            _ if ACCOUNTS
                .iter()
                .any(|member| !exchange.cell.sportsbook().tickets(*member, None, 1).items.is_empty()) =>
            {
                return None;
            }
            Provoked::Factor(factor) => {
                Fix::Factor { market, runner: runners.iter().find(|runner| runner.removed.is_some())?.runner, factor }
            }
            Provoked::NonRunner(factor) => Fix::NonRunner { market, runner: runners.last()?.runner, factor },
        };
        let rounding = exchange.correct(fix)?;
        exchange.run(Command::Open { market });
        self.paid_in += rounding;
        Some(())
    }

    fn orders(&self, Order { market, runner, side, tick, size, kind }: Order) -> Vec<BatchOrder> {
        let order = |runner| {
            let plain = NewOrder::plain(runner, side, tick.price(), size);
            let order = match kind {
                Kind::Limit => plain,
                Kind::FillOrKill => NewOrder { fill_or_kill: true, ..plain },
                Kind::OnClose => NewOrder { persistence: Persistence::MarketOnClose, ..plain },
                Kind::StartingPrice => {
                    let terms = SpTerms { limit: Some(tick.price()), liability: size };
                    return BatchOrder::at_starting_price(runner, side, terms, OrderRefs::default());
                }
            };
            BatchOrder::limit(order, OrderRefs::default())
        };
        runner
            .map_or_else(|| self.house.exchange().runners(market), |runner| vec![runner])
            .into_iter()
            .map(order)
            .collect()
    }

    /// Prices the legs as a gateway does.
    fn ticket(&mut self, account: AccountId, slip: &Slip) {
        let price = |&(market, runner)| {
            let odds = self.house.exchange().odds(market);
            let price = odds.quotes.iter().find(|(live, _)| *live == runner)?.1?;
            let each_way = if slip.each_way { Some(odds.each_way?) } else { None };
            Some((LegRequest { market, runner, price }, PricedLeg { price, epoch: odds.epoch, each_way }))
        };
        let Some((legs, priced)) = slip.legs.iter().map(price).collect::<Option<(Vec<_>, Vec<_>)>>() else { return };
        let exchange = self.house.exchange_mut();
        let request = TicketRequest {
            account,
            reference: exchange.reference(),
            sizes: vec![legs.len() as u8],
            legs,
            unit: slip.unit,
            each_way: slip.each_way,
            price_changes: PricePolicy::Better,
        };
        let priced = PricedTicket { request, legs: Ok(priced), good_until: exchange.now + 1_000 };
        exchange.run(Command::Sportsbook(Box::new(BookCommand::Place(priced))));
    }

    fn exchange(&mut self) -> &mut Exchange {
        self.house.exchange_mut()
    }

    fn deposit(&mut self, account: AccountId) {
        let reference = self.exchange().reference();
        self.exchange().must(Command::Deposit { account, amount: FLOAT, reference });
    }

    pub fn withdraw(&mut self) {
        let withdrawn: Minor = ACCOUNTS.into_iter().map(|account| self.empty(account)).sum();
        self.paid_out += withdrawn;
    }

    fn empty(&mut self, account: AccountId) -> Minor {
        let exchange = self.house.exchange_mut();
        let amount = exchange.cell.wallet(account).expect("the account exists").available();
        if amount.is_positive() {
            let reference = exchange.reference();
            exchange.must(Command::Withdraw { account, amount, reference });
        }
        amount
    }
}

impl Takings {
    pub fn gain(self) -> Minor {
        self.paid_out - self.paid_in
    }
}

impl fmt::Display for Takings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in, {} out, {} left as debt", self.paid_in, self.paid_out, self.owed)
    }
}
