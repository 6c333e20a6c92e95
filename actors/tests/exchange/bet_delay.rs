//! Orders in a bet delay: the capacity that they use, and what invalidates them.

use std::time::Duration;

use stakehold_actors::{
    api::{ApiError, Call, Principal, Request, Response},
    domain::{
        ordering::delay::DelayRules,
        types::{Refusal, Side},
    },
    shell::Limits,
};
use stakehold_raft::CellId;
use tokio::time::{Instant, timeout};

use super::support::plain;
use crate::exchange::{account, assert_audit_is_zero, market, order, place, reference, support::Cluster, wallet};

/// A cell admits 2,048 new orders at a time. A five-second bet delay must not limit it to 400 per second.
#[tokio::test(start_paused = true)]
async fn orders_in_a_bet_delay_use_no_admission_capacity() {
    let cluster = Cluster::start(1).await;
    let (hot, calm) = (market(&cluster, 1).await, market(&cluster, 2).await);
    let ada = account(&cluster, 15, 10_000_000).await;
    cluster.call(1, Request::TurnInPlay { market: hot, bet_delay_s: 5 }).await.expect("in play");
    let calls = (0..15).map(|call| {
        let orders = vec![order(1, Side::Back, 300, 200); 200];
        let request =
            Request::Place { account: ada, market: hot, reference: reference(&format!("hot-{call}")), orders };
        let (cluster, moment) = (&cluster, Duration::from_millis(100 * u64::from(call)));
        async move {
            tokio::time::sleep(moment).await;
            cluster.call(1 + call % 3, request).await
        }
    });
    let began = tokio::time::Instant::now();
    let meanwhile = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        place(&cluster, 2, ada, calm, "calm", order(1, Side::Back, 300, 200)).await.outcome.expect("rests");
        assert!(began.elapsed() < Duration::from_secs(2), "another market's bet delay does not block it");
    };
    let (placed, ()) = tokio::join!(futures::future::join_all(calls), meanwhile);
    for placed in placed {
        let Ok(Response::Placed { reports, .. }) = placed else { panic!("{placed:?}") };
        assert!(reports.iter().all(|report| report.outcome.is_ok()), "{reports:?}");
    }
    assert!(began.elapsed() < Duration::from_secs(10), "no order was delayed twice");
    assert_audit_is_zero(&cluster).await;
}

/// The delay extends the deadline at both the leader and the gateway.
#[tokio::test(start_paused = true)]
async fn a_bet_delay_longer_than_the_deadline_has_its_verdict_through_every_node() {
    let cluster = Cluster::start(4).await;
    let market = market(&cluster, 3).await;
    let ada = account(&cluster, 16, 10_000).await;
    cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 15 }).await.expect("in play");
    let placed = (1..=3).map(|node| {
        let (cluster, name) = (&cluster, format!("slow-{node}"));
        async move { place(cluster, node, ada, market, &name, order(1, Side::Back, 300, 200)).await.outcome }
    });
    for outcome in futures::future::join_all(placed).await {
        outcome.expect("rests");
    }
    let again = Instant::now();
    place(&cluster, 2, ada, market, "slow-1", order(1, Side::Back, 300, 200)).await.outcome.expect("it rests");
    assert!(again.elapsed() < Duration::from_secs(1), "a retry is not delayed again");
}

/// The first attempt comes through a gateway with a slow clock, and the client retries through another.
#[tokio::test(start_paused = true)]
async fn an_expired_attempt_does_not_fail_its_retry() {
    let cluster = Cluster::start(2).await;
    let ada = account(&cluster, 70, 10_000).await;
    let market = market(&cluster, 1).await;
    cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 5 }).await.expect("in play");
    let (gateway, bet) = (cluster.exchange(1), order(1, Side::Back, 300, 200));
    // Very late, too late for an `EXPIRED` verdict, and just in time for one.
    for late_ms in [2_000, 550, 1] {
        let name = format!("late-by-{late_ms}");
        let good_until = gateway.usual_deadline() - Limits::default().deadline_ms - late_ms;
        let request = Request::Place { account: ada, market, reference: reference(&name), orders: vec![bet.clone()] };
        let late = plain(gateway.call(Call { principal: Principal::Operator, request_id: 0, good_until, request }, ""));
        let (late, again) = tokio::join!(biased; late, place(&cluster, 1, ada, market, &name, bet.clone()));
        assert_eq!(late, Err(ApiError::Unavailable), "{name}");
        again.outcome.expect("it rests");
    }
}

