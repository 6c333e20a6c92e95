//! HTTP errors as status, code and message, and their mapping to and from [`ApiError`].

use std::borrow::Cow;

use hyper::StatusCode;
use stakehold_actors::{
    api::ApiError,
    domain::{
        ordering::{batch::BatchRefusal, starting_price::LIABILITY_MIN},
        trading::ladder::Tick,
        types::{ApprovalId, Reference, Refusal},
    },
};

use super::{
    events::EventsError,
    json::{ErrorBody, ErrorDetail},
};

/// The message of a 403 for a member of staff who has no second factor.
pub const NEEDS_FACTOR: &str = "Your roles need a second factor; add one with `stakehold ctl factors add`.";

/// An error response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub status: StatusCode,
    pub code: Cow<'static, str>,
    pub message: Cow<'static, str>,
    pub reference: Option<Reference>,
    pub retry_after_ms: Option<u64>,
    /// The `Allow` header of a 405.
    pub allow: Option<String>,
}

impl Problem {
    pub fn new(status: StatusCode, code: &'static str, message: impl Into<Cow<'static, str>>) -> Self {
        let (code, message) = (Cow::Borrowed(code), message.into());
        Self { status, code, message, reference: None, retry_after_ms: None, allow: None }
    }

    /// 400: the request is malformed.
    pub fn invalid(message: impl Into<Cow<'static, str>>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "INVALID", message)
    }

    pub fn unauthorized(message: &'static str) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "UNAUTHORIZED", message)
    }

