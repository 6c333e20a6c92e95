//! The command line. Exit codes: 0 success, 1 failure, 2 usage error. An error is one sentence on standard error. With
//! `--json`, a usage error is a JSON object on standard output, like an error of `ctl`.
//!
//! - [`run`]: parses the arguments and dispatches.
//! - [`commands`]: one module per subcommand.
//! - [`config_paths`]: resolves relative paths given in flags and environment variables.
//! - [`groups`]: groups the commands in `--help`.

pub mod commands;
mod config_paths;
mod groups;

use std::{
    fmt::Display,
    io::{self, Write as _},
    process::ExitCode,
};

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use self::commands::{
    autoscale::{self, AutoscaleArgs},
    backup::{self, BackupCommand},
    bench::{self, BenchCommand},
    completions::{self, CompletionsArgs},
    ctl::{self, CtlLine},
    dev::{self, DevCommand},
    fake_provider::{self, FakeProviderArgs},
    forecast::{self, ForecastCommand},
    found::{self, FoundArgs},
    health::{self, HealthArgs},
    init::InitCommand,
    keys::{self, KeysCommand},
    recover_group::{self, RecoverGroupArgs},
    recover_token::{self, RecoverTokenArgs},
    replay::{self, ReplayArgs},
    report::{self, ReportArgs},
    restore::{self, RestoreArgs},
    serve::{self, ServeArgs},
    sink::{self, SinkCommand},
    verify::{self, VerifyCommand},
    watch::{self, WatchCommand},
    witness::{self, WitnessArgs},
};
use crate::{
    server::logging,
    sys::{
        cleartext,
        world::{SystemEntropy, on_runtime},
    },
};

/// Stakehold: a betting exchange that runs as a cluster of equal nodes. Any minority of them can fail at any time
/// without losing an acknowledged bet or any money.
#[derive(Debug, Parser)]
#[command(
    name = "stakehold",
    version,
    max_term_width = groups::WIDTH_MAX,
    after_help = "\
A cluster of three nodes on one machine:
  stakehold init --dir ./cluster --nodes 3
  stakehold serve --config ./cluster/n1/node.toml   (n2, n3 in other terminals)
  stakehold health --url http://127.0.0.1:8081

Exit codes: 0 success, 1 failure, 2 usage error."
)]
pub struct Cli {
    /// Send credentials and data to other machines without TLS, as does STAKEHOLD_ALLOW_PLAIN=true.
    #[arg(long, global = true, display_order = 900)]
    allow_plain: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Dev(DevCommand),
    Init(InitCommand),
    Serve(Box<ServeArgs>),
    Found(FoundArgs),
    RecoverToken(RecoverTokenArgs),
    Ctl(Box<CtlLine>),
    Health(HealthArgs),
    /// Back up a running cluster to a directory or to S3, and check or prune the backup.
    #[command(subcommand)]
    Backup(BackupCommand),
    Restore(Box<RestoreArgs>),
    RecoverGroup(Box<RecoverGroupArgs>),
    /// Manage the keys that encrypt data on disk and in backups, and create the ledger log's key.
    #[command(subcommand)]
    Keys(KeysCommand),
    /// Check a receipt or an export of the ledger log, offline.
    #[command(subcommand)]
    Verify(VerifyCommand),
    Witness(WitnessArgs),
    Replay(ReplayArgs),
    FakeProvider(FakeProviderArgs),
    Report(ReportArgs),
    Bench(Box<BenchCommand>),
    /// Copy the event stream to another system.
    #[command(subcommand)]
    Sink(SinkCommand),
    Watch(WatchCommand),
    /// Try the traffic forecast on recorded load.
    #[command(subcommand)]
    Forecast(ForecastCommand),
    Autoscale(AutoscaleArgs),
    Completions(CompletionsArgs),
}

const GROUPS: &groups::Groups = &[
    ("Run a cluster", &["dev", "init", "serve", "found", "health", "autoscale"]),
    ("Use a cluster", &["ctl", "sink"]),
    ("Protect and recover data", &["backup", "restore", "recover-group", "keys", "recover-token"]),
    ("Check integrity", &["watch", "verify", "witness", "report"]),
    ("Test and measure", &["replay", "bench", "forecast", "fake-provider"]),
    ("Shell", &["completions"]),
];

fn command() -> clap::Command {
    groups::apply(Cli::command(), GROUPS, "Options")
}

