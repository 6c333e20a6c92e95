//! Routes for a login's password, second factors, sessions, keys and profile.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::{
    Empty,
    factors::{AddedFactor, BeginEnrolment, ConfirmEnrolment, Enrolment, LoginFactors, RecoveryCodes},
    logins::{AddKey, AddedKey, Login, LoginKeys, LoginSessions, Profile, SetPassword},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginRoute {
    Show,
    SetPassword,
    Disable,
    SetProfile,
    AddKey,
    RevokeKey,
    ConfirmKey,
    Keys,
    Factors,
    BeginEnrolment,
    ConfirmEnrolment,
    RemoveFactor,
    RenewRecoveryCodes,
    Sessions,
    EndSessions,
}

const fn login(method: Method, path: &'static str, name: &'static str, summary: &'static str, to: LoginRoute) -> Route {
    route(method, path, name, summary, Act::Special(Special::Login(to)))
}

/// Defines a route under an account, and its twin under a member of staff.
macro_rules! twins {
    ($account:ident, $staff:ident, $method:ident $path:literal, $name:literal, $summary:literal, $to:ident $($rest:tt)*) => {
        pub(super) const $account: Route =
            login(Method::$method, concat!("/v1/accounts/{account}/", $path), $name, $summary, LoginRoute::$to)$($rest)*;
        pub(super) const $staff: Route =
            login(Method::$method, concat!("/v1/staff/{staff}/", $path), concat!("staff_", $name), $summary, LoginRoute::$to)
                .operator()$($rest)*;
    };
}

twins!(SHOW, STAFF_SHOW, GET "login", "login", "Get a login's user name, keys and state", Show.answer::<Login>());

twins!(
    SET_PASSWORD, STAFF_SET_PASSWORD, PUT "login", "set_password",
    "Set the user name and password, which ends all other sessions and any lock-out",
    SetPassword.body::<SetPassword>()
);

twins!(FACTORS, STAFF_FACTORS, GET "factors", "factors", "List the second factors", Factors.answer::<LoginFactors>());

twins!(
    BEGIN_ENROLMENT, STAFF_BEGIN_ENROLMENT, POST "factors", "begin_enrolment",
    "Begin to add a second factor to the caller's own login",
    BeginEnrolment.body::<BeginEnrolment>().answer::<Enrolment>()
);

twins!(
    CONFIRM_ENROLMENT, STAFF_CONFIRM_ENROLMENT, POST "factors/confirm", "confirm_enrolment",
    "Add that factor by using it once. The first factor ends all other sessions",
    ConfirmEnrolment.body::<ConfirmEnrolment>().created::<AddedFactor>()
);

twins!(
    REMOVE_FACTOR, STAFF_REMOVE_FACTOR, DELETE "factors/{factor}", "remove_factor",
    "Remove a second factor from the caller's own login",
    RemoveFactor
);

twins!(
    RECOVERY_CODES, STAFF_RECOVERY_CODES, POST "recovery-codes", "renew_recovery_codes",
    "Replace the caller's own recovery codes",
    RenewRecoveryCodes.body::<Empty>().created::<RecoveryCodes>()
);

twins!(SESSIONS, STAFF_SESSIONS, GET "sessions", "sessions", "List the open sessions", Sessions.answer::<LoginSessions>());

twins!(END_SESSION, STAFF_END_SESSION, DELETE "sessions/{session}", "end_session", "End a session", EndSessions);

twins!(END_SESSIONS, STAFF_END_SESSIONS, DELETE "sessions", "end_sessions", "End all sessions but the caller's", EndSessions);

pub(super) const DISABLE: Route = login(
    Method::DELETE,
    "/v1/accounts/{account}/login",
    "disable_login",
    "Remove the password, factors, keys and sessions",
    LoginRoute::Disable,
)
.operator();

pub(super) const SET_PROFILE: Route = login(
    Method::PUT,
    "/v1/accounts/{account}/profile",
    "set_profile",
    "Describe an account's holder",
    LoginRoute::SetProfile,
)
.operator()
.body::<Profile>();

pub(super) const KEYS: Route =
    login(Method::GET, "/v1/accounts/{account}/keys", "keys", "List the keys and certificates", LoginRoute::Keys)
        .answer::<LoginKeys>();

pub(super) const ADD_KEY: Route = login(
    Method::POST,
    "/v1/accounts/{account}/keys",
    "add_key",
    "Add an API key, an application key or a client certificate",
    LoginRoute::AddKey,
)
.body::<AddKey>()
.created::<AddedKey>();

pub(super) const REVOKE_KEY: Route = login(
    Method::DELETE,
    "/v1/accounts/{account}/keys/{key}",
    "revoke_key",
    "Revoke a key or a client certificate",
    LoginRoute::RevokeKey,
);

pub(super) const CONFIRM_KEY: Route = login(
    Method::POST,
    "/v1/accounts/{account}/keys/{key}/confirm",
    "confirm_key",
    "Let an API key work again that a recovery of the password has suspended",
    LoginRoute::ConfirmKey,
)
.body::<crate::protocol::json::Empty>();
