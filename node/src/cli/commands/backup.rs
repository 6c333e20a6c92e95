//! `stakehold backup`: writes, lists, verifies and prunes a backup.

mod store_args;

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};
use serde_json::json;
use stakehold_raft::{
    backup::{self, Catalog, Period, ShipperConfig},
    seam::Clock as _,
};
use tracing::level_filters::LevelFilter;

pub(crate) use self::store_args::StoreArgs;
use super::ctl::{parse, show};
use crate::{
    cli::print,
    client::{
        Target,
        target::{Sources, data_dir},
    },
    config::{Log, LogFormat},
    protocol::json::encryption::key_name,
    server::logging,
    sys::{signals, world::SystemClock},
    tools::backup::{ShipError, ShipOptions, cluster_of, ship},
};

#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    Run(RunArgs),
    /// Show the times that a backup can restore.
    List {
        #[command(flatten)]
        store: StoreArgs,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Read a whole backup, restore it in memory, and check that money is conserved.
    Verify {
        #[command(flatten)]
        store: StoreArgs,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Delete what only older points need. The newest base always stays.
    Prune {
        #[command(flatten)]
        store: StoreArgs,
        /// Keep every point of this last period restorable, such as 7d.
        #[arg(long, value_name = "DURATION", value_parser = parse::duration)]
        keep: Duration,
        /// Only say what would be deleted.
        #[arg(long)]
        dry_run: bool,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
}

/// Copy a running cluster to a store, continuously.
///
/// It needs the operator's token, and must reach every storage node at the address that `ctl nodes list` shows. It can
/// be stopped at any moment, and continues the backup that it finds.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  stakehold backup run /mnt/backup/exchange
  stakehold backup run s3://backups/exchange --key-file backup.key --target https://n1.example.org:8081")]
pub(crate) struct RunArgs {
    #[command(flatten)]
    store: StoreArgs,
    /// Time between uploads of the log.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = parse::duration)]
    interval: Duration,
    /// Time between bases, which are snapshots of all cells. A restore replays the log since the last one.
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = parse::duration)]
    base_every: Duration,
    /// Exit as soon as the present is restorable.
    #[arg(long)]
    once: bool,
    /// Do not tell the cluster the last restorable point. Use it for a second copy, which would hide the first's age.
    #[arg(long)]
    no_report: bool,
    /// Write a backup without a key, although it goes to S3 or the cluster encrypts its data.
    #[arg(long, conflicts_with_all = ["key_file", "key_command"])]
    unencrypted: bool,
    /// URL of a node; repeat it for failover. Defaults to STAKEHOLD_URL, then to the local `dev` cluster.
    #[arg(long, visible_alias = "url", value_name = "URL")]
    target: Vec<String>,
    /// Data directory of a `dev` cluster. Defaults to STAKEHOLD_DATA, then to ./stakehold-data.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Log level: off, error, warn, info or debug.
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    log_level: LevelFilter,
}

pub(crate) async fn run(command: BackupCommand) -> Result<(), String> {
    match command {
        BackupCommand::Run(args) => run_shipper(args).await,
        BackupCommand::List { store, json } => {
            let catalog = store.catalog().await?;
            print(if json { describe_json(&catalog).to_string() } else { describe(&catalog) })
        }
        BackupCommand::Verify { store, json } => {
            let catalog = store.catalog().await?;
            let backup::Verified { bases, log_objects, volumes, .. } = store.verify(&catalog).await?;
            let keys = catalog.keys_read();
            if json {
                let mut result = describe_json(&catalog);
                result["verified"] =
                    json!({"bases": bases, "log_objects": log_objects, "volumes": volumes, "keys": keys});
                return print(result);
            }
            let keys = keys.into_iter().map(key_name).collect::<Vec<_>>().join(", ");
            let read =
                format!("Bases: {bases}. Log objects: {log_objects}. Volumes: {volumes}. Encryption keys: {keys}.");
            print(format_args!("{}\n{read}\nThe backup is intact, and its money adds up.", describe(&catalog)))
        }
        BackupCommand::Prune { store, keep, dry_run, json } => {
            let keep_from = SystemClock::default().now_ms().saturating_sub(keep.as_millis() as u64);
            let pruned = backup::prune(&store.catalog().await?, keep_from, dry_run).await;
            let backup::Pruned { objects, from, .. } = pruned.map_err(|error| store.explain(&error))?;
            if json {
                return print(json!({"objects": objects, "from": from, "dry_run": dry_run}));
            }
            let verb = if dry_run { "would be" } else { "were" };
            print(format_args!("{objects} objects {verb} deleted. The earliest point is {}.", first_second(from)))
        }
    }
}

