//! A football match with all its markets. Its operator prices them from one model of the score. An honest public may offer
//! bets too, and goes by the runners' names. The feed can miss a goal, a goal can be disallowed, and the league may have an
//! insider.

pub mod fixture;
mod scores;

use std::{collections::BTreeMap, fmt, rc::Rc};

use stakehold_actors::domain::{
    command::{AdminCommand, Command, Verdict},
    corrections::Fix,
    matches::{MatchAction, Scoreboard},
    ordering::{
        batch::{BatchOrder, NewOrder},
        order_details::OrderRefs,
    },
    sportsbook::{BookCommand, HouseTerms, PRICES},
    staff::{Policy, Safeguards},
    trading::ladder::Tick,
    types::{AccountId, Actor, MarketId, MarketStatus, Minor, RunnerId, Score, Side, StaffId},
};

use self::{
    fixture::{EVENT, call, offer, opened},
    scores::{Chances, End, ends},
};
use super::{
    exchange::{Exchange, REST_S},
    house::{AFTER_DELAY_MS, DELAY_S, House, LIMIT},
    insider::Abuse,
    league::{ACCOUNTS, FLOAT, League},
    moves::{self, Act, Move, Order, SMALL, Slip, When},
};
use crate::rng::Rng;

/// The market threshold of four eyes. It is far below the default, so that the search's stakes can exceed it.
pub const THRESHOLD: Minor = Minor(100_000);
const PUBLIC: AccountId = AccountId(9);
/// What the public risks on each runner, in hundredths.
const PUBLIC_RISK: i64 = 10_000_000_000;
const TRADER: Actor = Actor::Staff(StaffId(1));
/// A trader and a key.
const INSIDERS: [Actor; 2] = [Actor::Staff(StaffId(2)), Actor::Staff(StaffId(123_456_007))];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Story {
    Quiet,
    Goal,
    /// Staff void the span from the goal to the decision.
    DisallowedGoal,
    /// The first final score lacks a goal. It is corrected within the rest.
    MissedGoal,
}

#[derive(Clone, Copy, Debug)]
pub struct Future {
    story: Story,
    end: End,
}

struct Setup {
    markets: Vec<MarketId>,
    /// The runner that each name stands for.
    names: BTreeMap<(MarketId, String), RunnerId>,
    expected_goals: [f64; 2],
    /// Other expected goals, and the markets that the feed has repriced for them so far.
    team_news: Option<([f64; 2], Vec<MarketId>)>,
    /// `None` before the kick-off.
    live: Option<Score>,
    stories: Vec<Story>,
    /// The goal of those stories.
    goal: Score,
    margin_percent: i64,
    commission_bp: u32,
    has_sportsbook: bool,
    has_public: bool,
    /// Whether the markets reopen after a goal before the league can act.
    is_prompt: bool,
    insider: Option<Actor>,
}

#[derive(Clone)]
pub struct Football {
    exchange: Exchange,
    setup: Rc<Setup>,
    /// What the crowd has seen.
    live: Score,
    end: Option<End>,
    public_prices: BTreeMap<(MarketId, RunnerId), Tick>,
}

