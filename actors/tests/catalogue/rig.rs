//! A cell with tiny archive nodes and settlement steps. A twin is restored from a snapshot before every entry, and
//! must stay identical. Tests read the twin.

use stakehold_actors::{
    api::OrdersPage,
    domain::{
        cell::Cell,
        command::{Command, Effect, Verdict},
        containers::filing::Filing,
        listing::{
            catalogue::{Catalogue, MarketState},
            options::{MarketOptions, NonRunners},
        },
        ordering::{
            instruction::{Fund, Instruction},
            order_details::{OrderDetail, OrderRefs},
        },
        reads::{bet_result::Selection, cleared::ClearedMarket},
        records::Record,
        types::{
            AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, OrderId, OrderRequest, Persistence,
            Reference, Refusal, RunnerId, Side, WinFraction,
        },
    },
};
use stakehold_raft::{
    CellId, Cells, Machine,
    history::Gather,
    journal::Read,
    replica::{Batch, Item, Origin, Outcome, Replica},
};

pub const BACKER: AccountId = AccountId(1);
pub const LAYER: AccountId = AccountId(2);

pub struct Rig {
    replica: Replica<Cell>,
    twin: Replica<Cell>,
    /// Long random runs switch the twin off, and read the cell itself.
    pub has_twin: bool,
    pub now: u64,
    pub effects: Vec<Effect>,
    references: std::cell::Cell<u32>,
}

pub fn definition() -> MarketDefinition {
    MarketDefinition::win(EventId(1), "The 3.30", (1..=3).map(|id| (id, format!("Runner {id}"))))
}

/// Runners 1, 2, … share the win in these proportions.
pub fn shares(parts: &[u32]) -> MarketResult {
    let fraction = |(id, &numerator)| (RunnerId(id), WinFraction { numerator, denominator: parts.iter().sum() });
    MarketResult::Fractions((1..).zip(parts).map(fraction).collect())
}

pub fn refs(order: &str, strategy: &str) -> OrderRefs {
    OrderRefs { order_ref: Reference::new(order).ok(), strategy_ref: Reference::new(strategy).ok() }
}

impl Rig {
    pub fn new(format: u16) -> Self {
        let cell = Cell::with_settlement_step(CellId(0), Cells::new(1).unwrap(), 1);
        let cell = cell.filing(Filing { lines: 2, volume_bytes: 1 << 20 }).for_clients();
        let [replica, twin] = [cell.clone(), cell].map(|cell| Replica::new(CellId(0), cell));
        let mut rig = Self { replica, twin, has_twin: true, now: 1_000, effects: Vec::new(), references: 0.into() };
        rig.ok(Command::Raise { format });
        for account in [BACKER, LAYER] {
            rig.add_account(account);
        }
        rig
    }

    pub fn snapshot(&self) -> Vec<u8> {
        self.twin.freeze().snapshot().flatten().collect()
    }

    pub fn add_account(&mut self, account: AccountId) {
        self.ok(Command::CreateAccount { account, name: "u".into() });
        self.run(Command::Deposit { account, amount: Minor(10_000_000), reference: self.reference() });
    }

    pub fn cell(&self) -> &Cell {
        if self.has_twin { self.twin.machine() } else { self.replica.machine() }
    }

    pub fn reference(&self) -> Reference {
        Reference::new(&self.references.replace(self.references.get() + 1).to_string()).unwrap()
    }

    fn commit(&mut self, item: Item<Command>) -> Option<Verdict> {
        let batch = || Batch { stamp: self.now, origin: Origin::default(), acks: vec![], items: vec![item.clone()] };
        let mut applied = self.replica.apply(batch());
        if self.has_twin {
            self.twin = self.twin.restore(&self.snapshot()).unwrap();
            assert_eq!(self.twin.apply(batch()).effects, applied.effects);
            assert_eq!(self.twin.digest(), self.replica.digest());
            assert!(self.cell().market_ids().all(|id| self.cell().market(id) == self.replica.machine().market(id)));
        }
        self.effects.extend(applied.effects);
        if let Some(Outcome::Verdict(verdict)) = applied.outcomes.pop() { Some(verdict) } else { None }
    }

    pub fn run(&mut self, command: Command) -> Verdict {
        self.commit(Item::Command(command)).unwrap()
    }

    pub fn ok(&mut self, command: Command) {
        assert_eq!(self.run(command), Verdict::Done);
    }

    pub fn tick(&mut self) {
        self.now += 1;
        self.commit(Item::Tick);
    }

