//! Reference matches (`docs/football.md`). It takes the limits and the definitions from the exchange, and finds each
//! winner by the runner's name.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    listing::{catalogue::MarketUpdate, events::Event, options::NonRunners},
    matches::{Fixture, MatchAction, MatchCall, Rule, RuleKind, Scoreboard},
    types::{EventId, MarketId, MarketResult, MarketStatus, Persistence, Refusal, RunnerId, Score, WinFraction},
};
use stakehold_raft::ids::kind;

use super::{
    cell::{Cell, Due, KNOWN_OUTCOMES, MONEY_SAFEGUARDS, SAFEGUARDS},
    lifecycle::Moves,
    lines,
    market::Market,
};

#[derive(Clone, Debug, Default)]
pub struct Match {
    teams: [String; 2],
    start: Option<u64>,
    board: Scoreboard,
    /// Each with the version of the settlement that a score made.
    markets: Vec<(MarketId, Rule, u32)>,
    /// The start for which its bets were made, once it has been given another.
    agreed: Option<Option<u64>>,
    has_moved_far: bool,
}

impl Match {
    fn result(&self, board: Scoreboard, rule: &Rule, market: &Market) -> Option<MarketResult> {
        let leader = |score: Score, draw: &str| match i32::from(score.home) - i32::from(score.away) {
            0 => draw.to_owned(),
            lead => self.teams[usize::from(lead < 0)].clone(),
        };
        let full @ Score { home, away } =
            if rule.kind == RuleKind::HalfTime { board.half_time? } else { board.full_time? };
        let winner = match rule.kind {
            RuleKind::Handicap | RuleKind::GoalLine => {
                return Some(lines::take(&market.definition, &MarketResult::Score(full), false)?.1);
            }
            RuleKind::DrawNoBet if home == away => return Some(MarketResult::Void),
            RuleKind::MatchOdds | RuleKind::DrawNoBet | RuleKind::HalfTime => leader(full, "The Draw"),
            RuleKind::OverUnder if 4 * i32::from(home + away) > rule.lines[0].quarters() => {
                format!("Over {} goals", rule.lines[0])
            }
            RuleKind::OverUnder => format!("Under {} goals", rule.lines[0]),
            RuleKind::BothTeamsToScore => if home > 0 && away > 0 { "Yes" } else { "No" }.into(),
            RuleKind::CorrectScore if home <= 3 && away <= 3 => full.to_string(),
            RuleKind::CorrectScore if home == away => "Any other draw".into(),
            RuleKind::CorrectScore => format!("Any other {} win", if home > away { "home" } else { "away" }),
            RuleKind::HalfTimeFullTime => format!("{}/{}", leader(board.half_time?, "Draw"), leader(full, "Draw")),
        };
        let runners = market.definition.runners.iter();
        let fractions = runners
            .map(|runner| (runner.id, WinFraction { numerator: u32::from(runner.name == winner), denominator: 1 }));
        Some(MarketResult::Fractions(fractions.collect()))
    }

    /// What no further goal could change stands, and the rest is void. Half of a quarter line can stand by itself.
    fn abandoned(&self, rule: &Rule, market: &Market) -> MarketResult {
        let now = self.board.live.unwrap_or_default();
        match self.result(Scoreboard { full_time: Some(now), ..self.board }, rule, market) {
            Some(MarketResult::Fractions(shares)) if rule.kind == RuleKind::GoalLine => {
                let over_wins = |line: &&[(RunnerId, WinFraction)]| line[1].1.numerator > 0;
                let decided = Vec::from_iter(shares.chunks(2).filter(over_wins).flatten().copied());
                if decided.is_empty() { MarketResult::Void } else { MarketResult::Fractions(decided) }
            }
            Some(result) if self.is_decided(market) => result,
            _ => MarketResult::Void,
        }
    }

    /// Whether the market's period is over, or every score that can still come gives one result.
    fn is_decided(&self, market: &Market) -> bool {
        let (Scoreboard { live, half_time, full_time }, now) = (self.board, self.board.live.unwrap_or_default());
        let Some((_, rule, _)) = self.markets.iter().find(|(id, ..)| *id == market.id) else {
            return full_time.is_some();
        };
        let after = |(home, away): (u16, u16)| {
            let score = Some(Score { home: now.home + home, away: now.away + away });
            self.result(Scoreboard { live, half_time: half_time.or(score), full_time: score }, rule, market)
        };
        full_time.is_some() || [(20, 0), (0, 20), (20, 20)].into_iter().all(|more| after(more) == after((0, 0)))
    }
}

