//! Endpoints for cases of suspected fraud.

use stakehold_actors::domain::types::Refusal::*;

use super::{
    CURSOR, Endpoint, NoBody, Special,
    description::{get, post},
    errors::{APPROVAL, UNKNOWN_ACCOUNT, UNKNOWN_MARKET},
};
use crate::protocol::json::{
    Empty,
    cases::{Case, Cases, OpenCase},
};

endpoints!(
    pub const LIST: Endpoint<(), NoBody, Cases> = get("/v1/cases", "cases", "Page through the cases, newest first")
        .operator()
        .query(&[
            ("status", "Only cases that are `open`, `confirmed` or `dismissed`."),
            ("account", "Only cases about this account, or that name it as related."),
            CURSOR,
            ("limit", "Maximum size of the page, up to 100, which is the default."),
        ])
        .special(Special::Cases(CaseRoute::List));

    pub const SHOW: Endpoint<u64, NoBody, Case> = get("/v1/cases/{case}", "case", "Get a case")
        .operator()
        .refusals(&[&[UnknownCase]])
        .special(Special::Cases(CaseRoute::Show));

    pub const OPEN: Endpoint<(), OpenCase, Case> =
        post("/v1/cases", "open_case", "Open a case, or get the one with the same rule, subject and day")
            .operator()
            .refusals(&[UNKNOWN_ACCOUNT, UNKNOWN_MARKET, &[TooManyCases]])
            .special(Special::Cases(CaseRoute::Open));

    pub const CONFIRM: Endpoint<u64, Empty, Case> =
        post("/v1/cases/{case}/confirm", "confirm_case", "Confirm a case, so that its hold does not lapse")
            .operator()
            .refusals(&[&[UnknownCase]])
            .special(Special::Cases(CaseRoute::Confirm));

    pub const DISMISS: Endpoint<u64, Empty, Case> =
        post("/v1/cases/{case}/dismiss", "dismiss_case", "Dismiss a case, which ends its hold")
            .operator()
            .refusals(&[&[UnknownCase, TooManyApprovals]])
            .errors(&[APPROVAL])
            .special(Special::Cases(CaseRoute::Dismiss));
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CaseRoute {
    List,
    Show,
    Open,
    Confirm,
    Dismiss,
}
