//! Batches, cross-matching, the starting price, cash-out and firm delays. [`Table`] is one market with four funded accounts.

mod batches;
mod cash_out;
mod cross;
mod firm_delay;
mod lines;
pub(crate) mod matches;
mod model;
mod random;
mod starting_price;

use stakehold_actors::domain::{
    base::Needed,
    command::{Command, Effect, Verdict},
    listing::{
        catalogue::{Catalogue, MarketFlags},
        options::{MarketOptions, NonRunners},
    },
    market::Market,
    ordering::{
        batch::{Amendment, Amendments, Batch, BatchOrder, BatchOutcome, NewOrder},
        instruction::{Fund, Instruction},
        starting_price::SpTerms,
    },
    past::format,
    reads::{fills::FillKind, market_data::TradesQuery},
    records::Record,
    types::{
        AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, OrderId, OrderView, Persistence, Refusal,
        RunnerId,
        Side::{self, Back, Lay},
    },
};

use crate::catalogue::rig::{Rig, refs, shares};

const FUNDS: i64 = 10_000_000;

struct Table {
    rig: Rig,
    id: MarketId,
}

fn definition(runners: u64) -> MarketDefinition {
    let win = MarketDefinition::win(EventId(1), "Race", (1..=runners).map(|id| (id, id.to_string())));
    MarketDefinition { commission_bp: 0, min_stake: Minor(1), ..win }
}

fn options(non_runners: Option<NonRunners>, cross_matching: bool) -> MarketOptions {
    let flags = MarketFlags { cross_matching, starting_price: true, ..MarketFlags::default() };
    MarketOptions { non_runners, catalogue: Catalogue { flags, ..Catalogue::default() }.into() }
}

fn create(rig: &mut Rig, definition: MarketDefinition, options: MarketOptions) -> Verdict {
    let (definition, reference) = (definition.into(), rig.reference());
    rig.run(Command::CreateMarketWith { definition, options, default_non_runners: NonRunners::Uncovered, reference })
}

fn limit(runner: u64, side: Side, price: u32, size: i64) -> BatchOrder {
    BatchOrder::limit(NewOrder::plain(RunnerId(runner), side, price, Minor(size)), refs("", ""))
}

fn sp(runner: u64, side: Side, limit: Option<u32>, liability: i64) -> BatchOrder {
    BatchOrder::at_starting_price(RunnerId(runner), side, SpTerms { limit, liability: Minor(liability) }, refs("", ""))
}

fn on_close(mut order: BatchOrder) -> BatchOrder {
    order.order.persistence = Persistence::MarketOnClose;
    order
}

fn fill_or_kill(mut order: BatchOrder) -> BatchOrder {
    order.order.fill_or_kill = true;
    order
}

fn post_only(mut order: BatchOrder) -> BatchOrder {
    order.order.post_only = true;
    order
}

impl Table {
    fn new() -> Self {
        Self::of(definition(3), options(None, false))
    }

    fn crossed(runners: u64) -> Self {
        Self::of(definition(runners), options(None, true))
    }

    fn of(definition: MarketDefinition, options: MarketOptions) -> Self {
        Self::in_format(format::NEWEST, definition, options)
    }

    fn in_format(format: u16, definition: MarketDefinition, options: MarketOptions) -> Self {
        let mut rig = Rig::new(format);
        for account in [3, 4].map(AccountId) {
            rig.add_account(account);
        }
        let Verdict::MarketCreated(id) = create(&mut rig, definition, options) else { panic!("no market") };
        rig.ok(Command::Open { market: id });
        Self { rig, id }
    }

    fn market(&self) -> &Market {
        self.rig.cell().market(self.id).unwrap()
    }

    fn view(&self, order: OrderId) -> OrderView {
        self.market().order(order).unwrap()
    }

    fn margin(&self, account: u64) -> i64 {
        self.market().margin(AccountId(account)).0
    }

