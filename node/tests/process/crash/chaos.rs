//! Injects the faults: repeatedly kills the busiest cell's leader, then freezes one node, then kills two at once.
//! Measures how long failover and rejoining take.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, SystemTime},
};

use stakehold_actors::{
    api::{ClusterStatus, Request, Response},
    domain::types::Refusal,
};
use stakehold_tools::tools::harness::Cluster;
use tokio::time::{Instant, sleep};

use super::{
    endpoints::{LIVENESS, RETRY, Reply},
    logs,
    rng::Rng,
    workload::{PROBES, Workload},
};

/// Longer than the node's own deadline, so that the client receives the node's error.
const LONG_TIMEOUT: Duration = Duration::from_secs(15);

/// A run with this many kills must interrupt at least [`FUNDINGS_MIN`] fundings.
pub const KILLS_FOR_FUNDINGS: u32 = 20;
pub const FUNDINGS_MIN: usize = 3;

/// One kill of a node.
#[derive(Clone, Debug)]
pub struct Kill {
    pub node: u16,
    /// The node died between these two times, in microseconds since the Unix epoch.
    pub lived_us: u64,
    pub gone_us: u64,
    /// The cells that it led.
    pub led: BTreeSet<u16>,
}

#[derive(Default)]
pub struct Report {
    pub kills: Vec<Kill>,
    take_over: Vec<Duration>,
    rejoin: Vec<Duration>,
    notes: Vec<String>,
}

impl Report {
    pub fn print(&self) {
        let line = |name: &str, times: &[Duration], wanted: &str| {
            let mut sorted: Vec<u128> = times.iter().map(Duration::as_millis).collect();
            sorted.sort_unstable();
            let median = sorted.get(sorted.len() / 2).copied().unwrap_or_default();
            let each: Vec<u128> = times.iter().map(Duration::as_millis).collect();
            println!(
                "{name}: median {median} ms (wanted: {wanted}), most {} ms, each {each:?}",
                sorted.last().unwrap_or(&0)
            );
        };
        line("kill of a leader to the first acknowledged bet in its cell", &self.take_over, "under 1500 ms");
        line("restart of a node to its place in every quorum", &self.rejoin, "under 3000 ms");
        let killed: Vec<u16> = self.kills.iter().map(|kill| kill.node).collect();
        println!("killed in turn: {killed:?}");
        self.notes.iter().for_each(|note| println!("{note}"));
    }
}

struct Chaos<'a> {
    cluster: &'a mut Cluster,
    workload: &'a Arc<Workload>,
    rng: &'a mut Rng,
    report: Report,
}

/// Spreads `kills` kills across `over`, or longer if recovery is slow. Then freezes one node and kills two.
pub async fn run(cluster: &mut Cluster, workload: &Arc<Workload>, rng: &mut Rng, kills: u32, over: Duration) -> Report {
    let begun = Instant::now();
    let mut chaos = Chaos { cluster, workload, rng, report: Report::default() };
    for n in 0..kills {
        // Jitter keeps the kill independent of the workload.
        let due = over * n / kills;
        let least = due.saturating_sub(begun.elapsed()).max(Duration::from_millis(100));
        sleep(least + Duration::from_micros(chaos.rng.below(800_000))).await;
        if !workload.oracle.violations().is_empty() {
            return chaos.report;
        }
        chaos.kill_leader().await;
        if n % 5 == 4 {
            chaos.audit().await;
        }
    }
    // The faster the machine, the shorter a funding, and the more kills it takes to interrupt one.
    while (KILLS_FOR_FUNDINGS..3 * kills).contains(&(chaos.report.kills.len() as u32))
        && logs::kills_during_funding(chaos.cluster, &chaos.report.kills) < FUNDINGS_MIN
        && workload.oracle.violations().is_empty()
    {
        for _ in 0..4 {
            sleep(Duration::from_micros(100_000 + chaos.rng.below(800_000))).await;
            chaos.kill_leader().await;
        }
    }
    chaos.freeze().await;
    chaos.audit().await;
    chaos.kill_two().await;
    chaos.report
}

