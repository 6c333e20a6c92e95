//! `stakehold bench`: measures throughput, latency and resource use per bet.

use std::{net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use clap::{Args, ValueEnum};

use super::replay::{
    FEW_CELLS, embedded_with, find_cluster, progress_bar, run_number, safeguards, until_asked_to_leave,
};
use crate::{
    cli::print,
    client::{
        Target,
        cluster::Nodes,
        target::{INFO_FILE, data_dir},
    },
    sys::files,
    tools::{
        bench::{
            exchange_api::{self, Access},
            feed,
            report::Report,
            run::{Mode, Options, Target as BenchTarget, run_with as measure},
            workload::WALLETS_SPAN,
        },
        harness::{Cluster, Node, SPARE_ADDRESS, Usage},
        replay::play_money::{PlayMoney, Withdrawal},
    },
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ModeArg {
    /// One connection per client, with one request in flight on each.
    Http,
    /// The native protocol.
    Quic,
    /// Measure how fast one market's changes reach its followers over SSE.
    Feed,
    /// As `http`, through the Betfair-compatible API, which always has TLS.
    Api,
}

/// Measure a cluster's throughput, latency and resource use per bet.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Each client sends a bet and waits for the response before sending the next. Bets use a random wallet, market and \
side, one of three runners and a price within ten ticks, so about two thirds match. A bet counts only if it is \
acknowledged in time and a later retry of its reference through another node returns the same order.

--mode feed places --rate bets a second in one market, whatever --clients, --batch, --wallets and --markets say. It \
measures from the leader's stamp on a change, taken before the commit, until a follower has read it.

--mode api needs --embedded or a `dev` cluster. It logs every wallet in, and verifies a bet by reading its order. \
To compare it with --mode http, give both the same --wallets.

At the end, also after an error or Ctrl-C, it voids its markets and withdraws its play money. The \
closed markets and empty accounts stay in the cluster; use --embedded to leave nothing.

Examples:
  stakehold bench --embedded --clients 64 --duration 20s
  stakehold bench --embedded --mode feed --followers 1000 --rate 100
  stakehold bench --target http://127.0.0.1:8081 --wallets 1000 --markets 10 --json")]
pub struct BenchArgs {
    /// Protocol that the clients use, or `feed`.
    #[arg(long, value_enum, default_value_t = ModeArg::Http)]
    pub mode: ModeArg,
    /// Bets per request, all from one wallet in one market.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=200))]
    pub batch: u32,
    /// Number of funded accounts that bet. With --mode api the default is 200 and the maximum 10000.
    #[arg(default_value_if("mode", "api", "200"))]
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..WALLETS_SPAN))]
    pub wallets: u64,
    /// Number of open markets to bet on.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub markets: u32,
    /// Number of concurrent clients, each with one request in flight.
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub clients: u32,
    /// With --mode feed: followers of the market, each on its own connection.
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    pub followers: u32,
    /// With --mode feed: changes of the market per second.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub rate: u32,
    /// Length of the measurement, such as 20s, 500ms or 2m.
    #[arg(long, value_name = "TIME", default_value = "20s", value_parser = nonzero_duration)]
    pub duration: Duration,
    /// Time to run the same load before measuring, to populate the books.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    pub warm_up: Duration,
    /// Seed of the random workload.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Start a temporary cluster of three processes, with fsync on.
    #[arg(long)]
    pub embedded: bool,
    /// Cells of the embedded cluster: a power of two. Fewer cells give larger batches; more cells use more cores and
    /// nodes.
    #[arg(long, default_value_t = FEW_CELLS)]
    pub cells: u16,
    /// URL of any node. Defaults to STAKEHOLD_URL, then to the local `dev` cluster.
    #[arg(long, value_name = "URL", conflicts_with = "embedded")]
    pub target: Option<String>,
    /// Data directory of a `dev` cluster. Defaults to STAKEHOLD_DATA, then to ./stakehold-data.
    #[arg(long, value_name = "DIR", conflicts_with = "embedded")]
    pub data: Option<PathBuf>,
    /// Print the result as one JSON object.
    #[arg(long)]
    pub json: bool,
    /// Do not ask before using the cluster that STAKEHOLD_URL names.
    #[arg(long, short)]
    pub yes: bool,
}