impl Football {
    pub fn new(rng: &mut Rng) -> Self {
        let commission_bp = *rng.pick(&[0, 0, 500]);
        let (mut exchange, markets) = opened(commission_bp);
        let runners = |id: &MarketId| {
            let (id, view) = (*id, exchange.cell.market_view(*id).expect("the market exists"));
            view.runners.into_iter().map(move |runner| ((id, runner.name), runner.runner))
        };
        let names = markets.iter().flat_map(runners).collect();
        let [expected_goals, revised] = [(); 2].map(|()| [(); 2].map(|()| rng.between(5, 25) as f64 / 10.0));
        let goals = [Score { home: 1, away: 0 }, Score { home: 0, away: 1 }];
        let live = rng.percent(50).then(|| *rng.pick(&[Score::default(), goals[0], goals[1]]));
        let (has_public, insider) = (rng.percent(50), rng.percent(50).then(|| *rng.pick(&INSIDERS)));
        // The public would lose to anyone who hears news first, and a second person can confirm a wrong score.
        let has_news = !has_public && rng.percent(60);
        let stories = match (rng.percent(50), insider, live) {
            (true, None, _) => vec![Story::Quiet, Story::MissedGoal],
            (_, _, Some(_)) => vec![Story::Quiet, Story::Goal, Story::DisallowedGoal],
            _ => vec![Story::Quiet],
        };
        let setup = Setup {
            team_news: has_news.then(|| (revised, markets.iter().copied().filter(|_| rng.percent(30)).collect())),
            markets,
            names,
            expected_goals,
            live,
            stories,
            goal: *rng.pick(&goals),
            margin_percent: rng.between(2, 20),
            commission_bp,
            has_sportsbook: rng.percent(70),
            has_public,
            is_prompt: rng.percent(50),
            insider,
        };
        let safeguards = Safeguards { binds_staff: true, ..Safeguards::default() };
        let rules = AdminCommand::SetRules(Policy { market_threshold: THRESHOLD, ..Policy::default() }, safeguards);
        assert_eq!(exchange.by(Actor::Operator, Command::Admin(rules.into())), Verdict::Done);
        let terms = HouseTerms { bankroll: Minor(100 * LIMIT.0), ..HouseTerms::default() };
        exchange.must(Command::Sportsbook(BookCommand::SetTerms(terms).into()));
        exchange.must(Command::CreateAccount { account: PUBLIC, name: "public".into() });
        let reference = exchange.reference();
        exchange.must(Command::Deposit { account: PUBLIC, amount: FLOAT, reference });
        Self {
            exchange,
            setup: Rc::new(setup),
            live: live.unwrap_or_default(),
            end: None,
            public_prices: BTreeMap::new(),
        }
    }

    /// What an insider has done can get any call of the operator refused.
    fn operate(&mut self, action: MatchAction) {
        self.exchange.by(Actor::Operator, call(action));
        self.exchange.pass(100);
    }

    fn report(&mut self, actor: Actor, report: Scoreboard) {
        let reference = self.exchange.reference();
        self.exchange.by(actor, call(MatchAction::Score { report, reference }));
        self.exchange.pass(100);
    }

    fn report_live(&mut self) {
        self.report(Actor::Operator, Scoreboard { live: Some(self.live), ..Scoreboard::default() });
    }

    /// Opens the markets, and offers the bets of the house and of the public.
    fn trade(&mut self) {
        let (setup, chances) = (Rc::clone(&self.setup), Chances::new(self.live, self.setup.expected_goals));
        self.operate(MatchAction::Open);
        if setup.has_sportsbook {
            setup.markets.iter().for_each(|id| _ = self.exchange.book(Actor::Operator, offer(*id, LIMIT)));
            self.feed(&setup.markets, &chances);
        }
        self.public_prices.clear();
        for &market in setup.markets.iter().filter(|_| setup.has_public) {
            let runners = self.exchange.cell.market_view(market).expect("the market exists").runners;
            let mut lays = Vec::new();
            for runner in runners {
                let meant = setup.names.get(&(market, runner.name));
                let price = meant.and_then(|meant| chances.price(market, *meant, setup.margin_percent));
                let Some(tick) = price.and_then(|price| Tick::all().rfind(|tick| tick.price() <= price)) else {
                    continue;
                };
                let lay = NewOrder::plain(
                    runner.runner,
                    Side::Lay,
                    tick.price(),
                    Minor(PUBLIC_RISK / i64::from(tick.price())),
                );
                lays.push(BatchOrder::limit(lay, OrderRefs::default()));
                self.public_prices.insert((market, runner.runner), tick);
            }
            self.exchange.place(PUBLIC, market, lays);
        }
        self.exchange.pass(AFTER_DELAY_MS);
    }

    /// Prices those of the markets that are open, in one call.
    fn feed(&mut self, markets: &[MarketId], chances: &Chances) {
        let odds = |&market: &MarketId| {
            let price = |runner| Some((runner, chances.price(market, runner, self.setup.margin_percent)?));
            let prices = self.exchange.runners(market).into_iter().filter_map(price);
            (market, self.exchange.next_odds(market, prices.filter(|(_, price)| PRICES.contains(price)).collect()))
        };
        let is_open =
            |id: &&MarketId| self.exchange.cell.market(**id).is_some_and(|it| it.status() == MarketStatus::Open);
        let odds = markets.iter().filter(is_open).map(odds).collect();
        self.exchange.book(Actor::Operator, BookCommand::SetMatchOdds { event: EVENT, odds });
    }

