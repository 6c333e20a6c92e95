//! Checks one account's limits, time-outs, exclusions and holds against a [plain model](model). The account bets in
//! another cell, messages and orders come late, and both cells crash. It also buys [`tickets`] and pays in through a
//! provider ([`deposits`]).
//!
//! These rules need months to pass, so they have cells and a random stream of their own.

mod deposits;
mod model;
mod tickets;

use std::collections::VecDeque;

use stakehold_actors::domain::{
    base::Needed,
    command::{AdminCommand, Attributed, Command, Effect, Message, Verdict},
    customers::{
        cases::{CaseId, Finding, Review, Rule, Subject},
        protection::{LimitKey, LimitKind, Period, ProtectionChange},
    },
    ordering::instruction::{Admission, Fund, Instruction},
    past::format,
    payments::NewPayment,
    types::{
        AccountId, Actor, EventId, MarketDefinition, MarketId, MarketResult, Minor, OrderRequest, Persistence,
        Reference, Refusal, RunnerId, Side, StaffId, WinFraction,
    },
    wallet::transfers::CreditKind,
};
use stakehold_raft::{
    CellId, Cells, Machine as _,
    ids::kind,
    machine::Stamp,
    replica::{Batch, Item, Origin, Outcome},
};

use self::model::{DAY_MS, HOUR_MS, Model};
use super::world::World;
use crate::{
    oracles::{Violation, ensure},
    rng::{self, Rng},
};

const STEPS: u64 = 300;
/// Names the random stream.
const PROTECTION: u64 = 0x11_a175;
const MARKETS: CellId = CellId(0);
const WALLET: CellId = CellId(1);
/// No order or withdrawal is refused for lack of money.
const BALANCE: i64 = 10_000_000;

struct Run {
    rng: Rng,
    world: World,
    model: Model,
    now: Stamp,
    references: u64,
    account: AccountId,
    /// The other side of every bet. Its wallet is in the markets' cell.
    maker: AccountId,
    market: MarketId,
    settled: Option<MarketId>,
    /// Admitted orders that wait, as in a bet delay.
    delayed: VecDeque<(Instruction, Admission)>,
    /// The bar that the markets' cell has received.
    barred_until: Stamp,
    cases: Vec<(CaseId, u64)>,
    /// Deposits that the provider has yet to end.
    unpaid: Vec<NewPayment>,
    tickets: Vec<tickets::Followed>,
}

/// The protection of this seed's episode.
///
/// # Errors
/// The first violation.
pub(super) fn episode(seed: u64) -> Result<(), Violation> {
    let mut run = Run::new(seed)?;
    (0..STEPS).try_for_each(|_| run.step())
}

impl Run {
    fn new(seed: u64) -> Result<Self, Violation> {
        let world = World::new(Cells::new(2).expect("a power of two"));
        let [account, maker] = [WALLET, MARKETS].map(|cell| AccountId(world.placed_in(kind::ACCOUNT, cell, 1)));
        let mut run = Self {
            rng: Rng::new(rng::of(seed, &[PROTECTION])),
            world,
            model: Model::default(),
            now: 1,
            references: 0,
            account,
            maker,
            market: MarketId(0),
            settled: None,
            delayed: VecDeque::new(),
            barred_until: 0,
            cases: Vec::new(),
            unpaid: Vec::new(),
            tickets: Vec::new(),
        };
        for (cell, account) in [(WALLET, account), (MARKETS, maker)] {
            let (amount, reference) = (Minor(BALANCE), run.reference());
            run.command(cell, Command::CreateAccount { account, name: "u".into() })?;
            // A deposit before the upgrade does not count.
            run.command(cell, Command::Deposit { account, amount, reference })?;
            run.command(cell, Command::Raise { format: format::NEWEST })?;
        }
        run.open_book()?;
        run.open_market()?;
        Ok(run)
    }

