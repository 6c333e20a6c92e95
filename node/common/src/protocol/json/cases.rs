//! Cases of suspected fraud as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    customers::cases::{self, CaseId, CaseStatus, Figure as ApiFigure, Finding, Rule, Subject},
    types::{AccountId, MarketId},
};
use stakehold_raft::CellId;
use utoipa::ToSchema;

use super::{acts::ActActor, all, mirror, named};

/// A detector's finding. With neither `account` nor `market`, it is about the cluster. The journal keeps it for good,
/// so it must name no person.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OpenCase {
    #[schema(value_type = named::Rule)]
    pub rule: Rule,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub market: Option<u64>,
    /// The time of the event that made the rule fire. There is one case per rule, subject and UTC day.
    pub at: u64,
    /// The evidence in plain words.
    #[schema(min_length = 1, max_length = 500)]
    pub summary: String,
    #[serde(default)]
    #[schema(max_items = 12)]
    pub figures: Vec<Figure>,
    #[serde(default)]
    #[schema(max_items = 32)]
    pub leaves: Vec<LeafRef>,
    /// Other accounts that took part.
    #[serde(default)]
    #[schema(max_items = 8)]
    pub related: Vec<u64>,
    /// Whether to hold the account's withdrawals.
    #[serde(default)]
    pub hold: bool,
}

mirror! {
    /// A measured value, and the value at which the rule fires. Each text has at most 64 characters.
    #[serde(deny_unknown_fields)]
    Figure = ApiFigure {
        name: String,
        value: String,
        #[serde(default)]
        threshold: Option<String>,
    }
}

/// A record of the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LeafRef {
    pub cell: u16,
    pub sequence: u64,
}

impl TryFrom<OpenCase> for Finding {
    type Error = &'static str;

    fn try_from(body: OpenCase) -> Result<Self, Self::Error> {
        let OpenCase { rule, account, market, at, summary, figures, leaves, related, hold } = body;
        let subject = match (account, market) {
            (Some(account), None) => Subject::Account(AccountId(account)),
            (None, Some(market)) => Subject::Market(MarketId(market)),
            (None, None) => Subject::Cluster,
            (Some(_), Some(_)) => return Err("Give `account` or `market`, not both."),
        };
        let leaves = leaves.into_iter().map(|leaf| (CellId(leaf.cell), leaf.sequence)).collect();
        let related = related.into_iter().map(AccountId).collect();
        Ok(Self { rule, subject, at, summary, figures: all(figures), leaves, related, hold })
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Case {
    pub case: u64,
    #[schema(value_type = named::Rule)]
    pub rule: Rule,
    pub account: Option<u64>,
    pub market: Option<u64>,
    /// The time of the event that made the rule fire.
    pub at: u64,
    pub summary: String,
    pub figures: Vec<Figure>,
    pub leaves: Vec<LeafRef>,
    pub related: Vec<u64>,
    pub opened: u64,
    pub opened_by: ActActor,
    #[schema(value_type = named::CaseStatus)]
    pub status: CaseStatus,
    /// Whether the finding asked for a hold. Confirming such a case holds withdrawals until it is dismissed.
    pub hold: bool,
    /// Whether withdrawals are held now.
    pub held: bool,
    /// When the hold of an open case lapses.
    pub hold_lapses: Option<u64>,
    /// The time of the latest review.
    pub reviewed: Option<u64>,
    pub reviewer: Option<ActActor>,
    pub note: Option<String>,
}

impl Case {
    pub fn at_time(case: cases::Case, now: u64) -> Self {
        let (status, held) = (case.status(), case.holds(now));
        let cases::Case { id, finding, opened, opened_by, hold_lapses, review } = case;
        let Finding { rule, subject, at, summary, figures, leaves, related, hold } = finding;
        let (review, reviewed) = review.unzip();
        let (reviewer, note) = review.map(|review| (review.reviewer.into(), review.note)).unzip();
        Self {
            case: id.0,
            rule,
            account: subject.account().map(|account| account.0),
            market: subject.market().map(|market| market.0),
            at,
            summary,
            figures: all(figures),
            leaves: leaves.into_iter().map(|(cell, sequence)| LeafRef { cell: cell.0, sequence }).collect(),
            related: related.into_iter().map(|account| account.0).collect(),
            opened,
            opened_by: opened_by.into(),
            status,
            hold,
            held,
            hold_lapses: hold_lapses.filter(|_| status == CaseStatus::Open),
            reviewed,
            reviewer,
            note,
        }
    }

    /// The case as of its latest change.
    pub(super) fn recorded(case: cases::Case) -> Self {
        let changed = case.review.as_ref().map_or(case.opened, |(_, reviewed)| *reviewed);
        Self::at_time(case, changed)
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Cases {
    /// Newest first.
    pub cases: Vec<Case>,
    /// The cursor of the next page.
    pub next: Option<String>,
    /// False if a cell did not answer.
    pub complete: bool,
}

pub fn cursor((opened, id): (u64, CaseId)) -> String {
    format!("{opened}.{id}")
}

pub fn parse_cursor(text: &str) -> Option<(u64, CaseId)> {
    let (opened, id) = text.trim().split_once('.')?;
    Some((opened.parse().ok()?, CaseId(id.parse().ok()?)))
}
