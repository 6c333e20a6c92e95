//! The large markets and the large account that the neighbour's operations work on.

use std::sync::atomic::{AtomicU64, Ordering};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::{Value, json};
use stakehold_actors::domain::{
    trading::ladder::Tick,
    types::{AccountId, MarketId},
};

use super::{Bench, forms};
use crate::{
    client::{ClientError, HttpClient, rest},
    protocol::endpoints::{Prepared, batches, markets, sportsbook},
    tools::bench::{
        fill::FilledMarket,
        setup::{fund_wallet, retry},
    },
};

/// The house's price for every runner.
pub(super) const ODDS: u32 = 150;
/// The neighbour's resting orders in one market, which leaves some room below the limit that `init` sets.
const RESTING_MAX: u64 = 8_000;
/// The most runners that cross-matching takes, and the resting orders that a plan sees on each.
const DEEP_RUNNERS: u64 = 32;
const DEEP_ORDERS: u64 = 256;
const TICKET_LEGS: usize = 8;
const FOLLOWED_MAX: usize = 64;
const IN_FLIGHT: usize = 16;

pub(super) struct Fixtures {
    pub account: AccountId,
    pub token: String,
    /// A market with many trades, and with matched and resting orders of the neighbour.
    pub large: u64,
    /// A cross-matched market with deep books.
    pub deep: u64,
    /// A market with many starting-price orders.
    pub auction: u64,
    /// A settled market with many bets of the neighbour.
    pub settled: u64,
    /// Markets with fixed odds.
    pub offered: Vec<u64>,
    /// Some of the markets in which the others bet.
    pub followed: Vec<u64>,
    pub event: u64,
    pub order: u64,
    pub ticket: u64,
}

/// An order far above the prices at which the workload lays, so that it rests.
pub(super) fn far_order() -> Value {
    order(1, "BACK", 1_000)
}

fn order(runner: u64, side: &str, price: u32) -> Value {
    json!({ "runner": runner, "side": side, "price": price, "size": 200 })
}

impl Fixtures {
    pub async fn build(bench: &Bench<'_>, operator: &HttpClient, bets: u64) -> Result<Self, ClientError> {
        let workload = bench.workload();
        let large = FilledMarket::new(bench, workload.markets.len() as u64, bets, bench.progress).await?.market().0;
        (bench.progress)("building the neighbour's markets", 0);
        fund_wallet(&*bench.target.exchange, workload, workload.wallets + 1).await?;
        let (account, other) = (workload.account(workload.wallets + 1), workload.account(1));
        let (staff, own) = (Operator { client: operator, calls: AtomicU64::new(0) }, (bets / 10).clamp(1, RESTING_MAX));
        let copies = |order: Value| vec![order; own as usize];

        let matching = vec![order(2, "BACK", 101); own.div_ceil(8) as usize];
        let first = staff.place(account, large, vec![far_order()]).await?;
        staff.place(account, large, [matching, copies(far_order())].concat()).await?;
        let entered = workload.markets.iter().map(|market| staff.place(account, market.0, vec![far_order()]));
        stream::iter(entered).buffer_unordered(IN_FLIGHT).try_collect::<Vec<_>>().await?;

        let deep = staff.open_market(DEEP_RUNNERS, json!({ "cross_matching": true })).await?;
        let prices: Vec<u32> = Tick::all().map(Tick::price).filter(|price| *price >= 3_400).collect();
        let depth = DEEP_ORDERS.min(own) as usize;
        let book = |runner| prices.iter().cycle().take(depth).map(move |price| order(runner, "BACK", *price));
        staff.place(other, deep, (2..=DEEP_RUNNERS).flat_map(book).collect()).await?;

        let auction = staff.open_market(DEEP_RUNNERS, json!({ "starting_price": true })).await?;
        for n in 0..own.div_ceil(DEEP_RUNNERS * 2) {
            let bet = |(runner, side)| {
                let price = prices[n as usize % prices.len()];
                json!({ "type": "LIMIT_ON_CLOSE", "runner": runner, "side": side, "price": price, "liability": 200_000 })
            };
            let orders = (1..=DEEP_RUNNERS).flat_map(|runner| [(runner, "BACK"), (runner, "LAY")]).map(bet);
            staff.place(workload.account(1 + n % workload.wallets), auction, orders.collect()).await?;
        }

        let settled = staff.open_market(2, json!({})).await?;
        staff.place(other, settled, copies(order(1, "LAY", 200))).await?;
        staff.place(account, settled, copies(order(1, "BACK", 200))).await?;
        staff.post(markets::SETTLE.at(MarketId(settled)), json!({ "winners": [1] })).await?;

        let offered = staff.offer_odds().await?;
        let mut ticket = forms::ticket(&offered);
        ticket["account"] = account.0.into();
        let ticket = number(&staff.post(sportsbook::PLACE.at(()), ticket).await?["ticket"])?;

        let token = retry(|| operator.issue_token(account)).await?;
        let followed = workload.markets.iter().take(FOLLOWED_MAX).map(|market| market.0).collect();
        let event = number(&staff.market(large).await?["event"])?;
        Ok(Self { account, token, large, deep, auction, settled, offered, followed, event, order: first, ticket })
    }
}

