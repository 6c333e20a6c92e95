//! What a detector reports, and the case that it asks for.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stakehold_actors::domain::{customers::cases::Rule, types::Minor};

/// The limit of a case.
const LEAVES_MAX: usize = 32;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Alert {
    pub rule: Rule,
    pub subject: Subject,
    /// The time of the deciding event, in milliseconds since the Unix epoch.
    pub at: u64,
    pub summary: String,
    pub figures: Vec<Figure>,
    pub leaves: Vec<Leaf>,
    pub related: Vec<u64>,
    /// Whether to hold the subject's withdrawals.
    pub hold: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    Account(u64),
    Market(u64),
    Cluster,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figure {
    pub name: String,
    pub value: String,
    pub threshold: Option<String>,
}

/// The place of a journal record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Leaf {
    pub cell: u16,
    pub sequence: u64,
}

impl Alert {
    pub(super) fn new(rule: Rule, subject: Subject, at: u64, summary: String) -> Self {
        let hold = matches!(rule, Rule::Dumping | Rule::LateBetting | Rule::Takeover | Rule::Debt);
        Self { rule, subject, at, summary, figures: Vec::new(), leaves: Vec::new(), related: Vec::new(), hold }
    }

    /// Adds a figure that the rule compares with nothing.
    pub(super) fn fact(mut self, name: &str, value: impl ToString) -> Self {
        self.figures.push(Figure { name: name.into(), value: value.to_string(), threshold: None });
        self
    }

    pub(super) fn figure(mut self, name: &str, value: impl ToString, threshold: impl ToString) -> Self {
        let (value, threshold) = (value.to_string(), Some(threshold.to_string()));
        self.figures.push(Figure { name: name.into(), value, threshold });
        self
    }

    pub(super) fn citing(mut self, leaves: impl IntoIterator<Item = Leaf>) -> Self {
        leaves.into_iter().for_each(|leaf| cite(&mut self.leaves, leaf));
        self
    }

    pub(super) fn involving(mut self, accounts: impl IntoIterator<Item = u64>) -> Self {
        self.related.extend(accounts);
        self
    }

    /// The body of `POST /v1/cases`.
    pub fn to_json(&self) -> Value {
        let Self { rule, subject, at, summary, figures, leaves, related, hold } = self;
        let mut body = json!({
            "rule": rule, "at": at, "summary": summary, "figures": figures, "leaves": leaves, "related": related,
            "hold": hold,
        });
        match *subject {
            Subject::Account(account) => body["account"] = account.into(),
            Subject::Market(market) => body["market"] = market.into(),
            Subject::Cluster => {}
        }
        body
    }
}

impl std::fmt::Display for Subject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Account(account) => write!(f, "account {account}"),
            Self::Market(market) => write!(f, "market {market}"),
            Self::Cluster => f.write_str("cluster"),
        }
    }
}

/// Adds a leaf to a list of evidence, which keeps the newest that fit a case.
pub(super) fn cite(leaves: &mut Vec<Leaf>, leaf: Leaf) {
    if !leaves.contains(&leaf) {
        if leaves.len() == LEAVES_MAX {
            leaves.remove(0);
        }
        leaves.push(leaf);
    }
}

/// Minor units as `200.00`.
pub(super) fn money(amount: f64) -> Minor {
    Minor(amount.round() as i64)
}

/// A share of 1 as `50 %`.
pub(super) fn percent(share: f64) -> String {
    format!("{} %", (share * 100.0).round() as i64)
}
