//! The loads. Each bet has a random wallet, market, runner and side, and about two thirds match.

use std::{fmt, time::Duration};

use anyhow::{Context as _, Error, ensure};
use clap::ValueEnum;
use futures::future::try_join_all;
use http_body_util::BodyExt as _;
use hyper::Method;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stakehold_server::server::node::in_memory::Cluster;
use tokio::time::sleep;

use crate::{client::Client, probes::period};

/// On three nodes. Other clusters have as many for each node.
const WALLETS: usize = 200;
const MARKETS: usize = 40;
const CLIENTS: usize = 64;
const FOLLOWERS: usize = 100;

const HOT_MARKETS: usize = 5;
const RUNNERS: u32 = 3;
const BATCH: usize = 50;
/// Long enough for the last acknowledgement of a call.
const PAUSE: Duration = Duration::from_millis(30);
/// By then each group has its preferred leader.
const SETTLING: Duration = Duration::from_secs(20);
const IDLE: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Load {
    /// One bet at a time, each on a new connection.
    Lone,
    /// 64 clients that each wait for one bet.
    Concurrent,
    /// One batch of 50 at a time, each on a new connection.
    Batch,
    /// 64 clients that quote, cancel, read and take, and 100 followers, as in `bench --mode mix`.
    Mix,
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// What the two profiles of a run cover.
#[derive(Serialize, Deserialize)]
pub struct Measured {
    pub idle_seconds: f64,
    pub busy_seconds: f64,
    pub bets: u32,
}

impl Load {
    pub async fn run(self, nodes: u16) -> Result<Measured, Error> {
        let exchange = Exchange::start(nodes).await?;
        exchange.one_at_a_time(0, exchange.scaled(100), BATCH).await?;
        if self == Self::Mix {
            try_join_all((0..exchange.scaled(FOLLOWERS)).map(|follower| exchange.follow(follower))).await?;
        }
        sleep(IDLE).await;
        let ((), idle_seconds) = period(sleep(IDLE)).await;
        let clients = 1..=exchange.scaled(CLIENTS);
        let (bets, busy_seconds) = period(async {
            let bets = match self {
                Self::Lone => vec![exchange.one_at_a_time(1, 300, 1).await?],
                Self::Concurrent => try_join_all(clients.map(|client| exchange.in_a_loop(client, 50))).await?,
                Self::Batch => vec![exchange.one_at_a_time(1, 90, BATCH).await?],
                Self::Mix => try_join_all(clients.map(|client| exchange.trade(client, 2))).await?,
            };
            sleep(PAUSE).await;
            Ok::<usize, Error>(bets.into_iter().sum())
        })
        .await;
        Ok(Measured { idle_seconds, busy_seconds, bets: bets?.try_into()? })
    }
}

struct Exchange {
    cluster: Cluster,
    nodes: usize,
    /// One for each wallet.
    tokens: Vec<String>,
    /// Each market's path.
    markets: Vec<String>,
}

impl Exchange {
    async fn start(nodes: u16) -> Result<Self, Error> {
        let cluster = Cluster::start(nodes).await?;
        sleep(SETTLING).await;
        let (mut client, operator) = (Client::connect(&cluster, 0).await?, cluster.operator_token.clone());
        let mut post = async move |path: String, body| client.call(Method::POST, &path, &operator, body).await;
        let mut exchange = Self { cluster, nodes: nodes.into(), tokens: Vec::new(), markets: Vec::new() };
        for account in 1..=exchange.scaled(WALLETS) {
            let made = post("/v1/accounts".into(), json!({"account": account, "name": format!("{account}")})).await?;
            post(format!("/v1/accounts/{account}/deposit"), json!({"amount": 1_000_000_000})).await?;
            exchange.tokens.push(made["token"].as_str().context("an account has a token")?.into());
        }
        let runners = Vec::from_iter((1..=RUNNERS).map(|id| json!({"id": id, "name": format!("runner {id}")})));
        for event in 1..=exchange.scaled(MARKETS) {
            let made = post("/v1/markets".into(), json!({"event": event, "name": "count", "runners": runners})).await?;
            let market = format!("/v1/markets/{}", made["market"]);
            post(format!("{market}/open"), json!({})).await?;
            exchange.markets.push(market);
        }
        Ok(exchange)
    }

    fn scaled(&self, on_three_nodes: usize) -> usize {
        on_three_nodes * self.nodes / 3
    }

    async fn one_at_a_time(&self, number: usize, calls: usize, orders: usize) -> Result<usize, Error> {
        let mut bettor = Bettor::new(self, number).await?;
        for call in 0..calls {
            bettor.client = Client::connect(&self.cluster, call).await?;
            bettor.bet(orders).await?;
            sleep(PAUSE).await;
        }
        Ok(calls * orders)
    }

    async fn in_a_loop(&self, number: usize, bets: usize) -> Result<usize, Error> {
        let mut bettor = Bettor::new(self, number).await?;
        for _ in 0..bets {
            bettor.bet(1).await?;
        }
        Ok(bets)
    }

    async fn trade(&self, number: usize, rounds: usize) -> Result<usize, Error> {
        let mut bettor = Bettor::new(self, number).await?;
        for _ in 0..rounds {
            for quote in 1..=QUOTES {
                bettor.quote(quote % 2 == 1, quote == QUOTES).await?;
            }
        }
        Ok(rounds * (QUOTES + 1))
    }

    async fn follow(&self, number: usize) -> Result<(), Error> {
        let mut client = Client::connect(&self.cluster, number).await?;
        let path = format!("{}/feed", self.markets[number % HOT_MARKETS]);
        let mut feed = client.open(Method::GET, &path, &self.tokens[number], Value::Null).await?;
        tokio::spawn(async move {
            while let Some(Ok(_)) = feed.frame().await {}
            drop(client);
        });
        Ok(())
    }
}

/// Of this many quotes of the mix, one is taken and the others are cancelled.
const QUOTES: usize = 10;

struct Bettor<'a> {
    exchange: &'a Exchange,
    client: Client,
    random: StdRng,
}

