//! The calls on all markets of an event, and what keeps a match's markets shut. [`scores`](crate::domain::cell::scores) has the results.

use std::sync::Arc;

use stakehold_raft::{ids::kind, machine::Stamp};

use super::{Cell, apply_context::ApplyContext, lifecycle::Call};
use crate::domain::{
    command::{Command, Verdict},
    corrections::Fix,
    listing::{catalogue::MarketUpdate, events::Event, options::NonRunners},
    market::Market,
    matches::{
        EVENT_MARKETS_MAX, Fixture, Match, MatchAction, MatchCall, MatchMarket, MatchView, RuleKind, RuledMarket,
        Scoreboard, Scored,
    },
    retries::references::Stored,
    types::{EventId, MarketId, MarketStatus, Refusal, RunnerId, content::content},
};

impl Cell {
    pub(super) fn match_call(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        call: &MatchCall,
        is_firm: bool,
    ) -> Result<Verdict, Refusal> {
        if !call.is_allowed(self.rules) {
            return Err(Refusal::WrongState);
        }
        let (event, content) = (call.event, content(&Call::Match(call)));
        if call.validate().is_err() || self.head.cells.cell_of(kind::EVENT, event.0) != self.head.id {
            return Err(Refusal::InvalidDefinition);
        }
        if let MatchAction::Create(fixture) = &call.action {
            return self.create_match(ctx, fixture, is_firm);
        }
        // Not stored under a reference, which can be used again once the event exists.
        let mut markets = self.markets_in(event)?.to_vec();
        match &call.action {
            MatchAction::Create(_) => {}
            MatchAction::Open => {
                // The others did not wait for the approval, and may have been suspended since.
                markets.retain(|id| !ctx.mandate.is_approved || self.revealed.contains(id));
                self.open_all(ctx, &markets)?;
            }
            MatchAction::Suspend => self.suspend_all(ctx, event),
            MatchAction::TurnInPlay { bet_delay_s } => {
                markets.into_iter().for_each(|id| self.kick_off(ctx, id, *bet_delay_s));
            }
            MatchAction::Schedule { start, reference } => {
                return self.operator_call(reference, content, |cell| {
                    cell.schedule_event(ctx, event, &markets, *start);
                    Ok(Stored::Done)
                });
            }
            MatchAction::Rename { home, away, reference } => {
                return self.operator_call(reference, content, |cell| {
                    cell.rename_teams(ctx, event, home, away).map(|()| Stored::Done)
                });
            }
            MatchAction::Keep { reference } => {
                return self.operator_call(reference, content, |cell| {
                    cell.keep_match(event);
                    Ok(Stored::Done)
                });
            }
            MatchAction::SetCommission { commission_bp, markets: named, reference } => {
                return self.operator_call(reference, content, |cell| {
                    for id in cell.without_orders(event, named)? {
                        cell.transition(ctx, id, |market, changes| market.set_commission(*commission_bp, changes))?;
                    }
                    Ok(Stored::Done)
                });
            }
            MatchAction::Score { reference, .. }
            | MatchAction::Void { reference }
            | MatchAction::Abandon { reference } => {
                return self.decide_event(ctx, call, reference, content);
            }
        }
        Ok(Verdict::Done)
    }

    pub(super) fn markets_in(&self, event: EventId) -> Result<&[MarketId], Refusal> {
        let markets = self.head.events.get(&event).ok_or(Refusal::UnknownEvent)?;
        if markets.len() > EVENT_MARKETS_MAX { Err(Refusal::EventTooLarge) } else { Ok(markets) }
    }