impl Chaos<'_> {
    /// Returns the cell with the most acknowledged bets since the last call, its leader's 0-based index, and the
    /// leaders of all cells.
    async fn busiest(&mut self) -> Option<(u16, usize, BTreeMap<u16, u16>)> {
        let Workload { endpoints, oracle, .. } = self.workload.as_ref();
        let led = |status| {
            let leaders = leaders(&status);
            let mut ledger = oracle.ledger();
            let cell = ledger.traffic.iter().max_by_key(|(_, bets)| **bets).map(|(cell, _)| *cell).unwrap_or_default();
            let leader = *leaders.get(&cell)?;
            ledger.traffic.clear();
            Some((cell, usize::from(leader) - 1, leaders))
        };
        let busiest = endpoints.watch(self.rng, |_| true, led).await;
        if busiest.is_none() {
            oracle.wrong(format!("the busiest cell had no leader for {LIVENESS:?}"));
        }
        busiest
    }

    fn kill(&mut self, node: usize, leaders: &BTreeMap<u16, u16>) -> Instant {
        let number = node as u16 + 1;
        let lived_us = micros();
        self.cluster.kill(node);
        let gone_us = micros();
        let led = leaders.iter().filter(|(_, leader)| **leader == number).map(|(cell, _)| *cell).collect();
        self.report.kills.push(Kill { node: number, lived_us, gone_us, led });
        Instant::now()
    }

    fn launch(&mut self, node: usize) -> Instant {
        if let Err(error) = self.cluster.launch(node) {
            self.workload.oracle.wrong(error.to_string());
        }
        Instant::now()
    }

    async fn kill_leader(&mut self) {
        let Some((cell, victim, leaders)) = self.busiest().await else { return };
        let killed = self.kill(victim, &leaders);
        let probe = tokio::spawn(first_bet(self.workload.clone(), cell, None, self.rng.fork()));
        sleep(Duration::from_micros(self.rng.below(1_500_000))).await;
        let launched = self.launch(victim);
        self.took_over(killed, cell, probe).await;
        self.rejoined(launched, &[victim]).await;
    }

    async fn took_over(&mut self, since: Instant, cell: u16, probe: tokio::task::JoinHandle<Option<Instant>>) {
        match probe.await.expect("a probe does not panic") {
            Some(at) => self.report.take_over.push(at - since),
            None => {
                self.workload.oracle.wrong(format!("c{cell} took no bet for {LIVENESS:?} after its leader was gone"))
            }
        }
    }

    async fn rejoined(&mut self, since: Instant, nodes: &[usize]) {
        match back_in_every_quorum(self.workload, self.rng, nodes).await {
            Ok(at) => self.report.rejoin.push(at - since),
            Err(why) => {
                let logs: Vec<_> =
                    nodes.iter().map(|node| self.cluster.nodes()[*node].log().display().to_string()).collect();
                self.workload.oracle.wrong(format!("{why}; see {}", logs.join(", ")));
            }
        }
    }

    /// Pauses the busiest cell's leader, and resumes it after failover.
    async fn freeze(&mut self) {
        let Some((cell, victim, _)) = self.busiest().await else { return };
        self.cluster.freeze(victim);
        let frozen = Instant::now();
        let probe = first_bet(self.workload.clone(), cell, Some(victim), self.rng.fork()).await;
        match probe {
            Some(at) => self.report.notes.push(format!(
                "freeze of a leader to the first acknowledged bet in its cell: {} ms",
                (at - frozen).as_millis()
            )),
            None => {
                self.workload.oracle.wrong(format!("c{cell} took no bet for {LIVENESS:?} while its leader was frozen"))
            }
        }
        sleep(Duration::from_millis(self.rng.between(500, 3_000))).await;
        self.cluster.thaw(victim);
        self.rejoined(Instant::now(), &[victim]).await;
    }

    /// Kills two nodes. Nothing may be acknowledged while they are down, or be partly applied afterwards.
    async fn kill_two(&mut self) {
        let Some((cell, victim, leaders)) = self.busiest().await else { return };
        let nodes = self.workload.endpoints.nodes();
        let other = (victim + 1 + self.rng.below(nodes as u64 - 1) as usize) % nodes;
        let left = (0..nodes).find(|node| *node != victim && *node != other).expect("three nodes");
        self.kill(victim, &leaders);
        self.kill(other, &leaders);
        let lost = Instant::now();
        self.workload.oracle.ledger().no_quorum = Some(lost);

        let mut cells: Vec<u16> = (0..PROBES as u16).map(|n| (cell + n) % self.workload.cells.count()).collect();
        cells.dedup();
        let attempts = cells.iter().zip(0..).map(|(cell, probe)| {
            let (workload, mut rng) = (self.workload.clone(), self.rng.fork());
            async move {
                let (key, asked) = workload.probe(*cell, probe, &mut rng)?;
                let request = asked.request(&key);
                let reply = workload.endpoints.call_with_timeout(left, rng.percent(50), request, LONG_TIMEOUT).await;
                let why = match &reply {
                    Reply::Retryable(why) => why.clone(),
                    other => format!("{other:?}"),
                };
                // The oracle reports any verdict given without a quorum.
                workload.record_reply(&key, &asked, left, reply);
                Some(why)
            }
        });
        let said: BTreeSet<String> = futures::future::join_all(attempts).await.into_iter().flatten().collect();
        self.report.notes.push(format!("with one node of three, after {} ms: {said:?}", lost.elapsed().as_millis()));
        if said.is_empty() || said.iter().any(|why| why.contains("gave no answer")) {
            self.workload
                .oracle
                .wrong(format!("node {} left bets without an answer beyond its deadline: {said:?}", left + 1));
        }

        // Cleared before the launch, since a quorum may form before the nodes report ready.
        self.workload.oracle.ledger().no_quorum = None;
        let launched = self.launch(victim);
        self.launch(other);
        let first = first_bet(self.workload.clone(), cell, None, self.rng.fork()).await;
        match first {
            Some(at) => self.report.notes.push(format!(
                "restart of two nodes to the first acknowledged bet in the busiest cell: {} ms",
                (at - launched).as_millis()
            )),
            None => {
                self.workload.oracle.wrong(format!("c{cell} took no bet for {LIVENESS:?} after two nodes came back"))
            }
        }
        self.rejoined(launched, &[victim, other]).await;
    }

    /// Audits the ledger under load.
    async fn audit(&mut self) {
        let node = self.rng.below(self.workload.endpoints.nodes() as u64) as usize;
        let reply = self.workload.endpoints.call_with_timeout(node, false, Request::Audit, LONG_TIMEOUT).await;
        match reply {
            Reply::Answer(Ok(Response::Audit(audit))) => {
                self.workload.oracle.count("audits while bets flowed");
                if audit.sum != 0 || !audit.conserved || !audit.problems.is_empty() {
                    self.workload.oracle.wrong(format!("the audit under load says {audit:?}"));
                }
            }
            Reply::Retryable(why) => self.workload.oracle.count(format!("audits without an answer: {why}")),
            other => self.workload.oracle.wrong(format!("the audit was answered with {other:?}")),
        }
    }
}