struct Operator<'a> {
    client: &'a HttpClient,
    /// Makes references and events unique.
    calls: AtomicU64,
}

impl Operator<'_> {
    async fn send<B, A>(&self, request: Prepared<B, A>, body: &Value) -> Result<Value, ClientError> {
        let Prepared { method, path, .. } = request;
        let answer = retry(|| self.client.exchange(method.clone(), &path, body.to_string().into())).await?;
        serde_json::from_slice(&answer)
            .map_err(|error| ClientError::Protocol(format!("{path} answers no JSON: {error}.")))
    }

    async fn market(&self, market: u64) -> Result<Value, ClientError> {
        rest::read(&self.client.fetch(markets::MARKET.at(MarketId(market))).await?)
    }

    async fn post<B, A>(&self, request: Prepared<B, A>, mut body: Value) -> Result<Value, ClientError> {
        body["reference"] = format!("neighbour-{}", self.calls.fetch_add(1, Ordering::Relaxed)).into();
        self.send(request, &body).await
    }

    /// Returns the id of one of the orders.
    async fn place(&self, account: AccountId, market: u64, orders: Vec<Value>) -> Result<u64, ClientError> {
        let mut placed = Value::Null;
        for orders in orders.chunks(200) {
            let body = json!({ "account": account.0, "orders": orders });
            placed = self.post(batches::PLACE.at(MarketId(market)), body).await?;
        }
        number(&placed["orders"][0]["order"])
    }

    async fn open_market(&self, runners: u64, flags: Value) -> Result<u64, ClientError> {
        let runners: Vec<_> = (1..=runners).map(|id| json!({ "id": id, "name": format!("runner {id}") })).collect();
        let event = 1 + self.calls.load(Ordering::Relaxed);
        let body = json!({ "name": "neighbour", "event": event, "runners": runners, "flags": flags });
        let market = number(&self.post(markets::CREATE_MARKET.at(()), body).await?["market"])?;
        self.send(markets::OPEN.at(MarketId(market)), &json!({})).await?;
        Ok(market)
    }

    async fn offer_odds(&self) -> Result<Vec<u64>, ClientError> {
        const AMPLE: u64 = 100_000_000_000;
        const FAR_OFF: &str = "9999-01-01T00:00:00Z";
        let terms = json!({ "bankroll": AMPLE, "max_return": AMPLE, "min_stake": 1 });
        self.send(sportsbook::SET_TERMS.at(()), &terms).await?;
        let mut markets = Vec::new();
        for _ in 0..TICKET_LEGS {
            let market = self.open_market(2, json!({})).await?;
            let limits = json!({ "singles_limit": AMPLE, "multiples_limit": AMPLE });
            self.send(sportsbook::SET_OFFER.at(MarketId(market)), &limits).await?;
            let epoch = number(&self.market(market).await?["epoch"])?;
            let prices = [1, 2].map(|runner| json!({ "runner": runner, "price": ODDS }));
            let odds = json!({ "epoch": epoch, "sequence": 1, "prices": prices, "valid_until": FAR_OFF });
            self.send(sportsbook::SET_ODDS.at(MarketId(market)), &odds).await?;
            markets.push(market);
        }
        Ok(markets)
    }
}

fn number(value: &Value) -> Result<u64, ClientError> {
    value.as_u64().ok_or_else(|| ClientError::Protocol("An answer lacks the id of what it made.".into()))
}
