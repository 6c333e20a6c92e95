//! The workload of batches, amendments, cross-matching, the starting price and cash-out. It adds to the usual steps,
//! and keeps most bets in one market so that every runner has orders.

use stakehold_actors::{
    api::{MarketView, NewOrder},
    domain::{
        command::{Command, Verdict},
        listing::{catalogue::MarketState, options::MarketOptions},
        market::Market,
        ordering::{
            batch::{Amendment, Amendments, Batch, BatchOrder},
            cash_out::CashOut,
            instruction::{IndexedReplacement, Instruction, Replacement},
            order_details::OrderRefs,
            starting_price::{OrderType, Reconciliation},
        },
        past::format,
        trading::ladder::Tick,
        types::{AccountId, MarketDefinition, MarketId, MarketStatus, Minor, OrderId, Persistence, Side},
    },
};
use stakehold_raft::CellId;

use super::{Intent, Run};

const PERSISTENCES: [Persistence; 3] = [Persistence::Lapse, Persistence::Persist, Persistence::MarketOnClose];

impl Run {
    /// A few markets ask for cross-matching where it is not allowed.
    pub(super) fn offer_products(&mut self, definition: &MarketDefinition, options: &mut MarketOptions) {
        let flags = &mut options.catalogue.flags;
        flags.starting_price = self.rng.percent(70) && !self.has_matches;
        flags.cross_matching = self.rng.percent(if definition.complete && definition.winners == 1 { 70 } else { 5 });
        if flags.cross_matching && self.rng.percent(90) {
            options.non_runners = None;
        }
    }

    pub(super) fn trade_products(&mut self) {
        // The further instructions need time for their funding.
        match self.rng.below(100) {
            0..35 => return self.carry(),
            35..80 if !self.intents.is_empty() => return self.act(),
            35..80 => return,
            _ => {}
        }
        let (account, market) = (self.account(), self.busy_market());
        let (cell, wallet) = (CellId(market.cell().unwrap()), self.world.wallet_cell(account));
        let Some(state) = self.world.books.cell(cell).markets().market_state(market) else { return };
        match self.rng.below(100) {
            0..55 => self.batch(account, &state),
            55..63 => self.cash_out(account, market),
            63..70 => self.replace_all(account, &state.view),
            70..83 => self.amend(cell, account, market),
            83..96 => {
                let (amount, reference) = (Minor(self.rng.between(1, 20_000)), self.reference());
                self.call(wallet, Command::Deposit { account, amount, reference });
            }
            96..98 => {
                let (timeout_ms, nonce) = (*self.rng.pick(&[0, 0, 10, 500]), self.rng.draw());
                self.call(wallet, Command::RenewHeartbeat { account, timeout_ms, nonce });
            }
            98 => drop(self.propose(cell, Command::TurnInPlay { market, bet_delay_s: 2 })),
            _ => {
                self.propose(cell, Command::Reconcile { market });
                let next = self.interruption(cell);
                self.intents.extend(next.map(|command| Intent::Propose(cell, command)));
            }
        }
    }

    /// Mostly the oldest open market that has cross-matching or still takes bets at the starting price.
    fn busy_market(&mut self) -> MarketId {
        let busy = self.markets.iter().copied().find(|id| {
            let cell = self.world.books.cell(CellId(id.cell().unwrap()));
            cell.format() >= format::BETTING_PRODUCTS
                && cell.markets().market_state(*id).is_some_and(|state| {
                    let has_products = state.catalogue.flags.cross_matching || offers_sp(&state);
                    has_products && state.view.summary.status == MarketStatus::Open
                })
        });
        busy.filter(|_| self.rng.percent(60)).unwrap_or_else(|| self.open_market())
    }

    fn batch(&mut self, account: AccountId, state: &MarketState) {
        let market = state.view.summary.market;
        let count = if self.rng.percent(1) { *self.rng.pick(&[0, 201]) } else { self.rng.between(1, 4) };
        let orders = (0..count).map(|_| self.batch_order(state)).collect();
        let mut keys = self.instructions.iter().map(|(instruction, _)| instruction.key());
        let used = keys.rfind(|key| (key.account, key.market) == (account, market)).filter(|_| self.rng.percent(8));
        let reference = used.map_or_else(|| self.reference(), |key| key.reference);
        // The house has account 0 in the market, and no caller may bet with it.
        let account = if self.rng.percent(2) { AccountId(0) } else { account };
        let batch = Batch { account, market, reference, nonce: 0, market_version: None, orders };
        self.remember(Instruction::Batch(Box::new(batch)));
    }

