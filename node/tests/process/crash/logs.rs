//! Reads the nodes' logs to find kills during a funding: after the wallet's cell committed the debit, and before any
//! replica decided the bet.

use std::{collections::BTreeMap, fs};

use serde_json::Value;
use stakehold_actors::domain::types::MarketId;
use stakehold_tools::tools::harness::Cluster;

use super::chaos::Kill;

/// The timeline of one funded bet.
#[derive(Default)]
struct Funding {
    /// Microseconds since the epoch: the first `fund committed`, the first `decided`.
    committed: Option<u64>,
    decided: Option<u64>,
    wallet_cell: Option<u16>,
    market_cell: Option<u16>,
}

/// Counts the kills that hit the leader of a bet's wallet cell or market cell during its funding.
pub fn kills_during_funding(cluster: &Cluster, kills: &[Kill]) -> usize {
    let mut bets: BTreeMap<(u64, u64, String, u64), Funding> = BTreeMap::new();
    for node in cluster.nodes() {
        for line in fs::read_to_string(node.log()).unwrap_or_default().lines() {
            // A killed node's last line may be truncated.
            if let Ok(line) = serde_json::from_str(line) {
                note(&line, &mut bets);
            }
        }
    }
    let between = |kill: &Kill, bet: &Funding| {
        let led = |cell: Option<u16>| cell.is_some_and(|cell| kill.led.contains(&cell));
        bet.committed.is_some_and(|at| at <= kill.lived_us)
            && bet.decided.is_some_and(|at| at >= kill.gone_us)
            && (led(bet.wallet_cell) || led(bet.market_cell))
    };
    kills.iter().filter(|kill| bets.values().any(|bet| between(kill, bet))).count()
}

fn note(line: &Value, bets: &mut BTreeMap<(u64, u64, String, u64), Funding>) {
    let fields = line.get("fields").unwrap_or(line);
    let text = |name: &str| fields.get(name).and_then(Value::as_str);
    let number = |name: &str| {
        let value = fields.get(name)?;
        value.as_u64().or_else(|| value.as_str()?.parse().ok())
    };
    let message = text("message").unwrap_or_default();
    if message != "fund committed" && message != "decided" {
        return;
    }
    let at = line.get("timestamp").and_then(Value::as_str).and_then(micros);
    let key = (number("account"), number("market"), text("reference"), number("index"));
    let ((Some(account), Some(market), Some(reference), Some(index)), Some(at)) = (key, at) else {
        panic!("a log line without its fields: {line}")
    };
    let bet = bets.entry((account, market, reference.to_owned(), index)).or_default();
    let first = |known: Option<u64>| Some(known.map_or(at, |known| known.min(at)));
    if message == "decided" {
        bet.decided = first(bet.decided);
    } else {
        bet.committed = first(bet.committed);
        bet.wallet_cell = text("cell").and_then(|cell| cell.strip_prefix('c')?.parse().ok());
        bet.market_cell = MarketId(market).cell();
    }
}

/// Parses an RFC 3339 timestamp into microseconds since the Unix epoch.
fn micros(text: &str) -> Option<u64> {
    text.parse::<jiff::Timestamp>().ok()?.as_microsecond().try_into().ok()
}

#[test]
fn times_in_logs_are_read() {
    assert_eq!(micros("1970-01-01T00:00:00.000000Z"), Some(0));
    assert_eq!(micros("2000-03-01T00:00:01.5Z"), Some(951_868_801_500_000));
    assert_eq!(micros("2026-11-24T06:36:38.123456Z"), Some(1_795_502_198_123_456));
    assert_eq!(micros("yesterday"), None);
}