    /// The wallet's balance, less the deposit.
    fn gain(&self, account: u64) -> i64 {
        let wallet = self.rig.cell().wallet(AccountId(account)).unwrap();
        (wallet.available() - wallet.owed()).0 - FUNDS
    }

    fn batch(&self, account: u64, orders: &[BatchOrder]) -> Batch {
        let (account, reference) = (AccountId(account), self.rig.reference());
        Batch { account, market: self.id, reference, nonce: 1, market_version: None, orders: orders.to_vec() }
    }

    fn fund(&mut self, instruction: &Instruction, attempt: u8, amount: Minor) {
        let admission = self.rig.cell().admission(instruction.account(), self.id, self.rig.now + 100).unwrap();
        self.rig.run(Command::Fund(Fund { instruction: instruction.clone(), admission, attempt, amount }));
    }

    /// Funds exactly what the cell asks for.
    fn decide(&mut self, instruction: &Instruction) -> Result<OrderView, Refusal> {
        loop {
            match self.rig.cell().needed(instruction) {
                Needed::Verdict(verdict) => return verdict,
                Needed::Funds(amount) => self.fund(instruction, 1, amount),
                Needed::More { short, attempt } => self.fund(instruction, attempt + 1, short),
                Needed::Delayed(_) => unreachable!("these markets have no firm delay"),
            }
        }
    }

    fn submit(&mut self, batch: Batch) -> BatchOutcome {
        let instruction = Instruction::Batch(batch.into());
        let first = self.decide(&instruction);
        self.rig.cell().batch_outcome(&instruction).unwrap_or_else(|| Err(first.unwrap_err().into()))
    }

    fn place(&mut self, account: u64, orders: &[BatchOrder]) -> Result<Vec<OrderView>, (Refusal, Option<u16>)> {
        self.submit(self.batch(account, orders)).map_err(|refused| (refused.refusal, refused.index))
    }

    fn bet(&mut self, account: u64, order: BatchOrder) -> OrderId {
        self.place(account, &[order]).unwrap()[0].order
    }

    fn amend(&mut self, account: u64, order: OrderId, change: Amendment) -> Result<Minor, Refusal> {
        let call = Amendments {
            account: AccountId(account),
            market: self.id,
            reference: None,
            nonce: 0,
            changes: vec![(order, change)],
        };
        let Verdict::Amended { outcomes, .. } = self.rig.run(Command::Amend(call.into())) else { panic!("refused") };
        outcomes[0]
    }

    fn reconcile(&mut self) {
        self.rig.ok(Command::Reconcile { market: self.id });
        self.rig.drain();
    }

    /// Prices and stakes.
    fn fills(&self, order: OrderId) -> Vec<(u32, i64)> {
        self.rig.detail(order).fills.iter().map(|fill| (fill.price, fill.size.0)).collect()
    }

    fn journal_fills(&self) -> Vec<(OrderId, FillKind, bool)> {
        let fills = self
            .rig
            .records()
            .into_iter()
            .filter_map(|record| if let Record::Fill(fill) = record { Some(fill) } else { None });
        fills.map(|fill| (fill.order, fill.kind, fill.taker)).collect()
    }

    /// Reads the trades in pages of two.
    fn assert_trades_match_the_feed(&self) {
        let page = |resume| self.market().trades(TradesQuery { after: 0, through: u64::MAX, resume, limit: 2 });
        let pages = std::iter::successors(Some(page(None)), |last| last.next.map(Some).map(page));
        let listed = pages.flat_map(|page| page.trades).map(|t| (t.sequence, t.at, t.runner, t.price, t.size));
        let deltas = self
            .rig
            .effects
            .iter()
            .filter_map(|effect| if let Effect::Market(delta) = effect { Some(delta) } else { None });
        let fed = deltas.flat_map(|d| d.trades.iter().map(|t| (d.sequence, d.at, t.runner, t.price, t.size)));
        assert_eq!(listed.collect::<Vec<_>>(), fed.collect::<Vec<_>>());
    }
}
