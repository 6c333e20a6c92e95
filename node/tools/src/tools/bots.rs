//! The demo's traders, which give a new user live markets to look at. A maker keeps [`quotes`] around each runner's
//! chance, and a taker bets against the book, both through the public API.

pub(super) mod noise;
mod quotes;

use std::{sync::Arc, time::Duration};

use stakehold_actors::{
    api::{BookView, CancelOrder, NewOrder, OrdersPage, Request, Response, RunnerBook, WhichOrder},
    domain::{
        containers::paging::PAGE_MAX,
        ordering::{
            batch::{Batch, BatchOrder},
            order_details::OrderRefs,
            starting_price::{LIABILITY_MIN, SpTerms},
        },
        types::{AccountId, MarketId, MarketStatus, Minor, OrderId, Persistence, Reference, RunnerId, Side},
    },
};
use stakehold_raft::seam::Entropy;

use self::{
    noise::Seed,
    quotes::{Level, Plan, Quote},
};
use crate::{
    client::{ClientError, cluster::Exchange, unexpected},
    protocol::bounds::ORDERS_MAX,
};

/// Mean pause between two moves in a market.
const PAUSE_MS: u64 = 1_400;
/// New quotes per move in play.
const IN_PLAY_QUOTES_MAX: usize = 36;

/// A market and the two accounts that trade in it.
#[derive(Clone, Debug)]
pub struct Stage {
    pub market: MarketId,
    /// Quotes both sides of every runner.
    pub maker: AccountId,
    /// Takes what the maker offers.
    pub taker: AccountId,
}

/// Trades in the market of one [`Stage`].
pub struct Bot {
    exchange: Arc<dyn Exchange>,
    stage: Stage,
    entropy: Arc<dyn Entropy>,
    run: u64,
    moves: u64,
    /// `None` at first and after an error, when they must be read from the exchange.
    quotes: Option<Vec<Quote>>,
}

impl std::fmt::Debug for Bot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Bot").field("stage", &self.stage).finish_non_exhaustive()
    }
}

impl Bot {
    /// `run` namespaces the bot's references. It must differ each time a bot is started on the same cluster.
    pub fn new(exchange: Arc<dyn Exchange>, stage: Stage, entropy: Arc<dyn Entropy>, run: u64) -> Self {
        Self { exchange, stage, entropy, run, moves: 0, quotes: None }
    }

    /// A random pause between two moves.
    pub(super) fn pause(&self) -> Duration {
        Duration::from_millis(PAUSE_MS / 2 + self.entropy.next_u64() % PAUSE_MS)
    }

    /// Makes one move: centres the quotes on `chances`, and bets.
    pub(super) async fn trade(&mut self, chances: &[(RunnerId, f64)]) -> Result<(), ClientError> {
        self.moves += 1;
        let book = match self.exchange.call(Request::Book { market: self.stage.market }).await? {
            Response::Book(book) if book.status == MarketStatus::Open => book,
            Response::Book(_) => return Ok(()),
            other => return Err(unexpected(&other)),
        };
        let mut quotes = self.take_quotes(&book).await?;
        let mut plan = Plan::new(&quotes, chances, book.in_play);
        plan.place.truncate(if book.in_play { IN_PLAY_QUOTES_MAX } else { ORDERS_MAX });
        plan.cancel.truncate(ORDERS_MAX);
        let offers = plan.place.iter().map(|&(_, level)| self.offer(level)).collect();
        let (placed, taken) =
            tokio::join!(self.place(self.stage.maker, offers), self.place(self.stage.taker, self.bets(&book, chances)));
        quotes.extend(placed?);
        // Cancelling last keeps the book full during a bet delay. Self-trade prevention removes crossed quotes.
        self.cancel(&plan.cancel).await?;
        quotes.retain(|quote| !plan.cancel.contains(&quote.order));
        self.quotes = Some(quotes);
        taken.map(drop)
    }

