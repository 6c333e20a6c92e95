//! Converts recorded market definitions into the exchange's definitions and results.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    trading::lines::{LineKind, LineResult, distinct_scores},
    types::{EventId, MarketDefinition, MarketResult, Minor, RunnerDefinition, RunnerId, WinFraction},
};

use crate::{
    protocol::bounds::NAME_CHARACTERS_MAX,
    tools::recording::{
        message::{Definition, RunnerStatus},
        survey::MarketSurvey,
    },
};

/// The market to create in the cluster. The minimum stake is one minor unit. There is no bet delay, since the recorded
/// times already include it.
pub fn definition(name: &str, survey: &MarketSurvey) -> MarketDefinition {
    let (first, last) = survey.definitions();
    let market_type = if first.market_type.is_empty() { "ODDS".into() } else { first.market_type.clone() };
    let won = count_winners(&last);
    // Zero means that any number may win, so use the actual number.
    let winners = if last.winners > 0 { last.winners } else { won.max(1) as u16 };
    let definition = MarketDefinition {
        event: event_of(name, &first.event),
        event_name: short(&first.event_name.clone().unwrap_or_else(|| format!("recorded event {}", first.event))),
        name: short(&first.name.clone().unwrap_or_else(|| format!("{market_type} {name}"))),
        market_type: short(&market_type),
        runners: survey
            .runners()
            .into_iter()
            .map(|(id, name)| RunnerDefinition { id, name: short(&name.unwrap_or_else(|| format!("runner {id}"))) })
            .collect(),
        winners,
        // Only an incomplete market accepts a result with fewer winners than places.
        complete: first.complete && last.complete && (won == 0 || won >= u32::from(winners)),
        bet_delay_s: 0,
        min_stake: Minor(1),
        max_stake: Minor::MAX_AMOUNT,
        commission_bp: first.base_rate_bp,
        start: None,
        market_cap: None,
        event_cap: None,
    };
    if first.has_lines() { with_lines(definition) } else { definition }
}

fn with_lines(definition: MarketDefinition) -> MarketDefinition {
    /// Leaves room for the handicap.
    const NAME_CHARS: usize = NAME_CHARACTERS_MAX - 8;
    let [first, second] =
        [0, 1].map(|at| definition.runners.get(at).map(|runner| runner.id.handicap()).unwrap_or_default());
    let runners = definition.runners.iter().filter_map(|runner| {
        let name = runner.name.replace(&runner.id.to_string(), &runner.id.selection().to_string());
        let selection = RunnerDefinition { id: runner.id, name: name.chars().take(NAME_CHARS).collect() };
        LineKind::of_pair(first, second).runner(&selection, runner.id.handicap())
    });
    MarketDefinition { runners: runners.collect(), winners: 0, complete: true, ..definition }
}

/// A recording has no score. This finds the smallest that agrees with every runner's status, or voids the market.
fn line_result(definition: &Definition, market: &MarketDefinition) -> MarketResult {
    let statuses: BTreeMap<_, _> = definition.runners.iter().map(|entry| (entry.id(), entry.status)).collect();
    let agrees = |(runner, result): (RunnerId, LineResult)| match statuses.get(&runner) {
        Some(RunnerStatus::Winner) => !matches!(result, LineResult::Lost | LineResult::HalfLost),
        Some(RunnerStatus::Loser) => !matches!(result, LineResult::Won | LineResult::HalfWon),
        Some(RunnerStatus::Removed) => !matches!(result, LineResult::Won | LineResult::Lost),
        _ => true,
    };
    let score = distinct_scores().find(|score| market.line_results(*score).all(agrees));
    score.filter(|_| count_winners(definition) > 0).map_or(MarketResult::Void, MarketResult::Score)
}

/// Makes a name valid: replaces control characters and truncates it.
fn short(name: &str) -> String {
    name.chars().map(|c| if c.is_control() { ' ' } else { c }).take(NAME_CHARACTERS_MAX).collect()
}

/// Each market gets an event of its own. Markets are replayed at their own pace, so one must not suspend another.
fn event_of(market: &str, event: &str) -> EventId {
    EventId(xxhash_rust::xxh3::xxh3_64(format!("{event}/{market}").as_bytes()) >> 11)
}

fn count_winners(definition: &Definition) -> u32 {
    definition.runners.iter().filter(|entry| entry.status == RunnerStatus::Winner).count() as u32
}

/// The result in a closing definition, for the `live` runners.
///
/// Without a winner the market is void, unless an unlisted runner may have won. With more winners than places, all
/// share the places evenly, because a recording does not say which of them tied.
pub fn result(definition: &Definition, market: &MarketDefinition, live: &[RunnerId]) -> MarketResult {
    if market.has_lines() {
        return line_result(definition, market);
    }
    let won = |runner: &RunnerId| {
        definition.runners.iter().any(|entry| entry.runner == *runner && entry.status == RunnerStatus::Winner)
    };
    let winners = live.iter().filter(|runner| won(runner)).count() as u32;
    if winners == 0 && (market.complete || definition.runners.iter().all(|e| e.status != RunnerStatus::Loser)) {
        return MarketResult::Void;
    }
    let places = u32::from(market.winners).min(live.len() as u32);
    if winners == 0 && places > 0 && definition.complete {
        return MarketResult::Void;
    }
    let (numerator, denominator) = if winners > places { (places, winners) } else { (1, 1) };
    let fraction = |runner: &RunnerId| {
        if won(runner) { WinFraction { numerator, denominator } } else { WinFraction { numerator: 0, denominator: 1 } }
    };
    MarketResult::Fractions(live.iter().map(|runner| (*runner, fraction(runner))).collect())
}
