//! Samples of a call on a match and its view, and of a search and its answer.

use stakehold_actors::domain::{
    containers::paging::Paged,
    listing::{
        browse::{Browse, Browsed, Found, Group, Place},
        events::Category,
    },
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

const PLACE: Place = Place { time: 9, event: EventId(42), market: MARKET };

pub fn browse() -> Box<Browse> {
    Box::new(Browse {
        sport: Some(1),
        competition: Some(2),
        event: Some(EventId(3)),
        statuses: vec![MarketStatus::Open],
        in_play: Some(false),
        offered: true,
        text: "a".into(),
        per_event: false,
        after: Some(PLACE),
        limit: 5,
    })
}

pub fn browsed() -> Box<Browsed> {
    let found = Found { row: super::samples::row(), others: 2, score: board().live };
    let group = Group { sport: Some(Category { id: 1, name: "s".into() }), competition: None, markets: 3 };
    Box::new(Browsed { page: Paged { items: vec![found], next: Some(PLACE) }, groups: vec![group] })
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
