//! The route table. It drives both the router and the OpenAPI document, so the two cannot diverge.
//!
//! Each submodule defines the routes of one resource, and [`ROUTES`] lists them. Most routes are a pure function from
//! [`Input`] to a [`Request`]. The others are named in [`Special`] and handled in [`special`](super::special).

mod accounts;
mod admin;
mod backup;
mod batches;
mod cases;
mod cash_out;
mod catalogue;
mod cleared;
mod cluster;
pub(super) mod corrections;
mod dev;
mod forecast;
mod founding;
pub(super) mod ledger_log;
mod logins;
mod market_data;
mod markets;
mod matches;
mod members;
mod node;
mod orders;
mod payments;
mod protection;
mod sign_in;
pub(super) mod site;
mod sportsbook;
mod streams;
mod tokens;

use hyper::Method;
use stakehold_actors::api::Request;
use utoipa::ToSchema;

pub use self::{
    admin::AdminRoute, backup::BackupRoute, cases::CaseRoute, ledger_log::LogRoute, logins::LoginRoute,
    members::MemberRoute, payments::PaymentRoute, sign_in::SignInRoute,
};
use super::{
    input::{Input, ME, STAFF_ME},
    openapi::Schemas,
};
use crate::protocol::{json::Empty, log::tree::TilePath, payments::signature, problem::Problem};

/// Registers a type's schema and returns a reference to it.
pub type Shape = fn(&mut Schemas) -> utoipa::openapi::Ref;

#[derive(Debug)]
pub struct Route {
    pub method: Method,
    /// Path template, with integer parameters in braces. A last `{tile}` takes the rest of the path: see [`TilePath`].
    pub path: &'static str,
    /// The OpenAPI `operationId`, and the `route` label in metrics.
    pub name: &'static str,
    pub summary: &'static str,
    pub access: Access,
    /// Name and description of each query parameter. The name determines its [type](super::query::Kind).
    pub query: &'static [(&'static str, &'static str)],
    /// Name and description of each route-specific request header. All are integers.
    pub headers: &'static [(&'static str, &'static str)],
    pub body: Option<Shape>,
    pub answer: Answer,
    pub act: Act,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// No token needed.
    Public,
    /// Any valid token. An account can access only its own data.
    Token,
    /// The operator, and staff as far as their roles allow.
    Operator,
}

