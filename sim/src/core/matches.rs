//! Matches, their scores, and the calls on whole events. The events also have markets without a rule.

use stakehold_actors::domain::{
    command::Command,
    listing::events::Event,
    matches::{Fixture, MatchAction, MatchCall, Rule, RuleKind, RuledMarket, Scoreboard},
    trading::lines::Handicap,
    types::{EventId, MarketStatus, Minor, Reference, Score},
};
use stakehold_raft::ids::kind;

use super::Run;

const KINDS: [RuleKind; 9] = [
    RuleKind::MatchOdds,
    RuleKind::DrawNoBet,
    RuleKind::OverUnder,
    RuleKind::BothTeamsToScore,
    RuleKind::CorrectScore,
    RuleKind::HalfTime,
    RuleKind::HalfTimeFullTime,
    RuleKind::Handicap,
    RuleKind::GoalLine,
];
/// The latest events, which get all calls.
const CURRENT_EVENTS: usize = 3;

impl Run {
    pub(super) fn run_matches(&mut self) {
        let chosen = self.rng.below(CURRENT_EVENTS as u64) as usize;
        let event = self.events[self.events.len().saturating_sub(chosen + 1)];
        // Its own kind of reference, since only the reference exchange follows these.
        let reference = Reference::new(&format!("match-{}", self.rng.below(3_000))).expect("visible ASCII");
        let action = match self.rng.below(1_000) {
            0..2 => return self.new_match(),
            2 => MatchAction::Create(self.fixture(event)),
            3..23 => MatchAction::Open,
            23 => MatchAction::Suspend,
            24..32 => MatchAction::TurnInPlay { bet_delay_s: *self.rng.pick(&[None, Some(1)]) },
            32..34 => MatchAction::Schedule { start: self.kick_off(), reference },
            34..44 => MatchAction::Score { report: self.report(), reference },
            44 if self.rng.percent(30) => MatchAction::Void { reference },
            45 if self.has_rests && self.rng.percent(50) => MatchAction::Abandon { reference },
            46 if self.has_rests => {
                let [home, away] = self.rng.pick(&[["Ash", "Elm"], ["Elm", "Ash"], ["Fir", "Elm"]]).map(String::from);
                MatchAction::Rename { home, away, reference }
            }
            47..77 if self.has_tickets => return self.price_match(event),
            // On both sides of three days, also in two steps.
            77 if self.has_rests => {
                MatchAction::Schedule { start: Some(self.now + self.rng.pick(&[40, 72, 80]) * 3_600_000), reference }
            }
            78..83 if self.has_rests => MatchAction::Keep { reference },
            83 if self.has_rests => self.new_commission(reference),
            _ => return,
        };
        self.on_event(event, action);
    }

    fn on_event(&mut self, event: EventId, action: MatchAction) {
        let cell = self.world.books.cells.cell_of(kind::EVENT, event.0);
        let call = Box::new(MatchCall { event, action });
        let command = self.resting(cell, Command::Match { call, is_firm: self.has_delays });
        self.call(cell, command);
        let books = &self.world.books;
        let markets = books.cell(cell).match_view(self.now, event).map(|view| view.markets).unwrap_or_default();
        for market in markets {
            self.markets.retain(|id| *id != market.market);
            self.markets.extend((market.status != MarketStatus::Closed).then_some(market.market));
        }
    }

    fn new_match(&mut self) {
        let event = EventId(self.events.iter().map(|event| event.0).max().unwrap_or(0) + 1);
        self.events.push(event);
        let fixture = self.fixture(event);
        self.on_event(event, MatchAction::Create(fixture));
        if self.has_rests && self.rng.percent(30) {
            let action = self.new_commission(Reference::new(&format!("commission-{event}")).expect("visible ASCII"));
            self.on_event(event, action);
        }
        self.on_event(event, MatchAction::Open);
    }

    fn new_commission(&mut self, reference: Reference) -> MatchAction {
        let markets = Vec::from_iter(self.markets.last().copied().filter(|_| self.rng.percent(30)));
        MatchAction::SetCommission { commission_bp: *self.rng.pick(&[0, 200, 500]), markets, reference }
    }

    fn kick_off(&mut self) -> Option<u64> {
        self.rng.percent(90).then(|| self.now - 1_000 + self.rng.below(30_000))
    }

    fn fixture(&mut self, event: EventId) -> Box<Fixture> {
        let mut markets = Vec::new();
        for kind in KINDS {
            let quarters = match kind {
                RuleKind::OverUnder => vec![*self.rng.pick(&[2, 6])],
                RuleKind::Handicap => vec![self.rng.between(-5, -1), self.rng.between(0, 3)],
                RuleKind::GoalLine => vec![self.rng.between(2, 5), self.rng.between(6, 9)],
                _ => Vec::new(),
            };
            markets.extend(self.rng.percent(35).then(|| RuledMarket {
                rule: Rule { kind, lines: quarters.into_iter().filter_map(Handicap::from_quarters).collect() },
                name: None,
                bet_delay_s: 0,
                min_stake: Minor(1),
                max_stake: Minor(10_000),
                commission_bp: 500,
                market_cap: None,
                event_cap: None,
                cross_matching: kind == RuleKind::MatchOdds,
            }));
        }
        let (home, open_date) = (if self.rng.percent(95) { "Ash" } else { "Oak" }, self.kick_off());
        Box::new(Fixture {
            event: Event { open_date, ..Event::named(event, "match") },
            home: home.into(),
            away: "Elm".into(),
            markets,
        })
    }

    fn report(&mut self) -> Scoreboard {
        let mut score = |percent, goals: &[u16]| {
            self.rng.percent(percent).then(|| Score { home: *self.rng.pick(goals), away: *self.rng.pick(goals) })
        };
        match score(60, &[0, 0, 1]) {
            live @ Some(_) => Scoreboard { live, ..Scoreboard::default() },
            None => Scoreboard { live: None, half_time: score(70, &[0, 0, 1]), full_time: score(60, &[0, 1, 1, 2, 4]) },
        }
    }
}
