//! `stakehold bench`: measures throughput, latency and resource use per bet.
//!
//! - `args`: the flags. `command` applies their defaults and checks that they fit together.
//! - `site`: starts or finds the cluster.
//! - `measure`: sets it up and runs the mode.
//! - `output`: presents the result.

mod args;
mod command;
mod measure;
mod output;
mod site;

pub use self::args::{BenchArgs, ModeArg};
pub(crate) use self::command::BenchCommand;
use self::{args::BenchOptions, measure::measure, output::Output, site::Site};
use super::replay::{safeguards, until_asked_to_leave};
use crate::{
    cli::print,
    client::HttpClient,
    tools::{
        bench::tokens::Tokens,
        replay::play_money::{PlayMoney, Withdrawal},
    },
};

/// Runs the benchmark and prints its report.
///
/// # Errors
/// If the run fails, is interrupted or does not pass its final checks.
pub async fn run(args: &BenchArgs) -> Result<(), String> {
    run_command(&BenchCommand::new(args.clone(), BenchOptions::default(), |_| false)?).await
}

pub(crate) async fn run_command(command: &BenchCommand) -> Result<(), String> {
    let BenchCommand { args, options } = command;
    if args.embedded {
        let work = async {
            let site = Site::embedded(command).await?;
            let output = measure(command, &site).await;
            site.end().await;
            output
        };
        return conclude(command, &until_asked_to_leave(work).await?, None);
    }
    let mut site = Site::running(command).await?;
    if args.target.is_none() && args.data.is_none() {
        safeguards::confirm(&site.target, options.yes, false)?;
    }
    let client = HttpClient::new(&site.target).map_err(|error| error.to_string())?;
    safeguards::refuse_production(&client, options.yes).await.map_err(|error| error.to_string())?;
    let money = PlayMoney::new(site.measured.exchange);
    site.measured.exchange = money.clone();
    let output = until_asked_to_leave(measure(command, &site)).await;
    let withdrawal = safeguards::withdraw(&money).await;
    let revoked = revoke(&site.tokens).await;
    conclude(command, &output?, Some(&withdrawal)).and(revoked)
}

async fn revoke(tokens: &Tokens) -> Result<(), String> {
    if tokens.count() == 0 {
        return Ok(());
    }
    safeguards::say(format_args!("Revoking the tokens of {} accounts.", tokens.count()));
    tokens.revoke().await.map_err(|error| {
        safeguards::say(format_args!("The revocation is incomplete: {error}"));
        "Tokens of the accounts named above are left; revoke them with `stakehold ctl`.".into()
    })
}

/// Prints the report and decides the exit status. A run that fails its checks is not plotted.
fn conclude(command: &BenchCommand, output: &Output, withdrawal: Option<&Withdrawal>) -> Result<(), String> {
    print(if command.args.json { safeguards::json(output, withdrawal)? } else { output.to_string() })?;
    output.verdict()?;
    output.plot(command.options.plot.as_deref())?;
    safeguards::check_withdrawn(withdrawal)
}
