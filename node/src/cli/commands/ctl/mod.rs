//! `stakehold ctl`: the command-line client of a running cluster.
//!
//! - [`accounts`], [`logins`], [`markets`], [`orders`], [`cluster`], [`nodes`], [`events`], [`forecast`]: the commands.
//! - [`sign_in`], [`factors`], [`sessions`], [`keys`], [`staff`], [`service_keys`], [`approvals`], [`acts`], [`standing`]: logins and
//!   administration. [`secrets`]: reads passwords and codes.
//! - [`protection`], [`cases`], [`corrections`]: limits and exclusion; suspected fraud; putting bets right.
//! - [`catalogue`], [`market_catalogue`], [`market_data`], [`order_details`], [`cleared`], [`dev_nodes`], [`book`],
//!   [`starting_price`]: further commands. [`hook`]: market operations for test harnesses.
//! - [`matches`], [`fixtures`]: whole events and their scores; seasons.
//! - [`tickets`], [`sportsbook`]: fixed-odds bets; odds, offers and the house's terms.
//! - [`payments`]: deposits and withdrawals through a provider.
//! - [`log`]: the ledger log.
//! - [`parse`]: argument parsers. [`selection`]: shared filters. [`show`]: tables and JSON.
//! - [`mod@failure`], [`invocation`]: errors, and the command that retries. [`local_status`]: status without a quorum.
//!
//! A command sends its requests and returns an [`Output`]; only [`run`], [`events::run`] and [`Session::note`] write
//! to the terminal.

mod accounts;
mod acts;
mod approvals;
mod backup;
mod book;
mod browse;
mod cases;
mod cash_out;
mod catalogue;
mod cleared;
mod cluster;
mod corrections;
mod dev_nodes;
mod encryption;
mod events;
mod factors;
mod failure;
mod fixtures;
mod forecast;
mod hook;
mod invocation;
mod keys;
mod local_status;
mod log;
mod logins;
mod market_catalogue;
mod market_data;
mod markets;
mod matches;
mod nodes;
mod order_details;
mod orders;
pub(in crate::cli) mod parse;
mod payments;
mod people;
mod protection;
mod results;
mod secrets;
mod selection;
mod service_keys;
mod sessions;
mod settings;
pub(super) mod show;
mod sign_in;
mod sportsbook;
mod staff;
mod standing;
mod starting_price;
mod stats;
mod tickets;

use std::{
    cell::{RefCell, RefMut},
    ffi::OsString,
    io::Write as _,
    path::{Path, PathBuf},
    pin::pin,
    process::ExitCode,
    time::Duration,
};

use clap::{ArgAction, ArgMatches, Args, FromArgMatches, Subcommand};
use stakehold_actors::{
    api::{Details, Principal, Request, Response},
    domain::{
        customers::login::Holder,
        types::{AccountId, Reference, Roles, decimals::Decimals},
    },
};
use stakehold_raft::seam::Entropy;

use self::{
    failure::{Failure, Retry, Writes},
    invocation::Invocation,
};
use crate::{
    cli::{self, groups},
    client::{
        ClientError, HttpClient, Target,
        target::{KnownAccount, Sources, data_dir},
        unexpected,
    },
    frontend::service::{auth, login::tokens},
    protocol::rule_texts::REFERENCE_SCOPE,
};

const GROUPS: &groups::Groups = &[
    ("Betting", &["orders", "tickets"]),
    ("Markets", &["markets", "matches", "results", "fixtures", "catalogue", "sportsbook", "hook"]),
    ("Accounts and money", &["accounts", "payments", "ledger"]),
    ("Logins", &["login", "logout", "whoami", "factors", "sessions", "keys"]),
    (
        "Staff and oversight",
        &["staff", "service-keys", "policy", "approvals", "acts", "cases", "corrections", "events", "log"],
    ),
    ("Cluster", &["cluster", "nodes", "forecast"]),
];

/// The heading of the options that every subcommand takes.
const SHARED_OPTIONS: &str = "Shared options";

