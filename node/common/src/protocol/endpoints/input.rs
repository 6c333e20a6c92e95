//! Parses a request's path parameters and body. Each error is one sentence that names the field.

use serde::{
    Deserialize as _,
    de::{DeserializeOwned, IgnoredAny},
};
use stakehold_actors::{
    api::Principal,
    domain::{
        customers::login::Holder,
        types::{AccountId, MarketId, OrderId, Reference, StaffId},
    },
};

use super::Query;
use crate::{
    protocol::{
        json::lenient::{self, Dialect},
        problem::Problem,
    },
    sys::text,
};

/// Stands for the caller in an account's path, and names that parameter until [`Input::resolve_me`].
pub const ME: &str = "me";
/// The same in the path of a member of staff.
pub const STAFF_ME: &str = "staff me";

/// A request as a route sees it.
#[derive(Debug)]
pub struct Input<'a> {
    pub who: Principal,
    /// The path's parameters in order.
    pub path: Vec<(&'static str, u64)>,
    pub query: Query<'a>,
    pub body: &'a [u8],
    /// A unique number from which the default reference is derived.
    pub fresh: u64,
    /// Set by the route for a single order rather than a batch. The order's refusal then becomes an HTTP error.
    pub single: bool,
}

impl Input<'_> {
    pub fn number(&self, name: &str) -> Result<u64, Problem> {
        let found = self.path.iter().find(|(key, _)| *key == name);
        found.map(|(_, value)| *value).ok_or_else(|| Problem::invalid(format!("The path names no {name}.")))
    }

    pub fn market(&self) -> Result<MarketId, Problem> {
        self.number("market").map(MarketId)
    }

    pub fn account(&self) -> Result<AccountId, Problem> {
        self.number("account").map(AccountId)
    }

    pub fn order(&self) -> Result<OrderId, Problem> {
        self.number("order").map(OrderId)
    }

    pub fn staff(&self) -> Result<StaffId, Problem> {
        self.number("staff").map(StaffId)
    }

    /// The account or member of staff that the path names.
    pub fn holder(&self) -> Result<Holder, Problem> {
        self.staff().map(Holder::Staff).or_else(|_| self.account().map(Holder::Account))
    }

    /// Replaces `me` in the path with the caller's number.
    pub fn resolve_me(&mut self) -> Result<(), Problem> {
        let Some(parameter) = self.path.iter_mut().find(|(name, _)| [ME, STAFF_ME].contains(name)) else {
            return Ok(());
        };
        *parameter = match (parameter.0, self.who) {
            (ME, Principal::Account(own)) => ("account", own.0),
            (STAFF_ME, Principal::Staff { staff, .. }) => ("staff", staff.0),
            (ME, Principal::Operator) => {
                return Err(Problem::invalid("The operator has no account; replace `me` with an account's number."));
            }
            (ME, Principal::Staff { .. }) => {
                return Err(Problem::invalid("Staff have no account; replace `me` with an account's number."));
            }
            _ => return Err(Problem::invalid("The caller is not a member of staff; replace `me` with a number.")),
        };
        Ok(())
    }

    /// The account whose orders to read. `None`, for the operator and staff alone, means all accounts.
    pub fn owner(&self) -> Option<AccountId> {
        self.query.get("account").map(AccountId).or(match self.who {
            Principal::Account(own) => Some(own),
            Principal::Operator | Principal::Staff { .. } => None,
        })
    }

    /// The account to act for: `named`, or else the caller's own. Rights are checked later.
    pub fn acting(&self, named: Option<AccountId>) -> Result<AccountId, Problem> {
        match (self.who, named) {
            (_, Some(account)) => Ok(account),
            (Principal::Account(own), None) => Ok(own),
            (Principal::Operator | Principal::Staff { .. }, None) => {
                Err(Problem::invalid("The operator must say for which account: give `account`."))
            }
        }
    }

    pub fn reference(&self, given: Option<Reference>) -> Reference {
        given.unwrap_or_else(|| Reference::new(&format!("auto-{:016x}", self.fresh)).expect("visible ASCII, and short"))
    }

    /// The body as JSON; no body counts as an empty object.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        read(if self.body.is_empty() { b"{}" } else { self.body }).map_err(Problem::invalid)
    }
}

fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    let body = str::from_utf8(body).map_err(|_| "The body is not valid JSON: encode it as UTF-8.")?;
    let body = text::trim(body);
    let mut reader = serde_json::Deserializer::from_str(body);
    IgnoredAny::deserialize(&mut reader).map_err(|error| format!("The body is not valid JSON: {error}."))?;

    reader.end().map_err(|_| "The body has something after its JSON object; send one object.")?;
    lenient::read(body, Dialect::Native).map_err(|error| {
        let (path, inner) = (error.path().to_string(), error.into_inner());
        let (text, position) = (inner.to_string(), format!(" at line {} column {}", inner.line(), inner.column()));
        let what = text.strip_suffix(&position).unwrap_or(&text);
        match path.as_str() {
            "." => format!("The body does not fit: {what}."),
            _ => format!("`{path}` does not fit: {what}{}.", unit_hint(&path)),
        }
    })
}

fn unit_hint(path: &str) -> &'static str {
    match path.rsplit('.').next().unwrap_or("") {
        "price" => "; prices are whole hundredths, 350 is 3.50",
        "size" | "amount" | "min_fill" | "reduction" | "cap" | "min_stake" | "max_stake" | "market_cap"
        | "event_cap" | "liability" | "payment_threshold" | "market_threshold" | "unit" | "bankroll"
        | "total_bankroll" | "daily_threshold" | "max_return" | "singles_limit" | "multiples_limit" | "depth" => {
            "; amounts are whole minor units, 1000 is 10.00"
        }
        "commission_bp" | "discount_bp" | "margin_bp" => "; it is in basis points, 250 is 2.5 %",
        "factor" => "; it is in thousandths of a percent, 16200 is 16.2 %",
        "start" | "market_time" | "open_date" | "valid_until" => {
            "; times are milliseconds since the Unix epoch, or RFC 3339 such as \"2030-06-01T15:00:00Z\""
        }
        "timeout_ms" => "; it is in milliseconds",
        "bet_delay_s" => "; it is in seconds",
        _ => "",
    }
}