    /// The taker backs and the maker lays every runner, with amounts that balance near its chance.
    pub(super) async fn bet_at_starting_price(&self, chances: &[(RunnerId, f64)]) -> Result<(), ClientError> {
        let (mut backs, mut lays) = (Vec::new(), Vec::new());
        for &(runner, chance) in chances {
            let price = (100.0 / chance) as u32;
            let stake = self.stake(price, 1_000.0);
            let order = |side, liability| {
                BatchOrder::at_starting_price(runner, side, SpTerms { limit: None, liability }, OrderRefs::default())
            };
            backs.push(order(Side::Back, stake));
            lays.push(order(Side::Lay, Minor(stake.0 * (i64::from(price) - 100) / 100).max(LIABILITY_MIN)));
        }
        for (account, orders) in [(self.stage.taker, backs), (self.stage.maker, lays)] {
            let reference = Reference::new(&format!("bot-{:x}-sp", self.run)).expect("short visible ASCII");
            let batch = Batch { account, market: self.stage.market, reference, nonce: 0, market_version: None, orders };
            self.exchange.call(Request::PlaceBatch(Box::new(batch))).await?;
        }
        Ok(())
    }

    /// The quotes that may still rest in `book`.
    async fn take_quotes(&mut self, book: &BookView) -> Result<Vec<Quote>, ClientError> {
        if let Some(mut quotes) = self.quotes.take() {
            quotes.retain(|Quote { level, .. }| {
                let runner = book.runners.iter().find(|runner| runner.runner == level.runner);
                let levels =
                    runner.map(|runner| if level.side == Side::Lay { &runner.to_back } else { &runner.to_lay });
                levels.is_some_and(|levels| levels.iter().any(|(price, _)| *price == level.price))
            });
            return Ok(quotes);
        }
        let (account, page) = (self.stage.maker, OrdersPage { open: true, after: None, limit: PAGE_MAX });
        match self.exchange.call(Request::PageOrders { account, market: Some(book.market), page }).await? {
            Response::Orders(orders) => Ok(orders.into_iter().map(Quote::from).collect()),
            other => Err(unexpected(&other)),
        }
    }

    fn offer(&self, Level { runner, side, price }: Level) -> NewOrder {
        NewOrder {
            persistence: Persistence::Persist,
            ..NewOrder::plain(runner, side, price, self.stake(price, 2_500.0))
        }
    }

    /// One bet, most often on a favourite. A market without trades gets some at several prices of every runner.
    fn bets(&self, book: &BookView, chances: &[(RunnerId, f64)]) -> Vec<NewOrder> {
        if book.runners.iter().all(|runner| runner.last_price.is_none()) {
            let sweep = |runner| [Side::Lay, Side::Back].map(|side| self.bet(runner, side, 2));
            return book.runners.iter().flat_map(sweep).flatten().take(ORDERS_MAX).collect();
        }
        let weights: Vec<f64> = chances.iter().map(|(_, chance)| *chance).collect();
        let runner = self.seed().pick(&weights).and_then(|at| book.runners.iter().find(|r| r.runner == chances[at].0));
        let side = if self.seed().unit() < 0.5 { Side::Back } else { Side::Lay };
        let depth = usize::from(self.seed().unit() < 0.1);
        runner.and_then(|runner| self.bet(runner, side, depth)).into_iter().collect()
    }

    /// Takes the best `depth` levels and part of the next one.
    fn bet(&self, runner: &RunnerBook, side: Side, depth: usize) -> Option<NewOrder> {
        let levels = if side == Side::Back { &runner.to_back } else { &runner.to_lay };
        let (price, _) = *levels.get(depth)?;
        let size = levels[..depth].iter().map(|(_, size)| *size).sum::<Minor>() + self.stake(price, 400.0);
        Some(NewOrder {
            fill_or_kill: true,
            min_fill: Some(Minor(1)),
            ..NewOrder::plain(runner.runner, side, price, size)
        })
    }

    /// 5.00, plus a stake that returns up to `return_max` major units. Small ones are the most common.
    fn stake(&self, price: u32, return_max: f64) -> Minor {
        let share = 0.04_f64.powf(self.seed().unit());
        Minor(500 + (share * return_max * 10_000.0 / f64::from(price)) as i64)
    }

    fn seed(&self) -> Seed {
        Seed(self.entropy.next_u64())
    }

