//! `ctl matches`.

mod waiting;

use clap::{Args, Subcommand};
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        matches::{MatchAction, MatchCall, MatchMarket, Scoreboard},
        types::{EventId, MarketId, Reference, Refusal, Score},
    },
};

use super::{Output, Session, parse, show, unexpected};
use crate::client::ClientError;

#[derive(Debug, Subcommand)]
pub enum MatchesCommand {
    /// Show an event's markets, and its score if it is a match.
    Show(Event),
    /// Open or reopen every market that can open.
    Open(Event),
    /// Suspend all markets.
    Suspend(Event),
    /// Turn all markets in-play. Those that are suspended stay so until `open`.
    InPlay {
        #[command(flatten)]
        event: Event,
        /// Bet delay for new orders. Defaults to each market's own.
        #[arg(long, value_name = "SECONDS")]
        bet_delay: Option<u16>,
    },
    /// Report a score of normal time. A goal suspends the event, and a final score settles or corrects its markets.
    #[command(after_help = "Examples:\n  stakehold ctl matches score 42 --live 1-0\n  \
                            stakehold ctl matches score 42 --half-time 1-0 --full-time 2-1")]
    Score {
        #[command(flatten)]
        call: Referenced,
        #[command(flatten)]
        scores: Scores,
        #[command(flatten)]
        payout: Payout,
    },
    /// Suspend the event until it has a new start, or give it one.
    Postpone {
        #[command(flatten)]
        call: Referenced,
        /// The new start, such as 2030-06-01T15:00Z.
        #[arg(long, value_name = "TIME", value_parser = parse::start)]
        to: Option<u64>,
    },
    /// Void all markets that have no result.
    Void(Referenced),
    /// Let the bets stand on a match that has moved by more than three days. It stays suspended until `open`.
    Keep(Referenced),
    /// Change the commission in the markets that have no order.
    Commission {
        #[command(flatten)]
        call: Referenced,
        /// In per cent, such as 2.5.
        #[arg(value_name = "PERCENT", value_parser = parse::basis_points)]
        rate: u32,
        /// Only in this market; may be repeated.
        #[arg(long = "market", value_name = "MARKET", value_parser = parse::id)]
        markets: Vec<u64>,
    },
    /// List the matches that have moved, and those of the coming week that are not open.
    Waiting,
    /// Open a competition's matches of the coming week that have never opened. Check their kick-offs with `waiting` first.
    OpenWeek {
        /// Its name, as `waiting` shows it.
        competition: String,
    },
    /// End a match early: settle what its present score has decided, and void the rest.
    Abandon {
        #[command(flatten)]
        call: Referenced,
        #[command(flatten)]
        payout: Payout,
    },
    /// Rename the teams, and the runners with them.
    Teams {
        #[command(flatten)]
        call: Referenced,
        /// The home team's name.
        #[arg(long, value_name = "NAME")]
        home: String,
        /// The away team's name.
        #[arg(long, value_name = "NAME")]
        away: String,
    },
}

#[derive(Debug, Args)]
pub struct Payout {
    /// Pay at once, without the rest. This needs the operator's token.
    #[arg(long)]
    confirmed: bool,
}

#[derive(Debug, Args)]
pub struct Event {
    /// The event's number; `markets find TEAM --per-event` shows it.
    event: u64,
}

#[derive(Debug, Args)]
pub struct Referenced {
    #[command(flatten)]
    event: Event,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

#[derive(Debug, Args)]
#[group(required = true)]
pub struct Scores {
    /// The score now, such as 1-0.
    #[arg(long, value_name = "HOME-AWAY")]
    live: Option<Score>,
    /// The final score of the first half.
    #[arg(long, value_name = "HOME-AWAY")]
    half_time: Option<Score>,
    /// The final score, without extra time and penalties.
    #[arg(long, value_name = "HOME-AWAY")]
    full_time: Option<Score>,
}

pub async fn run(session: &Session<'_>, command: MatchesCommand) -> Result<Output, ClientError> {
    let is_confirmed = matches!(&command, MatchesCommand::Score { payout, .. } | MatchesCommand::Abandon { payout, .. } if payout.confirmed);
    let wrap = if is_confirmed { Request::ConfirmedMatch } else { Request::Match };
    let call = |on: Event, action| wrap(Box::new(MatchCall { event: EventId(on.event), action }));
    let request = match command {
        MatchesCommand::Show(on) => Request::GetMatch { event: EventId(on.event) },
        MatchesCommand::Open(on) => call(on, MatchAction::Open),
        MatchesCommand::Suspend(on) => call(on, MatchAction::Suspend),
        MatchesCommand::InPlay { event, bet_delay } => call(event, MatchAction::TurnInPlay { bet_delay_s: bet_delay }),
        MatchesCommand::Score {
            call: Referenced { event, reference },
            scores: Scores { live, half_time, full_time },
            ..
        } => {
            let report = Scoreboard { live, half_time, full_time };
            call(event, MatchAction::Score { report, reference: session.reference(reference) })
        }
        MatchesCommand::Postpone { call: Referenced { event, reference }, to } => {
            call(event, MatchAction::Schedule { start: to, reference: session.reference(reference) })
        }
        MatchesCommand::Abandon { call: Referenced { event, reference }, .. } => {
            call(event, MatchAction::Abandon { reference: session.reference(reference) })
        }
        MatchesCommand::Teams { call: Referenced { event, reference }, home, away } => {
            call(event, MatchAction::Rename { home, away, reference: session.reference(reference) })
        }
        MatchesCommand::Keep(Referenced { event, reference }) => {
            call(event, MatchAction::Keep { reference: session.reference(reference) })
        }
        MatchesCommand::Commission { call: Referenced { event, reference }, rate, markets } => {
            let (markets, reference) = (markets.into_iter().map(MarketId).collect(), session.reference(reference));
            call(event, MatchAction::SetCommission { commission_bp: rate, markets, reference })
        }
        MatchesCommand::Waiting => return waiting::list(session).await,
        MatchesCommand::OpenWeek { competition } => return waiting::open_week(session, &competition).await,
        MatchesCommand::Void(Referenced { event, reference }) => {
            call(event, MatchAction::Void { reference: session.reference(reference) })
        }
    };
    let response = session.call(request).await?;
    let Response::Match(view) = &response else { return Err(unexpected(&response)) };
    let facts = show::known([
        ("Event", Some(view.event.to_string())),
        ("Name", Some(show::name(&view.name))),
        ("Start", Some(view.start.map_or_else(|| "not known".into(), show::time))),
        ("Score", view.board.live.map(|_| view.board.to_string())),
    ]);
    let mut table = show::table(&["Market", "Name", "Status", "Note"], &["Market"]);
    for market in &view.markets {
        let status = show::status(market.status, market.in_play).content();
        table.add_row([market.market.to_string(), show::short_name(&market.name), status, note(market)]);
    }
    Ok(Output::new(format!("{}\n{}", show::facts(&facts), show::rows(&table, "markets")), response))
}

fn note(market: &MatchMarket) -> String {
    match market.shut {
        Some(Refusal::ResultPending) => "its result rests; see `results list`".into(),
        Some(Refusal::MatchMoved) => "the match has moved; `void` or `keep` it".into(),
        Some(refusal) => format!("shut: {}", show::word(refusal).to_lowercase().replace('_', " ")),
        None if market.disagrees => "its result is not the score's".into(),
        None if market.rule.is_none() => "no rule".into(),
        None => String::new(),
    }
}