    fn create_match(&mut self, ctx: &ApplyContext<'_>, fixture: &Fixture, is_firm: bool) -> Result<Verdict, Refusal> {
        let (event, Fixture { home, away, .. }) = (fixture.event.event, fixture);
        let mut known = match self.matches.get(&event) {
            Some(known) if (&known.home, &known.away) != (home, away) => return Err(Refusal::OtherTeams),
            Some(known) => known.clone(),
            None => {
                let (start, board) = (fixture.event.open_date, Scoreboard::default());
                Match { home: home.clone(), away: away.clone(), start, board, markets: Vec::new() }
            }
        };
        let types: Vec<String> = known.markets.iter().map(|scored| scored.rule.market_type()).collect();
        let missing: Vec<_> = fixture.markets.iter().filter(|new| !types.contains(&new.rule.market_type())).collect();
        if self.head.events.get(&event).map_or(0, Vec::len) + missing.len() > EVENT_MARKETS_MAX {
            return Err(Refusal::EventTooLarge);
        }
        if self.matches.get(&event).is_none() {
            self.store_event(ctx.stamp, Box::new(fixture.event.clone()));
        }
        for new in missing {
            let name = new.name.clone().filter(|_| !self.rules.bounded_acts);
            let (definition, options) = RuledMarket { name, ..new.clone() }.define(fixture, known.start);
            let market =
                self.add_market(ctx, definition, &options, NonRunners::None, is_firm).expect("the fixture is valid");
            known.markets.push(Scored { market, rule: new.rule.clone(), settlement: 0 });
        }
        let ids = Vec::from_iter(known.markets.iter().map(|scored| scored.market));
        self.matches.insert(event, known);
        ids.into_iter().for_each(|id| self.derive_guards(id));
        Ok(Verdict::Done)
    }

    /// Those of the named markets, or of all, whose terms nobody has accepted yet.
    pub(super) fn without_orders(&self, event: EventId, named: &[MarketId]) -> Result<Vec<MarketId>, Refusal> {
        let all = self.markets_in(event)?;
        if named.iter().any(|id| !all.contains(id)) {
            return Err(Refusal::UnknownMarket);
        }
        let chosen = all.iter().copied().filter(|id| named.is_empty() || named.contains(id));
        let unused = Vec::from_iter(chosen.filter(|id| self.market(*id).is_some_and(Market::is_unused)));
        if unused.is_empty() { Err(Refusal::HasOrders) } else { Ok(unused) }
    }

    /// The kind of a ruled market that was created in [`selection_ids`](crate::domain::rules::Rules::selection_ids) or later.
    pub(super) fn new_rule(&self, id: MarketId) -> Result<Option<RuleKind>, Refusal> {
        let scored = self.scored(self.market(id).ok_or(Refusal::UnknownMarket)?);
        let is_new = self.rules.selection_ids && Some(id) > self.last_old_market;
        Ok(scored.filter(|_| is_new).map(|scored| scored.rule.kind))
    }

    /// The match, if its teams can still get these names. A bet stays on its side, so a team with bets must too.
    pub(super) fn renamable(&self, event: EventId, home: &str, away: &str) -> Result<&Match, Refusal> {
        let known = self.matches.get(&event).ok_or(Refusal::NotAMatch)?;
        let has_result = |id: &MarketId| self.market(*id).is_some_and(|market| self.known_result(market).is_some());
        if self.markets_in(event)?.iter().any(has_result) {
            return Err(Refusal::MarketClosed);
        }
        let changes_sides = home.eq_ignore_ascii_case(&known.away) || away.eq_ignore_ascii_case(&known.home);
        if changes_sides && self.has_bets(event) { Err(Refusal::HasOrders) } else { Ok(known) }
    }

    fn rename_teams(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        event: EventId,
        home: &str,
        away: &str,
    ) -> Result<(), Refusal> {
        let known = Match { home: home.into(), away: away.into(), ..self.renamable(event, home, away)?.clone() };
        let name = format!("{home} v {away}");
        for id in self.markets_in(event)?.to_vec() {
            let runners = known.scored(id).into_iter().flat_map(|scored| scored.rule.runners(home, away));
            let runner_names = runners.map(|runner| (runner.id, runner.name)).collect();
            let update = MarketUpdate { event_name: Some(name.clone()), runner_names, ..MarketUpdate::default() };
            self.transition(ctx, id, |market, changes| market.update(update, changes)).expect("no market is closed");
        }
        self.matches.insert(event, known);
        let record = self.event(event).expect("a match has an event");
        self.store_event(ctx.stamp, Box::new(Event { name, ..record }));
        Ok(())
    }

    pub(super) fn scored(&self, market: &Market) -> Option<&Scored> {
        self.matches.get(&market.definition().event)?.scored(market.id())
    }

