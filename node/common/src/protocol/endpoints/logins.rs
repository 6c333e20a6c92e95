//! Endpoints for a login's password, second factors, sessions, keys and profile.

use stakehold_actors::domain::types::{AccountId, StaffId};

use super::{
    Endpoint, NoBody, Special,
    description::{delete, get, post, put},
    errors::{FRESH, OWN_LOGIN, UNKNOWN_ACCOUNT},
};
use crate::protocol::json::{
    Empty,
    factors::{AddedFactor, BeginEnrolment, ConfirmEnrolment, Enrolment, LoginFactors, RecoveryCodes},
    logins::{AddKey, AddedKey, Login, LoginKeys, LoginSessions, Profile, SetPassword},
};

endpoints!(
    pub const SET_PASSWORD: Endpoint<AccountId, SetPassword, Empty> = put(
        "/v1/accounts/{account}/login",
        "set_password",
        "Set the user name and password, which ends all other sessions and any lock-out",
    )
    .refusals(&[OWN_LOGIN])
    .errors(&[FRESH])
    .special(Special::Login(LoginRoute::SetPassword));

    pub const SHOW: Endpoint<AccountId, NoBody, Login> =
        get("/v1/accounts/{account}/login", "login", "Get a login's user name, keys and state")
            .refusals(&[UNKNOWN_ACCOUNT])
            .special(Special::Login(LoginRoute::Show));

    pub const FACTORS: Endpoint<AccountId, NoBody, LoginFactors> =
        get("/v1/accounts/{account}/factors", "factors", "List the second factors")
            .refusals(&[UNKNOWN_ACCOUNT])
            .special(Special::Login(LoginRoute::Factors));

    pub const BEGIN_ENROLMENT: Endpoint<AccountId, BeginEnrolment, Enrolment> = post(
        "/v1/accounts/{account}/factors",
        "begin_enrolment",
        "Begin to add a second factor to the caller's own login",
    )
    .refusals(&[OWN_LOGIN])
    .errors(&[FRESH])
    .special(Special::Login(LoginRoute::BeginEnrolment));

    pub const CONFIRM_ENROLMENT: Endpoint<AccountId, ConfirmEnrolment, AddedFactor> = post(
        "/v1/accounts/{account}/factors/confirm",
        "confirm_enrolment",
        "Add that factor by using it once. The first factor ends all other sessions",
    )
    .status(201)
    // An attestation can carry a chain of certificates.
    .body_bytes_max(64 << 10)
    .refusals(&[OWN_LOGIN])
    .special(Special::Login(LoginRoute::ConfirmEnrolment));

    pub const REMOVE_FACTOR: Endpoint<(AccountId, u64), NoBody, Empty> = delete(
        "/v1/accounts/{account}/factors/{factor}",
        "remove_factor",
        "Remove a second factor from the caller's own login",
    )
    .refusals(&[OWN_LOGIN])
    .errors(&[FRESH])
    .special(Special::Login(LoginRoute::RemoveFactor));

    pub const RECOVERY_CODES: Endpoint<AccountId, Empty, RecoveryCodes> = post(
        "/v1/accounts/{account}/recovery-codes",
        "renew_recovery_codes",
        "Replace the caller's own recovery codes",
    )
    .status(201)
    .refusals(&[OWN_LOGIN])
    .errors(&[FRESH])
    .special(Special::Login(LoginRoute::RenewRecoveryCodes));

    pub const SESSIONS: Endpoint<AccountId, NoBody, LoginSessions> =
        get("/v1/accounts/{account}/sessions", "sessions", "List the open sessions")
            .refusals(&[UNKNOWN_ACCOUNT])
            .special(Special::Login(LoginRoute::Sessions));

    pub const END_SESSION: Endpoint<(AccountId, u64), NoBody, Empty> =
        delete("/v1/accounts/{account}/sessions/{session}", "end_session", "End a session")
            .refusals(&[OWN_LOGIN])
            .special(Special::Login(LoginRoute::EndSessions));

    pub const END_SESSIONS: Endpoint<AccountId, NoBody, Empty> =
        delete("/v1/accounts/{account}/sessions", "end_sessions", "End all sessions but the caller's")
            .refusals(&[OWN_LOGIN])
            .special(Special::Login(LoginRoute::EndSessions));

    pub const SET_PROFILE: Endpoint<AccountId, Profile, Empty> =
        put("/v1/accounts/{account}/profile", "set_profile", "Describe an account's holder")
            .operator()
            .refusals(&[UNKNOWN_ACCOUNT])
            .special(Special::Login(LoginRoute::SetProfile));

    pub const ADD_KEY: Endpoint<AccountId, AddKey, AddedKey> =
        post("/v1/accounts/{account}/keys", "add_key", "Add an API key, an application key or a client certificate")
            .status(201)
            .refusals(&[OWN_LOGIN])
            .errors(&[FRESH])
            .special(Special::Login(LoginRoute::AddKey));

    pub const KEYS: Endpoint<AccountId, NoBody, LoginKeys> =
        get("/v1/accounts/{account}/keys", "keys", "List the keys and certificates")
            .refusals(&[UNKNOWN_ACCOUNT])
            .special(Special::Login(LoginRoute::Keys));

    pub const REVOKE_KEY: Endpoint<(AccountId, u64), NoBody, Empty> =
        delete("/v1/accounts/{account}/keys/{key}", "revoke_key", "Revoke a key or a client certificate")
            .refusals(&[OWN_LOGIN])
            .special(Special::Login(LoginRoute::RevokeKey));

    pub const CONFIRM_KEY: Endpoint<(AccountId, u64), Empty, Empty> = post(
        "/v1/accounts/{account}/keys/{key}/confirm",
        "confirm_key",
        "Let an API key work again that a recovery of the password has suspended",
    )
    .refusals(&[OWN_LOGIN])
    .special(Special::Login(LoginRoute::ConfirmKey));

    pub const DISABLE: Endpoint<AccountId, NoBody, Empty> =
        delete("/v1/accounts/{account}/login", "disable_login", "Remove the password, factors, keys and sessions")
            .operator()
            .refusals(&[UNKNOWN_ACCOUNT])
            .special(Special::Login(LoginRoute::Disable));

    pub const STAFF_SET_PASSWORD: Endpoint<StaffId, SetPassword, Empty> =
        SET_PASSWORD.for_staff("/v1/staff/{staff}/login", "staff_set_password");

    pub const STAFF_SHOW: Endpoint<StaffId, NoBody, Login> = SHOW.for_staff("/v1/staff/{staff}/login", "staff_login");

    pub const STAFF_FACTORS: Endpoint<StaffId, NoBody, LoginFactors> =
        FACTORS.for_staff("/v1/staff/{staff}/factors", "staff_factors");

    pub const STAFF_BEGIN_ENROLMENT: Endpoint<StaffId, BeginEnrolment, Enrolment> =
        BEGIN_ENROLMENT.for_staff("/v1/staff/{staff}/factors", "staff_begin_enrolment");

    pub const STAFF_CONFIRM_ENROLMENT: Endpoint<StaffId, ConfirmEnrolment, AddedFactor> =
        CONFIRM_ENROLMENT.for_staff("/v1/staff/{staff}/factors/confirm", "staff_confirm_enrolment");

    pub const STAFF_REMOVE_FACTOR: Endpoint<(StaffId, u64), NoBody, Empty> =
        REMOVE_FACTOR.for_staff("/v1/staff/{staff}/factors/{factor}", "staff_remove_factor");

    pub const STAFF_RECOVERY_CODES: Endpoint<StaffId, Empty, RecoveryCodes> =
        RECOVERY_CODES.for_staff("/v1/staff/{staff}/recovery-codes", "staff_renew_recovery_codes");

    pub const STAFF_SESSIONS: Endpoint<StaffId, NoBody, LoginSessions> =
        SESSIONS.for_staff("/v1/staff/{staff}/sessions", "staff_sessions");

    pub const STAFF_END_SESSION: Endpoint<(StaffId, u64), NoBody, Empty> =
        END_SESSION.for_staff("/v1/staff/{staff}/sessions/{session}", "staff_end_session");

    pub const STAFF_END_SESSIONS: Endpoint<StaffId, NoBody, Empty> =
        END_SESSIONS.for_staff("/v1/staff/{staff}/sessions", "staff_end_sessions");
);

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
