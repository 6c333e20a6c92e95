//! The state that a market has from [`MARKET_SAFEGUARDS`](crate::domain::format::MARKET_SAFEGUARDS) on. As with the
//! [extension](super::extension), a snapshot stores it beside the market, and in older formats it stays at its default.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::plain::{self, ReadError};

use super::{Market, delay::Delays, holds::Holds, restatements::Restatements, trail::Trail};
use crate::domain::{containers::shared, format::EXACT_CORRECTIONS, ordering::delay::DelayRules, types::RunnerId};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Supplement {
    /// Whether the reserve also has the bound by scale. It is fixed at creation, since margins must equal the reserve.
    pub(super) scales_reserve: bool,
    /// The scheduled start has passed. In format 12, only if the market was not open then.
    pub(super) has_missed_start: bool,
    /// The reduction factors, in the order of the removals.
    pub(super) factors: Vec<u32>,
    /// That of the present result, or empty.
    pub(super) finishing_order: Vec<Vec<RunnerId>>,
    pub(super) rules: DelayRules,
    #[serde(with = "shared")]
    pub(super) delays: Arc<Delays>,
    #[serde(with = "shared")]
    pub(super) restatements: Arc<Restatements>,
    #[serde(with = "shared")]
    pub(super) holds: Arc<Holds>,
    /// The runners that take no orders, ascending. It is derived from the cell's state, and is `None` in a closed market
    /// and before [`KNOWN_OUTCOMES`](crate::domain::format::KNOWN_OUTCOMES).
    #[serde(skip)]
    pub(super) guard: Option<Vec<u16>>,
    /// The cell's format from that one on, and until then 0.
    #[serde(skip)]
    pub(super) format: u16,
    /// `None` without holds, and for those that began in an older format.
    #[serde(skip)]
    pub(super) trail: Option<Arc<Trail>>,
}

impl Market {
    /// For a market without orders.
    pub(crate) fn supplement_new(&mut self, is_firm: bool) {
        self.supplement.scales_reserve = self.definition.winners == 1;
        self.supplement.rules.firm = is_firm;
    }

    /// Migrates a market of an older format. No ticket depends on the order of its removals so far.
    pub(crate) fn supplement_old(&mut self) {
        self.supplement.factors = self.runners.iter().filter_map(|runner| runner.removed).collect();
    }

    pub(crate) fn write_supplement(&self, format: u16, bytes: Vec<u8>) -> Vec<u8> {
        let (supplement, bytes) = (&self.supplement, plain::write(&self.supplement, bytes));
        if format < EXACT_CORRECTIONS {
            return bytes;
        }
        plain::write(&(&supplement.restatements.sliced, supplement.trail.as_deref()), bytes)
    }

    /// Call this before [`set_non_runners`](Self::set_non_runners), which derives the reserves.
    pub(crate) fn read_supplement(&mut self, format: u16, bytes: &mut &[u8]) -> Result<(), ReadError> {
        (self.supplement, *bytes) = postcard::take_from_bytes(bytes)?;
        if format >= EXACT_CORRECTIONS {
            let trail: Option<Trail>;
            ((self.restatements_mut().sliced, trail), *bytes) = postcard::take_from_bytes(bytes)?;
            self.supplement.trail = trail.map(Arc::new);
        }
        Ok(())
    }

    pub(crate) fn has_guard(&self, format: u16, guard: Option<&Vec<u16>>) -> bool {
        (self.supplement.format, self.supplement.guard.as_ref()) == (format, guard)
    }

    pub(crate) fn set_guard(&mut self, format: u16, guard: Option<Vec<u16>>) {
        (self.supplement.format, self.supplement.guard) = (format, guard);
    }

    pub(super) fn is_ruled_out(&self, runner: u16) -> bool {
        self.supplement.guard.as_ref().is_some_and(|ruled_out| ruled_out.binary_search(&runner).is_ok())
    }

    /// While this is set, the market opens only in play.
    pub(crate) fn set_missed_start(&mut self, has_missed_start: bool) {
        self.supplement.has_missed_start = has_missed_start;
    }
}
