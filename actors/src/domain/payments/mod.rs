//! Deposits and withdrawals through a payment provider.
//!
//! A [`Payment`] lives in its account's cell. The cell never calls the provider: its leader takes the [`Step`] that the
//! payment's state asks for, and commits what the provider says as an [`Observation`]. The [`Facts`] of a payment only
//! grow, and where its money belongs follows from them alone. The order and the repeats of observations therefore
//! cannot matter, and no event ids are stored. The one exception is a [revision](PaymentCommand::Revise), which proves
//! that it is newer than the payment's state.
//!
//! | Kind | Statuses | Postings |
//! |---|---|---|
//! | Deposit | requested → open → captured or failed | provider → wallet, and back for refunds and disputes |
//! | Withdrawal | requested → sending → paid or failed; paid → returned | wallet → payout → provider |
//! | Withdrawal that staff pay | requested ⇄ sending → paid; requested → failed | wallet → payout → external |

mod by_staff;
mod commands;
mod facts;
mod instant;
mod limits;
mod lost;
mod lost_withdrawals;
mod payment;
mod postings;
mod state;
mod unplayed;
mod views;

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

pub use self::{
    facts::{DISPUTES_MAX, Dispute, Facts, Observation, is_plain_id},
    payment::{PaymentStatus, PaymentView, Step},
};
pub(crate) use self::{
    payment::{Holder, Payment},
    state::{Mark, Payments},
};
use crate::domain::{
    acts::Deed,
    customers,
    types::{AccountId, Actor, Flow, Minor, Provider, Reference, decimals::Currency},
};

/// An unpaid deposit is cancelled at the provider after this time.
pub(crate) const DEPOSIT_OPEN_MS: u64 = 3_600_000;
/// A payout is repeated only for this long, because a provider may forget its idempotency key after a day.
pub(crate) const REPEAT_MS: u64 = 12 * 3_600_000;
/// Unfinished payments per account.
pub const UNFINISHED_MAX: usize = 10;
/// Payments that an account may begin in 24 hours.
pub(crate) const PER_DAY_MAX: usize = 100;
/// Withdrawals per account that staff have yet to pay. The two limits above do not count them.
pub(crate) const UNPAID_BY_STAFF_MAX: usize = 1_000;
/// The provider's id of a withdrawal that staff pay. No provider's id has a space. A further [`Provider`] would make
/// the list of payments unreadable for older clients.
const BY_STAFF: &str = "by staff";

/// A payment's name at the provider, and its idempotency key there. The account leads to the cell, and the random part
/// keeps a restored exchange from using an id again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PaymentId {
    pub account: AccountId,
    pub random: u128,
}

impl fmt::Display for PaymentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:032x}", self.account, self.random)
    }
}

impl FromStr for PaymentId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let (account, random) = text.split_once('-')?;
            Some(Self { account: AccountId(account.parse().ok()?), random: u128::from_str_radix(random, 16).ok()? })
        };
        parse().filter(|id| id.to_string() == text).ok_or("a payment's id is an account, a dash and 32 hex digits")
    }
}

/// A payment's name in the API: `n * 1024 + cell`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PaymentNumber(pub u64);

impl fmt::Display for PaymentNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Orders the payments of all cells: the time of creation, and the number.
pub type PaymentKey = (Stamp, PaymentNumber);

/// The cluster's settings for new payments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    pub deposits: Provider,
    pub withdrawals: Option<Provider>,
    pub currency: Currency,
    /// A withdrawal awaits approval if it takes the account's withdrawals in 24 hours above this.
    pub approve_above: Minor,
    /// Whether customers keep the instant withdrawal, which no provider pays.
    pub instant_withdrawals: bool,
}

/// The cluster's settings for withdrawals that staff pay. See [`Terms`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StaffTerms {
    pub currency: Currency,
    pub approve_above: Minor,
}

/// How a new withdrawal differs from that of [`PaymentCommand::Begin`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handling {
    pub by_staff: bool,
    /// The customer asked for an instant withdrawal, so a retry is the same call as that.
    pub is_instant: bool,
    /// It awaits approval if it needs money that came through a provider and was never bet.
    pub approve_unplayed: bool,
}

