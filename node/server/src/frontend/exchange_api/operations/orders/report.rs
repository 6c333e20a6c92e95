//! Execution reports, and the published error code of each refusal.

use stakehold_actors::{
    api::ApiError,
    domain::types::{Reference, Refusal},
};

use crate::frontend::{
    exchange_api::{fault::Fault, wire::MarketRef},
    service::CallError,
};

words! { Status { Success, Failure, ProcessedWithErrors, Timeout } }

words! {
    /// The error of a whole request.
    Cause {
        BetActionError, DuplicateBetids, DuplicateTransaction, ErrorInMatcher, InsufficientFunds, InvalidAccountState,
        InvalidMarketId, InvalidMarketVersion, LossLimitExceeded, MarketNotOpenForBetting, MarketSuspended,
        NoActionRequired, ProcessedWithErrors, ServiceUnavailable,
    }
}

words! {
    /// The error of one instruction.
    Flaw {
        BetTakenOrLapsed, ErrorInOrder, InsufficientFunds, InvalidBetId, InvalidBetSize, InvalidBidType,
        InvalidCustomerOrderRef, InvalidCustomerStrategyRef, InvalidMinFillSize, InvalidOdds, InvalidOrderType,
        InvalidPersistenceType, InvalidProfitRatio, InvalidRunner, LossLimitExceeded, MarketNotOpenForBspBetting,
        NoActionRequired, RelatedActionFailed, RunnerRemoved, TimeInForceConflict, UnexpectedMinFillSize,
    }
}

/// Why an instruction did not succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    Refused(Cause, Flaw),
    /// It may or may not have taken effect.
    Timeout,
}

impl From<Cause> for Failure {
    fn from(cause: Cause) -> Self {
        Self::Refused(cause, Flaw::ErrorInOrder)
    }
}

impl From<Flaw> for Failure {
    fn from(flaw: Flaw) -> Self {
        Self::Refused(Cause::BetActionError, flaw)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        use Refusal as R;
        match refusal {
            R::UnknownAccount => Cause::InvalidAccountState.into(),
            R::UnknownMarket => Cause::InvalidMarketId.into(),
            R::MarketNotOpen | R::MarketClosed | R::MarketFinal => Cause::MarketNotOpenForBetting.into(),
            R::MarketSuspended | R::Reconciling | R::CorrectionUnpaid => Cause::MarketSuspended.into(),
            R::ReferenceReused => Cause::DuplicateTransaction.into(),
            R::Busy | R::Expired | R::WrongState => Cause::ServiceUnavailable.into(),
            R::InsufficientFunds => Self::Refused(Cause::InsufficientFunds, Flaw::InsufficientFunds),
            R::AccountCap | R::MarketCap | R::EventCap | R::StakeLimit | R::LossLimit => {
                Self::Refused(Cause::LossLimitExceeded, Flaw::LossLimitExceeded)
            }
            R::UnknownOrder => Flaw::InvalidBetId.into(),
            R::OrderDone | R::MarketChanged | R::Cancelled | R::NotFilled => Flaw::BetTakenOrLapsed.into(),
            R::InvalidRunner => Flaw::InvalidRunner.into(),
            R::RunnerRemoved => Flaw::RunnerRemoved.into(),
            R::InvalidOdds | R::WouldMatch => Flaw::InvalidOdds.into(),
            R::InvalidSize | R::InvalidReduction | R::InvalidAmount => Flaw::InvalidBetSize.into(),
            R::InvalidMinFill => Flaw::InvalidMinFillSize.into(),
            R::InvalidProfitRatio => Flaw::InvalidProfitRatio.into(),
            R::Conflict | R::FillOrKillNotAllowed => Flaw::TimeInForceConflict.into(),
            R::PersistenceNotAllowed => Flaw::InvalidPersistenceType.into(),
            R::StartingPriceNotAvailable => Flaw::MarketNotOpenForBspBetting.into(),
            R::StartingPriceBinding => Flaw::InvalidBidType.into(),
            R::AccountBlocked | R::AccountClosed | R::Excluded | R::NotVerified => Cause::InvalidAccountState.into(),
            // This API has no cash-out.
            R::NothingToCashOut | R::ValueTooLow | R::ExposureWouldRise | R::CashOutTooLarge => {
                Cause::ErrorInMatcher.into()
            }
            // Only payments and the operator's requests get these.
            R::InvalidResult
            | R::InvalidDefinition
            | R::AccountExists
            | R::InvalidFactor
            | R::RemovalNotAllowed
            | R::UnknownEvent
            | R::InPlayNotAllowed
            | R::WithdrawalHeld
            | R::UnknownPayment
            | R::NoProvider
            | R::TooManyPayments
            | R::PaymentDecided
            | R::NotClaimant
            | R::NothingToCorrect
            | R::CorrectionTooLarge
            | R::CashOutPending
            | R::FinishingOrderRequired
            | R::MarketDecided
            | R::NoStartTime
            | R::MatchBegun
            | R::RelatedMarketChanged
            | R::ResultPending
            | R::NamedByRule
            | R::MatchMoved
            | R::HasOrders
            | R::ScoreConflict
            | R::NotAMatch
            | R::OtherTeams
            | R::EventTooLarge
            | R::DepositLimit
            | R::CoolingOff
            | R::NoPendingIncrease
            | R::ExclusionRunning
            | R::NotExcluded
            | R::UnknownCase
            | R::TooManyCases
            | R::NotOffered
            | R::PriceChanged
            | R::EachWayNotOffered
            | R::RelatedLegs
            | R::LiabilityLimit
            | R::ReturnLimit
            | R::StakeTooSmall
            | R::TooManyTickets
            | R::UnknownTicket
            | R::NoOddsFeed
            | R::InvalidPlaceMarket
            | R::ApprovalRejected
            | R::UnknownApproval
            | R::ApprovalDecided
            | R::OwnProposal
            | R::TooManyApprovals
            | R::UnknownStaff
            | R::StaffExists
            | R::TooManyStaff
            | R::TooFewAdmins
            | R::ApprovalPending
            | R::NotReconciled => Cause::ErrorInMatcher.into(),
        }
    }
}