    fn step(&mut self) -> Result<(), Violation> {
        self.now += match self.rng.below(100) {
            0 => 100 * DAY_MS,
            1..5 => DAY_MS,
            _ => self.rng.below(3) * HOUR_MS / 2,
        };
        self.fire_deadlines()?;
        match self.rng.below(100) {
            0..15 => self.change()?,
            15..25 => self.deposit()?,
            25..55 => self.order()?,
            55..62 => self.settle()?,
            62..67 => self.case()?,
            67..72 => self.withdraw()?,
            72..74 => self.world.restart(*self.rng.pick(&[MARKETS, WALLET]))?,
            74..84 => self.ticket()?,
            84..90 => self.begin_deposit()?,
            90..96 => self.end_deposit()?,
            _ => {}
        }
        for (from, to) in [(WALLET, MARKETS), (MARKETS, WALLET)] {
            while self.rng.percent(70) && self.deliver(from, to)? {}
        }
        self.check_state()
    }

    fn reference(&mut self) -> Reference {
        self.references += 1;
        Reference::new(&self.references.to_string()).expect("visible ASCII")
    }

    /// Commits the item, and checks that the markets' cell accepts no order of a barred account.
    fn commit(&mut self, cell: CellId, item: Item<Command>) -> Result<Option<Verdict>, Violation> {
        let other = if cell == WALLET { MARKETS } else { WALLET };
        let acks = vec![self.world.books.replica(other).acknowledgement(cell)];
        let batch = Batch { stamp: self.now, origin: Origin::default(), acks, items: vec![item] };
        let mut applied = self.world.commit(cell, &batch).1;
        for effect in &applied.effects {
            if let Effect::OrderDecided { key, outcome: Ok(order), .. } = effect {
                let is_barred = key.account == self.account && self.now < self.barred_until;
                ensure!(!is_barred, "Reference", "{order:?} is accepted after the account was barred");
            }
        }
        self.follow_tickets();
        Ok(if let Some(Outcome::Verdict(verdict)) = applied.outcomes.pop() { Some(verdict) } else { None })
    }

    /// Gives each of the wallet's deadlines an entry of its own, so that the model counts in the cell's order.
    fn fire_deadlines(&mut self) -> Result<(), Violation> {
        while self.world.books.cell(WALLET).next_deadline().is_some_and(|due| due <= self.now) {
            self.commit(WALLET, Item::Tick)?;
        }
        Ok(())
    }

    fn command(&mut self, cell: CellId, command: Command) -> Result<Verdict, Violation> {
        Ok(self.commit(cell, Item::Command(command))?.expect("a command has a verdict"))
    }

    /// Runs a command in the wallet's cell. It must get one of the refusals, or succeed if there is none.
    fn expect(&mut self, command: Command, refusals: &[Refusal]) -> Result<bool, Violation> {
        let is =
            if let Verdict::Refused(refusal) = self.command(WALLET, command.clone())? { Some(refusal) } else { None };
        self.check_refusal(&command, is, refusals)
    }

    fn check_refusal(&self, command: &Command, is: Option<Refusal>, must: &[Refusal]) -> Result<bool, Violation> {
        let fits = is.map_or(must.is_empty(), |refusal| must.contains(&refusal));
        ensure!(fits, "Reference", "{command:?} at {} gets {is:?} and must get one of {must:?}", self.now);
        Ok(is.is_none())
    }

    /// Delivers the next message, if there is one.
    fn deliver(&mut self, from: CellId, to: CellId) -> Result<bool, Violation> {
        let Some(message) = self.world.books.in_flight(from, to).into_iter().next() else { return Ok(false) };
        match message {
            Message::Barred { until, .. } => self.barred_until = until,
            Message::Credits { lines, .. } => {
                for line in lines {
                    self.model.in_markets -= line.left_market.0;
                    if line.kind == CreditKind::Settlement {
                        self.model.count(self.now, LimitKind::Stake, line.left_market.0);
                    }
                    self.model.count_loss(self.now, line.left_market.0 - line.amount.0);
                }
            }
            // No runner is removed, so only a correction collects.
            Message::Collect { lines, .. } => {
                lines.iter().for_each(|line| self.model.count_loss(self.now, line.amount.0))
            }
            _ => {}
        }
        let taken = self.world.books.replica(to).acknowledgement(from).through;
        let delivery = self.world.books.replica(from).outgoing(to, taken, 1).expect("it is in flight");
        self.commit(to, Item::Deliver(delivery))?;
        self.fire_deadlines().map(|()| true)
    }

