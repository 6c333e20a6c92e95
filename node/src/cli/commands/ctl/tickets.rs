//! `ctl tickets`: a customer's fixed-odds bets.

use clap::{Args, Subcommand};
use stakehold_actors::{
    api::sportsbook::BookRequest,
    domain::{
        sportsbook::{LegRequest, LegResult, PricePolicy, Ticket, TicketRequest, line_count},
        types::{AccountId, Minor, Reference, RunnerId, TicketId},
    },
};

use super::{Output, Session, parse, show, sportsbook};
use crate::{
    client::ClientError,
    protocol::json::{
        lenient,
        tickets::{LegOutcome, LegWord, System},
    },
};

#[derive(Debug, Subcommand)]
pub enum TicketsCommand {
    /// Place a single, an accumulator or a system bet at fixed odds.
    #[command(after_help = "`stakehold ctl sportsbook odds` lists the prices.\n\nExamples:\n  \
                            stakehold ctl tickets place 100001024:1@3.50 --unit 10.00\n  \
                            stakehold ctl tickets place 100001024:1@3.50 100001025:2@2.00 100001026:1@5.00 \
                            --unit 1.00 --system trixie")]
    Place(PlaceArgs),
    /// List an account's tickets, newest first.
    List {
        #[command(flatten)]
        of: Customer,
        /// List the final tickets, instead of those that are open or can still be corrected.
        #[arg(long = "final")]
        finalised: bool,
        /// Continue from an earlier page.
        #[arg(long, value_name = "CURSOR")]
        before: Option<u64>,
        /// Maximum size of the page, up to 200.
        #[arg(long, default_value_t = 100)]
        limit: u32,
    },
    /// Show a ticket and its legs.
    Show {
        /// The ticket's number.
        ticket: u64,
        #[command(flatten)]
        of: Customer,
    },
}

#[derive(Debug, Args)]
pub struct Customer {
    /// The account's number. Defaults to the token's account.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
}

#[derive(Debug, Args)]
pub struct PlaceArgs {
    /// 1 to 20 legs, each as MARKET:RUNNER@PRICE.
    #[arg(required = true, value_parser = leg, value_name = "LEG")]
    legs: Vec<LegRequest>,
    #[command(flatten)]
    of: Customer,
    /// The stake of one line, such as 1.00.
    #[arg(long, visible_alias = "stake", value_parser = parse::positive, allow_negative_numbers = true)]
    unit: Minor,
    /// singles, accumulator (the default), trixie, patent, yankee, lucky15, canadian, lucky31, heinz, lucky63,
    /// super-heinz or goliath.
    #[arg(long, value_parser = system)]
    system: Option<System>,
    /// Instead of a system: the numbers of legs in a line, such as 2,3.
    #[arg(long, value_delimiter = ',', conflicts_with = "system")]
    sizes: Vec<u8>,
    /// Add a place line for every win line, which doubles the stake.
    #[arg(long)]
    each_way: bool,
    /// Which other prices to accept: exact (none), better or any.
    #[arg(long, value_parser = policy, default_value = "exact")]
    price_changes: PricePolicy,
    /// Makes a retry safe. Generated if omitted.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

fn leg(text: &str) -> Result<LegRequest, String> {
    let parts = text.split_once(':').and_then(|(market, rest)| Some((market, rest.split_once('@')?)));
    let (market, (runner, price)) = parts.ok_or("expected MARKET:RUNNER@PRICE, such as 100001024:1@3.50")?;
    let (market, runner) = (parse::market(market.trim())?, parse::runner(runner.trim())?);
    Ok(LegRequest { market, runner, price: parse::price(price.trim())? })
}

fn system(text: &str) -> Result<System, &'static str> {
    lenient::word(&text.trim().replace(['-', ' '], "_")).map_err(|_| "there is no such system; --help lists them")
}