    /// 503: the server is overloaded.
    pub fn busy(retry_after_ms: u64) -> Self {
        let message = format!("Too much is in flight; try again in {retry_after_ms} ms.");
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "BUSY", message).after(retry_after_ms)
    }

    /// 429: the account exceeded its rate limit.
    pub fn too_often(retry_after_ms: u64) -> Self {
        let message = format!("This account sends more requests than it may; try again in {retry_after_ms} ms.");
        Self::new(StatusCode::TOO_MANY_REQUESTS, "TOO_MANY_REQUESTS", message).after(retry_after_ms)
    }

    pub fn refused(refusal: Refusal) -> Self {
        let status = match refusal {
            Refusal::UnknownAccount
            | Refusal::UnknownMarket
            | Refusal::UnknownOrder
            | Refusal::UnknownPayment
            | Refusal::UnknownEvent
            | Refusal::UnknownApproval
            | Refusal::UnknownCase
            | Refusal::UnknownTicket
            | Refusal::UnknownStaff => StatusCode::NOT_FOUND,
            Refusal::MarketNotOpen
            | Refusal::MarketSuspended
            | Refusal::MarketClosed
            | Refusal::MarketChanged
            | Refusal::Cancelled
            | Refusal::Expired
            | Refusal::AccountExists
            | Refusal::ReferenceReused
            | Refusal::WrongState
            | Refusal::OrderDone
            | Refusal::RemovalNotAllowed
            | Refusal::InPlayNotAllowed
            | Refusal::PersistenceNotAllowed
            | Refusal::FillOrKillNotAllowed
            | Refusal::CashOutPending
            | Refusal::FinishingOrderRequired
            | Refusal::MarketDecided
            | Refusal::NoStartTime
            | Refusal::MatchBegun
            | Refusal::RelatedMarketChanged
            | Refusal::ResultPending
            | Refusal::NamedByRule
            | Refusal::MatchMoved
            | Refusal::HasOrders
            | Refusal::ScoreConflict
            | Refusal::NotAMatch
            | Refusal::OtherTeams
            | Refusal::EventTooLarge
            | Refusal::StartingPriceNotAvailable
            | Refusal::StartingPriceBinding
            | Refusal::Reconciling
            | Refusal::NotReconciled
            | Refusal::NothingToCashOut
            | Refusal::AccountBlocked
            | Refusal::AccountClosed
            | Refusal::WithdrawalHeld
            | Refusal::NoProvider
            | Refusal::TooManyPayments
            | Refusal::PaymentDecided
            | Refusal::NotClaimant
            | Refusal::Excluded
            | Refusal::NotVerified
            | Refusal::NothingToCorrect
            | Refusal::CorrectionTooLarge
            | Refusal::CorrectionUnpaid
            | Refusal::CoolingOff
            | Refusal::NoPendingIncrease
            | Refusal::ExclusionRunning
            | Refusal::NotExcluded
            | Refusal::TooManyCases
            | Refusal::NotOffered
            | Refusal::PriceChanged
            | Refusal::EachWayNotOffered
            | Refusal::TooManyTickets
            | Refusal::NoOddsFeed
            | Refusal::ApprovalRejected
            | Refusal::ApprovalDecided
            | Refusal::OwnProposal
            | Refusal::TooManyApprovals
            | Refusal::StaffExists
            | Refusal::TooManyStaff
            | Refusal::TooFewAdmins
            | Refusal::ApprovalPending
            | Refusal::MarketFinal => StatusCode::CONFLICT,
            Refusal::Busy => StatusCode::SERVICE_UNAVAILABLE,
            Refusal::InvalidRunner
            | Refusal::RunnerRemoved
            | Refusal::InvalidOdds
            | Refusal::InvalidSize
            | Refusal::InvalidMinFill
            | Refusal::InvalidFactor
            | Refusal::InvalidProfitRatio
            | Refusal::WouldMatch
            | Refusal::NotFilled
            | Refusal::ValueTooLow
            | Refusal::ExposureWouldRise
            | Refusal::CashOutTooLarge
            | Refusal::Conflict
            | Refusal::AccountCap
            | Refusal::MarketCap
            | Refusal::EventCap
            | Refusal::DepositLimit
            | Refusal::StakeLimit
            | Refusal::LossLimit
            | Refusal::RelatedLegs
            | Refusal::LiabilityLimit
            | Refusal::ReturnLimit
            | Refusal::StakeTooSmall
            | Refusal::InvalidPlaceMarket
            | Refusal::InsufficientFunds
            | Refusal::InvalidResult
            | Refusal::InvalidReduction
            | Refusal::InvalidAmount
            | Refusal::InvalidDefinition => StatusCode::UNPROCESSABLE_ENTITY,
        };
        let mut problem = Self::new(status, "", refusal.sentence());
        problem.code = code_of(refusal).into();
        if refusal == Refusal::Busy { problem.after(100) } else { problem }
    }

    /// A ticket's refusal, whose message counts the legs from 1.
    pub fn of_ticket(BatchRefusal { refusal, index }: BatchRefusal) -> Self {
        let mut problem = Self::refused(refusal);
        if refusal == Refusal::Expired {
            problem.message = "The ticket was not confirmed before its deadline, and costs nothing.".into();
        }
        if let Some(index) = index {
            problem.message = format!("Leg {}: {}", index + 1, problem.message).into();
        }
        problem
    }

    #[must_use]
    pub fn after(mut self, ms: u64) -> Self {
        self.retry_after_ms = Some(ms);
        self
    }

    #[must_use]
    pub fn with_reference(mut self, reference: Option<Reference>) -> Self {
        self.reference = reference;
        self
    }

    /// Replaces the advice to retry with the same reference where there is no reference.
    pub fn with_retry_advice(mut self, is_read: bool) -> Self {
        let message = match (&self.reference, &*self.code) {
            (None, "UNAVAILABLE") => "A cell that this needs has no leader; try again.",
            (None, "OUTCOME_UNKNOWN") if is_read => "The cluster did not answer in time; try again.",
            (None, "OUTCOME_UNKNOWN") => {
                "The outcome is unknown; check whether the call took effect before repeating it."
            }
            _ => return self,
        };
        self.message = message.into();
        self
    }

    /// Adds the nearest valid prices to an `INVALID_ODDS` message.
    #[must_use]
    pub fn with_price(mut self, price: Option<u32>) -> Self {
        if self.code == "INVALID_ODDS"
            && let Some(price) = price
        {
            self.message = format!("{} {}", self.message, steps_beside(price)).into();
        }
        self
    }

    /// The body for a batch or ticket that was refused for the order or leg at `index`.
    pub fn body_at(&self, index: Option<u16>, request_id: &str) -> ErrorBody {
        ErrorBody { error: ErrorDetail { index, ..self.body(request_id).error } }
    }

    pub fn body(&self, request_id: &str) -> ErrorBody {
        ErrorBody {
            error: ErrorDetail {
                code: self.code.clone().into_owned(),
                message: shortened(&self.message),
                request_id: request_id.into(),
                reference: self.reference.as_ref().map(|r| r.as_str().into()),
                retry_after_ms: self.retry_after_ms,
                index: None,
                approval: None,
            },
        }
    }
}

/// Elides the middle of a long message. Messages may quote client input, and error responses are not charged to the
/// budget for unread responses.
fn shortened(sentence: &str) -> String {
    const END_BYTES: usize = 256;
    if sentence.len() <= 2 * END_BYTES {
        return sentence.into();
    }
    let (from, to) = (sentence.floor_char_boundary(END_BYTES), sentence.ceil_char_boundary(sentence.len() - END_BYTES));
    format!("{}…{}", &sentence[..from], &sentence[to..])
}

/// A refusal's error code, which is its serialised name.
pub fn code_of(refusal: Refusal) -> String {
    match serde_json::to_value(refusal) {
        Ok(serde_json::Value::String(code)) => code,
        _ => "REFUSED".into(),
    }
}

