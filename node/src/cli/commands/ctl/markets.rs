//! `ctl markets`.

use clap::{Args, Subcommand, builder::BoolishValueParser};
use serde_json::{Value, json};
use stakehold_actors::{
    api::{Details, MarketSummary, MarketView, Request, Response},
    domain::{
        listing::options::{MarketOptions, NonRunners},
        trading::lines::{Handicap, LINES_MAX, LineKind, LineResult},
        types::{
            EventId, MarketDefinition, MarketId, MarketResult, MarketStatus, Minor, Reference, RunnerDefinition,
            RunnerId, Score, WinFraction,
        },
    },
};
use stakehold_raft::seam::Clock as _;

use super::{Output, Session, book, market_catalogue, market_data, parse, results, show, unexpected};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            Empty,
            markets::{OtherRemoval, number_runners, outright},
            new_market::BET_DELAY_S,
            word,
        },
        rule_texts::{MINIMUM_STAKE, REMOVAL},
    },
    sys::world::SystemClock,
};

#[derive(Debug, Subcommand)]
pub enum MarketsCommand {
    /// Create a market. It takes orders once it is open: with --open, or by `markets open`.
    #[command(
        after_help = "Example:\n  stakehold ctl markets create --name Winner --runner 'Bold Venture' --runner Omaha \
                            --commission 5 --open"
    )]
    Create(Box<CreateArgs>),
    /// List all markets that are not final, or search page by page. --from and --to apply to the market time.
    List(Box<market_catalogue::ListArgs>),
    /// Find markets by team or runner: those in play, and then by time.
    #[command(after_help = "Example:\n  stakehold ctl markets find arsenal handicap")]
    Find(super::browse::FindArgs),
    /// Change a market's names and times.
    Update(Box<market_catalogue::UpdateArgs>),
    #[command(flatten)]
    Data(market_data::DataCommand),
    /// Show a market's state and runners.
    Show {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
    },
    /// Show a market's order book.
    Book(book::BookArgs),
    /// Open or reopen a market.
    Open {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
    },
    /// Suspend a market: no new orders, cancels still work.
    Suspend {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
    },
    /// Turn a market in-play, which fixes any starting prices and cancels its LAPSE orders.
    InPlay {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// Bet delay for new orders. Defaults to the delay in the market's definition.
        #[arg(long, value_name = "SECONDS")]
        bet_delay: Option<u16>,
    },
    /// Show or change a market's rules for its bet delay.
    DelayRules {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// A bet takes its money before the delay, and cannot be undone during it. This cannot change in play.
        #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
        firm: Option<bool>,
        /// Take fill-or-kill orders and cash-outs in play.
        #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
        fill_or_kill: Option<bool>,
    },
    /// Suspend a market and match its bets at the starting price. `in-play` does this too.
    Reconcile {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
    },
    /// Settle a market with its result.
    #[command(after_help = "Examples:\n  stakehold ctl markets settle 100000001 --winner 1\n  \
                            stakehold ctl markets settle 100000001 --order 3,1=4,2\n  \
                            stakehold ctl markets settle 100000001 --score 2-1\n  \
                            stakehold ctl markets settle 100000001 --fraction 1=1/2 --fraction 2=1/2 --fraction 3=0")]
    Settle {
        #[command(flatten)]
        args: SettleArgs,
        /// Also settle the event's other markets whose runners are all in this one.
        #[arg(long, requires = "order")]
        all_markets: bool,
    },
    /// Correct a settlement that is not final.
    Resettle(SettleArgs),
    /// Void the market and refund all bets.
    Void {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// Idempotency key: a retry with the same reference takes effect only once.
        #[arg(long, value_parser = parse::reference)]
        reference: Option<Reference>,
    },
    /// Remove a non-runner, with its reduction factor in per cent, and suspend the market.
    #[command(after_help = format!("Example:\n  stakehold ctl markets remove-runner 100000001 3 --factor 16.2\n\n\
                            {REMOVAL}\n\n\
                            Bets on the others are paid at lower odds now. In an UNCOVERED market that can leave \
                            accounts in debt, which the operator bears: check `stakehold ctl ledger audit` before you \
                            settle. A COVERED market has reserved for it, and a market with NONE refuses the removal."))]
    RemoveRunner {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// The runner's number in this market.
        #[arg(value_parser = parse::runner)]
        runner: RunnerId,
        /// Reduction applied to the odds of bets already matched, such as 16.2.
        #[arg(long, value_name = "PER CENT", value_parser = parse::thousandths)]
        factor: u32,
        /// Also remove it from another market of the event, with that market's factor. Repeatable.
        #[arg(long, value_name = "MARKET=FACTOR", value_parser = other_removal)]
        also: Vec<OtherRemoval>,
        /// Idempotency key: a retry with the same reference takes effect only once.
        #[arg(long, value_parser = parse::reference)]
        reference: Option<Reference>,
    },
    /// Let a market open although a market with the same runners has had a non-runner or a result.
    Dismiss {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
    },
    /// Make a settlement final, so that it can no longer be corrected. By default, nodes do this after 30 days.
    Finalise {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
    },
}