/// Parses the process's arguments and runs the subcommand.
pub fn run() -> ExitCode {
    let cli = match parse_in_currency() {
        Ok(cli) => cli,
        Err(code) => return code,
    };
    let done = match cli.command {
        Command::Dev(DevCommand { args, groups }) => dev::run(&args, groups),
        Command::Init(command) => command.run(),
        Command::Serve(args) => serve::run(&args),
        Command::Ctl(line) => return on_runtime(ctl::run_line(*line, &SystemEntropy)),
        Command::Health(args) => on_runtime(health::run(&args)),
        Command::Found(args) => on_runtime(found::run(args)),
        Command::RecoverToken(args) => on_runtime(recover_token::run(args)),
        Command::Backup(command) => on_runtime(backup::run(command)),
        Command::RecoverGroup(args) => on_runtime(recover_group::run(*args)),
        Command::Restore(args) => on_runtime(restore::run(*args)),
        Command::Keys(command) => on_runtime(keys::run(command)),
        Command::Verify(command) => verify::run(&command),
        Command::Witness(args) => on_runtime(witness::run(args)),
        Command::FakeProvider(args) => on_runtime(fake_provider::run(args)),
        Command::Replay(args) => on_runtime(replay::run(&args)),
        Command::Report(args) => on_runtime(report::run(&args)),
        Command::Bench(command) => on_runtime(bench::run_command(&command)),
        Command::Sink(command) => on_runtime(sink::run(&command)),
        Command::Watch(command) => watch::run(&command),
        Command::Forecast(command) => forecast::run(&command),
        Command::Autoscale(args) => on_runtime(autoscale::run(args)),
        Command::Completions(args) => completions::run(&args),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(sentence) => {
            logging::print_error(&sentence);
            ExitCode::FAILURE
        }
    }
}

/// The value of an amount depends on the currency of the cluster, which the same line names.
fn parse_in_currency() -> Result<Cli, ExitCode> {
    let (cli, has_amount) = ctl::parse::provisionally(parse);
    let cli = cli?;
    if cli.allow_plain {
        cleartext::allow();
    }
    if let Command::Ctl(line) = &cli.command {
        on_runtime(ctl::learn_decimals(line, has_amount))?;
    }
    if has_amount { parse() } else { Ok(cli) }
}

fn parse() -> Result<Cli, ExitCode> {
    match command().try_get_matches().and_then(|mut matches| Cli::from_arg_matches_mut(&mut matches)) {
        Ok(cli) => Ok(cli),
        // `use_stderr` is false for --help and --version.
        Err(error) if error.use_stderr() && std::env::args_os().any(|argument| argument == "--json") => {
            // If printing fails, the exit code still reports the error.
            let _ = print(usage_error(&error));
            Err(ExitCode::from(2))
        }
        Err(error) => error.exit(),
    }
}

/// Prints text and a newline. A closed pipe (`| head`) is not an error.
///
/// # Errors
/// On any other write error, such as a full disk.
pub fn print(text: impl Display) -> Result<(), String> {
    match write(text) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written.map_err(print_failure),
    }
}

/// Prints output that cannot be shown again, such as a token.
///
/// # Errors
/// On any write error, including a closed pipe.
pub fn tell(text: impl Display) -> Result<(), String> {
    write(text).map_err(print_failure)
}

fn write(text: impl Display) -> io::Result<()> {
    let mut output = io::stdout().lock();
    writeln!(output, "{text}")?;
    output.flush()
}

fn print_failure(error: io::Error) -> String {
    format!("The result cannot be printed: {error}.")
}

/// Formats a usage error as the API's JSON error object.
fn usage_error(error: &clap::Error) -> serde_json::Value {
    let text = error.render().to_string();
    // Omit the usage text that follows the message.
    let message = text.split("\nUsage:").next().and_then(|text| text.split("\nFor more").next()).unwrap_or_default();
    let message = message.trim_start_matches("error: ").split_whitespace().collect::<Vec<_>>().join(" ");
    serde_json::json!({"error": {"code": "USAGE", "message": message}})
}

#[cfg(test)]
mod help;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent_and_every_part_has_help() {
        help::is_complete(command());
    }

    #[test]
    fn the_help_lists_every_command_once_under_its_heading() {
        let mut program = command();
        program.build();
        let ctl = program.find_subcommand("ctl").unwrap().clone();
        for (mut command, heading, first) in [(program, "CHECK INTEGRITY", "watch"), (ctl, "BETTING", "orders")] {
            let text = command.render_help().to_string();
            let list = text.lines().skip_while(|line| *line != "Commands:").skip(1);
            let list: Vec<&str> = list.take_while(|line| line.starts_with("  ")).collect();
            let mut listed: Vec<&str> = list.iter().filter_map(|line| line[2..].split(' ').next()).collect();
            let at = list.iter().position(|line| line.trim() == heading).unwrap();
            assert_eq!(listed[at + 1], first, "{text}");
            listed.retain(|name| !name.is_empty());
            let mut all: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
            listed.sort_unstable();
            all.sort_unstable();
            assert_eq!(listed, all, "{text}");
        }
    }

    #[test]
    fn the_shared_options_of_ctl_have_their_own_heading() {
        let text =
            command().try_get_matches_from(["stakehold", "ctl", "orders", "place", "-h"]).unwrap_err().to_string();
        let (own, shared) = text.split_once("Shared options:").unwrap();
        assert!(own.contains("--price") && !shared.contains("--price <"), "{text}");
        for flag in ["--target <", "--data <", "--json ", "--reason <"] {
            assert!(shared.contains(flag) && !own.contains(flag), "{flag}: {text}");
        }
    }
}