impl Cell {
    pub(super) fn match_call(
        &mut self,
        command: &Command,
        call: &MatchCall,
        is_firm: bool,
    ) -> Result<Verdict, Refusal> {
        let event = call.event;
        let is_new = matches!(
            call.action,
            MatchAction::Abandon { .. }
                | MatchAction::Rename { .. }
                | MatchAction::Keep { .. }
                | MatchAction::SetCommission { .. }
        );
        if self.format < if is_new { MONEY_SAFEGUARDS } else { SAFEGUARDS } {
            return Err(Refusal::WrongState);
        }
        if call.validate().is_err() || self.cells.cell_of(kind::EVENT, event.0) != self.id {
            return Err(Refusal::InvalidDefinition);
        }
        let markets = self.events.get(&event).cloned().or(self.event_records.get(&event).map(|_| Vec::new()));
        match (&call.action, markets) {
            (MatchAction::Create(fixture), _) => self.create_match(fixture, is_firm)?,
            (_, None) => return Err(Refusal::UnknownEvent),
            (MatchAction::Open, Some(markets)) => {
                let verdicts: Vec<_> =
                    markets.into_iter().map(|market| self.dispatch(&Command::Open { market }, false)).collect();
                let best = verdicts
                    .into_iter()
                    .min_by_key(|verdict| verdict.as_ref().err().map(|why| *why == Refusal::MarketClosed));
                best.unwrap_or(Err(Refusal::MarketClosed))?;
            }
            (MatchAction::Suspend, Some(markets)) => markets.into_iter().for_each(|id| _ = self.halt(id)),
            (MatchAction::TurnInPlay { bet_delay_s }, Some(markets)) => {
                for id in markets {
                    let turn =
                        |market: &mut Market| market.turn_in_play(bet_delay_s.unwrap_or(market.definition.bet_delay_s));
                    if self.is_resting(id) || self.live(id, turn).is_err() {
                        let _ = self.halt(id);
                        self.market(id)?.missed_start = true;
                    }
                }
            }
            (MatchAction::Schedule { start, reference }, Some(markets)) => {
                return self.once_by(command, None, reference, |cell| Ok(cell.schedule(event, &markets, *start)));
            }
            (MatchAction::Void { reference }, Some(mut markets)) => {
                markets.retain(|id| self.markets[id].version == 0);
                return self.once_by(command, None, reference, |cell| {
                    markets.into_iter().for_each(|id| cell.impose(id, &MarketResult::Void, false));
                    Ok(Verdict::Done)
                });
            }
            (MatchAction::Rename { home, away, reference }, Some(markets)) => {
                return self.once_by(command, None, reference, |cell| cell.rename(event, &markets, home, away));
            }
            (MatchAction::Keep { reference }, Some(_)) => {
                return self.once_by(command, None, reference, |cell| Ok(cell.keep(event)));
            }
            (MatchAction::SetCommission { commission_bp, markets: named, reference }, Some(markets)) => {
                return self
                    .once_by(command, None, reference, |cell| cell.set_commission(markets, named, *commission_bp));
            }
            (MatchAction::Score { reference, .. } | MatchAction::Abandon { reference }, Some(markets)) => {
                if !self.calls.contains_key(&(None, reference.clone())) {
                    let report = if let MatchAction::Score { report, .. } = call.action { Some(report) } else { None };
                    self.score(event, &markets, report)?;
                }
                return self.once_by(command, None, reference, |_| Ok(Verdict::Done));
            }
        }
        Ok(Verdict::Done)
    }

    pub(super) fn may_open(&self, id: MarketId) -> Result<(), Refusal> {
        let market = self.markets.get(&id).filter(|market| market.status != MarketStatus::Closed);
        if market.is_some_and(Market::awaits_news) {
            return Err(Refusal::RelatedMarketChanged);
        }
        match market.and_then(|market| Some((market, self.matches.get(&market.definition.event)?))) {
            Some((market, known)) if known.is_decided(market) => Err(Refusal::MarketDecided),
            Some((market, _)) if self.awaits_keeping(market.definition.event) => Err(Refusal::MatchMoved),
            Some((_, Match { start: None, .. })) => Err(Refusal::NoStartTime),
            Some((market, known))
                if !market.in_play && (known.start <= Some(self.stamp) || known.board.live.is_some()) =>
            {
                Err(Refusal::MatchBegun)
            }
            _ => Ok(()),
        }
    }

    /// Whether the house refuses the runner: it wins after no further goals, or its goal line is not clear of the total.
    pub(super) fn is_ruled_out(&self, market: &Market, runner: RunnerId) -> bool {
        self.is_out_by(market, runner, 1)
    }

