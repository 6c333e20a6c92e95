//! The error codes that each operation can return, for the OpenAPI document.
//!
//! A new route needs a row in [`ROWS`] with its own errors. Those that follow from the route are [`implied`].

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::types::Refusal::{self, *};

use super::routes::{Access, Route};
use crate::protocol::problem::Problem;

/// The status and code of an error that is not a [`Refusal`].
type Code = (u16, &'static str);

const DISK_FULL: Code = (507, "DISK_FULL");
const HELD: Code = (503, "HELD");
const UNAUTHORIZED: Code = (401, "UNAUTHORIZED");
const NOT_FOUND: Code = (404, "NOT_FOUND");
const APPROVAL: Code = (409, "APPROVAL_REQUIRED");
const FRESH: Code = (403, "FRESH_LOGIN_REQUIRED");
/// What any request that authenticates can get.
const SIGN_IN: &[Code] = &[
    UNAUTHORIZED,
    (408, "BODY_TOO_SLOW"),
    (413, "BODY_TOO_LARGE"),
    (429, "TOO_MANY_REQUESTS"),
    (503, "UNAVAILABLE"),
    (504, "OUTCOME_UNKNOWN"),
];
const PUBLIC_FORM: &[Code] = &[
    UNAUTHORIZED,
    NOT_FOUND,
    (408, "BODY_TOO_SLOW"),
    (413, "BODY_TOO_LARGE"),
    (429, "TOO_MANY_REQUESTS"),
    (503, "UNAVAILABLE"),
    (504, "OUTCOME_UNKNOWN"),
];
const CHANGE_REFUSED: Code = (409, "CHANGE_REFUSED");
const NODE_CHANGE: &[Code] = &[(404, "UNKNOWN_NODE"), CHANGE_REFUSED];
const LOG_OFF: Code = (404, "LOG_OFF");
const LOG_READ: &[Code] = &[LOG_OFF, NOT_FOUND, (409, "LOG_RESTORED"), (503, "LOG_PENDING"), (503, "UNAVAILABLE")];
const CURSOR: &[Code] =
    &[(400, "INVALID_CURSOR"), (409, "CURSOR_MISMATCH"), (410, "CURSOR_TRIMMED"), (503, "NOT_UPGRADED")];

/// What can refuse both a new order and a replacement.
const EXECUTION: &[Refusal] = &[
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
const CORRECTION: &[Refusal] = &[
    UnknownEvent,
    EventTooLarge,
    UnknownMarket,
    MarketFinal,
    WrongState,
    Reconciling,
    InvalidRunner,
    RunnerRemoved,
    RemovalNotAllowed,
    InvalidResult,
    ReturnLimit,
    NothingToCorrect,
    CorrectionTooLarge,
];
const EVENT: &[Refusal] = &[UnknownEvent, EventTooLarge];
const OPENING: &[Refusal] = &[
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
const NEW_ORDER: &[Refusal] =
    &[FillOrKillNotAllowed, InvalidRunner, RunnerRemoved, InvalidSize, InvalidMinFill, Conflict];
const HEDGING: &[Refusal] = &[
    NothingToCashOut,
    NotFilled,
    InvalidSize,
    InvalidProfitRatio,
    ExposureWouldRise,
    CashOutTooLarge,
    MarketCap,
    EventCap,
];
const QUOTING: &[Refusal] =
    &[UnknownMarket, MarketNotOpen, MarketSuspended, MarketClosed, WrongState, AccountBlocked, AccountClosed, Excluded];
const TICKET: &[Refusal] = &[
    UnknownAccount,
    UnknownMarket,
    MarketNotOpen,
    MarketSuspended,
    MarketClosed,
    MarketChanged,
    InvalidRunner,
    RunnerRemoved,
    NotOffered,
    PriceChanged,
    EachWayNotOffered,
    RelatedLegs,
    LiabilityLimit,
    ReturnLimit,
    StakeTooSmall,
    TooManyTickets,
    Expired,
    ReferenceReused,
    InsufficientFunds,
    AccountCap,
    AccountBlocked,
    AccountClosed,
    StakeLimit,
    LossLimit,
    Excluded,
    NotVerified,
];
const PERSISTENCE: &[Refusal] = &[PersistenceNotAllowed, StartingPriceNotAvailable, MarketCap];
const RESTING_ORDER: &[Refusal] = &[UnknownMarket, UnknownOrder, MarketClosed, OrderDone, StartingPriceBinding];
const MARKET: &[Refusal] = &[UnknownMarket];
const SETTLEMENT: &[Refusal] = &[UnknownMarket, WrongState, ReferenceReused, ApprovalRejected, TooManyApprovals];
const REMOVAL: &[Refusal] = &[RemovalNotAllowed, InvalidRunner, RunnerRemoved, InvalidFactor, Reconciling];
const ACCOUNT: &[Refusal] = &[UnknownAccount];
const STAFF: &[Refusal] = &[UnknownStaff];
const OWN_LOGIN: &[Refusal] = &[UnknownAccount, AccountBlocked, AccountClosed];
const PROPOSAL: &[Refusal] = &[ApprovalRejected, TooManyApprovals];
const WALLET_CHANGE: &[Refusal] = &[UnknownAccount, ReferenceReused, InvalidAmount];
const NEW_PAYMENT: &[Refusal] = &[NoProvider, TooManyPayments];
const WEBHOOK: &[Code] = &[UNAUTHORIZED, (408, "BODY_TOO_SLOW"), (413, "BODY_TOO_LARGE"), (503, "UNAVAILABLE")];

/// An operation's name, its groups of refusals, and its other errors.
type Row = (&'static str, &'static [&'static [Refusal]], &'static [Code]);

/// Refusals that a batch reports inside a successful response are not errors of the operation.
const ROWS: &[Row] = &[
    ("place", &[EXECUTION, NEW_ORDER, PERSISTENCE, &[NotFilled]], &[DISK_FULL]),
    ("place_batch", &[EXECUTION, NEW_ORDER, PERSISTENCE], &[DISK_FULL]),
    ("cash_out", &[EXECUTION, HEDGING, &[ValueTooLow, FillOrKillNotAllowed]], &[DISK_FULL]),
    ("cash_out_quote", &[QUOTING, HEDGING], &[]),
    ("replace_orders", &[MARKET, &[MarketFinal, ReferenceReused]], &[DISK_FULL]),
    ("amend_orders", &[MARKET, &[MarketFinal, ReferenceReused]], &[]),
    ("replace", &[EXECUTION, RESTING_ORDER], &[DISK_FULL]),
    ("cancel", &[MARKET], &[]),
    ("cancel_order", &[RESTING_ORDER], &[]),
    ("persistence", &[RESTING_ORDER, PERSISTENCE], &[]),
    ("list_orders", &[ACCOUNT, MARKET], &[]),
    ("cancel_all", &[ACCOUNT, MARKET], &[]),
    ("heartbeat", &[ACCOUNT], &[]),
    ("book", &[MARKET], &[]),
    ("feed", &[MARKET], &[]),
    ("market", &[MARKET], &[]),
    ("markets", &[], &[]),
    ("create_market", &[&[InvalidDefinition, ReferenceReused]], &[]),
    ("open", &[MARKET, OPENING], &[APPROVAL]),
    ("match", &[EVENT], &[]),
    ("put_match", &[&[InvalidDefinition, OtherTeams, EventTooLarge]], &[]),
    ("score", &[EVENT, PROPOSAL, &[NotAMatch, MatchMoved, ScoreConflict, Busy, ReferenceReused]], &[HELD, APPROVAL]),
    ("open_event", &[EVENT, OPENING], &[APPROVAL]),
    ("suspend_event", &[EVENT], &[]),
    ("event_in_play", &[EVENT, &[TooManyApprovals]], &[APPROVAL]),
    ("postpone_event", &[EVENT, PROPOSAL, &[ReferenceReused]], &[APPROVAL]),
    ("abandon", &[EVENT, PROPOSAL, &[NotAMatch, MatchMoved, ScoreConflict, Busy, ReferenceReused]], &[HELD, APPROVAL]),
    ("set_teams", &[EVENT, PROPOSAL, &[NotAMatch, MarketClosed, HasOrders, ReferenceReused]], &[APPROVAL]),
    ("keep_match", &[EVENT, PROPOSAL, &[ReferenceReused]], &[APPROVAL]),
    ("set_commission", &[EVENT, MARKET, PROPOSAL, &[HasOrders, ReferenceReused]], &[APPROVAL]),
    ("waiting_matches", &[], &[]),
    ("pending_results", &[], &[]),
    ("confirm_result", &[MARKET, &[WrongState, OwnProposal, ApprovalPending]], &[HELD, FRESH]),
    ("void_event", &[EVENT, PROPOSAL, &[ReferenceReused]], &[HELD, APPROVAL]),
    ("suspend", &[MARKET, &[MarketNotOpen, MarketClosed]], &[]),
    (
        "in_play",
        &[
            MARKET,
            &[
                MarketNotOpen,
                MarketClosed,
                InvalidDefinition,
                InPlayNotAllowed,
                ApprovalPending,
                ResultPending,
                TooManyApprovals,
            ],
        ],
        &[APPROVAL],
    ),
    ("delay_rules", &[MARKET], &[]),
    ("set_delay_rules", &[MARKET, &[MarketClosed, WrongState, TooManyApprovals]], &[APPROVAL]),
    (
        "reconcile",
        &[MARKET, &[MarketNotOpen, MarketClosed, StartingPriceNotAvailable, ResultPending, TooManyApprovals]],
        &[APPROVAL],
    ),
    (
        "settle",
        &[SETTLEMENT, &[InvalidResult, FinishingOrderRequired, InvalidRunner, NotReconciled]],
        &[HELD, APPROVAL],
    ),
    ("resettle", &[SETTLEMENT, &[InvalidResult, FinishingOrderRequired, InvalidRunner]], &[HELD, APPROVAL]),
    ("void", &[SETTLEMENT], &[HELD, APPROVAL]),
    ("finalise", &[MARKET, &[WrongState, ApprovalPending, CorrectionUnpaid, TooManyApprovals]], &[HELD, APPROVAL]),
    ("remove_runner", &[MARKET, REMOVAL, PROPOSAL, &[MarketClosed, InvalidResult, ReferenceReused]], &[APPROVAL]),
    (
        "update_market",
        &[MARKET, &[MarketClosed, InvalidRunner, InvalidDefinition, NamedByRule, ReferenceReused], PROPOSAL],
        &[APPROVAL],
    ),
    ("browse_markets", &[], &[]),
    ("catalogue_events", &[], &[]),
    ("catalogue_event", &[&[UnknownEvent]], &[]),
    ("put_catalogue_event", &[PROPOSAL, &[ReferenceReused]], &[APPROVAL]),
    ("traded", &[MARKET], &[]),
    ("position", &[MARKET], &[]),
    ("prices", &[MARKET, &[InvalidRunner, MarketFinal]], &[]),
    ("trades", &[MARKET], &[]),
    ("starting_prices", &[MARKET], &[]),
    ("place_ticket", &[TICKET], &[DISK_FULL]),
    ("tickets", &[ACCOUNT], &[]),
    ("ticket", &[&[UnknownTicket]], &[]),
    ("odds", &[MARKET], &[]),
    ("all_odds", &[], &[]),
    ("set_odds", &[MARKET, &[MarketClosed, MarketChanged, InvalidRunner, NoOddsFeed, TooManyApprovals]], &[APPROVAL]),
    ("offer", &[MARKET], &[]),
    (
        "set_match_odds",
        &[MARKET, &[MarketClosed, MarketChanged, InvalidRunner, NoOddsFeed, TooManyApprovals]],
        &[APPROVAL],
    ),
    ("set_offer", &[MARKET, &[MarketClosed, InvalidRunner, InvalidPlaceMarket, TooManyApprovals]], &[APPROVAL]),
    ("end_offer", &[MARKET, &[MarketClosed]], &[]),
    ("withheld", &[MARKET], &[]),
    ("sportsbook", &[], &[]),
    ("set_sportsbook", &[&[TooManyApprovals]], &[APPROVAL]),
    ("order", &[&[UnknownOrder]], &[]),
    ("market_order", &[&[UnknownOrder]], &[]),
    ("market_orders", &[MARKET, &[MarketFinal]], &[]),
    ("cleared_markets", &[], &[]),
    ("cleared_market", &[MARKET], &[]),
    ("cleared_orders", &[MARKET], &[]),
    ("account", &[ACCOUNT], &[]),
    ("funds", &[ACCOUNT], &[]),
    ("accounts", &[], &[]),
    // Old formats limit a name in bytes, and refuse a longer one as an invalid definition.
    ("create_account", &[&[AccountExists, InvalidDefinition]], &[HELD]),
    ("issue_token", &[ACCOUNT], &[]),
    ("revoke_tokens", &[ACCOUNT], &[]),
    ("issue_operator_token", &[], &[]),
    ("revoke_operator_tokens", &[], &[]),
    ("log_in", &[], SIGN_IN),
    ("present_factor", &[], SIGN_IN),
    ("redeem_reset_code", &[], SIGN_IN),
    ("log_out", &[], &[]),
    ("me", &[], &[]),
    ("login", &[ACCOUNT], &[]),
    ("staff_login", &[STAFF], &[]),
    ("set_password", &[OWN_LOGIN], &[FRESH]),
    ("staff_set_password", &[STAFF], &[FRESH]),
    ("factors", &[ACCOUNT], &[]),
    ("staff_factors", &[STAFF], &[]),
    ("begin_enrolment", &[OWN_LOGIN], &[FRESH]),
    ("staff_begin_enrolment", &[STAFF], &[FRESH]),
    ("confirm_enrolment", &[OWN_LOGIN], &[]),
    ("staff_confirm_enrolment", &[STAFF], &[]),
    ("remove_factor", &[OWN_LOGIN], &[FRESH]),
    ("staff_remove_factor", &[STAFF], &[FRESH]),
    ("renew_recovery_codes", &[OWN_LOGIN], &[FRESH]),
    ("staff_renew_recovery_codes", &[STAFF], &[FRESH]),
    ("sessions", &[ACCOUNT], &[]),
    ("staff_sessions", &[STAFF], &[]),
    ("end_sessions", &[OWN_LOGIN], &[]),
    ("staff_end_sessions", &[STAFF], &[]),
    ("end_session", &[OWN_LOGIN], &[]),
    ("staff_end_session", &[STAFF], &[]),
    ("reset_login", &[ACCOUNT, &[TooManyApprovals]], &[FRESH]),
    ("staff_reset_login", &[STAFF, &[TooManyApprovals]], &[FRESH]),
    ("set_standing", &[ACCOUNT, &[TooManyApprovals]], &[APPROVAL]),
    ("release_hold", &[ACCOUNT, &[TooManyApprovals]], &[APPROVAL]),
    ("lost_withdrawals", &[], &[]),
    ("dismiss_lost_withdrawal", &[&[UnknownPayment, WrongState, TooManyApprovals]], &[APPROVAL]),
    ("dismiss_news", &[MARKET, &[WrongState, TooManyApprovals]], &[APPROVAL]),
    ("site", &[], &[]),
    ("public_markets", &[], &[NOT_FOUND, (429, "TOO_MANY_REQUESTS")]),
    ("register", &[], PUBLIC_FORM),
    ("confirm_registration", &[], PUBLIC_FORM),
    ("ask_for_recovery", &[], PUBLIC_FORM),
    ("identity_webhook", &[], WEBHOOK),
    ("dev_mail", &[], &[NOT_FOUND]),
    ("identity", &[ACCOUNT], &[]),
    ("ask_for_check", &[OWN_LOGIN], &[]),
    ("set_identity", &[ACCOUNT, &[TooManyApprovals]], &[APPROVAL]),
    ("find_account", &[], &[]),
    ("pending_identities", &[], &[]),
    ("personal_data", &[ACCOUNT], &[]),
    ("activity", &[ACCOUNT], &[]),
    ("staff", &[], &[]),
    ("add_staff", &[&[StaffExists, TooManyStaff, TooManyApprovals]], &[FRESH]),
    ("set_roles", &[STAFF, &[TooManyApprovals]], &[APPROVAL, FRESH]),
    ("disable_staff", &[STAFF, &[TooManyApprovals]], &[APPROVAL]),
    ("service_keys", &[], &[]),
    ("add_service_key", &[&[StaffExists, TooManyStaff, TooManyApprovals]], &[FRESH]),
    ("revoke_service_key", &[STAFF], &[]),
    ("feed_heartbeat", &[], &[]),
    ("policy", &[], &[]),
    ("set_policy", &[&[TooFewAdmins, TooManyApprovals]], &[APPROVAL, FRESH]),
    ("approvals", &[], &[]),
    ("approve", &[&[UnknownApproval, ApprovalDecided, OwnProposal]], &[FRESH]),
    ("approve_all", &[], &[FRESH]),
    ("reject", &[&[UnknownApproval, ApprovalDecided]], &[]),
    ("acts", &[], &[]),
    ("corrections", &[], &[]),
    ("preview_correction", &[CORRECTION], &[]),
    ("correct", &[CORRECTION, PROPOSAL, &[ReferenceReused]], &[HELD, APPROVAL]),
    ("cases", &[], &[]),
    ("case", &[&[UnknownCase]], &[]),
    ("open_case", &[ACCOUNT, MARKET, &[TooManyCases]], &[]),
    ("confirm_case", &[&[UnknownCase]], &[]),
    ("dismiss_case", &[&[UnknownCase, TooManyApprovals]], &[APPROVAL]),
    ("limits", &[ACCOUNT], &[]),
    ("set_limit", &[ACCOUNT], &[]),
    ("confirm_limits", &[ACCOUNT, &[CoolingOff, NoPendingIncrease]], &[]),
    ("time_out", &[ACCOUNT, &[TooManyApprovals]], &[APPROVAL]),
    ("exclude", &[ACCOUNT, &[TooManyApprovals]], &[APPROVAL]),
    ("request_return", &[ACCOUNT, &[NotExcluded, ExclusionRunning]], &[]),
    ("keys", &[ACCOUNT], &[]),
    ("disable_login", &[ACCOUNT], &[]),
    ("set_profile", &[ACCOUNT], &[]),
    ("add_key", &[OWN_LOGIN], &[FRESH]),
    ("revoke_key", &[OWN_LOGIN], &[]),
    ("confirm_key", &[OWN_LOGIN], &[]),
    ("deposit", &[WALLET_CHANGE, PROPOSAL, &[AccountClosed, DepositLimit, Excluded, NotVerified]], &[APPROVAL]),
    (
        "withdraw",
        &[WALLET_CHANGE, PROPOSAL, &[InsufficientFunds, AccountBlocked, NotVerified, WithdrawalHeld, TooManyPayments]],
        &[HELD, APPROVAL, FRESH],
    ),
    (
        "begin_deposit",
        &[WALLET_CHANGE, PROPOSAL, NEW_PAYMENT, &[AccountClosed, DepositLimit, Excluded, NotVerified]],
        &[APPROVAL],
    ),
    (
        "request_withdrawal",
        &[WALLET_CHANGE, PROPOSAL, NEW_PAYMENT, &[InsufficientFunds, AccountBlocked, NotVerified, WithdrawalHeld]],
        &[HELD, APPROVAL, FRESH],
    ),
    ("account_payments", &[ACCOUNT], &[]),
    ("payment", &[&[UnknownPayment]], &[]),
    ("approve_withdrawal", &[&[UnknownPayment, PaymentDecided, OwnProposal]], &[HELD, FRESH]),
    ("reject_withdrawal", &[&[UnknownPayment, PaymentDecided]], &[HELD]),
    (
        "claim_withdrawal",
        &[&[UnknownPayment, PaymentDecided, NotClaimant, AccountBlocked, NotVerified, WithdrawalHeld]],
        &[HELD],
    ),
    ("release_withdrawal", &[&[UnknownPayment, PaymentDecided, NotClaimant]], &[]),
    ("mark_withdrawal_paid", &[&[UnknownPayment, PaymentDecided, NotClaimant]], &[]),
    ("payments", &[], &[]),
    ("payment_providers", &[], &[]),
    ("currency", &[], &[]),
    ("reconcile_payments", &[&[NoProvider]], &[]),
    ("payment_reconciliation", &[], &[]),
    ("stripe_webhook", &[&[NoProvider]], WEBHOOK),
    ("generic_webhook", &[&[NoProvider]], WEBHOOK),
    ("set_cap", &[WALLET_CHANGE], &[]),
    ("set_discount", &[WALLET_CHANGE, PROPOSAL], &[APPROVAL]),
    ("statement", &[ACCOUNT], &[]),
    ("events", &[], CURSOR),
    ("stream", &[MARKET], CURSOR),
    ("issue_stream_ticket", &[], &[]),
    ("cluster", &[], &[]),
    ("cluster_stats", &[], &[]),
    ("audit", &[], &[]),
    ("cluster_nodes", &[], &[]),
    ("create_join_token", &[], NODE_CHANGE),
    ("revoke_join_tokens", &[], &[CHANGE_REFUSED]),
    ("drain_node", &[], NODE_CHANGE),
    ("undrain_node", &[], NODE_CHANGE),
    ("decommission_node", &[], NODE_CHANGE),
    ("update_node", &[], NODE_CHANGE),
    ("cluster_settings", &[], &[]),
    ("update_cluster_settings", &[], &[CHANGE_REFUSED]),
    ("rebalance_cluster", &[], &[CHANGE_REFUSED]),
    ("forecast", &[], &[]),
    ("add_calendar_entry", &[], &[]),
    ("remove_calendar_entry", &[], &[NOT_FOUND]),
    ("pull_backup", &[], &[]),
    ("report_backup", &[], &[]),
    ("forget_backup", &[], &[]),
    ("resume", &[], &[(409, "PAYMENTS_NOT_RECONCILED")]),
    ("receipt", &[&[UnknownOrder]], LOG_READ),
    ("ticket_receipt", &[&[UnknownTicket]], LOG_READ),
    ("log_status", &[], &[LOG_OFF, (503, "UNAVAILABLE")]),
    ("log_checkpoint", &[], LOG_READ),
    ("log_entries", &[], LOG_READ),
    ("log_tile", &[], LOG_READ),
    ("log_record", &[], LOG_READ),
    ("reopen_log", &[&[WrongState, TooManyApprovals]], &[LOG_OFF, NOT_FOUND, APPROVAL]),
    ("prepare_founding", &[], &[UNAUTHORIZED]),
    ("commit_founding", &[], &[UNAUTHORIZED, CHANGE_REFUSED]),
    ("dev_nodes", &[], &[NOT_FOUND]),
    ("dev_stop_node", &[], &[NOT_FOUND, (409, "QUORUM_NEEDED")]),
    ("dev_start_node", &[], &[NOT_FOUND, (409, "START_FAILED")]),
    ("livez", &[], &[]),
    ("readyz", &[], &[]),
    ("metrics", &[], &[]),
    ("leaders", &[], &[]),
    ("openapi", &[], &[]),
];

/// The route's error codes by status.
pub(super) fn of(route: &Route) -> BTreeMap<u16, BTreeSet<String>> {
    let (_, refusals, others) = ROWS.iter().find(|(name, ..)| *name == route.name).copied().unwrap_or_default();
    let mut codes: BTreeMap<u16, BTreeSet<String>> = BTreeMap::new();
    for problem in refusals.concat().into_iter().map(Problem::refused) {
        codes.entry(problem.status.as_u16()).or_default().insert(problem.code.into());
    }
    for &(status, code) in implied(route).iter().chain(others) {
        codes.entry(status).or_default().insert(code.into());
    }
    codes
}

/// The errors of parsing, authentication, limits and routing.
fn implied(route: &Route) -> Vec<Code> {
    // Any request can have an unknown query parameter, or meet the connection limit.
    let mut codes = vec![(400, "INVALID"), (503, "BUSY")];
    if route.access != Access::Public {
        // Every route is closed to some role or scope.
        codes.extend(SIGN_IN.iter().chain(&[(403, "FORBIDDEN")]));
    }
    codes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frontend::http::routes::ROUTES;

    #[test]
    fn every_route_has_exactly_one_row() {
        let rows: BTreeSet<&str> = ROWS.iter().map(|(name, ..)| *name).collect();
        let routes: BTreeSet<&str> = ROUTES.iter().map(|route| route.name).collect();
        assert_eq!(&rows ^ &routes, BTreeSet::new());
        assert_eq!(rows.len(), ROWS.len());
    }
}
