//! The catalogue in `ctl markets`: describing, updating and finding markets.

use clap::Args;
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        listing::{
            catalogue::{Catalogue, MarketFlags, MarketState, RunnerCatalogue},
            filters::MarketFilter,
        },
        types::{EventId, MarketId, MarketStatus, Reference, RunnerId},
    },
};

use super::{Output, Session, parse, selection::Search, show, unexpected};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            all,
            catalogue::{RunnerName, UpdateMarket},
            markets::Markets,
        },
    },
};

#[derive(Clone, Debug, Args)]
pub struct CatalogueArgs {
    /// The advertised start. Unlike --start, it suspends nothing.
    #[arg(long, value_name = "TIME", value_parser = parse::start)]
    market_time: Option<u64>,
    /// The kind of race, such as Flat.
    #[arg(long)]
    race_type: Option<String>,
    /// The market's regulator.
    #[arg(long)]
    regulator: Option<String>,
    /// The market's rules, as plain text.
    #[arg(long)]
    rules: Option<String>,
    /// A label shared by markets with related outcomes; repeat for several.
    #[arg(long, value_name = "LABEL")]
    related: Vec<String>,
    /// Refuse to turn the market in-play.
    #[arg(long)]
    no_in_play: bool,
    /// Refuse orders that would persist in play.
    #[arg(long)]
    no_persistence: bool,
    /// Charge every account the full commission.
    #[arg(long)]
    no_discount: bool,
    /// Also match orders against those on all other runners. Implies --non-runners NONE.
    #[arg(long)]
    cross_matching: bool,
    /// Take bets at the starting price.
    #[arg(long)]
    starting_price: bool,
    /// A runner's advertised reduction factor in per cent, such as 3=16.2; repeat for several.
    #[arg(long, value_name = "RUNNER=FACTOR", value_parser = parse::runner_factor)]
    runner_factor: Vec<(RunnerId, u32)>,
    /// A fact about a runner, such as 3:draw=5; repeat for several.
    #[arg(long, value_name = "RUNNER:KEY=VALUE", value_parser = parse::runner_metadata)]
    runner_metadata: Vec<(RunnerId, String, String)>,
}

impl From<CatalogueArgs> for Catalogue {
    fn from(args: CatalogueArgs) -> Self {
        let CatalogueArgs { market_time, race_type, regulator, rules, related, .. } = args;
        let flags = MarketFlags {
            in_play: !args.no_in_play,
            persistence: !args.no_persistence,
            discount: !args.no_discount,
            cross_matching: args.cross_matching,
            starting_price: args.starting_price,
        };
        let mut catalogue = Self { market_time, race_type, regulator, rules, related, flags, ..Self::default() };
        for (runner, factor) in args.runner_factor {
            catalogue.runners.entry(runner).or_default().factor = Some(factor);
        }
        for (runner, key, value) in args.runner_metadata {
            catalogue.runners.entry(runner).or_default().metadata.insert(key, value);
        }
        catalogue
    }
}

#[derive(Debug, Args)]
pub struct UpdateArgs {
    /// The market's number.
    #[arg(value_parser = parse::market)]
    market: MarketId,
    /// The market's new name.
    #[arg(long)]
    name: Option<String>,
    /// The event's new name in this market.
    #[arg(long)]
    event_name: Option<String>,
    /// A runner's new name; repeat for several.
    #[arg(long, value_name = "NUMBER=NAME", value_parser = parse::runner_name)]
    runner: Vec<(RunnerId, String)>,
    /// The advertised start.
    #[arg(long, value_name = "TIME", value_parser = parse::start)]
    market_time: Option<u64>,
    /// When the market suspends itself.
    #[arg(long, value_name = "TIME", value_parser = parse::start)]
    pub start: Option<u64>,
    /// Remove the advertised start.
    #[arg(long, conflicts_with = "market_time")]
    clear_market_time: bool,
    /// Remove the start, so that the market does not suspend itself.
    #[arg(long, conflicts_with = "start")]
    clear_start: bool,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

impl UpdateArgs {
    pub(super) fn request(self, session: &Session<'_>) -> Result<Request, ClientError> {
        let Self { market, name, event_name, market_time, start, clear_market_time, clear_start, .. } = self;
        let runner_names = self.runner.into_iter().map(|(runner, name)| RunnerName { runner, name }).collect();
        let body = UpdateMarket {
            name,
            event_name,
            runner_names,
            market_time,
            start,
            clear_market_time,
            clear_start,
            reference: None,
        };
        let update = Box::new(body.into_update().map_err(ClientError::Setup)?);
        Ok(Request::UpdateMarket { market, update, reference: session.reference(self.reference) })
    }
}

#[derive(Debug, Default, PartialEq, Args)]
pub struct ListArgs {
    /// Only these events.
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',', value_parser = parse::id)]
    events: Vec<u64>,
    /// Only these types, such as WIN,PLACE.
    #[arg(long, value_name = "TYPES", value_delimiter = ',')]
    market_types: Vec<String>,
    /// Only these statuses: inactive, open, suspended, closed.
    #[arg(long, value_delimiter = ',', value_parser = parse::status)]
    statuses: Vec<MarketStatus>,
    /// Only markets that are in play, or with `false` only the others.
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    in_play: Option<bool>,
    /// Include final markets.
    #[arg(long)]
    include_final: bool,
    #[command(flatten)]
    search: Search,
}