    /// The exchange takes no orders on such a runner either, but on a line that the total has not reached it does.
    pub(super) fn rule_out(&mut self, id: MarketId) {
        let market = &self.markets[&id];
        if self.format < KNOWN_OUTCOMES || market.status == MarketStatus::Closed {
            return;
        }
        let ruled_out = Vec::from_iter(market.live.iter().copied().filter(|runner| self.is_out_by(market, *runner, 0)));
        let _ = self.live(id, |market| {
            for at in market.all_open() {
                if ruled_out.contains(&market.orders[at].runner) {
                    market.lapse(at);
                }
            }
            market.ruled_out = ruled_out;
            Ok(market.release_all())
        });
    }

    fn is_out_by(&self, market: &Market, runner: RunnerId, quarters: i32) -> bool {
        let Some(known) = self.matches.get(&market.definition.event) else { return false };
        let Some((_, rule, _)) = known.markets.iter().find(|(id, ..)| *id == market.id) else { return false };
        let now = known.board.live.unwrap_or_default();
        let wins = |(home, away): (u16, u16)| {
            let (score, half_time) = (Score { home: now.home + home, away: now.away + away }, known.board.half_time);
            let board = Scoreboard { live: None, half_time, full_time: Some(score) };
            !matches!(known.result(board, rule, market), Some(MarketResult::Fractions(all))
                if all.iter().any(|(id, fraction)| *id == runner && fraction.numerator == 0))
        };
        match rule.kind {
            RuleKind::GoalLine => runner.handicap().quarters() <= 4 * i32::from(now.home + now.away) + quarters,
            RuleKind::CorrectScore | RuleKind::HalfTimeFullTime => !(0..81).map(|n| (n / 9, n % 9)).any(wins),
            _ => false,
        }
    }

    pub(super) fn halt(&mut self, market: MarketId) -> Result<Verdict, Refusal> {
        self.dispatch(&Command::Suspend { market }, false)
    }

    fn create_match(&mut self, fixture: &Fixture, is_firm: bool) -> Result<(), Refusal> {
        let (event, teams) = (fixture.event.event, [fixture.home.clone(), fixture.away.clone()]);
        if !self.matches.contains_key(&event) {
            self.put_event(&fixture.event)?;
        }
        let new = Match { teams: teams.clone(), start: fixture.event.open_date, ..Match::default() };
        let mut known = self.matches.get(&event).cloned().unwrap_or(new);
        if known.teams != teams {
            return Err(Refusal::OtherTeams);
        }
        for new in &fixture.markets {
            if known.markets.iter().all(|(_, rule, _)| rule.market_type() != new.rule.market_type()) {
                let (definition, options) = new.define(fixture, known.start);
                let Verdict::MarketCreated(id) =
                    self.create_market(&definition, NonRunners::None, *options.catalogue)?
                else {
                    continue;
                };
                self.market(id)?.rules.firm = is_firm;
                known.markets.push((id, new.rule.clone(), 0));
            }
        }
        self.matches.insert(event, known.clone());
        known.markets.iter().for_each(|(id, ..)| self.rule_out(*id));
        Ok(())
    }

    fn schedule(&mut self, event: EventId, markets: &[MarketId], start: Option<u64>) -> Verdict {
        self.follow_move(event, markets, start);
        if start <= Some(self.stamp) {
            markets.iter().for_each(|id| _ = self.halt(*id));
        }
        let update = MarketUpdate { start: Some(start), market_time: Some(None), ..MarketUpdate::default() };
        markets.iter().for_each(|id| _ = self.update_market(*id, &update));
        if let Some(Match { start: known, board, .. }) = self.matches.get_mut(&event) {
            let is_blank = board.half_time.or(board.full_time).is_none() && start > Some(self.stamp);
            (*known, board.live) = (start, board.live.filter(|live| !is_blank || live.home + live.away > 0));
        }
        self.event_records.entry(event).and_modify(|record: &mut Event| record.open_date = start);
        Verdict::Done
    }

    fn have_bets(&self, markets: &[MarketId]) -> bool {
        markets.iter().any(|id| {
            let market = &self.markets[id];
            market.has_matched
                || market.stakes.iter().any(|stake| stake.margin > 0)
                || !self.subscribers(*id).is_empty()
        })
    }

