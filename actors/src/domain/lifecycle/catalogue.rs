//! Creates markets, and changes their descriptions and those of events.

use stakehold_raft::ids::kind;

use super::{Host, Lifecycle, set_missed_start, start, transition};
use crate::domain::{
    base::{Base, OperatorCall, operator_call, operator_verdict},
    deadlines::Deadline,
    listing::{
        catalogue::{Catalogue, MarketUpdate},
        events::Event,
        options::{MarketOptions, NonRunners},
    },
    market::Market,
    markets::MarketSlot,
    retries::references::Stored,
    sportsbook::Sportsbook,
    types::{MarketDefinition, MarketId, Reference, Refusal},
};

impl Lifecycle {
    pub(crate) fn create_market(
        &mut self,
        turn: &mut impl Host,
        definition: MarketDefinition,
        options: &MarketOptions,
        default_non_runners: NonRunners,
        is_firm: bool,
        reference: &Reference,
    ) -> Result<MarketId, Refusal> {
        // Without options the content hash is the same in every format, so a retry across an upgrade finds its verdict.
        let is_plain = *options == MarketOptions::default();
        let content = if is_plain {
            OperatorCall::Create.content(&definition)
        } else {
            OperatorCall::CreateWith.content(&(&definition, options))
        };
        let non_runners = if options.catalogue.flags.cross_matching || definition.has_lines() {
            NonRunners::None
        } else {
            options.non_runners.unwrap_or(default_non_runners)
        };
        match operator_verdict(turn, reference, content, |turn| {
            self.add_market(turn, definition, options, non_runners, is_firm).map(Stored::MarketCreated)
        })? {
            Stored::MarketCreated(market) => Ok(market),
            _ => Err(Refusal::ReferenceReused),
        }
    }

    pub(super) fn add_market(
        &mut self,
        turn: &mut impl Host,
        definition: MarketDefinition,
        options: &MarketOptions,
        non_runners: NonRunners,
        is_firm: bool,
    ) -> Result<MarketId, Refusal> {
        if non_runners != NonRunners::Uncovered && !turn.rules.market_options {
            return Err(Refusal::InvalidDefinition);
        }
        if turn.cells.cell_of(kind::EVENT, definition.event.0) != turn.id {
            return Err(Refusal::InvalidDefinition);
        }
        if *options.catalogue != Catalogue::default()
            && (!turn.rules.catalogue || options.validate(&definition).is_err())
        {
            return Err(Refusal::InvalidDefinition);
        }
        let id = MarketId::new(turn.id.0, turn.markets.last_market + 1);
        let (event, start) = (definition.event, definition.start);
        let mut market = Market::by_rules(turn.rules, id, definition)?;
        market.set_up(turn.rules, &options.catalogue, non_runners, is_firm);
        turn.markets.last_market += 1;
        assert!(turn.markets.push(MarketSlot::new(market)), "market {id} is the next");
        turn.markets.by_event.entry(event).or_default().push(id);
        if let Some(start) = start.filter(|start| *start > turn.now()) {
            turn.deadlines.set(start, Deadline::Start(id));
        }
        turn.derive_guards(id);
        self.catch_up_on_news(turn, id);
        turn.record_market(id);
        Ok(id)
    }
}

pub(crate) fn put_event(turn: &mut impl Host, event: Box<Event>, reference: &Reference) -> Result<(), Refusal> {
    turn.require_catalogue()?;
    operator_call(turn, reference, OperatorCall::PutEvent.content(&event), |turn| {
        if event.validate().is_err() || turn.cells.cell_of(kind::EVENT, event.event.0) != turn.id {
            return Err(Refusal::InvalidDefinition);
        }
        store_event(turn, event);
        Ok(())
    })
}

pub(super) fn store_event(turn: &mut impl Host, event: Box<Event>) {
    turn.markets.by_event.entry(event.event).or_default();
    if turn.markets.events.insert(event.event, Event::clone(&event)).as_ref() != Some(&event) {
        turn.record_event(event);
    }
}

pub(crate) fn update_market(
    turn: &mut impl Host,
    book: &mut Sportsbook,
    id: MarketId,
    update: MarketUpdate,
    reference: &Reference,
) -> Result<(), Refusal> {
    turn.require_catalogue()?;
    operator_call(turn, reference, OperatorCall::Update.content(&(id, &update)), |turn| {
        require_own_names(turn, id, &update)?;
        apply_update(turn, book, id, update)
    })
}

/// A score settles a ruled market by the runners' places, so other names would change what a bet means.
pub(crate) fn require_own_names(base: &Base, id: MarketId, update: &MarketUpdate) -> Result<(), Refusal> {
    let ruled = base.markets.get(id).filter(|market| base.rules.bounded_acts && base.matches.scored(market).is_some());
    if ruled.is_some_and(|market| market.is_renamed_by(update)) { Err(Refusal::NamedByRule) } else { Ok(()) }
}

pub(super) fn apply_update(
    turn: &mut impl Host,
    book: &mut Sportsbook,
    id: MarketId,
    update: MarketUpdate,
) -> Result<(), Refusal> {
    update.validate().map_err(|_| Refusal::InvalidDefinition)?;
    let old_start = turn.markets.get(id).and_then(|market| market.definition().start);
    let new_start = update.start.unwrap_or(old_start);
    transition(turn, book, id, |market, changes| market.update(update, changes))?;
    if let Some(start) = old_start {
        turn.deadlines.clear(start, Deadline::Start(id));
    }
    if new_start.map_or(!turn.rules.known_outcomes, |start| start > turn.now()) {
        set_missed_start(turn, id, false);
    }
    if let Some(start) = new_start.filter(|start| *start > turn.now()) {
        turn.deadlines.set(start, Deadline::Start(id));
    } else if new_start.is_some() && old_start.is_some_and(|start| start > turn.now()) {
        // The event has begun early. Dropping the deadline would leave the market open throughout.
        start(turn, book, id);
    }
    Ok(())
}
