//! Corrections, their previews and their debts as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    corrections,
    reads::corrections::Bets,
    reads::corrections::Hedge,
    sportsbook::VoidedTicket,
    types::{AccountId, EventId, MarketId, OrderId, Reference, RunnerId, TicketId},
    wallet::debts::Debt,
};
use utoipa::ToSchema;

use super::named;
use crate::protocol::bounds;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Correction {
    pub fix: Fix,
    /// Shown in the statements of the customers concerned. Up to 200 characters.
    pub note: Option<String>,
    #[schema(value_type = Option<String>)]
    pub reference: Option<Reference>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields, try_from = "Fields")]
pub enum Fix {
    /// Voids the matches that meet all given conditions. It needs `orders`, or `from` and `to`. Without `orders`, it
    /// also voids the legs of the tickets that were placed in the span.
    VoidBets {
        market: u64,
        /// Up to 1,000.
        #[serde(default)]
        orders: Vec<u64>,
        account: Option<u64>,
        /// The first and the last millisecond.
        #[schema(value_type = Option<named::Time>)]
        from: Option<u64>,
        #[schema(value_type = Option<named::Time>)]
        to: Option<u64>,
    },
    /// Voids the matches and the legs of tickets of a span, in all markets of the event that are not final.
    VoidSpan {
        event: u64,
        account: Option<u64>,
        /// The first and the last millisecond.
        #[schema(value_type = named::Time)]
        from: u64,
        #[schema(value_type = named::Time)]
        to: u64,
    },
    /// Replaces a removed runner's reduction factor, in thousandths of a percent.
    Factor { market: u64, runner: u64, factor: u32 },
    /// Removes a runner after the result.
    NonRunner { market: u64, runner: u64, factor: u32 },
    /// Voids a leg, counted from 0, or without one the whole ticket.
    VoidTicket { ticket: u64, leg: Option<u8> },
    /// Gives a leg another price, in hundredths.
    Reprice { ticket: u64, leg: u8, price: u32 },
    /// Writes off the debt that corrections in this market have left the account with.
    WriteOff { account: u64, market: u64 },
}

/// The fields of every kind of [`Fix`]. An error inside a tagged enum could not name its field.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Fields {
    #[serde(skip_serializing)]
    kind: Kind,
    market: Option<u64>,
    event: Option<u64>,
    orders: Option<Vec<u64>>,
    account: Option<u64>,
    #[serde(default, deserialize_with = "super::time::optional")]
    from: Option<u64>,
    #[serde(default, deserialize_with = "super::time::optional")]
    to: Option<u64>,
    runner: Option<u64>,
    factor: Option<u32>,
    ticket: Option<u64>,
    leg: Option<u8>,
    price: Option<u32>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    VoidBets,
    VoidSpan,
    Factor,
    NonRunner,
    VoidTicket,
    Reprice,
    WriteOff,
}

impl TryFrom<Fields> for Fix {
    type Error = String;

    fn try_from(mut given: Fields) -> Result<Self, String> {
        macro_rules! fix {
            ($kind:ident: $($needed:ident),*; $($optional:ident),*) => {
                Self::$kind {
                    $($needed: given.$needed.take().ok_or(concat!("missing field `", stringify!($needed), "`"))?,)*
                    $($optional: given.$optional.take(),)*
                }
            };
        }
        let fix = match given.kind {
            Kind::VoidBets => {
                given.orders.get_or_insert_default();
                fix!(VoidBets: market, orders; account, from, to)
            }
            Kind::VoidSpan => fix!(VoidSpan: event, from, to; account),
            Kind::Factor => fix!(Factor: market, runner, factor;),
            Kind::NonRunner => fix!(NonRunner: market, runner, factor;),
            Kind::VoidTicket => fix!(VoidTicket: ticket; leg),
            Kind::Reprice => fix!(Reprice: ticket, leg, price;),
            Kind::WriteOff => fix!(WriteOff: account, market;),
        };
        let left = serde_json::json!(given);
        match left.as_object().into_iter().flatten().find(|(_, value)| !value.is_null()) {
            Some((name, _)) => Err(format!("this `kind` has no field `{name}`")),
            None => Ok(fix),
        }
    }
}

impl Correction {
    /// `reference` is used if the body has none.
    ///
    /// # Errors
    /// A message that names the first field that is wrong.
    pub fn parse(self, reference: Reference) -> Result<corrections::Correction, String> {
        use corrections::Fix as To;
        // 0 is a common way to leave the start open.
        let span = |(from, to)| {
            bounds::time("from", Some(from).filter(|from| *from > 0))
                .and(bounds::time("to", Some(to)))
                .map(|()| (from, to))
        };
        let fix = match self.fix {
            Fix::VoidSpan { event, account, from, to } => {
                To::VoidSpan { event: EventId(event), account: account.map(AccountId), span: span((from, to))? }
            }
            Fix::VoidBets { from, to, .. } if from.is_some() != to.is_some() => {
                return Err("Give both `from` and `to`, or neither.".into());
            }
            Fix::VoidBets { market, orders, account, from, to } => {
                let orders = orders.into_iter().map(OrderId).collect();
                let bets = Bets { orders, account: account.map(AccountId), span: from.zip(to).map(span).transpose()? };
                To::VoidBets { market: MarketId(market), bets }
            }
            Fix::Factor { market, runner, factor } => {
                To::Factor { market: MarketId(market), runner: RunnerId(runner), factor }
            }
            Fix::NonRunner { market, runner, factor } => {
                To::NonRunner { market: MarketId(market), runner: RunnerId(runner), factor }
            }
            Fix::VoidTicket { ticket, leg } => To::VoidTicket { ticket: TicketId(ticket), leg },
            Fix::Reprice { ticket, leg, price } => To::Reprice { ticket: TicketId(ticket), leg, price },
            Fix::WriteOff { account, market } => To::WriteOff { account: AccountId(account), market: MarketId(market) },
        };
        let note = self.note.unwrap_or_default().trim().into();
        let correction = corrections::Correction { fix, note, reference: self.reference.unwrap_or(reference) };
        correction.validate().map_err(|invalid| invalid.to_string())?;
        Ok(correction)
    }
}

