//! What clients see during leader changes, when the old leader still has orders in flight and some nodes do not know
//! the new one.

use super::*;

#[tokio::test(start_paused = true)]
async fn an_order_cancelled_after_a_leader_transfer_is_never_placed() {
    let cluster = Cluster::start(4).await;
    let bettor = account(&cluster, 91, 5_000).await;
    let market = market(&cluster, 21).await;
    cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 5 }).await.expect("turns in play");
    let cell = stakehold_raft::CellId(market.cell().unwrap());
    let leader = until(&cluster, 10, "the cell has a leader", async || cluster.leader(cell)).await;

    // The client gives up, but the order stays in its bet delay.
    let bet = place(&cluster, leader, bettor, market, "late", order(1, Side::Back, 400, 1_000));
    assert!(tokio::time::timeout(Duration::from_secs(1), bet).await.is_err());
    cluster.hand_over(leader).await;
    let next = until(&cluster, 10, "another node leads", async || cluster.leader(cell).filter(|l| *l != leader)).await;
    let cancel = CancelOrder { which: WhichOrder::Reference(reference("late"), 0), reduction: None };
    let cancel = Request::Cancel { account: bettor, market, orders: vec![cancel] };
    match cluster.call(next, cancel).await {
        Ok(Response::Cancelled { reports, .. }) => assert_eq!(reports[0].outcome, Ok(Minor::ZERO)),
        other => panic!("{other:?}"),
    }
    tokio::time::sleep(Duration::from_secs(20)).await;
    let orders = cluster.call(next, Request::ListOrders { account: bettor, market: Some(market) }).await;
    assert_eq!(orders, Ok(Response::Orders(Vec::new())));
    assert_eq!(wallet(&cluster, bettor).await.available, Minor(5_000));
}

#[tokio::test(start_paused = true)]
async fn a_gateway_abandons_a_deposed_leader() {
    let cluster = Cluster::of(4, 4).await;
    let cells = Cells::new(4).unwrap();
    for number in 101..109 {
        account(&cluster, number, 5_000).await;
    }
    // A node without a replica of the cell relies on leader hints.
    let outside = |cell| (1..=4).find(|node| !cluster.holds(*node, cell)).expect("three of four have a replica");
    let cell = cells.cell_of(kind::ACCOUNT, 101);
    let (outside, leader) = (outside(cell), cluster.leader(cell).expect("it has answered"));
    let get = |number| Request::GetAccount { account: AccountId(number) };
    cluster.call(outside, get(101)).await.expect("there");
    for other in (1..=4).filter(|node| ![outside, leader].contains(node)) {
        cluster.cut_link(leader, other);
    }
    until(&cluster, 10, "another node leads", async || cluster.leaders(cell).find(|node| *node != leader)).await;
    for number in (101..109).filter(|number| cells.cell_of(kind::ACCOUNT, *number) == cell) {
        assert!(matches!(cluster.call(outside, get(number)).await, Ok(Response::Account(_))), "account {number}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_oversized_forwarded_response_gives_a_clear_error() {
    let cluster = Cluster::start(4).await;
    let runners = (1..=200).map(|id| (id, "x".repeat(100)));
    let definition = Box::new(MarketDefinition::win(EventId(31), "The 3.30", runners));
    let create = Request::CreateMarket { definition, reference: reference("large") };
    let Ok(Response::Market(view)) = cluster.call(1, create).await else { panic!("a market") };
    let market = view.summary.market;
    let cell = stakehold_raft::CellId(market.cell().unwrap());
    let leader = until(&cluster, 10, "the cell has a leader", async || cluster.leader(cell)).await;
    let other = (1..=3).find(|node| *node != leader).unwrap();
    let look = |node| cluster.call(node, Request::GetMarket { market });
    assert!(matches!(look(other).await, Ok(Response::Market(_))));
    cluster.limit_frame_size(16 << 10);
    assert!(matches!(look(other).await, Err(ApiError::Invalid(sentence)) if sentence.contains("ask for less")));
    assert!(matches!(look(leader).await, Ok(Response::Market(_))), "a local response has no frame limit");
}

#[tokio::test(start_paused = true)]
async fn feeds_end_on_a_partitioned_node() {
    let cluster = Cluster::start(4).await;
    let market = market(&cluster, 11).await;
    let cell = stakehold_raft::CellId(market.cell().unwrap());
    let leader = until(&cluster, 10, "the cell has a leader", async || cluster.leader(cell)).await;
    let lone = (1..=3).find(|node| *node != leader).unwrap();
    let mut feed = cluster.exchange(lone).feed(market).expect("a feed");
    assert!(matches!(feed.next().await, Some(FeedEvent::Image(_))));
    for other in (1..=3).filter(|node| *node != lone) {
        cluster.cut_link(lone, other);
    }
    let ended = async { while feed.next().await.is_some() {} };
    tokio::time::timeout(Duration::from_secs(30), ended).await.expect("it ends");
    assert_eq!(cluster.exchange(lone).feed(market).err(), Some(ApiError::Unavailable));
    let why = cluster.exchange(lone).ready().expect_err("it cannot serve");
    assert!(why.starts_with("no leader for") && why.contains(&cell.to_string()), "{why}");
}

#[tokio::test(start_paused = true)]
async fn a_node_awaiting_a_snapshot_serves_no_stale_book() {
    // In one of the two runs, the node without a replica asks the lagging follower first.
    for follower in 0..2 {
        assert_no_stale_book(follower).await;
    }
}

async fn assert_no_stale_book(follower: usize) {
    let mut cluster = Cluster::of(4, 1).await;
    let (market, cell) = (market(&cluster, 11).await, stakehold_raft::CellId(0));
    let bettor = account(&cluster, 7, 1_000_000).await;
    let leader = cluster.leader(cell).expect("it has answered");
    let away = (1..=4).filter(|node| *node != leader && cluster.holds(*node, cell)).nth(follower).unwrap();
    let bets = async |cluster: &Cluster, numbers: std::ops::Range<u32>| {
        for n in numbers {
            place(cluster, leader, bettor, market, &format!("b{n}"), order(1, Side::Back, 400, 200))
                .await
                .outcome
                .unwrap();
            // Paces the load, in virtual time.
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    bets(&cluster, 0..100).await;
    cluster.crash(away).await;
    bets(&cluster, 100..400).await;
    let hangs = Duration::from_secs(3_600);
    (1..=4).filter(|node| *node != away).for_each(|node| cluster.disk(node).delay_reads((hangs, hangs)));
    cluster.boot(away).await;

    // The node knows no leader yet and does not report itself ready.
    let mut early = cluster.exchange(away).feed(market).expect("a feed");
    assert!(matches!(early.next().await, Some(FeedEvent::Image(_))));
    let ended = async { while early.next().await.is_some() {} };
    tokio::time::timeout(Duration::from_secs(30), ended).await.expect("it ends");
    for node in 1..=4 {
        let mut feed = cluster.exchange(node).feed(market).expect("a feed");
        assert_eq!(feed.image().await, Ok(book(&cluster, leader, market).await), "at node {node}");
        bets(&cluster, 400 + u32::from(node)..401 + u32::from(node)).await;
        let next = tokio::time::timeout(Duration::from_secs(30), feed.next()).await;
        assert!(matches!(next, Ok(Some(FeedEvent::Delta(_)))), "at node {node}: {next:?}");
    }
}
