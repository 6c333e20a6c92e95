//! Writes events as `/v1/events` sends them.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use stakehold::protocol::json::cases::OpenCase;
use stakehold_actors::domain::customers::cases::{Finding, Rule};
use stakehold_tools::tools::watch::{Alert, Settings, Subject, scan};

pub const SECOND: u64 = 1_000;
pub const MINUTE: u64 = 60 * SECOND;
pub const HOUR: u64 = 60 * MINUTE;
pub const DAY: u64 = 24 * HOUR;
/// Quotes the books, and is nobody's suspect.
pub const MAKER: u64 = 900;
/// The wallets are in this cell, and each market in the cell of its own number.
pub const WALLETS: u64 = 0;

/// All betting is on runner 1 of `market`.
#[derive(Clone)]
pub struct Journal {
    pub at: u64,
    pub market: u64,
    pub events: Vec<Value>,
    sequences: BTreeMap<u64, u64>,
    quotes: BTreeMap<u64, Vec<Value>>,
}

impl Journal {
    /// Market 1 is open before play, and its book is empty.
    pub fn new() -> Self {
        Self::starting_at(20_000 * DAY)
    }

    pub fn starting_at(at: u64) -> Self {
        let mut journal =
            Self { at, market: 1, events: Vec::new(), sequences: BTreeMap::new(), quotes: BTreeMap::new() };
        journal.define("OPEN", false, ["ACTIVE"; 3]);
        journal
    }

    pub fn wait(&mut self, ms: u64) -> &mut Self {
        self.at += ms;
        self
    }

    pub fn record(&mut self, cell: u64, kind: &str, data: Value) -> &mut Self {
        let sequence = self.sequences.entry(cell).or_default();
        *sequence += 1;
        self.events.push(json!({"cell": cell, "sequence": sequence, "at": self.at, "type": kind, "data": data}));
        self
    }

    pub fn define(&mut self, status: &str, in_play: bool, runners: [&str; 3]) -> &mut Self {
        let runners: Vec<_> = (1..).zip(runners).map(|(id, status)| json!({"runner": id, "status": status})).collect();
        let data = json!({"market": self.market, "status": status, "in_play": in_play, "runners": runners});
        self.record(self.market, "market", data)
    }

    pub fn place(&mut self, account: u64, side: &str, price: u32, size: i64) -> Value {
        let order = json!({
            "account": account, "market": self.market, "runner": 1, "order": self.events.len(), "side": side,
            "price": price, "size": size, "remaining": size, "cancelled": 0, "placed": self.at,
        });
        self.record(self.market, "order", order.clone());
        order
    }

    pub fn cancel(&mut self, mut order: Value, size: i64) -> &mut Self {
        order["remaining"] = (order["size"].as_i64().unwrap() - size).into();
        order["cancelled"] = size.into();
        self.record(self.market, "order", order)
    }

    /// Replaces the maker's offers with a lay and a back.
    pub fn quote(&mut self, lay: u32, back: u32) -> &mut Self {
        self.pull_quotes();
        let quotes = vec![self.place(MAKER, "LAY", lay, 1_000), self.place(MAKER, "BACK", back, 1_000)];
        self.quotes.insert(self.market, quotes);
        self.record(self.market, "post", json!({"postings": []}))
    }

    pub fn pull_quotes(&mut self) -> &mut Self {
        for order in self.quotes.remove(&self.market).unwrap_or_default() {
            self.cancel(order, 1_000);
        }
        self
    }

    /// A match in which the backer is the taker.
    pub fn bet(&mut self, backer: u64, layer: u64, price: u32, size: i64) -> &mut Self {
        let position = self.events.len();
        for (account, side, taker) in [(backer, "BACK", true), (layer, "LAY", false)] {
            let fill = json!({
                "account": account, "market": self.market, "runner": 1, "position": position, "order": 0, "side": side,
                "price": price, "size": size, "taker": taker, "kind": "DIRECT",
            });
            self.record(self.market, "fill", fill);
        }
        self
    }

    pub fn post(&mut self, cell: u64, debit: Value, credit: Value, amount: i64) -> &mut Self {
        self.record(cell, "post", json!({"postings": [{"debit": debit, "credit": credit, "amount": amount}]}))
    }

    pub fn open(&mut self, account: u64) -> &mut Self {
        self.record(WALLETS, "account", json!({"account": account, "cap": null, "discount_bp": 0}))
    }

    /// A deposit, or a withdrawal if the amount is negative.
    pub fn pay(&mut self, account: u64, amount: i64) -> &mut Self {
        let (wallet, external) = (json!({"kind": "wallet", "account": account}), json!({"kind": "external"}));
        let (kind, from, to) =
            if amount > 0 { ("DEPOSIT", external, wallet) } else { ("WITHDRAWAL", wallet, external) };
        self.payment(account, kind, amount.abs()).post(WALLETS, from, to, amount.abs())
    }

    /// The record alone, without its posting.
    pub fn payment(&mut self, account: u64, kind: &str, amount: i64) -> &mut Self {
        self.record(WALLETS, "payment", json!({"account": account, "kind": kind, "amount": amount, "reference": "r"}))
    }

    pub fn login(&mut self, account: u64, kind: &str, new_network: bool) -> &mut Self {
        self.record(WALLETS, "login", json!({"account": account, "kind": kind, "new_network": new_network}))
    }

    /// At a fair probability of 0.5, account 2 lays `size` at 3.00 to account 1.
    pub fn dump(&mut self, size: i64) -> &mut Self {
        // Two ticks cannot lie evenly around 2.00, so the midpoint is 0.50001.
        self.quote(199, 201).pull_quotes().wait(1).bet(1, 2, 300, size)
    }

    pub fn lines(&self) -> Vec<String> {
        self.events.iter().map(Value::to_string).collect()
    }

    /// Also checks that the cluster would take each alert as a case.
    pub fn alerts_with(&self, settings: &Settings) -> Vec<Alert> {
        let alerts = scan(self.lines().into_iter().map(Ok), settings).unwrap().alerts;
        alerts.iter().for_each(assert_is_a_valid_case);
        alerts
    }

    pub fn alerts(&self, rule: Rule) -> Vec<Alert> {
        self.alerts_with(&Settings::default()).into_iter().filter(|alert| alert.rule == rule).collect()
    }

    /// The accounts that the rule reports.
    pub fn suspects(&self, rule: Rule) -> Vec<u64> {
        let account =
            |alert: Alert| if let Subject::Account(account) = alert.subject { account } else { panic!("{alert:?}") };
        self.alerts(rule).into_iter().map(account).collect()
    }
}

pub fn assert_is_a_valid_case(alert: &Alert) {
    let body: OpenCase = serde_json::from_value(alert.to_json()).unwrap();
    Finding::try_from(body).unwrap().validate().unwrap();
}
