//! Tickets of the sportsbook as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    sportsbook::{self, LegRequest, LegResult, PricePolicy, TicketRequest, TicketStatus, line_count},
    types::{AccountId, MarketId, Minor, Reference, RunnerId, TicketId, WinFraction},
};
use utoipa::ToSchema;

use super::{all, mirror, named, sportsbook::EachWayTerms};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PlaceTicket {
    /// Required with the operator's token.
    #[serde(default)]
    #[schema(value_type = Option<u64>)]
    pub account: Option<AccountId>,
    #[serde(default)]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
    #[schema(min_items = 1, max_items = 20)]
    pub legs: Vec<NewLeg>,
    /// The stake of one line.
    #[schema(value_type = named::Amount)]
    pub unit: Minor,
    /// Without this and `sizes`, the ticket is one line of all its legs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<System>,
    /// Instead of `system`: the numbers of legs in a line, such as `[2, 3]` for all doubles and trebles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<u32>>, max_items = 20)]
    pub sizes: Option<Vec<u8>>,
    /// Adds a place line for every win line, which doubles the stake.
    #[serde(default)]
    pub each_way: bool,
    #[serde(default)]
    #[schema(value_type = named::PricePolicy)]
    pub price_changes: PricePolicy,
}

mirror! {
    #[serde(deny_unknown_fields)]
    NewLeg = LegRequest {
        #[schema(value_type = u64)]
        market: MarketId,
        #[schema(value_type = u64)]
        runner: RunnerId,
        /// The price that the customer saw, in hundredths.
        #[schema(minimum = 101, maximum = 100_000)]
        price: u32,
    }
}

/// A named set of line sizes. `SINGLES` and `ACCUMULATOR` take any number of legs, and each other a fixed number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum System {
    #[serde(alias = "SINGLE")]
    Singles,
    Accumulator,
    Trixie,
    Patent,
    Yankee,
    #[serde(rename = "LUCKY_15", alias = "LUCKY15")]
    Lucky15,
    Canadian,
    #[serde(rename = "LUCKY_31", alias = "LUCKY31")]
    Lucky31,
    Heinz,
    #[serde(rename = "LUCKY_63", alias = "LUCKY63")]
    Lucky63,
    SuperHeinz,
    Goliath,
}

impl System {
    /// # Errors
    /// A message, if the system has another number of legs.
    pub fn sizes(self, legs: usize) -> Result<Vec<u8>, String> {
        let (smallest, needed) = match self {
            Self::Singles => return Ok(vec![1]),
            Self::Accumulator => return Ok(vec![u8::try_from(legs).unwrap_or(u8::MAX)]),
            Self::Trixie => (2, 3),
            Self::Patent => (1, 3),
            Self::Yankee => (2, 4),
            Self::Lucky15 => (1, 4),
            Self::Canadian => (2, 5),
            Self::Lucky31 => (1, 5),
            Self::Heinz => (2, 6),
            Self::Lucky63 => (1, 6),
            Self::SuperHeinz => (2, 7),
            Self::Goliath => (2, 8),
        };
        if legs == usize::from(needed) {
            Ok((smallest..=needed).collect())
        } else {
            Err(format!("The system {} has {needed} legs, and this ticket has {legs}.", super::word(self)))
        }
    }
}

impl PlaceTicket {
    /// # Errors
    /// A message, if the system does not fit.
    pub fn into_request(self, account: AccountId, reference: Reference) -> Result<TicketRequest, String> {
        let Self { legs, unit, system, sizes, each_way, price_changes, .. } = self;
        let mut sizes = match (system, sizes) {
            (Some(_), Some(_)) => return Err("Give `system` or `sizes`, not both.".into()),
            (None, Some(sizes)) => sizes,
            (system, None) => system.unwrap_or(System::Accumulator).sizes(legs.len())?,
        };
        sizes.sort_unstable();
        Ok(TicketRequest { account, reference, legs: all(legs), unit, sizes, each_way, price_changes })
    }
}

