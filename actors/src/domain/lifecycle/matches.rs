//! The calls on all markets of an event, and what keeps a match's markets shut. [`scores`](super::scores) has the results.

use stakehold_raft::{ids::kind, machine::Stamp};

use super::{
    Host, Lifecycle, Proposals,
    catalogue::{apply_update, store_event},
    set_missed_start, suspend, transition, turn_in_play,
};
use crate::domain::{
    base::{Base, OperatorCall, operator_call},
    listing::{catalogue::MarketUpdate, events::Event, options::NonRunners},
    market::Market,
    matches::{
        EVENT_MARKETS_MAX, Fixture, Match, MatchAction, MatchCall, MatchMarket, MatchView, RuledMarket, Scoreboard,
        Scored,
    },
    sportsbook::Sportsbook,
    types::{EventId, MarketId, MarketStatus, Refusal},
};

impl Lifecycle {
    pub(crate) fn match_call(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        call: &MatchCall,
        is_firm: bool,
    ) -> Result<(), Refusal> {
        if !call.is_allowed(turn.rules) {
            return Err(Refusal::WrongState);
        }
        let (event, content) = (call.event, OperatorCall::Match.content(call));
        if call.validate().is_err() || turn.cells.cell_of(kind::EVENT, event.0) != turn.id {
            return Err(Refusal::InvalidDefinition);
        }
        if let MatchAction::Create(fixture) = &call.action {
            return self.create_match(turn, fixture, is_firm);
        }
        // Not stored under a reference, which can be used again once the event exists.
        let mut markets = turn.markets.markets_in(event)?.to_vec();
        match &call.action {
            MatchAction::Create(_) => {}
            MatchAction::Open => {
                // The others did not wait for the approval, and may have been suspended since.
                markets.retain(|id| !turn.mandate().is_approved || self.revealed.contains(id));
                self.open_all(turn, book, &markets)?;
            }
            MatchAction::Suspend => suspend_all(turn, book, event),
            MatchAction::TurnInPlay { bet_delay_s } => {
                markets.into_iter().for_each(|id| self.kick_off(turn, book, id, *bet_delay_s));
            }
            MatchAction::Schedule { start, reference } => {
                return operator_call(turn, reference, content, |turn| {
                    self.schedule_event(turn, book, event, &markets, *start);
                    Ok(())
                });
            }
            MatchAction::Rename { home, away, reference } => {
                return operator_call(turn, reference, content, |turn| {
                    self.rename_teams(turn, book, event, home, away)
                });
            }
            MatchAction::Keep { reference } => {
                return operator_call(turn, reference, content, |turn| {
                    self.keep_match(turn, event);
                    Ok(())
                });
            }
            MatchAction::SetCommission { commission_bp, markets: named, reference } => {
                return operator_call(turn, reference, content, |turn| {
                    for id in turn.markets.without_orders(event, named)? {
                        transition(turn, book, id, |market, changes| market.set_commission(*commission_bp, changes))?;
                    }
                    Ok(())
                });
            }
            MatchAction::Score { reference, .. }
            | MatchAction::Void { reference }
            | MatchAction::Abandon { reference } => {
                return self.decide_event(turn, book, call, reference, content);
            }
        }
        Ok(())
    }

