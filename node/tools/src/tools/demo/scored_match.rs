//! An endless series of football matches with handicaps and goal lines, which run by their score.

use std::time::Duration;

use futures::future::join_all;
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        listing::events::Event,
        matches::{Fixture, MatchAction, MatchCall, MatchMarket, MatchView, Rule, RuleKind, RuledMarket, Scoreboard},
        trading::lines::Handicap,
        types::{EventId, MarketStatus, Minor, RunnerId, Score},
    },
};

use super::{
    Demo, MAKER, TAKER,
    fixtures::{BET_DELAY_S, EVENTS, SCHEDULED, STRIDE},
    odds,
    sports::FOOTBALL,
    tolerate,
};
use crate::{
    client::{ClientError, unexpected},
    tools::bots::{Bot, Stage, noise::Seed},
};

/// Follows those of the other series.
const SERIES: u64 = SCHEDULED.len() as u64;
const TEAMS: [&str; 5] = ["Thornwick", "Lowford Town", "Ashby Rangers", "Saltcombe", "Whitlow Park"];
const LEAD_MS: u64 = 10_000;
const LENGTH_MS: u64 = 600_000;
/// Between two moves, and so the length of the suspension after a goal.
const PAUSE: Duration = Duration::from_secs(3);

/// Never returns. `known` are the events that have markets already.
pub async fn run(demo: &Demo, known: impl Iterator<Item = EventId>) {
    let own = known.map(|event| event.0).filter(|id| EVENTS.contains(id) && id % STRIDE == SERIES);
    let mut id = own.max().unwrap_or(EVENTS.start + SERIES);
    loop {
        let create = MatchAction::Create(Box::new(fixture(EventId(id), demo.clock.now_ms() + LEAD_MS)));
        if let Some(view) = tolerate(call(demo, EventId(id), create).await) {
            let bot = |market: &MatchMarket| {
                let stage = Stage { market: market.market, maker: MAKER, taker: TAKER };
                Bot::new(demo.exchange.clone(), stage, demo.entropy.clone(), demo.entropy.next_u64())
            };
            let mut live =
                Live { demo, event: view.event, bots: view.markets.iter().map(bot).collect(), reopens: true };
            while tolerate(live.step().await) != Some(false) {
                tokio::time::sleep(PAUSE).await;
            }
            id += STRIDE;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn fixture(id: EventId, start: u64) -> Fixture {
    let [home, away] = [0, 1].map(|side| TEAMS[(id.0 / STRIDE * 2 + side) as usize % TEAMS.len()]);
    let market = |kind, quarters: &[i64]| RuledMarket {
        rule: Rule { kind, lines: quarters.iter().copied().filter_map(Handicap::from_quarters).collect() },
        name: None,
        bet_delay_s: BET_DELAY_S,
        min_stake: Minor(100),
        max_stake: Minor(1_000_000),
        commission_bp: 200,
        market_cap: None,
        event_cap: None,
        cross_matching: false,
    };
    Fixture {
        event: Event { open_date: Some(start), ..FOOTBALL.event(id, &format!("{home} v {away}"), FOOTBALL.venues[1]) },
        home: home.into(),
        away: away.into(),
        markets: vec![market(RuleKind::Handicap, &[-2, -1, 1]), market(RuleKind::GoalLine, &[9, 12])],
    }
}

async fn call(demo: &Demo, event: EventId, action: MatchAction) -> Result<MatchView, ClientError> {
    view(demo, Request::Match(Box::new(MatchCall { event, action }))).await
}

async fn view(demo: &Demo, request: Request) -> Result<MatchView, ClientError> {
    match demo.exchange.call(request).await? {
        Response::Match(view) => Ok(*view),
        other => Err(unexpected(&other)),
    }
}

struct Live<'a> {
    demo: &'a Demo,
    event: EventId,
    bots: Vec<Bot>,
    /// Whether the markets are shut by the demo. The operator's suspension lasts until the next goal.
    reopens: bool,
}

impl Live<'_> {
    /// Returns whether the match goes on.
    async fn step(&mut self) -> Result<bool, ClientError> {
        let (demo, event) = (self.demo, self.event);
        let known = view(demo, Request::GetMatch { event }).await?;
        let unsettled = || known.markets.iter().filter(|market| market.status != MarketStatus::Closed);
        let Some(start) = known.start.filter(|_| unsettled().next().is_some()) else {
            return Ok(unsettled().next().is_some());
        };
        let played = demo.clock.now_ms().checked_sub(start);
        let progress = (played.unwrap_or(0) as f64 / LENGTH_MS as f64).min(1.0);
        let score = |progress| odds::score(Seed(event.0), progress);
        let report = Scoreboard {
            live: played.map(|_| score(progress)),
            half_time: (progress >= 0.5).then(|| score(0.5)),
            full_time: (progress >= 1.0).then(|| score(1.0)),
        };
        if known.board != report {
            self.reopens = true;
            call(demo, event, MatchAction::TurnInPlay { bet_delay_s: None }).await?;
            let action = MatchAction::Score { report, reference: demo.reference() };
            view(demo, Request::ConfirmedMatch(Box::new(MatchCall { event, action }))).await?;
            return Ok(true);
        }
        if self.reopens {
            call(demo, event, MatchAction::Open).await?;
            self.reopens = false;
        }
        let trade = async |(bot, market): (&mut Bot, &MatchMarket)| {
            let runners = demo.view(market.market).await?.runners.into_iter().map(|runner| runner.runner);
            let is_handicap = market.rule == Some(RuleKind::Handicap);
            let chance =
                |runner| (runner, odds::on_line(Seed(event.0), progress, |score| lead(is_handicap, runner, score)));
            bot.trade(&Vec::from_iter(runners.map(chance))).await
        };
        join_all(self.bots.iter_mut().zip(&known.markets).map(trade)).await.into_iter().try_for_each(|done| done)?;
        Ok(true)
    }
}

/// The quarters of a goal by which the runner beats its line.
fn lead(is_handicap: bool, runner: RunnerId, Score { home, away }: Score) -> i32 {
    let (home, away, line) = (4 * i32::from(home), 4 * i32::from(away), runner.handicap().quarters());
    match (is_handicap, runner.selection() == RunnerId(1)) {
        (true, true) => home - away + line,
        (true, false) => away - home + line,
        (false, true) => line - home - away,
        (false, false) => home + away - line,
    }
}
