//! `ctl hook`: market operations in the Betfair API's vocabulary, for test harnesses. Input and output are one JSON
//! object each.

use std::collections::BTreeSet;

use clap::Args;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use stakehold_actors::{
    api::{MarketView, Request},
    domain::{
        listing::{
            catalogue::{Catalogue, MarketFlags},
            events::{Category, Event},
            options::{MarketOptions, NonRunners},
        },
        types::{EventId, MarketDefinition, MarketId, MarketResult, RunnerId, WinFraction},
    },
};
use stakehold_raft::seam::Clock as _;

use super::{Failure, Output, Session, markets::view, parse, show};
use crate::{
    client::ClientError,
    protocol::{
        json::{
            lines::{Goals, Line, define_runners, winners_of},
            markets::outright,
            new_market::BET_DELAY_S,
        },
        rule_texts::ODDS_MARKETS_ONLY,
    },
    sys::world::SystemClock,
};

const VERBS: &str = "create-market, suspend, resume, turn-inplay, reconcile, settle, void or remove-runner";
const START_AFTER_MS: u64 = 3_600_000;
/// A new event gets a random id from this number to twice this number.
const EVENT_IDS: u64 = 1_000_000_000_000;
const SPORTS: [(u64, &str); 5] =
    [(1, "Football"), (2, "Tennis"), (4, "Cricket"), (7, "Horse Racing"), (4339, "Greyhound Racing")];

#[derive(Debug, Args)]
#[command(after_help = r#"Examples:
  stakehold ctl hook create-market '{"eventName": "A v B", "runners": [{"name": "A"}, {"name": "B"}]}'
  stakehold ctl hook turn-inplay '{"marketId": "1.100001024", "betDelay": 5}'
  stakehold ctl hook settle '{"marketId": "1.100001024", "winners": [1]}'"#)]
pub struct HookArgs {
    #[arg(help = format!("One of {VERBS}"))]
    verb: String,
    /// The verb's arguments, as a JSON object.
    #[arg(value_name = "JSON")]
    arguments: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "an object")]
struct NewMarket {
    event_name: String,
    event_type_id: Option<Value>,
    market_type: Option<String>,
    market_name: Option<String>,
    market_base_rate: Option<Value>,
    turn_in_play_enabled: Option<bool>,
    cross_matching: Option<bool>,
    bsp_market: Option<bool>,
    betting_type: Option<String>,
    runners: Vec<NewRunner>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct NewRunner {
    id: Option<Value>,
    name: String,
    handicap: Option<Line>,
}

/// The arguments of all other verbs.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "an object")]
struct Change {
    market_id: String,
    bet_delay: Option<Value>,
    winners: Option<Vec<Value>>,
    score: Option<Goals>,
    selection_id: Option<Value>,
    reduction_factor: Option<Value>,
}

/// A failure is output too, because the caller reads only standard output.
pub async fn run(session: &Session<'_>, args: &HookArgs) -> Output {
    let (body, failed) = match execute(session, args).await {
        Ok(body) => (body, false),
        Err(error) => {
            // The hook has no `--reference` to retry with.
            session.writes().reference = None;
            (json!({"error": Failure::diagnose(session, &error).await.text()}), true)
        }
    };
    Output { failed, ..Output::with_body(show::json(&body.to_string()), &body) }
}

async fn execute(session: &Session<'_>, HookArgs { verb, arguments }: &HookArgs) -> Result<Value, ClientError> {
    let target = || read::<Change>(arguments).and_then(|change| Ok((market_id(&change.market_id)?, change)));
    let reference = session.reference(None);
    let request = match verb.as_str() {
        "create-market" => return create(session, read(arguments)?).await,
        "suspend" => Request::SuspendMarket { market: target()?.0 },
        "resume" => Request::OpenMarket { market: target()?.0 },
        "reconcile" => Request::Reconcile { market: target()?.0 },
        "void" => Request::Settle { market: target()?.0, result: MarketResult::Void, reference },
        "turn-inplay" => {
            let (market, change) = target()?;
            let seconds = number("betDelay", change.bet_delay.or(Some(BET_DELAY_S.into())), parse::id)?;
            Request::TurnInPlay { market, bet_delay_s: seconds.try_into().unwrap_or(u16::MAX) }
        }
        "settle" => {
            let (market, change) = target()?;
            let result = match change.score {
                Some(score) => MarketResult::Score(score.into()),
                None => result(&view(session, Request::GetMarket { market }).await?, change.winners)?,
            };
            Request::Settle { market, result, reference }
        }
        "remove-runner" => {
            let (market, change) = target()?;
            let runner = number("selectionId", change.selection_id, parse::runner)?;
            let factor = number("reductionFactor", change.reduction_factor, parse::thousandths)?;
            Request::RemoveRunner { market, runner, factor, reference }
        }
        _ => return Err(ClientError::Setup(format!("unsupported verb {verb:?}; use {VERBS}."))),
    };
    let summary = view(session, request).await?.summary;
    Ok(json!({"marketId": format!("1.{}", summary.market), "status": summary.status, "inplay": summary.in_play}))
}

async fn create(session: &Session<'_>, new: NewMarket) -> Result<Value, ClientError> {
    let id = EventId(EVENT_IDS + session.entropy.next_u64() % EVENT_IDS);
    let start = SystemClock::default().now_ms() / 1_000 * 1_000 + START_AFTER_MS;
    let event = Event { sport: Some(new.sport()?), open_date: Some(start), ..Event::named(id, &new.event_name) };
    event.validate().map_err(|invalid| ClientError::Setup(format!("The event's {invalid}")))?;
    let (options, definition) = (new.options(), new.definition(&event)?);
    // The market comes first, so that its refusal leaves no event behind.
    let created = view(session, Request::create_market(definition, options, session.reference(None))).await?;
    let market = created.summary.market;
    session.call(Request::PutEvent { event: Box::new(event), reference: session.reference(None) }).await?;
    session.call(Request::OpenMarket { market }).await?;
    let selections: Vec<RunnerId> = created.runners.iter().map(|runner| runner.runner.selection()).collect();
    Ok(json!({"marketId": format!("1.{market}"), "eventId": id.to_string(), "selectionIds": selections}))
}

impl NewMarket {
    fn sport(&self) -> Result<Category, ClientError> {
        let id = number("eventTypeId", self.event_type_id.clone().or(Some(1.into())), parse::id)?;
        let known = SPORTS.into_iter().find(|(known, _)| *known == id);
        Ok(Category { id, name: known.map_or_else(|| format!("Sport {id}"), |(_, name)| name.into()) })
    }

