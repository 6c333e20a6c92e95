//! What guards each [`Request`] besides its [`Access`](super::Access): roles, key scope, approval and the restore hold.
//!
//! The match has no default arm, so a new request inherits no right.

use super::{Request, payments::PaymentRequest, sportsbook::BookRequest};
use crate::domain::{
    customers::keys::Scope,
    payments::StaffStep,
    types::{
        Flow,
        Role::{Auditor, Odds, Payments, Risk, Support, Trader},
        Roles,
    },
};

/// The roles that may read customers' data.
pub const ACCOUNT_READERS: Roles = Roles::of(&[Payments, Support, Risk, Auditor]);

/// A part of a request's [`Spec`](super::Spec).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Guards {
    /// The staff who may send the request.
    pub staff: Roles,
    /// What an API key needs, if its account may send the request.
    pub scope: Scope,
    /// Whether the request is recorded as an act. The cell applies the four-eyes policy only to acts.
    pub is_act: bool,
    /// Whether a restored exchange refuses the request until it is resumed, because the exchange that was backed up
    /// may have moved the same money.
    pub is_held_after_restore: bool,
}

impl Guards {
    /// A customer's own instruction, which no member of staff may send.
    const TRADE: Self = Self { staff: Roles::NONE, scope: Scope::Trade, is_act: false, is_held_after_restore: false };

    const fn read(staff: Roles) -> Self {
        Self { staff, scope: Scope::Read, is_act: false, is_held_after_restore: false }
    }

    const fn act(staff: Roles) -> Self {
        Self { staff, scope: Scope::Trade, is_act: true, is_held_after_restore: false }
    }

    const fn payout(staff: Roles, scope: Scope) -> Self {
        Self { staff, scope, is_act: true, is_held_after_restore: true }
    }

    pub(super) fn of(request: &Request) -> Self {
        use Request as R;
        const TRADER: Roles = Roles::of(&[Trader]);
        const PAYMENTS: Roles = Roles::of(&[Payments]);
        const RISK: Roles = Roles::of(&[Risk]);

        match request {
            R::Status
            | R::ListMarkets
            | R::FindMarkets { .. }
            | R::Browse(_)
            | R::GetMarket { .. }
            | R::GetMarketState { .. }
            | R::GetEvent { .. }
            | R::ListEvents { .. }
            | R::Book { .. }
            | R::Depth { .. }
            | R::PriceHistory { .. }
            | R::Trades { .. }
            | R::GetDelayRules { .. }
            | R::GetMatch { .. }
            | R::StartingPrices { .. } => Self::read(Roles::ALL),

            R::GetAccount { .. }
            | R::ListAccounts { .. }
            | R::GetFunds { .. }
            | R::GetProtection { .. }
            | R::Statement { .. }
            | R::ListOrders { .. }
            | R::PageOrders { .. }
            | R::Position { .. }
            | R::ClearedMarkets { .. }
            | R::GetCleared { .. }
            | R::AwaitCredits { .. }
            | R::QuoteCashOut { .. }
            | R::Payment(PaymentRequest::Get { .. } | PaymentRequest::List(_)) => Self::read(ACCOUNT_READERS),
            R::GetOrder { .. } | R::MarketOrders { .. } => {
                Self::read(Roles::of(&[Trader, Payments, Support, Risk, Auditor]))
            }
            R::Audit => Self::read(Roles::of(&[Payments, Risk, Auditor])),

            R::Place { .. }
            | R::PlaceWith { .. }
            | R::PlaceBatch(_)
            | R::Replace { .. }
            | R::ReplaceWith { .. }
            | R::ReplaceAll { .. }
            | R::Amend(_)
            | R::SetPersistence { .. }
            | R::Cancel { .. }
            | R::CancelAll { .. }
            | R::CashOut(_)
            | R::Heartbeat { .. }
            | R::RenewHeartbeat { .. } => Self::TRADE,

            R::PutEvent { .. }
            | R::CreateMarket { .. }
            | R::CreateMarketWith { .. }
            | R::UpdateMarket { .. }
            | R::OpenMarket { .. }
            | R::SuspendMarket { .. }
            | R::TurnInPlay { .. }
            | R::Reconcile { .. }
            | R::SetDelayRules { .. }
            | R::RemoveRunner { .. } => Self::act(TRADER),
            R::Match(call) if call.may_pay() => Self::payout(TRADER, Scope::Trade),
            R::Match(_) => Self::act(TRADER),
            R::ConfirmedMatch(_) => Self::payout(Roles::NONE, Scope::Trade),
            R::Settle { .. } | R::Resettle { .. } | R::Finalise { .. } => Self::payout(TRADER, Scope::Trade),

            // The response holds the new account's token.
            R::CreateAccount { .. } => Self::act(Roles::NONE),
            R::SetAccountCap { .. } => Self::act(RISK),
            // The cell lets staff only tighten.
            R::Protect { .. } => Self::act(Roles::of(&[Support, Risk])),
            R::Payment(PaymentRequest::ByStaff { step: StaffStep::Claim(_), .. }) => {
                Self::payout(PAYMENTS, Scope::Withdraw)
            }
            R::Deposit { .. }
            | R::Payment(PaymentRequest::ByStaff { step: StaffStep::Release | StaffStep::MarkPaid, .. })
            | R::SetAccountDiscount { .. }
            | R::Payment(PaymentRequest::Begin { flow: Flow::Deposit, .. } | PaymentRequest::Review { .. }) => {
                Self::act(PAYMENTS)
            }
            R::Withdraw { .. } | R::Payment(PaymentRequest::Begin { flow: Flow::Withdrawal, .. }) => {
                Self::payout(PAYMENTS, Scope::Withdraw)
            }

            R::Sportsbook(request) => match **request {
                BookRequest::Odds { .. } | BookRequest::AllOdds { .. } => Self::read(Roles::ALL),
                BookRequest::Ticket { .. } | BookRequest::Tickets { .. } => Self::read(ACCOUNT_READERS),
                BookRequest::Offer { .. } | BookRequest::Withheld { .. } | BookRequest::House => {
                    Self::read(Roles::of(&[Trader, Risk, Auditor, Odds]))
                }
                BookRequest::Place(_) => Self::TRADE,
                // The market's leader asks a service key for `odds`.
                BookRequest::SetOdds { .. } | BookRequest::SetMatchOdds { .. } => Self::act(Roles::of(&[Trader, Odds])),
                BookRequest::SetOffer { .. } => Self::act(TRADER),
                BookRequest::SetTerms(_) => Self::act(RISK),
            },
        }
    }
}
