//! Settles, corrects or voids the markets of an event in one step.

use super::{Host, Lifecycle, proposals::expire_scores, rule_out, suspend, transition};
use crate::domain::{
    base::{Base, operator_call},
    market::Market,
    matches::{MatchAction, MatchCall, Scoreboard, Scored},
    retries::references::{Key, Known},
    sportsbook::Sportsbook,
    types::{EventId, MarketId, MarketResult, MarketStatus, Reference, Refusal},
};

/// What a score, an abandonment or a void would do.
#[derive(Default)]
pub(crate) struct Ruling {
    board: Option<Scoreboard>,
    pub results: Vec<(MarketId, MarketResult)>,
    /// Markets in which the same result rests.
    repeated: Vec<MarketId>,
    /// Markets that get no result yet, but whose result depends on a new half-time score.
    pub affected: Vec<MarketId>,
    pub is_correction: bool,
}

impl Lifecycle {
    /// A score leaves alone the markets that were settled by hand, and those that are final.
    pub(crate) fn ruling(&self, base: &Base, event: EventId, action: &MatchAction) -> Result<Ruling, Refusal> {
        let mut ruling = Ruling::default();
        let report = match *action {
            MatchAction::Score { report, .. } => Some(report),
            MatchAction::Void { .. } | MatchAction::Abandon { .. } => {
                let is_void = matches!(action, MatchAction::Void { .. });
                let markets = base.markets.markets_in(event)?.iter().filter_map(|id| base.markets.get(*id));
                let is_open = |market: &&Market| match is_void {
                    true => market.result().is_none(),
                    false => self.known_result(market).is_none() && base.matches.scored(market).is_none(),
                };
                for market in markets.filter(is_open) {
                    ruling.is_correction |= self.known_result(market).is_some_and(|rests| *rests != MarketResult::Void);
                    ruling.results.push((market.id(), MarketResult::Void));
                }
                if is_void {
                    return Ok(ruling);
                }
                None
            }
            _ => return Ok(ruling),
        };
        let known = base.matches.known.get(&event).ok_or(Refusal::NotAMatch)?;
        if self.has_moved(base, event) && report.is_none_or(|report| report != report.goal()) {
            return Err(Refusal::MatchMoved);
        }
        let board = match report {
            Some(report) => known.board.with(report)?,
            None if known.board.full_time.is_some() => return Err(Refusal::ScoreConflict),
            None => known.board,
        };
        ruling.board = Some(board);
        for Scored { market: id, rule, settlement } in &known.markets {
            let follows = |market: &&Market| market.settlement() == *settlement && !market.finalised();
            let Some(market) = base.markets.get(*id).filter(follows) else { continue };
            // While an abandonment rests, it follows every goal.
            let is_abandoned = self.pending.get(id).is_some_and(|pending| pending.is_score)
                && rule.result(known.board, market.definition()).is_none();
            let due = report.and_then(|_| rule.result(board, market.definition()));
            let due =
                due.or_else(|| (report.is_none() || is_abandoned).then(|| rule.abandoned(board, market.definition())));
            let Some(result) = due.filter(|due| market.result() != Some(due)) else {
                let is_affected = rule.needs_half_time() && board.half_time != known.board.half_time;
                ruling.affected.extend(is_affected.then_some(*id));
                continue;
            };
            if market.settling() {
                return Err(Refusal::Busy);
            }
            // A report says nothing about the periods that it leaves out.
            let names_end = report.is_none_or(|report| rule.last_score(report).is_some());
            let names_half = rule.needs_half_time() && report.is_some_and(|report| report.half_time.is_some());
            match self.pending.get(id) {
                Some(pending) if pending.result == result => ruling.repeated.extend(names_end.then_some(*id)),
                Some(_) if !names_end && !names_half && !is_abandoned => {}
                pending => {
                    ruling.is_correction |= *settlement > 0 || pending.is_some();
                    ruling.results.push((*id, result));
                }
            }
        }
        Ok(ruling)
    }

    /// A refusal is not stored, because the call may fit once a payout has ended or another score is corrected.
    pub(super) fn decide_event(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        call: &MatchCall,
        reference: &Reference,
        content: u64,
    ) -> Result<(), Refusal> {
        let mut action = call.action.clone();
        // An approved score's goal took effect when it was proposed, and others may have followed.
        if let (MatchAction::Score { report, .. }, Some(known)) = (&mut action, turn.matches.known.get(&call.event))
            && turn.mandate().is_approved
            && *report != report.goal()
            && known.board.takes_goal_of(*report)
        {
            report.live = None;
        }
        let is_new = turn.verdicts.lookup_call(Key::operator(reference), content) == Known::New;
        let Ruling { board, results, repeated, .. } =
            if is_new { self.ruling(turn, call.event, &action)? } else { Ruling::default() };
        operator_call(turn, reference, content, |turn| {
            for (id, result) in results {
                self.settle_or_correct(turn, book, id, result, board.is_some());
            }
            if turn.mandate().rest_s.is_none() {
                repeated.into_iter().for_each(|id| self.pay_pending(turn, book, id));
            }
            board.into_iter().for_each(|board| self.show_score(turn, book, call.event, board));
            Ok(())
        })
    }

    fn settle_or_correct(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        id: MarketId,
        result: MarketResult,
        is_score: bool,
    ) {
        if turn.markets.get(id).is_some_and(|market| market.status() == MarketStatus::Inactive) {
            transition(turn, book, id, Market::skip_opening).expect("the market exists");
        }
        let settled = match turn.markets.get(id).map_or(0, Market::settlement) {
            0 => self.give_result(turn, book, id, result, is_score),
            _ => self.begin_payout(turn, book, id, is_score, |market, changes| market.resettle(result, changes)),
        };
        settled.expect("a ruling has only results that fit");
    }

    /// A goal, also one that is taken back, suspends every market and cancels the orders that were priced without it.
    /// A half-time score does that to the markets that depend on it.
    fn show_score(&mut self, turn: &mut impl Host, book: &mut Sportsbook, event: EventId, board: Scoreboard) {
        let Some(known) = turn.matches.known.get_mut(&event) else { return };
        let before = std::mem::replace(&mut known.board, board);
        let is_goal = before.live.unwrap_or_default() != board.live.unwrap_or_default();
        let of_half_time = known.markets.iter().filter(|scored| scored.rule.needs_half_time());
        let halved = Vec::from_iter(of_half_time.filter(|_| before.half_time != board.half_time).map(|it| it.market));
        let ids = known.markets.iter().map(|scored| scored.market);
        let undecided = Vec::from_iter(ids.filter(|id| known.decides(*id, before) && !known.decides(*id, board)));
        self.note_revealed(turn, undecided);
        expire_scores(turn, event, before, board);
        for id in turn.markets.markets_in(event).unwrap_or_default().to_vec() {
            let is_news = is_goal || halved.contains(&id);
            let is_due = is_news || self.require_may_open(turn, turn.proposals(), turn.now(), id).is_err();
            // Inactive and closed markets refuse.
            let is_suspended = is_due && suspend(turn, book, id).is_ok();
            if is_suspended && is_news {
                transition(turn, book, id, Market::cancel_lapsing).expect("the market exists");
            }
            if is_news && turn.rules.consistent_prices {
                book.end_prices(id);
            }
            rule_out(turn, book, id);
        }
    }
}