    /// Finishes settlement and archiving.
    pub fn drain(&mut self) {
        loop {
            if self.cell().next_deadline().is_some_and(|due| due <= self.now + 1) {
                self.tick();
            } else if self.cell().has_steps() {
                self.commit(Item::Command(Command::Step));
            } else {
                return;
            }
        }
    }

    /// Lets the time pass after which settled markets are sealed.
    pub fn seal(&mut self) {
        self.now += 20_000;
        self.tick();
    }

    pub fn market(&mut self) -> MarketId {
        self.market_with(definition(), Catalogue::default())
    }

    pub fn market_with(&mut self, definition: MarketDefinition, catalogue: Catalogue) -> MarketId {
        let create = Command::CreateMarketWith {
            definition: definition.into(),
            options: MarketOptions { non_runners: None, catalogue: catalogue.into() },
            default_non_runners: NonRunners::Uncovered,
            reference: self.reference(),
        };
        let Verdict::MarketCreated(market) = self.run(create) else { panic!("no market") };
        self.ok(Command::Open { market });
        market
    }

    pub fn state(&self, market: MarketId) -> MarketState {
        self.cell().markets().market_state(market).unwrap()
    }

    pub fn order(&self, market: MarketId, runner: u64, side: Side, price: u32, size: i64) -> OrderRequest {
        OrderRequest {
            account: if side == Side::Back { BACKER } else { LAYER },
            market,
            runner: RunnerId(runner),
            side,
            price,
            size: Minor(size),
            persistence: Persistence::Lapse,
            fill_or_kill: false,
            min_fill: None,
            post_only: false,
            reference: self.reference(),
            index: 0,
        }
    }

    pub fn submit(&mut self, instruction: Instruction) -> Result<OrderId, Refusal> {
        let admission = self.cell().admission(instruction.account(), instruction.market(), self.now).unwrap();
        self.run(Command::Fund(Fund { instruction, admission, attempt: 1, amount: Minor(100_000) }));
        let Some(Effect::OrderDecided { outcome, .. }) = self.effects.pop() else { panic!("no verdict") };
        outcome.map(|view| view.order)
    }

    pub fn bet(&mut self, market: MarketId, runner: u64, side: Side, price: u32, size: i64) -> OrderId {
        self.submit(Instruction::Place(self.order(market, runner, side, price, size))).unwrap()
    }

    /// A back, and the lay that takes it.
    pub fn trade(&mut self, market: MarketId, runner: u64, price: u32, size: i64) -> [OrderId; 2] {
        [Side::Back, Side::Lay].map(|side| self.bet(market, runner, side, price, size))
    }

    pub fn remove_third(&mut self, market: MarketId) {
        self.ok(Command::RemoveRunner { market, runner: RunnerId(3), factor: 20_000, reference: self.reference() });
    }

    /// Settles or corrects, and pays out.
    pub fn settle(&mut self, market: MarketId, result: MarketResult) {
        let reference = self.reference();
        self.ok(match self.state(market).view.settlement {
            0 => Command::Settle { market, result, reference },
            _ => Command::Resettle { market, result, reference },
        });
        self.drain();
    }

    pub fn gather<G: Gather>(&self, mut search: G) -> G {
        self.cell().history().unwrap().give(&mut search);
        search
    }

    pub fn detail(&self, order: OrderId) -> OrderDetail {
        let market = self.gather(self.cell().search_market(order)).market().unwrap();
        let search =
            self.cell().markets().search_details(market, Selection::Ids { ids: vec![order], with_fills: true });
        self.gather(search.unwrap()).page().items.remove(0)
    }

    /// Reads all pages.
    pub fn details(&self, market: MarketId, open: bool) -> Vec<OrderDetail> {
        let page = |after| {
            let search =
                self.cell().markets().search_details(market, Selection::Page(OrdersPage { open, after, limit: 3 }));
            self.gather(search.unwrap()).page()
        };
        std::iter::successors(Some(page(None)), |last| last.next.map(Some).map(page))
            .flat_map(|page| page.items)
            .collect()
    }

    /// Reads all pages.
    pub fn cleared(&self, account: AccountId) -> Vec<ClearedMarket> {
        let page = |before| {
            self.cell()
                .markets()
                .cleared_markets(account, self.gather(self.cell().markets().search_results(account, before, 3)))
        };
        std::iter::successors(Some(page(None)), |last| last.next.map(Some).map(page))
            .flat_map(|page| page.items)
            .collect()
    }

    pub fn records(&self) -> Vec<Record> {
        let journal = self.cell().journal().unwrap();
        let Ok(Read::Page(page)) = journal.read(journal.start(), 1 << 30) else { panic!("one open volume") };
        page.records().map(|(_, bytes)| postcard::from_bytes(bytes).unwrap()).collect()
    }
}