pub type Outcomes<T> = Vec<Result<T, Failure>>;

pub fn all_failed<T: Clone>(failure: impl Into<Failure>, count: usize) -> Outcomes<T> {
    vec![Err(failure.into()); count]
}

impl Failure {
    /// An error of the session, the rate limit or the input is a fault instead, and has no report.
    pub fn of(error: CallError) -> Result<Self, Fault> {
        match error {
            CallError::Api(ApiError::Refused(refusal)) => Ok(refusal.into()),
            CallError::Api(ApiError::Unknown) => Ok(Self::Timeout),
            CallError::Api(ApiError::Busy { .. } | ApiError::Unavailable | ApiError::DiskFull { .. }) => {
                Ok(Cause::ServiceUnavailable.into())
            }
            error => Err(error.into()),
        }
    }
}

/// The `status` and `errorCode` of an instruction's report.
pub fn verdict<T>(outcome: &Result<T, Failure>) -> (Status, Option<Flaw>) {
    match outcome {
        Ok(_) => (Status::Success, None),
        Err(Failure::Refused(_, flaw)) => (Status::Failure, Some(*flaw)),
        Err(Failure::Timeout) => (Status::Timeout, None),
    }
}

object! {
    /// `Some(None)` is written as `null`.
    Report<R> { status: Status, instruction_reports: Vec<R> }
    optional { market_id: MarketRef, error_code: Option<Cause>, customer_ref: Option<Reference> }
}

impl<R> Report<R> {
    pub fn new<I, T>(
        market_id: Option<MarketRef>,
        customer_ref: Option<Reference>,
        instructions: Vec<I>,
        outcomes: Outcomes<T>,
        report: impl Fn(I, Result<T, Failure>) -> R,
    ) -> Self {
        let (status, cause) = match outcomes.iter().find_map(|outcome| outcome.as_ref().err()) {
            None => (Status::Success, None),
            Some(Failure::Timeout) => (Status::Timeout, None),
            Some(Failure::Refused(cause, _)) if outcomes.iter().all(Result::is_err) => (Status::Failure, Some(*cause)),
            Some(Failure::Refused(..)) => (Status::ProcessedWithErrors, Some(Cause::ProcessedWithErrors)),
        };
        let reports = instructions.into_iter().zip(outcomes).map(|(instruction, outcome)| report(instruction, outcome));
        let (error_code, customer_ref) = (cause.map(Some), customer_ref.map(Some));
        Self { status, instruction_reports: reports.collect(), market_id, error_code, customer_ref }
    }

    /// `betfair_parser` requires these two members in the report of an update.
    pub fn with_nulls(self) -> Self {
        Self { error_code: self.error_code.or(Some(None)), customer_ref: self.customer_ref.or(Some(None)), ..self }
    }
}