#[derive(Debug, Args)]
pub struct CreateArgs {
    /// The market's name.
    #[arg(long)]
    name: String,
    /// The event's number. Markets with the same number share a cell and an event cap, so use a different one for each
    /// event.
    #[arg(long, default_value_t = 1)]
    event: u64,
    /// The event's name.
    #[arg(long, default_value = "")]
    event_name: String,
    /// The market's type, such as MATCH_ODDS.
    #[arg(long, default_value = "WIN")]
    market_type: String,
    /// NAME, or NUMBER=NAME; once for each runner.
    #[arg(long = "runner", required_unless_present = "goal_lines", value_parser = parse::named_runner)]
    runners: Vec<(Option<RunnerId>, String)>,
    /// A handicap market: the first runner's handicaps, such as -0.5,0,0.25 or -2..2 in steps of 0.25. Name the home
    /// team and then the away team with --runner.
    #[arg(long, value_name = "LINES", value_parser = lines, allow_hyphen_values = true, group = "lines")]
    handicaps: Option<Lines>,
    /// A goal-line market, such as 2.5,2.75 or 0.5..4.5. Its runners are Under and Over.
    #[arg(long, value_name = "LINES", value_parser = lines, group = "lines", conflicts_with = "runners")]
    goal_lines: Option<Lines>,
    /// Number of winning runners.
    #[arg(long, default_value_t = 1, conflicts_with = "lines")]
    winners: u16,
    /// A runner that is not listed may win.
    #[arg(long)]
    incomplete: bool,
    /// Bet delay for new orders while the market is in play.
    #[arg(long, default_value_t = BET_DELAY_S, value_name = "SECONDS")]
    bet_delay: u16,
    #[arg(help = format!("The smallest stake of an order, by default 100 minor units. {MINIMUM_STAKE}"))]
    #[arg(long, value_parser = parse::amount)]
    min_stake: Option<Minor>,
    /// The largest stake of an order. Defaults to the largest amount.
    #[arg(long, value_parser = parse::amount)]
    max_stake: Option<Minor>,
    /// Commission on net winnings.
    #[arg(long, default_value = "0", value_name = "PER CENT", value_parser = parse::basis_points)]
    commission: u32,
    /// Start time, at which the market is suspended: such as 2026-12-31T15:00Z, or milliseconds since the Unix epoch.
    #[arg(long, value_name = "TIME", value_parser = parse::start)]
    start: Option<u64>,
    /// Largest exposure of an account in this market.
    #[arg(long, value_parser = parse::amount)]
    market_cap: Option<Minor>,
    /// Largest exposure of an account over the markets of the event.
    #[arg(long, value_parser = parse::amount)]
    event_cap: Option<Minor>,
    /// COVERED: margins include a reserve for non-runners. UNCOVERED: the operator bears the debts that they cause.
    /// NONE: no runner can be removed. Defaults to the cluster's `default_non_runners`.
    #[arg(long, value_name = "POLICY")]
    non_runners: Option<NonRunners>,
    #[command(flatten)]
    catalogue: market_catalogue::CatalogueArgs,
    /// Open the market immediately.
    #[arg(long)]
    open: bool,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

#[derive(Debug, Args)]
pub struct SettleArgs {
    /// The market's number.
    #[arg(value_parser = parse::market)]
    market: MarketId,
    #[command(flatten)]
    result: ResultArgs,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct ResultArgs {
    /// An outright winner; repeat for several places. All other runners lose.
    #[arg(long = "winner", value_name = "RUNNER", value_parser = parse::runner)]
    winners: Vec<RunnerId>,
    /// RUNNER=SHARE such as 3=1/2, for each runner, in a dead heat.
    #[arg(long = "fraction", value_name = "RUNNER=SHARE", value_parser = parse::fraction)]
    fractions: Vec<(RunnerId, WinFraction)>,
    /// The finishing order, such as 3,1=4,2 with a dead heat for second. End with `none` if no other runner finished.
    /// Standard each-way terms need this.
    #[arg(long, value_name = "RUNNERS", value_delimiter = ',', value_parser = position)]
    order: Vec<Position>,
    /// The final score of a handicap or goal-line market, such as 2-1.
    #[arg(long, value_name = "HOME-AWAY")]
    score: Option<Score>,
    /// Void the market and refund all bets.
    #[arg(long)]
    void: bool,
}

/// The runners that share a finishing position.
#[derive(Clone, Debug)]
struct Position(Vec<RunnerId>);

fn position(text: &str) -> Result<Position, String> {
    let tied = text.split('=').filter(|_| !text.trim().eq_ignore_ascii_case("none"));
    tied.map(|runner| parse::runner(runner.trim())).collect::<Result<_, _>>().map(Position)
}

fn other_removal(text: &str) -> Result<OtherRemoval, String> {
    let (market, factor) = text.split_once('=').ok_or("expected MARKET=FACTOR, such as 100000002=12.5")?;
    Ok(OtherRemoval { market: parse::market(market.trim())?, factor: parse::thousandths(factor.trim())? })
}

#[derive(Clone, Debug)]
struct Lines(Vec<Handicap>);

fn lines(text: &str) -> Result<Lines, String> {
    let mut lines = Vec::new();
    for part in text.split(',') {
        let (from, to) = part.split_once("..").unwrap_or((part, part));
        let (from, to) = (from.parse::<Handicap>()?.quarters(), to.parse::<Handicap>()?.quarters());
        lines.extend((from.min(to)..=from.max(to)).filter_map(|quarters| Handicap::from_quarters(quarters.into())));
        if lines.len() > LINES_MAX {
            return Err(format!("a market has at most {LINES_MAX} lines"));
        }
    }
    Ok(Lines(lines))
}

impl CreateArgs {
    fn runners(&self) -> Result<Vec<RunnerDefinition>, ClientError> {
        let (kind, named, lines) = match (&self.handicaps, &self.goal_lines) {
            (Some(lines), _) => (LineKind::Handicap, self.runners.clone(), lines),
            (None, Some(lines)) => (LineKind::Goals, vec![(None, "Under".into()), (None, "Over".into())], lines),
            (None, None) => return Ok(number_runners(self.runners.clone())),
        };
        let selections = number_runners(named).try_into().ok();
        selections.and_then(|selections| kind.runners(&selections, lines.0.iter().copied())).ok_or_else(|| {
            ClientError::Setup(
                "A handicap market needs --runner twice, home and then away, with numbers below 2^31.".into(),
            )
        })
    }

