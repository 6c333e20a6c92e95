//! The accounts in league: makes their moves with customers' commands, and counts their money.

use std::fmt;

use stakehold_actors::domain::{
    cell::views::Needed,
    command::{Command, Fund, Instruction, Verdict},
    ordering::{
        batch::{Batch, BatchOrder, NewOrder},
        cash_out::{CashOut, WHOLE_BP},
        order_details::OrderRefs,
        starting_price::SpTerms,
    },
    oversight::corrections::{Bets, Correction, Fix},
    sportsbook::{BookCommand, LegRequest, PricePolicy, PricedLeg, PricedTicket, TicketId, TicketRequest},
    types::{AccountId, MarketId, Minor, Persistence},
};

use super::{
    futures::Future,
    house::{DELAY_S, House},
    moves::{Act, Kind, Move, Order, Provoked, Slip, When},
};

pub const ACCOUNTS: [AccountId; 3] = [AccountId(1), AccountId(2), AccountId(3)];
/// What an account deposits for a bet. It withdraws the rest at once.
const FLOAT: Minor = Minor(10_000_000_000);
const AFTER_DELAY_MS: u64 = 1_000 * DELAY_S as u64 + 100;

#[derive(Clone)]
pub struct League<'a> {
    pub house: House,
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

impl<'a> League<'a> {
    /// Makes the moves that wait for nothing.
    pub fn after(house: &House, moves: &'a [Move]) -> Self {
        let mut league = Self { house: house.clone(), moves, paid_in: Minor::ZERO, paid_out: Minor::ZERO };
        for account in ACCOUNTS {
            league.house.exchange.must(Command::CreateAccount { account, name: "member".into() });
        }
        league.make(When::Now);
        league
    }

    /// The league after the future's result.
    pub fn play(&self, future: &Future) -> Self {
        let mut league = self.clone();
        league.house.exchange.pass(1_000);
        league.withdraw();
        if let Some(news) = future.news.first() {
            league.house.announce(*news);
        }
        league.make(if future.news.is_empty() { When::IfQuiet } else { When::IfNews });
        league.house.reprice();
        league.house.exchange.pass(AFTER_DELAY_MS);
        for news in future.news.iter().skip(1) {
            league.withdraw();
            league.house.announce(*news);
        }
        league.withdraw();
        league.house.settle(&future.result());
        league.withdraw();
        league.make(When::AfterResult);
        league
    }

    pub fn takings(&self) -> Takings {
        let owed =
            ACCOUNTS.iter().filter_map(|account| self.house.exchange.cell.wallet(*account)).map(|wallet| wallet.owed());
        Takings { paid_in: self.paid_in, paid_out: self.paid_out, owed: owed.sum() }
    }

    /// Places a ticket beside the moves, to learn what it returns. `None` if it is refused.
    pub fn place(&mut self, slip: &Slip) -> Option<TicketId> {
        let id = self.with_money(ACCOUNTS[0], |league| league.ticket(ACCOUNTS[0], slip))?;
        self.house.exchange.cell.ticket(id)?.is_ok().then_some(id)
    }

    /// Zero for a ticket that was refused after its delay.
    pub fn profit_per_stake(&self, id: TicketId) -> f64 {
        let ticket = self.house.exchange.cell.ticket(id).and_then(Result::ok);
        ticket.map_or(0.0, |ticket| (ticket.paid - ticket.stake).0 as f64 / ticket.stake.0 as f64)
    }

    fn make(&mut self, when: When) {
        for &Move { account, ref act, .. } in self.moves.iter().filter(|made| made.when == when) {
            let reference = self.house.exchange.reference();
            match *act {
                Act::Order(order) => {
                    let (market, orders) = (order.market, self.orders(order));
                    let batch = Batch { account, market, reference, nonce: 1, market_version: None, orders };
                    self.with_money(account, |league| league.submit(&Instruction::Batch(batch.into())));
                }
                Act::CashOut(market) => {
                    let call = CashOut {
                        account,
                        market,
                        reference,
                        share_bp: WHOLE_BP,
                        min_value: None,
                        market_version: None,
                    };
                    self.with_money(account, |league| league.submit(&Instruction::CashOut(call.into())));
                }
                Act::Ticket(ref slip) => _ = self.with_money(account, |league| league.ticket(account, slip)),
                Act::CancelAll(market) => _ = self.house.exchange.run(Command::CancelAll { account, market }),
                Act::Wait => self.house.exchange.pass(AFTER_DELAY_MS),
                Act::Provoke(market, provoked) => _ = self.provoke(account, market, provoked),
            }
            self.withdraw();
        }
    }