fn micros() -> u64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("after 1970");
    u64::try_from(now.as_micros()).expect("before the year 500000")
}

/// The leader of each cell except the meta cell.
fn leaders(status: &ClusterStatus) -> BTreeMap<u16, u16> {
    let number = |cell: &str| cell.strip_prefix('c')?.parse::<u16>().ok();
    status.cells.iter().filter_map(|cell| Some((number(&cell.cell)?, cell.leader?))).collect()
}

/// Sends probe bets to a cell, and returns when the first was acknowledged.
async fn first_bet(workload: Arc<Workload>, cell: u16, avoid: Option<usize>, mut rng: Rng) -> Option<Instant> {
    let started = Instant::now();
    let probes = (0..PROBES).map(|probe| {
        let (workload, mut rng) = (workload.clone(), rng.fork());
        async move {
            let mut asked = None;
            while started.elapsed() < LIVENESS {
                if asked.is_none() {
                    asked = workload.probe(cell, probe, &mut rng);
                }
                let (key, bet) = asked.as_ref()?;
                let node = rng.below(workload.endpoints.nodes() as u64) as usize;
                if Some(node) != avoid
                    && let Some(outcomes) = workload.send_once(key, bet, node, false).await
                {
                    if outcomes.iter().any(Result::is_ok) {
                        return Some(Instant::now());
                    }
                    // A refusal shows that the cell is live, but does not count as a bet.
                    if outcomes.contains(&Err(Refusal::InsufficientFunds)) {
                        workload.oracle.wrong(format!("the money of {key:?} does not come back"));
                    }
                    asked = None;
                }
                sleep(RETRY).await;
            }
            None
        }
    });
    let times: Vec<_> = probes.map(tokio::spawn).collect();
    let mut first = None;
    for time in times {
        let time = time.await.expect("a probe does not panic");
        first = match (first, time) {
            (Some(a), Some(b)) => Some(Instant::min(a, b)),
            (a, b) => a.or(b),
        };
    }
    first
}

