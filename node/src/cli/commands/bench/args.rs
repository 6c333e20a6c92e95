//! The flags of `bench`.

use std::{path::PathBuf, time::Duration};

use clap::{Args, ValueEnum};

use crate::tools::bench::workload::WALLETS_SPAN;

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
    /// Go from a tenth of the maximum rate to twice it, and back.
    Surge,
    /// Settle one large market while the others trade.
    Settle,
    /// Kill a leader under load. Needs --embedded.
    Failover,
    /// Measure the nodes' memory after rounds of betting and settling. Needs --embedded.
    Memory,
    /// Measure how much one account slows the others with each operation. Needs --embedded.
    Neighbour,
    /// Makers, takers, readers and followers, mostly on five hot markets. With --embedded it uses TLS.
    Mix,
}

/// Measure a cluster's throughput, latency and resource use per bet.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Each client sends a bet and waits for the response before sending the next. With --rate, bets are sent on a \
schedule instead, and latency runs from the intended time. Bets use a random wallet, market and side, \
one of three runners and a price within ten ticks, so about two thirds match. A bet counts only if it is \
acknowledged in time and a later retry of its reference through another node returns the same order.

--mode feed places --rate bets a second in one market. It measures from the leader's stamp on a change, \
taken before the commit, until a follower has read it.

--mode api needs --embedded or a `dev` cluster. It logs every wallet in, and verifies a bet by reading its order. \
To compare it with --mode http, give both the same --wallets.

At the end, also after an error or Ctrl-C, it voids its markets, withdraws its play money and revokes its \
tokens. The closed markets and empty accounts stay in the cluster; use --embedded to leave nothing.

Examples:
  stakehold bench --embedded --clients 64 --duration 20s
  stakehold bench --embedded --rate 1000,2000,4000 --plot latency.svg
  stakehold bench --embedded --mode surge
  stakehold bench --embedded --mode mix --nodes 5
  stakehold bench --embedded --mode feed --followers 1000 --rate 100
  stakehold bench --target http://127.0.0.1:8081 --wallets 1000 --markets 10 --json")]
pub struct BenchArgs {
    /// Protocol that the clients use, or another measurement.
    #[arg(long, value_enum, ignore_case = true, default_value_t = ModeArg::Http)]
    pub mode: ModeArg,
    /// Bets per request, all from one wallet in one market.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=200))]
    pub batch: u32,
    /// Number of funded accounts that bet. With --mode api the default is 200 and the maximum 10000; with --mode
    /// memory the default is 100, and with --mode neighbour or mix 10000.
    #[arg(default_value_if("mode", "api", "200"), default_value_if("mode", "memory", "100"))]
    #[arg(default_value_if("mode", "neighbour", "10000"), default_value_if("mode", "mix", "10000"))]
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..WALLETS_SPAN))]
    pub wallets: u64,
    /// Number of open markets to bet on. With --mode memory: markets per round, by default 10.
    #[arg(default_value_if("mode", "memory", "10"))]
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub markets: u32,
    /// Number of concurrent clients, each with one request in flight. With --mode surge they find the maximum rate,
    /// and the default is 512.
    #[arg(default_value_if("mode", "surge", "512"))]
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub clients: u32,
    /// Length of the measurement, such as 20s, 500ms or 2m. With --mode neighbour: of each operation, by default 2s.
    #[arg(default_value_if("mode", "neighbour", "2s"))]
    #[arg(long, value_name = "TIME", default_value = "20s", value_parser = nonzero_duration)]
    pub duration: Duration,
    /// Time to run the same load before measuring, to populate the books.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    pub warm_up: Duration,
    /// Seed of the random workload.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Start a temporary cluster of local processes, with fsync on.
    #[arg(long)]
    pub embedded: bool,
    /// Cells of the embedded cluster: a power of two. The default is that of `init`: 16 for three nodes.
    #[arg(long, default_value_t = 16, hide_default_value = true)]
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
}

// Further flags: `BenchArgs` is public and cannot gain fields. Clap would show a doc comment as the command's.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct BenchOptions {
    /// Nodes of the embedded cluster, from 3 to 32. [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(3..=32))]
    pub nodes: Option<u16>,
    /// Raft groups of the embedded cluster. The default is that of `init`: one per node.
    #[arg(long, value_name = "N")]
    pub groups: Option<u16>,
    /// Bets per second, in an open loop. Up to 32 rates are measured in turn. The default is a closed loop; with --mode
    /// settle, failover or neighbour it is 1000, and with --mode feed 100.
    #[arg(long, value_name = "N,...", value_delimiter = ',')]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub rate: Vec<u32>,
    /// Calls in flight in an open loop; further ones are counted as unsent. The default is 65536 over QUIC, and
    /// otherwise 4096 or what `ulimit -n` allows.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=131_072))]
    pub in_flight: Option<u32>,
    /// Write latency against throughput to an SVG file. Needs two or more rates.
    #[arg(long, value_name = "FILE")]
    pub plot: Option<PathBuf>,
    /// Send each bet to the node that leads its market.
    #[arg(long)]
    pub to_leader: bool,
    /// Whose tokens the bets carry. The default is `account` where that is possible.
    #[arg(long, value_enum, ignore_case = true)]
    pub tokens: Option<TokensArg>,
    /// Protocol of --mode surge (by default quic) and --mode settle (by default http).
    #[arg(long, value_enum, ignore_case = true)]
    pub protocol: Option<Protocol>,
    /// With --mode surge: the cluster's maximum in bets per second, instead of measuring it.
    #[arg(long, value_name = "N", conflicts_with = "clients")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub max_rate: Option<u32>,
    /// Bets in each market that is settled. The default is 1000000 with --mode settle and 10000 with --mode memory.
    /// With --mode neighbour: bets in the largest market, by default 100000.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    pub bets: Option<u64>,
    /// With --mode memory: rounds of betting and settling. The default is 10.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100))]
    pub rounds: Option<u32>,
    /// With --mode feed or mix: followers, each on its own connection. The default is 1000, and with mix 100.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=20_000))]
    pub followers: Option<u32>,
    /// With --mode neighbour: only these operations, by their `operationId` in /openapi.json.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub operations: Vec<String>,
    /// Use the cluster without asking, even if it has staff, registration or a payment provider.
    #[arg(long, short)]
    pub yes: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum TokensArg {
    /// Each wallet's own. Only over HTTP, and without --embedded for at most 10000 wallets.
    Account,
    /// The operator's, which has no rate limit.
    Operator,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Protocol {
    Http,
    Quic,
    #[value(skip)]
    Api,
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

#[cfg(test)]
mod tests {
    use super::*;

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
