//! A client's cache equals the cell after random trading, pauses, outages, held answers and resumes on other nodes.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};
use serde_json::{Value, json};
use stakehold_actors::{
    api::NewOrder,
    domain::{
        command::Command,
        listing::catalogue::{Catalogue, MarketFlags},
        market::Market,
        ordering::{
            batch::BatchOrder,
            instruction::{Instruction, Replacement, WhichOrder},
            order_details::{OrderDetail, OrderRefs},
            starting_price::OrderType,
        },
        trading::cross,
        types::{MarketId, MarketResult, MarketStatus, Minor, Persistence, Reference, RunnerId, Side, WinFraction},
    },
};

use super::{
    client::{Cache, Client, Entries, merge},
    exchange::{Exchange, OTHER, OWN},
};
use crate::frontend::exchange_api::{
    answers::{Concern, Unanswered},
    state::State,
};

const LEVELS: usize = 2;
const PRICES: [u32; 6] = [200, 250, 280, 300, 350, 400];
const PERSISTENCES: [Persistence; 3] = [Persistence::Lapse, Persistence::Persist, Persistence::MarketOnClose];

#[test]
fn a_clients_cache_equals_the_cell() {
    let mut seen = String::new();
    for seed in 0..40 {
        println!("seed {seed}");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let cache = runtime.block_on(run(seed));
        seen.extend(cache.books.into_values().chain(cache.positions.into_values()).flat_map(Entries::into_keys));
    }
    for member in ["/atb", "/batl", "/bdatb", "/trd", "/spb", "/spl", "/spn", "/spf", "/smc/a/ml", "closed"] {
        assert!(seen.contains(member), "no run reached {member}");
    }
}

struct Run {
    rng: StdRng,
    exchange: Exchange,
    node: Arc<State>,
    markets: Vec<MarketId>,
    unanswered: Vec<Unanswered>,
}

async fn run(seed: u64) -> Cache {
    let (exchange, rng) = (Exchange::new(), StdRng::seed_from_u64(seed));
    let mut run = Run { rng, node: exchange.node(), markets: vec![exchange.market()], exchange, unanswered: vec![] };
    let mut client = run.connect(Cache::default()).await;
    client.read_for(1_000).await;
    for _ in 0..4 {
        for _ in 0..100 {
            run.act();
            match run.rng.random_range(0..100) {
                0..40 => _ = client.read_for(run.rng.random_range(1..30)).await,
                40..50 => tokio::time::sleep(Duration::from_millis(50)).await,
                50..55 => run.unanswered.clear(),
                55..57 => run.exchange.set_down(true),
                57..67 => run.exchange.set_down(false),
                67..70 => client = run.connect(client.cache).await,
                _ => {}
            }
        }
        run.exchange.set_down(false);
        run.unanswered.clear();
        client.read_for(4_000).await;
        run.markets.iter().for_each(|market| check(&run.exchange, &client.cache, *market));
    }
    client.cache
}

impl Run {
    /// Does not wait for the images, so that they race with the trading.
    async fn connect(&mut self, cache: Cache) -> Client {
        self.exchange.set_down(false);
        if self.rng.random() {
            self.node = self.exchange.node();
        }
        let mut client = Client::log_in(&self.node).await;
        for (op, topic) in [("orderSubscription", "ocm"), ("marketSubscription", "mcm")] {
            let request = json!({
                "op": op, "clk": cache.clocks.get(topic), "conflateMs": self.pick(&[0, 0, 200]),
                "marketDataFilter": {"ladderLevels": LEVELS}, "orderFilter": {"partitionMatchedByStrategyRef": true},
            });
            client.send(request).await;
        }
        client.cache = cache;
        client
    }

    fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        *values.choose(&mut self.rng).unwrap()
    }

    fn act(&mut self) {
        let market = *self.markets.rchunks(2).next().unwrap().choose(&mut self.rng).unwrap();
        match self.rng.random_range(0..100) {
            0..75 => self.place(market),
            75..93 => self.amend(market),
            93..95 => self.exchange.remove(market, self.rng.random_range(2..=3)),
            95 => _ = self.exchange.run(Command::TurnInPlay { market, bet_delay_s: 0 }),
            96..98 => self.settle(market),
            _ => {
                let flags = MarketFlags {
                    cross_matching: self.rng.random(),
                    starting_price: self.rng.random(),
                    ..MarketFlags::default()
                };
                self.markets.push(self.exchange.market_with(1, Catalogue { flags, ..Catalogue::default() }));
            }
        }
    }

    fn place(&mut self, market: MarketId) {
        let (runner, side) = (RunnerId(self.rng.random_range(1..=3)), self.pick(&[Side::Back, Side::Lay]));
        let order = NewOrder::plain(runner, side, self.pick(&PRICES), Minor(self.rng.random_range(1_000..3_000)));
        let refs = OrderRefs { order_ref: None, strategy_ref: Reference::new(self.pick(&["", "a", "b"])).ok() };
        let at_close = self.pick(&[OrderType::LimitOnClose, OrderType::MarketOnClose]);
        let order_type = if self.rng.random_ratio(1, 5) { at_close } else { OrderType::Limit };
        let (account, reference) = (self.pick(&[OWN, OTHER]), self.exchange.reference());
        if self.rng.random_ratio(1, 4) {
            self.unanswered.push(self.node.answers.begin(account, Concern::Placed(reference.clone())));
        }
        self.exchange.place(account, market, reference, BatchOrder { order, order_type, refs });
    }

    fn amend(&mut self, market: MarketId) {
        let Some(order) = self.exchange.own_orders(market).choose(&mut self.rng).map(|own| own.order.order) else {
            return;
        };
        self.unanswered.push(self.node.answers.begin(OWN, Concern::Orders(vec![order])));
        let (price, persistence, reduction) =
            (self.pick(&PRICES), self.pick(&PERSISTENCES), self.pick(&[None, Some(Minor(300))]));
        let (account, reference, which) = (OWN, self.exchange.reference(), WhichOrder::Id(order));
        match self.rng.random_range(0..3) {
            0 => self.exchange.submit(Instruction::Replace(Replacement { account, market, order, price, reference })),
            1 => _ = self.exchange.run(Command::SetPersistence { account, market, order, persistence }),
            _ => _ = self.exchange.run(Command::Cancel { account, market, which, reduction, in_funding: false }),
        }
    }

    fn settle(&mut self, market: MarketId) {
        let view = self.exchange.cell(|cell| cell.market_view(market)).unwrap();
        let live = view.runners.iter().filter(|runner| runner.removed.is_none()).map(|runner| runner.runner);
        let shares = live.map(|runner| (runner, WinFraction { numerator: (runner.0 == 1).into(), denominator: 1 }));
        let result = if self.rng.random() { MarketResult::Void } else { MarketResult::Fractions(shares.collect()) };
        let reference = self.exchange.reference();
        self.exchange.run(match view.settlement {
            0 => Command::Settle { market, result, reference },
            _ => Command::Resettle { market, result, reference },
        });
    }
}