/// `20s`, `500ms`, `2m`, or seconds without a unit.
fn duration(text: &str) -> Result<Duration, String> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let number: u64 = digits.parse().map_err(|_| "write a time such as 20s, 500ms or 2m".to_owned())?;
    let time = match &text[digits.len()..] {
        "ms" => Duration::from_millis(number),
        "" | "s" => Duration::from_secs(number),
        "m" => Duration::from_secs(number.saturating_mul(60)),
        unit => return Err(format!("`{unit}` is no unit of time; write 20s, 500ms or 2m")),
    };
    if time > Duration::from_secs(86_400) { Err("more than a day is not a benchmark".into()) } else { Ok(time) }
}

/// Like [`duration`], but rejects zero.
fn nonzero_duration(text: &str) -> Result<Duration, String> {
    match duration(text)? {
        Duration::ZERO => Err("nothing can be measured in no time; write a time such as 20s".into()),
        time => Ok(time),
    }
}

/// Runs the benchmark and prints its report.
///
/// # Errors
/// If the run fails, is interrupted or does not pass its final checks.
pub async fn run(args: &BenchArgs) -> Result<(), String> {
    let is_api = args.mode == ModeArg::Api;
    if is_api && args.wallets > exchange_api::WALLETS_MAX {
        return Err(format!("--mode api logs every wallet in; use at most {} --wallets.", exchange_api::WALLETS_MAX));
    }
    if args.embedded {
        let work = async {
            let setting = is_api.then_some(("LISTEN_EXCHANGE_API", SPARE_ADDRESS));
            let cluster = Arc::new(embedded_with(args.cells, setting.as_slice()).await?);
            let (target, api_nodes) = (cluster.target(), cluster.nodes().iter().map(Node::spare).collect());
            bench(args, &target, &bench_target(&target, args.mode, Some(cluster))?, api_nodes).await
        };
        return conclude(args, &until_asked_to_leave(work).await?, None);
    }
    let target = find_cluster(args.target.as_deref(), args.data.as_deref()).await.map_err(|error| error.to_string())?;
    let needs_dev = "--mode api needs --embedded, or the --data of a running `dev` cluster.";
    let api_nodes = if is_api { dev_api_nodes(args, &target).ok_or(needs_dev)? } else { Vec::new() };
    let mut measured = bench_target(&target, args.mode, None)?;
    if args.target.is_none() && args.data.is_none() {
        safeguards::confirm(&target, args.yes, false)?;
    }
    let money = PlayMoney::new(measured.exchange);
    measured.exchange = money.clone();
    let report = until_asked_to_leave(bench(args, &target, &measured, api_nodes)).await;
    let withdrawal = safeguards::withdraw(&money).await;
    conclude(args, &report?, Some(&withdrawal))
}

#[derive(serde::Serialize)]
#[serde(untagged)]
enum Outcome {
    Bets(Box<Report>),
    Feed(feed::Report),
}

async fn bench(
    args: &BenchArgs,
    target: &Target,
    measured: &BenchTarget,
    api_nodes: Vec<SocketAddr>,
) -> Result<Outcome, String> {
    let BenchArgs { batch, wallets, markets, clients, followers, rate, duration, warm_up, seed, .. } = *args;
    // Account ids must stay below 2^53.
    let run = run_number() / 1000;
    let bar = progress_bar();
    let progress = |what: &str, permille: u64| {
        bar.set_message(what.to_owned());
        bar.set_position(permille);
    };
    let bets = async |mode, api| {
        let options = Options { mode, batch, wallets, markets, clients, duration, warm_up, seed, run };
        measure(measured, &options, api, &progress).await.map(|report| Outcome::Bets(Box::new(report)))
    };
    let outcome = match args.mode {
        ModeArg::Http => bets(Mode::Http, None).await,
        ModeArg::Quic => bets(Mode::Quic, None).await,
        ModeArg::Api => {
            bets(Mode::Quic, Some(Access::new(target, api_nodes).map_err(|error| error.to_string())?)).await
        }
        ModeArg::Feed => {
            let options = feed::Options { followers, rate, duration, warm_up, seed, run };
            feed::run(target, &*measured.exchange, &options, &progress).await.map(Outcome::Feed)
        }
    };
    bar.finish_and_clear();
    outcome.map_err(|error| error.to_string())
}

/// Prints the report and decides the exit status.
fn conclude(args: &BenchArgs, outcome: &Outcome, withdrawal: Option<&Withdrawal>) -> Result<(), String> {
    let (text, verdict) = match outcome {
        Outcome::Bets(report) => (report.to_string(), check_bets(report)),
        Outcome::Feed(report) => (report.to_string(), check_feed(report)),
    };
    print(if args.json { safeguards::json(outcome, withdrawal)? } else { text })?;
    verdict.and(safeguards::check_withdrawn(withdrawal))
}

