//! Cases of suspected fraud, and their holds on withdrawals.
//!
//! A watcher outside the cluster reports a [`Finding`]. Its subject's cell opens one [`Case`] per rule, subject and
//! day, so a repeat or a second watcher changes nothing. Detectors err, so a hold stops only withdrawals, and lapses
//! unless staff confirm it. A finding that asks for a hold always gets one, whatever cases others have filed.

mod state;

use std::fmt;

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, Cells, ids::kind, machine::Stamp};

pub(crate) use self::state::Cases;
pub use self::state::{CASES_KEPT, HOLDS_PER_HOUR_MAX};
use crate::domain::types::{
    AccountId, Actor, HOME, MarketId,
    validation::{self, InvalidField},
};

/// A hold that is not confirmed lapses after this time.
pub const HOLD_MS: u64 = 72 * 3_600_000;
pub const DAY_MS: u64 = 24 * 3_600_000;
pub(crate) const SUMMARY_CHARS_MAX: usize = 500;
pub(crate) const FIGURES_MAX: usize = 12;
pub(crate) const FIGURE_CHARS_MAX: usize = 64;
pub const LEAVES_MAX: usize = 32;
pub const RELATED_MAX: usize = 8;
/// Cases in one page.
pub const PAGE_MAX: u32 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    Dumping,
    Wash,
    Spoofing,
    LateBetting,
    Velocity,
    Takeover,
    Debt,
    Odds,
    Traffic,
    /// The learned score.
    Anomaly,
    /// The provider has taken money back. The exchange opens such cases itself, as it does those of the next rules.
    Chargeback,
    /// The exchange and the provider disagree about a payment.
    Payment,
    /// The account may belong to a person who is excluded or timed out.
    Exclusion,
}

impl Rule {
    /// The rules of the fraud watcher.
    pub const ALL: [Self; 10] = [
        Self::Dumping,
        Self::Wash,
        Self::Spoofing,
        Self::LateBetting,
        Self::Velocity,
        Self::Takeover,
        Self::Debt,
        Self::Odds,
        Self::Traffic,
        Self::Anomaly,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Dumping => "dumping",
            Self::Wash => "wash",
            Self::Spoofing => "spoofing",
            Self::LateBetting => "late_betting",
            Self::Velocity => "velocity",
            Self::Takeover => "takeover",
            Self::Debt => "debt",
            Self::Odds => "odds",
            Self::Traffic => "traffic",
            Self::Anomaly => "anomaly",
            Self::Chargeback => "chargeback",
            Self::Payment => "payment",
            Self::Exclusion => "exclusion",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Subject {
    Account(AccountId),
    Market(MarketId),
    Cluster,
}

impl Subject {
    /// `None` for a market that cannot exist.
    pub fn cell(self, cells: Cells) -> Option<CellId> {
        match self {
            Self::Account(account) => Some(cells.cell_of(kind::ACCOUNT, account.0)),
            Self::Market(market) => market.cell().filter(|cell| *cell < cells.count()).map(CellId),
            Self::Cluster => Some(HOME),
        }
    }

    pub fn account(self) -> Option<AccountId> {
        if let Self::Account(account) = self { Some(account) } else { None }
    }

    pub fn market(self) -> Option<MarketId> {
        if let Self::Market(market) = self { Some(market) } else { None }
    }
}

/// What a detector has found. The journal keeps it, so it must name no person.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub rule: Rule,
    pub subject: Subject,
    /// The time of the event that made the rule fire.
    pub at: Stamp,
    pub summary: String,
    pub figures: Vec<Figure>,
    /// The cell and sequence number of each record that is evidence.
    pub leaves: Vec<(CellId, u64)>,
    pub related: Vec<AccountId>,
    /// Whether to hold the subject's withdrawals.
    pub hold: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figure {
    pub name: String,
    pub value: String,
    pub threshold: Option<String>,
}

impl Finding {
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        validation::time("at", Some(self.at))?;
        validation::line("summary", &self.summary, SUMMARY_CHARS_MAX)?;
        validation::entries("figures", self.figures.len(), FIGURES_MAX)?;
        for (index, Figure { name, value, threshold }) in self.figures.iter().enumerate() {
            let mut texts = [name, value].into_iter().chain(threshold);
            texts.try_for_each(|text| validation::line(&format!("figures[{index}]"), text, FIGURE_CHARS_MAX))?;
        }
        validation::entries("leaves", self.leaves.len(), LEAVES_MAX)?;
        validation::entries("related", self.related.len(), RELATED_MAX)?;
        validation::require(!self.hold || self.subject.account().is_some(), "hold", "needs an `account`")
    }

    fn repeats(&self, other: &Self) -> bool {
        // A payment's summary names the payment and the problem, and reconciliation finds both again every hour.
        if matches!(self.rule, Rule::Chargeback | Rule::Payment | Rule::Exclusion) {
            return (self.rule, self.subject, &self.summary) == (other.rule, other.subject, &other.summary);
        }
        (self.rule, self.subject, self.at / DAY_MS) == (other.rule, other.subject, other.at / DAY_MS)
    }
}

/// `n * 1024 + cell`, so that any node can tell the cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CaseId(pub u64);

impl CaseId {
    const STRIDE: u64 = 1024;

