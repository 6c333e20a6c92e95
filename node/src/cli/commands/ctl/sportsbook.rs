//! `ctl sportsbook`: the house's terms, and each market's offer and odds.

use std::time::Duration;

use clap::{Args, Subcommand};
use stakehold_actors::{
    api::{
        Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        sportsbook::{
            Derivation, EachWay, FeedOdds, HouseTerms, HouseTotals, OddsSource, OddsView, Offer, OfferView,
            standard_terms,
        },
        types::{EventId, MarketId, Minor, Reference, RunnerId},
    },
};
use stakehold_raft::seam::Clock as _;

use super::{Output, Session, cluster::units, parse, selection::Page, show, tickets, unexpected};
use crate::{
    client::ClientError,
    protocol::{endpoints, json::sportsbook::SetSportsbookTerms, problem::Problem},
    sys::world::SystemClock,
};

#[derive(Debug, Subcommand)]
pub enum SportsbookCommand {
    /// Show the house's terms, risk and result, or change the terms.
    Terms {
        /// The most that the house can lose. It is divided among the cells. 0 refuses all tickets.
        #[arg(long, value_parser = parse::amount)]
        bankroll: Option<Minor>,
        /// The least total stake of a ticket.
        #[arg(long, value_parser = parse::positive)]
        min_stake: Option<Minor>,
        /// The most that a ticket may be able to return.
        #[arg(long, value_parser = parse::positive)]
        max_return: Option<Minor>,
    },
    /// Show a market's offer and risk, or replace the offer.
    #[command(after_help = "Prices come from `stakehold ctl sportsbook feed`, unless --depth derives them from the \
                            exchange's book.\n\nExamples:\n  \
                            stakehold ctl sportsbook offer 100001024 --singles-limit 5000 --multiples-limit 20000\n  \
                            stakehold ctl sportsbook offer 100001024 --singles-limit 5000 --multiples-limit 20000 \
                            --depth 50 --margin 5 --ceiling 1=2.75 --ceiling 2=1.50")]
    Offer(OfferArgs),
    /// Set a market's fixed odds. They end with the market's epoch, such as at a suspension.
    Feed {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// Each runner's price, as RUNNER=PRICE. A runner without one is not offered.
        #[arg(required = true, value_parser = runner_price, value_name = "PRICE")]
        prices: Vec<(RunnerId, u32)>,
        /// How long the prices hold.
        #[arg(long = "for", value_parser = parse::duration, default_value = "10m", value_name = "DURATION")]
        valid_for: Duration,
    },
    /// Set the fixed odds of several markets of a match in one step.
    #[command(after_help = "Example:\n  stakehold ctl sportsbook feed-match 42 100001024:1=2.10 100001024:2=3.60 \
                            100001024:3=3.30 100002048:1=1.90 100002048:2=1.90")]
    FeedMatch {
        /// The event's number.
        event: u64,
        /// Each runner's price, as MARKET:RUNNER=PRICE. In the markets named, a runner without one is not offered.
        #[arg(required = true, value_parser = market_price, value_name = "PRICE")]
        prices: Vec<(MarketId, (RunnerId, u32))>,
        /// How long the prices hold.
        #[arg(long = "for", value_parser = parse::duration, default_value = "10m", value_name = "DURATION")]
        valid_for: Duration,
    },
    /// Show the fixed odds of one market, or of all that are offered.
    Odds {
        /// The market's number.
        #[arg(value_parser = parse::market, conflicts_with_all = ["after", "limit"])]
        market: Option<MarketId>,
        #[command(flatten)]
        page: Page,
    },
}

#[derive(Debug, Args)]
pub struct OfferArgs {
    /// The market's number.
    #[arg(value_parser = parse::market)]
    market: MarketId,
    /// The most risk on one runner from lines with one leg.
    #[arg(long, value_parser = parse::amount, requires = "multiples_limit")]
    singles_limit: Option<Minor>,
    /// The same for all other lines.
    #[arg(long, value_parser = parse::amount, requires = "singles_limit")]
    multiples_limit: Option<Minor>,
    /// A key that two legs of a ticket may not share. Repeatable. The market also has the key event-ID, unless one
    /// begins with event-ID-, as for each race of a meeting.
    #[arg(long, value_parser = parse::reference, value_name = "KEY", requires = "singles_limit")]
    related: Vec<Reference>,
    /// Offer each-way on standard terms, which follow the runners at the off. Settle the market with --order.
    #[arg(long, requires = "singles_limit", conflicts_with = "place_market")]
    each_way: bool,
    /// The race is a handicap, which has better standard terms from 12 runners on.
    #[arg(long, requires = "each_way")]
    handicap: bool,
    /// Offer each-way on fixed terms, with this market for the place part.
    #[arg(long, value_parser = parse::market, value_name = "MARKET", requires_all = ["singles_limit", "divisor"])]
    place_market: Option<MarketId>,
    /// The place part pays the winnings divided by this: 4 or 5.
    #[arg(long, requires = "place_market")]
    divisor: Option<u8>,
    /// Derive the prices from the book, where both sides offer this stake.
    #[arg(long, value_parser = parse::positive, requires_all = ["singles_limit", "margin", "ceiling"])]
    depth: Option<Minor>,
    /// The share of derived winnings that the house keeps, in percent.
    #[arg(long, value_parser = parse::basis_points, requires = "depth")]
    margin: Option<u32>,
    /// The most ticks between the two sides of the book.
    #[arg(long, default_value_t = 10, requires = "depth")]
    max_spread: u16,
    /// A runner's highest derived price, as RUNNER=PRICE. Repeatable. A runner without one is not offered. Ceilings
    /// end with the market's epoch.
    #[arg(long, value_parser = runner_price, requires = "depth")]
    ceiling: Vec<(RunnerId, u32)>,
    /// Stop taking tickets in the market. Accepted tickets stand.
    #[arg(long, conflicts_with = "singles_limit")]
    end: bool,
}