    fn create_match(&mut self, turn: &mut impl Host, fixture: &Fixture, is_firm: bool) -> Result<(), Refusal> {
        let (event, Fixture { home, away, .. }) = (fixture.event.event, fixture);
        let mut known = match turn.matches.known.get(&event) {
            Some(known) if (&known.home, &known.away) != (home, away) => return Err(Refusal::OtherTeams),
            Some(known) => known.clone(),
            None => {
                let (start, board) = (fixture.event.open_date, Scoreboard::default());
                Match { home: home.clone(), away: away.clone(), start, board, markets: Vec::new() }
            }
        };
        let types: Vec<String> = known.markets.iter().map(|scored| scored.rule.market_type()).collect();
        let missing: Vec<_> = fixture.markets.iter().filter(|new| !types.contains(&new.rule.market_type())).collect();
        if turn.markets.by_event.get(&event).map_or(0, Vec::len) + missing.len() > EVENT_MARKETS_MAX {
            return Err(Refusal::EventTooLarge);
        }
        if turn.matches.known.get(&event).is_none() {
            store_event(turn, Box::new(fixture.event.clone()));
        }
        for new in missing {
            let name = new.name.clone().filter(|_| !turn.rules.bounded_acts);
            let (definition, options) = RuledMarket { name, ..new.clone() }.define(fixture, known.start);
            let market =
                self.add_market(turn, definition, &options, NonRunners::None, is_firm).expect("the fixture is valid");
            known.markets.push(Scored { market, rule: new.rule.clone(), settlement: 0 });
        }
        let ids = Vec::from_iter(known.markets.iter().map(|scored| scored.market));
        turn.matches.known.insert(event, known);
        ids.into_iter().for_each(|id| turn.derive_guards(id));
        Ok(())
    }

