//! Matches that move after bets were made on them, and the list of those that wait for a trader.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    market::Market,
    matches::{MOVE_DAYS_MAX, Match, Wait, WaitingMatch},
    types::{EventId, MarketStatus, Minor},
};

const DAY_MS: u64 = 86_400_000;
const WEEK_MS: u64 = 7 * DAY_MS;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Move {
    /// The start for which the bets were made. Several short moves add up from it.
    from: Option<u64>,
    /// Stays set if the match moves back, because the orders are gone and a trader may have announced it.
    is_far: bool,
}

impl Move {
    fn is_far_from(self, time: u64) -> bool {
        self.from.is_none_or(|from| from.abs_diff(time) > MOVE_DAYS_MAX * DAY_MS)
    }
}

impl Cell {
    fn undecided_markets(&self, event: EventId) -> impl Iterator<Item = &Market> {
        let markets = self.markets_in(event).unwrap_or_default().iter().filter_map(|id| self.market(*id));
        markets.filter(|market| self.known_result(market).is_none())
    }

    /// Whether a market without a result has matched bets, tickets or unmatched orders.
    pub(super) fn has_bets(&self, event: EventId) -> bool {
        self.undecided_markets(event).any(|market| self.has_stakes(market) || market.put_up().is_positive())
    }

    /// The match's move, if it has bets and gets this start.
    fn move_to(&self, event: EventId, start: Option<u64>) -> Option<Move> {
        let known = self.matches.get(&event).filter(|_| self.rules.moved_matches)?;
        let first = || self.has_bets(event).then_some(Move { from: known.start, is_far: false });
        let so_far = self.moves.get(&event).copied().or_else(first)?;
        Some(Move { is_far: so_far.is_far || start.is_some_and(|start| so_far.is_far_from(start)), ..so_far })
    }

    /// Whether the match would wait for a trader with this start.
    pub(super) fn would_wait(&self, event: EventId, start: Option<u64>) -> bool {
        self.move_to(event, start).is_some_and(|moved| moved.is_far)
    }

    /// Call this before the match gets the start.
    pub(super) fn note_move(&mut self, ctx: &mut ApplyContext<'_>, event: EventId, start: Option<u64>) {
        let Some(moved) = self.move_to(event, start) else { return };
        Arc::make_mut(&mut self.moves).insert(event, moved);
        self.expire_keeping(ctx.stamp, event);
        for id in Vec::from_iter(self.undecided_markets(event).filter(|_| moved.is_far).map(Market::id)) {
            // An inactive market refuses, and has no orders.
            if self.suspend(ctx, id).is_ok() {
                self.transition(ctx, id, Market::cancel_unmatched).expect("the market exists");
            }
            self.end_prices(id);
        }
    }

    /// Whether the match neither opens nor takes a result until a trader voids or keeps it.
    pub(super) fn has_moved(&self, event: EventId) -> bool {
        self.moves.get(&event).is_some_and(|moved| moved.is_far) && self.undecided_markets(event).next().is_some()
    }

    /// A short move stays on record, or several of them would add up unnoticed.
    pub(super) fn keep_match(&mut self, event: EventId) {
        if self.has_moved(event) {
            Arc::make_mut(&mut self.moves).remove(&event);
        }
    }

    /// The number of matches that wait to be voided or kept.
    pub fn moved_matches(&self) -> u64 {
        self.moves.keys().filter(|event| self.has_moved(**event)).count() as u64
    }

    pub fn waiting_matches(&self, now: Stamp) -> Vec<WaitingMatch> {
        let waiting = |(event, known): (&EventId, &Match)| {
            let wait =
                self.wait_after_move(now, *event, known).or_else(|| self.wait_for_opening(now, *event, known))?;
            Some(WaitingMatch { event: self.event(*event)?, start: known.start, wait })
        };
        self.matches.iter().filter_map(waiting).collect()
    }

    /// A match without a start is listed once no start to come can be near.
    fn wait_after_move(&self, now: Stamp, event: EventId, known: &Match) -> Option<Wait> {
        let is_overdue = |moved: &Move| known.start.is_none() && moved.from < Some(now) && moved.is_far_from(now);
        let moved = self.moves.get(&event).filter(|moved| moved.is_far || is_overdue(moved))?;
        let stakes = self.undecided_markets(event).filter_map(|market| self.amount_at_stake(market.id()));
        let at_stake = Minor(stakes.map(|amount| amount.0).reduce(i64::saturating_add)?);
        Some(Wait::Moved { from: moved.from, at_stake })
    }

    fn wait_for_opening(&self, now: Stamp, event: EventId, known: &Match) -> Option<Wait> {
        known.start.or_else(|| self.events.get(&event)?.open_date).filter(|due| (now..now + WEEK_MS).contains(due))?;
        let has = |status| self.undecided_markets(event).any(|market| market.status() == status);
        if has(MarketStatus::Open) {
            return None;
        }
        if has(MarketStatus::Suspended) {
            Some(Wait::Suspended)
        } else {
            has(MarketStatus::Inactive).then_some(Wait::Unopened)
        }
    }
}
