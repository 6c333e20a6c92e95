//! The published `marketDefinition`. Pure.

use crate::frontend::exchange_api::wire::Selections;
use serde::Serialize;
use stakehold_actors::domain::{
    listing::{
        catalogue::{LadderType, MarketState},
        events::Event,
        options::NonRunners,
    },
    ordering::starting_price::Reconciliation,
    types::MarketStatus,
};

use crate::frontend::exchange_api::{
    stream::reads::is_settled,
    wire::{
        Decimal, Id, Price, Time,
        market::{self, BettingType, RunnerStatus},
    },
};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Definition<'a> {
    version: u64,
    status: MarketStatus,
    in_play: bool,
    bet_delay: u16,
    name: &'a str,
    market_type: &'a str,
    betting_type: BettingType,
    price_ladder_definition: PriceLadder,
    market_base_rate: Decimal,
    regulators: [&'static str; 1],
    complete: bool,
    bsp_market: bool,
    bsp_reconciled: bool,
    cross_matching: bool,
    discount_allowed: bool,
    persistence_enabled: bool,
    turn_in_play_enabled: bool,
    runners_voidable: bool,
    market_time: Time,
    suspend_time: Time,
    #[serde(skip_serializing_if = "Option::is_none")]
    settled_time: Option<Time>,
    event_id: Id,
    event_name: &'a str,
    event_type_id: Id,
    open_date: Time,
    timezone: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    country_code: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    venue: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    race_type: Option<&'a str>,
    number_of_winners: u16,
    number_of_active_runners: usize,
    runners: Vec<Runner<'a>>,
}

#[derive(Serialize)]
struct PriceLadder {
    r#type: LadderType,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Runner<'a> {
    id: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    hc: Option<Decimal>,
    name: &'a str,
    sort_priority: usize,
    status: RunnerStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    adjustment_factor: Option<Decimal>,
    #[serde(skip_serializing_if = "Option::is_none")]
    removal_date: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bsp: Option<Price>,
}

impl<'a> Definition<'a> {
    pub fn new(state: &'a MarketState, selections: Selections, event: &'a Event) -> Self {
        let MarketState { view, catalogue, .. } = state;
        let is_paying = view.summary.status == MarketStatus::Closed && !is_settled(state);
        Self {
            version: state.version,
            status: if is_paying { MarketStatus::Suspended } else { view.summary.status },
            in_play: view.summary.in_play,
            bet_delay: market::bet_delay(state),
            name: &view.summary.name,
            market_type: &view.summary.market_type,
            betting_type: BettingType::of(view.definition.winners),
            price_ladder_definition: PriceLadder { r#type: catalogue.ladder_type },
            market_base_rate: market::base_rate(state),
            regulators: [market::regulator_code(state)],
            complete: view.definition.complete,
            bsp_market: catalogue.flags.starting_price,
            bsp_reconciled: state.reconciliation == Reconciliation::Done,
            cross_matching: catalogue.flags.cross_matching,
            discount_allowed: catalogue.flags.discount,
            persistence_enabled: catalogue.flags.persistence,
            turn_in_play_enabled: catalogue.flags.in_play,
            runners_voidable: state.non_runners != NonRunners::None,
            market_time: market::market_time(state),
            suspend_time: market::suspend_time(state),
            settled_time: state.settled_at.map(Time),
            event_id: Id(event.event.0),
            event_name: &event.name,
            event_type_id: market::event_type(event).0,
            open_date: market::open_date(event, market::market_time(state)),
            timezone: market::timezone(event),
            country_code: event.country.as_deref(),
            venue: event.venue.as_deref(),
            race_type: catalogue.race_type.as_deref(),
            number_of_winners: view.definition.winners,
            number_of_active_runners: market::active_runners(state),
            runners: runners(state, selections).collect(),
        }
    }
}

fn runners(state: &MarketState, selections: Selections) -> impl Iterator<Item = Runner<'_>> {
    state.view.runners.iter().zip(1..).map(move |(runner, sort_priority)| Runner {
        id: selections.id(runner.runner),
        hc: market::hc(runner.runner),
        name: market::runner_name(&state.view.definition, runner.runner, &runner.name),
        sort_priority,
        status: market::runner_status(state, runner),
        adjustment_factor: market::adjustment_factor(state, runner),
        removal_date: state.removed_at.get(&runner.runner).copied().map(Time),
        bsp: state.starting_prices.get(&runner.runner).copied().map(Price),
    })
}