fn check_feed(report: &feed::Report) -> Result<(), String> {
    match (report.changes, report.missed) {
        (0, _) => Err("The market did not change, so nothing was measured.".into()),
        (_, 1..) => Err("Followers missed deltas, which the latencies leave out; lower --rate or --followers.".into()),
        (_, 0) => Ok(()),
    }
}

fn check_bets(report: &Report) -> Result<(), String> {
    let lost = report.acknowledged - report.found - report.unasked;
    match (report.conserved, lost, report.unasked) {
        (false, ..) => Err("Money is not conserved; see the audit.".into()),
        (true, 1.., _) => Err("Some acknowledged bets were not found again; see the notes.".into()),
        (true, 0, 1..) => {
            Err("Some acknowledged bets could not be asked for again; start the other nodes and run it again.".into())
        }
        (true, 0, 0) => Ok(()),
    }
}

fn bench_target(target: &Target, mode: ModeArg, cluster: Option<Arc<Cluster>>) -> Result<BenchTarget, String> {
    let token = target.token.clone().ok_or("The operator's token is needed; set STAKEHOLD_TOKEN.")?;
    let native = target.ca_pem.is_some() && (target.quic.is_some() || !target.nodes.is_empty());
    Ok(BenchTarget {
        nodes: if mode == ModeArg::Http { plain_addresses(target)? } else { Vec::new() },
        token,
        exchange: Nodes::new(target, native).map_err(|error| error.to_string())?,
        usage: Box::new(move || {
            let usages: Option<Vec<Usage>> = cluster.as_ref()?.nodes().iter().map(Node::usage).collect();
            usages
        }),
    })
}

/// The addresses of the Betfair-compatible API, if the target is a `dev` cluster.
fn dev_api_nodes(args: &BenchArgs, target: &Target) -> Option<Vec<SocketAddr>> {
    let file = args.data.clone().unwrap_or_else(data_dir).join(INFO_FILE);
    let info: serde_json::Value = serde_json::from_slice(&files::read(&file).ok()??).ok()?;
    let api = &info["exchange_api"];
    let nodes = api["nodes"].as_array().filter(|nodes| !nodes.is_empty() && info["http"] == target.http)?;
    nodes.iter().map(|node| format!("{}:{}", api["host"].as_str()?, node["port"]).parse().ok()).collect()
}

/// The `host:port` of each node, for `--mode http`.
fn plain_addresses(target: &Target) -> Result<Vec<String>, String> {
    let urls: Vec<&str> = if target.nodes.is_empty() {
        vec![target.http.as_str()]
    } else {
        target.nodes.iter().map(|node| node.http.as_str()).collect()
    };
    let plain = |url: &&str| match url.strip_prefix("http://") {
        Some(address) => Ok(address.trim_end_matches('/').to_owned()),
        None => Err(format!("{url} has TLS, which the bench's HTTP path does not speak; use --mode quic.")),
    };
    urls.iter().map(plain).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_invalid_cell_count_is_refused_before_start_up() {
        let says = "--cells: 3 cells: choose a power of two between 1 and 1024.";
        assert_eq!(embedded_with(3, &[]).await.unwrap_err(), says);
    }

    #[tokio::test]
    async fn only_http_mode_rejects_a_tls_target() {
        let (http, token) = ("https://127.0.0.1:1".to_owned(), Some("sh_op_x".to_owned()));
        let ca = crate::identity::pki::Authority::create(crate::identity::ClusterId(1), 1_790_000_000_000).unwrap();
        let quic = Some("127.0.0.1:2".to_owned());
        let target = Target { http, token, quic, ca_pem: Some(ca.cert_pem), ..Target::default() };
        assert!(bench_target(&target, ModeArg::Quic, None).is_ok());
        assert!(bench_target(&target, ModeArg::Http, None).unwrap_err().contains("use --mode quic"));
    }

    #[test]
    fn times_have_units() {
        for (text, millis) in [("20s", 20_000), ("500ms", 500), ("2m", 120_000), ("7", 7_000)] {
            assert_eq!(duration(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        assert!(duration("0s").is_ok() && nonzero_duration("0s").is_err() && nonzero_duration("0").is_err());
        assert_eq!(nonzero_duration("1s"), Ok(Duration::from_secs(1)));
        for text in ["", "s", "1h", "-1s", "1.5s", "1 s", "99999999m"] {
            assert!(duration(text).is_err(), "{text}");
        }
    }
}
