//! The person behind an account, and the statement in words, as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    customers::person::{self, Gate, Identity},
    types::Side,
};
use utoipa::ToSchema;

use super::{
    accounts::Account,
    logins::{Login, LoginSessions},
    named,
    payments::Payment,
    protection::Protection,
};

/// The personal fields are `null` for an account that the operator has created, and after an erasure.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Person {
    pub email: Option<String>,
    pub name: Option<String>,
    pub date_of_birth: Option<String>,
    pub country: Option<String>,
    pub registered: Option<u64>,
    /// The version that was accepted then.
    pub terms_version: Option<String>,
    /// `UNVERIFIED`, `PENDING`, `VERIFIED` or `REJECTED`.
    #[schema(value_type = String)]
    pub identity: Identity,
    /// What needs `VERIFIED`: `deposits`, `bets` or `withdrawals`.
    #[schema(value_type = Vec<String>)]
    pub required_for: Vec<Gate>,
    /// Only for staff: the accounts that had the same name and date of birth when it registered.
    pub namesakes: Vec<u64>,
    pub erased: bool,
    /// Only when a check is asked for: the provider's page for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_url: Option<String>,
}

impl From<person::Person> for Person {
    fn from(person: person::Person) -> Self {
        let field =
            |read: fn(&person::Details) -> &str| person.details.as_ref().map(|details| read(details).to_owned());
        let (registered, terms_version) = person.accepted.clone().unzip();
        Self {
            email: field(|details| details.email.as_str()),
            name: field(|details| &details.name),
            date_of_birth: field(|details| &details.born),
            country: field(|details| &details.country),
            registered,
            terms_version,
            identity: person.identity,
            required_for: person.gates.list(),
            namesakes: person.namesakes.iter().map(|account| account.0).collect(),
            erased: person.is_erased,
            check_url: None,
        }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetIdentity {
    /// `UNVERIFIED`, `PENDING`, `VERIFIED` or `REJECTED`.
    #[schema(value_type = String, example = "VERIFIED")]
    pub identity: Identity,
    /// Replaces what needs `VERIFIED`: `deposits`, `bets` or `withdrawals`.
    #[schema(value_type = Option<Vec<String>>)]
    pub required_for: Option<Vec<Gate>>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PendingIdentities {
    /// The longest waiting first, and at most 200 of each cell.
    pub accounts: Vec<PendingIdentity>,
    /// False if a cell did not answer.
    pub complete: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PendingIdentity {
    pub account: u64,
    pub since: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FindAccount {
    /// A login's name or a registered e-mail address, also an earlier one.
    pub user: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FoundAccount {
    pub account: Option<u64>,
}

/// What the exchange keeps about a person, besides the bets and postings of their activity.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct PersonalData {
    pub person: Person,
    pub account: Account,
    pub login: Login,
    pub sessions: LoginSessions,
    pub protection: Protection,
    /// The latest 2,000.
    pub payments: Vec<Payment>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AccountActivity {
    /// Newest first.
    pub lines: Vec<ActivityLine>,
    /// The `before` of the next page. A page can be short before the end.
    pub next: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ActivityLine {
    /// That of the statement's line.
    pub number: u64,
    pub at: u64,
    /// Such as `Deposit`, `Bet` or `Settlement`.
    pub entry: String,
    /// Negative if the money has left the wallet.
    pub amount: i64,
    /// The balance afterwards.
    pub available: i64,
    pub owed: i64,
    pub market: Option<u64>,
    pub ticket: Option<u64>,
    /// The bets that the line is about, or a ticket's legs.
    pub bets: Vec<ActivityBet>,
    /// Bets that are not listed.
    pub more_bets: usize,
    /// The names of `market` and its event.
    pub event_name: Option<String>,
    pub market_name: Option<String>,
    /// For a correction: what it means, and what staff have added.
    #[serde(default)]
    pub note: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ActivityBet {
    pub event_name: String,
    pub market_name: String,
    pub runner_name: String,
    #[schema(value_type = named::Side)]
    pub side: Side,
    pub price: u32,
    /// `null` for a ticket's leg.
    pub size: Option<i64>,
}