/// A sentence that names the ladder's ticks on either side of `price`, given in hundredths.
pub fn steps_beside(price: u32) -> String {
    let odds = |tick: Tick| format!("{}.{:02}", tick.price() / 100, tick.price() % 100);
    match (Tick::all().rfind(|tick| tick.price() < price), Tick::all().find(|tick| tick.price() > price)) {
        (Some(below), Some(above)) => format!("Next to it are {} and {}.", odds(below), odds(above)),
        (None, _) => format!("The lowest is {}.", odds(Tick::LOWEST)),
        (_, None) => format!("The highest is {}.", odds(Tick::HIGHEST)),
    }
}

impl From<ApiError> for Problem {
    fn from(error: ApiError) -> Self {
        let message = error.to_string();
        match error {
            ApiError::Refused(refusal) => Self::refused(refusal),
            ApiError::Invalid(message) => Self::invalid(message),
            ApiError::Forbidden => Self::new(StatusCode::FORBIDDEN, "FORBIDDEN", message),
            ApiError::Busy { retry_after_ms } => Self::busy(retry_after_ms),
            ApiError::Unavailable => Self::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message).after(100),
            ApiError::Unknown => Self::new(StatusCode::GATEWAY_TIMEOUT, "OUTCOME_UNKNOWN", message).after(100),
            ApiError::DiskFull { retry_after_ms } => {
                Self::new(StatusCode::INSUFFICIENT_STORAGE, "DISK_FULL", message).after(retry_after_ms)
            }
            ApiError::Held => Self::new(StatusCode::SERVICE_UNAVAILABLE, "HELD", message),
            ApiError::ApprovalRequired { .. } => Self::new(StatusCode::CONFLICT, "APPROVAL_REQUIRED", message),
            ApiError::FreshLoginRequired => Self::new(StatusCode::FORBIDDEN, "FRESH_LOGIN_REQUIRED", message),
        }
    }
}

impl From<BatchRefusal> for Problem {
    fn from(BatchRefusal { refusal, .. }: BatchRefusal) -> Self {
        let mut problem = Self::refused(refusal);
        if refusal == Refusal::InvalidSize {
            let hint = format!(" A lay at the starting price needs a `liability` of at least {}.", LIABILITY_MIN.0);
            problem.message.to_mut().push_str(&hint);
        }
        problem
    }
}

impl From<EventsError> for Problem {
    fn from(error: EventsError) -> Self {
        let (status, code) = match error {
            EventsError::Api(error) => return error.into(),
            EventsError::InvalidCursor => (StatusCode::BAD_REQUEST, "INVALID_CURSOR"),
            EventsError::Trimmed { .. } => (StatusCode::GONE, "CURSOR_TRIMMED"),
            EventsError::ForeignCluster | EventsError::Mismatch(_) => (StatusCode::CONFLICT, "CURSOR_MISMATCH"),
            EventsError::NotUpgraded(_) => (StatusCode::SERVICE_UNAVAILABLE, "NOT_UPGRADED"),
        };
        Self::new(status, code, error.to_string())
    }
}

impl Problem {
    /// The inverse mapping, for clients. Returns `None` for errors that are specific to HTTP.
    pub(crate) fn api_error(status: u16, detail: &ErrorDetail) -> Option<ApiError> {
        let retry_after_ms = detail.retry_after_ms.unwrap_or(0);
        match (status, detail.code.as_str()) {
            (_, "INVALID") => Some(ApiError::Invalid(detail.message.clone())),
            (_, "FORBIDDEN") => Some(ApiError::Forbidden),
            (503, "BUSY") | (429, _) => Some(ApiError::Busy { retry_after_ms }),
            (503, "UNAVAILABLE") => Some(ApiError::Unavailable),
            (_, "OUTCOME_UNKNOWN") => Some(ApiError::Unknown),
            (_, "DISK_FULL") => Some(ApiError::DiskFull { retry_after_ms }),
            (_, "HELD") => Some(ApiError::Held),
            (_, "APPROVAL_REQUIRED") => Some(ApiError::ApprovalRequired { approval: ApprovalId(detail.approval?) }),
            (_, "FRESH_LOGIN_REQUIRED") => Some(ApiError::FreshLoginRequired),
            (_, code) => serde_json::from_value(code.into()).ok().map(ApiError::Refused),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_off_ladder_price_gets_the_nearest_ticks() {
        for (price, says) in [
            (351, "Next to it are 3.50 and 3.55."),
            (399, "Next to it are 3.95 and 4.00."),
            (100_001, "The highest is 1000.00."),
            (100, "The lowest is 1.01."),
        ] {
            assert_eq!(steps_beside(price), says, "{price}");
        }
    }
}
