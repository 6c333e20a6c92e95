//! A ticket as the customer asks for it, and as the house has accepted it.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{EachWay, line_count};
use crate::domain::{
    ledger::Account,
    types::{
        AccountId, MarketId, Minor, Reference, RunnerId, TicketId, WinFraction,
        validation::{InvalidField, require, within},
    },
};

pub const LEGS_MAX: usize = 20;
/// Tickets of one account that are not final yet.
pub const TICKETS_MAX: usize = 10_000;
/// Fixed odds in hundredths. They need not be on the exchange's ladder.
pub const PRICES: RangeInclusive<u32> = 101..=100_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TicketRequest {
    pub account: AccountId,
    pub reference: Reference,
    pub legs: Vec<LegRequest>,
    /// The stake of one line.
    pub unit: Minor,
    /// The numbers of legs in a line, ascending. A Trixie has `[2, 3]`.
    pub sizes: Vec<u8>,
    /// Adds a place line for every win line.
    pub each_way: bool,
    pub price_changes: PricePolicy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegRequest {
    pub market: MarketId,
    pub runner: RunnerId,
    /// The price that the customer saw.
    pub price: u32,
}

/// Which prices other than the requested one the customer accepts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum PricePolicy {
    #[default]
    Exact,
    Better,
    Any,
}

impl PricePolicy {
    pub fn accepts(self, requested: u32, quote: u32) -> bool {
        match self {
            Self::Exact => quote == requested,
            Self::Better => quote >= requested,
            Self::Any => true,
        }
    }
}

impl TicketRequest {
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        let legs = self.legs.len();
        require((1..=LEGS_MAX).contains(&legs), "legs", format_args!("must have 1 to {LEGS_MAX} entries"))?;
        for (index, leg) in self.legs.iter().enumerate() {
            within(&format!("legs[{index}].price"), leg.price, PRICES)?;
        }
        within("unit", self.unit.0, 1..=Minor::MAX_AMOUNT.0)?;
        let fits = !self.sizes.is_empty() && self.sizes.iter().all(|size| (1..=legs).contains(&usize::from(*size)));
        require(fits, "sizes", format_args!("must name line sizes from 1 to {legs}, the number of legs"))?;
        require(self.sizes.is_sorted_by(|a, b| a < b), "sizes", "must be ascending, with each size once")
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    pub ticket: TicketId,
    pub account: AccountId,
    pub reference: Reference,
    pub status: TicketStatus,
    pub legs: Vec<Leg>,
    pub unit: Minor,
    pub sizes: Vec<u8>,
    pub each_way: bool,
    /// The unit times the lines.
    pub stake: Minor,
    /// The return if every leg wins without a deduction, at the dearest each-way terms that it can get.
    pub max_return: Minor,
    /// What the account has received by the latest results.
    pub paid: Minor,
    pub placed: Stamp,
    /// The time of the latest decision, while the ticket is settled.
    pub settled: Option<Stamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum TicketStatus {
    /// The stake is taken, and the bet delay runs or the legs are being reserved.
    Waiting,
    /// Accepted and undecided, also after a correction has reopened it.
    Open,
    Settled,
    /// Settled, and no result can be corrected any more.
    Final,
    /// A leg could not be reserved, and the stake has returned.
    Refused,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leg {
    pub market: MarketId,
    pub runner: RunnerId,
    /// The accepted price.
    pub price: u32,
    /// Present in an each-way ticket. Standard terms name the leg's own market, and their divisor follows its runners.
    pub each_way: Option<EachWay>,
    /// The Rule 4 deduction in percent, for the runners that were removed since the leg was reserved.
    pub deduction: u8,
    /// `None` until the result is known.
    pub win: Option<LegResult>,
    /// The same for the place part.
    pub place: Option<LegResult>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LegResult {
    /// The market is void, the runner was removed or its line has pushed. The leg counts as a price of 1.
    Void,
    Ran(WinFraction),
}

impl Leg {
    /// The markets on whose results the leg depends.
    pub fn markets(&self) -> impl Iterator<Item = MarketId> + use<> {
        std::iter::once(self.market).chain(self.each_way.map(|terms| terms.place_market))
    }

    pub(super) fn has_standard_terms(&self) -> bool {
        self.each_way.is_some_and(|terms| terms.place_market == self.market)
    }
}

impl Ticket {
    /// The most that the house can lose.
    pub fn risk(&self) -> Minor {
        self.max_return - self.stake
    }

    /// The stake of the lines whose legs are all void.
    pub(crate) fn void_stake(&self) -> Minor {
        let void = self.legs.iter().filter(|leg| leg.win == Some(LegResult::Void)).count();
        Minor(self.unit.0 * line_count(void, &self.sizes, self.each_way) as i64)
    }

    /// The ledger account that holds the stake until the ticket is decided.
    pub(crate) fn stake_account(&self) -> Account {
        Account::Ticket(self.ticket, self.account)
    }
}