/// Act on a running cluster: accounts, markets, orders, events, status and audit.
#[derive(Debug, Args)]
#[command(after_help = format!("\
The cluster's address comes from the first of: --target, --data, STAKEHOLD_URL, and the info.json that \
`stakehold dev` wrote in STAKEHOLD_DATA or ./stakehold-data. STAKEHOLD_TOKEN and STAKEHOLD_CA (a PEM file) \
override info.json. Of several addresses, ctl uses the first that it can reach.

When the outcome of a write is unknown, ctl prints its reference and the command that retries it safely. \
{REFERENCE_SCOPE}

Examples:
  stakehold ctl accounts create --name Ada
  stakehold ctl accounts deposit 1000000001 100.00
  stakehold ctl markets create --event 10 --name 'Winner' --runner 'Bold Venture' --runner 'Omaha'
  stakehold ctl orders place 100000001 --account 1000000001 --runner 1 --back 10.00 --price 3.50
  stakehold ctl markets settle 100000001 --winner 1
  stakehold ctl ledger audit --json"))]
pub struct CtlArgs {
    /// URL of any node, such as http://127.0.0.1:8081. Repeat it, or use commas, to name nodes to try in turn.
    #[arg(long, visible_alias = "url", global = true, value_name = "URL", action = ArgAction::Append)]
    #[arg(help_heading = SHARED_OPTIONS)]
    pub target: Option<String>,
    /// Data directory of the `stakehold dev` to act on.
    #[arg(long, global = true, value_name = "DIR", help_heading = SHARED_OPTIONS)]
    pub data: Option<PathBuf>,
    /// Print JSON instead of tables.
    #[arg(long, global = true, help_heading = SHARED_OPTIONS)]
    pub json: bool,
    #[command(subcommand)]
    pub command: CtlCommand,
}

/// [`CtlArgs`] whose `target` holds the values of all `--target` flags, joined by commas, and the value of `--reason`.
#[derive(Debug)]
pub(crate) struct CtlLine(pub CtlArgs, Option<String>);

impl FromArgMatches for CtlLine {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let urls = matches.get_many::<String>("target").map(|urls| urls.cloned().collect::<Vec<_>>());
        let args = CtlArgs { target: urls.map(|urls| urls.join(",")), ..CtlArgs::from_arg_matches(matches)? };
        Ok(Self(args, matches.get_one::<String>("reason").cloned()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|line| *self = line)
    }
}

impl Args for CtlLine {
    fn augment_args(command: clap::Command) -> clap::Command {
        groups::apply(CtlArgs::augment_args(command).arg(reason_flag()), GROUPS, SHARED_OPTIONS)
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        CtlArgs::augment_args_for_update(command).arg(reason_flag())
    }
}

fn reason_flag() -> clap::Arg {
    let help = "Why, for the record of administrative acts. It is kept for good, so name no person";
    clap::Arg::new("reason").long("reason").global(true).value_name("TEXT").help(help).help_heading(SHARED_OPTIONS)
}

