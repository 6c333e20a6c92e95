//! Matches that move after bets were made on them, and the list of those that wait for a trader.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Host, Lifecycle, amount_at_stake, suspend, transition};
use crate::domain::{
    base::Base,
    market::Market,
    matches::{MOVE_DAYS_MAX, Match, MatchAction, Wait, WaitingMatch},
    sportsbook::Sportsbook,
    types::{EventId, MarketStatus, Minor},
};

const DAY_MS: u64 = 86_400_000;
const WEEK_MS: u64 = 7 * DAY_MS;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Move {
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

impl Lifecycle {
    fn undecided_markets<'a>(&'a self, base: &'a Base, event: EventId) -> impl Iterator<Item = &'a Market> {
        let markets = base.markets.markets_in(event).unwrap_or_default().iter().filter_map(|id| base.markets.get(*id));
        markets.filter(|market| self.known_result(market).is_none())
    }

    /// Whether a market without a result has matched bets, tickets or unmatched orders.
    pub(super) fn has_bets(&self, base: &Base, book: &Sportsbook, event: EventId) -> bool {
        self.undecided_markets(base, event).any(|market| book.has_stakes(market) || market.put_up().is_positive())
    }

    /// The match's move, if it has bets and gets this start.
    fn move_to(&self, base: &Base, book: &Sportsbook, event: EventId, start: Option<u64>) -> Option<Move> {
        let known = base.matches.known.get(&event).filter(|_| base.rules.moved_matches)?;
        let first = || self.has_bets(base, book, event).then_some(Move { from: known.start, is_far: false });
        let so_far = self.moves.get(&event).copied().or_else(first)?;
        Some(Move { is_far: so_far.is_far || start.is_some_and(|start| so_far.is_far_from(start)), ..so_far })
    }

    /// Whether the match would wait for a trader with this start.
    pub(crate) fn would_wait(&self, base: &Base, book: &Sportsbook, event: EventId, start: Option<u64>) -> bool {
        self.move_to(base, book, event, start).is_some_and(|moved| moved.is_far)
    }

    /// Call this before the match gets the start.
    pub(super) fn note_move(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        event: EventId,
        start: Option<u64>,
    ) {
        let Some(moved) = self.move_to(turn, book, event, start) else { return };
        Arc::make_mut(&mut self.moves).insert(event, moved);
        // Its approver would keep the bets for another date than was proposed.
        turn.expire_proposals(event, |action| matches!(action, MatchAction::Keep { .. }));
        for id in Vec::from_iter(self.undecided_markets(turn, event).filter(|_| moved.is_far).map(Market::id)) {
            // An inactive market refuses, and has no orders.
            if suspend(turn, book, id).is_ok() {
                transition(turn, book, id, Market::cancel_unmatched).expect("the market exists");
            }
            book.end_prices(id);
        }
    }

    /// Whether the match neither opens nor takes a result until a trader voids or keeps it.
    pub(crate) fn has_moved(&self, base: &Base, event: EventId) -> bool {
        self.moves.get(&event).is_some_and(|moved| moved.is_far) && self.undecided_markets(base, event).next().is_some()
    }

    /// A short move stays on record, or several of them would add up unnoticed.
    pub(super) fn keep_match(&mut self, base: &Base, event: EventId) {
        if self.has_moved(base, event) {
            Arc::make_mut(&mut self.moves).remove(&event);
        }
    }

    pub(crate) fn moved_matches(&self, base: &Base) -> u64 {
        self.moves.keys().filter(|event| self.has_moved(base, **event)).count() as u64
    }

    pub(crate) fn waiting_matches(&self, base: &Base, book: &Sportsbook, now: Stamp) -> Vec<WaitingMatch> {
        let waiting = |(event, known): (&EventId, &Match)| {
            let wait = self
                .wait_after_move(base, book, now, *event, known)
                .or_else(|| self.wait_for_opening(base, now, *event, known))?;
            Some(WaitingMatch { event: base.markets.event(*event)?, start: known.start, wait })
        };
        base.matches.known.iter().filter_map(waiting).collect()
    }

    /// A match without a start is listed once no start to come can be near.
    fn wait_after_move(
        &self,
        base: &Base,
        book: &Sportsbook,
        now: Stamp,
        event: EventId,
        known: &Match,
    ) -> Option<Wait> {
        let is_overdue = |moved: &Move| known.start.is_none() && moved.from < Some(now) && moved.is_far_from(now);
        let moved = self.moves.get(&event).filter(|moved| moved.is_far || is_overdue(moved))?;
        let stakes = self.undecided_markets(base, event).filter_map(|market| amount_at_stake(base, book, market.id()));
        let at_stake = Minor(stakes.map(|amount| amount.0).reduce(i64::saturating_add)?);
        Some(Wait::Moved { from: moved.from, at_stake })
    }

    fn wait_for_opening(&self, base: &Base, now: Stamp, event: EventId, known: &Match) -> Option<Wait> {
        known
            .start
            .or_else(|| base.markets.events.get(&event)?.open_date)
            .filter(|due| (now..now + WEEK_MS).contains(due))?;
        let has = |status| self.undecided_markets(base, event).any(|market| market.status() == status);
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