    /// The league sees the ball in the net a second before the exchange hears of it.
    fn score_goal(league: &mut League<'_, Self>, is_disallowed: bool) {
        let (before, from) = (league.house.live, league.house.exchange.now);
        league.house.live = league.house.after_goal();
        league.make(When::IfNews);
        league.pass(1_000);
        league.house.report_live();
        let is_prompt = league.house.setup.is_prompt;
        if is_prompt {
            league.house.trade();
        }
        league.make(When::AfterGoal);
        if !is_prompt {
            league.house.trade();
        }
        league.pass(AFTER_DELAY_MS);
        if is_disallowed {
            league.house.live = before;
            league.house.report_live();
            let span = (from, league.house.exchange.now);
            league.house.exchange.correct(Fix::VoidSpan { event: EVENT, account: None, span });
        }
    }

    fn after_goal(&self) -> Score {
        Score { home: self.live.home + self.setup.goal.home, away: self.live.away + self.setup.goal.away }
    }

    /// The end without the stories' goal, if that team has scored.
    fn miss_goal(&self, End { half_time, full_time }: End) -> End {
        let Score { home, away } = self.setup.goal;
        let full_time = Score { home: full_time.home.saturating_sub(home), away: full_time.away.saturating_sub(away) };
        End {
            half_time: Score { home: half_time.home.min(full_time.home), away: half_time.away.min(full_time.away) },
            full_time,
        }
    }

    /// The operator gives the true score, and later corrects what an insider has settled by hand.
    fn finish(league: &mut League<'_, Self>, end: End) {
        league.house.exchange.decide_all(Actor::Operator, false);
        league.house.report(Actor::Operator, end.report());
        league.pass(1_000 * u64::from(REST_S + 2));
        let exchange = &mut league.house.exchange;
        for (&market, result) in end.results() {
            if exchange.cell.market_view(market).and_then(|view| view.result).as_ref() != Some(result) {
                let reference = exchange.reference();
                exchange.run(Command::Resettle { market, result: result.clone(), reference });
            }
        }
        exchange.pass(100);
    }
}

impl House for Football {
    type Future = Future;

    fn exchange(&self) -> &Exchange {
        &self.exchange
    }

    fn exchange_mut(&mut self) -> &mut Exchange {
        &mut self.exchange
    }

    fn markets(&self) -> Vec<MarketId> {
        self.setup.markets.clone()
    }

    fn futures(&self) -> Vec<Future> {
        let live = |story| if story == Story::Goal { self.after_goal() } else { self.live };
        self.setup.stories.iter().flat_map(|&story| ends(live(story)).map(move |end| Future { story, end })).collect()
    }

    fn begin(&mut self) {
        if self.setup.live.is_some() {
            self.operate(MatchAction::TurnInPlay { bet_delay_s: Some(DELAY_S) });
            self.report_live();
        }
        self.trade();
        let setup = Rc::clone(&self.setup);
        if let Some((expected_goals, markets)) = &setup.team_news {
            let chances = Chances::new(self.live, *expected_goals);
            markets.chunks(1).for_each(|market| self.feed(market, &chances));
        }
    }

    fn play(league: &mut League<'_, Self>, &Future { story, end }: &Future) {
        match story {
            Story::Goal | Story::DisallowedGoal => Self::score_goal(league, story == Story::DisallowedGoal),
            Story::Quiet | Story::MissedGoal => league.make(When::IfQuiet),
        }
        league.pass(AFTER_DELAY_MS);
        if league.house.setup.live.is_none() {
            league.house.operate(MatchAction::TurnInPlay { bet_delay_s: Some(DELAY_S) });
        }
        league.house.end = Some(end);
        match story {
            Story::MissedGoal => league.house.report(Actor::Operator, league.house.miss_goal(end).report()),
            _ => league.house.report(TRADER, end.report()),
        }
        league.pass(1_000);
        league.make(When::AfterScore);
        Self::finish(league, end);
    }

