//! `stakehold restore`: writes a new cluster's directories from a backup.

pub(super) mod report;
pub(super) mod successor;

use std::collections::BTreeSet;

use clap::Args;
use stakehold_actors::shell::{
    Hold,
    recovery::{self, LaterActs},
    settings::InForce,
};
use stakehold_raft::{
    backup::{self, BackupError, Catalog, Restored},
    seal::SealError,
};

use self::report::Report;
use super::{
    backup::{StoreArgs, describe_period},
    ctl::{parse, show},
    init::{ClusterKeys, InitCommand},
};
use crate::{
    server::logging,
    tools::backup::{cluster_of, machines_of},
};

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
    mut_arg("currency", |flag| flag.help("The old cluster's currency, for a backup from before format 13")),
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
    let RestoreArgs { store, at, ignore_later_damage, cluster: InitCommand { args: mut layout, mut options, .. } } =
        args;
    let keys = store.keys().await?;
    let catalog = store.salvage(keys.clone()).await?;
    options.inherited_keys = ClusterKeys { keys, command: store.key_source().key_command };
    // Before the replay, which can take long.
    successor::check(&mut layout, &mut options, catalog.cells())?;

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
    let hold = Hold { cluster: cluster_of(&catalog).to_string(), at };
    let later = later.missing_from(&cut);
    successor::keep_settings(&mut cut, latest.as_ref(), &mut options, || Ok(InForce::default()))?;
    let prepared = successor::prepare(&mut cut, latest, &hold)
        .map_err(|why| format!("The restored cells are inconsistent ({why}); try an earlier --at."))?;
    recovery::hold_lost_withdrawals(&mut cut, catalog.cells(), &later);
    let seen_until = catalog.periods().last().filter(|_| later_failure.is_none()).map_or(at, |period| period.to);
    let report = Report { hold, prepared, later, seen_until };
    successor::write((&layout, &options), &cut, &catalog, &report, |error| store.explain(error)).await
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
