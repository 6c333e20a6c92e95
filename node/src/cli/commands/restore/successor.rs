//! Writes the directories of the cluster that succeeds a lost one.

use std::{fs, path::Path};

use stakehold_actors::{
    domain::cell::Cell,
    shell::{
        Hold,
        recovery::{self, Prepared},
        settings::{CURRENCY, DECIMALS, InForce},
    },
};
use stakehold_raft::{
    Cells,
    backup::{BackupError, Cut},
    host::{SeedError, Volumes},
    meta::WithMeta,
    seam::Clock as _,
};

use super::report::{REPORT_FILE, Report};
use crate::{
    cli::{
        commands::init::{self, InitArgs, InitOptions, NewCluster},
        tell,
    },
    config::{Config, encryption::KEY_FILE, ledger_log::LOG_KEY_FILE},
    server::{backup::SPACES_NOT_RESTORED, seed},
    sys::{
        files,
        world::{SystemClock, SystemEntropy},
    },
};

/// Completes the flags of `init` from the old cluster, and validates them.
pub fn check(layout: &mut InitArgs, options: &mut InitOptions, cells: Cells) -> Result<(), String> {
    if layout.renew {
        return Err("--renew is a flag of `stakehold init`.".into());
    }
    if ![crate::identity::founding::CELLS, cells.count()].contains(&layout.cells) {
        return Err(format!("--cells: a restored cluster has the old one's {} cells.", cells.count()));
    }
    (layout.cells, options.without_permit) = (cells.count(), true);
    // A new key would be unknown to witnesses and customers, so it must be asked for.
    options.no_log = options.log_key.is_none() && options.log_origin.is_none();
    init::check(layout, options).map(drop)
}

/// Gives the cut the newest settings that are known, and the flags their currency. `older` supplies those of a cluster that
/// had none in force.
pub fn keep_settings(
    cut: &mut Cut<WithMeta<Cell>>,
    latest: Option<&Cut<WithMeta<Cell>>>,
    options: &mut InitOptions,
    older: impl FnOnce() -> Result<InForce, String>,
) -> Result<(), String> {
    let stored = recovery::settings_of(latest.unwrap_or(cut));
    let mut settings = match (stored, options.money()?) {
        (Some(stored), Some((currency, decimals))) if stored.values.currency() != Some((currency, decimals)) => {
            let (own, places) = (stored.values.text(CURRENCY), stored.values.text(DECIMALS));
            return Err(format!("The exchange counts in {own} with {places} decimals; leave out --currency."));
        }
        (Some(stored), _) => stored,
        (None, Some((currency, decimals))) => {
            let mut settings = older().unwrap_or_default();
            settings.values.set(CURRENCY, currency);
            settings.values.set(DECIMALS, decimals.places());
            settings
        }
        (None, None) => older()?,
    };
    let unknown = "This data is from before format 13, and does not say its currency; give it with --currency.";
    (options.currency, options.currency_decimals) = Some(settings.values.currency().ok_or(unknown)?).unzip();
    settings.is_currency_fixed = true;
    recovery::put_settings(cut, &settings);
    Ok(())
}

/// Applies a restore's safeguards to the cut.
pub fn prepare(
    cut: &mut Cut<WithMeta<Cell>>,
    latest: Option<Cut<WithMeta<Cell>>>,
    hold: &Hold,
) -> Result<Prepared, String> {
    recovery::prepare(cut, latest.as_ref(), hold, SystemClock::default().now_ms(), &SPACES_NOT_RESTORED)
}

/// Writes the cluster and prints the next steps. After an error the directory is empty again.
pub async fn write(
    (layout, options): (&InitArgs, &InitOptions),
    cut: &Cut<WithMeta<Cell>>,
    volumes: &impl Volumes,
    report: &Report,
    explain: impl Fn(&BackupError) -> String,
) -> Result<(), String> {
    let made = init::make(layout, options, SystemClock::default().now_ms(), &SystemEntropy)?;
    if let Err(error) = write_nodes(layout, &made, cut, volumes, report).await {
        remove_written(layout);
        return Err(match error {
            SeedError::Backup(error) => explain(&error),
            SeedError::Disk(why) => {
                format!("{} cannot be written: {}.", layout.dir.display(), why.trim_end_matches('.'))
            }
        });
    }
    options.money()?.inspect(|(_, decimals)| decimals.show());
    let text = if layout.json {
        report.with_cluster(init::json(layout, &made)).to_string()
    } else {
        format!("{}\n{}", report.text(layout, &made), made.encryption.advice(&layout.dir)).trim_end().into()
    };
    tell(text).map_err(|sentence| format!("{sentence} Remove {} and run this again.", layout.dir.display()))
}

async fn write_nodes(
    layout: &InitArgs,
    made: &NewCluster,
    cut: &Cut<WithMeta<Cell>>,
    volumes: &impl Volumes,
    report: &Report,
) -> Result<(), SeedError> {
    fn disk(error: impl ToString) -> SeedError {
        SeedError::Disk(error.to_string())
    }
    let mut directories = Vec::new();
    for node in 1..=layout.nodes {
        let file = init::node_dir(&layout.dir, node).join("node.toml");
        let (config, _) = Config::load(&file, std::iter::empty(), &[]).map_err(disk)?;
        directories.push(seed::write_data(&config, &made.founding, &made.encryption.keys, cut, volumes).await?);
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