    fn bets(&self) -> Vec<Act> {
        let tickets = self.setup.names.iter().map(|((market, _), runner)| Slip::small(vec![(*market, *runner)], false));
        let orders =
            self.public_prices.iter().map(|(&(market, runner), tick)| Order::back(market, runner, *tick, SMALL));
        tickets.map(Act::Ticket).chain(orders.map(Act::Order)).collect()
    }

    fn board(&self) -> Vec<u32> {
        let public = self.setup.names.iter().map(|((market, _), runner)| self.public_prices.get(&(*market, *runner)));
        let house = self.setup.markets.iter().flat_map(|market| self.exchange.prices(*market));
        house.chain(public.map(|tick| tick.map_or(0, |tick| tick.price()))).collect()
    }

    fn draw(&self, rng: &mut Rng) -> Move {
        let (plain, market) = (moves::draw(self, rng), *rng.pick(&self.setup.markets));
        let later = [When::IfNews, When::AfterGoal, When::AfterScore];
        let (when, act) = match (rng.below(10), self.setup.insider) {
            (0..4, Some(insider)) => {
                let when = *rng.pick(
                    &[[When::Early, When::Early, When::Now, When::Now, When::AfterResult].as_slice(), &later].concat(),
                );
                (when, Act::Abuse(insider, Abuse::draw(insider, &self.exchange, market, rng)))
            }
            (4, _) => (*rng.pick(&later), Act::Pounce(market, SMALL)),
            (5, _) if !matches!(plain.act, Act::Provoke(..)) => (When::AfterGoal, plain.act),
            // Voiding a bet with the public on request would be a gift.
            _ if self.setup.has_public && matches!(plain.act, Act::Provoke(..)) => (When::Now, Act::Wait),
            _ => return plain,
        };
        Move { when, account: *rng.pick(&ACCOUNTS), act }
    }

    fn known_winners(&self, market: MarketId) -> Vec<RunnerId> {
        let ends = self.end.map_or_else(|| ends(self.live).collect(), |end| vec![end]);
        let wins = |runner: &RunnerId| ends.iter().all(|end| end.shares(market, *runner).0 > 0.0);
        self.exchange.runners(market).into_iter().filter(wins).collect()
    }

    fn allowance(&self) -> Minor {
        if self.setup.insider.is_some() { THRESHOLD } else { Minor::ZERO }
    }
}

impl fmt::Display for Future {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let story = match self.story {
            Story::Quiet => "",
            Story::Goal => "the goal stands, and ",
            Story::DisallowedGoal => "the goal is disallowed, and ",
            Story::MissedGoal => "the feed misses the goal at first, and ",
        };
        write!(f, "{story}the match ends {} after {}", self.end.full_time, self.end.half_time)
    }
}

impl fmt::Display for Football {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Setup { expected_goals, goal, margin_percent, commission_bp, has_sportsbook, has_public, .. } = *self.setup;
        let state = self.setup.live.map_or_else(|| "before the kick-off".into(), |live| format!("in play at {live}"));
        write!(f, "A match {state}, commission of {} %, {expected_goals:?} goals expected. ", commission_bp / 100)?;
        let offerers = [(has_sportsbook, "The house"), (has_public, "The public")];
        for (_, who) in offerers.iter().filter(|(offers, _)| *offers) {
            write!(f, "{who} offers bets with a margin of {margin_percent} %. ")?;
        }
        if let Some((goals, markets)) = &self.setup.team_news {
            write!(f, "Then {goals:?} are expected, and the feed reprices {markets:?}. ")?;
        }
        if let Some(insider) = self.setup.insider {
            let kind = if insider.service_key().is_some() { "key" } else { "trader" };
            write!(f, "The insider is a {kind}, with a threshold of {THRESHOLD}. ")?;
        }
        write!(f, "A goal would be {goal}.")?;
        for market in self.exchange.cell.match_view(self.exchange.now, EVENT).into_iter().flat_map(|view| view.markets)
        {
            write!(f, "\nMarket {}: {}", market.market, market.name)?;
        }
        Ok(())
    }
}