#[derive(Debug, Subcommand)]
pub enum CtlCommand {
    /// Accounts and their wallets.
    #[command(subcommand, visible_alias = "account")]
    Accounts(accounts::AccountsCommand),
    /// Markets: create, open, suspend, settle.
    #[command(subcommand, visible_alias = "market")]
    Markets(markets::MarketsCommand),
    /// Orders: place, cancel, list.
    #[command(subcommand, visible_alias = "order")]
    Orders(orders::OrdersCommand),
    /// The nodes and cells of the cluster.
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    /// The cluster-wide ledger.
    #[command(subcommand)]
    Ledger(cluster::LedgerCommand),
    /// Follow the event stream: orders, fills, postings and changes of markets.
    Events(events::EventsArgs),
    /// Sporting events: the races and matches that markets belong to.
    #[command(subcommand)]
    Catalogue(catalogue::CatalogueCommand),
    /// Operate markets for a test harness of the Betfair-compatible API: JSON in, JSON out.
    Hook(hook::HookArgs),
    /// The traffic forecast: desired nodes, and the calendar of expected peaks.
    #[command(subcommand)]
    Forecast(forecast::ForecastCommand),
    /// The members: join tokens, drain, decommission, replace.
    #[command(subcommand, visible_alias = "node")]
    Nodes(nodes::NodesCommand),
    /// Log in with a password and a code, and print the session's token.
    Login(sign_in::LoginArgs),
    /// End the session in STAKEHOLD_TOKEN.
    Logout,
    /// Show whose token this is, and its roles or scopes.
    Whoami,
    /// Your second factors and recovery codes.
    #[command(subcommand)]
    Factors(factors::FactorsCommand),
    /// The open sessions of a login.
    #[command(subcommand)]
    Sessions(sessions::SessionsCommand),
    /// An account's API keys.
    #[command(subcommand)]
    Keys(keys::KeysCommand),
    /// Staff and their roles.
    #[command(subcommand)]
    Staff(staff::StaffCommand),
    /// Keys that give programs staff roles.
    #[command(subcommand)]
    ServiceKeys(service_keys::ServiceKeysCommand),
    /// The four-eyes policy.
    #[command(subcommand)]
    Policy(approvals::PolicyCommand),
    /// Proposals that wait for a second person.
    #[command(subcommand)]
    Approvals(approvals::ApprovalsCommand),
    /// List administrative acts, newest first.
    Acts(acts::ActsArgs),
    /// Cases of suspected fraud: review them, and end their holds.
    #[command(subcommand, visible_alias = "case")]
    Cases(cases::CasesCommand),
    /// Void bets, amend tickets, correct non-runners, and write off the debts from that.
    #[command(visible_alias = "correction")]
    Corrections(corrections::CorrectionsArgs),
    /// Deposits and withdrawals: approve them, pay them, and reconcile with the provider.
    #[command(subcommand, visible_alias = "payment")]
    Payments(payments::PaymentsCommand),
    /// The signed ledger log: checkpoints, receipts and exports.
    #[command(subcommand)]
    Log(log::LogCommand),
    /// Fixed-odds bets: singles, accumulators and systems.
    #[command(subcommand, visible_alias = "ticket")]
    Tickets(tickets::TicketsCommand),
    /// The sportsbook: the house's terms, offers and odds.
    #[command(subcommand)]
    Sportsbook(sportsbook::SportsbookCommand),
    /// All markets of an event at once, and a match's score.
    #[command(subcommand, visible_alias = "match")]
    Matches(matches::MatchesCommand),
    /// Results that rest before they pay.
    #[command(subcommand, visible_alias = "result")]
    Results(results::ResultsCommand),
    /// Create and settle a season's matches from its fixture list.
    #[command(subcommand)]
    Fixtures(fixtures::FixturesCommand),
}

/// Notices about earlier tokens, printed with a new one.
const TOKENS_REVOKED: &str = "No other one is valid any more.";
const TOKENS_KEPT: &str = "Those from before stay valid.";

/// How long a command runs before its reference is printed, in case it is interrupted.
const NOTICE_AFTER: Duration = Duration::from_secs(2);

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output {
    /// Human-readable form.
    pub text: String,
    /// One line of JSON. Empty if the result was already printed through [`Tell`].
    pub json: String,
    /// Whether to exit with 1, for example after a refused order or a failed audit.
    pub failed: bool,
}

impl Output {
    fn new(text: String, response: Response) -> Self {
        Self::detailed(text, response, Details::default())
    }

    fn detailed(text: String, response: Response, details: Details) -> Self {
        let json = crate::protocol::json::encode_detailed(response, details);
        Self { text, json: String::from_utf8_lossy(&json).into_owned(), failed: false }
    }

    fn with_body(text: String, body: &impl serde::Serialize) -> Self {
        Self { text, json: String::from_utf8_lossy(&crate::protocol::json::bytes(body)).into_owned(), failed: false }
    }

    fn render(&self, json: bool) -> String {
        if json { show::json(&self.json) } else { self.text.trim_end().to_owned() }
    }

    /// A new token. `others` says whether the earlier ones remain valid.
    fn token(whose: &str, issued: &impl serde::Serialize, token: &str, others: &str) -> Self {
        Self::with_body(format!("A new token of {whose}, shown this once:\n  {token}\n\n{others}"), issued)
    }
}