impl<'a> Bettor<'a> {
    async fn new(exchange: &'a Exchange, number: usize) -> Result<Self, Error> {
        let client = Client::connect(&exchange.cluster, number).await?;
        Ok(Self { exchange, client, random: StdRng::seed_from_u64(number as u64) })
    }

    fn token(&mut self) -> &'a str {
        &self.exchange.tokens[self.random.random_range(0..self.exchange.tokens.len())]
    }

    fn order(&mut self, backs: bool, price: u32) -> Value {
        let (runner, size) = (self.random.random_range(1..=RUNNERS), self.random.random_range(200..=2_000));
        json!({"runner": runner, "side": if backs { "BACK" } else { "LAY" }, "price": price, "size": size})
    }

    async fn bet(&mut self, orders: usize) -> Result<(), Error> {
        let market = &self.exchange.markets[self.random.random_range(0..self.exchange.markets.len())];
        let order = |_| {
            let (backs, ticks) = (self.random.random(), self.random.random_range(0..6));
            self.order(backs, 290 + 2 * ticks)
        };
        let (orders, token) = ((0..orders).map(order).collect(), self.token());
        self.place(market, token, orders).await.map(drop)
    }

    /// Places an order that does not cross, mostly in a hot market. Then it is taken or cancelled.
    async fn quote(&mut self, reads: bool, is_taken: bool) -> Result<(), Error> {
        let among = if self.random.random_ratio(4, 5) { HOT_MARKETS } else { self.exchange.markets.len() };
        let (market, token) = (&self.exchange.markets[self.random.random_range(0..among)], self.token());
        if reads {
            self.client.call(Method::GET, &format!("{market}/book"), token, Value::Null).await?;
        }
        let (backs, ticks) = (self.random.random(), self.random.random_range(0..5));
        let mut order = self.order(backs, if backs { 210 } else { 200 } + 2 * ticks);
        let placed = self.place(market, token, vec![order.clone()]).await?;
        if is_taken {
            order["side"] = if backs { "LAY" } else { "BACK" }.into();
            let taker = self.token();
            return self.place(market, taker, vec![order]).await.map(drop);
        }
        // The answer has a report for each order, so a cancel that comes after a taker is no error.
        let cancel = json!({"orders": [{"order": placed}]});
        self.client.call(Method::POST, &format!("{market}/orders/cancel"), token, cancel).await.map(drop)
    }

    /// Returns the first order's id.
    async fn place(&mut self, market: &str, token: &str, orders: Vec<Value>) -> Result<Value, Error> {
        let (count, reference) = (orders.len(), format!("{:x}", self.random.random::<u64>()));
        let body = json!({"reference": reference, "orders": orders});
        let answer = self.client.call(Method::POST, &format!("{market}/orders"), token, body).await?;
        let id = |index: usize| &answer["orders"][index]["order"];
        ensure!((0..count).all(|index| id(index).is_number()), "an order was refused: {answer}");
        Ok(id(0).clone())
    }
}
