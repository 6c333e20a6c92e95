//! Two of five nodes are down and one cell has lost its quorum. Only requests that need that cell may be affected.

use futures::future::join_all;
use stakehold_actors::shell::Limits;
use stakehold_raft::CellId;

use super::*;

const CELLS: u16 = 16;
const MONEY: i64 = 1_000_000;

/// An account and a market in one cell.
struct Tenants {
    cell: CellId,
    account: AccountId,
    market: MarketId,
}

impl Tenants {
    async fn of(cluster: &Cluster, cell: CellId) -> Self {
        let there = |kind| (1..1_000).find(|n| Cells::new(CELLS).unwrap().cell_of(kind, *n) == cell).unwrap();
        let account = account(cluster, there(kind::ACCOUNT), MONEY).await;
        Self { cell, account, market: market(cluster, there(kind::EVENT)).await }
    }

    fn bet_on(&self, other: &Self, name: &str) -> Request {
        let orders = vec![order(1, Side::Back, 400, 1_000)];
        Request::Place { account: self.account, market: other.market, reference: reference(name), orders }
    }
}

struct Outage {
    cluster: Cluster,
    /// The cell whose leader survives without followers.
    down: Tenants,
    /// A healthy cell, whose leader has no replica of `down`.
    healthy: Tenants,
    gone: Vec<u16>,
    left: Vec<u16>,
}

/// Sets up the outage and lets every surviving node time out on the failed cell.
async fn outage() -> Outage {
    let mut cluster = Cluster::of(5, CELLS).await;
    cluster.found().await;
    let placement = cluster.host(1).placement().clone();
    let replicas = &placement[&CellId(0)];
    let (gone, left): (Vec<u16>, Vec<u16>) = (1..=5).partition(|n| replicas[1..].iter().any(|node| node.0 == *n));
    let (healthy, _) =
        placement.iter().find(|(_, its)| !replicas.contains(&its[0]) && left.contains(&its[1].0)).unwrap();
    let (down, healthy) = (Tenants::of(&cluster, CellId(0)).await, Tenants::of(&cluster, *healthy).await);
    let in_its_place = |cell: &CellId| cluster.leader(*cell) == Some(placement[cell][0].0);
    until(&cluster, 60, "leaders stay", async || placement.keys().all(in_its_place).then_some(())).await;
    for node in &gone {
        cluster.crash(*node).await;
    }
    for _ in 0..2 {
        let asked = left.iter().map(|node| cluster.call(*node, Request::GetAccount { account: down.account }));
        assert_eq!(join_all(asked).await, vec![Err(ApiError::Unavailable); 3]);
    }
    Outage { cluster, down, healthy, gone, left }
}

#[tokio::test(start_paused = true)]
async fn no_money_is_sent_to_a_market_whose_leader_has_no_quorum() {
    let Outage { cluster, down, healthy, left, .. } = outage().await;
    let mut answers = Vec::new();
    for node in &left {
        answers.push(cluster.call(*node, healthy.bet_on(&down, "the-same")).await);
    }
    let wallet = cluster.call(left[0], Request::GetAccount { account: healthy.account }).await;
    assert!(matches!(&wallet, Ok(Response::Account(view)) if view.available == Minor(MONEY)), "{wallet:?}");
    assert_eq!(answers, vec![Err(ApiError::Unavailable); 3]);
}

#[tokio::test(start_paused = true)]
async fn bets_whose_wallet_is_down_do_not_exhaust_capacity() {
    let Outage { cluster, down, healthy, .. } = &outage().await;
    let node = cluster.leader(healthy.cell).unwrap();
    let bet = async |n: u64| {
        // Paces the load in virtual time. If each bet waited for an election, capacity would run out.
        tokio::time::sleep(Duration::from_millis(n)).await;
        let bettor = if n.is_multiple_of(100) { healthy } else { down };
        let answer = cluster.call(node, bettor.bet_on(healthy, &format!("b{n}"))).await;
        assert_eq!(answer.err(), (bettor.cell == down.cell).then_some(ApiError::Unavailable), "bet {n}");
    };
    join_all((0..Limits::default().calls_per_cell as u64).map(bet)).await;
}

#[tokio::test(start_paused = true)]
async fn a_partly_decided_batch_rarely_holds_capacity_while_retrying() {
    let Outage { cluster, down, healthy, .. } = &outage().await;
    let node = cluster.leader(healthy.cell).unwrap();
    // There is no ninth runner: that verdict needs no money.
    let orders = [9, 1].map(|runner| order(runner, Side::Back, 400, 1_000)).into();
    let bets = Request::Place { account: down.account, market: healthy.market, reference: reference("two"), orders };
    let mut call = std::pin::pin!(cluster.call(node, bets));
    let (mut polls, mut in_the_way) = (0, 0);
    let answer = loop {
        if let Ok(answer) = tokio::time::timeout(Duration::from_millis(7), &mut call).await {
            break answer;
        }
        polls += 1;
        in_the_way += cluster.exchange(node).load().calls;
    };
    assert_eq!(answer, Err(ApiError::Unknown));
    assert!((1..polls / 5).contains(&in_the_way), "{in_the_way} of {polls}");
}

#[tokio::test(start_paused = true)]
async fn surviving_nodes_stay_ready_and_report_the_cell_as_leaderless() {
    let Outage { cluster, down, left, .. } = outage().await;
    for exchange in left.iter().map(|node| cluster.exchange(*node)) {
        assert_eq!(exchange.ready(), Ok(()));
        assert!(!exchange.cell_gauges().iter().any(|gauge| gauge.cell == down.cell && gauge.leads));
    }
}

#[tokio::test(start_paused = true)]
async fn no_request_fails_once_the_cell_recovers() {
    let Outage { mut cluster, down, healthy, gone, left } = outage().await;
    cluster.boot(gone[0]).await;
    let group = cluster.host(cluster.leader(down.cell).unwrap()).cell(down.cell).unwrap();
    // No entry is applied and no election held, so only the next heartbeat reveals the recovery.
    let mut beats = tokio::time::interval(Duration::from_millis(100));
    let back = async {
        while !group.is_led() {
            beats.tick().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(2), back).await.expect("before the outage is forgotten");
    for node in left {
        for bet in [down.bet_on(&healthy, &format!("b{node}")), healthy.bet_on(&down, &format!("b{node}"))] {
            assert_eq!(cluster.call(node, bet).await.err(), None);
        }
    }
}