/// Waits until all replicas on `nodes` have applied what was committed at the previous poll. Polls the other nodes if
/// they form a majority.
async fn back_in_every_quorum(workload: &Workload, rng: &mut Rng, nodes: &[usize]) -> Result<Instant, String> {
    let back = |node: usize| nodes.contains(&node);
    let majority_was_down = (0..workload.endpoints.nodes()).filter(|node| !back(*node)).count() < 2;
    let mut goal: Option<BTreeMap<String, u64>> = None;
    let mut behind = String::new();
    let caught_up = |status: ClusterStatus| {
        let now = Instant::now();
        if let Some(goal) = &goal {
            behind = lagging(&status, goal, nodes);
            if behind.is_empty() {
                return Some(now);
            }
        }
        let committed = status.cells.iter().map(|cell| {
            let most = cell.replicas.iter().map(|replica| replica.committed).max();
            (cell.cell.clone(), most.unwrap_or_default())
        });
        goal = Some(committed.collect());
        None
    };
    let at = workload.endpoints.watch(rng, |node| majority_was_down || !back(node), caught_up).await;
    at.ok_or_else(|| {
        let numbers: Vec<usize> = nodes.iter().map(|node| node + 1).collect();
        format!("nodes {numbers:?} were not back in {LIVENESS:?}: {behind}")
    })
}

/// Describes the replicas on `nodes` that have not reached `goal`. Empty if all have.
fn lagging(status: &ClusterStatus, goal: &BTreeMap<String, u64>, nodes: &[usize]) -> String {
    let mut lagging = Vec::new();
    for node in nodes.iter().map(|node| *node as u16 + 1) {
        if !status.nodes.iter().any(|view| view.node == node && view.reachable) {
            lagging.push(format!("node {node} is not reachable"));
            continue;
        }
        for (cell, goal) in goal {
            let replica = status.cells.iter().find(|view| view.cell == *cell);
            let replica = replica.and_then(|view| view.replicas.iter().find(|replica| replica.node == node));
            match replica {
                Some(replica) if replica.halted.is_none() && replica.applied >= *goal => {}
                other => lagging.push(format!("{cell} should be at {goal} on node {node}: {other:?}")),
            }
        }
    }
    lagging.truncate(4);
    lagging.join("; ")
}
