//! Matches, their scores and their markets as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    listing::events::Event,
    matches::{
        Fixture, MatchMarket as ApiMarket, MatchView, Rule, RuleKind, RuledMarket, Scoreboard, Wait,
        WaitingMatch as ApiWaiting,
    },
    types::{EventId, MarketId, MarketStatus, Minor, Reference, Refusal},
};
use utoipa::ToSchema;

use super::{
    all,
    catalogue::Category,
    lines::{Goals, Line},
    mirror, named, time,
};

/// A match and the markets that it is to have. For a match that exists, only the missing markets count.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PutMatch {
    #[schema(max_length = 48, example = "Arsenal")]
    pub home: String,
    #[schema(max_length = 48, example = "Chelsea")]
    pub away: String,
    /// The kick-off. Without one, no market can open.
    #[serde(default, deserialize_with = "time::optional", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Time>)]
    pub start: Option<u64>,
    #[schema(max_items = 64)]
    pub markets: Vec<NewMatchMarket>,
    /// The event's name. Defaults to `HOME v AWAY`.
    pub name: Option<String>,
    pub sport: Option<Category>,
    pub competition: Option<Category>,
    pub region: Option<String>,
    pub country: Option<String>,
    pub timezone: Option<String>,
    pub venue: Option<String>,
}

/// A market whose rule gives its runners and its result. The other fields are those of any new market.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMatchMarket {
    #[schema(value_type = named::ScoreRule)]
    pub rule: RuleKind,
    /// The home team's handicaps, the goal lines, or the one line of `OVER_UNDER`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<f64>)]
    pub lines: Vec<Line>,
    /// Has no effect, because the rule names the market.
    pub name: Option<String>,
    /// Defaults to 5.
    pub bet_delay_s: Option<u16>,
    #[schema(value_type = Option<named::Amount>)]
    pub min_stake: Option<Minor>,
    #[schema(value_type = Option<named::Amount>)]
    pub max_stake: Option<Minor>,
    pub commission_bp: Option<u32>,
    #[schema(value_type = Option<i64>, minimum = 0)]
    pub market_cap: Option<Minor>,
    #[schema(value_type = Option<i64>, minimum = 0)]
    pub event_cap: Option<Minor>,
    #[serde(default)]
    pub cross_matching: bool,
}

impl From<NewMatchMarket> for RuledMarket {
    fn from(market: NewMatchMarket) -> Self {
        Self {
            rule: Rule { kind: market.rule, lines: market.lines.into_iter().map(|line| line.0).collect() },
            name: market.name,
            bet_delay_s: market.bet_delay_s.unwrap_or(super::new_market::BET_DELAY_S),
            min_stake: market.min_stake.unwrap_or(Minor(100)),
            max_stake: market.max_stake.unwrap_or(Minor::MAX_AMOUNT),
            commission_bp: market.commission_bp.unwrap_or(0),
            market_cap: market.market_cap,
            event_cap: market.event_cap,
            cross_matching: market.cross_matching,
        }
    }
}

impl From<RuledMarket> for NewMatchMarket {
    fn from(market: RuledMarket) -> Self {
        Self {
            rule: market.rule.kind,
            lines: market.rule.lines.into_iter().map(Line).collect(),
            name: market.name,
            bet_delay_s: Some(market.bet_delay_s),
            min_stake: Some(market.min_stake),
            max_stake: Some(market.max_stake),
            commission_bp: Some(market.commission_bp),
            market_cap: market.market_cap,
            event_cap: market.event_cap,
            cross_matching: market.cross_matching,
        }
    }
}

impl PutMatch {
    pub fn into_fixture(self, event: EventId) -> Fixture {
        let Self { home, away, start, markets, name, sport, competition, region, country, timezone, venue } = self;
        let name = name.unwrap_or_else(|| format!("{home} v {away}"));
        let (sport, competition) = (sport.map(Into::into), competition.map(Into::into));
        let country = country.map(|code| code.trim().to_ascii_uppercase());
        let event = Event { event, name, sport, competition, region, country, timezone, venue, open_date: start };
        Fixture { event, home, away, markets: all(markets) }
    }
}