/// What a person does with a withdrawal that staff pay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StaffStep {
    /// Comes before the money is sent, and succeeds for one caller and reference. If the account owes money, the
    /// withdrawal fails instead.
    Claim(Reference),
    /// Gives up the claim, because no money was sent.
    Release,
    MarkPaid,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PaymentCommand {
    /// Checks the account's limits and stores the payment. A withdrawal's money leaves the wallet at once.
    Begin(NewPayment),
    /// Approves or rejects a withdrawal that has not been sent. One that the provider has not acknowledged within
    /// [`REPEAT_MS`] can be rejected too.
    Review { account: AccountId, payment: PaymentNumber, approves: bool },
    /// Must be committed before the provider is asked to pay. If the account owes money, the withdrawal fails instead.
    Send(PaymentId),
    /// An observation that contradicts the payment opens a case and changes nothing else.
    Observe(PaymentId, Observation),
    /// Fails a deposit that the provider has not acknowledged, so the customer cannot have paid it.
    Abandon(PaymentId),
    /// Opens a case for a payment that the provider should know and does not. An open deposit also fails.
    Missing(PaymentId),
    /// As `Begin`, for a withdrawal.
    BeginWith(NewPayment, Handling),
    /// Sets a captured deposit's refunds and disputes to those observed, even if they are lower. The sender must read
    /// the payment first, then fetch the observation, and give the payment's `updated` as `read`. If the payment has
    /// changed since, nothing happens. After a revision, `Observe` no longer changes the refunds and disputes.
    Revise { id: PaymentId, seen: Observation, read: Stamp },
    /// Only the claim's holder, or the operator, may end a claim.
    ByStaff { account: AccountId, payment: PaymentNumber, actor: Actor, step: StaffStep },
    /// As `Observe`, but first stores the payment if a restore has lost it. A withdrawal's money leaves the wallet, as
    /// debt if need be. If the account is lost too, it is created and blocked, so that its number is not used again.
    Adopt(PaymentId, Observation),
}

impl PaymentCommand {
    pub fn account(&self) -> AccountId {
        match self {
            Self::Review { account, .. } | Self::ByStaff { account, .. } => *account,
            Self::Begin(NewPayment { id, .. })
            | Self::BeginWith(NewPayment { id, .. }, _)
            | Self::Revise { id, .. }
            | Self::Send(id)
            | Self::Observe(id, _)
            | Self::Adopt(id, _)
            | Self::Abandon(id)
            | Self::Missing(id) => id.account,
        }
    }
}

/// The account, flow, amount and reference identify the call. A retry carries another id, and perhaps other terms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPayment {
    pub id: PaymentId,
    pub flow: Flow,
    pub amount: Minor,
    pub reference: Reference,
    pub provider: Provider,
    pub currency: Currency,
    /// See [`Terms::approve_above`].
    pub approve_above: Minor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentQuery {
    /// `None` selects all accounts.
    pub account: Option<AccountId>,
    pub status: Option<PaymentStatus>,
    pub before: Option<PaymentKey>,
    pub limit: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum PaymentKind {
    Deposit,
    /// An instant withdrawal, without a provider.
    Withdrawal,
    Refund,
    Chargeback,
    /// A dispute was won, or replaced by a refund.
    ChargebackReversal,
    /// The money has left the wallet, and is still in the exchange.
    PayoutRequest,
    /// The provider or staff have paid.
    Payout,
    /// The money of a request is back in the wallet.
    PayoutFailure,
    /// The money of a payout is back in the wallet.
    PayoutReturn,
    /// A refund has failed, and its money is back in the wallet.
    RefundReversal,
}

impl PaymentCommand {
    /// `None` for what the provider causes.
    pub(crate) fn deed(&self) -> Option<Deed> {
        let deed = match self {
            Self::BeginWith(call, Handling { is_instant: true, .. }) => {
                Deed { amount: Some(call.amount), ..Deed::new("withdraw").under(&call.reference) }
            }
            Self::Begin(call) | Self::BeginWith(call, _) => {
                let action = if call.flow == Flow::Deposit { "begin_deposit" } else { "request_withdrawal" };
                Deed { amount: Some(call.amount), ..Deed::new(action).under(&call.reference) }
            }
            Self::Review { payment, approves, .. } => {
                let action = if *approves { "approve_withdrawal" } else { "reject_withdrawal" };
                Deed::new(action).with(format!("payment {payment}"))
            }
            Self::ByStaff { payment, step, .. } => {
                let action = match step {
                    StaffStep::Claim(_) => "claim_withdrawal",
                    StaffStep::Release => "release_withdrawal",
                    StaffStep::MarkPaid => "mark_withdrawal_paid",
                };
                Deed::new(action).with(format!("payment {payment}"))
            }
            Self::Send(_)
            | Self::Revise { .. }
            | Self::Observe(..)
            | Self::Adopt(..)
            | Self::Abandon(_)
            | Self::Missing(_) => return None,
        };
        Some(deed.for_account(self.account()))
    }
}

/// What the rules for payments need from their cell.
pub(crate) trait Host: customers::Host {
    fn record_payment(&mut self, account: AccountId, kind: PaymentKind, amount: Minor, reference: Reference);
}
