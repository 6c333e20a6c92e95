//! `stakehold restore`: writes a new cluster's directories from a backup.

mod report;

use std::{collections::BTreeSet, fs, path::Path};

use clap::Args;
use stakehold_actors::{
    domain::cell::Cell,
    shell::{
        Hold,
        recovery::{self, LaterActs},
    },
};
use stakehold_raft::{
    backup::{self, BackupError, Catalog, Cut, Restored},
    host::SeedError,
    meta::WithMeta,
    seal::SealError,
    seam::Clock as _,
};

use self::report::Report;
use super::{
    backup::{StoreArgs, describe_period},
    ctl::{parse, show},
    init::{self, ClusterKeys, InitArgs, InitCommand, NewCluster},
};
use crate::{
    cli::tell,
    config::{Config, encryption::KEY_FILE, ledger_log::LOG_KEY_FILE},
    server::{backup::SPACES_NOT_RESTORED, logging, seed},
    sys::{
        files,
        world::{SystemClock, SystemEntropy},
    },
    tools::backup::{cluster_of, machines_of},
};

/// The file in the new directory that says what was restored, and what must be reconciled.
const REPORT_FILE: &str = "restore.json";
const WARNINGS_MAX: usize = 20;

/// Write the directories of a new cluster from a backup.
///
/// The cluster has the backup's cells, and a new id, CA and operator's token. Its markets are suspended and its
/// unmatched orders cancelled. It pays nothing out until `stakehold ctl cluster resume`.
///
/// With --key-file or --key-command, the cluster's data is encrypted with those keys, unless --encrypt makes a new one.
///
/// A backup does not hold the ledger log's key: give it with --log-key. The log then waits for `stakehold ctl log reopen`.
#[derive(Debug, Args)]
#[command(
    after_help = "\
Examples:
  stakehold restore /mnt/backup/exchange --dir ./restored --nodes 3
  stakehold restore s3://backups/exchange --at 2030-06-01T15:00:00Z --dir ./restored --nodes 5",
    mut_arg("dir", |dir| dir.help("Output directory. Must be missing or empty")),
    mut_arg("cells", |cells| cells.hide(true)),
    mut_arg("renew", |renew| renew.hide(true)),
    mut_arg("currency", |flag| flag.help("The old cluster's currency, which a backup does not hold [default: GBP]")),
    mut_arg("no_log", |flag| flag.hide(true)),
    mut_arg("log_key", |flag| flag.help("The old cluster's log.key, with which the ledger log continues")),
    mut_arg("log_origin", |flag| flag.help("Sign the ledger log with a new key of this name instead"))
)]
pub(crate) struct RestoreArgs {
    #[command(flatten)]
    store: StoreArgs,
    /// The time to restore, such as 2030-06-01T15:00:00Z. The default is the last restorable point.
    #[arg(long, value_name = "TIME", value_parser = parse::start)]
    at: Option<u64>,
    /// Go on if the backup is damaged after that time. Later payments and revocations may then be missed.
    #[arg(long, requires = "at")]
    ignore_later_damage: bool,
    #[command(flatten)]
    cluster: InitCommand,
}

