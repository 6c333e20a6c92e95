//! What bets cost the nodes of an embedded cluster, as Linux counts it.

use std::{fmt, fs};

use serde::Serialize;

use crate::tools::harness::Usage;

/// The kernel's counters at one moment.
pub(super) struct Meters {
    cpu_us: u64,
    /// By node.
    working_ns: Vec<u64>,
    disk_bytes: u64,
    loopback_bytes: u64,
}

#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Cost {
    /// Over all nodes.
    per_million_bets: PerMillion,
    /// The CPU time of each node's working thread, over the bets of the whole cluster.
    working_us_per_bet: Vec<f64>,
    /// The rate at which the busiest working thread would fill a core of its own. It is not a measurement.
    projected_bets_per_second: f64,
}

#[derive(Debug, PartialEq, Serialize)]
struct PerMillion {
    core_seconds: f64,
    disk_bytes: u64,
    network_bytes: u64,
}

impl Meters {
    /// `None` without processes, or on another system.
    pub fn read(pids: &[u32]) -> Option<Self> {
        let of = |pid: &u32, file: &str| fs::read_to_string(format!("/proc/{pid}/{file}")).ok();
        let written = |pid| number_after(&of(pid, "io")?, "write_bytes:");
        Some(Self {
            cpu_us: pids.iter().map(|pid| Some(Usage::of(*pid)?.cpu_us)).sum::<Option<_>>()?,
            // The process's own file is that of its first thread, which is the working thread.
            working_ns: pids.iter().map(|pid| number_after(&of(pid, "schedstat")?, "")).collect::<Option<_>>()?,
            disk_bytes: pids.iter().map(written).sum::<Option<_>>()?,
            loopback_bytes: number_after(&of(pids.first()?, "net/dev")?, "lo:")?,
        })
    }
}

/// The first number on the line that begins with `name`.
fn number_after(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.trim_start().strip_prefix(name))?.split_whitespace().next()?.parse().ok()
}

impl Cost {
    pub fn between(before: Option<Meters>, after: Option<Meters>, bets: u64) -> Option<Self> {
        let (before, after) = before.zip(after).filter(|_| bets > 0)?;
        let per_bet = |then: u64, now: u64| now.saturating_sub(then) as f64 / bets as f64;
        let working = before.working_ns.iter().zip(&after.working_ns).map(|(then, now)| per_bet(*then, *now) / 1e3);
        Some(Self {
            per_million_bets: PerMillion {
                core_seconds: per_bet(before.cpu_us, after.cpu_us),
                disk_bytes: (per_bet(before.disk_bytes, after.disk_bytes) * 1e6) as u64,
                network_bytes: (per_bet(before.loopback_bytes, after.loopback_bytes) * 1e6) as u64,
            },
            projected_bets_per_second: 1e6 / working.clone().fold(0.0, f64::max),
            working_us_per_bet: working.collect(),
        })
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PerMillion { core_seconds, disk_bytes, network_bytes } = self.per_million_bets;
        let (disk, network) = (disk_bytes / 1_000_000, network_bytes / 1_000_000);
        writeln!(
            f,
            "a million bets take {core_seconds:.0} core-seconds, {disk} MB of disk writes, {network} MB of network"
        )?;
        let working: Vec<String> = (1..).zip(&self.working_us_per_bet).map(|(n, us)| format!("n{n} {us:.1}")).collect();
        writeln!(f, "working threads, in us a bet: {}", working.join(", "))?;
        write!(f, "projection, not measured: {:.0} bets/s with a core for each", self.projected_bets_per_second)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_busiest_working_thread_limits_the_projection() {
        let meters = |cpu_us, working_ns: [u64; 2], disk_bytes, loopback_bytes| {
            Some(Meters { cpu_us, working_ns: working_ns.into(), disk_bytes, loopback_bytes })
        };
        let after = meters(60_100, [10_000_005, 25_000_007], 2_000_000, 3_000_001);
        let expected = Cost {
            per_million_bets: PerMillion {
                core_seconds: 60.0,
                disk_bytes: 2_000_000_000,
                network_bytes: 3_000_000_000,
            },
            working_us_per_bet: vec![10.0, 25.0],
            projected_bets_per_second: 40_000.0,
        };
        assert_eq!(Cost::between(meters(100, [5, 7], 0, 1), after, 1_000), Some(expected));
    }

    #[test]
    fn a_counter_is_found_by_the_start_of_its_line() {
        assert_eq!(number_after("cancelled_write_bytes: 1\nwrite_bytes: 4096\n", "write_bytes:"), Some(4_096));
        assert_eq!(number_after("  eth0: 5 1\n    lo:123456789 7 0\n", "lo:"), Some(123_456_789));
    }
}