    fn follow_move(&mut self, event: EventId, markets: &[MarketId], start: Option<u64>) {
        let undecided = Vec::from_iter(markets.iter().copied().filter(|id| !self.has_result(*id)));
        let has_bets = self.have_bets(&undecided);
        let Some(known) = self.matches.get_mut(&event).filter(|_| self.format >= MONEY_SAFEGUARDS) else { return };
        known.agreed = known.agreed.or(has_bets.then_some(known.start));
        known.has_moved_far |= match (known.agreed, start) {
            (Some(Some(agreed)), Some(start)) => agreed.abs_diff(start) > 72 * 3_600_000,
            (Some(None), Some(_)) => true,
            _ => false,
        };
        for id in if known.has_moved_far { undecided } else { Vec::new() } {
            let cancel = |market: &mut Market| Ok(market.cancel_all_but(&[Persistence::MarketOnClose]));
            let _ = self.halt(id).and_then(|_| self.live(id, cancel));
            self.end_prices(id);
        }
    }

    fn awaits_keeping(&self, event: EventId) -> bool {
        self.matches.get(&event).is_some_and(|known| known.has_moved_far)
            && self.events.get(&event).into_iter().flatten().any(|id| !self.has_result(*id))
    }

    fn keep(&mut self, event: EventId) -> Verdict {
        if self.awaits_keeping(event) {
            self.matches.entry(event).and_modify(|known| (known.agreed, known.has_moved_far) = (None, false));
        }
        Verdict::Done
    }

    fn set_commission(
        &mut self,
        mut markets: Vec<MarketId>,
        named: &[MarketId],
        rate: u32,
    ) -> Result<Verdict, Refusal> {
        if !named.iter().all(|id| markets.contains(id)) {
            return Err(Refusal::UnknownMarket);
        }
        markets.retain(|id| {
            let Market { orders, in_play, status, .. } = &self.markets[id];
            (named.is_empty() || named.contains(id)) && orders.is_empty() && !in_play && *status != MarketStatus::Closed
        });
        for &id in &markets {
            if std::mem::replace(&mut self.market(id)?.definition.commission_bp, rate) != rate {
                self.redefine(id);
            }
        }
        if markets.is_empty() { Err(Refusal::HasOrders) } else { Ok(Verdict::Done) }
    }

    fn has_result(&self, id: MarketId) -> bool {
        self.markets[&id].version > 0 || self.is_resting(id)
    }

    fn rename(&mut self, event: EventId, markets: &[MarketId], home: &str, away: &str) -> Result<Verdict, Refusal> {
        let old = self.matches.get(&event).ok_or(Refusal::NotAMatch)?.teams.clone();
        if markets.iter().any(|id| self.has_result(*id)) {
            return Err(Refusal::MarketClosed);
        }
        if (home == old[1] || away == old[0]) && self.have_bets(markets) {
            return Err(Refusal::HasOrders);
        }
        let (name, ruled) = (format!("{home} v {away}"), self.ruled_markets(event));
        for id in markets {
            let renamed = |name: &str| name.replace(&old[0], "<").replace(&old[1], away).replace('<', home);
            let runners = self.markets[id].definition.runners.iter().filter(|_| ruled.contains(id));
            let runner_names = runners.map(|runner| (runner.id, renamed(&runner.name))).collect();
            self.update_market(
                *id,
                &MarketUpdate { event_name: Some(name.clone()), runner_names, ..MarketUpdate::default() },
            )?;
        }
        self.matches.entry(event).and_modify(|known| known.teams = [home.into(), away.into()]);
        self.event_records.entry(event).and_modify(|record| record.name = name);
        Ok(Verdict::Done)
    }

    pub(super) fn ruled_markets(&self, event: EventId) -> Vec<MarketId> {
        self.matches.get(&event).into_iter().flat_map(|known| &known.markets).map(|(id, ..)| *id).collect()
    }

    pub(super) fn follows_score(&self, id: MarketId) -> bool {
        let market = &self.markets[&id];
        let mut ruled = self.matches.get(&market.definition.event).into_iter().flat_map(|known| &known.markets);
        ruled.any(|(own, _, version)| (*own, *version) == (id, market.version))
    }

    pub(super) fn follow_score(&mut self, id: MarketId) {
        let market = &self.markets[&id];
        let ruled = self.matches.get_mut(&market.definition.event).into_iter().flat_map(|known| &mut known.markets);
        ruled.filter(|(own, ..)| *own == id).for_each(|(.., version)| *version = market.version);
    }

    /// In an older format, a correction of bets made a score's market look settled by hand.
    pub(super) fn follow_scores_again(&mut self) {
        for known in self.matches.clone().values() {
            for (id, rule, version) in &known.markets {
                let market = &self.markets[id];
                if *version > 0 && market.is_corrected && market.result == known.result(known.board, rule, market) {
                    self.follow_score(*id);
                }
            }
        }
    }