    fn has_handicap(&self) -> bool {
        self.runners.iter().any(|runner| runner.handicap.is_some_and(|line| line.0.quarters() != 0))
    }

    fn options(&self) -> MarketOptions {
        let flags = MarketFlags {
            in_play: self.turn_in_play_enabled.unwrap_or(true),
            cross_matching: self.cross_matching.unwrap_or(false),
            starting_price: self.bsp_market.unwrap_or(false),
            ..MarketFlags::default()
        };
        let non_runners =
            Some(if flags.cross_matching || self.has_handicap() { NonRunners::None } else { NonRunners::Uncovered });
        MarketOptions { non_runners, catalogue: Box::new(Catalogue { flags, ..Catalogue::default() }) }
    }

    fn definition(self, event: &Event) -> Result<MarketDefinition, ClientError> {
        let betting_type = if self.has_handicap() { "ASIAN_HANDICAP_DOUBLE_LINE" } else { "ODDS" };
        if self.betting_type.is_some_and(|word| !word.eq_ignore_ascii_case(betting_type)) {
            return Err(ClientError::Setup(format!("The market cannot be created: {ODDS_MARKETS_ONLY}.")));
        }
        let mut runners = Vec::new();
        for NewRunner { id, name, handicap } in self.runners {
            runners.push((id.map(|id| number("id", Some(id), parse::runner)).transpose()?, name, handicap));
        }
        let runners = define_runners(runners)
            .map_err(|why| ClientError::Setup(format!("The market cannot be created: {why}.")))?;
        Ok(MarketDefinition {
            name: self.market_name.unwrap_or_else(|| "Match Odds".into()),
            market_type: self.market_type.unwrap_or_else(|| "MATCH_ODDS".into()),
            winners: winners_of(&runners, 1),
            runners,
            commission_bp: number("marketBaseRate", self.market_base_rate.or(Some(5.into())), parse::basis_points)?,
            start: event.open_date,
            ..MarketDefinition::win(event.event, &event.name, [])
        })
    }
}

/// More winners than the market has places share them in a dead heat.
fn result(market: &MarketView, winners: Option<Vec<Value>>) -> Result<MarketResult, ClientError> {
    let winners = winners.ok_or_else(|| missing("winners"))?.into_iter();
    let winners: BTreeSet<_> =
        winners.map(|id| number("winners", Some(id), parse::runner)).collect::<Result<_, _>>()?;
    let share = WinFraction { numerator: market.definition.winners.into(), denominator: winners.len() as u32 };
    let mut result = outright(market, &Vec::from_iter(winners))
        .map_err(|runner| ClientError::Setup(format!("The market has no selection {runner}.")))?;
    if let MarketResult::Fractions(fractions) = &mut result
        && share.numerator < share.denominator
    {
        fractions.iter_mut().filter(|(_, won)| won.numerator > 0).for_each(|(_, won)| *won = share);
    }
    Ok(result)
}

fn read<T: DeserializeOwned>(arguments: &str) -> Result<T, ClientError> {
    serde_json::from_str(arguments).map_err(|error| ClientError::Setup(format!("The JSON does not fit: {error}.")))
}

fn market_id(text: &str) -> Result<MarketId, ClientError> {
    parse::market(text.trim().strip_prefix("1.").unwrap_or(text.trim()))
        .map_err(|_| ClientError::Setup(format!("`marketId` is like \"1.100001024\", not {text:?}.")))
}

/// Parses the digits of a JSON number or string.
fn number<T>(field: &str, value: Option<Value>, parse: fn(&str) -> Result<T, String>) -> Result<T, ClientError> {
    let text = match value.ok_or_else(|| missing(field))? {
        Value::String(text) => text,
        other => other.to_string(),
    };
    parse(text.strip_suffix(".0").unwrap_or(&text).trim())
        .map_err(|why| ClientError::Setup(format!("`{field}` does not fit: {why}.")))
}

fn missing(field: &str) -> ClientError {
    ClientError::Setup(format!("The JSON has no `{field}`."))
}