#[derive(Clone, Copy, Debug)]
pub enum Answer {
    Json(u16, Shape),
    /// Server-sent events, with the schema of one event.
    Events(Shape),
    /// Media type.
    Text(&'static str),
}

#[derive(Clone, Copy, Debug)]
pub enum Act {
    Call(fn(&mut Input<'_>) -> Result<Request, Problem>),
    Special(Special),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Special {
    ListOrders,
    CreateAccount,
    IssueToken,
    IssueOperatorToken,
    RevokeTokens,
    Settle,
    Resettle,
    RemoveRunner,
    House,
    SetHouseTerms,
    TurnInPlay,
    Feed,
    Live,
    Ready,
    Metrics,
    Leaders,
    Settings,
    OpenApi,
    Events,
    Stream,
    IssueTicket,
    Stats,
    ListMarkets,
    Traded,
    MarketOrder,
    ClearedOrders,
    Status,
    DevNodes,
    StopNode,
    StartNode,
    Book,
    Login(LoginRoute),
    Members(MemberRoute),
    Forecast,
    AddCalendarEntry,
    RemoveCalendarEntry,
    Backup(BackupRoute),
    PrepareFounding,
    CommitFounding,
    SignIn(SignInRoute),
    Admin(AdminRoute),
    Cases(CaseRoute),
    Log(LogRoute),
    Payments(PaymentRoute),
    Audit,
    Site(site::SiteRoute),
    Person(site::PersonRoute),
    Corrections(corrections::CorrectionRoute),
}

/// Name and description of a query parameter.
type Parameter = (&'static str, &'static str);

const ACCOUNT: Parameter = ("account", "The account to act for. Required with the operator's token.");
const AFTER: Parameter = ("after", "Only greater ids. Pass the previous page's `next`.");
const CURSOR: Parameter = ("cursor", "The previous page's `next`.");
const ROWS_LIMIT: Parameter = ("limit", "Maximum size of the page, up to 200. Defaults to 100.");
const PAGE_LIMIT: Parameter = ("limit", "Maximum size of the page, up to 1000. Defaults to 100.");

fn shape<T: ToSchema>(schemas: &mut Schemas) -> utoipa::openapi::Ref {
    schemas.add::<T>()
}

const fn route(method: Method, path: &'static str, name: &'static str, summary: &'static str, act: Act) -> Route {
    let answer = Answer::Json(200, shape::<Empty>);
    Route { method, path, name, summary, access: Access::Token, query: &[], headers: &[], body: None, answer, act }
}

const fn call(
    method: Method,
    path: &'static str,
    name: &'static str,
    summary: &'static str,
    act: fn(&mut Input<'_>) -> Result<Request, Problem>,
) -> Route {
    route(method, path, name, summary, Act::Call(act))
}

impl Route {
    /// The largest body, unless the node's limit is lower.
    pub(in crate::frontend) fn body_bytes_max(&self) -> usize {
        let lists_orders = [orders::PLACE, orders::CANCEL, batches::PLACE, batches::REPLACE, batches::AMEND];
        match self.act {
            Act::Special(Special::Payments(PaymentRoute::Webhook(_))) => signature::BODY_BYTES_MAX,
            // An attestation can carry a chain of certificates.
            Act::Special(Special::Login(LoginRoute::ConfirmEnrolment)) => 64 << 10,
            _ if lists_orders.iter().any(|route| route.name == self.name) => 256 << 10,
            // Markets have up to a thousand runners. Staff who have shown only a password reach the login routes.
            _ if self.access == Access::Operator && !matches!(self.act, Act::Special(Special::Login(_))) => usize::MAX,
            _ => 16 << 10,
        }
    }

    const fn body<T: ToSchema>(mut self) -> Self {
        self.body = Some(shape::<T>);
        self
    }

    const fn answer<T: ToSchema>(mut self) -> Self {
        self.answer = Answer::Json(200, shape::<T>);
        self
    }

    const fn created<T: ToSchema>(mut self) -> Self {
        self.answer = Answer::Json(201, shape::<T>);
        self
    }

    /// The work goes on after the response.
    const fn accepted(mut self) -> Self {
        self.answer = Answer::Json(202, shape::<Empty>);
        self
    }

    const fn events<T: ToSchema>(mut self) -> Self {
        self.answer = Answer::Events(shape::<T>);
        self
    }

    const fn text(mut self, media: &'static str) -> Self {
        self.answer = Answer::Text(media);
        self
    }

    const fn operator(mut self) -> Self {
        self.access = Access::Operator;
        self
    }

    const fn public(mut self) -> Self {
        self.access = Access::Public;
        self
    }

    const fn query(mut self, query: &'static [(&'static str, &'static str)]) -> Self {
        self.query = query;
        self
    }

    const fn headers(mut self, headers: &'static [(&'static str, &'static str)]) -> Self {
        self.headers = headers;
        self
    }
}

/// All routes. Lookup is linear, so the busiest come first.
pub static ROUTES: &[Route] = &[
    orders::PLACE,
    orders::CANCEL,
    orders::CANCEL_ORDER,
    orders::REPLACE,
    orders::PERSISTENCE,
    orders::LIST_ORDERS,
    orders::CANCEL_ALL,
    orders::HEARTBEAT,
    batches::PLACE,
    batches::REPLACE,
    batches::AMEND,
    markets::BOOK,
    markets::FEED,
    markets::MARKET,
    catalogue::MARKETS,
    orders::ORDER,
    orders::MARKET_ORDER,
    orders::MARKET_ORDERS,
    market_data::TRADED,
    market_data::POSITION,
    market_data::PRICES,
    market_data::TRADES,
    market_data::STARTING_PRICES,
    cash_out::QUOTE,
    cash_out::CASH_OUT,
    sportsbook::PLACE,
    sportsbook::ODDS,
    sportsbook::SET_ODDS,
    sportsbook::SET_MATCH_ODDS,
    sportsbook::ALL_ODDS,
    sportsbook::TICKETS,
    sportsbook::TICKET,
    sportsbook::OFFER,
    sportsbook::SET_OFFER,
    sportsbook::END_OFFER,
    sportsbook::WITHHELD,
    sportsbook::HOUSE,
    sportsbook::SET_TERMS,
    catalogue::BROWSE,
    catalogue::EVENTS,
    catalogue::EVENT,
    catalogue::PUT_EVENT,
    catalogue::UPDATE_MARKET,
    markets::CREATE_MARKET,
    markets::OPEN,
    markets::SUSPEND,
    markets::IN_PLAY,
    markets::DELAY_RULES,
    markets::SET_DELAY_RULES,
    markets::RECONCILE,
    markets::SETTLE,
    markets::RESETTLE,
    markets::VOID,
    markets::FINALISE,
    markets::REMOVE_RUNNER,
    matches::SHOW,
    matches::PUT,
    matches::SCORE,
    matches::OPEN,
    matches::SUSPEND,
    matches::IN_PLAY,
    matches::POSTPONE,
    matches::VOID,
    matches::ABANDON,
    matches::TEAMS,
    matches::KEEP,
    matches::COMMISSION,
    accounts::ACCOUNT,
    accounts::FUNDS,
    accounts::ACCOUNTS,
    accounts::CREATE_ACCOUNT,
    tokens::ISSUE_TOKEN,
    tokens::REVOKE_TOKENS,
    tokens::ISSUE_OPERATOR_TOKEN,
    tokens::REVOKE_OPERATOR_TOKENS,
    sign_in::LOG_IN,
    sign_in::PRESENT_FACTOR,
    sign_in::REDEEM_CODE,
    sign_in::LOG_OUT,
    sign_in::ME,
    logins::SET_PASSWORD,
    logins::SHOW,
    logins::FACTORS,
    logins::BEGIN_ENROLMENT,
    logins::CONFIRM_ENROLMENT,
    logins::REMOVE_FACTOR,
    logins::RECOVERY_CODES,
    logins::SESSIONS,
    logins::END_SESSION,
    logins::END_SESSIONS,
    logins::SET_PROFILE,
    logins::ADD_KEY,
    logins::KEYS,
    logins::REVOKE_KEY,
    logins::CONFIRM_KEY,
    logins::DISABLE,
    logins::STAFF_SET_PASSWORD,
    logins::STAFF_SHOW,
    logins::STAFF_FACTORS,
    logins::STAFF_BEGIN_ENROLMENT,
    logins::STAFF_CONFIRM_ENROLMENT,
    logins::STAFF_REMOVE_FACTOR,
    logins::STAFF_RECOVERY_CODES,
    logins::STAFF_SESSIONS,
    logins::STAFF_END_SESSION,
    logins::STAFF_END_SESSIONS,
    admin::RESET,
    admin::STAFF_RESET,
    admin::SET_STANDING,
    admin::RELEASE_HOLD,
    admin::LOST_WITHDRAWALS,
    admin::DISMISS_LOST_WITHDRAWAL,
    admin::DISMISS_NEWS,
    admin::PENDING_RESULTS,
    admin::WAITING_MATCHES,
    admin::CONFIRM_RESULT,
    site::SITE,
    site::MARKETS,
    site::REGISTER,
    site::CONFIRM,
    site::RECOVER,
    site::WEBHOOK,
    site::DEV_MAIL,
    site::PERSON,
    site::ASK_FOR_CHECK,
    site::SET_IDENTITY,
    site::PENDING,
    site::FIND,
    site::EXPORT,
    site::ACTIVITY,
    admin::STAFF,
    admin::ADD_STAFF,
    admin::SET_ROLES,
    admin::DISABLE_STAFF,
    admin::SERVICE_KEYS,
    admin::ADD_SERVICE_KEY,
    admin::REVOKE_SERVICE_KEY,
    admin::FEED_HEARTBEAT,
    admin::POLICY,
    admin::SET_POLICY,
    admin::APPROVALS,
    admin::APPROVE,
    admin::APPROVE_ALL,
    admin::REJECT,
    admin::ACTS,
    cases::LIST,
    cases::SHOW,
    cases::OPEN,
    cases::CONFIRM,
    cases::DISMISS,
    corrections::LIST,
    corrections::PREVIEW,
    corrections::MAKE,
    protection::LIMITS,
    protection::SET_LIMIT,
    protection::CONFIRM_LIMITS,
    protection::TIME_OUT,
    protection::EXCLUDE,
    protection::REQUEST_RETURN,
    accounts::DEPOSIT,
    accounts::WITHDRAW,
    accounts::SET_CAP,
    accounts::SET_DISCOUNT,
    accounts::STATEMENT,
    payments::DEPOSIT,
    payments::WITHDRAW,
    payments::OF_ACCOUNT,
    payments::SHOW,
    payments::APPROVE,
    payments::REJECT,
    payments::CLAIM,
    payments::RELEASE,
    payments::MARK_PAID,
    payments::LIST,
    payments::PROVIDERS,
    payments::CURRENCY,
    payments::RECONCILE,
    payments::RECONCILIATION,
    payments::STRIPE_WEBHOOK,
    payments::GENERIC_WEBHOOK,
    cleared::MARKETS,
    cleared::MARKET,
    cleared::ORDERS,
    streams::EVENTS,
    streams::STREAM,
    streams::ISSUE_TICKET,
    cluster::CLUSTER,
    cluster::STATS,
    cluster::AUDIT,
    members::LIST,
    members::CREATE_TOKEN,
    members::REVOKE_TOKENS,
    members::DRAIN,
    members::UNDRAIN,
    members::DECOMMISSION,
    members::UPDATE,
    cluster::SETTINGS,
    members::CONFIGURE,
    members::REBALANCE,
    forecast::SHOW,
    forecast::ADD_ENTRY,
    forecast::REMOVE_ENTRY,
    backup::PULL,
    backup::REPORT,
    backup::FORGET,
    backup::RESUME,
    ledger_log::RECEIPT,
    ledger_log::TICKET_RECEIPT,
    ledger_log::STATUS,
    ledger_log::CHECKPOINT,
    ledger_log::ENTRIES,
    ledger_log::TILE,
    ledger_log::RECORD,
    ledger_log::REOPEN,
    founding::PREPARE,
    founding::COMMIT,
    node::LIVEZ,
    node::READYZ,
    node::METRICS,
    node::LEADERS,
    node::OPENAPI,
    dev::NODES,
    dev::STOP,
    dev::START,
];

/// The result of a route lookup.
#[derive(Debug)]
pub enum Found {
    /// The route's index in [`ROUTES`], and the path parameters.
    Route(usize, Vec<(&'static str, u64)>),
    /// The path exists, with these methods.
    OtherMethods(Vec<&'static Method>),
    /// Name and text of a path parameter that is not a number.
    NotANumber(&'static str, String),
    Nothing,
}

/// `HEAD` finds the route of `GET`, and a trailing slash is ignored.
pub fn find(method: &Method, path: &str) -> Found {
    let method = if method == Method::HEAD { &Method::GET } else { method };
    let path = path.strip_suffix('/').unwrap_or(path);
    let mut methods = Vec::new();
    let mut not_a_number = None;
    for (at, route) in ROUTES.iter().enumerate() {
        match matches(route.path, path) {
            Match::Yes(values) if route.method == *method => return Found::Route(at, values),
            Match::Yes(_) => methods.push(&route.method),
            Match::NotANumber(name, text) => not_a_number = Some((name, text)),
            Match::No => {}
        }
    }
    match (methods.is_empty(), not_a_number) {
        (false, _) => Found::OtherMethods(methods),
        (true, Some((name, text))) => Found::NotANumber(name, text),
        (true, None) => Found::Nothing,
    }
}

enum Match {
    Yes(Vec<(&'static str, u64)>),
    NotANumber(&'static str, String),
    No,
}

fn matches(template: &'static str, path: &str) -> Match {
    // The last two bytes rule out most routes without splitting the path.
    if !template.ends_with('}') && template.as_bytes().last_chunk::<2>() != path.as_bytes().last_chunk() {
        return Match::No;
    }
    let (mut wanted, mut given) = (template.split('/'), path.split('/'));
    let mut values = Vec::new();
    let mut not_a_number = None;
    loop {
        match (wanted.next(), given.next()) {
            (None, None) => break,
            (Some("{tile}"), Some(first)) => {
                let rest = Vec::from_iter([first].into_iter().chain(given)).join("/");
                let Some(TilePath { number, width }) = TilePath::parse(&rest) else { return Match::No };
                values.extend([("tile", number), ("width", width)]);
                break;
            }
            (Some(wanted), Some(given)) => match wanted.strip_prefix('{').and_then(|w| w.strip_suffix('}')) {
                Some(name) => match given.parse() {
                    Ok(value) => values.push((name, value)),
                    Err(_) if name == "account" && given.eq_ignore_ascii_case(ME) => values.push((ME, 0)),
                    Err(_) if name == "staff" && given.eq_ignore_ascii_case(ME) => values.push((STAFF_ME, 0)),
                    Err(_) => not_a_number = Some((name, given)),
                },
                None if wanted == given => {}
                None => return Match::No,
            },
            _ => return Match::No,
        }
    }
    match not_a_number {
        Some((name, given)) => Match::NotANumber(name, given.chars().take(40).collect()),
        None => Match::Yes(values),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_is_found_by_its_own_path_and_only_once() {
        for (at, route) in ROUTES.iter().enumerate() {
            let path = crate::frontend::http::tests::sample_path(route);
            assert!(matches!(find(&route.method, &path), Found::Route(found, _) if found == at), "{path}");
        }
    }

    #[test]
    fn a_failed_lookup_gives_its_cause() {
        assert!(matches!(find(&Method::GET, "/"), Found::Nothing));
        assert!(matches!(find(&Method::GET, "/v1/markets/1/books"), Found::Nothing));
        assert!(matches!(find(&Method::PATCH, "/v1/markets"), Found::OtherMethods(m) if m.len() == 2));
        assert!(matches!(find(&Method::GET, "/v1/markets/x/book"), Found::NotANumber("market", t) if t == "x"));
        assert!(matches!(find(&Method::GET, "/v1/markets/-1"), Found::NotANumber(..)));
    }
}
