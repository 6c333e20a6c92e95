//! `stakehold watch eval`: measures the detectors on recordings with injected schemes.

use std::path::PathBuf;

use clap::{Args, value_parser};

use super::SettingsArg;
use crate::{
    cli::{self, commands::ctl::show},
    tools::watch::eval::{self, Plan, Report, STRENGTHS},
};

/// Deal recorded markets to made-up accounts, inject made-up fraud, and count what the detectors find.
#[derive(Debug, Args)]
#[command(after_help = "\
No cluster is needed. The figures describe these synthetic schemes, not real fraud.

Example:
  stakehold watch eval match.bz2 races/ --seed 7 --json")]
pub struct EvalArgs {
    /// Recordings as for `replay`: files, archives or directories.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Seed of the dealing and of the schemes.
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Each round deals the recordings once without schemes, and once with them.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// Number of honest accounts.
    #[arg(long, value_name = "N", default_value_t = 2_000, value_parser = value_parser!(u32).range(2..=1_000_000))]
    accounts: u32,
    #[command(flatten)]
    settings: SettingsArg,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

pub fn run(args: &EvalArgs) -> Result<(), String> {
    let plan = Plan { seed: args.seed, rounds: args.rounds, accounts: args.accounts };
    let report = eval::evaluate(&args.files, &args.settings.load()?, plan)?;
    cli::print(if args.json { serde_json::to_string(&report).expect("plain data") } else { text(&report) })
}

fn text(report: &Report) -> String {
    let Report { markets, trades, rounds, seed, .. } = report;
    let strengths = STRENGTHS.map(|strength| format!("Found at {strength}×"));
    let header: Vec<&str> =
        ["Rule"].into_iter().chain(strengths.iter().map(|s| &**s)).chain(["False alarms"]).collect();
    let mut table = show::table(&header, &header[1..]);
    let rules = report.false_alarms.iter().map(|(rule, count)| (rule, count.to_string()));
    for (rule, false_alarms) in rules.chain([(&"rings", "counted above".into())]) {
        let found = STRENGTHS.map(|strength| match report.by_strength.get(rule).and_then(|all| all.get(&strength)) {
            Some(counts) => format!("{} of {}", counts.found, counts.injected),
            None => "no room".into(),
        });
        table.add_row([rule.to_string()].into_iter().chain(found).chain([false_alarms]));
    }
    let precision = report.precision.map_or("no alerts".into(), |precision| format!("{precision:.2}"));
    let facts = show::facts(&[
        ("Markets", markets.to_string()),
        ("Trades", trades.to_string()),
        ("Rounds", format!("{rounds}, with seed {seed}")),
        ("Honest accounts", format!("{}, summed over all deals", report.accounts)),
        ("Precision", format!("{precision}, with {:.1} % of accounts in a scheme", report.injected_share * 100.0)),
        ("False alarms", format!("{:.2} per 1,000 accounts", report.false_alarms_per_1000)),
        ("False holds", format!("{:.2} per 1,000 accounts", report.false_holds_per_1000)),
    ]);
    format!("{table}\n{facts}\nAccounts and schemes are synthetic. The traffic rule is not evaluated.")
}
