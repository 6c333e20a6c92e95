//! The parts of a journal event that the detectors read. Unknown types and fields are ignored.

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::value::RawValue;
use stakehold_actors::domain::{
    reads::fills::FillKind,
    types::{MarketStatus, Side},
};

use super::Leaf;
use crate::{protocol::json::markets::RunnerStatus, tools::recording::printable};

/// The last millisecond of the year 9998. Sums of times cannot overflow below it.
const AT_MAX: u64 = 253_370_764_799_999;

/// One event of `/v1/events`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Event {
    pub(super) leaf: Leaf,
    pub(super) at: u64,
    pub(super) body: Body,
}

/// Amounts are minor units, and prices are hundredths.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Body {
    Order(Order),
    Fill(Fill),
    Market(Market),
    Open(Open),
    Post(Post),
    Account(Account),
    Login(Login),
    Payment(Payment),
    Other,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Order {
    pub account: u64,
    pub market: u64,
    pub runner: u64,
    pub order: u64,
    pub side: Side,
    pub price: u32,
    pub size: f64,
    pub remaining: f64,
    pub cancelled: f64,
    pub placed: u64,
    /// Present if the order waits for the starting price, outside the book.
    pub sp: Option<Present>,
}

/// An object whose fields do not matter.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Present {}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Fill {
    pub account: u64,
    pub market: u64,
    pub runner: u64,
    pub position: u32,
    pub side: Side,
    pub price: u32,
    pub size: f64,
    pub taker: bool,
    pub kind: FillKind,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Market {
    pub market: u64,
    pub status: MarketStatus,
    pub in_play: bool,
    pub runners: Vec<Runner>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Runner {
    pub runner: u64,
    pub status: RunnerStatus,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Open {
    pub balances: Vec<Balance>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Balance {
    pub of: LedgerAccount,
    pub amount: f64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Post {
    pub postings: Vec<Posting>,
}

/// `amount` leaves `debit` and arrives at `credit`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Posting {
    pub debit: LedgerAccount,
    pub credit: LedgerAccount,
    pub amount: f64,
}

/// `account` and `market` are 0 where the kind has none.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct LedgerAccount {
    pub kind: LedgerKind,
    #[serde(default)]
    pub account: u64,
    #[serde(default)]
    pub market: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum LedgerKind {
    Wallet,
    Owed,
    Margin,
    Transit,
    #[serde(other)]
    Other,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Account {
    pub account: u64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Login {
    pub account: u64,
    pub kind: LoginKind,
    pub new_network: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum LoginKind {
    Login,
    Credentials,
    #[serde(other)]
    Other,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Payment {
    pub account: u64,
    pub kind: PaymentKind,
    pub amount: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum PaymentKind {
    Deposit,
    /// Through a provider, the request counts: it is the customer's act, and a hold can still stop the payout.
    #[serde(alias = "PAYOUT_REQUEST")]
    Withdrawal,
    #[serde(other)]
    Other,
}

#[derive(Deserialize)]
struct Envelope<'a> {
    cell: u16,
    sequence: u64,
    at: u64,
    #[serde(rename = "type")]
    kind: String,
    #[serde(borrow)]
    data: &'a RawValue,
}

impl Event {
    /// # Errors
    /// The reason, as a clause, if `json` is not an event, or a type that the detectors read lacks a field.
    pub fn parse(json: &str) -> Result<Self, String> {
        let Envelope { cell, sequence, at, kind, data } = read(json)?;
        if at > AT_MAX {
            return Err("`at` is not a time in milliseconds".into());
        }
        let body = match kind.as_str() {
            "order" => Body::Order(data_of(data)?),
            "fill" => Body::Fill(data_of(data)?),
            "market" => Body::Market(data_of(data)?),
            "open" => Body::Open(data_of(data)?),
            "post" => Body::Post(data_of(data)?),
            "account" => Body::Account(data_of(data)?),
            "login" => Body::Login(data_of(data)?),
            "payment" => Body::Payment(data_of(data)?),
            _ => Body::Other,
        };
        Ok(Self { leaf: Leaf { cell, sequence }, at, body })
    }
}

fn data_of<T: DeserializeOwned>(data: &RawValue) -> Result<T, String> {
    read(data.get())
}

fn read<'a, T: Deserialize<'a>>(json: &'a str) -> Result<T, String> {
    serde_json::from_str(json).map_err(|error| {
        // The position is relative to a part of the line, and the message may quote a value of any length.
        let message = error.to_string();
        let cause = message.rsplit_once(" at line ").map_or(&*message, |(cause, _)| cause);
        format!("{:.200}", printable(cause))
    })
}