pub async fn list(session: &Session<'_>, args: ListArgs) -> Result<Output, ClientError> {
    let (list, what): (Markets, _) = if args == ListArgs::default() {
        // `Response::Markets` would drop the catalogue fields.
        (
            session.client.send(endpoints::catalogue::MARKETS).await?,
            "markets now; `stakehold ctl markets create` makes one",
        )
    } else {
        (search(session, args).await?, "such markets")
    };
    let mut table = show::table(&["Market", "Event", "Name", "Type", "Status", "Matched", "Time"], &["Matched"]);
    for market in &list.markets {
        let recorded = market.event_details.as_ref().map(|event| &event.name);
        let name = [&market.event_name].into_iter().chain(recorded).find(|name| !name.is_empty());
        table.add_row(vec![
            market.market.to_string().into(),
            name.map_or_else(|| market.event.to_string(), |name| show::short_name(name)).into(),
            show::short_name(&market.name).into(),
            show::short_name(&market.market_type).into(),
            show::status(market.status, market.in_play),
            show::money(market.matched),
            show::maybe(market.market_time.map(show::time)).into(),
        ]);
    }
    Ok(Output::with_body(show::page(&table, what, "--after", list.next), &list))
}

async fn search(session: &Session<'_>, args: ListArgs) -> Result<Markets, ClientError> {
    let ListArgs { events, market_types, statuses, in_play, include_final, search } = args;
    let Search { sports, competitions, text, period, page } = search;
    let (events, market_time) = (events.into_iter().map(EventId).collect(), period.range());
    let filter = Box::new(MarketFilter {
        events,
        sports,
        competitions,
        market_types,
        statuses,
        in_play,
        text,
        market_time,
        include_final,
    });
    match session.call(Request::FindMarkets { filter, after: page.after.map(MarketId), limit: page.limit() }).await? {
        Response::MarketRows(page) => Ok(Markets { markets: all(page.items), next: page.next }),
        other => Err(unexpected(&other)),
    }
}

/// Scripts find a market's number by the label `Market`, so none of these labels starts with that word.
pub fn facts(state: &MarketState) -> Vec<(&'static str, String)> {
    let Catalogue { market_time, race_type, regulator, rules, flags, related, .. } = state.catalogue.clone();
    let allowances = [(flags.in_play, "in-play"), (flags.persistence, "persistence"), (flags.discount, "discount")];
    let barred: Vec<&str> = allowances.into_iter().filter_map(|(allowed, name)| (!allowed).then_some(name)).collect();
    show::known([
        ("Version", Some(state.version.to_string())),
        ("Advertised", market_time.map(show::time)),
        ("Last match", state.last_match_at.map(show::time)),
        ("Paid out", state.settled_at.map(show::time)),
        ("Race type", race_type),
        ("Regulator", regulator),
        ("Not allowed", (!barred.is_empty()).then(|| barred.join(", "))),
        ("Cross-matching", flags.cross_matching.then(|| "yes".into())),
        ("Starting price", flags.starting_price.then(|| show::word(state.reconciliation))),
        ("Related", (!related.is_empty()).then(|| related.join(", "))),
        ("Rules", rules),
    ])
}

/// One line for each runner that has a factor or metadata.
pub fn runner_notes(state: &MarketState) -> String {
    let mut text = String::new();
    for (runner, RunnerCatalogue { factor, metadata }) in &state.catalogue.runners {
        let factor = factor.iter().map(|factor| format!("factor {}", show::factor(*factor)));
        let notes: Vec<String> = factor.chain(metadata.iter().map(|(key, value)| format!("{key} {value}"))).collect();
        text += &format!("\nRunner {runner}: {}", show::name(&notes.join(", ")));
    }
    text
}
