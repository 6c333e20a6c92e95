//! `stakehold watch`: detects fraud in a cluster's events or in saved ones, and evaluates the detectors.

mod eval;
mod scan;

use std::{
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use tracing::level_filters::LevelFilter;

use crate::{
    client::{
        Target,
        target::{Sources, data_dir},
    },
    config::{Log, LogFormat},
    server::logging,
    sys::{signals, text, world::on_runtime},
    tools::watch::{
        Settings,
        live::{self, Options, WatchError},
    },
};

const SETTINGS_BYTES_MAX: u64 = 1 << 20;

/// Watch a cluster for fraud, and open cases for staff to review.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
The watcher needs a service key with the role `risk`, or the operator's token, in STAKEHOLD_TOKEN. It runs until Ctrl-C.

Examples:
  stakehold watch --target https://n1.example.org:8080,https://n2.example.org:8080
  stakehold watch scan events.jsonl --settings watch.toml"
)]
pub struct WatchCommand {
    #[command(subcommand)]
    offline: Option<Offline>,
    /// URL of a node. Name every node: the traffic rule sees only these. Defaults to STAKEHOLD_URL, then to `dev`.
    #[arg(long, alias = "url", value_name = "URL")]
    target: Vec<String>,
    /// Data directory of a `dev` cluster. Defaults to STAKEHOLD_DATA, then to ./stakehold-data.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// File for the detectors' state. If it is missing, the watcher rereads the last 7 days.
    #[arg(long, value_name = "FILE", default_value = "stakehold-watch.state")]
    state: PathBuf,
    #[command(flatten)]
    settings: SettingsArg,
    /// Address at which to serve Prometheus metrics, such as 127.0.0.1:9464.
    #[arg(long, value_name = "ADDRESS")]
    metrics: Option<std::net::SocketAddr>,
    /// Log level: off, error, warn, info or debug.
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    log_level: LevelFilter,
}

#[derive(Debug, Subcommand)]
enum Offline {
    Scan(scan::ScanArgs),
    Eval(eval::EvalArgs),
}

#[derive(Debug, Args)]
struct SettingsArg {
    /// TOML file with the rules' amounts. Each has a default.
    #[arg(long, value_name = "FILE")]
    settings: Option<PathBuf>,
}

/// # Errors
/// If a file or the cluster cannot be used.
pub fn run(command: &WatchCommand) -> Result<(), String> {
    match &command.offline {
        Some(Offline::Scan(args)) => scan::run(args),
        Some(Offline::Eval(args)) => eval::run(args),
        None => on_runtime(watch(command)),
    }
}

async fn watch(args: &WatchCommand) -> Result<(), String> {
    let log = Log { format: LogFormat::Text, level: format!("stakehold={}", args.log_level) };
    logging::start(&log).map_err(|error| error.to_string())?;
    let settings = args.settings.load()?;
    let urls = (!args.target.is_empty()).then(|| args.target.join(","));
    let sources = Sources::of_process(urls.as_deref(), args.data.as_deref());
    let targets = Target::all_from_sources(&sources).map_err(|error| error.to_string())?;
    let leave = signals::leave().map_err(|error| format!("Signals cannot be handled: {error}."))?;
    let options = Options { targets, settings, state: args.state.clone(), metrics: args.metrics };
    live::run(&options, leave.asked()).await.map_err(|error| match error {
        WatchError::Cluster(error) => {
            options.targets[0].explain(error, &args.data.clone().unwrap_or_else(data_dir)).to_string()
        }
        WatchError::Permanent(message) => message,
    })
}

impl SettingsArg {
    fn load(&self) -> Result<Settings, String> {
        let Some(path) = &self.settings else { return Ok(Settings::default()) };
        read(path).and_then(|text| Settings::parse(&text)).map_err(|cause| format!("{}: {cause}.", path.display()))
    }
}

fn read(path: &Path) -> Result<String, String> {
    let text = File::open(path).and_then(|file| io::read_to_string(text::reader(file).take(SETTINGS_BYTES_MAX + 1)));
    let text = text.map_err(|error| format!("it cannot be read: {error}"))?;
    if text.len() as u64 > SETTINGS_BYTES_MAX {
        return Err(format!("it is larger than {} MiB", SETTINGS_BYTES_MAX >> 20));
    }
    Ok(text)
}