    /// Why a result, a proposal or its match keeps the market from opening.
    pub(super) fn require_may_open(&self, now: Stamp, id: MarketId) -> Result<(), Refusal> {
        self.require_undecided(id).and(self.require_no_news(id))?;
        let Some(market) = self.market(id).filter(|market| market.status() != MarketStatus::Closed) else {
            return Ok(());
        };
        let Some(known) = self.matches.get(&market.definition().event) else { return Ok(()) };
        if known.decides(id, known.board) {
            return Err(Refusal::MarketDecided);
        }
        if self.has_moved(market.definition().event) {
            return Err(Refusal::MatchMoved);
        }
        let start = known.start.ok_or(Refusal::NoStartTime)?;
        let has_begun = start <= now || known.board.live.is_some();
        if has_begun && !market.in_play() { Err(Refusal::MatchBegun) } else { Ok(()) }
    }

    /// Tells the market's runners that the score has [ruled out](crate::domain::matches::Rule::rules_out).
    pub(super) fn ruled_out(&self, market: &Market) -> impl Fn(RunnerId) -> bool {
        let known = self.matches.get(&market.definition().event);
        let rule = known.and_then(|known| Some((&known.scored(market.id())?.rule, known.board)));
        move |runner| rule.is_some_and(|(rule, board)| rule.rules_out(board, runner))
    }

    /// Tells a market what no snapshot stores for it: its format's rules, and the runners that the score has decided.
    pub(super) fn derive_guards(&mut self, id: MarketId) {
        let Some(market) = self.market(id).filter(|_| self.rules.known_outcomes) else { return };
        let known = self.matches.get(&market.definition().event);
        let rule = known.and_then(|known| Some((&known.scored(id)?.rule, known.board)));
        let is_decided = |runner| rule.is_some_and(|(rule, board)| rule.decides_runner(board, runner));
        let decided = market.definition().runners.iter().zip(0..).filter(|(runner, _)| is_decided(runner.id));
        let guard = (market.status() != MarketStatus::Closed).then(|| decided.map(|(_, number)| number).collect());
        if !market.has_guard(self.rules, guard.as_ref()) {
            Arc::make_mut(&mut self.markets.get_mut(&id).expect("it was read").market).set_guard(self.rules, guard);
        }
    }

    /// As [`derive_guards`](Self::derive_guards), and lets the orders on those runners lapse.
    pub(super) fn rule_out(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId) {
        self.derive_guards(id);
        if self.market(id).is_some_and(Market::has_ruled_out_orders) {
            self.transition(ctx, id, Market::lapse_ruled_out).expect("the market exists");
        }
    }

    /// Migrates the markets of an older format.
    pub(super) fn guard_old_markets(&mut self, ctx: &mut ApplyContext<'_>) {
        for id in Vec::from_iter(self.market_ids()) {
            self.rule_out(ctx, id);
            let has_begun = |market: &Market| market.definition().start.is_some_and(|start| start <= ctx.stamp);
            if self.market(id).is_some_and(|market| market.status() == MarketStatus::Suspended && has_begun(market)) {
                self.set_missed_start(id, true);
            }
        }
    }

    /// Whether this pending command, as one on the market's whole event, would decide or correct the market.
    pub(super) fn would_decide(&self, command: &Command, id: MarketId) -> bool {
        let event = self.market(id).map(|market| market.definition().event);
        match command {
            Command::Correct(correction) => {
                matches!(correction.fix, Fix::VoidSpan { event: own, .. } if Some(own) == event)
            }
            Command::Match { call, .. } if Some(call.event) == event => {
                match (&call.action, self.matches.get(&call.event)) {
                    (MatchAction::Score { report, .. }, Some(known)) => {
                        // Every price depends on a goal that cannot take effect before the approval.
                        let has_late_goal = self.rules.results_rest && !known.board.takes_goal_of(*report);
                        has_late_goal || known.board.with(*report).is_ok_and(|board| known.decides(id, board))
                    }
                    (action, _) => matches!(action, MatchAction::Void { .. } | MatchAction::Abandon { .. }),
                }
            }
            _ => false,
        }
    }

