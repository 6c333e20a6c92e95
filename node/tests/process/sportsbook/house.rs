//! A cluster with a sportsbook, and races that it offers.

use std::{cell::Cell, collections::BTreeMap};

use serde_json::{Value, json};

use crate::support::{client::Caller, eventually, exchange::Exchange};

pub const BALANCE: i64 = 1_000_000;
pub const LIMIT: i64 = 10_000_000;
/// In the year 2100.
pub const FAR_AHEAD: u64 = 4_102_444_800_000;

pub struct House {
    pub exchange: Exchange,
    pub operator: Caller,
    /// Account 7.
    pub customer: Caller,
    events: Cell<u64>,
}

/// An open win market with five runners, and its place market with two winners.
pub struct Race {
    operator: Caller,
    pub win: u64,
    pub place: u64,
    /// That of runner 1.
    pub price: u32,
}

impl House {
    pub async fn start(nodes: usize) -> Self {
        let exchange = Exchange::start(nodes, &[]).await;
        exchange.relax().await;
        let (operator, customer) = (exchange.operator.clone(), exchange.customer(7, BALANCE).await);
        operator.ctl_text(&["sportsbook", "terms", "--bankroll", "1000000", "--min-stake", "1.00"]);
        Self { exchange, operator, customer, events: Cell::new(0) }
    }

    /// Each race is its own event, so the races spread over the cells. It is offered each-way at 1/`divisor`.
    pub async fn race_with(&self, price: u32, divisor: u8) -> Race {
        let event = self.events.replace(self.events.get() + 1) + 1;
        let runners: Vec<Value> = (1..=5).map(|id| json!({"id": id, "name": format!("R{id}")})).collect();
        let mut ids = Vec::new();
        for winners in [1, 2] {
            let market = json!({"event": event, "name": "Race", "winners": winners, "runners": runners});
            let id = self.operator.post("/v1/markets", market).await["market"].as_u64().unwrap();
            self.operator.post(&format!("/v1/markets/{id}/open"), json!({})).await;
            ids.push(id);
        }
        let race = Race { operator: self.operator.clone(), win: ids[0], place: ids[1], price };
        race.offer(json!({"each_way": {"place_market": race.place, "divisor": divisor}})).await;
        race.feed(price).await;
        race
    }

    pub async fn race(&self, price: u32) -> Race {
        self.race_with(price, 4).await
    }

    pub async fn races(&self, prices: &[u32]) -> Vec<Race> {
        futures::future::join_all(prices.iter().map(|price| self.race(*price))).await
    }

    pub async fn place(&self, races: &[Race], fields: Value) -> Value {
        self.customer.post("/v1/tickets", ticket(races, fields)).await
    }

    /// The error's code and the index of its leg.
    pub async fn refusal(&self, body: Value) -> (String, Option<u64>) {
        let (_, answer) = self.customer.send("POST", "/v1/tickets", &body).await;
        let code = answer["error"]["code"].as_str().unwrap_or_else(|| panic!("accepted: {answer}"));
        (code.into(), answer["error"]["index"].as_u64())
    }

    /// Waits until the ticket has this status and return.
    pub async fn expect(&self, ticket: &Value, status: &str, paid: i64) -> Value {
        let path = format!("/v1/accounts/me/tickets/{}", ticket["ticket"]);
        let has = async || {
            let now = self.customer.get(&path).await;
            now["status"] == status && now["paid"] == paid
        };
        eventually(&format!("{status} with {paid}: {ticket}"), has).await;
        self.customer.get(&path).await
    }

    pub async fn wallet(&self, field: &str) -> i64 {
        self.customer.get("/v1/accounts/me").await[field].as_i64().unwrap()
    }

    /// The sportsbook's totals in an audit that balances.
    pub async fn audit(&self) -> Value {
        let audit = self.operator.get("/v1/audit").await;
        assert_eq!((&audit["conserved"], &audit["problems"]), (&json!(true), &json!([])));
        audit["sportsbook"].clone()
    }
}

/// A ticket on runner 1 of each race.
pub fn ticket(races: &[Race], mut fields: Value) -> Value {
    fields["legs"] = races.iter().map(|race| json!({"market": race.win, "runner": 1, "price": race.price})).collect();
    fields
}

impl Race {
    pub fn path(&self, route: &str) -> String {
        format!("/v1/markets/{}/{route}", self.win)
    }

    pub async fn post(&self, route: &str, body: Value) {
        self.operator.post(&self.path(route), body).await;
    }

    pub async fn offer(&self, mut fields: Value) {
        for limit in ["singles_limit", "multiples_limit"] {
            fields[limit] = fields[limit].as_i64().unwrap_or(LIMIT).into();
        }
        self.operator.ok("PUT", &self.path("offer"), fields).await;
    }

    pub async fn feed(&self, price: u32) {
        let now = self.operator.get(&self.path("odds")).await;
        let (sequence, prices) = (now["sequence"].as_u64().unwrap() + 1, json!([{"runner": 1, "price": price}]));
        let odds = json!({"epoch": now["epoch"], "sequence": sequence, "prices": prices, "valid_until": FAR_AHEAD});
        self.operator.ok("PUT", &self.path("odds"), odds).await;
    }

    pub async fn risks(&self) -> Value {
        self.operator.get(&self.path("offer")).await["risks"].take()
    }

    /// Several winners share the win.
    pub async fn settle(&self, winners: &[u64]) {
        self.settle_market(self.win, winners.iter().map(|runner| (*runner, winners.len())).collect()).await;
    }

    /// The first runner takes a whole place, and the others share the last.
    pub async fn settle_places(&self, first: u64, last: &[u64]) {
        let shares = last.iter().map(|runner| (*runner, last.len())).chain([(first, 1)]);
        self.settle_market(self.place, shares.collect()).await;
    }

    /// `ties` has the number of runners with which each winner shares its place.
    async fn settle_market(&self, market: u64, ties: BTreeMap<u64, usize>) {
        let odds = self.operator.get(&format!("/v1/markets/{market}/odds")).await;
        let fraction = |quote: &Value| {
            let tie = ties.get(&quote["runner"].as_u64().unwrap());
            json!({"runner": quote["runner"], "numerator": tie.map_or(0, |_| 1), "denominator": tie.unwrap_or(&1)})
        };
        let fractions: Value = odds["runners"].as_array().unwrap().iter().map(fraction).collect();
        self.operator.post(&format!("/v1/markets/{market}/settle"), json!({"fractions": fractions})).await;
    }

    /// Repeated while the previous settlement pays out.
    pub async fn when_paid(&self, route: &str, body: Value) {
        eventually(route, async || self.operator.code("POST", &self.path(route), body.clone()).await == "OK").await;
    }
}
