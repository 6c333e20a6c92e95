//! Endpoints for staff, service keys, the four-eyes policy, approvals, acts, and restrictions on accounts.

use stakehold_actors::domain::types::{AccountId, MarketId, Refusal::*, StaffId};

use super::{
    CURSOR, Endpoint, NoBody, Special,
    description::{delete, get, post, put},
    errors::{APPROVAL, FRESH, HELD, UNKNOWN_ACCOUNT, UNKNOWN_MARKET, UNKNOWN_STAFF},
};
use crate::protocol::json::{
    Empty,
    acts::{Acts, Approval, Approvals, ApproveAll, ApprovedAll},
    backup::{DismissLostWithdrawal, LostWithdrawals},
    logins::{ResetCode, ResetLogin, SetStanding},
    matches::WaitingMatches,
    results::PendingResults,
    staff::{
        AddServiceKey, AddStaff, AddedServiceKey, FeedHeartbeat, FeedHeartbeatReport, Policy, ServiceKeys, SetRoles,
        StaffList,
    },
};

const RESET_SUMMARY: &str =
    "Remove the password, factors, keys and sessions, and issue a code that sets a new password";

endpoints!(
    pub const RESET: Endpoint<AccountId, ResetLogin, ResetCode> =
        post("/v1/accounts/{account}/reset", "reset_login", RESET_SUMMARY)
            .operator()
            .status(201)
            .refusals(&[UNKNOWN_ACCOUNT, &[TooManyApprovals]])
            .errors(&[FRESH])
            .special(Special::Admin(AdminRoute::Reset));

    pub const STAFF_RESET: Endpoint<StaffId, Empty, ResetCode> =
        post("/v1/staff/{staff}/reset", "staff_reset_login", RESET_SUMMARY)
            .operator()
            .status(201)
            .refusals(&[UNKNOWN_STAFF, &[TooManyApprovals]])
            .errors(&[FRESH])
            .special(Special::Admin(AdminRoute::Reset));

    pub const SET_STANDING: Endpoint<AccountId, SetStanding, Empty> = put(
        "/v1/accounts/{account}/standing",
        "set_standing",
        "Block, close or reopen an account. The first two cancel its unmatched orders",
    )
    .operator()
    .refusals(&[UNKNOWN_ACCOUNT, &[TooManyApprovals]])
    .errors(&[APPROVAL])
    .special(Special::Admin(AdminRoute::SetStanding));

    pub const RELEASE_HOLD: Endpoint<AccountId, NoBody, Empty> = delete(
        "/v1/accounts/{account}/hold",
        "release_hold",
        "End the hold on withdrawals that follows a reset or a recovery code",
    )
    .operator()
    .refusals(&[UNKNOWN_ACCOUNT, &[TooManyApprovals]])
    .errors(&[APPROVAL])
    .special(Special::Admin(AdminRoute::ReleaseHold));

    pub const LOST_WITHDRAWALS: Endpoint<(), NoBody, LostWithdrawals> = get(
        "/v1/lost-withdrawals",
        "lost_withdrawals",
        "List the withdrawals that a restore has lost, which hold their accounts' withdrawals",
    )
    .operator()
    .special(Special::Admin(AdminRoute::LostWithdrawals));

    pub const DISMISS_LOST_WITHDRAWAL: Endpoint<AccountId, DismissLostWithdrawal, Empty> = post(
        "/v1/accounts/{account}/dismiss-lost-withdrawal",
        "dismiss_lost_withdrawal",
        "Say that a withdrawal which a restore has lost is not to be booked again",
    )
    .operator()
    .refusals(&[&[UnknownPayment, WrongState, TooManyApprovals]])
    .errors(&[APPROVAL])
    .special(Special::Admin(AdminRoute::DismissLostWithdrawal));

    pub const DISMISS_NEWS: Endpoint<MarketId, Empty, Empty> = post(
        "/v1/markets/{market}/dismiss",
        "dismiss_news",
        "Let a market open in spite of a non-runner or a result in a market with the same runners",
    )
    .operator()
    .refusals(&[UNKNOWN_MARKET, &[WrongState, TooManyApprovals]])
    .errors(&[APPROVAL])
    .special(Special::Admin(AdminRoute::DismissNews));

    pub const PENDING_RESULTS: Endpoint<(), NoBody, PendingResults> = get(
        "/v1/pending-results",
        "pending_results",
        "List the results that rest before they pay, and the markets that have ignored a corrected score",
    )
    .operator()
    .special(Special::Admin(AdminRoute::PendingResults));

    pub const WAITING_MATCHES: Endpoint<(), NoBody, WaitingMatches> = get(
        "/v1/waiting-matches",
        "waiting_matches",
        "List the matches that have moved, and those of the coming week that are not open",
    )
    .operator()
    .special(Special::Admin(AdminRoute::WaitingMatches));

    pub const CONFIRM_RESULT: Endpoint<MarketId, Empty, Empty> = post(
        "/v1/markets/{market}/confirm",
        "confirm_result",
        "Confirm another person's pending result, which pays it at once",
    )
    .operator()
    .refusals(&[UNKNOWN_MARKET, &[WrongState, OwnProposal, ApprovalPending]])
    .errors(&[HELD, FRESH])
    .special(Special::Admin(AdminRoute::ConfirmResult));

    pub const STAFF: Endpoint<(), NoBody, StaffList> =
        get("/v1/staff", "staff", "List the staff").operator().special(Special::Admin(AdminRoute::Staff));

    pub const ADD_STAFF: Endpoint<(), AddStaff, ResetCode> =
        post("/v1/staff", "add_staff", "Add a member of staff, and issue the code that sets their password")
            .operator()
            .status(201)
            .refusals(&[&[StaffExists, TooManyStaff, TooManyApprovals]])
            .errors(&[FRESH])
            .special(Special::Admin(AdminRoute::AddStaff));

    pub const SET_ROLES: Endpoint<StaffId, SetRoles, Empty> =
        put("/v1/staff/{staff}/roles", "set_roles", "Replace a person's roles")
            .operator()
            .refusals(&[UNKNOWN_STAFF, &[TooManyApprovals]])
            .errors(&[APPROVAL, FRESH])
            .special(Special::Admin(AdminRoute::SetRoles));

    pub const DISABLE_STAFF: Endpoint<StaffId, NoBody, Empty> =
        delete("/v1/staff/{staff}", "disable_staff", "Remove a person's roles and login")
            .operator()
            .refusals(&[UNKNOWN_STAFF, &[TooManyApprovals]])
            .errors(&[APPROVAL])
            .special(Special::Admin(AdminRoute::DisableStaff));

    pub const SERVICE_KEYS: Endpoint<(), NoBody, ServiceKeys> =
        get("/v1/service-keys", "service_keys", "List the service keys")
            .operator()
            .special(Special::Admin(AdminRoute::ServiceKeys));

    pub const ADD_SERVICE_KEY: Endpoint<(), AddServiceKey, AddedServiceKey> =
        post("/v1/service-keys", "add_service_key", "Make a key that gives a program staff roles")
            .operator()
            .status(201)
            .refusals(&[&[StaffExists, TooManyStaff, TooManyApprovals]])
            .errors(&[FRESH])
            .special(Special::Admin(AdminRoute::AddServiceKey));

    pub const REVOKE_SERVICE_KEY: Endpoint<u64, NoBody, Empty> =
        delete("/v1/service-keys/{key}", "revoke_service_key", "Revoke a service key, without waiting for approval")
            .operator()
            .refusals(&[UNKNOWN_STAFF])
            .special(Special::Admin(AdminRoute::RevokeServiceKey));

    pub const FEED_HEARTBEAT: Endpoint<(), FeedHeartbeat, FeedHeartbeatReport> = post(
        "/v1/feed-heartbeat",
        "feed_heartbeat",
        "Arm or renew a service key's heartbeat, whose expiry suspends its events in play",
    )
    .operator()
    .special(Special::Admin(AdminRoute::FeedHeartbeat));

    pub const POLICY: Endpoint<(), NoBody, Policy> =
        get("/v1/policy", "policy", "Get the four-eyes policy").operator().special(Special::Admin(AdminRoute::Policy));

    pub const SET_POLICY: Endpoint<(), Policy, Empty> = put("/v1/policy", "set_policy", "Set the four-eyes policy")
        .operator()
        .refusals(&[&[TooFewAdmins, TooManyApprovals]])
        .errors(&[APPROVAL, FRESH])
        .special(Special::Admin(AdminRoute::SetPolicy));

    pub const APPROVALS: Endpoint<(), NoBody, Approvals> =
        get("/v1/approvals", "approvals", "List the proposals that wait")
            .operator()
            .query(&[
                ("decided", "Also list each cell's last 256 decided ones."),
                ("limit", "Maximum number of proposals, up to 1000. Defaults to 100."),
            ])
            .special(Special::Admin(AdminRoute::Approvals));

    pub const APPROVE: Endpoint<u64, Empty, Approval> =
        post("/v1/approvals/{approval}/approve", "approve", "Approve another person's proposal, which runs it")
            .operator()
            .refusals(&[&[UnknownApproval, ApprovalDecided, OwnProposal]])
            .errors(&[FRESH])
            .special(Special::Admin(AdminRoute::Approve));

    pub const APPROVE_ALL: Endpoint<(), ApproveAll, ApprovedAll> =
        post("/v1/approvals/approve", "approve_all", "Approve several proposals of other people")
            .operator()
            .errors(&[FRESH])
            .special(Special::Admin(AdminRoute::ApproveAll));

    pub const REJECT: Endpoint<u64, Empty, Approval> =
        post("/v1/approvals/{approval}/reject", "reject", "Reject a proposal, or withdraw one's own")
            .operator()
            .refusals(&[&[UnknownApproval, ApprovalDecided]])
            .special(Special::Admin(AdminRoute::Reject));

    pub const ACTS: Endpoint<(), NoBody, Acts> =
        get("/v1/acts", "acts", "Page through each cell's last 1000 administrative acts")
            .operator()
            .query(&[
                ("staff", "Only acts by, decided by or about this member of staff."),
                ("account", "Only acts about this account."),
                ("market", "Only acts about this market."),
                CURSOR,
                ("limit", "Maximum size of the page, up to 1000. Defaults to 100."),
            ])
            .special(Special::Admin(AdminRoute::Acts));
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminRoute {
    Reset,
    SetStanding,
    ReleaseHold,
    Staff,
    AddStaff,
    SetRoles,
    DisableStaff,
    ServiceKeys,
    AddServiceKey,
    RevokeServiceKey,
    FeedHeartbeat,
    Policy,
    SetPolicy,
    Approvals,
    Approve,
    Reject,
    Acts,
    LostWithdrawals,
    DismissLostWithdrawal,
    DismissNews,
    ApproveAll,
    PendingResults,
    ConfirmResult,
    WaitingMatches,
}
