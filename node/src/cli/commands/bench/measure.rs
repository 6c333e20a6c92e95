//! Sets the cluster up for a `bench` command and runs its mode.

use std::time::Duration;

use tokio::time::timeout;

use super::{
    BenchArgs, BenchCommand, ModeArg,
    args::Protocol,
    output::{Conditions, Outcome, Output},
    site::{Site, has_quic},
};
use crate::{
    cli::commands::replay::{progress_bar, run_number},
    client::{ClientError, HttpClient, Leaders},
    sys::descriptors,
    tools::bench::{
        exchange_api::Access,
        feed,
        load::{Load, OpenLoop, Pace},
        modes::{Bench, failover, memory, mix, neighbour, settle, surge, throughput},
        run::Progress,
        setup::set_up_with_progress,
        transport::{Transport, Wire},
    },
};

const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn measure(command: &BenchCommand, site: &Site) -> Result<Output, String> {
    let in_flight = in_flight(command, site.target.nodes.len().max(1))?;
    let conditions = conditions(command, site).await;
    let bar = progress_bar();
    let progress = |what: &str, permille: u64| {
        bar.set_message(what.to_owned());
        bar.set_position(permille);
    };
    // Account ids must stay below 2^53.
    let number = run_number() / 1000;
    let outcome = Run { command, site, number, in_flight, groups: conditions.groups, progress: &progress }.mode().await;
    bar.finish_and_clear();
    Ok(Output { outcome: outcome.map_err(|error| error.to_string())?, conditions })
}

/// The limit of an open loop. Over TCP each call takes a socket, and each node may in turn have all of the calls.
fn in_flight(command: &BenchCommand, nodes: usize) -> Result<u32, String> {
    let wanted = command.options.in_flight;
    let allowed = (descriptors::for_clients(wanted.unwrap_or(4_096) as usize * nodes) / nodes) as u32;
    match (command.protocol(), wanted) {
        (Protocol::Quic, _) => Ok(wanted.unwrap_or(65_536)),
        (_, Some(wanted)) if wanted > allowed => {
            Err(format!("This process may open sockets for {allowed} calls; raise `ulimit -n` or lower --in-flight."))
        }
        (Protocol::Http | Protocol::Api, _) => Ok(allowed),
    }
}

async fn conditions(command: &BenchCommand, site: &Site) -> Conditions {
    let (protocol, tokens) = match command.protocol() {
        _ if command.args.mode == ModeArg::Mix => {
            (if site.target.http.starts_with("https:") { "https" } else { "http" }, "account")
        }
        Protocol::Http if command.uses_account_tokens() => ("http", "account"),
        Protocol::Quic if has_quic(&site.target) => ("quic", "operator"),
        Protocol::Http | Protocol::Quic => ("http", "operator"),
        Protocol::Api => ("api", "session"),
    };
    let groups = async { HttpClient::new(&site.target).ok()?.cluster_status().await.ok()?.groups };
    let groups = timeout(STATUS_TIMEOUT, groups).await.ok().flatten();
    Conditions { protocol, tokens, to_leader: command.options.to_leader, groups }
}

struct Run<'a> {
    command: &'a BenchCommand,
    site: &'a Site,
    /// Namespace of the accounts, events and references that this run creates.
    number: u64,
    in_flight: u32,
    groups: Option<u16>,
    progress: &'a Progress<'a>,
}

impl Run<'_> {
    async fn mode(&self) -> Result<Outcome, ClientError> {
        let Self { command, site, in_flight, .. } = *self;
        let BenchArgs { markets, clients, duration, warm_up, seed, .. } = command.args;
        let open = OpenLoop { rate: command.rate(), in_flight };
        Ok(match command.args.mode {
            ModeArg::Http | ModeArg::Quic | ModeArg::Api => self.throughput(&self.set_up(markets).await?).await?,
            ModeArg::Feed => {
                let followers = command.options.followers.unwrap_or(1_000);
                let options = feed::Options { followers, rate: open.rate, duration, warm_up, seed, run: self.number };
                Outcome::Feed(feed::run(&site.target, &*site.measured.exchange, &options, self.progress).await?)
            }
            ModeArg::Surge => {
                let options = surge::Options { max_rate: command.options.max_rate, clients, in_flight };
                Outcome::Surge(surge::run(&self.set_up(markets).await?, &site.tokens, options).await?.into())
            }
            ModeArg::Settle => {
                Outcome::Settle(settle::run(&self.set_up(markets).await?, open, command.bets()).await?.into())
            }
            ModeArg::Failover => {
                let bench = self.set_up(markets).await?;
                Outcome::Failover(failover::run(&bench, open, |node| site.kill(node)).await?.into())
            }
            ModeArg::Neighbour => {
                let options =
                    neighbour::Options { open, bets: command.bets(), operations: &command.options.operations };
                Outcome::Neighbour(neighbour::run(&self.set_up(markets).await?, &site.target, options).await?.into())
            }
            ModeArg::Mix => {
                let options = mix::Options { clients, followers: command.options.followers.unwrap_or(100) };
                Outcome::Mix(mix::run(&self.set_up(markets).await?, &site.tokens, options).await?.into())
            }
            ModeArg::Memory => {
                let nodes = HttpClient::for_each_node(std::slice::from_ref(&site.target))?;
                let options = memory::Options { rounds: command.rounds(), markets, bets: command.bets() };
                Outcome::Memory(memory::run(&self.set_up(0).await?, &nodes, options).await?)
            }
        })
    }

    async fn throughput(&self, bench: &Bench<'_>) -> Result<Outcome, ClientError> {
        let mut runs = Vec::new();
        for &rate in &self.command.options.rate {
            runs.push(throughput::run(bench, Pace::Open(OpenLoop { rate, in_flight: self.in_flight })).await?);
        }
        if runs.is_empty() {
            runs.push(throughput::run(bench, Pace::Closed { clients: self.command.args.clients }).await?);
        }
        Ok(if runs.len() == 1 { Outcome::Bets(runs.remove(0).into()) } else { Outcome::Rates { runs } })
    }

    async fn set_up(&self, markets: u32) -> Result<Bench<'_>, ClientError> {
        let Self { command, site, groups, progress, .. } = *self;
        let BenchArgs { batch, wallets, clients, duration, warm_up, seed, .. } = command.args;
        let (target, to_leader) = (&site.measured, command.options.to_leader);
        let workload = set_up_with_progress(&*target.exchange, self.number, seed, wallets, markets, progress).await?;
        let wire = match command.protocol() {
            Protocol::Http if command.uses_account_tokens() => {
                Wire::http(target, site.tokens.issue(&workload, wallets, progress).await?)
            }
            Protocol::Http => Wire::http(target, Vec::new()),
            Protocol::Quic if command.is_open_loop() => Wire::quic(&site.target, self.in_flight, to_leader)?,
            Protocol::Quic if to_leader => Wire::quic(&site.target, clients, true)?,
            Protocol::Quic => Wire::shared(target),
            Protocol::Api => {
                let access = Access::new(&site.target, site.api_nodes.clone())?;
                Wire::api(target, access.log_in_all(&workload, progress).await?)
            }
        };
        let leaders = to_leader.then(|| Leaders::watch(&site.target)).transpose()?;
        if let Some(leaders) = &leaders {
            leaders.refresh().await;
        }
        let load = Load::new(Transport::new(wire, leaders, workload), batch);
        Ok(Bench { target, groups, pids: site.pids(), load, duration, warm_up, progress })
    }
}