    pub fn cell(self) -> CellId {
        CellId((self.0 % Self::STRIDE) as u16)
    }
}

impl fmt::Display for CaseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Case {
    pub id: CaseId,
    pub finding: Finding,
    pub opened: Stamp,
    pub opened_by: Actor,
    /// When the unconfirmed hold lapses. `None` if the case got none.
    pub hold_lapses: Option<Stamp>,
    /// The latest review, and its time.
    pub review: Option<(Review, Stamp)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    pub confirms: bool,
    pub reviewer: Actor,
    pub note: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum CaseStatus {
    Open,
    Confirmed,
    Dismissed,
}

impl Case {
    pub fn status(&self) -> CaseStatus {
        match self.review {
            None => CaseStatus::Open,
            Some((Review { confirms: true, .. }, _)) => CaseStatus::Confirmed,
            Some((Review { confirms: false, .. }, _)) => CaseStatus::Dismissed,
        }
    }

    /// Whether the case stops its subject's withdrawals.
    pub fn holds(&self, now: Stamp) -> bool {
        match self.status() {
            CaseStatus::Open => self.hold_lapses.is_some_and(|lapses| now < lapses),
            CaseStatus::Confirmed => self.finding.hold,
            CaseStatus::Dismissed => false,
        }
    }

    /// Whether the case can stand for a finding that repeats its rule, subject and day. It cannot if it lacks the hold
    /// that the finding asks for, or if someone else filed it before the event.
    pub(crate) fn covers(&self, actor: Actor, finding: &Finding) -> bool {
        let is_filed_ahead = actor != self.opened_by && self.opened < finding.at && self.finding.at != finding.at;
        !is_filed_ahead && (self.hold_lapses.is_some() || !finding.hold)
    }

    /// Orders the cases of all cells.
    pub fn key(&self) -> (Stamp, CaseId) {
        (self.opened, self.id)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseQuery {
    /// See [`Case::key`].
    pub before: Option<(Stamp, CaseId)>,
    pub limit: u32,
    pub status: Option<CaseStatus>,
    /// Cases about this account, or that name it as related.
    pub account: Option<AccountId>,
}

impl CaseQuery {
    fn selects(&self, case: &Case) -> bool {
        let names =
            |account| case.finding.subject == Subject::Account(account) || case.finding.related.contains(&account);
        self.before.is_none_or(|before| case.key() < before)
            && self.status.is_none_or(|status| status == case.status())
            && self.account.is_none_or(names)
    }
}