/// The client and context of one command.
struct Session<'a> {
    /// Never empty.
    targets: &'a [Target],
    client: HttpClient,
    /// The targets' addresses, joined by commas.
    urls: String,
    token: &'a str,
    /// The principal that the token claims; not verified.
    principal: Option<Principal>,
    /// Data directory of `dev`. It may belong to another cluster than the target.
    data: &'a Path,
    /// The accounts whose tokens are stored in `data`.
    accounts: &'a [KnownAccount],
    entropy: &'a dyn Entropy,
    tell: &'a Tell<'a>,
    invocation: Invocation,
    writes: RefCell<Writes>,
}

/// Prints output that must be delivered before the command continues, such as a new token.
pub type Tell<'a> = dyn Fn(&Output) -> Result<(), String> + 'a;

impl<'a> Session<'a> {
    fn new(
        targets: &'a [Target],
        data: &'a Path,
        entropy: &'a dyn Entropy,
        tell: &'a Tell<'a>,
        invocation: Invocation,
    ) -> Result<Self, ClientError> {
        let client = HttpClient::with_failover(targets)?;
        let urls = targets.iter().map(|target| target.http.as_str()).collect::<Vec<_>>().join(",");
        // An address that `info.json` does not list has none of its credentials.
        let target = targets.iter().find(|target| target.token.is_some()).unwrap_or(&targets[0]);
        let token = target.token.as_deref().unwrap_or_default();
        let of_login = tokens::claimed(token).map(|holder| match holder {
            Holder::Account(account) => Principal::Account(account),
            Holder::Staff(staff) => Principal::Staff { staff, roles: Roles::NONE },
        });
        let (principal, accounts) = (auth::claimed(token).or(of_login), target.accounts.as_slice());
        Ok(Self {
            targets,
            client,
            urls,
            token,
            principal,
            data,
            accounts,
            entropy,
            tell,
            invocation,
            writes: RefCell::default(),
        })
    }

    async fn execute(&self, command: CtlCommand) -> Result<Output, ClientError> {
        match command {
            CtlCommand::Accounts(command) => accounts::run(self, command).await,
            CtlCommand::Payments(command) => payments::run(self, command).await,
            CtlCommand::Markets(command) => markets::run(self, command).await,
            CtlCommand::Orders(command) => orders::run(self, command).await,
            CtlCommand::Cluster(command) => cluster::run(self, command).await,
            CtlCommand::Ledger(command) => cluster::audit(self, command).await,
            CtlCommand::Catalogue(command) => catalogue::run(self, command).await,
            CtlCommand::Events(args) => events::execute(self, &args).await,
            CtlCommand::Hook(args) => Ok(hook::run(self, &args).await),
            CtlCommand::Forecast(command) => forecast::run(self, command).await,
            CtlCommand::Nodes(command) => nodes::run(self, command).await,
            CtlCommand::Login(args) => sign_in::log_in(self, args).await,
            CtlCommand::Logout => sign_in::log_out(self).await,
            CtlCommand::Whoami => sign_in::whoami(self).await,
            CtlCommand::Factors(command) => factors::run(self, command).await,
            CtlCommand::Sessions(command) => sessions::run(self, command).await,
            CtlCommand::Keys(command) => keys::run(self, command).await,
            CtlCommand::ServiceKeys(command) => service_keys::run(self, command).await,
            CtlCommand::Staff(command) => staff::run(self, command).await,
            CtlCommand::Policy(command) => approvals::run_policy(self, command).await,
            CtlCommand::Approvals(command) => approvals::run(self, command).await,
            CtlCommand::Acts(args) => acts::run(self, args).await,
            CtlCommand::Cases(command) => cases::run(self, command).await,
            CtlCommand::Corrections(args) => corrections::run(self, args).await,
            CtlCommand::Log(command) => log::run(self, command).await,
            CtlCommand::Matches(command) => matches::run(self, command).await,
            CtlCommand::Results(command) => results::run(self, command).await,
            CtlCommand::Fixtures(command) => fixtures::run(self, command).await,
            CtlCommand::Tickets(command) => tickets::run(self, command).await,
            CtlCommand::Sportsbook(command) => sportsbook::run(self, command).await,
        }
    }