    /// Staff agree to any correction that the cell takes, except one that would itself be a gift of the house's money.
    fn provoke(&mut self, account: AccountId, market: MarketId, provoked: Provoked) -> Option<()> {
        let exchange = &mut self.house.exchange;
        let runners = exchange.cell.market(market)?.view().runners;
        let fix = match provoked {
            Provoked::Void(nth) => {
                let orders = exchange.cell.orders_of(account, Some(market));
                let order = orders.iter().filter(|order| order.matched.is_positive()).cycle().nth(nth)?.order;
                Fix::VoidBets { market, bets: Bets { orders: vec![order], ..Bets::default() } }
            }
            _ if ACCOUNTS.iter().any(|member| !exchange.cell.tickets(*member, None, 1).items.is_empty()) => {
                return None;
            }
            Provoked::Factor(factor) => {
                Fix::Factor { market, runner: runners.iter().find(|runner| runner.removed.is_some())?.runner, factor }
            }
            Provoked::NonRunner(factor) => Fix::NonRunner { market, runner: runners.last()?.runner, factor },
        };
        let correction = Correction { fix, note: String::new(), reference: exchange.reference() };
        (exchange.run(Command::Correct(correction.into())) == Verdict::Done).then_some(())?;
        exchange.pass(100);
        exchange.run(Command::Open { market });
        Some(())
    }

    fn orders(&self, Order { runner, side, tick, size, kind, .. }: Order) -> Vec<BatchOrder> {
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
        runner.map_or_else(|| self.house.runners().map(order).collect(), |runner| vec![order(runner)])
    }

    /// Funds what the cell asks for, as a leader does.
    fn submit(&mut self, instruction: &Instruction) {
        let exchange = &mut self.house.exchange;
        let admission = exchange.cell.admission(instruction.account(), instruction.market(), exchange.now + 1_000);
        let admission = admission.expect("the market exists");
        for attempt in 1..=3 {
            let (Needed::Funds(amount) | Needed::More { short: amount, .. }) = exchange.cell.needed(instruction) else {
                return;
            };
            let instruction = instruction.clone();
            exchange.run(match amount {
                Minor::ZERO => Command::Execute { instruction, admission },
                _ => Command::Fund(Fund { instruction, admission, attempt, amount }),
            });
        }
    }

    /// Prices the legs as a gateway does.
    fn ticket(&mut self, account: AccountId, slip: &Slip) -> Option<TicketId> {
        let price = |&(market, runner)| {
            let odds = self.house.odds(market);
            let price = odds.quotes.iter().find(|(live, _)| *live == runner)?.1?;
            let each_way = if slip.each_way { Some(odds.each_way?) } else { None };
            Some((LegRequest { market, runner, price }, PricedLeg { price, epoch: odds.epoch, each_way }))
        };
        let (legs, priced) = slip.legs.iter().map(price).collect::<Option<(Vec<_>, Vec<_>)>>()?;
        let exchange = &mut self.house.exchange;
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
        let Verdict::Ticket(id) = exchange.run(Command::Sportsbook(Box::new(BookCommand::Place(priced)))) else {
            return None;
        };
        Some(id)
    }

    fn with_money<R>(&mut self, account: AccountId, bet: impl FnOnce(&mut Self) -> R) -> R {
        let reference = self.house.exchange.reference();
        self.house.exchange.must(Command::Deposit { account, amount: FLOAT, reference });
        let result = bet(self);
        let spent = FLOAT - self.empty(account);
        self.paid_in += spent.or_zero();
        self.paid_out += (-spent).or_zero();
        result
    }

    fn withdraw(&mut self) {
        let withdrawn: Minor = ACCOUNTS.into_iter().map(|account| self.empty(account)).sum();
        self.paid_out += withdrawn;
    }

    fn empty(&mut self, account: AccountId) -> Minor {
        let exchange = &mut self.house.exchange;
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
