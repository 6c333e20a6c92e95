//! Endpoints for the public, and for the person behind an account.

use stakehold_actors::domain::types::{AccountId, Refusal::*};

use super::{
    CURSOR, Endpoint, NoBody, Special,
    description::{Code, get, post, put},
    errors::{APPROVAL, NOT_FOUND, OWN_LOGIN, SIGNED, UNAUTHORIZED, UNKNOWN_ACCOUNT},
};
use crate::protocol::json::{
    Empty,
    people::{AccountActivity, FindAccount, FoundAccount, PendingIdentities, Person, PersonalData, SetIdentity},
    site::{AskForRecovery, ConfirmRegistration, Letters, PublicMarkets, Register, Registered, Site},
};

const PUBLIC_FORM: &[Code] = &[
    UNAUTHORIZED,
    NOT_FOUND,
    (408, "BODY_TOO_SLOW"),
    (413, "BODY_TOO_LARGE"),
    (429, "TOO_MANY_REQUESTS"),
    (503, "UNAVAILABLE"),
    (504, "OUTCOME_UNKNOWN"),
];

endpoints!(
    pub const SITE: Endpoint<(), NoBody, Site> =
        get("/v1/site", "site", "Get the site's name, links and rules for registration")
            .public()
            .special(Special::Site(SiteRoute::Show));

    pub const MARKETS: Endpoint<(), NoBody, PublicMarkets> = get(
        "/v1/public/markets",
        "public_markets",
        "List the next 1,000 events with their best prices, from this node's cache",
    )
    .public()
    .query(&[
        ("text", "Up to 8 words, each part of the name of the market, its event, competition or venue."),
        ("sport", "Only this sport. 0 also selects the events without one."),
        ("competition", "Only this competition."),
        ("event", "All markets of this event, instead of the first of each."),
        ("in_play", "Only markets that are in play, or only those that are not."),
        CURSOR,
    ])
    .errors(&[NOT_FOUND, (429, "TOO_MANY_REQUESTS")])
    .special(Special::Site(SiteRoute::Markets));

    pub const REGISTER: Endpoint<(), Register, Empty> = post(
        "/v1/registrations",
        "register",
        "Mail a link that opens an account. The answer is the same for an address that has one",
    )
    .public()
    .status(202)
    .errors(PUBLIC_FORM)
    .special(Special::Site(SiteRoute::Register));

    pub const CONFIRM: Endpoint<(), ConfirmRegistration, Registered> =
        post("/v1/registrations/confirm", "confirm_registration", "Open the account of a registration")
            .public()
            .status(201)
            .errors(PUBLIC_FORM)
            .special(Special::Site(SiteRoute::Confirm));

    pub const RECOVER: Endpoint<(), AskForRecovery, Empty> = post(
        "/v1/login/recovery",
        "ask_for_recovery",
        "Mail a one-time code for a new password. The answer is the same for an unknown address",
    )
    .public()
    .status(202)
    .errors(PUBLIC_FORM)
    .special(Special::Site(SiteRoute::Recover));

    pub const WEBHOOK: Endpoint<(), Empty, Empty> = post(
        "/v1/identities/webhook",
        "identity_webhook",
        "Take a provider's signed notice that an identity check has changed",
    )
    .public()
    .errors(SIGNED)
    .special(Special::Site(SiteRoute::Webhook));

    pub const DEV_MAIL: Endpoint<(), NoBody, Letters> =
        get("/v1/dev/mail", "dev_mail", "List the last 100 mails of `stakehold dev`")
            .public()
            .errors(&[NOT_FOUND])
            .special(Special::Site(SiteRoute::DevMail));

    pub const PERSON: Endpoint<AccountId, NoBody, Person> = get(
        "/v1/accounts/{account}/identity",
        "identity",
        "Get what an account's holder gave at registration, and whether it is verified",
    )
    .refusals(&[UNKNOWN_ACCOUNT])
    .special(Special::Person(PersonRoute::Show));

    pub const ASK_FOR_CHECK: Endpoint<AccountId, Empty, Person> = post(
        "/v1/accounts/{account}/identity/check",
        "ask_for_check",
        "Ask for one's own identity to be checked, or go on with the check",
    )
    .refusals(&[OWN_LOGIN])
    .special(Special::Person(PersonRoute::AskForCheck));

    pub const SET_IDENTITY: Endpoint<AccountId, SetIdentity, Empty> = put(
        "/v1/accounts/{account}/identity",
        "set_identity",
        "Verify or reject an identity. An account that may no longer bet loses its unmatched orders",
    )
    .operator()
    .refusals(&[UNKNOWN_ACCOUNT, &[TooManyApprovals]])
    .errors(&[APPROVAL])
    .special(Special::Person(PersonRoute::SetIdentity));

    pub const PENDING: Endpoint<(), NoBody, PendingIdentities> =
        get("/v1/identities", "pending_identities", "List the pending identities")
            .operator()
            .special(Special::Person(PersonRoute::Pending));

    pub const FIND: Endpoint<(), FindAccount, FoundAccount> = post(
        "/v1/account-lookups",
        "find_account",
        "Find an account by its login's name or e-mail address. The name is in the body, which proxies do not log",
    )
    .operator()
    .special(Special::Person(PersonRoute::Find));

    pub const EXPORT: Endpoint<AccountId, NoBody, PersonalData> = get(
        "/v1/accounts/{account}/personal-data",
        "personal_data",
        "Export what the exchange keeps about an account's holder",
    )
    .refusals(&[UNKNOWN_ACCOUNT])
    .special(Special::Person(PersonRoute::Export));

    pub const ACTIVITY: Endpoint<AccountId, NoBody, AccountActivity> = get(
        "/v1/accounts/{account}/activity",
        "activity",
        "Page through the statement with the names of events, markets and runners",
    )
    .query(&[
        ("from", "Only lines from this time on."),
        ("to", "Only lines before this time."),
        ("before", "Only lines with a lower number. Pass the previous page's `next`."),
        ("limit", "Maximum size of the page, up to 200. Defaults to 100."),
    ])
    .refusals(&[UNKNOWN_ACCOUNT])
    .special(Special::Person(PersonRoute::Activity));
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SiteRoute {
    Show,
    Markets,
    Register,
    Confirm,
    Recover,
    Webhook,
    DevMail,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PersonRoute {
    Show,
    AskForCheck,
    SetIdentity,
    Pending,
    Export,
    Activity,
    Find,
}