    fn impose(&mut self, id: MarketId, result: &MarketResult, is_score: bool) {
        if self.markets[&id].status == MarketStatus::Inactive {
            let _ = self.live(id, |market| {
                (market.status, market.epoch) = (MarketStatus::Suspended, market.epoch + 1);
                Ok(Moves::default())
            });
        }
        if self.markets[&id].version == 0 {
            return self.give(id, result, is_score).expect("it fits");
        }
        let resettle = |market: &mut Market| {
            market.resettle(result).map(|rounding| Moves { rounding: -rounding, ..Moves::default() })
        };
        self.live(id, resettle).expect("it fits");
        self.due.insert((self.stamp, Due::Settlement(id)));
        self.follow_score(id);
    }

    /// Without a report, the match is abandoned.
    fn score(&mut self, event: EventId, markets: &[MarketId], report: Option<Scoreboard>) -> Result<(), Refusal> {
        let known = self.matches.get(&event).cloned().ok_or(Refusal::NotAMatch)?;
        if self.awaits_keeping(event) && report.is_none_or(|report| report.half_time.or(report.full_time).is_some()) {
            return Err(Refusal::MatchMoved);
        }
        if report.is_none() && known.board.full_time.is_some() {
            return Err(Refusal::ScoreConflict);
        }
        let (before, board) = (known.board.live.unwrap_or_default(), known.board.with(report.unwrap_or_default())?);
        let ruled = self.ruled_markets(event);
        let unruled = markets.iter().filter(|id| report.is_none() && !ruled.contains(id) && !self.has_result(**id));
        let (mut changes, mut repeats) = (Vec::from_iter(unruled.map(|id| (*id, MarketResult::Void))), Vec::new());
        for (id, rule, _) in
            known.markets.iter().filter(|(id, ..)| self.follows_score(*id) && !self.markets[id].finalised)
        {
            let market = &self.markets[id];
            let is_abandoned = market.rest.as_ref().is_some_and(|rest| rest.is_score)
                && known.result(known.board, rule, market).is_none();
            let result = match known.result(board, rule, market) {
                None if is_abandoned => Some(Match { board, ..known.clone() }.abandoned(rule, market)),
                _ if report.is_none() => Some(known.abandoned(rule, market)),
                result => result,
            };
            let Some(result) = result.filter(|result| market.result.as_ref() != Some(result)) else { continue };
            let (has_half, has_end) =
                report.map_or((true, true), |report| (report.half_time.is_some(), report.full_time.is_some()));
            let (has_last, has_any) = match rule.kind {
                RuleKind::HalfTime => (has_half, has_half),
                RuleKind::HalfTimeFullTime => (has_end, has_half || has_end),
                _ => (has_end, has_end),
            };
            match &market.rest {
                Some(rest) if rest.result == result => repeats.extend(has_last.then_some(*id)),
                Some(_) if !has_any && !is_abandoned => {}
                _ => changes.push((*id, result)),
            }
        }
        if changes.iter().any(|(id, _)| self.markets[id].reached.is_some()) {
            return Err(Refusal::Busy);
        }
        changes.into_iter().for_each(|(id, result)| self.impose(id, &result, true));
        if self.rest_s.is_none() {
            repeats.into_iter().for_each(|id| self.end_rest(id));
        }
        let is_new_half = board.half_time != known.board.half_time;
        let halved = known.markets.iter().find(|(_, rule, _)| is_new_half && rule.kind == RuleKind::HalfTimeFullTime);
        let halved = halved.map(|(id, ..)| *id);
        self.matches.entry(event).and_modify(|known| known.board = board);
        for &id in markets {
            if board.live.unwrap_or_default() != before || halved == Some(id) {
                let _ = self.halt(id).and_then(|_| {
                    self.live(id, |market| {
                        Ok(market.cancel_all_but(&[Persistence::Persist, Persistence::MarketOnClose]))
                    })
                });
                if self.format >= MONEY_SAFEGUARDS {
                    self.end_prices(id);
                }
            } else if self.may_open(id).is_err() {
                let _ = self.halt(id);
            }
            self.rule_out(id);
        }
        Ok(())
    }
}

impl Market {
    fn cancel_all_but(&mut self, kept: &[Persistence]) -> Moves {
        for at in self.all_open() {
            if !kept.contains(&self.orders[at].persistence) {
                self.cancel(at, i64::MAX);
            }
        }
        self.release_all()
    }
}