    fn change(&mut self) -> Result<(), Violation> {
        let kind = *self.rng.pick(&[LimitKind::Deposit, LimitKind::Stake, LimitKind::Loss]);
        let key = LimitKey { kind, period: *self.rng.pick(&[Period::Day, Period::Week, Period::Month]) };
        let amount = *self.rng.pick(&[None, Some(1_000), Some(2_000), Some(4_000), Some(8_000)]);
        let change = match self.rng.below(40) {
            0 => ProtectionChange::Exclude { months: 6 },
            1..4 => ProtectionChange::TimeOut { hours: 24 + self.rng.below(2) as u32 * 24 },
            4..10 => ProtectionChange::RequestReturn,
            10..20 => ProtectionChange::ConfirmLimits,
            _ => ProtectionChange::SetLimit { key, amount: amount.map(Minor) },
        };
        let refusals = Vec::from_iter(self.model.change(self.now, change).err());
        self.expect(Command::Protect { account: self.account, change }, &refusals).map(drop)
    }

    fn deposit(&mut self) -> Result<(), Violation> {
        let amount = 500 * self.rng.between(1, 3);
        let deposit = Command::Deposit { account: self.account, amount: Minor(amount), reference: self.reference() };
        if self.expect(deposit, &self.deposit_refusals(amount))? {
            self.model.count(self.now, LimitKind::Deposit, amount);
        }
        Ok(())
    }

    fn withdraw(&mut self) -> Result<(), Violation> {
        // Few references, so that one which was held is used again. One that has paid must not pay twice.
        let reference = Reference::new(&format!("w{}", self.references / 40)).expect("visible ASCII");
        let has_paid = self.world.books.cell(WALLET).has_withdrawn(self.account, Minor(1), &reference);
        let refusals = Vec::from_iter((self.model.is_held(self.now) && !has_paid).then_some(Refusal::WithdrawalHeld));
        self.expect(Command::Withdraw { account: self.account, amount: Minor(1), reference }, &refusals).map(drop)
    }

    fn case(&mut self) -> Result<(), Violation> {
        let actor = Actor::Operator;
        if !self.cases.is_empty() && self.rng.percent(60) {
            let ((case, day), confirms) = (*self.rng.pick(&self.cases), self.rng.percent(15));
            let review =
                AdminCommand::ReviewCase { case, review: Review { confirms, reviewer: actor, note: "".into() } };
            let command = Command::Admin(Box::new(review));
            self.model.cases.entry(day).and_modify(|(_, review)| *review = Some(confirms));
            return self.expect(Command::By(Box::new(Attributed { actor, reason: "".into(), command })), &[]).map(drop);
        }
        let (at, subject) = (self.now.saturating_sub(self.rng.below(2) * DAY_MS), Subject::Account(self.account));
        let (summary, figures, leaves, related) = ("dumping".into(), vec![], vec![], vec![]);
        let finding =
            Box::new(Finding { rule: Rule::Dumping, subject, at, summary, figures, leaves, related, hold: true });
        // A case without a hold must not take the place of the one that follows.
        if self.rng.percent(30) {
            let harmless = Box::new(Finding { hold: false, ..*finding.clone() });
            self.command(WALLET, Command::OpenCase { actor: Actor::Staff(StaffId(1)), finding: harmless })?;
        }
        let opened = self.model.cases.entry(at / DAY_MS).or_insert((self.now, None)).0;
        match self.command(WALLET, Command::OpenCase { actor, finding })? {
            Verdict::Case(case) if case.opened == opened => self.cases.push((case.id, at / DAY_MS)),
            other => return Err(Violation::new("Reference", format!("the case opened at {opened} is {other:?}"))),
        }
        Ok(())
    }

    fn instruction(&mut self, account: AccountId, side: Side, price: u32, size: i64) -> (Instruction, Admission) {
        let order = OrderRequest {
            account,
            market: self.market,
            runner: RunnerId(1),
            side,
            price,
            size: Minor(size),
            persistence: Persistence::Lapse,
            fill_or_kill: false,
            min_fill: None,
            post_only: false,
            reference: self.reference(),
            index: 0,
        };
        let admission = self.world.books.cell(MARKETS).admission(account, self.market, Stamp::MAX - 1);
        (Instruction::Place(order), admission.expect("the market exists"))
    }

