//! Market state transitions: INACTIVE → OPEN ⇄ SUSPENDED, and turning in-play. Closing is in `settle.rs`.
//!
//! These commands have no reference, so repeating one succeeds without a change. Every transition advances the epoch,
//! which lets the cell refuse orders admitted before it.

use stakehold_raft::reached;

use super::{BET_DELAY_MAX_S, Changes, Market, matching::WithdrawReason};
use crate::domain::{
    ordering::order_details::LapseReason,
    rules::Rules,
    trading::ladder::Tick,
    types::{MarketStatus, Persistence, Refusal, Side},
};

impl Market {
    /// Starts or resumes accepting orders.
    ///
    /// # Errors
    /// If the market is closed or reconciling, or has missed its start and is not in play.
    pub fn open(&mut self, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        match self.status {
            MarketStatus::Closed => Err(Refusal::MarketClosed),
            MarketStatus::Open => Ok(()),
            _ if self.reconciling() => Err(Refusal::Reconciling),
            _ if self.has_missed_start && !self.in_play => Err(Refusal::WrongState),
            MarketStatus::Inactive | MarketStatus::Suspended => {
                self.enter_status(MarketStatus::Open, out);
                Ok(())
            }
        }
    }

    /// Stops accepting orders. Unmatched orders stay in the book.
    ///
    /// # Errors
    /// If the market is inactive or closed.
    pub fn suspend(&mut self, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        match self.status {
            MarketStatus::Inactive => Err(Refusal::MarketNotOpen),
            MarketStatus::Closed => Err(Refusal::MarketClosed),
            MarketStatus::Suspended => {
                self.stay_suspended();
                Ok(())
            }
            MarketStatus::Open => {
                self.enter_status(MarketStatus::Suspended, out);
                Ok(())
            }
        }
    }

    /// Turns the market in-play, irreversibly: `LAPSE` orders lapse, and new orders wait for the bet delay. A repeat
    /// only changes the delay. A market with starting prices is [reconciled](Self::reconcile) first.
    ///
    /// # Errors
    /// If the market is inactive or closed, allows no in-play betting, or the delay is too long.
    pub fn turn_in_play(&mut self, bet_delay_s: u16, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        match self.status {
            MarketStatus::Inactive => return Err(Refusal::MarketNotOpen),
            MarketStatus::Closed => return Err(Refusal::MarketClosed),
            MarketStatus::Open | MarketStatus::Suspended => {}
        }
        if !self.flags().in_play {
            return Err(Refusal::InPlayNotAllowed);
        }
        let is_new_delay = self.definition.bet_delay_s != bet_delay_s;
        if bet_delay_s > BET_DELAY_MAX_S {
            return Err(Refusal::InvalidDefinition);
        }
        if self.defer_in_play(bet_delay_s, out) {
            return Ok(());
        }
        self.definition.bet_delay_s = bet_delay_s;
        if !self.in_play {
            self.enter_play(out);
            self.finish(out, true);
        } else if is_new_delay && self.has_details() {
            self.report(out, true);
        }
        Ok(())
    }

    /// Suspends an inactive market, so that it can take a result.
    pub(crate) fn skip_opening(&mut self, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        if self.status != MarketStatus::Inactive {
            return Err(Refusal::WrongState);
        }
        self.enter_status(MarketStatus::Suspended, out);
        Ok(())
    }

    /// Cancels the unmatched orders that do not persist.
    pub(crate) fn cancel_lapsing(&mut self, out: &mut Changes) -> Result<(), Refusal> {
        self.cancel_by(out, |persistence| persistence == Persistence::Lapse)
    }

    /// Cancels all unmatched orders but those for the starting price, which may be bound.
    pub(crate) fn cancel_unmatched(&mut self, out: &mut Changes) -> Result<(), Refusal> {
        self.cancel_by(out, |persistence| persistence != Persistence::MarketOnClose)
    }

    fn cancel_by(&mut self, out: &mut Changes, is_cancelled: fn(Persistence) -> bool) -> Result<(), Refusal> {
        self.begin(out);
        self.allows_changes()?;
        self.withdraw_all(out, |order| is_cancelled(order.persistence).then_some(WithdrawReason::Cancelled));
        self.finish(out, false);
        Ok(())
    }

    pub(crate) fn has_ruled_out_orders(&self) -> bool {
        let has_offers = |runner: &u16, side| {
            self.runners[usize::from(*runner)].book.against(side, Tick::any_price(side)).next().is_some()
        };
        self.guard.iter().flatten().any(|runner| has_offers(runner, Side::Back) || has_offers(runner, Side::Lay))
    }

    pub(crate) fn lapse_ruled_out(&mut self, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        let (ruled_out, reason) =
            (self.guard.clone().unwrap_or_default(), WithdrawReason::Lapsed(LapseReason::RunnerRemoved));
        self.withdraw_all(out, |order| ruled_out.contains(&order.runner).then_some(reason));
        self.finish(out, false);
        Ok(())
    }

    /// Moves the feed sequence and the version `margin` beyond those of this market and of its `later` state.
    pub(crate) fn skip_sequences(&mut self, later: Option<&Market>, margin: u64) {
        self.sequence = later.map_or(0, |later| later.sequence).max(self.sequence) + margin;
        self.version = later.map_or(0, |later| later.version).max(self.version) + margin;
    }

    pub(super) fn enter_play(&mut self, out: &mut Changes) {
        self.in_play = true;
        self.epoch += 1;
        self.withdraw_all(out, |order| {
            (order.persistence == Persistence::Lapse).then_some(WithdrawReason::Lapsed(LapseReason::TurnedInPlay))
        });
        reached!("market.lapsed_in_play", !out.touched.orders.is_empty());
    }

    pub(super) fn enter_status(&mut self, status: MarketStatus, out: &mut Changes) {
        self.status = status;
        self.epoch += 1;
        self.finish(out, true);
    }

    pub(crate) fn has_guard(&self, rules: &Rules, guard: Option<&Vec<u16>>) -> bool {
        (self.rules, self.guard.as_ref()) == (rules, guard)
    }

    pub(crate) fn set_guard(&mut self, rules: &'static Rules, guard: Option<Vec<u16>>) {
        (self.rules, self.guard) = (rules, guard);
    }

    pub(super) fn is_ruled_out(&self, runner: u16) -> bool {
        self.guard.as_ref().is_some_and(|ruled_out| ruled_out.binary_search(&runner).is_ok())
    }

    /// While this is set, the market opens only in play.
    pub(crate) fn set_missed_start(&mut self, has_missed_start: bool) {
        self.has_missed_start = has_missed_start;
    }
}
