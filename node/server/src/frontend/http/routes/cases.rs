//! Routes for cases of suspected fraud.

use hyper::Method;

use super::{Act, CURSOR, Route, Special, route};
use crate::protocol::json::{
    Empty,
    cases::{Case, Cases, OpenCase},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CaseRoute {
    List,
    Show,
    Open,
    Confirm,
    Dismiss,
}

const fn cases(method: Method, path: &'static str, name: &'static str, summary: &'static str, to: CaseRoute) -> Route {
    route(method, path, name, summary, Act::Special(Special::Cases(to))).operator().answer::<Case>()
}

pub(super) const LIST: Route =
    cases(Method::GET, "/v1/cases", "cases", "Page through the cases, newest first", CaseRoute::List)
        .query(&[
            ("status", "Only cases that are `open`, `confirmed` or `dismissed`."),
            ("account", "Only cases about this account, or that name it as related."),
            CURSOR,
            ("limit", "Maximum size of the page, up to 100, which is the default."),
        ])
        .answer::<Cases>();

pub(super) const SHOW: Route = cases(Method::GET, "/v1/cases/{case}", "case", "Get a case", CaseRoute::Show);

pub(super) const OPEN: Route = cases(
    Method::POST,
    "/v1/cases",
    "open_case",
    "Open a case, or get the one with the same rule, subject and day",
    CaseRoute::Open,
)
.body::<OpenCase>();

pub(super) const CONFIRM: Route = cases(
    Method::POST,
    "/v1/cases/{case}/confirm",
    "confirm_case",
    "Confirm a case, so that its hold does not lapse",
    CaseRoute::Confirm,
)
.body::<Empty>();

pub(super) const DISMISS: Route = cases(
    Method::POST,
    "/v1/cases/{case}/dismiss",
    "dismiss_case",
    "Dismiss a case, which ends its hold",
    CaseRoute::Dismiss,
)
.body::<Empty>();
