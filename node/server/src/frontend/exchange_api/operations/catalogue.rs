//! `listMarketCatalogue`.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use crate::frontend::exchange_api::wire::Selections;
use stakehold_actors::domain::{
    listing::catalogue::{LadderType, MarketRow, MarketState},
    types::{MarketId, Minor},
};

use super::{
    common::check_weight,
    prices::total_available,
    search::{MarketFilter, start_time},
};
use crate::frontend::exchange_api::{
    call::{Call, gather},
    fault::Fault,
    wire::{Decimal, Id, MarketRef, Money, Time, market},
};

const RESULTS_MAX: usize = 1_000;

words! {
    Projection { Competition, Event, EventType, MarketStartTime, MarketDescription, RunnerDescription, RunnerMetadata }
}
words! { Sort { MinimumTraded, MaximumTraded, MinimumAvailable, MaximumAvailable, FirstToStart, LastToStart } }

params! {
    Params { filter: MarketFilter, max_results: i64 }
    optional { market_projection: BTreeSet<Projection>, sort: Option<Sort> }
}

object! {
    MarketCatalogue { market_id: MarketRef, market_name: String, total_matched: Money } optional {
        market_start_time: Time,
        description: Description,
        runners: Vec<Runner>,
        event_type: Category,
        competition: Category,
        event: Event,
    }
}

object! { Category { id: Id, name: String } }

object! {
    Event { id: Id, name: String, timezone: String, open_date: Time } optional { country_code: String, venue: String }
}

object! {
    Description {
        persistence_enabled: bool,
        bsp_market: bool,
        market_time: Time,
        suspend_time: Time,
        betting_type: market::BettingType,
        turn_in_play_enabled: bool,
        market_type: String,
        regulator: String,
        market_base_rate: Decimal,
        discount_allowed: bool,
        wallet: &'static str,
        rules: String,
        rules_has_date: bool,
        price_ladder_description: Ladder,
    } optional { race_type: String }
}