impl From<corrections::Correction> for Correction {
    fn from(corrections::Correction { fix, note, reference }: corrections::Correction) -> Self {
        use corrections::Fix as Of;
        let fix = match fix {
            Of::VoidBets { market, bets: Bets { orders, account, span } } => {
                let (orders, (from, to)) = (orders.iter().map(|order| order.0).collect(), span.unzip());
                Fix::VoidBets { market: market.0, orders, account: account.map(|account| account.0), from, to }
            }
            Of::VoidSpan { event, account, span: (from, to) } => {
                Fix::VoidSpan { event: event.0, account: account.map(|account| account.0), from, to }
            }
            Of::Factor { market, runner, factor } => Fix::Factor { market: market.0, runner: runner.0, factor },
            Of::NonRunner { market, runner, factor } => Fix::NonRunner { market: market.0, runner: runner.0, factor },
            Of::VoidTicket { ticket, leg } => Fix::VoidTicket { ticket: ticket.0, leg },
            Of::Reprice { ticket, leg, price } => Fix::Reprice { ticket: ticket.0, leg, price },
            Of::WriteOff { account, market } => Fix::WriteOff { account: account.0, market: market.0 },
        };
        Self { fix, note: Some(note).filter(|note| !note.is_empty()), reference: Some(reference) }
    }
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CorrectionPreview {
    /// The matches that become void or get another price, and their backers' stakes.
    pub matches: u64,
    pub stake: i64,
    /// Those who would owe first, then by the size of the change. At most 1,000.
    pub accounts: Vec<CorrectionImpact>,
    pub more_accounts: usize,
    /// The debt that it would create, over all accounts.
    pub would_owe: i64,
    /// What the house gains by rounding the slices of cross-matches, in its worst and in its best result.
    #[serde(default)]
    pub house_least: i64,
    #[serde(default)]
    pub house_most: i64,
    /// The tickets of a span that lose legs. At most 1,000. Their accounts' amounts include them.
    #[serde(default)]
    pub tickets: Vec<CorrectionTicket>,
    #[serde(default)]
    pub more_tickets: u64,
    /// The bets that would stand of those who would owe. At most 1,000.
    #[serde(default)]
    pub hedges: Vec<CorrectionHedge>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CorrectionTicket {
    pub ticket: u64,
    pub account: u64,
    pub stake: i64,
    /// The change of its least and of its greatest return, the lower one first.
    pub least: i64,
    pub most: i64,
}

impl From<VoidedTicket> for CorrectionTicket {
    fn from(VoidedTicket { ticket, stake, impact }: VoidedTicket) -> Self {
        Self { ticket: ticket.0, account: impact.account.0, stake: stake.0, least: impact.least.0, most: impact.most.0 }
    }
}

/// The other half of a hedge. Name its order too, and one correction voids both halves.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CorrectionHedge {
    pub account: u64,
    pub market: u64,
    pub order: u64,
    pub stake: i64,
    /// Up to 20 of the accounts that gain what this bet loses.
    pub counterparties: Vec<u64>,
}

impl From<Hedge> for CorrectionHedge {
    fn from(Hedge { account, market, order, stake, counterparties }: Hedge) -> Self {
        let counterparties = counterparties.into_iter().map(|other| other.0).collect();
        Self { account: account.0, market: market.0, order: order.0, stake: stake.0, counterparties }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CorrectionImpact {
    pub account: u64,
    /// The account's gain in the result that is worst for it, and in the best. Once the result is known, they are equal
    /// and after commission. A loss is negative.
    pub least: i64,
    pub most: i64,
    /// What its wallet must pay at once, and the part of that which it lacks.
    pub collected: i64,
    pub would_owe: i64,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Corrections {
    /// The latest 200.
    pub corrections: Vec<MadeCorrection>,
    /// The debts that hold gains: the largest 200 of each cell.
    pub debts: Vec<CorrectionDebt>,
    /// False if a cell did not answer.
    pub complete: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MadeCorrection {
    pub correction: u64,
    pub at: u64,
    pub fix: Fix,
    pub note: Option<String>,
}

impl From<corrections::Corrected> for MadeCorrection {
    fn from(made: corrections::Corrected) -> Self {
        let Correction { fix, note, .. } = made.correction.into();
        Self { correction: made.id.0, at: made.at, fix, note }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CorrectionDebt {
    pub account: u64,
    pub market: u64,
    pub since: u64,
    /// What is still owed.
    pub amount: i64,
}

impl From<Debt> for CorrectionDebt {
    fn from(debt: Debt) -> Self {
        Self { account: debt.account.0, market: debt.market.0, since: debt.since, amount: debt.left.0 }
    }
}
