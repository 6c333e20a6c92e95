//! The match and its markets.

use stakehold_actors::domain::{
    command::Command,
    listing::events::Event,
    matches::{Fixture, MatchAction, MatchCall, Rule, RuleKind, RuledMarket},
    sportsbook::{BookCommand, OddsSource, Offer},
    types::{EventId, MarketId, Minor},
};

use crate::rob::{exchange::Exchange, house::DELAY_S};

pub const EVENT: EventId = EventId(1);
pub const TEAMS: [&str; 2] = ["Ash", "Elm"];
const RULES: [(RuleKind, &[&str]); 9] = [
    (RuleKind::MatchOdds, &[]),
    (RuleKind::DrawNoBet, &[]),
    (RuleKind::OverUnder, &["1.5"]),
    (RuleKind::BothTeamsToScore, &[]),
    (RuleKind::CorrectScore, &[]),
    (RuleKind::HalfTime, &[]),
    (RuleKind::HalfTimeFullTime, &[]),
    (RuleKind::Handicap, &["-1", "-0.25", "0.5"]),
    (RuleKind::GoalLine, &["1.5", "2.25", "3.5"]),
];

pub fn call(action: MatchAction) -> Command {
    Command::Match { call: Box::new(MatchCall { event: EVENT, action }), is_firm: true }
}

pub fn offer(market: MarketId, limit: Minor) -> BookCommand {
    let offer = Offer {
        source: OddsSource::Feed,
        singles_limit: limit,
        multiples_limit: limit,
        related: Vec::new(),
        each_way: None,
    };
    BookCommand::SetOffer { market, offer: Some(offer) }
}

/// An exchange with the open match, and its markets.
pub fn opened(commission_bp: u32) -> (Exchange, Vec<MarketId>) {
    let market = |(kind, lines): (RuleKind, &[&str])| RuledMarket {
        rule: Rule { kind, lines: lines.iter().map(|line| line.parse().expect("it is a line")).collect() },
        name: None,
        bet_delay_s: DELAY_S,
        min_stake: Minor(1),
        max_stake: Minor::MAX_AMOUNT,
        commission_bp,
        market_cap: None,
        event_cap: None,
        cross_matching: false,
    };
    let mut exchange = Exchange::new();
    let event = Event { open_date: Some(exchange.now + 3_600_000), ..Event::named(EVENT, "Ash v Elm") };
    let fixture = Fixture { event, home: TEAMS[0].into(), away: TEAMS[1].into(), markets: RULES.map(market).into() };
    exchange.must(call(MatchAction::Create(fixture.into())));
    exchange.must(call(MatchAction::Open));
    let markets = exchange.cell.match_view(exchange.now, EVENT).expect("it was created").markets;
    (exchange, markets.iter().map(|market| market.market).collect())
}