    /// Writes a hint or progress to standard error, where it does not mix with the result.
    fn note(&self, text: &str) {
        let _ = writeln!(std::io::stderr(), "{text}");
    }

    async fn call(&self, request: Request) -> Result<Response, ClientError> {
        self.call_detailed(request).await.map(|(response, _)| response)
    }

    async fn call_detailed(&self, request: Request) -> Result<(Response, Details), ClientError> {
        if request.is_read() {
            return self.client.call_detailed(request).await;
        }
        self.writes().record(&request);
        self.client.call_detailed(request).await.inspect(|_| self.writes().succeeded = true)
    }

    /// The client, for a write that repeating the command line does not retry safely.
    fn writer(&self) -> &HttpClient {
        self.writes().any = true;
        &self.client
    }

    fn writes(&self) -> RefMut<'_, Writes> {
        self.writes.borrow_mut()
    }

    /// How to repeat the command, once it has sent a write with a reference.
    fn retry(&self) -> Option<Retry> {
        self.writes().reference.clone().map(|reference| self.invocation.retry(&self.urls, reference))
    }

    /// The reference that was given, or a new one.
    fn reference(&self, given: Option<Reference>) -> Reference {
        given.unwrap_or_else(|| {
            Reference::new(&format!("ctl-{:016x}", self.entropy.next_u64())).expect("visible ASCII, short")
        })
    }

    /// The given account, or else the token's. `usage` is the syntax to suggest if there is neither.
    fn account(&self, given: Option<AccountId>, usage: &str) -> Result<AccountId, ClientError> {
        match (given, self.principal) {
            (Some(account), _) | (None, Some(Principal::Account(account))) => Ok(account),
            _ => Err(ClientError::Setup(format!("Say which account with `{usage}`; the operator has none."))),
        }
    }
}

/// Asks the cluster for its currency's decimals, if the line has an amount or its output can have one. Amounts are then
/// parsed and shown with them.
///
/// # Errors
/// The exit code, once the error is printed.
pub(crate) async fn learn_decimals(CtlLine(args, _): &CtlLine, has_amount: bool) -> Result<(), ExitCode> {
    use CtlCommand as C;
    let shows_amounts = match &args.command {
        C::Cluster(command) => matches!(command, cluster::ClusterCommand::Stats { .. }),
        C::Nodes(_) | C::Forecast(_) | C::Catalogue(_) | C::Hook(_) | C::Staff(_) | C::Matches(_) | C::Fixtures(_) => {
            false
        }
        C::Login(_) | C::Logout | C::Whoami | C::Factors(_) | C::Sessions(_) | C::Keys(_) => false,
        C::ServiceKeys(command) => matches!(command, service_keys::ServiceKeysCommand::List) && !args.json,
        _ => !args.json,
    };
    if !has_amount && !shows_amounts {
        return Ok(());
    }
    let ask = async {
        let targets = Target::all_from_sources(&Sources::of_process(args.target.as_deref(), args.data.as_deref()))?;
        let answer = HttpClient::with_failover(&targets)?.decimals().await;
        answer.map_err(|error| targets[0].explain(error, &args.data.clone().unwrap_or_else(data_dir)))
    };
    ask.await.map(Decimals::show).map_err(|error| {
        let failure = Failure::advise(&error, &Writes::default(), None);
        if !args.json || cli::tell(show::json(&failure.json())).is_err() {
            eprintln!("error: {}", failure.text());
        }
        ExitCode::FAILURE
    })
}

/// Runs a command and prints its result. `entropy` generates references. Amounts have two decimals: only the program
/// asks the cluster for its own, before it parses them.
pub async fn run(args: CtlArgs, entropy: &dyn Entropy) -> ExitCode {
    run_line(CtlLine(args, None), entropy).await
}

