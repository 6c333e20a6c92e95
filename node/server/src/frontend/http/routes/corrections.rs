//! Routes for corrections of bets, tickets and reduction factors.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::{
    Empty,
    corrections::{Correction, CorrectionPreview, Corrections},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CorrectionRoute {
    List,
    Preview,
    Make,
}

pub(super) const LIST: Route = route(
    Method::GET,
    "/v1/corrections",
    "corrections",
    "List the latest corrections, and the debts that hold their gains",
    Act::Special(Special::Corrections(CorrectionRoute::List)),
)
.operator()
.answer::<Corrections>();

pub(super) const PREVIEW: Route = route(
    Method::POST,
    "/v1/correction-previews",
    "preview_correction",
    "Show who would gain, lose or owe by a correction",
    Act::Special(Special::Corrections(CorrectionRoute::Preview)),
)
.operator()
.body::<Correction>()
.answer::<CorrectionPreview>();

pub(super) const MAKE: Route = route(
    Method::POST,
    "/v1/corrections",
    "correct",
    "Void bets, amend a ticket, correct a non-runner, or write off the debt from that",
    Act::Special(Special::Corrections(CorrectionRoute::Make)),
)
.operator()
.body::<Correction>()
.answer::<Empty>();