fn runner_price(text: &str) -> Result<(RunnerId, u32), String> {
    let (runner, price) = text.split_once('=').ok_or("expected RUNNER=PRICE, such as 1=3.50")?;
    Ok((parse::runner(runner.trim())?, parse::price(price.trim())?))
}

fn market_price(text: &str) -> Result<(MarketId, (RunnerId, u32)), String> {
    let (market, price) = text.split_once(':').ok_or("expected MARKET:RUNNER=PRICE, such as 100001024:1=3.50")?;
    Ok((parse::market(market.trim())?, runner_price(price)?))
}

/// The prices as the market's next odds.
async fn next_odds(
    session: &Session<'_>,
    market: MarketId,
    prices: Vec<(RunnerId, u32)>,
    valid_for: Duration,
) -> Result<FeedOdds, ClientError> {
    match call(session, BookRequest::Odds { market }).await? {
        BookResponse::Odds(OddsView { epoch, sequence, .. }) => {
            let valid_until = SystemClock::default().now_ms() + valid_for.as_secs() * 1_000;
            Ok(FeedOdds { epoch, sequence: sequence + 1, prices, valid_until })
        }
        other => Err(unexpected(&other.into())),
    }
}

pub async fn run(session: &Session<'_>, command: SportsbookCommand) -> Result<Output, ClientError> {
    let request = match command {
        SportsbookCommand::Terms { bankroll, min_stake, max_return } => {
            return terms(session, bankroll, min_stake, max_return).await;
        }
        SportsbookCommand::Offer(args) => offer_request(args),
        SportsbookCommand::Feed { market, prices, valid_for } => {
            BookRequest::SetOdds { market, odds: next_odds(session, market, prices, valid_for).await? }
        }
        SportsbookCommand::FeedMatch { event, mut prices, valid_for } => {
            prices.sort_by_key(|(market, _)| *market);
            let mut odds = Vec::new();
            for own in prices.chunk_by(|a, b| a.0 == b.0) {
                let (market, prices) = (own[0].0, own.iter().map(|(_, price)| *price).collect());
                odds.push((market, next_odds(session, market, prices, valid_for).await?));
            }
            BookRequest::SetMatchOdds { event: EventId(event), odds }
        }
        SportsbookCommand::Odds { market: Some(market), .. } => BookRequest::Odds { market },
        SportsbookCommand::Odds { page, .. } => {
            BookRequest::AllOdds { after: page.after.map(MarketId), limit: page.limit() }
        }
    };
    let traded = match request {
        BookRequest::Offer { market } | BookRequest::SetOffer { market, .. } | BookRequest::SetOdds { market, .. } => {
            Some(market)
        }
        _ => None,
    };
    let mut output = output(call(session, request).await?);
    if let Some(market) = traded
        && let Ok(BookResponse::Withheld(Some(reason))) = call(session, BookRequest::Withheld { market }).await
    {
        output.text += &format!("\n\n{reason}");
    }
    Ok(output)
}

async fn terms(
    session: &Session<'_>,
    total_bankroll: Option<Minor>,
    min_stake: Option<Minor>,
    max_return: Option<Minor>,
) -> Result<Output, ClientError> {
    let mut house = session.client.send(endpoints::sportsbook::HOUSE).await?;
    if total_bankroll.or(min_stake).or(max_return).is_some() {
        let body = SetSportsbookTerms {
            total_bankroll,
            bankroll: total_bankroll.is_none().then_some(house.terms.bankroll),
            min_stake: min_stake.unwrap_or(house.terms.min_stake),
            max_return: max_return.unwrap_or(house.terms.max_return),
        };
        house = session.writer().send(endpoints::sportsbook::SET_TERMS.with(&body)).await?;
    }
    let text = describe_house(house.total_bankroll, &house.terms.clone().into(), &house.totals.clone().into());
    Ok(Output::with_body(text, &house))
}

