//! The operations that count a filter's markets by one attribute.

use stakehold_actors::domain::listing::catalogue::MarketRow;

use super::{
    catalogue::{Category, Event},
    common::group,
    search::{MarketFilter, start_time},
};
use crate::frontend::exchange_api::{
    call::Call,
    fault::Fault,
    wire::{Time, TimeRange, market},
};

words! { Granularity { Days, Hours, Minutes } }

params! { Params { filter: MarketFilter } }
params! { TimeParams { filter: MarketFilter, granularity: Granularity } }

object! {
    /// Each operation sets only its own attribute.
    #[derive(Default)]
    Count { market_count: usize } optional {
        event_type: Category,
        competition: Category,
        competition_region: String,
        event: Event,
        market_type: String,
        country_code: String,
        venue: String,
        time_range: TimeRange,
    }
}

type Counts = Result<Vec<Count>, Fault>;

/// `describe` gets each group's key and its earliest market.
fn count<K: Ord>(
    rows: Vec<MarketRow>,
    key: impl Fn(&MarketRow) -> Option<K>,
    describe: impl Fn(K, &MarketRow) -> Count,
) -> Vec<Count> {
    group(rows, key)
        .into_iter()
        .map(|(key, rows)| Count { market_count: rows.len(), ..describe(key, &rows[0]) })
        .collect()
}

pub async fn event_types(call: &Call<'_>, params: Params) -> Counts {
    let describe = |_, row: &MarketRow| Count { event_type: Some(Category::event_type(row)), ..Count::default() };
    Ok(count(params.filter.find(call).await?, |row| Some(market::event_type(&row.event).0), describe))
}

pub async fn competitions(call: &Call<'_>, params: Params) -> Counts {
    let describe = |_, row: &MarketRow| Count {
        competition: Category::competition(row),
        competition_region: row.event.region.clone(),
        ..Count::default()
    };
    Ok(count(params.filter.find(call).await?, |row| Some(row.event.competition.as_ref()?.id), describe))
}

pub async fn events(call: &Call<'_>, params: Params) -> Counts {
    let describe = |_, row: &MarketRow| Count { event: Some(Event::of(row)), ..Count::default() };
    Ok(count(params.filter.find(call).await?, |row| Some(row.event.event), describe))
}

pub async fn market_types(call: &Call<'_>, params: Params) -> Counts {
    let describe = |name, _: &MarketRow| Count { market_type: Some(name), ..Count::default() };
    Ok(count(params.filter.find(call).await?, |row| Some(row.summary.market_type.clone()), describe))
}

pub async fn countries(call: &Call<'_>, params: Params) -> Counts {
    let describe = |code, _: &MarketRow| Count { country_code: Some(code), ..Count::default() };
    Ok(count(params.filter.find(call).await?, |row| row.event.country.clone(), describe))
}

pub async fn venues(call: &Call<'_>, params: Params) -> Counts {
    let describe = |name, _: &MarketRow| Count { venue: Some(name), ..Count::default() };
    Ok(count(params.filter.find(call).await?, |row| row.event.venue.clone(), describe))
}

pub async fn time_ranges(call: &Call<'_>, params: TimeParams) -> Counts {
    let length_ms: u64 = match params.granularity {
        Granularity::Days => 86_400_000,
        Granularity::Hours => 3_600_000,
        Granularity::Minutes => 60_000,
    };
    let range = |from: u64| TimeRange { from: Some(Time(from)), to: Some(Time(from + length_ms)) };
    let describe = |from, _: &MarketRow| Count { time_range: Some(range(from)), ..Count::default() };
    Ok(count(params.filter.find(call).await?, |row| Some(start_time(row).0 / length_ms * length_ms), describe))
}
