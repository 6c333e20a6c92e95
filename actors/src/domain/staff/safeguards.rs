//! What binds staff beside the [`Policy`](super::Policy), and the count of each person's acts over all cells.
//!
//! Before a cell's leader proposes an act that counts towards a threshold, it has [`HOME`](crate::domain::types::HOME) store a
//! [`Claim`], and brings the resulting [`Allowance`] to its cell. The cell then reports what it has counted, which ends
//! the claim. Of two acts in different cells, the later claim always sees the earlier act.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, machine::Stamp};

use super::{Movement, SoloTotals, add_capped};
use crate::domain::types::{Minor, StaffId};

/// How long winnings rest before a payout, unless the policy says otherwise.
pub const PAYOUT_REST_S: u32 = 120;
/// A claim whose act never arrives, and an allowance, end after this time.
const CLAIM_MS: u64 = 10 * 60_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Safeguards {
    /// Whether four eyes bind staff and service keys while the policy's `four_eyes` is off. The operator then approves too.
    pub binds_staff: bool,
    /// Whether winnings rest for [`PAYOUT_REST_S`] before a provider or staff pay them, while the policy's `rest_s` is 0.
    pub rests_payouts: bool,
    /// Whether an upgrade has kept four eyes off, and the operator has not chosen since.
    pub is_inherited: bool,
}

impl Safeguards {
    pub const NEW: Self = Self { binds_staff: true, rests_payouts: true, is_inherited: false };
}

/// An act that a cell is about to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub staff: StaffId,
    pub cell: CellId,
    /// The hash of the command.
    pub act: u64,
    pub movement: Movement,
    pub amount: Minor,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Allowance {
    /// What the actor has moved in the other cells, or is about to.
    pub elsewhere: Minor,
    /// A service key's own threshold.
    pub threshold: Option<Minor>,
    /// The number of claims that the home cell had stored.
    pub claims: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tallies {
    /// This and the next three are kept in the home cell only.
    reported: BTreeMap<CellId, SoloTotals>,
    claims: Vec<(Stamp, Claim)>,
    count: u64,
    /// A key from an older format has no entry, and its acts add up within each cell. `None` takes the policy's thresholds.
    pub key_thresholds: BTreeMap<StaffId, Option<Minor>>,
    allowances: BTreeMap<(StaffId, u64), (Stamp, Movement, Allowance)>,
}

impl Tallies {
    pub fn claim(&mut self, now: Stamp, claim: Claim) {
        self.end_claim(now, &claim);
        self.claims.push((now, claim));
        self.count += 1;
    }

    /// Counts `claim.amount`, which is zero if the act has not run.
    pub fn report(&mut self, now: Stamp, claim: Claim) {
        self.end_claim(now, &claim);
        self.reported.entry(claim.cell).or_default().count(now, claim.staff, claim.movement, claim.amount);
    }

    fn end_claim(&mut self, now: Stamp, of: &Claim) {
        let is_same = |claim: &Claim| (claim.staff, claim.cell, claim.act) == (of.staff, of.cell, of.act);
        self.claims.retain(|(at, claim)| now < at.saturating_add(CLAIM_MS) && !is_same(claim));
    }

    pub fn allowance_for(&self, now: Stamp, Claim { staff, cell, movement, .. }: Claim) -> Allowance {
        let threshold = self.key_thresholds.get(&staff).copied();
        if staff.maker().is_some() && threshold.is_none() {
            return Allowance::default();
        }
        let reported = self.reported.iter().filter(|(of, _)| **of != cell);
        let live = self.claims.iter().filter(|(at, _)| now < at.saturating_add(CLAIM_MS)).map(|(_, claim)| claim);
        let claimed =
            live.filter(|other| other.staff == staff && other.cell != cell && movement.adds_to(other.movement));
        let amounts =
            reported.map(|(_, totals)| totals.before(now, staff, movement)).chain(claimed.map(|claim| claim.amount));
        Allowance {
            elsewhere: amounts.fold(Minor::ZERO, add_capped),
            threshold: threshold.flatten(),
            claims: self.count,
        }
    }

    pub fn allow(&mut self, now: Stamp, claim: Claim, allowance: Allowance) {
        self.allowances.retain(|_, (at, ..)| now < at.saturating_add(CLAIM_MS));
        self.allowances.insert((claim.staff, claim.act), (now, claim.movement, allowance));
    }

    /// A later act may overtake this one in its cell, so what that act has learnt of the other cells counts here too.
    pub fn allowance(&self, staff: StaffId, act: u64) -> Option<Allowance> {
        let &(_, movement, own) = self.allowances.get(&(staff, act))?;
        let others = self.allowances.range((staff, 0)..=(staff, u64::MAX)).map(|(_, other)| other);
        let later = others
            .filter(|(_, kind, other)| other.claims >= own.claims && (*kind == movement || movement.adds_to(*kind)));
        Some(Allowance { elsewhere: later.map(|(.., other)| other.elsewhere).max()?, ..own })
    }
}
