//! The thresholds of four eyes, and how long winnings rest.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{AdminState, PAYOUT_REST_S, Safeguards};
use crate::domain::{
    acts::Deed,
    types::{
        Actor, Minor,
        validation::{self, InvalidField},
    },
};

const REST_S_MAX: u32 = 3_600;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    pub four_eyes: bool,
    /// An account's deposits in 24 hours may add up to this without approval, and so may its withdrawals. The same
    /// holds for those that one member of staff makes in a cell.
    pub payment_threshold: Minor,
    /// A market with more at stake than this needs approval for a result or a non-runner. For a member of staff, the
    /// cell's markets of 24 hours add up.
    pub market_threshold: Minor,
    /// Seconds for which winnings cannot be withdrawn, so that a payout cannot outrun the fraud watcher.
    pub rest_s: u32,
}

impl Default for Policy {
    fn default() -> Self {
        Self { four_eyes: false, payment_threshold: Minor(1_000_000), market_threshold: Minor(10_000_000), rest_s: 0 }
    }
}

impl Policy {
    /// # Errors
    /// If a value is out of range.
    pub fn validate(&self) -> Result<(), InvalidField> {
        validation::within("payment_threshold", self.payment_threshold.0, 0..=Minor::MAX_AMOUNT.0)?;
        validation::within("rest_s", self.rest_s, 0..=REST_S_MAX)?;
        validation::within("market_threshold", self.market_threshold.0, 0..=Minor::MAX_AMOUNT.0)
    }
}

impl Policy {
    pub(crate) fn deed(&self, safeguards: Safeguards, money: fn(&Minor) -> String) -> Deed {
        let state = if self.four_eyes {
            "on"
        } else if safeguards.binds_staff {
            "for staff"
        } else {
            "off"
        };
        let [payments, markets] = [&self.payment_threshold, &self.market_threshold].map(money);
        let rest = match self.rest_s {
            0 if safeguards.rests_payouts => format!("{PAYOUT_REST_S} s before a payout"),
            seconds => format!("{seconds} s"),
        };
        Deed::new("set_policy").with(format!(
            "four eyes {state}, payments above {payments}, markets above {markets}, winnings rest {rest}"
        ))
    }
}

impl AdminState {
    /// Whether four eyes apply to what this actor does.
    pub(crate) fn binds(&self, actor: Actor) -> bool {
        self.policy.four_eyes || self.safeguards.binds_staff && matches!(actor, Actor::Staff(_))
    }

    /// The seconds for which winnings rest before a provider or staff pay them.
    pub(crate) fn payout_rest_s(&self) -> u32 {
        if self.policy.rest_s == 0 && self.safeguards.rests_payouts { PAYOUT_REST_S } else { self.policy.rest_s }
    }

    /// Whether they also rest before an instant withdrawal.
    pub(crate) fn rests_instant_withdrawals(&self) -> bool {
        self.policy.rest_s > 0 || !self.safeguards.rests_payouts
    }

    /// Migrates the service keys, so that those that could send prices still can.
    pub(crate) fn grant_odds(&mut self) {
        Arc::make_mut(&mut self.staff).iter_mut().for_each(|(id, holder)| holder.roles = holder.roles.upgraded(*id));
    }
}
