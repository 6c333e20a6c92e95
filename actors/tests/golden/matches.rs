//! Samples of a call on a match, and of its view.

use stakehold_actors::domain::{
    matches::{MatchAction, MatchCall, MatchMarket, MatchView, RuleKind, Scoreboard},
    types::{EventId, MarketStatus, Refusal},
};

use super::{MARKET, reference};

fn board() -> Scoreboard {
    Scoreboard { live: "2-1".parse().ok(), half_time: "1-0".parse().ok(), full_time: None }
}

pub fn call() -> Box<MatchCall> {
    Box::new(MatchCall {
        event: EventId(42),
        action: MatchAction::Score { report: board(), reference: reference("s") },
    })
}

pub fn view() -> Box<MatchView> {
    let market = MatchMarket {
        market: MARKET,
        name: "Half-time".into(),
        market_type: "HALF_TIME".into(),
        rule: Some(RuleKind::HalfTime),
        status: MarketStatus::Suspended,
        in_play: true,
        shut: Some(Refusal::MarketDecided),
        disagrees: false,
    };
    let (name, home, away) = ("A v B".into(), Some("A".into()), Some("B".into()));
    Box::new(MatchView { event: EventId(42), name, home, away, start: Some(9), board: board(), markets: vec![market] })
}
