//! `stakehold autoscale`: adds and removes local nodes as the forecast asks.

use std::{
    ffi::OsString,
    net::IpAddr,
    path::{Path, PathBuf},
};

use clap::{Args, value_parser};
use stakehold_raft::topology::{NODES_MAX, check_zone};
use tracing::level_filters::LevelFilter;

use super::serve::ServeArgs;
use crate::{
    client::{
        HttpClient, Target,
        members::MemberClient,
        target::{Sources, data_dir},
    },
    config::{Log, LogFormat, ledger_log::LOG_KEY_FILE},
    protocol::{
        json::log::{LogState, LogStatus},
        log::keys::{KeyKind, SigningKey},
    },
    server::logging,
    sys::{signals, world::SystemEntropy},
    tools::{
        autoscale::{AutoscaleError, Autoscaler, Launch, Limits, Site},
        log::download,
    },
};

/// Flags of `serve` whose values differ from node to node, or that would keep it from serving.
const RESERVED_FLAGS: [&str; 18] = [
    "config",
    "check",
    "join-file",
    "edge",
    "name",
    "zone",
    "host",
    "node",
    "data",
    "founding",
    "listen-http",
    "listen-quic",
    "listen-exchange-api",
    "listen-exchange-stream",
    "tls-ca",
    "tls-cert",
    "tls-key",
    "san",
];

/// Start and decommission nodes on this machine, as the cluster's forecast asks.
///
/// It needs the operator's token, and a member that has `tls.ca_key`. It removes only nodes that it started, one at a
/// time, and none while a member is down. It starts a node again if it stops.
///
/// If the cluster has a ledger log and is not the local `dev` cluster, give its key as `-- --log-key FILE`.
///
/// SIGTERM or Ctrl-C ends the autoscaler and leaves its nodes running, because the cluster's quorum may depend on them.
/// The next run with the same --dir takes them over. With --max 0 it decommissions them all, and exits.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  stakehold autoscale --max 5
  stakehold autoscale --max 9 --zone a --zone b --zone c -- --log-key cluster/log.key
  stakehold autoscale --max 0")]
pub(crate) struct AutoscaleArgs {
    /// The most storage nodes in the cluster, including those that it did not start; up to 128.
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(..=NODES_MAX as i64))]
    max: u16,
    /// The same for edges. [default: the value of --max]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(..=NODES_MAX as i64))]
    max_edges: Option<u16>,
    /// Where its nodes keep their files; created if missing.
    #[arg(long, default_value = "stakehold-autoscale")]
    dir: PathBuf,
    /// The IP address of this machine on which its nodes listen and are reached.
    #[arg(long, value_name = "IP", default_value = "127.0.0.1", value_parser = host)]
    host: IpAddr,
    /// The first HTTP port to try; a node takes the first free one of 1000.
    #[arg(long, value_name = "PORT", default_value_t = 8091, value_parser = value_parser!(u16).range(1..))]
    http_port: u16,
    /// The same for QUIC (UDP).
    #[arg(long, value_name = "PORT", default_value_t = 9091, value_parser = value_parser!(u16).range(1..))]
    quic_port: u16,
    /// A zone for new nodes. Of several, a node gets the one with the fewest members.
    #[arg(long = "zone", value_name = "ZONE", value_delimiter = ',', value_parser = zone)]
    zones: Vec<String>,
    /// URL of a node; repeat it for failover. Defaults to STAKEHOLD_URL, then to the local `dev` cluster.
    #[arg(long, visible_alias = "url", value_name = "URL")]
    target: Vec<String>,
    /// Data directory of a `dev` cluster. Defaults to STAKEHOLD_DATA, then to ./stakehold-data.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Log level: off, error, warn, info or debug.
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    log_level: LevelFilter,
    /// Settings for every node, as flags of `stakehold serve`. The nodes get no STAKEHOLD_ variable.
    #[arg(last = true, value_name = "SERVE_FLAGS")]
    flags: Vec<OsString>,
}