fn policy(text: &str) -> Result<PricePolicy, &'static str> {
    lenient::word(text).map_err(|_| "give exact, better or any")
}

pub async fn run(session: &Session<'_>, command: TicketsCommand) -> Result<Output, ClientError> {
    let account = |of: Customer| session.account(of.account, "--account ACCOUNT");
    let request = match command {
        TicketsCommand::Place(PlaceArgs { legs, of, unit, system, mut sizes, each_way, price_changes, reference }) => {
            if sizes.is_empty() {
                sizes = system.unwrap_or(System::Accumulator).sizes(legs.len()).map_err(ClientError::Setup)?;
            }
            sizes.sort_unstable();
            let (account, reference) = (account(of)?, session.reference(reference));
            BookRequest::Place(TicketRequest { account, reference, legs, unit, sizes, each_way, price_changes })
        }
        TicketsCommand::List { of, finalised, before, limit } => {
            BookRequest::Tickets { account: account(of)?, finalised, before, limit }
        }
        TicketsCommand::Show { ticket, of } => BookRequest::Ticket { account: account(of)?, ticket: TicketId(ticket) },
    };
    sportsbook::call(session, request).await.map(sportsbook::output)
}

pub fn describe(ticket: &Ticket) -> String {
    let mut legs = show::table(&["Market", "Runner", "Price", "Rule 4", "Win", "Place"], &["Price", "Rule 4"]);
    for leg in &ticket.legs {
        let deduction = show::maybe((leg.deduction > 0).then(|| format!("{} %", leg.deduction)));
        let (market, runner, price) = (leg.market.to_string(), leg.runner.to_string(), show::price(leg.price.into()));
        legs.add_row([market, runner, price, deduction, result(leg.runner, leg.win), result(leg.runner, leg.place)]);
    }
    let lines = line_count(ticket.legs.len(), &ticket.sizes, ticket.each_way);
    let each_way = if ticket.each_way { ", each-way" } else { "" };
    let facts = show::facts(&show::known([
        ("Ticket", Some(ticket.ticket.to_string())),
        ("Status", Some(show::word(ticket.status))),
        ("Stake", Some(format!("{} ({lines} × {}{each_way})", ticket.stake, ticket.unit))),
        ("Greatest return", Some(ticket.max_return.to_string())),
        ("Paid", ticket.settled.map(|_| ticket.paid.to_string())),
        ("Settled", ticket.settled.map(|at| format!("{} ({at})", show::time(at)))),
        ("Reference", Some(ticket.reference.to_string())),
    ]));
    format!("{facts}\n\n{legs}")
}

pub fn list(tickets: &[Ticket], next: Option<u64>) -> String {
    let header = ["Ticket", "Placed", "Legs", "Stake", "Greatest return", "Paid", "Status"];
    let mut table = show::table(&header, &header[2..6]);
    for ticket in tickets {
        let [stake, greatest] = [ticket.stake, ticket.max_return].map(|amount| amount.to_string());
        let (paid, status) = (show::maybe(ticket.settled.map(|_| ticket.paid)), show::word(ticket.status));
        let (placed, legs) = (show::time(ticket.placed), ticket.legs.len().to_string());
        table.add_row([ticket.ticket.to_string(), placed, legs, stake, greatest, paid, status]);
    }
    show::page(&table, "tickets", "--before", next)
}

fn result(runner: RunnerId, result: Option<LegResult>) -> String {
    show::maybe(result.map(|result| LegOutcome::of(runner, result)).map(
        |LegOutcome { outcome, numerator, denominator }| match outcome {
            LegWord::DeadHeat => format!("{} {numerator}/{denominator}", show::word(outcome)),
            LegWord::Won | LegWord::Lost if denominator == 2 && runner != runner.selection() => {
                format!("HALF {}", show::word(outcome))
            }
            LegWord::Won | LegWord::Lost | LegWord::Void => show::word(outcome),
        },
    ))
}