async fn run_shipper(args: RunArgs) -> Result<(), String> {
    let level = format!("stakehold={}", args.log_level);
    logging::start(&Log { format: LogFormat::Text, level }).map_err(|error| error.to_string())?;
    let leave = signals::leave().map_err(|error| format!("Signals cannot be handled: {error}."))?;
    let urls = (!args.target.is_empty()).then(|| args.target.join(","));
    let targets = Target::all_from_sources(&Sources::of_process(urls.as_deref(), args.data.as_deref()));
    let targets = targets.map_err(|error| error.to_string())?;
    let mut config = ShipperConfig::default();
    (config.interval, config.base_every) = (args.interval, args.base_every);
    config.keys = args.store.keys().await?;
    if args.store.is_remote() && config.keys.current().is_none() && !args.unencrypted {
        return Err(
            "A backup holds second factors and signing secrets; for S3 give --key-file, or --unencrypted.".into()
        );
    }
    let options = ShipOptions { config, reports: !args.no_report, is_once: args.once, allows_plain: args.unencrypted };
    let shipped = tokio::select! {
        shipped = ship(&targets, args.store.open(true)?, options) => shipped,
        () = leave.asked() => return Ok(()),
    };
    match shipped {
        Ok(at) => print(format_args!("The backup is complete up to {}.", show::time(at))),
        Err(ShipError::Backup(error)) => Err(args.store.explain(&error)),
        Err(error @ ShipError::NoKey) => Err(error.to_string()),
        Err(ShipError::Cluster(error)) => {
            Err(targets[0].explain(error, &args.data.unwrap_or_else(data_dir)).to_string())
        }
    }
}

/// The start of a period, rounded up, so that `restore --at` accepts it as shown.
fn first_second(from: u64) -> String {
    show::time(from.next_multiple_of(1_000))
}

pub(super) fn describe_period(period: &Period) -> String {
    if period.from.next_multiple_of(1_000) > period.to {
        return format!("only {}, without --at", show::time(period.to));
    }
    format!("{} to {}", first_second(period.from), show::time(period.to))
}

fn describe(catalog: &Catalog) -> String {
    let mut lines = vec![format!("Cluster {}, {} cells.", cluster_of(catalog), catalog.cells().count())];
    let newest_base = catalog.periods().last().and_then(|period| period.bases.last());
    let key = newest_base.and_then(|base| catalog.base_key(*base));
    lines.extend(key.map(|key| format!("The newest base is encrypted with key {key}.")));
    let mut previous_end = None;
    for period in catalog.periods() {
        if let Some(end) = previous_end.replace(period.to) {
            lines.push(format!("Not restorable: {} to {}", show::time(end), first_second(period.from)));
        }
        lines.push(format!("Restorable:     {} (bases: {})", describe_period(period), period.bases.len()));
    }
    lines.push(match previous_end {
        Some(end) => {
            format!("The last point is {} s old.", SystemClock::default().now_ms().saturating_sub(end) / 1_000)
        }
        None => "Nothing is restorable yet: the first base is not complete.".into(),
    });
    lines.join("\n")
}

fn describe_json(catalog: &Catalog) -> serde_json::Value {
    let period = |period: &Period| {
        let base = |base: &u64| json!({"base": base, "from": catalog.base_time(*base), "key": catalog.base_key(*base)});
        let bases: Vec<_> = period.bases.iter().map(base).collect();
        json!({"from": period.from, "to": period.to, "bases": bases})
    };
    let periods: Vec<_> = catalog.periods().iter().map(period).collect();
    json!({"cluster": cluster_of(catalog), "cells": catalog.cells().count(), "periods": periods})
}
