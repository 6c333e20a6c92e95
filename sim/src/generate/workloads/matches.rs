//! Football matches for the base workload: a few markets each, goals, and final scores of which some are wrong.

use std::ops::Range;

use stakehold_actors::{
    api::Request,
    domain::{
        listing::events::Event,
        matches::{Fixture, MatchAction, MatchCall, Rule, RuleKind, RuledMarket, Scoreboard},
        trading::lines::Handicap,
        types::{EventId, Minor, Score},
    },
};

use super::base::Maker;
use crate::cluster::EPOCH_MS;

/// Above the events of other workloads.
const FIRST_EVENT: u64 = 6_000_000;
/// Matches wait for the newest format.
const FIRST_MS: u64 = 2_000;
/// A match ends so long before the faults do, which leaves time for its corrections.
const AFTERMATH_MS: u64 = 4_000;
const REOPEN_EVERY_MS: u64 = 700;
/// Bets on more runners of one market would seldom meet.
const TRADED_RUNNERS: usize = 4;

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

impl Maker<'_> {
    pub(super) fn matches(&mut self) {
        let (mut from, end) = (FIRST_MS, self.profile.until_ms.saturating_sub(AFTERMATH_MS));
        while from + 3_000 < end {
            let to = end.min(from + 4_000 + self.rng.below(4_000));
            self.one_match(EventId(FIRST_EVENT + from), from, to);
            from = to - self.rng.below(1_000);
        }
    }

    fn on_match(&mut self, at: u64, event: EventId, action: MatchAction) -> u64 {
        self.operator(at, Request::Match(Box::new(MatchCall { event, action })))
    }

    fn report(&mut self, at: u64, event: EventId, report: Scoreboard) {
        let reference = self.fresh('g');
        self.on_match(at, event, MatchAction::Score { report, reference });
    }

    fn one_match(&mut self, event: EventId, from: u64, to: u64) {
        let (kick_off, half_time) = (from + (to - from) / 3, from + 2 * (to - from) / 3);
        let first = self.rng.below(9) as usize;
        // Each call adds one market, which the plan then names by the call's number.
        for kind in (0..2 + self.rng.below(3) as usize).map(|nth| KINDS[(first + 4 * nth) % KINDS.len()]) {
            let market = self.ruled(kind);
            let fixture = Fixture {
                event: Event { open_date: Some(EPOCH_MS + kick_off), ..Event::named(event, "match") },
                home: "Ash".into(),
                away: "Elm".into(),
                markets: vec![market.clone()],
            };
            let mut runners = Vec::from_iter(market.define(&fixture, None).0.runners.iter().map(|runner| runner.id));
            runners.truncate(2 * TRADED_RUNNERS);
            while runners.len() > TRADED_RUNNERS {
                runners.remove(self.rng.below(runners.len() as u64) as usize);
            }
            let id = self.on_match(from, event, MatchAction::Create(Box::new(fixture)));
            self.trade(id, from..to, runners);
        }
        self.on_match(kick_off, event, MatchAction::TurnInPlay { bet_delay_s: None });
        for at in (from + 200..to).step_by(REOPEN_EVERY_MS as usize) {
            self.on_match(at, event, MatchAction::Open);
        }
        let mut score = Score::default();
        self.goals(event, kick_off..half_time, &mut score);
        let at_half_time = score;
        self.report(half_time, event, Scoreboard { half_time: Some(score), ..Scoreboard::default() });
        self.goals(event, half_time..to, &mut score);
        let (mut at, reference) = (to, self.fresh('v'));
        if self.rng.percent(10) {
            self.on_match(at - 500 + 1_000 * (at % 3), event, MatchAction::Void { reference });
        }
        // The corrections come while the result rests, or after it has paid.
        for _ in 0..1 + self.rng.below(3) {
            self.report(at, event, Scoreboard { full_time: Some(score), ..Scoreboard::default() });
            let [home, away] = [at_half_time.home, at_half_time.away].map(|goals| goals + self.rng.below(3) as u16);
            (at, score) = (at + 300 + self.rng.below(AFTERMATH_MS), Score { home, away });
        }
    }

    /// Reports up to two goals in the span, and takes some back.
    fn goals(&mut self, event: EventId, span: Range<u64>, score: &mut Score) {
        let live = |score| Scoreboard { live: Some(score), ..Scoreboard::default() };
        for third in 1..=2 {
            let (at, before) = (span.start + third * (span.end - span.start) / 3, *score);
            match self.rng.below(5) {
                0 => score.home += 1,
                1 => score.away += 1,
                _ => continue,
            }
            self.report(at, event, live(*score));
            if self.rng.percent(20) {
                *score = before;
                self.report(at + 200, event, live(before));
            }
        }
    }

    fn ruled(&mut self, kind: RuleKind) -> RuledMarket {
        let quarters = match kind {
            RuleKind::OverUnder => vec![*self.rng.pick(&[2, 6])],
            RuleKind::Handicap => vec![self.rng.between(-5, -1), self.rng.between(0, 3)],
            RuleKind::GoalLine => vec![self.rng.between(2, 5), self.rng.between(6, 9)],
            _ => Vec::new(),
        };
        RuledMarket {
            rule: Rule { kind, lines: quarters.into_iter().filter_map(Handicap::from_quarters).collect() },
            name: None,
            bet_delay_s: self.rng.percent(30).into(),
            min_stake: Minor(100),
            max_stake: Minor::MAX_AMOUNT,
            commission_bp: *self.rng.pick(&[0, 200, 500]),
            market_cap: None,
            event_cap: None,
            cross_matching: kind == RuleKind::MatchOdds && self.profile.features.products,
        }
    }
}