fn check(exchange: &Exchange, cache: &Cache, id: MarketId) {
    let (name, orders) = (format!("1.{id}"), exchange.own_orders(id));
    let market = exchange.cell(|cell| cell.market(id).unwrap().clone());
    assert_eq!(cache.books[&name], book(&market), "{name}");
    let mut expected = position(&orders);
    let mut cached = cache.positions.get(&name).cloned().unwrap_or_default();
    // A market that shows nothing needs no closing.
    if market.status() == MarketStatus::Closed && expected.is_empty() {
        cached.remove("closed");
    } else if market.status() == MarketStatus::Closed {
        expected.insert("closed".into(), true.into());
    }
    assert_eq!(cached, expected, "{name}");
    for OrderDetail { order, facts, .. } in orders {
        let sent = &cache.orders[&order.order.to_string()];
        let values = |names: &[&str]| Value::from_iter(names.iter().map(|name| sent[*name].clone()));
        let sizes = [order.matched, order.cancelled, order.lapsed, order.voided];
        assert_eq!(values(&["sm", "sc", "sl", "sv"]), json!(sizes.map(|size| units(size.0))), "{sent}");
        assert_eq!(
            values(&["md", "cd", "ld"]),
            json!([facts.matched_at, facts.cancelled_at, facts.lapsed_at]),
            "{sent}"
        );
        assert_eq!(sent["pt"], ["L", "P", "MOC"][order.persistence as usize]);
        let average = order.matched_value as f64 / order.matched.0.max(1) as f64 / 100.0;
        assert!((sent["avp"].as_f64().unwrap_or(0.0) - average).abs() < 1e-6, "{sent}");
    }
}

fn book(market: &Market) -> Entries {
    let ladder =
        |rungs: &[(u32, Minor)]| Value::from_iter(rungs.iter().map(|(price, size)| [units(*price), units(size.0)]));
    let best = |rungs: &[(u32, Minor)]| {
        Value::from_iter(
            (0..LEVELS).zip(rungs).map(|(level, (price, size))| json!([level, units(*price), units(size.0)])),
        )
    };
    let whole = json!({
        "status": market.status(), "version": market.version(), "inPlay": market.in_play(),
        "tv": units(market.summary().matched.0),
    });
    let (mut entries, direct) = (serde_json::from_value(whole).unwrap(), market.book());
    let shown = if market.flags().cross_matching { cross::with_virtual(&direct, LEVELS) } else { direct.clone() };
    for (runner, shown) in direct.runners.iter().zip(&shown.runners) {
        let members = json!({
            "atb": ladder(&runner.to_back), "batb": best(&runner.to_back), "bdatb": best(&shown.to_back),
            "atl": ladder(&runner.to_lay), "batl": best(&runner.to_lay), "bdatl": best(&shown.to_lay),
            "trd": ladder(&market.traded(runner.runner)), "tv": units(runner.matched.0),
            "ltp": runner.last_price.map(units),
        });
        merge(&mut entries, &runner.runner.to_string(), &members);
    }
    for sp in market.starting_prices().runners {
        let members = json!({
            "spb": ladder(&sp.lays), "spl": ladder(&sp.backs), "spn": sp.near.map(units), "spf": sp.far.map(units),
        });
        merge(&mut entries, &sp.runner.to_string(), &members);
    }
    entries
}

fn position(orders: &[OrderDetail]) -> Entries {
    let (mut entries, mut sums) = (Entries::new(), BTreeMap::<_, i64>::new());
    for OrderDetail { order, facts, fills, .. } in orders {
        let remaining = if facts.sp.is_some() { 0.0 } else { units(order.remaining.0) };
        entries.extend(order.remaining.is_positive().then(|| (order.order.to_string(), json!(remaining))));
        let strategy = facts.refs.strategy_ref.as_ref().map_or("", Reference::as_str);
        let (runner, side) = (order.runner, if order.side == Side::Back { "mb" } else { "ml" });
        for fill in fills.iter().filter(|_| order.matched.is_positive()) {
            for path in [format!("{runner}/{side}"), format!("{runner}/smc/{strategy}/{side}")] {
                *sums.entry((path, fill.price)).or_default() += fill.size.0;
            }
        }
    }
    for ((path, price), size) in sums {
        merge(&mut entries, &path, &json!([[units(price), units(size)]]));
    }
    entries
}

fn units(hundredths: impl Into<i64>) -> f64 {
    hundredths.into() as f64 / 100.0
}