/// Runs until a signal.
///
/// # Errors
/// If start-up fails, or the cluster refuses the first contact.
pub(crate) async fn run(args: AutoscaleArgs) -> Result<(), String> {
    check_flags(&args.flags)?;
    let level = format!("stakehold={}", args.log_level);
    logging::start(&Log { format: LogFormat::Text, level }).map_err(|error| error.to_string())?;
    let leave = signals::leave().map_err(|error| format!("Signals cannot be handled: {error}."))?;
    let urls = (!args.target.is_empty()).then(|| args.target.join(","));
    let targets = Target::all_from_sources(&Sources::of_process(urls.as_deref(), args.data.as_deref()));
    let targets = targets.map_err(|error| error.to_string())?;
    let client = MemberClient::new(&targets).map_err(|error| error.to_string())?;
    let data = args.data.unwrap_or_else(data_dir);
    let mut flags = args.flags;
    if args.max > 0 && !flags.iter().any(|flag| flag.to_string_lossy().starts_with("--log-key")) {
        flags.extend(log_key(&targets, &data).await?.into_iter().flat_map(|file| ["--log-key".into(), file.into()]));
    }
    let launch = Launch {
        program: std::env::current_exe().map_err(|error| format!("This program's path is unknown: {error}."))?,
        host: args.host,
        first_http_port: args.http_port,
        first_quic_port: args.quic_port,
        flags,
    };
    let site = Site::open(&args.dir, launch).map_err(|error| format!("{error}."))?;
    let limits = Limits { storage: args.max.into(), edges: args.max_edges.unwrap_or(args.max).into() };
    let mut autoscaler = Autoscaler::new(client, site, limits, args.zones, &SystemEntropy);
    let outcome = tokio::select! {
        outcome = autoscaler.run() => outcome,
        () = leave.asked() => Ok(()),
    };
    if let nodes @ 1.. = autoscaler.node_count() {
        tracing::info!(nodes, dir = ?args.dir, "its nodes keep running; `--max 0` decommissions them");
    }
    outcome.map_err(|error| match error {
        AutoscaleError::Cluster(error) => targets[0].explain(error, &data).to_string(),
        AutoscaleError::Local(_) => error.to_string(),
    })
}

/// The key of a `dev` cluster in `data`, if the cluster has a ledger log. A cell whose replicas all lack it signs nothing.
async fn log_key(targets: &[Target], data: &Path) -> Result<Option<PathBuf>, String> {
    for client in targets.iter().filter_map(|target| HttpClient::new(target).ok()) {
        // The autoscaler reports a cluster that does not answer.
        let Ok(LogStatus { cells, .. }) = download::status(&client).await else { continue };
        if cells.iter().all(|log| log.state == LogState::Off) {
            break;
        }
        let file = std::path::absolute(data.join("cluster").join(LOG_KEY_FILE)).ok().filter(|file| {
            let own = SigningKey::read(file, KeyKind::Log).map(|key| key.verifier().to_string());
            own.is_ok_and(|own| cells.iter().any(|log| log.key.as_ref() == Some(&own)))
        });
        let advice = "The cluster has a ledger log, which new nodes must sign too; add `-- --log-key FILE`.";
        return file.map(Some).ok_or_else(|| advice.into());
    }
    Ok(None)
}

/// Finds a mistake now instead of when the first node is needed.
fn check_flags(flags: &[OsString]) -> Result<(), String> {
    let names = flags.iter().filter_map(|flag| flag.to_str()?.strip_prefix("--")?.split('=').next());
    if let Some(name) = names.into_iter().find(|name| RESERVED_FLAGS.contains(name)) {
        return Err(format!("--{name} cannot be the same for every node; remove it from the flags after `--`."));
    }
    let line = ["serve", "--config", "node.toml"].map(OsString::from).into_iter().chain(flags.iter().cloned());
    let serve = ServeArgs::augment_args(clap::Command::new("serve").disable_help_flag(true));
    serve.try_get_matches_from(line).map(drop).map_err(|error| {
        let text = error.to_string();
        let first = text.lines().next().unwrap_or_default().trim_start_matches("error: ");
        format!("`stakehold serve` does not take the flags after `--`: {first}.")
    })
}

fn host(text: &str) -> Result<IpAddr, String> {
    let ip = text.trim().trim_matches(['[', ']']).parse::<IpAddr>().ok().filter(|ip| !ip.is_unspecified());
    ip.ok_or_else(|| "expected an IP address at which the other nodes reach this machine".into())
}

fn zone(text: &str) -> Result<String, String> {
    check_zone(text.trim()).map(|()| text.trim().into()).map_err(|refusal| refusal.message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_for_serve_are_checked_at_the_start() {
        let check = |line: &str| check_flags(&Vec::from_iter(line.split_whitespace().map(OsString::from)));
        assert_eq!(check("--log-format json --tls-ca-key=ca.key"), Ok(()));
        assert!(check("--data=d").unwrap_err().starts_with("--data cannot be the same"));
        assert!(check("--log-fromat json").unwrap_err().contains("unexpected argument '--log-fromat'"));
        let serve = ServeArgs::augment_args(clap::Command::new("serve"));
        for name in RESERVED_FLAGS {
            assert!(serve.get_arguments().any(|flag| flag.get_long() == Some(name)), "serve has no --{name}");
        }
    }
}