    fn definition(self) -> Result<MarketDefinition, ClientError> {
        let runners = self.runners()?;
        Ok(MarketDefinition {
            event: EventId(self.event),
            event_name: self.event_name,
            name: self.name,
            market_type: self.market_type,
            runners,
            winners: if self.handicaps.or(self.goal_lines).is_some() { 0 } else { self.winners },
            complete: !self.incomplete,
            bet_delay_s: self.bet_delay,
            min_stake: self.min_stake.unwrap_or(Minor(100)),
            max_stake: self.max_stake.unwrap_or(Minor::MAX_AMOUNT),
            commission_bp: self.commission,
            start: self.start,
            market_cap: self.market_cap,
            event_cap: self.event_cap,
        })
    }
}

pub async fn run(session: &Session<'_>, command: MarketsCommand) -> Result<Output, ClientError> {
    let request = match command {
        MarketsCommand::Create(args) => {
            check_start(args.start)?;
            let (open, reference) = (args.open, session.reference(args.reference.clone()));
            let options =
                MarketOptions { non_runners: args.non_runners, catalogue: Box::new(args.catalogue.clone().into()) };
            let create = Request::create_market(args.definition()?, options, reference);
            if open { Request::OpenMarket { market: view(session, create).await?.summary.market } } else { create }
        }
        MarketsCommand::Find(args) => return super::browse::run(session, args).await,
        MarketsCommand::List(args) => return market_catalogue::list(session, *args).await,
        MarketsCommand::Update(args) => {
            check_start(args.start)?;
            args.request(session)?
        }
        MarketsCommand::Data(command) => return market_data::run(session, command).await,
        MarketsCommand::Show { market } => Request::GetMarket { market },
        MarketsCommand::Book(args) => return book::run(session, args).await,
        MarketsCommand::Open { market } => Request::OpenMarket { market },
        MarketsCommand::Suspend { market } => Request::SuspendMarket { market },
        MarketsCommand::DelayRules { market, firm, fill_or_kill } => {
            return delay_rules(session, market, firm, fill_or_kill).await;
        }
        MarketsCommand::Reconcile { market } => Request::Reconcile { market },
        MarketsCommand::InPlay { market, bet_delay } => {
            let bet_delay_s = match bet_delay {
                Some(seconds) => seconds,
                None => view(session, Request::GetMarket { market }).await?.definition.bet_delay_s,
            };
            Request::TurnInPlay { market, bet_delay_s }
        }
        MarketsCommand::Settle { args, all_markets } => {
            let result = result(session, args.market, args.result).await?;
            let request = Request::Settle { market: args.market, result, reference: session.reference(args.reference) };
            return with_related(session, request, all_markets.then(|| ("all_markets", true.into()))).await;
        }
        MarketsCommand::Resettle(args) => {
            let result = result(session, args.market, args.result).await?;
            Request::Resettle { market: args.market, result, reference: session.reference(args.reference) }
        }
        MarketsCommand::Void { market, reference } => {
            Request::Settle { market, result: MarketResult::Void, reference: session.reference(reference) }
        }
        MarketsCommand::RemoveRunner { market, runner, factor, also, reference } => {
            let request = Request::RemoveRunner { market, runner, factor, reference: session.reference(reference) };
            return with_related(session, request, (!also.is_empty()).then(|| ("others", json!(also)))).await;
        }
        MarketsCommand::Dismiss { market } => {
            let done = session.writer().send(endpoints::admin::DISMISS_NEWS.at(market).with(&Empty {})).await?;
            return Ok(Output::with_body(format!("Market {market} can be opened."), &done));
        }
        MarketsCommand::Finalise { market } => Request::Finalise { market },
    };
    let (response, details) = session.call_detailed(request).await?;
    output(session, response, details).await
}

async fn output(session: &Session<'_>, response: Response, details: Details) -> Result<Output, ClientError> {
    let Response::Market(view) = &response else { return Err(unexpected(&response)) };
    if view.summary.status == MarketStatus::Suspended {
        results::note_pending(session, view.summary.market).await;
    }
    Ok(Output::detailed(market(view, &details), response, details))
}

async fn with_related(
    session: &Session<'_>,
    request: Request,
    more: Option<(&str, Value)>,
) -> Result<Output, ClientError> {
    session.writes().record(&request);
    let (response, details, related) = session.client.call_related(request, more).await?;
    session.writes().succeeded = true;
    for other in related {
        session.note(&format!(
            "Market {other} has the same runners and stays suspended. Settle it, remove the runner there too, or run \
             `stakehold ctl markets dismiss {other}`."
        ));
    }
    output(session, response, details).await
}

async fn delay_rules(
    session: &Session<'_>,
    market: MarketId,
    firm: Option<bool>,
    fill_or_kill: Option<bool>,
) -> Result<Output, ClientError> {
    let call = async |request| match session.call(request).await? {
        Response::DelayRules(rules) => Ok(rules),
        other => Err(unexpected(&other)),
    };
    let mut rules = call(Request::GetDelayRules { market }).await?;
    if firm.or(fill_or_kill).is_some() {
        (rules.firm, rules.fill_or_kill) = (firm.unwrap_or(rules.firm), fill_or_kill.unwrap_or(rules.fill_or_kill));
        rules = call(Request::SetDelayRules { market, rules }).await?;
    }
    let word = |is_on| if is_on { "on" } else { "off" }.to_owned();
    let text = show::facts(&[("Firm delay", word(rules.firm)), ("Fill-or-kill in play", word(rules.fill_or_kill))]);
    Ok(Output::new(text, Response::DelayRules(rules)))
}

/// Rejects a start in the past, which is usually a mistake. The exchange itself allows one, because recordings need it.
fn check_start(start: Option<u64>) -> Result<(), ClientError> {
    match start {
        Some(start) if start <= SystemClock::default().now_ms() => Err(ClientError::Setup(format!(
            "{} has passed, and a market suspends itself at its start: give a later --start, or none.",
            show::time(start)
        ))),
        _ => Ok(()),
    }
}

pub(super) async fn view(session: &Session<'_>, request: Request) -> Result<MarketView, ClientError> {
    match session.call(request).await? {
        Response::Market(view) => Ok(*view),
        other => Err(unexpected(&other)),
    }
}

async fn result(session: &Session<'_>, market: MarketId, args: ResultArgs) -> Result<MarketResult, ClientError> {
    if args.void {
        return Ok(MarketResult::Void);
    }
    if let Some(score) = args.score {
        return Ok(MarketResult::Score(score));
    }
    if !args.order.is_empty() {
        return Ok(MarketResult::FinishingOrder(args.order.into_iter().map(|tied| tied.0).collect()));
    }
    if !args.fractions.is_empty() {
        return Ok(MarketResult::Fractions(args.fractions));
    }
    let view = view(session, Request::GetMarket { market }).await?;
    outright(&view, &args.winners).map_err(|runner| {
        ClientError::Setup(format!("The market has no runner {runner}; see `markets show {market}`."))
    })
}

fn event(market: &MarketSummary) -> String {
    if market.event_name.is_empty() { market.event.to_string() } else { market.event_name.clone() }
}

fn market(view: &MarketView, details: &Details) -> String {
    let view = details.market.as_ref().map_or(view, |state| &state.view);
    let (summary, definition) = (&view.summary, &view.definition);
    let settled = match (&view.result, view.finalised) {
        (None, _) => "no".to_owned(),
        (Some(MarketResult::Void), last) => format!("void, version {}{}", view.settlement, final_suffix(last)),
        (Some(_), last) => format!("version {}{}", view.settlement, final_suffix(last)),
    };
    let commission = u64::from(definition.commission_bp);
    let winners = match definition.winners {
        0 => "one on each line".to_owned(),
        winners => format!("{winners}{}", if definition.complete { "" } else { ", others may win" }),
    };
    let is_scored = definition.has_lines() && matches!(view.result, Some(MarketResult::Fractions(_)));
    let mut facts = vec![
        ("Market", summary.market.to_string()),
        ("Event", show::name(&event(summary))),
        ("Name", show::name(&format!("{} ({})", summary.name, summary.market_type))),
        ("Status", show::status(summary.status, summary.in_play).content()),
        ("Winners", winners),
        ("Non-runners", details.non_runners.to_string()),
        ("Commission", format!("{} %", show::price(commission))),
        ("Stakes", format!("{} to {}", definition.min_stake, definition.max_stake)),
        ("Bet delay", format!("{} s in play", definition.bet_delay_s)),
        ("Start", definition.start.map_or_else(|| "-".into(), show::time)),
        ("Matched", summary.matched.to_string()),
        ("Settled", settled),
    ];
    facts.extend(details.market.iter().flat_map(|state| market_catalogue::facts(state)));
    let mut table =
        show::table(&["Runner", "Name", "Last price", "Matched", "State"], &["Runner", "Last price", "Matched"]);
    for runner in &view.runners {
        let share = match &view.result {
            Some(MarketResult::Fractions(shares)) => {
                shares.iter().find(|(id, _)| *id == runner.runner).map(|(_, f)| *f)
            }
            _ => None,
        };
        let state = match (runner.removed, share) {
            (Some(factor), _) => format!("removed, {}", show::factor(factor)),
            _ if is_scored => word(LineResult::of_fraction(share)).to_lowercase().replace('_', " "),
            (None, Some(WinFraction { numerator: 0, .. })) => "lost".into(),
            (None, Some(f)) if f.numerator == f.denominator => "won".into(),
            (None, Some(f)) => format!("dead heat {}/{}", f.numerator, f.denominator),
            (None, None) => String::new(),
        };
        table.add_row([
            runner.runner.to_string(),
            show::short_name(&runner.name),
            show::maybe(runner.last_price.map(|price| show::price(price.into()))),
            runner.matched.to_string(),
            state,
        ]);
    }
    let notes = details.market.as_deref().map(market_catalogue::runner_notes).unwrap_or_default();
    format!("{}\n{table}{notes}", show::facts(&facts))
}

fn final_suffix(last: bool) -> &'static str {
    if last { ", final" } else { "" }
}
