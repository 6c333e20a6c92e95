//! Sets the [safeguards](Safeguards) of a cell that is raised, and adds up each person's acts over all cells.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext, scrutiny::Scrutiny};
use crate::domain::{
    command::{Command, Oversight},
    staff::{Allowance, Claim, Movement, Policy, Safeguards},
    types::{Actor, HOME, Minor, content::content},
};

impl Cell {
    /// A policy that the operator has set stays, and so does any policy of a cluster that has staff. Only the home
    /// cell knows of those.
    pub(super) fn adopt_safeguards(&mut self, ctx: &mut ApplyContext<'_>) {
        let (policy, has_staff) = (self.admin.policy, !self.admin.staff.is_empty());
        self.admin.safeguards = if policy == Policy::default() && !has_staff {
            Safeguards::NEW
        } else {
            Safeguards { is_inherited: !policy.four_eyes, ..Safeguards::default() }
        };
        if has_staff {
            self.broadcast(ctx, &Oversight::Rules(policy, self.admin.safeguards).into());
        }
    }

    /// What the home cell must count before this command runs, if anything.
    pub fn claim_of(&self, now: Stamp, actor: Actor, command: &Command) -> Option<Claim> {
        self.claim_for(actor, self.scrutiny_of(now, actor, command)?, command)
    }

    pub(super) fn claim_for(&self, actor: Actor, scrutiny: Scrutiny, command: &Command) -> Option<Claim> {
        let (Actor::Staff(staff), true) = (actor, self.rules.staff_safeguards) else { return None };
        let (movement, amount) = scrutiny.movement()?;
        Some(Claim { staff, cell: self.head.id, act: content(command), movement, amount })
    }

    /// In the home cell, once the claim is stored.
    pub fn allowance_for(&self, now: Stamp, claim: Claim) -> Allowance {
        self.admin.tallies.allowance_for(now, claim)
    }

    /// Tells the home cell whether the act has run alone.
    pub(super) fn report_claim(&mut self, ctx: &mut ApplyContext<'_>, claim: Claim, has_run: bool) {
        let claim = Claim { amount: if has_run { claim.amount } else { Minor::ZERO }, ..claim };
        self.inform(ctx, HOME, Oversight::Counted(claim));
    }

    pub(super) fn count_report(&mut self, now: Stamp, claim: Claim) {
        Arc::make_mut(&mut self.admin.tallies).report(now, claim);
    }

    /// Whether an upgrade has left staff without four eyes, and the operator has not chosen that since.
    pub fn has_unwatched_staff(&self) -> bool {
        self.admin.safeguards.is_inherited && !self.admin.policy.four_eyes && !self.admin.staff.is_empty()
    }
}

impl Scrutiny {
    pub(super) fn movement(self) -> Option<(Movement, Minor)> {
        match self {
            Self::Always(_) => None,
            Self::Payment(_, direction, amount) => Some((Movement::Payment(direction), amount)),
            Self::Market(market, amount) => Some((Movement::Market(market), amount)),
        }
    }
}
