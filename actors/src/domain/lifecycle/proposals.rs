//! What keeps a market shut while a command waits for a second person.

use super::{
    Host, Lifecycle,
    matches::suspend_all,
    related::{News, news_of_removal, news_of_result},
    suspend,
};
use crate::domain::{
    base::Base,
    matches::{MatchAction, MatchCall, Scoreboard},
    sportsbook::Sportsbook,
    types::{EventId, MarketId, MarketResult, Refusal, RunnerId},
};

/// A command that waits for a second person, as far as it concerns markets.
#[derive(Clone, Copy)]
pub(crate) struct Proposal<'a> {
    /// The market whose result, correction or non-runner this is.
    pub market: Option<MarketId>,
    pub act: Proposed<'a>,
}

#[derive(Clone, Copy)]
pub(crate) enum Proposed<'a> {
    Result(MarketId, &'a MarketResult),
    Removal(MarketId, RunnerId),
    Match(&'a MatchCall),
    /// A void of the event's bets in a span of time.
    Span(EventId),
    Other,
}

pub(crate) trait Proposals {
    fn waiting(&self) -> impl Iterator<Item = Proposal<'_>>;
}

impl Lifecycle {
    /// Whether a proposal waits that would change what the market pays. Another score stops all markets of its match.
    pub(super) fn is_contested(&self, base: &Base, proposals: &impl Proposals, id: MarketId) -> bool {
        let event = base.markets.get(id).map(|market| market.definition().event);
        proposals.waiting().any(|proposal| match proposal.act {
            Proposed::Match(call) => {
                Some(call.event) == event
                    && self.ruling(base, call.event, &call.action).is_ok_and(|ruling| ruling.is_correction)
            }
            act => proposal.market == Some(id) || would_decide(base, act, id),
        })
    }
}

/// Suspends the markets that a new proposal is about, so that they take no bets on a known result meanwhile.
pub(crate) fn shut_for(turn: &mut impl Host, book: &mut Sportsbook, proposal: Proposal<'_>) {
    if let Some(market) = proposal.market {
        // A market that is inactive or closed refuses, and takes no bets anyway.
        let _ = suspend(turn, book, market);
    }
    for (market, _) in news_of(turn, proposal.act) {
        let _ = suspend(turn, book, market);
    }
    match proposal.act {
        Proposed::Match(call) if !matches!(call.action, MatchAction::Open | MatchAction::SetCommission { .. }) => {
            suspend_all(turn, book, call.event)
        }
        Proposed::Span(event) => suspend_all(turn, book, event),
        _ => {}
    }
}

/// Keeps a market from reopening or becoming final while its result, correction or non-runner waits.
pub(crate) fn require_no_proposal(base: &Base, proposals: &impl Proposals, market: MarketId) -> Result<(), Refusal> {
    let waits = proposals.waiting().any(|proposal| keeps_shut(base, proposal, market));
    if waits { Err(Refusal::ApprovalPending) } else { Ok(()) }
}

fn keeps_shut(base: &Base, proposal: Proposal<'_>, market: MarketId) -> bool {
    proposal.market == Some(market)
        || would_decide(base, proposal.act, market)
        || news_of(base, proposal.act).iter().any(|(related, _)| *related == market)
}

/// The markets whose outcome a proposed result or non-runner has told.
pub(crate) fn told_by(base: &Base, proposal: Proposal<'_>) -> Vec<MarketId> {
    let event = match proposal.act {
        Proposed::Match(call) => Some(call.event),
        Proposed::Result(market, _) | Proposed::Removal(market, _) => {
            base.markets.get(market).map(|it| it.definition().event)
        }
        Proposed::Span(_) | Proposed::Other => None,
    };
    let markets = event.and_then(|event| base.markets.markets_in(event).ok()).unwrap_or_default();
    markets.iter().copied().filter(|id| keeps_shut(base, proposal, *id)).collect()
}

/// The other markets that the act would tell something about.
fn news_of(base: &Base, act: Proposed<'_>) -> Vec<(MarketId, News)> {
    match act {
        Proposed::Removal(market, runner) => news_of_removal(base, market, runner),
        Proposed::Result(market, result) => news_of_result(base, market, result),
        Proposed::Match(_) | Proposed::Span(_) | Proposed::Other => Vec::new(),
    }
}

/// Whether the act, as one on the market's whole event, would decide or correct the market.
fn would_decide(base: &Base, act: Proposed<'_>, id: MarketId) -> bool {
    let event = base.markets.get(id).map(|market| market.definition().event);
    match act {
        Proposed::Span(own) => Some(own) == event,
        Proposed::Match(call) if Some(call.event) == event => match (&call.action, base.matches.known.get(&call.event))
        {
            (MatchAction::Score { report, .. }, Some(known)) => {
                // Every price depends on a goal that cannot take effect before the approval.
                let has_late_goal = base.rules.results_rest && !known.board.takes_goal_of(*report);
                has_late_goal || known.board.with(*report).is_ok_and(|board| known.decides(id, board))
            }
            (action, _) => matches!(action, MatchAction::Void { .. } | MatchAction::Abandon { .. }),
        },
        _ => false,
    }
}

/// A proposed score for a period whose score has just changed would now overwrite it, and an abandonment would pay by
/// another score than its approver sees.
pub(super) fn expire_scores(turn: &mut impl Host, event: EventId, before: Scoreboard, after: Scoreboard) {
    turn.expire_proposals(event, |action| match *action {
        MatchAction::Score { report, .. } => {
            report.half_time.is_some() && before.half_time != after.half_time
                || report.full_time.is_some() && before.full_time != after.full_time
        }
        MatchAction::Abandon { .. } => before != after,
        _ => false,
    });
}
