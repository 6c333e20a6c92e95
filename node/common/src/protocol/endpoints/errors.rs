//! The errors that an endpoint can return, for the OpenAPI document.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::types::Refusal::{self, *};

use super::{Access, Description, description::Code};
use crate::protocol::problem::Problem;

impl Description {
    /// The error codes by status.
    pub fn error_codes(&self) -> BTreeMap<u16, BTreeSet<String>> {
        // Any request can have an unknown query parameter, or meet the connection limit.
        let mut others = [&[(400, "INVALID"), (503, "BUSY")], self.errors].concat();
        if self.access != Access::Public {
            // Every endpoint is closed to some role or scope.
            others.extend(AUTHENTICATION.iter().chain(&[(403, "FORBIDDEN")]));
        }
        let mut codes: BTreeMap<u16, BTreeSet<String>> = BTreeMap::new();
        for problem in self.refusals.concat().into_iter().map(Problem::refused) {
            codes.entry(problem.status.as_u16()).or_default().insert(problem.code.into());
        }
        for (status, code) in others {
            codes.entry(status).or_default().insert(code.into());
        }
        codes
    }
}

pub(super) const DISK_FULL: Code = (507, "DISK_FULL");
pub(super) const HELD: Code = (503, "HELD");
pub(super) const UNAUTHORIZED: Code = (401, "UNAUTHORIZED");
pub(super) const NOT_FOUND: Code = (404, "NOT_FOUND");
pub(super) const APPROVAL: Code = (409, "APPROVAL_REQUIRED");
pub(super) const FRESH: Code = (403, "FRESH_LOGIN_REQUIRED");
/// What any request that authenticates can get.
pub(super) const AUTHENTICATION: &[Code] = &[
    UNAUTHORIZED,
    (408, "BODY_TOO_SLOW"),
    (413, "BODY_TOO_LARGE"),
    (429, "TOO_MANY_REQUESTS"),
    (503, "UNAVAILABLE"),
    (504, "OUTCOME_UNKNOWN"),
];
pub(super) const CHANGE_REFUSED: Code = (409, "CHANGE_REFUSED");
/// What can refuse both a new order and a replacement.
pub(super) const EXECUTION: &[Refusal] = &[
    CashOutPending,
    UnknownAccount,
    UnknownMarket,
    MarketNotOpen,
    MarketSuspended,
    MarketClosed,
    MarketChanged,
    MarketFinal,
    Cancelled,
    Expired,
    ReferenceReused,
    InvalidOdds,
    InvalidProfitRatio,
    WouldMatch,
    AccountCap,
    MarketCap,
    EventCap,
    InsufficientFunds,
    AccountBlocked,
    AccountClosed,
    StakeLimit,
    LossLimit,
    Excluded,
    NotVerified,
    CorrectionUnpaid,
];
pub(super) const OPENING: &[Refusal] = &[
    MarketClosed,
    Reconciling,
    WrongState,
    ApprovalPending,
    MarketDecided,
    NoStartTime,
    MatchBegun,
    MatchMoved,
    RelatedMarketChanged,
    ResultPending,
    TooManyApprovals,
];
pub(super) const NEW_ORDER: &[Refusal] =
    &[FillOrKillNotAllowed, InvalidRunner, RunnerRemoved, InvalidSize, InvalidMinFill, Conflict];
pub(super) const PERSISTING: &[Refusal] = &[PersistenceNotAllowed, StartingPriceNotAvailable, MarketCap];
pub(super) const UNKNOWN_MARKET: &[Refusal] = &[UnknownMarket];
pub(super) const UNKNOWN_ACCOUNT: &[Refusal] = &[UnknownAccount];
pub(super) const UNKNOWN_STAFF: &[Refusal] = &[UnknownStaff];
pub(super) const OWN_LOGIN: &[Refusal] = &[UnknownAccount, AccountBlocked, AccountClosed];
pub(super) const PROPOSAL: &[Refusal] = &[ApprovalRejected, TooManyApprovals];
pub(super) const WALLET_CHANGE: &[Refusal] = &[UnknownAccount, ReferenceReused, InvalidAmount];
pub(super) const SIGNED: &[Code] =
    &[UNAUTHORIZED, (408, "BODY_TOO_SLOW"), (413, "BODY_TOO_LARGE"), (503, "UNAVAILABLE")];
