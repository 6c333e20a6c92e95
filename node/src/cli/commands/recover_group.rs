//! `stakehold recover-group`: writes a new cluster's directories from the replicas that have survived.

use std::{collections::BTreeSet, io, path::PathBuf};

use clap::Args;
use stakehold_actors::{
    domain::{cell::Cell, past::format},
    shell::{Hold, kernel::machines, recovery, settings::Electorate},
};
use stakehold_raft::{
    CellId,
    host::{Remains, Survivors},
};

use super::{
    ctl::show,
    init::{ClusterKeys, InitCommand},
    replay::safeguards::ask,
    restore::{report::Report, successor},
};
use crate::{
    config::Config,
    identity::founding::FoundingRecord,
    server::{logging::print_error, seed},
};

const DIFFERENT_CURRENCIES: &str = "These nodes differ on the currency; give the right one with --currency.";

/// Write a new cluster from the surviving nodes, when a Raft group has lost its majority for good.
///
/// Stop all nodes, and copy the directory of every storage node that has data to this machine. The command compares
/// their replicas, says what may be lost, and asks before it writes. It never changes them.
///
/// The new cluster has the safeguards of `stakehold restore`: a new id, CA and operator's token, suspended markets, no
/// unmatched orders, and no payouts until `stakehold ctl cluster resume`.
#[derive(Debug, Args)]
#[command(
    after_help = "\
Example:
  stakehold recover-group cluster/n3 --dir ./recovered --nodes 3",
    mut_arg("dir", |dir| dir.help("Output directory. Must be missing or empty")),
    mut_arg("cells", |cells| cells.hide(true)),
    mut_arg("renew", |renew| renew.hide(true)),
    mut_arg("currency", |flag| flag.help("The currency, if the nodes are from before format 13 and differ on it")),
    mut_arg("no_log", |flag| flag.hide(true)),
    mut_arg("log_key", |flag| flag.help("The key of the ledger log [default: that of the first node]")),
    mut_arg("log_origin", |flag| flag.help("Sign the ledger log with a new key of this name instead"))
)]
pub(crate) struct RecoverGroupArgs {
    /// The node.toml of each surviving node, or the directory that has it.
    #[arg(required = true, value_name = "NODE")]
    survivors: Vec<PathBuf>,
    /// Do not ask.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    cluster: InitCommand,
}

pub(crate) async fn run(args: RecoverGroupArgs) -> Result<(), String> {
    let RecoverGroupArgs { survivors: paths, yes, cluster: InitCommand { args: mut layout, mut options, .. } } = args;
    let nodes = load(paths)?;
    let (config, founding) = &nodes[0];
    if options.log_key.is_none() && options.log_origin.is_none() {
        options.log_key = nodes.iter().find_map(|(config, _)| config.ledger_log.key.clone().filter(|key| key.exists()));
    }
    successor::check(&mut layout, &mut options, founding.cells)?;

    let (mut survivors, mut opened) = (Survivors::default(), Vec::new());
    for (config, founding) in &nodes {
        opened.push(seed::read_survivor(config, founding, &mut survivors).await?);
    }
    let host = &opened[0].1;
    options.inherited_keys = ClusterKeys { keys: host.keys.clone(), command: config.encryption.key_command.clone() };
    survivors.damage.iter().for_each(|damage| print_error(&format!("Warning: {damage}")));
    let make = machines(founding.cells, format::NEWEST, |id, cells| Cell::new(id, cells).for_clients());
    let (groups, cut) = survivors.replay(host, make).await.map_err(|why| refusal(&why))?;
    if groups.is_empty() {
        return Err(refusal("none of them has data"));
    }
    print_error(&table(&groups));
    let mut cut = cut.map_err(|why| refusal(&why))?;
    let doubtful = Vec::from_iter(groups.iter().filter(|group| !group.has_quorum));
    if doubtful.is_empty() {
        return Err("Every group has a majority on these nodes. Start them, and the others are rebuilt.".into());
    }
    // The meta cell has no payments, and may have been idle for long.
    let stamps = doubtful.iter().filter(|group| group.group != CellId::META).map(|group| group.stamp);
    let at = stamps.min().or(groups.iter().map(|group| group.stamp).max()).unwrap_or_default();
    let hold = Hold { cluster: founding.cluster.to_string(), at };
    let ballots = nodes.iter().map(|(config, _)| (config.node, config.ballot.clone())).collect();
    let used =
        || Electorate { ballots, ..Electorate::default() }.inherit().map_err(|_| DIFFERENT_CURRENCIES.to_owned());
    successor::keep_settings(&mut cut, None, &mut options, used)?;
    let prepared = successor::prepare(&mut cut, None, &hold).map_err(|why| refusal(&why))?;
    if nodes.iter().any(|(config, _)| config.payments.generic.url.is_some() || config.payments.stripe.url.is_some()) {
        recovery::expect_provider(&mut cut);
    }

    let lost: BTreeSet<_> = doubtful.iter().flat_map(|group| &group.lost).collect();
    print_error(&format!(
        "The cells agree on all money that moved between them. A group without a majority may still have lost what was \
         acknowledged after its last change: bets, results, withdrawals, exclusions, revoked credentials and signed \
         checkpoints. If a disk of {} can still be read, add it instead of going on.",
        list(lost)
    ));
    if options.no_log {
        print_error("Warning: these nodes have no key for the ledger log. If the cluster had one, give --log-key.");
    }
    if !yes {
        ask(io::stdin().lock()).map_err(|_| "Cancelled; nothing was written. --yes goes on without asking.")?;
    }
    let report = Report { hold, prepared, later: Vec::new(), seen_until: at };
    successor::write((&layout, &options), &cut, &survivors, &report, ToString::to_string).await
}

/// The settings and founding record of each node. They are of one cluster, and no node comes twice.
fn load(paths: Vec<PathBuf>) -> Result<Vec<(Config, FoundingRecord)>, String> {
    let mut nodes: Vec<(Config, FoundingRecord)> = Vec::new();
    for path in paths {
        let file = if path.is_dir() { path.join("node.toml") } else { path };
        let (config, _) = Config::load(&file, std::iter::empty(), &[]).map_err(|error| error.to_string())?;
        let founding = FoundingRecord::load(&config.founding, config.node).map_err(|error| error.to_string())?;
        if nodes.iter().any(|(_, other)| other.cluster != founding.cluster) {
            return Err(format!("{} belongs to another cluster than the nodes before it.", file.display()));
        }
        if nodes.iter().any(|(other, _)| other.node == config.node) {
            return Err(format!("{} is given twice; give only its latest data.", config.node));
        }
        nodes.push((config, founding));
    }
    Ok(nodes)
}

fn refusal(why: &str) -> String {
    format!(
        "These nodes do not add up to a whole exchange: {}. Nothing was written. Add any other node that has data, or \
         else use `stakehold restore`.",
        why.trim_start_matches("I3: ")
    )
}

fn list(items: impl IntoIterator<Item = impl ToString>) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(", ")
}

fn table(groups: &[Remains]) -> String {
    let mut table = show::table(&["Group", "Cells", "Replicas (term.entry)", "Lost", "Last change", "Majority"], &[]);
    for Remains { group, cells, replicas, lost, has_quorum, stamp, .. } in groups {
        let replicas = list(replicas.iter().map(|(node, term, index)| format!("{node} {term}.{index}")));
        let majority = if *has_quorum { "yes" } else { "no" }.into();
        table.add_row([group.to_string(), list(cells), replicas, list(lost), show::time(*stamp), majority]);
    }
    table.to_string()
}
