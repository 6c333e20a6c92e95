//! Endpoints for corrections of bets, tickets and reduction factors.

use stakehold_actors::domain::types::Refusal::{self, *};

use super::{
    Endpoint, NoBody, Special,
    description::{get, post},
    errors::{APPROVAL, HELD, PROPOSAL},
};
use crate::protocol::json::{
    Empty,
    corrections::{Correction, CorrectionPreview, Corrections},
};

const CORRECTION: &[Refusal] = &[
    UnknownEvent,
    EventTooLarge,
    UnknownMarket,
    MarketFinal,
    WrongState,
    Reconciling,
    InvalidRunner,
    RunnerRemoved,
    RemovalNotAllowed,
    InvalidResult,
    ReturnLimit,
    NothingToCorrect,
    CorrectionTooLarge,
];

endpoints!(
    pub const LIST: Endpoint<(), NoBody, Corrections> =
        get("/v1/corrections", "corrections", "List the latest corrections, and the debts that hold their gains")
            .operator()
            .special(Special::Corrections(CorrectionRoute::List));

    pub const PREVIEW: Endpoint<(), Correction, CorrectionPreview> =
        post("/v1/correction-previews", "preview_correction", "Show who would gain, lose or owe by a correction")
            .operator()
            .refusals(&[CORRECTION])
            .special(Special::Corrections(CorrectionRoute::Preview));

    pub const MAKE: Endpoint<(), Correction, Empty> = post(
        "/v1/corrections",
        "correct",
        "Void bets, amend a ticket, correct a non-runner, or write off the debt from that",
    )
    .operator()
    .refusals(&[CORRECTION, PROPOSAL, &[ReferenceReused]])
    .errors(&[HELD, APPROVAL])
    .special(Special::Corrections(CorrectionRoute::Make));
);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CorrectionRoute {
    List,
    Preview,
    Make,
}