impl From<Fixture> for PutMatch {
    fn from(Fixture { event, home, away, markets }: Fixture) -> Self {
        let Event { name, sport, competition, region, country, timezone, venue, open_date: start, .. } = event;
        let (name, sport, competition) = (Some(name), sport.map(Into::into), competition.map(Into::into));
        Self { home, away, start, markets: all(markets), name, sport, competition, region, country, timezone, venue }
    }
}

/// The goals of normal time. What is left out stays as it is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportScore {
    /// A change suspends the event, and cancels its `LAPSE` orders.
    pub live: Option<Goals>,
    /// Final for the first half, so it settles or corrects markets.
    pub half_time: Option<Goals>,
    /// Final for the match, likewise.
    pub full_time: Option<Goals>,
    /// Pays at once, without the rest. Only the operator's token may say so.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub confirmed: bool,
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct WaitingMatches {
    /// Earliest first.
    pub matches: Vec<WaitingMatch>,
    /// False if a cell did not answer.
    pub complete: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct WaitingMatch {
    pub event: u64,
    pub name: String,
    pub competition: Option<String>,
    /// `null` if the match is postponed or has no time yet.
    pub start: Option<u64>,
    pub cause: WaitCause,
    /// Of a moved match: the start for which its bets were made, if that is known, and their sum.
    pub moved_from: Option<u64>,
    pub at_stake: Option<i64>,
}

/// A moved match is to be voided or kept. The others are due within a week, and have no open market.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum WaitCause {
    Moved,
    Unopened,
    Suspended,
}

impl From<ApiWaiting> for WaitingMatch {
    fn from(ApiWaiting { event, start, wait }: ApiWaiting) -> Self {
        let (cause, moved_from, at_stake) = match wait {
            Wait::Moved { from, at_stake } => (WaitCause::Moved, from, Some(at_stake.0)),
            Wait::Unopened => (WaitCause::Unopened, None, None),
            Wait::Suspended => (WaitCause::Suspended, None, None),
        };
        let competition = event.competition.map(|competition| competition.name);
        Self { event: event.event.0, name: event.name, competition, start, cause, moved_from, at_stake }
    }
}

fn board_in(scores: [Option<Goals>; 3]) -> Scoreboard {
    let [live, half_time, full_time] = scores.map(|score| score.map(Into::into));
    Scoreboard { live, half_time, full_time }
}

fn board_out(board: Scoreboard) -> [Option<Goals>; 3] {
    [board.live, board.half_time, board.full_time].map(|score| score.map(Into::into))
}

impl ReportScore {
    pub fn new(report: Scoreboard, confirmed: bool, reference: Reference) -> Self {
        let [live, half_time, full_time] = board_out(report);
        Self { live, half_time, full_time, confirmed, reference: Some(reference) }
    }

    pub fn into_parts(self) -> (Scoreboard, Option<Reference>) {
        (board_in([self.live, self.half_time, self.full_time]), self.reference)
    }
}

/// An event's markets, with its teams and score if it is a match.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Match {
    #[schema(value_type = u64)]
    pub event: EventId,
    pub name: String,
    pub home: Option<String>,
    pub away: Option<String>,
    pub start: Option<u64>,
    pub live: Option<Goals>,
    pub half_time: Option<Goals>,
    pub full_time: Option<Goals>,
    pub markets: Vec<MatchMarket>,
}

mirror! {
    MatchMarket = ApiMarket {
        #[schema(value_type = u64)]
        market: MarketId,
        name: String,
        market_type: String,
        #[schema(value_type = Option<named::ScoreRule>)]
        rule: Option<RuleKind>,
        #[schema(value_type = named::MarketStatus)]
        status: MarketStatus,
        in_play: bool,
        /// Why an inactive or suspended market cannot open.
        #[schema(value_type = Option<String>, example = "MARKET_DECIDED")]
        shut: Option<Refusal>,
        /// The market has another result than the score gives, because it was settled by hand or is final.
        disagrees: bool,
    }
}

impl From<MatchView> for Match {
    fn from(MatchView { event, name, home, away, start, board, markets }: MatchView) -> Self {
        let [live, half_time, full_time] = board_out(board);
        Self { event, name, home, away, start, live, half_time, full_time, markets: all(markets) }
    }
}

impl From<Match> for MatchView {
    fn from(Match { event, name, home, away, start, live, half_time, full_time, markets }: Match) -> Self {
        Self { event, name, home, away, start, board: board_in([live, half_time, full_time]), markets: all(markets) }
    }
}