    /// Fails only if no market is open afterwards.
    pub(super) fn open_all(&mut self, ctx: &mut ApplyContext<'_>, markets: &[MarketId]) -> Result<(), Refusal> {
        let results: Vec<_> =
            markets.iter().map(|id| self.require_may_open(ctx.stamp, *id).and_then(|()| self.open(ctx, *id))).collect();
        if results.iter().any(Result::is_ok) {
            return Ok(());
        }
        let mut refusals = results.into_iter().filter_map(Result::err);
        Err(refusals.find(|refusal| *refusal != Refusal::MarketClosed).unwrap_or(Refusal::MarketClosed))
    }

    pub(super) fn suspend_all(&mut self, ctx: &mut ApplyContext<'_>, event: EventId) {
        for id in self.markets_in(event).unwrap_or_default().to_vec() {
            // A market that is inactive or closed refuses, and takes no bets anyway.
            let _ = self.suspend(ctx, id);
        }
    }

    /// A market that cannot turn in-play is suspended, and opens again only in play or with a later start.
    fn kick_off(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId, bet_delay_s: Option<u16>) {
        let Some(market) = self.market(id).filter(|market| market.status() != MarketStatus::Closed) else { return };
        let bet_delay_s = bet_delay_s.unwrap_or(market.definition().bet_delay_s);
        if self.require_undecided(id).and_then(|()| self.turn_in_play(ctx, id, bet_delay_s)).is_err() {
            let _ = self.suspend(ctx, id);
            self.set_missed_start(id, true);
        }
    }

    fn schedule_event(&mut self, ctx: &mut ApplyContext<'_>, event: EventId, markets: &[MarketId], start: Option<u64>) {
        self.note_move(ctx, event, start);
        if start.is_none_or(|start| start <= ctx.stamp) {
            self.suspend_all(ctx, event);
        }
        for id in markets {
            let update = MarketUpdate { start: Some(start), market_time: Some(None), ..MarketUpdate::default() };
            // A closed market refuses, and keeps its times.
            let _ = self.apply_update(ctx, *id, update);
        }
        if let Some(known) = self.matches.get_mut(&event) {
            known.start = start;
            // A match that is still to come has no score, once its goals are taken back.
            let goalless = Scoreboard { live: Some(Default::default()), ..Scoreboard::default() };
            if start.is_some_and(|start| start > ctx.stamp) && known.board == goalless {
                known.board.live = None;
            }
        }
        if let Some(record) = self.events.get(&event) {
            self.store_event(ctx.stamp, Box::new(Event { open_date: start, ..record.clone() }));
        }
    }

    /// # Errors
    /// If the event is unknown or has too many markets.
    pub fn match_view(&self, now: Stamp, event: EventId) -> Result<MatchView, Refusal> {
        let (known, record) = (self.matches.get(&event), self.event(event).ok_or(Refusal::UnknownEvent)?);
        let board = known.map(|known| known.board).unwrap_or_default();
        let row = |market: &Market| {
            let (id, definition) = (market.id(), market.definition());
            let rule = known.and_then(|known| known.scored(id)).map(|scored| &scored.rule);
            let is_waiting = matches!(market.status(), MarketStatus::Inactive | MarketStatus::Suspended);
            let due = rule.and_then(|rule| rule.result(board, definition));
            MatchMarket {
                market: id,
                name: definition.name.clone(),
                market_type: definition.market_type.clone(),
                rule: rule.map(|rule| rule.kind),
                status: market.status(),
                in_play: market.in_play(),
                shut: self.require_may_open(now, id).err().filter(|_| is_waiting),
                disagrees: due.as_ref().zip(market.result()).is_some_and(|(due, result)| due != result),
            }
        };
        let markets = self.markets_in(event)?.iter().filter_map(|id| self.market(*id)).map(row).collect();
        let (home, away) = known.map(|known| (known.home.clone(), known.away.clone())).unzip();
        let start = known.map_or(record.open_date, |known| known.start);
        Ok(MatchView { event, name: record.name, home, away, start, board, markets })
    }
}

impl Match {
    fn scored(&self, market: MarketId) -> Option<&Scored> {
        self.markets.iter().find(|scored| scored.market == market)
    }

    /// Full time also ends the markets without a rule.
    pub(super) fn decides(&self, market: MarketId, board: Scoreboard) -> bool {
        self.scored(market).map_or(board.full_time.is_some(), |scored| scored.rule.is_decided(board))
    }
}