    fn batch_order(&mut self, state: &MarketState) -> BatchOrder {
        let (runner, side) = (self.rng.pick(&state.view.runners).runner, *self.rng.pick(&[Side::Back, Side::Lay]));
        let MarketDefinition { min_stake, max_stake, .. } = state.view.definition;
        let most = *self.rng.pick(&[10, 200, 200, 1_500]);
        let size = max_stake.min(min_stake + Minor(self.rng.between(0, most)));
        let mut order = NewOrder::plain(runner, side, self.fair_price(&state.view), size);
        let mut order_type = OrderType::Limit;
        match self.rng.below(if offers_sp(state) { 200 } else { 101 }) {
            0..8 => (order.fill_or_kill, order.min_fill) = (true, self.rng.percent(50).then_some(Minor(1))),
            8..12 => order.post_only = true,
            12..50 => order.persistence = Persistence::Persist,
            50..100 => {}
            100..160 => order_type = *self.rng.pick(&[OrderType::LimitOnClose, OrderType::MarketOnClose]),
            _ => order.persistence = Persistence::MarketOnClose,
        }
        if order_type != OrderType::Limit && side == Side::Lay {
            order.size = Minor(*self.rng.pick(&[999, 1_000, 1_000, 1_000, 1_000, 1_001, 1_777]));
        }
        BatchOrder { order, order_type, refs: OrderRefs::default() }
    }

    /// Mostly near the price at which all runners make a whole book, where direct and virtual offers compete.
    fn fair_price(&mut self, view: &MarketView) -> u32 {
        let prices: Vec<u32> = (0..).map_while(Tick::new).map(Tick::price).collect();
        let fair = prices.partition_point(|price| (*price as usize) < 100 * view.runners.len());
        let spread = if self.rng.percent(5) { 150 } else { 4 };
        *self.rng.pick(&prices[fair.saturating_sub(spread)..prices.len().min(fair + spread + 1)])
    }

    /// Mostly for an account that has a quote, and then at its value or just above.
    fn cash_out(&mut self, account: AccountId, market: MarketId) {
        let share_bp = *self.rng.pick(&[0, 1, 300, 2_500, 5_000, 10_000, 10_000, 10_000]);
        let cell = self.world.books.cell(CellId(market.cell().unwrap()));
        let quote = |account| Some((account, cell.cash_out_quote(self.now, account, market, share_bp).ok()?.value));
        let quoted = [account]
            .into_iter()
            .chain(cell.market(market).into_iter().flat_map(Market::accounts).take(8))
            .find_map(quote);
        let (account, value) = quoted.filter(|_| self.rng.percent(80)).unwrap_or((account, Minor::ZERO));
        let min_value = *self.rng.pick(&[None, None, None, Some(value), Some(value + Minor(1))]);
        let call = CashOut { account, market, reference: self.reference(), share_bp, min_value, market_version: None };
        self.remember(Instruction::CashOut(Box::new(call)));
    }

    fn replace_all(&mut self, account: AccountId, view: &MarketView) {
        let (market, reference) = (view.summary.market, self.reference());
        for index in 0..2 {
            let Some(order) = self.own_order(account, market) else { return };
            let (price, reference) = (self.fair_price(view), reference.clone());
            let replacement = Replacement { account, market, order, price, reference };
            let indexed = IndexedReplacement { replacement, index, nonce: 0, market_version: None };
            self.remember(Instruction::ReplaceAt(Box::new(indexed)));
        }
    }

    fn amend(&mut self, cell: CellId, account: AccountId, market: MarketId) {
        let mut changes = vec![];
        for _ in 0..self.rng.between(1, 3) {
            let change = match self.rng.percent(50) {
                true => Amendment::SetPersistence(*self.rng.pick(&PERSISTENCES)),
                false => Amendment::Cancel { reduction: self.rng.percent(70).then(|| Minor(self.rng.between(0, 50))) },
            };
            changes.push((self.own_order(account, market).unwrap_or(OrderId(0)), change));
        }
        let reference = self.rng.percent(80).then(|| self.reference());
        let call = Amendments { account, market, reference, nonce: 0, changes };
        if self.rng.percent(30) {
            let again = Amendments { nonce: self.rng.below(2), ..call.clone() };
            self.intents.push_back(Intent::Propose(cell, Command::Amend(Box::new(again))));
        }
        let verdict = self.call(cell, Command::Amend(Box::new(call)));
        if matches!(verdict, Verdict::Amended { outcomes, .. } if outcomes.iter().any(Result::is_ok)) {
            self.count("amended");
        }
    }
}

fn offers_sp(state: &MarketState) -> bool {
    state.catalogue.flags.starting_price && state.reconciliation == Reconciliation::Pending
}
