//! Routes for the public, and for the person behind an account.

use hyper::Method;

use super::{Act, CURSOR, Route, Special, route};
use crate::protocol::json::{
    Empty,
    people::{AccountActivity, FindAccount, FoundAccount, PendingIdentities, Person, PersonalData, SetIdentity},
    site::{AskForRecovery, ConfirmRegistration, Letters, PublicMarkets, Register, Registered, Site},
};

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

const fn public(method: Method, path: &'static str, name: &'static str, summary: &'static str, to: SiteRoute) -> Route {
    route(method, path, name, summary, Act::Special(Special::Site(to))).public()
}

const fn person(
    method: Method,
    path: &'static str,
    name: &'static str,
    summary: &'static str,
    to: PersonRoute,
) -> Route {
    route(method, path, name, summary, Act::Special(Special::Person(to)))
}

pub(super) const SITE: Route =
    public(Method::GET, "/v1/site", "site", "Get the site's name, links and rules for registration", SiteRoute::Show)
        .answer::<Site>();

pub(super) const MARKETS: Route = public(
    Method::GET,
    "/v1/public/markets",
    "public_markets",
    "List the next 1,000 events with their best prices, from this node's cache",
    SiteRoute::Markets,
)
.query(&[
    ("text", "Up to 8 words, each part of the name of the market, its event, competition or venue."),
    ("sport", "Only this sport. 0 also selects the events without one."),
    ("competition", "Only this competition."),
    ("event", "All markets of this event, instead of the first of each."),
    ("in_play", "Only markets that are in play, or only those that are not."),
    CURSOR,
])
.answer::<PublicMarkets>();

pub(super) const REGISTER: Route = public(
    Method::POST,
    "/v1/registrations",
    "register",
    "Mail a link that opens an account. The answer is the same for an address that has one",
    SiteRoute::Register,
)
.body::<Register>()
.accepted();

pub(super) const CONFIRM: Route = public(
    Method::POST,
    "/v1/registrations/confirm",
    "confirm_registration",
    "Open the account of a registration",
    SiteRoute::Confirm,
)
.body::<ConfirmRegistration>()
.created::<Registered>();

pub(super) const RECOVER: Route = public(
    Method::POST,
    "/v1/login/recovery",
    "ask_for_recovery",
    "Mail a one-time code for a new password. The answer is the same for an unknown address",
    SiteRoute::Recover,
)
.body::<AskForRecovery>()
.accepted();

pub(super) const WEBHOOK: Route = public(
    Method::POST,
    "/v1/identities/webhook",
    "identity_webhook",
    "Take a provider's signed notice that an identity check has changed",
    SiteRoute::Webhook,
)
.body::<Empty>();

pub(super) const DEV_MAIL: Route =
    public(Method::GET, "/v1/dev/mail", "dev_mail", "List the last 100 mails of `stakehold dev`", SiteRoute::DevMail)
        .answer::<Letters>();

pub(super) const PERSON: Route = person(
    Method::GET,
    "/v1/accounts/{account}/identity",
    "identity",
    "Get what an account's holder gave at registration, and whether it is verified",
    PersonRoute::Show,
)
.answer::<Person>();

pub(super) const ASK_FOR_CHECK: Route = person(
    Method::POST,
    "/v1/accounts/{account}/identity/check",
    "ask_for_check",
    "Ask for one's own identity to be checked, or go on with the check",
    PersonRoute::AskForCheck,
)
.body::<Empty>()
.answer::<Person>();

pub(super) const SET_IDENTITY: Route = person(
    Method::PUT,
    "/v1/accounts/{account}/identity",
    "set_identity",
    "Verify or reject an identity. An account that may no longer bet loses its unmatched orders",
    PersonRoute::SetIdentity,
)
.operator()
.body::<SetIdentity>();

pub(super) const PENDING: Route =
    person(Method::GET, "/v1/identities", "pending_identities", "List the pending identities", PersonRoute::Pending)
        .operator()
        .answer::<PendingIdentities>();

pub(super) const FIND: Route = person(
    Method::POST,
    "/v1/account-lookups",
    "find_account",
    "Find an account by its login's name or e-mail address. The name is in the body, which proxies do not log",
    PersonRoute::Find,
)
.operator()
.body::<FindAccount>()
.answer::<FoundAccount>();

pub(super) const EXPORT: Route = person(
    Method::GET,
    "/v1/accounts/{account}/personal-data",
    "personal_data",
    "Export what the exchange keeps about an account's holder",
    PersonRoute::Export,
)
.answer::<PersonalData>();

pub(super) const ACTIVITY: Route = person(
    Method::GET,
    "/v1/accounts/{account}/activity",
    "activity",
    "Page through the statement with the names of events, markets and runners",
    PersonRoute::Activity,
)
.query(&[
    ("from", "Only lines from this time on."),
    ("to", "Only lines before this time."),
    ("before", "Only lines with a lower number. Pass the previous page's `next`."),
    ("limit", "Maximum size of the page, up to 200. Defaults to 100."),
])
.answer::<AccountActivity>();
