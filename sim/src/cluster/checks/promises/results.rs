//! Each market's last result: the one that staff gave it, or else what the last scores mean.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    command::Command,
    market::Market,
    matches::{MatchAction, Rule, Scoreboard},
    types::{EventId, MarketId, MarketResult, RunnerId, Score},
};

use super::football::{self, Fate};
use crate::books::{Books, Entry};

pub type Fates = BTreeMap<RunnerId, Fate>;

#[derive(Debug, Default)]
pub struct Results {
    boards: BTreeMap<EventId, Scoreboard>,
    /// The markets that follow their match's score, which ends when they become final or are settled by hand.
    ruled: BTreeMap<MarketId, (EventId, Rule)>,
    /// The markets that a match has ever had.
    created: BTreeSet<MarketId>,
    known: BTreeMap<MarketId, Fates>,
    removed: BTreeSet<(MarketId, RunnerId)>,
}

fn runners(market: &Market) -> impl Iterator<Item = RunnerId> {
    market.definition().runners.iter().map(|runner| runner.id)
}

fn given(market: &Market, result: &MarketResult) -> Fates {
    let fate = |runner| match result {
        MarketResult::Void => Fate::VOID,
        MarketResult::Fractions(fractions) => {
            let fraction = fractions.iter().find(|(id, _)| *id == runner);
            Fate::share(fraction.map_or(0.0, |(_, it)| f64::from(it.numerator) / f64::from(it.denominator)))
        }
        other => unreachable!("no plan settles with {other:?}"),
    };
    runners(market).map(|runner| (runner, fate(runner))).collect()
}

impl Results {
    pub fn of(&self, market: MarketId) -> Option<&Fates> {
        self.known.get(&market)
    }

    pub fn is_removed(&self, market: MarketId, runner: RunnerId) -> bool {
        self.removed.contains(&(market, runner))
    }

    /// Whether nothing that can still happen would change a bet on the runner.
    pub fn is_certain(&self, market: MarketId, runner: RunnerId) -> bool {
        let by_score = |(event, rule): &(EventId, Rule)| {
            self.boards.get(event).is_some_and(|board| football::is_certain(rule, *board, runner))
        };
        self.known.contains_key(&market)
            || self.is_removed(market, runner)
            || self.ruled.get(&market).is_some_and(by_score)
    }

    /// Returns whether a market gets another result than it had.
    pub fn follow(&mut self, books: &Books, entry: &Entry<'_>, command: &Command) -> bool {
        let cell = books.cell(entry.cell);
        let market = |id| cell.market(id).expect("the command has found it");
        let mut results = Vec::new();
        match command {
            // The result that rests is given again, which changes nothing.
            Command::Settle { market: id, result, .. } if self.of(*id) == Some(&given(market(*id), result)) => {}
            Command::Settle { market: id, result, .. } | Command::Resettle { market: id, result, .. } => {
                self.ruled.remove(id);
                results.push((*id, given(market(*id), result)));
            }
            Command::Finalise { market } => drop(self.ruled.remove(market)),
            Command::RemoveRunner { market, runner, .. } => drop(self.removed.insert((*market, *runner))),
            Command::Match { call, .. } => {
                let listed = cell.match_view(entry.stamp, call.event).map(|view| view.markets).unwrap_or_default();
                for listed in listed {
                    let id = listed.market;
                    match &call.action {
                        MatchAction::Create(fixture) => {
                            let mut rules = fixture.markets.iter().map(|market| &market.rule);
                            let rule = rules.find(|rule| rule.market_type() == listed.market_type);
                            let rule = rule.filter(|_| self.created.insert(id));
                            self.ruled.extend(rule.map(|rule| (id, (call.event, rule.clone()))));
                        }
                        // Where the score has voided the market, that stays the score's result.
                        MatchAction::Void { .. } if self.of(id) == Some(&given(market(id), &MarketResult::Void)) => {}
                        // It passes over a result that has paid, and only the cell knows when the rest ended.
                        MatchAction::Void { .. } if self.ruled.contains_key(&id) => {
                            let pending = cell.pending_result(id).map(|pending| pending.result);
                            if pending.or_else(|| market(id).view().result) == Some(MarketResult::Void) {
                                self.ruled.remove(&id);
                                results.push((id, given(market(id), &MarketResult::Void)));
                            }
                        }
                        _ => {}
                    }
                }
                if let MatchAction::Score { report, .. } = call.action {
                    let board = self.note(call.event, report);
                    for (id, (_, rule)) in self.ruled.iter().filter(|(_, (event, _))| *event == call.event) {
                        let fates =
                            runners(market(*id)).map(|runner| Some((runner, football::fate(rule, board, runner)?)));
                        results.extend(fates.collect::<Option<_>>().map(|fates| (*id, fates)));
                    }
                }
            }
            _ => {}
        }
        let is_change = results.iter().any(|(id, fates)| self.known.get(id).is_some_and(|old| old != fates));
        self.known.extend(results);
        is_change
    }

    fn note(&mut self, event: EventId, report: Scoreboard) -> Scoreboard {
        let board = self.boards.entry(event).or_default();
        let (half_time, full_time) = (report.half_time.or(board.half_time), report.full_time.or(board.full_time));
        let [live, half] = [report.live.or(board.live), half_time].map(Option::unwrap_or_default);
        let live = full_time.unwrap_or(Score { home: live.home.max(half.home), away: live.away.max(half.away) });
        *board = Scoreboard { live: Some(live), half_time, full_time };
        *board
    }
}