object! { Ladder { r#type: LadderType } }

object! {
    Runner { selection_id: u64, runner_name: String, handicap: Decimal, sort_priority: u32 }
    optional { metadata: BTreeMap<String, String> }
}

pub async fn list(call: &Call<'_>, params: Params) -> Result<Vec<MarketCatalogue>, Fault> {
    let max = usize::try_from(params.max_results).ok().filter(|max| (1..=RESULTS_MAX).contains(max));
    let max = max.ok_or_else(|| Fault::invalid(format!("`maxResults` must be from 1 to {RESULTS_MAX}.")))?;
    let mut rows = params.filter.find(call).await?;
    let _scan = call.begin_scan()?;
    sort(call, &mut rows, params.sort.unwrap_or(Sort::FirstToStart)).await?;
    rows.truncate(max);
    let weight = |projection| usize::from(params.market_projection.contains(&projection));
    check_weight(rows.len() * (weight(Projection::MarketDescription) + weight(Projection::RunnerMetadata)))?;
    gather(rows.iter().map(|row| project(call, row, &params.market_projection))).await
}

/// Ties stay in the order of their start.
async fn sort(call: &Call<'_>, rows: &mut [MarketRow], sort: Sort) -> Result<(), Fault> {
    match sort {
        Sort::FirstToStart => {}
        Sort::LastToStart => rows.sort_by_key(|row| Reverse(start_time(row))),
        Sort::MinimumTraded => rows.sort_by_key(|row| row.summary.matched),
        Sort::MaximumTraded => rows.sort_by_key(|row| -row.summary.matched),
        Sort::MinimumAvailable | Sort::MaximumAvailable => {
            let totals = BTreeMap::from_iter(gather(rows.iter().map(|row| available(call, row.summary.market))).await?);
            let sign = if sort == Sort::MinimumAvailable { 1 } else { -1 };
            rows.sort_by_key(|row| sign * totals[&row.summary.market].0);
        }
    }
    Ok(())
}

async fn available(call: &Call<'_>, market: MarketId) -> Result<(MarketId, Minor), Fault> {
    Ok((market, call.depth(market, false).await?.map_or(Minor::ZERO, |depth| total_available(&depth.book))))
}

async fn project(call: &Call<'_>, row: &MarketRow, wanted: &BTreeSet<Projection>) -> Result<MarketCatalogue, Fault> {
    let has = |projection| wanted.contains(&projection);
    let (has_description, has_metadata) = (has(Projection::MarketDescription), has(Projection::RunnerMetadata));
    let has_runners = has_metadata || has(Projection::RunnerDescription);
    let state = if has_description || has_runners { call.market(row.summary.market).await? } else { None };
    let selections = if has_runners { Some(call.selections(row.summary.market).await?) } else { None };
    Ok(MarketCatalogue {
        market_id: MarketRef(row.summary.market),
        market_name: row.summary.name.clone(),
        total_matched: Money(row.summary.matched),
        market_start_time: has(Projection::MarketStartTime).then(|| start_time(row)),
        description: state.as_ref().filter(|_| has_description).map(describe),
        runners: state.zip(selections).map(|(state, selections)| runners(state, selections, has_metadata)),
        event_type: has(Projection::EventType).then(|| Category::event_type(row)),
        competition: Category::competition(row).filter(|_| has(Projection::Competition)),
        event: has(Projection::Event).then(|| Event::of(row)),
    })
}

fn describe(state: &MarketState) -> Description {
    let catalogue = &state.catalogue;
    Description {
        persistence_enabled: catalogue.flags.persistence,
        bsp_market: catalogue.flags.starting_price,
        market_time: market::market_time(state),
        suspend_time: market::suspend_time(state),
        betting_type: market::BettingType::of(state.view.definition.winners),
        turn_in_play_enabled: catalogue.flags.in_play,
        market_type: state.view.summary.market_type.clone(),
        regulator: catalogue.regulator.as_deref().unwrap_or(market::regulator_code(state)).into(),
        market_base_rate: market::base_rate(state),
        discount_allowed: catalogue.flags.discount,
        wallet: "UK wallet",
        // Clients show the rules as HTML, and here they are plain text.
        rules: catalogue.rules.as_deref().unwrap_or_default().replace('&', "&amp;").replace('<', "&lt;"),
        rules_has_date: false,
        price_ladder_description: Ladder { r#type: catalogue.ladder_type },
        race_type: catalogue.race_type.clone(),
    }
}

fn runners(mut state: MarketState, selections: Selections, has_metadata: bool) -> Vec<Runner> {
    let runners = state.view.runners.into_iter().zip(1..).map(|(runner, sort_priority)| {
        let metadata = has_metadata.then(|| {
            let mut metadata = state.catalogue.runners.remove(&runner.runner).unwrap_or_default().metadata;
            metadata.entry("runnerId".into()).or_insert_with(|| selections.id(runner.runner).to_string());
            metadata
        });
        Runner {
            selection_id: selections.id(runner.runner),
            runner_name: market::runner_name(&state.view.definition, runner.runner, &runner.name).into(),
            handicap: market::handicap(runner.runner),
            sort_priority,
            metadata,
        }
    });
    runners.collect()
}

impl Category {
    pub fn event_type(row: &MarketRow) -> Self {
        let (id, name) = market::event_type(&row.event);
        Self { id, name: name.into() }
    }

    pub fn competition(row: &MarketRow) -> Option<Self> {
        row.event.competition.clone().map(|competition| Self { id: Id(competition.id), name: competition.name })
    }
}

impl Event {
    pub fn of(row: &MarketRow) -> Self {
        let event = &row.event;
        Self {
            id: Id(event.event.0),
            name: event.name.clone(),
            timezone: market::timezone(event).into(),
            open_date: market::open_date(event, start_time(row)),
            country_code: event.country.clone(),
            venue: event.venue.clone(),
        }
    }
}