fn offer_request(args: OfferArgs) -> BookRequest {
    let OfferArgs { market, related, max_spread, ceiling: ceilings, .. } = args;
    let Some((singles_limit, multiples_limit)) = args.singles_limit.zip(args.multiples_limit) else {
        return if args.end { BookRequest::SetOffer { market, offer: None } } else { BookRequest::Offer { market } };
    };
    let source = args.depth.zip(args.margin).map_or(OddsSource::Feed, |(depth, margin_bp)| {
        OddsSource::Derived(Derivation { depth, margin_bp, max_spread, ceilings })
    });
    let each_way = args.place_market.zip(args.divisor).map(|(place_market, divisor)| EachWay { place_market, divisor });
    let each_way =
        each_way.or(args.each_way.then_some(if args.handicap { EachWay::HANDICAP } else { EachWay::STANDARD }));
    BookRequest::SetOffer { market, offer: Some(Offer { source, singles_limit, multiples_limit, related, each_way }) }
}

pub async fn call(session: &Session<'_>, request: BookRequest) -> Result<BookResponse, ClientError> {
    match session.call(request.into()).await? {
        Response::Sportsbook(response) => Ok(*response),
        other => Err(unexpected(&other)),
    }
}

pub fn output(response: BookResponse) -> Output {
    let text = match &response {
        BookResponse::Ticket(ticket) => tickets::describe(ticket),
        BookResponse::Refused(refused) => {
            let problem = Problem::of_ticket(*refused);
            format!("Refused with {}. {}", problem.code, problem.message)
        }
        BookResponse::Tickets(page) => tickets::list(&page.items, page.next),
        BookResponse::Odds(odds) => describe_odds(std::slice::from_ref(odds), None),
        BookResponse::AllOdds(page) => describe_odds(&page.items, page.next),
        BookResponse::Offer(view) => describe_offer(view),
        BookResponse::Withheld(reason) => show::maybe(reason.map(|reason| reason.to_string())),
        BookResponse::House(terms, totals) => describe_house(None, terms, totals),
    };
    Output { failed: matches!(response, BookResponse::Refused(_)), ..Output::new(text, response.into()) }
}

fn describe_odds(markets: &[OddsView], next: Option<MarketId>) -> String {
    let mut table = show::table(&["Market", "Status", "Runner", "Price", "Each-way"], &["Price"]);
    for odds in markets {
        for (runner, price) in &odds.quotes {
            let price = show::maybe(price.map(|price| show::price(price.into())));
            let each_way = show::maybe(odds.each_way.map(|terms| current_each_way(odds, terms)));
            table.add_row([odds.market.to_string(), show::word(odds.status), runner.to_string(), price, each_way]);
        }
    }
    show::page(&table, "odds", "--after", next)
}

fn current_each_way(odds: &OddsView, terms: EachWay) -> String {
    match standard_terms(odds.quotes.len(), terms.divisor == EachWay::HANDICAP.divisor) {
        _ if terms.place_market != odds.market => describe_each_way(terms),
        (1, _) => "win only".into(),
        (places, divisor) => format!("1/{divisor}, {places} places"),
    }
}

fn describe_each_way(terms: EachWay) -> String {
    match terms {
        EachWay::STANDARD => "standard terms".into(),
        EachWay::HANDICAP => "standard terms of a handicap".into(),
        EachWay { place_market, divisor } => format!("1/{divisor} in market {place_market}"),
    }
}

fn describe_offer(view: &OfferView) -> String {
    let mut risks = show::table(&["Runner", "Singles", "Multiples"], &["Singles", "Multiples"]);
    for (runner, risk) in &view.risks {
        risks.add_row([runner.to_string(), risk.singles.to_string(), risk.multiples.to_string()]);
    }
    let terms = view.offer.as_ref().map_or("The sportsbook does not offer this market.".into(), |offer| {
        let source = match &offer.source {
            OddsSource::Feed => "a feed".into(),
            OddsSource::Derived(Derivation { depth, margin_bp, max_spread, .. }) => {
                format!("the book at {depth}, less {} %, within {max_spread} ticks", show::price((*margin_bp).into()))
            }
        };
        let related: Vec<_> = offer.related.iter().map(Reference::as_str).collect();
        show::facts(&show::known([
            ("Odds from", Some(source)),
            ("Limit for singles", Some(offer.singles_limit.to_string())),
            ("Limit for multiples", Some(offer.multiples_limit.to_string())),
            ("Related keys", (!related.is_empty()).then(|| related.join(", "))),
            ("Each-way", offer.each_way.map(describe_each_way)),
        ]))
    });
    format!("{terms}\n\n{}", show::rows(&risks, "risks"))
}

fn describe_house(total_bankroll: Option<Minor>, terms: &HouseTerms, totals: &HouseTotals) -> String {
    show::facts(&[
        ("Bankroll", show::maybe(total_bankroll.map(|total| total.to_string()))),
        ("Of each cell", terms.bankroll.to_string()),
        ("Minimum stake", terms.min_stake.to_string()),
        ("Maximum return", terms.max_return.to_string()),
        ("Open tickets", totals.open_tickets.to_string()),
        ("Their stakes", units(totals.stakes)),
        ("Their risk", units(totals.risk)),
        ("Result so far", units(totals.result)),
    ])
}