    async fn cancel(&self, orders: &[OrderId]) -> Result<(), ClientError> {
        if orders.is_empty() {
            return Ok(());
        }
        let orders =
            orders.iter().map(|&order| CancelOrder { which: WhichOrder::Id(order), reduction: None }).collect();
        // Some orders may have been matched already, so refusals are ignored.
        self.exchange.call(Request::Cancel { account: self.stage.maker, market: self.stage.market, orders }).await?;
        Ok(())
    }

    /// Returns the accepted orders.
    async fn place(&self, account: AccountId, orders: Vec<NewOrder>) -> Result<Vec<Quote>, ClientError> {
        if orders.is_empty() {
            return Ok(Vec::new());
        }
        let reference = Reference::new(&format!("bot-{:x}-{:x}", self.run, self.moves)).expect("short visible ASCII");
        match self.exchange.call(Request::Place { account, market: self.stage.market, reference, orders }).await? {
            Response::Placed { reports, .. } => {
                Ok(reports.into_iter().filter_map(|report| report.outcome.ok()).map(Quote::from).collect())
            }
            other => Err(unexpected(&other)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use stakehold_actors::domain::types::{EventId, MarketDefinition};

    use super::*;
    use crate::tools::model::Model;

    struct Lcg(Mutex<u64>);

    impl Entropy for Lcg {
        fn next_u64(&self) -> u64 {
            let mut state = self.0.lock().unwrap();
            *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            *state >> 33
        }
    }

    #[tokio::test]
    async fn odds_keep_moving_and_bets_are_matched() {
        let model = Arc::new(Model::default());
        for account in [1, 2] {
            let account = AccountId(account);
            model.call(Request::CreateAccount { account, name: "bot".into() }).await.unwrap();
            let reference = Reference::new("fund").unwrap();
            model.call(Request::Deposit { account, amount: Minor(1_000_000_000), reference }).await.unwrap();
        }
        let runners = [(RunnerId(1), 101), (RunnerId(2), 350), (RunnerId(3), 100_000)];
        let definition =
            MarketDefinition::win(EventId(1), "demo", runners.iter().map(|(id, _)| (id.0, id.to_string())));
        let create =
            Request::CreateMarket { definition: Box::new(definition), reference: Reference::new("market").unwrap() };
        let Response::Market(view) = model.call(create).await.unwrap() else { panic!("a market") };
        let market = view.summary.market;
        model.call(Request::OpenMarket { market }).await.unwrap();
        let stage = Stage { market, maker: AccountId(1), taker: AccountId(2) };
        let exchange: Arc<dyn Exchange> = model.clone();
        let mut bot = Bot::new(exchange, stage, Arc::new(Lcg(Mutex::new(7))), 1);
        let chances = |moves: u64| {
            let drift = |runner: RunnerId| Seed(1).with(runner.0).drift(moves * PAUSE_MS);
            runners.map(|(runner, price)| (runner, drift(runner) * 100.0 / f64::from(price)))
        };
        bot.trade(&chances(0)).await.unwrap();
        let Response::Book(book) = model.call(Request::Book { market }).await.unwrap() else { panic!("a book") };
        assert!(book.runners.iter().all(|runner| !runner.to_back.is_empty() || !runner.to_lay.is_empty()));
        let mut middles = std::collections::BTreeSet::new();
        for moves in 1..=600 {
            bot.trade(&chances(moves)).await.unwrap();
            let Response::Book(book) = model.call(Request::Book { market }).await.unwrap() else { panic!("a book") };
            let RunnerBook { to_back, to_lay, .. } = &book.runners[1];
            middles.insert(to_back[0].0);
            assert!([to_back, to_lay].iter().all(|side| (4..=quotes::LEVELS_MAX).contains(&side.len())), "{book:?}");
        }
        let Response::Book(book) = model.call(Request::Book { market }).await.unwrap() else { panic!("a book") };
        assert!(book.runners.iter().all(|runner| !runner.to_back.is_empty() || !runner.to_lay.is_empty()));
        assert!(book.runners.iter().any(|runner| runner.matched.is_positive()) && middles.len() > 3);
        let Response::Audit(audit) = model.call(Request::Audit).await.unwrap() else { panic!("an audit") };
        assert!(audit.conserved);
    }
}
