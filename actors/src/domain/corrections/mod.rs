//! Corrections of bets, tickets and reduction factors, and the debts that they create (`docs/operations/corrections.md`).
//!
//! A market that collects money for a correction holds what the other accounts gain by it. Each wallet's cell tells the
//! market what it has paid, which is all unless some became a `Debt`.

mod making;
mod previews;
mod strays;

use std::{collections::BTreeMap, fmt, sync::Arc};

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, Cells, ids::kind, machine::Stamp};

pub(crate) use self::{
    making::{check_correction, receive},
    previews::{aftermath, preview_correction, revocable_payouts, voided_tickets},
};
use crate::domain::{
    acts::Deed,
    lifecycle,
    reads::{
        corrections::{Bets, Hedge},
        fills::Fill,
    },
    rules::Rules,
    sportsbook::{LEGS_MAX, PRICES, SpanLegs},
    trading::settlement::WHOLE_FACTOR,
    types::{
        AccountId, EventId, MarketId, Minor, Reference, RunnerId, TicketId,
        decimals::Decimals,
        validation::{self, InvalidField},
    },
};

pub(crate) const NOTE_CHARS_MAX: usize = 200;
/// The orders that one correction can name, and the matches that it can void.
pub const ORDERS_MAX: usize = 1_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Correction {
    pub fix: Fix,
    /// What the customers concerned are told. May be empty.
    pub note: String,
    pub reference: Reference,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fix {
    VoidBets {
        market: MarketId,
        bets: Bets,
    },
    /// Replaces the reduction factor of a removed runner.
    Factor {
        market: MarketId,
        runner: RunnerId,
        factor: u32,
    },
    /// Removes a runner after the result.
    NonRunner {
        market: MarketId,
        runner: RunnerId,
        factor: u32,
    },
    /// Without a leg, all of them.
    VoidTicket {
        ticket: TicketId,
        leg: Option<u8>,
    },
    Reprice {
        ticket: TicketId,
        leg: u8,
        price: u32,
    },
    /// The house pays what is left of a `Debt`.
    WriteOff {
        account: AccountId,
        market: MarketId,
    },
    /// As `VoidBets` with a span, in every market of the event that is not final. From format 13 on.
    VoidSpan {
        event: EventId,
        account: Option<AccountId>,
        span: (Stamp, Stamp),
    },
}

impl Correction {
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        if !self.note.is_empty() {
            validation::line("note", &self.note, NOTE_CHARS_MAX)?;
        }
        let leg = |leg: u8| validation::within("leg", usize::from(leg), 0..=LEGS_MAX - 1);
        let times = |(from, to)| {
            validation::time("to", Some(to)).and(validation::require(from <= to, "to", "must not be before `from`"))
        };
        match self.fix {
            Fix::VoidBets { bets: Bets { ref orders, span, .. }, .. } => {
                validation::entries("orders", orders.len(), ORDERS_MAX)?;
                validation::require(
                    span.is_some() || !orders.is_empty(),
                    "orders",
                    "or `from` and `to` must be given",
                )?;
                span.into_iter().try_for_each(times)
            }
            Fix::VoidSpan { span, .. } => times(span),
            Fix::Factor { factor, .. } | Fix::NonRunner { factor, .. } => {
                validation::within("factor", factor, 0..=WHOLE_FACTOR - 1)
            }
            Fix::VoidTicket { leg: given, .. } => given.into_iter().try_for_each(leg),
            Fix::Reprice { leg: given, price, .. } => leg(given).and(validation::within("price", price, PRICES)),
            Fix::WriteOff { .. } => Ok(()),
        }
    }
}

impl Fix {
    /// The market whose bets it changes.
    pub fn market(&self) -> Option<MarketId> {
        match *self {
            Self::VoidBets { market, .. } | Self::Factor { market, .. } | Self::NonRunner { market, .. } => {
                Some(market)
            }
            Self::VoidTicket { .. } | Self::Reprice { .. } | Self::WriteOff { .. } | Self::VoidSpan { .. } => None,
        }
    }

    /// Whether a cell with these rules has it.
    pub(crate) fn is_allowed(&self, rules: &Rules) -> bool {
        if matches!(self, Self::VoidSpan { .. }) { rules.exact_corrections } else { rules.corrections }
    }

    pub fn ticket(&self) -> Option<TicketId> {
        if let Self::VoidTicket { ticket, .. } | Self::Reprice { ticket, .. } = *self { Some(ticket) } else { None }
    }

    /// `None` if the id is impossible in this cluster.
    pub fn cell(&self, cells: Cells) -> Option<CellId> {
        let cell = match *self {
            Self::VoidBets { market, .. } | Self::Factor { market, .. } | Self::NonRunner { market, .. } => {
                market.cell()
            }
            Self::VoidTicket { ticket, .. } | Self::Reprice { ticket, .. } => ticket.cell(),
            Self::WriteOff { account, .. } => Some(cells.cell_of(kind::ACCOUNT, account.0).0),
            Self::VoidSpan { event, .. } => Some(cells.cell_of(kind::EVENT, event.0).0),
        };
        cell.filter(|cell| *cell < cells.count()).map(CellId)
    }
}

