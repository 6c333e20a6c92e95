//! Adds up what each person has moved alone, in this cell and over all cells.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{AdminState, Allowance, Claim, Host, Movement};
use crate::domain::{
    base::Base,
    types::{AccountId, Actor, Flow, HOME, MarketId, Minor, Role, StaffId},
};

impl Scrutiny {
    pub(crate) fn movement(self) -> Option<(Movement, Minor)> {
        match self {
            Self::Always(_) => None,
            Self::Payment(_, direction, amount) => Some((Movement::Payment(direction), amount)),
            Self::Market(market, amount) => Some((Movement::Market(market), amount)),
        }
    }
}

/// When a command needs a second person.
#[derive(Clone, Copy)]
pub(crate) enum Scrutiny {
    Always(Role),
    /// Above the payment threshold.
    Payment(AccountId, Flow, Minor),
    /// Above the market threshold.
    Market(MarketId, Minor),
}

impl AdminState {
    /// In the home cell, once the claim is stored.
    pub fn allowance_for(&self, now: Stamp, claim: Claim) -> Allowance {
        self.tallies.allowance_for(now, claim)
    }

    /// Tells the home cell whether the act has run alone.
    pub(crate) fn report_claim(&mut self, turn: &mut impl Host, claim: Claim, has_run: bool) {
        let claim = Claim { amount: if has_run { claim.amount } else { Minor::ZERO }, ..claim };
        if turn.id == HOME { self.count_report(turn.now(), claim) } else { turn.send_claim(claim) }
    }

    pub(crate) fn count_report(&mut self, now: Stamp, claim: Claim) {
        Arc::make_mut(&mut self.tallies).report(now, claim);
    }

    /// Whether an upgrade has left staff without four eyes, and the operator has not chosen that since.
    pub fn has_unwatched_staff(&self) -> bool {
        self.safeguards.is_inherited && !self.policy.four_eyes && !self.staff.is_empty()
    }

    /// Counts a command that has run without approval.
    pub(crate) fn count_solo(&mut self, base: &Base, now: Stamp, actor: Actor, scrutiny: Scrutiny) {
        if let Some((staff, (movement, amount))) = supervised_staff(base, actor).zip(scrutiny.movement()) {
            Arc::make_mut(&mut self.solo).count(now, staff, movement, amount);
        }
    }
}

/// Some rules do not bind the operator's token, which can bet for any account.
pub(crate) fn supervised_staff(base: &Base, actor: Actor) -> Option<StaffId> {
    let Actor::Staff(staff) = actor else { return None };
    base.rules.oversight_safeguards.then_some(staff)
}