    /// Backs at 2.00 and lays at 2.10 match, and other prices rest. A lay after a back is a hedge.
    fn order(&mut self) -> Result<(), Violation> {
        let (side, price) = *self.rng.pick(&[(Side::Back, 200), (Side::Back, 500), (Side::Lay, 210), (Side::Lay, 110)]);
        let size = 200 * self.rng.between(1, 4);
        let order = self.instruction(self.account, side, price, size);
        self.delayed.push_back(order);
        while self.rng.percent(60)
            && let Some((instruction, admission)) = self.delayed.pop_front()
        {
            match self.world.books.cell(MARKETS).needed(&instruction) {
                Needed::Funds(amount) if amount.is_positive() => {
                    self.fund(Fund { instruction, admission, attempt: 1, amount })?;
                }
                _ => drop(self.command(MARKETS, Command::Execute { instruction, admission })?),
            }
        }
        Ok(())
    }

    fn fund(&mut self, fund: Fund) -> Result<(), Violation> {
        let (amount, command) = (fund.amount.0, Command::Fund(fund));
        self.command(WALLET, command.clone())?;
        let sent = self.world.books.in_flight(WALLET, MARKETS).pop();
        let Some(Message::Funded(funded) | Message::Unpaid { funded, .. }) = sent else {
            return Err(Violation::new("Reference", format!("{command:?} sends {sent:?}")));
        };
        let refusals = self.model.refusals(self.now, &[LimitKind::Stake, LimitKind::Loss], amount);
        if self.check_refusal(&command, funded.refusal, &refusals)? {
            self.model.in_markets += amount;
        }
        Ok(())
    }

    fn open_market(&mut self) -> Result<(), Violation> {
        let event = EventId(self.world.placed_in(kind::EVENT, MARKETS, 1));
        let definition = Box::new(MarketDefinition::win(event, "m", [1, 2].map(|id| (id, id.to_string()))));
        let create = Command::CreateMarket { definition, reference: self.reference() };
        let Verdict::MarketCreated(market) = self.command(MARKETS, create)? else { unreachable!("a valid market") };
        self.market = market;
        self.command(MARKETS, Command::Open { market })?;
        for (side, price) in [(Side::Lay, 200), (Side::Back, 210)] {
            let (instruction, admission) = self.instruction(self.maker, side, price, 50_000);
            self.command(MARKETS, Command::Fund(Fund { instruction, admission, attempt: 1, amount: Minor(100_000) }))?;
        }
        Ok(())
    }

    /// Settles the market and opens the next, or corrects the last result.
    fn settle(&mut self) -> Result<(), Violation> {
        let winner = 1 + self.rng.below(2);
        let share = |runner| (RunnerId(runner), WinFraction { numerator: u32::from(runner == winner), denominator: 1 });
        let (result, reference) = (MarketResult::Fractions([1, 2].map(share).into()), self.reference());
        if let Some(market) = self.settled.filter(|_| self.rng.percent(20)) {
            return self.command(MARKETS, Command::Resettle { market, result, reference }).map(drop);
        }
        self.command(MARKETS, Command::Settle { market: self.market, result, reference })?;
        self.settled = Some(self.market);
        self.open_market()
    }

    fn check_state(&self) -> Result<(), Violation> {
        let (books, now) = (&self.world.books, self.now);
        let view = books.cell(WALLET).protection(now, self.account).expect("the account exists");
        let is: Vec<_> = view.limits.iter().map(|limit| (limit.key, limit.amount.0, limit.used.0)).collect();
        let must: Vec<_> =
            self.model.limits.iter().map(|(key, limit)| (*key, *limit, self.model.used(now, *key))).collect();
        ensure!(is == must, "Reference", "at {now} the limits are {is:?} and must be {must:?}");
        if self.model.is_barred(now) && books.in_flight(WALLET, MARKETS).is_empty() {
            ensure!(now < self.barred_until, "Reference", "at {now} the markets' cell does not know of the bar");
            let orders = books.cell(MARKETS).orders_of(self.account, Some(self.market));
            let resting = orders.iter().find(|order| order.remaining.is_positive());
            ensure!(resting.is_none(), "Reference", "{resting:?} rests although the account is barred");
        }
        Ok(())
    }
}