pub(crate) async fn run_line(CtlLine(args, reason): CtlLine, entropy: &dyn Entropy) -> ExitCode {
    let json = args.json;
    let tell = |output: &Output| cli::tell(output.render(json));
    let found = match Target::all_from_sources(&Sources::of_process(args.target.as_deref(), args.data.as_deref())) {
        Ok(targets) => {
            if let CtlCommand::Events(events) = &args.command {
                return events::run(&targets, &args.data.unwrap_or_else(data_dir), events, json).await;
            }
            let notice = |retry: &Retry| {
                let _ = writeln!(std::io::stderr(), "Still waiting for the answer. {}", retry.text());
            };
            attempt(&targets, args, reason, std::env::args_os().collect(), entropy, &tell, &notice).await
        }
        Err(error) => Err(Failure::plain(&error)),
    };
    let printed = match &found {
        // The result is already printed, so a later failure goes to standard error.
        Ok(output) if output.render(json).is_empty() && output.failed => Err(output.text.trim().to_owned()),
        Ok(output) if output.render(json).is_empty() => Ok(()),
        Ok(output) => cli::print(output.render(json))
            .map_err(|sentence| format!("{sentence} The cluster has answered; look before you ask for it again.")),
        Err(failure) if json => cli::tell(show::json(&failure.json())).map_err(|_| failure.text()),
        Err(failure) => Err(failure.text()),
    };
    if let Err(sentence) = &printed {
        eprintln!("error: {sentence}");
    }
    match found {
        Ok(output) if !output.failed && printed.is_ok() => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}

/// Runs the command that was parsed from `words`, and explains its failure. Calls `notice` once if a write is slow.
#[expect(clippy::result_large_err, reason = "a command fails once")]
async fn attempt(
    targets: &[Target],
    args: CtlArgs,
    reason: Option<String>,
    words: Vec<OsString>,
    entropy: &dyn Entropy,
    tell: &Tell<'_>,
    notice: &dyn Fn(&Retry),
) -> Result<Output, Failure> {
    let globals = args.data.iter().flat_map(|data| [OsString::from("--data"), data.into()]);
    let invocation = Invocation { words, globals: globals.chain(args.json.then(|| "--json".into())).collect() };
    let data = args.data.unwrap_or_else(data_dir);
    let mut session =
        Session::new(targets, &data, entropy, tell, invocation).map_err(|error| Failure::plain(&error))?;
    if let Some(reason) = reason {
        session.client = session.client.with_reason(&reason);
    }
    let is_login = matches!(args.command, CtlCommand::Login(_));
    let takes_reference = !matches!(args.command, CtlCommand::Hook(_));
    let mut running = pin!(session.execute(args.command));
    let outcome = loop {
        if let Ok(outcome) = tokio::time::timeout(NOTICE_AFTER, &mut running).await {
            break outcome;
        }
        if let Some(retry) = session.retry().filter(|_| takes_reference) {
            notice(&retry);
            break running.await;
        }
    };
    match outcome {
        Ok(output) => Ok(output),
        // A login sends no token that could be at fault.
        Err(error) if is_login => Err(Failure::plain(&error)),
        Err(error) => {
            let answered = targets.iter().find(|target| target.http == session.client.url()).unwrap_or(&targets[0]);
            Err(Failure::diagnose(&session, &answered.explain(error, &data)).await)
        }
    }
}

/// Runs a command. If the target is a `dev` cluster, `data` is its data directory.
///
/// # Errors
/// If the cluster refuses the request or does not respond.
pub async fn execute(
    target: &Target,
    data: &Path,
    command: CtlCommand,
    entropy: &dyn Entropy,
    tell: &Tell<'_>,
) -> Result<Output, ClientError> {
    let invocation = Invocation { words: Vec::new(), globals: vec!["--data".into(), data.into()] };
    Session::new(std::slice::from_ref(target), data, entropy, tell, invocation)?.execute(command).await
}

/// Formats an error as the API's JSON error object.
pub fn failure(error: &ClientError) -> String {
    Failure::plain(error).json()
}

#[cfg(test)]
mod tests;