pub(crate) async fn run(args: RestoreArgs) -> Result<(), String> {
    let RestoreArgs { store, at, ignore_later_damage, cluster: InitCommand { args: mut layout, mut options } } = args;
    if layout.renew {
        return Err("--renew is a flag of `stakehold init`.".into());
    }
    let keys = store.keys().await?;
    let catalog = store.salvage(keys.clone()).await?;
    options.inherited_keys = ClusterKeys { keys, command: store.key_source().key_command };
    if ![init::CELLS, catalog.cells().count()].contains(&layout.cells) {
        return Err(format!("--cells: a restored cluster has the backup's {} cells.", catalog.cells().count()));
    }
    (layout.cells, options.without_permit) = (catalog.cells().count(), true);
    // A new key would be unknown to witnesses and customers, so it must be asked for.
    options.no_log = options.log_key.is_none() && options.log_origin.is_none();
    // Before the replay, which can take long.
    init::check(&layout, &options)?;

    if let Some(loss) = catalog.lost_end() {
        let until = catalog.periods().last().map(|period| period.to);
        if at.is_none() || at > until {
            return Err(ends_early(&store, loss, until));
        }
    }

    let mut later = LaterActs::default();
    let restored = backup::restore(&catalog, at, machines_of(&catalog), |executed| later.observe(executed)).await;
    let Restored { mut cut, at, latest, later_failure, passed_over, .. } =
        restored.map_err(|error| explain(&store, &catalog, &error))?;
    let later_failure = later_failure.as_ref().or(catalog.lost_end());
    match later_failure {
        Some(error @ BackupError::Sealed { error: SealError::UnknownKey(_), .. }) => return Err(store.explain(error)),
        Some(error) if !ignore_later_damage => {
            return Err(format!("{} That is after --at; see --ignore-later-damage.", store.explain(error)));
        }
        Some(_) | None => {}
    }
    let losses = catalog.losses().iter().chain(&passed_over).chain(later_failure);
    for loss in losses.map(|loss| store.explain(loss)).collect::<BTreeSet<_>>().iter().take(WARNINGS_MAX) {
        logging::print_error(&format!("Warning: {loss}"));
    }
    let (later, now) = (later.missing_from(&cut), SystemClock::default().now_ms());
    let hold = Hold { cluster: cluster_of(&catalog).to_string(), at };
    let prepared = recovery::prepare(&mut cut, latest.as_ref(), &hold, now, &SPACES_NOT_RESTORED);
    let prepared =
        prepared.map_err(|why| format!("The restored cells are inconsistent ({why}); try an earlier --at."))?;
    drop(latest);
    let seen_until = catalog.periods().last().filter(|_| later_failure.is_none()).map_or(at, |period| period.to);
    let report = Report { hold, prepared, later, seen_until };

    let made = init::make_with(&layout, &options, now, &SystemEntropy)?;
    if let Err(error) = write_nodes(&layout, &made, &cut, &catalog, &report).await {
        remove_written(&layout);
        return Err(match error {
            SeedError::Backup(error) => store.explain(&error),
            SeedError::Disk(why) => {
                format!("{} cannot be written: {}.", layout.dir.display(), why.trim_end_matches('.'))
            }
        });
    }
    options.decimals().show();
    let text = if layout.json {
        report.with_cluster(init::json(&layout, &made)).to_string()
    } else {
        let reopen = if made.log_key.is_some() { "  stakehold ctl log reopen --abandoned CHECKPOINTS\n" } else { "" };
        format!("{}\n{reopen}{}", report.text(&layout, &made), made.encryption.advice(&layout.dir)).trim_end().into()
    };
    tell(text).map_err(|sentence| format!("{sentence} Remove {} and run this again.", layout.dir.display()))
}

fn explain(store: &StoreArgs, catalog: &Catalog, error: &BackupError) -> String {
    let at = match error {
        BackupError::NotRestorable { at } => at,
        BackupError::EndsEarly { until, cause } => return ends_early(store, cause, Some(*until)),
        _ => return store.explain(error),
    };
    let periods: Vec<String> = catalog.periods().iter().map(describe_period).collect();
    format!("The backup cannot restore {}; it has {}.", show::time(*at), periods.join(", and "))
}

fn ends_early(store: &StoreArgs, loss: &BackupError, until: Option<u64>) -> String {
    let left = until.map_or_else(
        || "No point is left.".into(),
        |until| {
            format!("The latest point that is left is {}: give --at {until} --ignore-later-damage.", show::time(until))
        },
    );
    format!("{} {left}", store.explain(loss))
}

async fn write_nodes(
    layout: &InitArgs,
    made: &NewCluster,
    cut: &Cut<WithMeta<Cell>>,
    catalog: &Catalog,
    report: &Report,
) -> Result<(), SeedError> {
    fn disk(error: impl ToString) -> SeedError {
        SeedError::Disk(error.to_string())
    }
    let mut directories = Vec::new();
    for node in 1..=layout.nodes {
        let file = init::node_dir(&layout.dir, node).join("node.toml");
        let (config, _) = Config::load(&file, std::iter::empty(), &[]).map_err(disk)?;
        directories.push(seed::write_data(&config, &made.founding, &made.encryption.keys, cut, catalog).await?);
    }
    let text = serde_json::to_vec_pretty(&report.json()).map_err(disk)?;
    files::create(&layout.dir.join(REPORT_FILE), &text, files::SECRET).map_err(disk)?;
    // Last, so that no node can start from an interrupted restore.
    directories.iter_mut().try_for_each(|directory| directory.settled().map_err(disk))
}

/// The directory was empty before, so all of this is the restore's own. What cannot be removed stays.
fn remove_written(layout: &InitArgs) {
    for node in 1..=layout.nodes {
        let _ = fs::remove_dir_all(init::node_dir(&layout.dir, node));
    }
    for file in ["ca.pem", "ca.key", KEY_FILE, LOG_KEY_FILE, REPORT_FILE].map(Path::new) {
        let _ = files::remove(&layout.dir.join(file));
    }
}
