//! Cells with FIFO streams between them. After every input a cell is replaced by its own snapshot.

use std::collections::VecDeque;

use stakehold_actors::domain::{
    cell::Cell,
    command::{Command, Message, Verdict},
    ordering::batch::BatchRefusal,
    past::format,
    sportsbook::{
        BookCommand, FeedOdds, HouseTerms, LegRequest, OddsSource, Offer, PricePolicy, PricedLeg, PricedTicket, Ticket,
        TicketRequest,
    },
    types::{
        AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, Reference, RunnerId, TicketId, WinFraction,
    },
};
use stakehold_raft::{CellId, Machine, Out, ids::kind};

pub const BALANCE: i64 = 1_000_000;
/// From a ticket's command to its deadline.
pub const WAIT_MS: u64 = 5_000;
const PRICE: u32 = 200;
const RUNNER: RunnerId = RunnerId(1);

pub struct Cells {
    pub all: Vec<Cell>,
    /// This cell receives no messages.
    pub down: Option<u16>,
    pub delivered: usize,
    pub checks_snapshots: bool,
    ring: stakehold_raft::Cells,
    messages: VecDeque<(CellId, CellId, Message)>,
    pub now: u64,
    last_id: u64,
}

impl Cells {
    pub fn new(count: u16) -> Self {
        Self::in_format(count, format::NEWEST)
    }

    pub fn in_format(count: u16, format: u16) -> Self {
        let ring = stakehold_raft::Cells::new(count).unwrap();
        let (all, messages) = (ring.all().map(|id| Cell::new(id, ring).for_clients()).collect(), VecDeque::new());
        let mut cells =
            Self { all, down: None, delivered: 0, checks_snapshots: true, ring, messages, now: 1_000, last_id: 0 };
        (0..count).for_each(|cell| _ = cells.run(cell, Command::Raise { format }));
        cells.book(0, BookCommand::SetTerms(HouseTerms { bankroll: Minor::MAX_AMOUNT, ..HouseTerms::default() }));
        cells
    }

    pub fn step<R>(&mut self, id: CellId, act: impl FnOnce(&mut Cell, u64, &mut Out<Cell>) -> R) -> R {
        let (cell, mut out) = (&mut self.all[usize::from(id.0)], Out::new([].into()));
        let result = act(cell, self.now, &mut out);
        if self.checks_snapshots {
            *cell = cell.restore(&Cell::snapshot(cell).flatten().collect::<Vec<u8>>()).unwrap();
        }
        self.messages.extend(out.messages.into_iter().map(|(to, message)| (id, to, message)));
        result
    }

    fn deliver(&mut self) {
        while let Some(at) = self.messages.iter().position(|(_, to, _)| Some(to.0) != self.down) {
            let (from, to, message) = self.messages.remove(at).unwrap();
            self.step(to, |cell, now, out| cell.receive(now, from, message, out));
            self.delivered += 1;
        }
    }

    /// Lets time pass, and runs one round of deadlines and all messages.
    pub fn pass(&mut self, ms: u64) {
        self.now += ms;
        for id in self.ring.all() {
            self.step(id, |cell, now, out| cell.fire(now, out));
        }
        self.deliver();
    }

    pub fn run(&mut self, cell: u16, command: Command) -> Verdict {
        let verdict = self.step(CellId(cell), |cell, now, out| cell.apply(now, command, out));
        assert!(!matches!(verdict, Verdict::Refused(_)), "{verdict:?}");
        self.deliver();
        verdict
    }

    pub fn run_in(&mut self, market: MarketId, command: Command) {
        self.run(market.cell().unwrap(), command);
    }

    pub fn book(&mut self, cell: u16, command: BookCommand) -> Verdict {
        self.run(cell, Command::Sportsbook(Box::new(command)))
    }

    pub fn reference(&mut self) -> Reference {
        self.last_id += 1;
        Reference::new(&self.last_id.to_string()).unwrap()
    }

    pub fn id_in(&mut self, kind: u8, cell: u16) -> u64 {
        self.last_id = (self.last_id + 1..).find(|id| self.ring.cell_of(kind, *id) == CellId(cell)).unwrap();
        self.last_id
    }

