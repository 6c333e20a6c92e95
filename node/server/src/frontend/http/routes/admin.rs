//! Routes for staff, service keys, the four-eyes policy, approvals, acts, and restrictions on accounts.

use hyper::Method;

use super::{Act, CURSOR, Route, Special, route};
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

const fn admin(method: Method, path: &'static str, name: &'static str, summary: &'static str, to: AdminRoute) -> Route {
    route(method, path, name, summary, Act::Special(Special::Admin(to))).operator()
}

const RESET_SUMMARY: &str =
    "Remove the password, factors, keys and sessions, and issue a code that sets a new password";

pub(super) const RESET: Route =
    admin(Method::POST, "/v1/accounts/{account}/reset", "reset_login", RESET_SUMMARY, AdminRoute::Reset)
        .body::<ResetLogin>()
        .created::<ResetCode>();

pub(super) const STAFF_RESET: Route =
    admin(Method::POST, "/v1/staff/{staff}/reset", "staff_reset_login", RESET_SUMMARY, AdminRoute::Reset)
        .body::<Empty>()
        .created::<ResetCode>();

pub(super) const SET_STANDING: Route = admin(
    Method::PUT,
    "/v1/accounts/{account}/standing",
    "set_standing",
    "Block, close or reopen an account. The first two cancel its unmatched orders",
    AdminRoute::SetStanding,
)
.body::<SetStanding>();

pub(super) const RELEASE_HOLD: Route = admin(
    Method::DELETE,
    "/v1/accounts/{account}/hold",
    "release_hold",
    "End the hold on withdrawals that follows a reset or a recovery code",
    AdminRoute::ReleaseHold,
);

pub(super) const STAFF: Route =
    admin(Method::GET, "/v1/staff", "staff", "List the staff", AdminRoute::Staff).answer::<StaffList>();

pub(super) const ADD_STAFF: Route = admin(
    Method::POST,
    "/v1/staff",
    "add_staff",
    "Add a member of staff, and issue the code that sets their password",
    AdminRoute::AddStaff,
)
.body::<AddStaff>()
.created::<ResetCode>();

pub(super) const SET_ROLES: Route =
    admin(Method::PUT, "/v1/staff/{staff}/roles", "set_roles", "Replace a person's roles", AdminRoute::SetRoles)
        .body::<SetRoles>();

pub(super) const DISABLE_STAFF: Route = admin(
    Method::DELETE,
    "/v1/staff/{staff}",
    "disable_staff",
    "Remove a person's roles and login",
    AdminRoute::DisableStaff,
);

pub(super) const SERVICE_KEYS: Route =
    admin(Method::GET, "/v1/service-keys", "service_keys", "List the service keys", AdminRoute::ServiceKeys)
        .answer::<ServiceKeys>();

pub(super) const ADD_SERVICE_KEY: Route = admin(
    Method::POST,
    "/v1/service-keys",
    "add_service_key",
    "Make a key that gives a program staff roles",
    AdminRoute::AddServiceKey,
)
.body::<AddServiceKey>()
.created::<AddedServiceKey>();

pub(super) const REVOKE_SERVICE_KEY: Route = admin(
    Method::DELETE,
    "/v1/service-keys/{key}",
    "revoke_service_key",
    "Revoke a service key, without waiting for approval",
    AdminRoute::RevokeServiceKey,
);

pub(super) const FEED_HEARTBEAT: Route = admin(
    Method::POST,
    "/v1/feed-heartbeat",
    "feed_heartbeat",
    "Arm or renew a service key's heartbeat, whose expiry suspends its events in play",
    AdminRoute::FeedHeartbeat,
)
.body::<FeedHeartbeat>()
.answer::<FeedHeartbeatReport>();

pub(super) const POLICY: Route =
    admin(Method::GET, "/v1/policy", "policy", "Get the four-eyes policy", AdminRoute::Policy).answer::<Policy>();

pub(super) const SET_POLICY: Route =
    admin(Method::PUT, "/v1/policy", "set_policy", "Set the four-eyes policy", AdminRoute::SetPolicy).body::<Policy>();

pub(super) const APPROVALS: Route =
    admin(Method::GET, "/v1/approvals", "approvals", "List the proposals that wait", AdminRoute::Approvals)
        .query(&[
            ("decided", "Also list each cell's last 256 decided ones."),
            ("limit", "Maximum number of proposals, up to 1000. Defaults to 100."),
        ])
        .answer::<Approvals>();

pub(super) const APPROVE: Route = admin(
    Method::POST,
    "/v1/approvals/{approval}/approve",
    "approve",
    "Approve another person's proposal, which runs it",
    AdminRoute::Approve,
)
.body::<Empty>()
.answer::<Approval>();

pub(super) const REJECT: Route = admin(
    Method::POST,
    "/v1/approvals/{approval}/reject",
    "reject",
    "Reject a proposal, or withdraw one's own",
    AdminRoute::Reject,
)
.body::<Empty>()
.answer::<Approval>();

pub(super) const ACTS: Route =
    admin(Method::GET, "/v1/acts", "acts", "Page through each cell's last 1000 administrative acts", AdminRoute::Acts)
        .query(&[
            ("staff", "Only acts by, decided by or about this member of staff."),
            ("account", "Only acts about this account."),
            ("market", "Only acts about this market."),
            CURSOR,
            ("limit", "Maximum size of the page, up to 1000. Defaults to 100."),
        ])
        .answer::<Acts>();

pub(super) const LOST_WITHDRAWALS: Route = admin(
    Method::GET,
    "/v1/lost-withdrawals",
    "lost_withdrawals",
    "List the withdrawals that a restore has lost, which hold their accounts' withdrawals",
    AdminRoute::LostWithdrawals,
)
.answer::<LostWithdrawals>();

pub(super) const DISMISS_LOST_WITHDRAWAL: Route = admin(
    Method::POST,
    "/v1/accounts/{account}/dismiss-lost-withdrawal",
    "dismiss_lost_withdrawal",
    "Say that a withdrawal which a restore has lost is not to be booked again",
    AdminRoute::DismissLostWithdrawal,
)
.body::<DismissLostWithdrawal>();

pub(super) const DISMISS_NEWS: Route = admin(
    Method::POST,
    "/v1/markets/{market}/dismiss",
    "dismiss_news",
    "Let a market open in spite of a non-runner or a result in a market with the same runners",
    AdminRoute::DismissNews,
)
.body::<Empty>();

pub(super) const APPROVE_ALL: Route = admin(
    Method::POST,
    "/v1/approvals/approve",
    "approve_all",
    "Approve several proposals of other people",
    AdminRoute::ApproveAll,
)
.body::<ApproveAll>()
.answer::<ApprovedAll>();

pub(super) const PENDING_RESULTS: Route = admin(
    Method::GET,
    "/v1/pending-results",
    "pending_results",
    "List the results that rest before they pay, and the markets that have ignored a corrected score",
    AdminRoute::PendingResults,
)
.answer::<PendingResults>();

pub(super) const CONFIRM_RESULT: Route = admin(
    Method::POST,
    "/v1/markets/{market}/confirm",
    "confirm_result",
    "Confirm another person's pending result, which pays it at once",
    AdminRoute::ConfirmResult,
)
.body::<Empty>();

pub(super) const WAITING_MATCHES: Route = admin(
    Method::GET,
    "/v1/waiting-matches",
    "waiting_matches",
    "List the matches that have moved, and those of the coming week that are not open",
    AdminRoute::WaitingMatches,
)
.answer::<WaitingMatches>();