/// The account has no money in the market yet, so its wallet does not know of the order.
#[tokio::test(start_paused = true)]
async fn cancel_all_reaches_orders_in_a_bet_delay() {
    let cluster = Cluster::start(4).await;
    for (event, armed) in [(1, false), (2, true), (3, false), (4, true)] {
        let ada = account(&cluster, 80 + event, 10_000).await;
        let market = market(&cluster, event).await;
        cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 5 }).await.expect("in play");
        if armed {
            cluster.call(1, Request::Heartbeat { account: ada, timeout_ms: 2_000 }).await.expect("armed");
        }
        let placed = place(&cluster, 1, ada, market, "first", order(1, Side::Back, 300, 1_000));
        let cancelled = async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            if !armed {
                let all = Request::CancelAll { account: ada, market: None };
                assert!(matches!(cluster.call(2, all).await, Ok(Response::Cancelled { .. })));
            }
        };
        let (placed, ()) = tokio::join!(placed, cancelled);
        assert_eq!(placed.outcome, Err(Refusal::Cancelled), "event {event}");
        place(&cluster, 1, ada, market, "second", order(1, Side::Back, 300, 1_000)).await.outcome.expect("rests");
    }
    assert_audit_is_zero(&cluster).await;
}

/// The cancel-all and the next order reach the market's cell by different paths.
#[tokio::test(start_paused = true)]
async fn an_order_placed_after_cancel_all_is_accepted() {
    let cluster = Cluster::start(4).await;
    let ada = account(&cluster, 91, 1_000_000).await;
    for event in 0..8 {
        let market = market(&cluster, event + 1).await;
        for round in 0..5u32 {
            let bet = async |name: &str| place(&cluster, 1, ada, market, name, order(1, Side::Back, 300, 1_000)).await;
            bet(&format!("before-{round}")).await.outcome.expect("rests");
            cluster.call(2, Request::CancelAll { account: ada, market: None }).await.expect("cancelled");
            bet(&format!("after-{round}")).await.outcome.expect("nothing was cancelled since");
        }
    }
    assert_audit_is_zero(&cluster).await;
}

/// The second order is in the log when its leader dies, and its retry joins it there.
#[tokio::test(start_paused = true)]
async fn a_firm_delay_is_served_once_and_outlasts_a_cancel_and_its_leader() {
    let mut cluster = Cluster::start(2).await;
    let (market, ada, ben) =
        (market(&cluster, 1).await, account(&cluster, 15, 10_000).await, account(&cluster, 16, 10_000).await);
    let rules = DelayRules { firm: true, fill_or_kill: true };
    assert_eq!(cluster.call(1, Request::SetDelayRules { market, rules }).await, Ok(Response::DelayRules(rules)));
    cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 9 }).await.expect("in play");
    let began = Instant::now();
    place(&cluster, 2, ben, market, "lay", order(1, Side::Lay, 200, 1_000)).await.outcome.expect("it rests");
    assert_eq!(began.elapsed().as_secs(), 9);

    let (back, began) = (order(1, Side::Back, 200, 3_000), Instant::now());
    timeout(Duration::from_secs(1), place(&cluster, 2, ada, market, "back", back.clone())).await.expect_err("it waits");
    assert_eq!(wallet(&cluster, ada).await.available.0, 7_000);
    cluster.call(3, Request::CancelAll { account: ada, market: Some(market) }).await.expect("nothing rests");
    let leader = cluster.leader(CellId(market.cell().unwrap())).unwrap();
    cluster.crash(leader).await;
    cluster.boot(leader).await;
    tokio::time::sleep_until(began + Duration::from_secs(7)).await;
    let placed = place(&cluster, leader % 3 + 1, ada, market, "back", back).await.outcome.expect("it stands");
    assert_eq!((placed.matched.0, began.elapsed().as_secs()), (1_000, 9));
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(wallet(&cluster, ada).await.available.0, 9_000);
    assert_audit_is_zero(&cluster).await;
}