/// `time * 1024 + cell`, so that any node can tell the cell, and a restore repeats no id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CorrectionId(pub u64);

impl CorrectionId {
    const STRIDE: u64 = 1024;
    const PREFIX: &str = "correction-";

    pub fn cell(self) -> CellId {
        CellId((self.0 % Self::STRIDE) as u16)
    }

    /// The reference of its line in a statement.
    pub(crate) fn reference(self) -> Option<Reference> {
        Reference::new(&format!("{}{self}", Self::PREFIX)).ok()
    }

    pub fn of_reference(reference: &Reference) -> Option<Self> {
        reference.as_str().strip_prefix(Self::PREFIX)?.parse().ok().map(Self)
    }
}

impl fmt::Display for CorrectionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A correction that has been made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Corrected {
    pub id: CorrectionId,
    pub at: Stamp,
    pub correction: Correction,
}

/// What a correction would do beyond its `Preview`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Aftermath {
    /// The house's gain from the rounding of slices, in its worst and in its best result.
    pub house: (Minor, Minor),
    pub legs: Option<SpanLegs>,
    pub hedges: Vec<Hedge>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CorrectionMessage {
    /// Market to wallets: these accounts get the correction's line in their statements.
    Notice { market: MarketId, correction: CorrectionId, accounts: Vec<AccountId> },
    /// Wallets to market: so much of these collections is paid or written off. From format 13 on, every collection gets
    /// such a line at once, even for nothing.
    Paid { market: MarketId, lines: Vec<(AccountId, Minor)> },
    /// Markets to the cells that have had legs there. It raises its receiver to format 13.
    VoidLegs { correction: CorrectionId, legs: SpanLegs },
}

/// The corrections that a cell has made.
#[derive(Clone, Debug, Default)]
pub struct Corrections {
    pub(crate) made: Arc<BTreeMap<CorrectionId, Corrected>>,
}

impl Corrections {
    fn add(&mut self, at: Stamp, cell: CellId, correction: Correction) -> CorrectionId {
        let next = self.made.last_key_value().map_or(0, |(last, _)| last.0 / CorrectionId::STRIDE + 1);
        let id = CorrectionId(at.min(validation::TIME_MAX).max(next) * CorrectionId::STRIDE + u64::from(cell.0));
        Arc::make_mut(&mut self.made).insert(id, Corrected { id, at, correction });
        id
    }
}

/// Orders a cell's payouts: its markets' accounts by their index, and then its tickets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PayoutKey {
    Market(MarketId, u32),
    Ticket(TicketId),
}

impl Correction {
    pub(crate) fn deed(&self) -> Deed {
        let Self { fix, note, reference } = self;
        let percent = |factor: u32| format!("{}.{:03} %", factor / 1_000, factor % 1_000);
        let (action, mut detail) = match *fix {
            Fix::VoidBets { bets: Bets { ref orders, account, span }, .. } => {
                let orders = match orders[..] {
                    [] => None,
                    [order] => Some(format!("order {order}")),
                    _ => Some(format!("{} orders", orders.len())),
                };
                let account = account.map(|account| format!("account {account}"));
                let span = span.map(|(from, to)| format!("matched from {from} to {to}"));
                ("void_bets", Vec::from_iter([orders, account, span].into_iter().flatten()).join(", "))
            }
            Fix::VoidSpan { event, account, span: (from, to) } => {
                let account = account.map(|account| format!(", account {account}")).unwrap_or_default();
                ("void_span", format!("event {event}{account}, bets and tickets from {from} to {to}"))
            }
            Fix::Factor { runner, factor, .. } => {
                ("correct_factor", format!("runner {runner}, factor {}", percent(factor)))
            }
            Fix::NonRunner { runner, factor, .. } => {
                ("late_non_runner", format!("runner {runner}, factor {}", percent(factor)))
            }
            Fix::VoidTicket { ticket, leg: None } => ("void_ticket", format!("ticket {ticket}")),
            Fix::VoidTicket { ticket, leg: Some(leg) } => {
                ("void_ticket", format!("ticket {ticket}, leg {}", u16::from(leg) + 1))
            }
            Fix::Reprice { ticket, leg, price } => (
                "reprice_leg",
                format!("ticket {ticket}, leg {}, price {}", u16::from(leg) + 1, Decimals::TWO.format(price)),
            ),
            Fix::WriteOff { account, market } => ("write_off", format!("account {account}, market {market}")),
        };
        if !note.is_empty() {
            detail += &format!("; customers are told: {note}");
        }
        Deed { market: fix.market(), ..Deed::new(action).under(reference).with(detail) }
    }
}

/// What corrections need from their cell.
pub(crate) trait Host: lifecycle::Host {
    /// Pays out the gains that the market holds, as far as these collections are paid.
    fn release_holds(&mut self, id: MarketId, paid: &[(AccountId, Minor)]);

    fn record_void(&mut self, fill: Fill, correction: CorrectionId);

    fn send_correction(&mut self, to: CellId, message: CorrectionMessage);
}