    pub fn account(&mut self, cell: u16) -> AccountId {
        let (account, reference) = (AccountId(self.id_in(kind::ACCOUNT, cell)), self.reference());
        self.run(cell, Command::CreateAccount { account, name: "u".into() });
        self.run(cell, Command::Deposit { account, amount: Minor(BALANCE), reference });
        account
    }

    /// An open market with five runners, whose first is offered at 2.00.
    pub fn market(&mut self, cell: u16) -> MarketId {
        let (event, reference) = (EventId(self.id_in(kind::EVENT, cell)), self.reference());
        let definition = MarketDefinition::win(event, "Race", (1..=5).map(|id| (id, format!("R{id}")))).into();
        let Verdict::MarketCreated(market) = self.run(cell, Command::CreateMarket { definition, reference }) else {
            panic!("no market")
        };
        let (source, limit) = (OddsSource::Feed, Minor::MAX_AMOUNT);
        let offer = Offer { source, singles_limit: limit, multiples_limit: limit, related: vec![], each_way: None };
        self.book(cell, BookCommand::SetOffer { market, offer: Some(offer) });
        self.open(market);
        market
    }

    /// Also feeds the odds of the new epoch.
    pub fn open(&mut self, market: MarketId) {
        self.run_in(market, Command::Open { market });
        let (epoch, valid_until) = (self.epoch(market), self.now + 3_600_000);
        let odds = FeedOdds { epoch, sequence: 1, prices: vec![(RUNNER, PRICE)], valid_until };
        self.book(market.cell().unwrap(), BookCommand::SetOdds { market, odds });
    }

    pub fn of(&self, market: MarketId) -> &Cell {
        &self.all[usize::from(market.cell().unwrap())]
    }

    fn epoch(&self, market: MarketId) -> u64 {
        self.of(market).market(market).unwrap().epoch()
    }

    /// One line of all the legs.
    pub fn place(&mut self, account: AccountId, markets: &[MarketId], unit: i64) -> TicketId {
        let priced = self.priced(account, markets, unit);
        self.commit(BookCommand::Place, priced)
    }

    pub fn priced(&mut self, account: AccountId, markets: &[MarketId], unit: i64) -> PricedTicket {
        let request = TicketRequest {
            account,
            reference: self.reference(),
            legs: markets.iter().map(|&market| LegRequest { market, runner: RUNNER, price: PRICE }).collect(),
            unit: Minor(unit),
            sizes: vec![markets.len() as u8],
            each_way: false,
            price_changes: PricePolicy::Any,
        };
        let legs = markets.iter().map(|&market| PricedLeg { price: PRICE, epoch: self.epoch(market), each_way: None });
        PricedTicket { request, legs: Ok(legs.collect()), good_until: self.now + WAIT_MS }
    }

    pub fn commit(&mut self, step: fn(PricedTicket) -> BookCommand, priced: PricedTicket) -> TicketId {
        let cell = self.ring.cell_of(kind::ACCOUNT, priced.request.account.0).0;
        let Verdict::Ticket(id) = self.book(cell, step(priced)) else { panic!("no ticket") };
        id
    }

    /// Also runs the first step of the payout.
    pub fn settle(&mut self, market: MarketId, winner: u64) {
        let runners = self.of(market).odds(self.now, market).unwrap().quotes.into_iter().map(|(runner, _)| runner);
        let share = |runner: RunnerId| (runner, WinFraction { numerator: (runner.0 == winner).into(), denominator: 1 });
        let (result, reference) = (MarketResult::Fractions(runners.map(share).collect()), self.reference());
        self.run_in(market, Command::Settle { market, result, reference });
        self.pass(1);
    }

    pub fn ticket(&self, id: TicketId) -> Result<&Ticket, BatchRefusal> {
        self.all.iter().find_map(|cell| cell.sportsbook().ticket(id)).unwrap()
    }

    pub fn available(&self, account: AccountId) -> i64 {
        self.all.iter().find_map(|cell| cell.account_view(account)).unwrap().available.0
    }

    pub fn risk(&self, market: MarketId) -> i64 {
        self.of(market).offer(market).unwrap().risks.iter().map(|(_, risk)| (risk.singles + risk.multiples).0).sum()
    }
}