impl From<TicketRequest> for PlaceTicket {
    fn from(TicketRequest { account, reference, legs, unit, sizes, each_way, price_changes }: TicketRequest) -> Self {
        let (account, reference, sizes) = (Some(account), Some(reference), Some(sizes));
        Self { account, reference, legs: all(legs), unit, system: None, sizes, each_way, price_changes }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Ticket {
    #[schema(value_type = u64)]
    pub ticket: TicketId,
    #[schema(value_type = u64)]
    pub account: AccountId,
    #[schema(value_type = String)]
    pub reference: Reference,
    #[schema(value_type = named::TicketStatus)]
    pub status: TicketStatus,
    pub legs: Vec<TicketLeg>,
    #[schema(value_type = i64)]
    pub unit: Minor,
    #[schema(value_type = Vec<u32>)]
    pub sizes: Vec<u8>,
    pub each_way: bool,
    /// Includes the place lines.
    pub lines: u64,
    /// The unit times the lines.
    #[schema(value_type = i64)]
    pub stake: Minor,
    /// The return if every leg wins without a deduction.
    #[schema(value_type = i64)]
    pub max_return: Minor,
    /// The return by the latest results, which includes any returned stake.
    #[schema(value_type = i64)]
    pub paid: Minor,
    pub placed: u64,
    /// The time of the latest settlement or correction. `null` while the ticket is undecided.
    pub settled: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TicketLeg {
    #[schema(value_type = u64)]
    pub market: MarketId,
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    /// The accepted price.
    pub price: u32,
    pub each_way: Option<EachWayTerms>,
    /// The Rule 4 deduction from the winnings, in percent.
    pub deduction: u8,
    /// `null` until the result is known.
    pub win: Option<LegOutcome>,
    /// The same for the place part of an each-way ticket.
    pub place: Option<LegOutcome>,
}

/// The fraction is the share of the stake that wins: 1/2 in a dead heat of two, and 1/1 in a void leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LegOutcome {
    pub outcome: LegWord,
    pub numerator: u32,
    pub denominator: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum LegWord {
    Won,
    Lost,
    DeadHeat,
    Void,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Tickets {
    pub tickets: Vec<Ticket>,
    /// Pass it as `before` for the next page. `null` at the end.
    pub next: Option<u64>,
}

impl From<sportsbook::Ticket> for Ticket {
    fn from(ticket: sportsbook::Ticket) -> Self {
        Self {
            lines: line_count(ticket.legs.len(), &ticket.sizes, ticket.each_way),
            ticket: ticket.ticket,
            account: ticket.account,
            reference: ticket.reference,
            status: ticket.status,
            legs: all(ticket.legs),
            unit: ticket.unit,
            sizes: ticket.sizes,
            each_way: ticket.each_way,
            stake: ticket.stake,
            max_return: ticket.max_return,
            paid: ticket.paid,
            placed: ticket.placed,
            settled: ticket.settled,
        }
    }
}

impl From<Ticket> for sportsbook::Ticket {
    fn from(json: Ticket) -> Self {
        let Ticket { ticket, account, reference, status, unit, sizes, each_way, stake, max_return, paid, .. } = json;
        let (legs, placed, settled) = (all(json.legs), json.placed, json.settled);
        Self {
            ticket,
            account,
            reference,
            status,
            legs,
            unit,
            sizes,
            each_way,
            stake,
            max_return,
            paid,
            placed,
            settled,
        }
    }
}

impl From<sportsbook::Leg> for TicketLeg {
    fn from(sportsbook::Leg { market, runner, price, each_way, deduction, win, place }: sportsbook::Leg) -> Self {
        let win = win.map(|result| LegOutcome::of(runner, result));
        let (each_way, place) = (each_way.map(Into::into), place.map(Into::into));
        Self { market, runner, price, each_way, deduction, win, place }
    }
}

impl From<TicketLeg> for sportsbook::Leg {
    fn from(TicketLeg { market, runner, price, each_way, deduction, win, place }: TicketLeg) -> Self {
        let (each_way, win, place) = (each_way.map(Into::into), win.map(Into::into), place.map(Into::into));
        Self { market, runner, price, each_way, deduction, win, place }
    }
}

impl LegOutcome {
    /// On a line, a denominator of 2 is no dead heat: half of the leg is decided, and the other half is returned.
    pub fn of(runner: RunnerId, result: LegResult) -> Self {
        let known = Self::from(result);
        let is_half_won = known.outcome == LegWord::DeadHeat && runner != runner.selection();
        if is_half_won { Self { outcome: LegWord::Won, ..known } } else { known }
    }
}

impl From<LegResult> for LegOutcome {
    fn from(result: LegResult) -> Self {
        let LegResult::Ran(WinFraction { numerator, denominator }) = result else {
            return Self { outcome: LegWord::Void, numerator: 1, denominator: 1 };
        };
        let outcome = match numerator {
            0 => LegWord::Lost,
            _ if numerator == denominator => LegWord::Won,
            _ => LegWord::DeadHeat,
        };
        Self { outcome, numerator, denominator }
    }
}

impl From<LegOutcome> for LegResult {
    fn from(LegOutcome { outcome, numerator, denominator }: LegOutcome) -> Self {
        if outcome == LegWord::Void { Self::Void } else { Self::Ran(WinFraction { numerator, denominator }) }
    }
}