    /// The match, if its teams can still get these names. A bet stays on its side, so a team with bets must too.
    pub(crate) fn renamable<'a>(
        &self,
        base: &'a Base,
        book: &Sportsbook,
        event: EventId,
        home: &str,
        away: &str,
    ) -> Result<&'a Match, Refusal> {
        let known = base.matches.known.get(&event).ok_or(Refusal::NotAMatch)?;
        let has_result =
            |id: &MarketId| base.markets.get(*id).is_some_and(|market| self.known_result(market).is_some());
        if base.markets.markets_in(event)?.iter().any(has_result) {
            return Err(Refusal::MarketClosed);
        }
        let changes_sides = home.eq_ignore_ascii_case(&known.away) || away.eq_ignore_ascii_case(&known.home);
        if changes_sides && self.has_bets(base, book, event) { Err(Refusal::HasOrders) } else { Ok(known) }
    }

    fn rename_teams(
        &self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        event: EventId,
        home: &str,
        away: &str,
    ) -> Result<(), Refusal> {
        let known =
            Match { home: home.into(), away: away.into(), ..self.renamable(turn, book, event, home, away)?.clone() };
        let name = format!("{home} v {away}");
        for id in turn.markets.markets_in(event)?.to_vec() {
            let runners = known.scored(id).into_iter().flat_map(|scored| scored.rule.runners(home, away));
            let runner_names = runners.map(|runner| (runner.id, runner.name)).collect();
            let update = MarketUpdate { event_name: Some(name.clone()), runner_names, ..MarketUpdate::default() };
            transition(turn, book, id, |market, changes| market.update(update, changes)).expect("no market is closed");
        }
        turn.matches.known.insert(event, known);
        let record = turn.markets.event(event).expect("a match has an event");
        store_event(turn, Box::new(Event { name, ..record }));
        Ok(())
    }

    /// Why a result, a proposal or its match keeps the market from opening.
    pub(crate) fn require_may_open(
        &self,
        base: &Base,
        proposals: &impl Proposals,
        now: Stamp,
        id: MarketId,
    ) -> Result<(), Refusal> {
        self.require_undecided(base, proposals, id).and(self.require_no_news(id))?;
        let Some(market) = base.markets.get(id).filter(|market| market.status() != MarketStatus::Closed) else {
            return Ok(());
        };
        let Some(known) = base.matches.known.get(&market.definition().event) else { return Ok(()) };
        if known.decides(id, known.board) {
            return Err(Refusal::MarketDecided);
        }
        if self.has_moved(base, market.definition().event) {
            return Err(Refusal::MatchMoved);
        }
        let start = known.start.ok_or(Refusal::NoStartTime)?;
        let has_begun = start <= now || known.board.live.is_some();
        if has_begun && !market.in_play() { Err(Refusal::MatchBegun) } else { Ok(()) }
    }

    /// Fails only if no market is open afterwards.
    pub(crate) fn open_all(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        markets: &[MarketId],
    ) -> Result<(), Refusal> {
        let results: Vec<_> = markets
            .iter()
            .map(|id| {
                self.require_may_open(turn, turn.proposals(), turn.now(), *id).and_then(|()| self.open(turn, book, *id))
            })
            .collect();
        if results.iter().any(Result::is_ok) {
            return Ok(());
        }
        let mut refusals = results.into_iter().filter_map(Result::err);
        Err(refusals.find(|refusal| *refusal != Refusal::MarketClosed).unwrap_or(Refusal::MarketClosed))
    }

    /// A market that cannot turn in-play is suspended, and opens again only in play or with a later start.
    fn kick_off(&self, turn: &mut impl Host, book: &mut Sportsbook, id: MarketId, bet_delay_s: Option<u16>) {
        let Some(market) = turn.markets.get(id).filter(|market| market.status() != MarketStatus::Closed) else {
            return;
        };
        let bet_delay_s = bet_delay_s.unwrap_or(market.definition().bet_delay_s);
        if self
            .require_undecided(turn, turn.proposals(), id)
            .and_then(|()| turn_in_play(turn, book, id, bet_delay_s))
            .is_err()
        {
            let _ = suspend(turn, book, id);
            set_missed_start(turn, id, true);
        }
    }

    fn schedule_event(
        &mut self,
        turn: &mut impl Host,
        book: &mut Sportsbook,
        event: EventId,
        markets: &[MarketId],
        start: Option<u64>,
    ) {
        let now = turn.now();
        self.note_move(turn, book, event, start);
        if start.is_none_or(|start| start <= now) {
            suspend_all(turn, book, event);
        }
        for id in markets {
            let update = MarketUpdate { start: Some(start), market_time: Some(None), ..MarketUpdate::default() };
            // A closed market refuses, and keeps its times.
            let _ = apply_update(turn, book, *id, update);
        }
        if let Some(known) = turn.matches.known.get_mut(&event) {
            known.start = start;
            // A match that is still to come has no score, once its goals are taken back.
            let goalless = Scoreboard { live: Some(Default::default()), ..Scoreboard::default() };
            if start.is_some_and(|start| start > now) && known.board == goalless {
                known.board.live = None;
            }
        }
        if let Some(record) = turn.markets.events.get(&event) {
            store_event(turn, Box::new(Event { open_date: start, ..record.clone() }));
        }
    }

    pub(crate) fn match_view(
        &self,
        base: &Base,
        proposals: &impl Proposals,
        now: Stamp,
        event: EventId,
    ) -> Result<MatchView, Refusal> {
        let (known, record) = (base.matches.known.get(&event), base.markets.event(event).ok_or(Refusal::UnknownEvent)?);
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
                shut: self.require_may_open(base, proposals, now, id).err().filter(|_| is_waiting),
                disagrees: due.as_ref().zip(market.result()).is_some_and(|(due, result)| due != result),
            }
        };
        let markets = base.markets.markets_in(event)?.iter().filter_map(|id| base.markets.get(*id)).map(row).collect();
        let (home, away) = known.map(|known| (known.home.clone(), known.away.clone())).unzip();
        let start = known.map_or(record.open_date, |known| known.start);
        Ok(MatchView { event, name: record.name, home, away, start, board, markets })
    }
}

/// As [`derive_guards`](Self::derive_guards), and lets the orders on those runners lapse.
pub(crate) fn rule_out(turn: &mut impl Host, book: &mut Sportsbook, id: MarketId) {
    turn.derive_guards(id);
    if turn.markets.get(id).is_some_and(Market::has_ruled_out_orders) {
        transition(turn, book, id, Market::lapse_ruled_out).expect("the market exists");
    }
}

pub(super) fn suspend_all(turn: &mut impl Host, book: &mut Sportsbook, event: EventId) {
    for id in turn.markets.markets_in(event).unwrap_or_default().to_vec() {
        // A market that is inactive or closed refuses, and takes no bets anyway.
        let _ = suspend(turn, book, id);
    }
}
