//! The features that a plan turns up beside orders. Each seed has its own subset, since a few features meet more often
//! when the others leave them room.

use crate::rng::Rng;

#[derive(Clone, Copy, Debug, Default)]
pub struct Features {
    /// Batches, amendments, cash-outs, cross-matching and starting prices.
    pub products: bool,
    /// The sportsbook offers the markets.
    pub tickets: bool,
    /// Football matches, whose scores are sometimes corrected.
    pub matches: bool,
    pub corrections: bool,
    /// The plan's accounts pay through a provider.
    pub payments: bool,
    pub registrations: bool,
    /// Staff do much of the operator's work, under low thresholds.
    pub approvals: bool,
    /// Limits, time-outs and exclusions.
    pub protection: bool,
    /// The operator tries `recover-group`.
    pub lost_majorities: bool,
}

impl Features {
    /// These, and each other one with this chance in a hundred.
    pub(super) fn and_others(self, chance: u64, rng: &mut Rng) -> Self {
        let mut or_drawn = |has: bool| rng.percent(chance) || has;
        Self {
            products: or_drawn(self.products),
            tickets: or_drawn(self.tickets),
            matches: or_drawn(self.matches),
            corrections: or_drawn(self.corrections),
            payments: or_drawn(self.payments),
            registrations: or_drawn(self.registrations),
            approvals: or_drawn(self.approvals),
            protection: or_drawn(self.protection),
            lost_majorities: or_drawn(self.lost_majorities),
        }
    }
}
