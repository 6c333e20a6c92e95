//! One account's dear orders wait for their turn, and latencies leave out the bet delay.

use std::time::Duration;

use stakehold_actors::{
    api::{ApiError, Call, NewOrder, Principal, Request, Response},
    domain::{
        listing::options::MarketOptions,
        ordering::delay::DelayRules,
        types::{AccountId, EventId, MarketDefinition, MarketId, Refusal, Side},
    },
    shell::Limits,
};
use tokio::time::{Instant, sleep};

use crate::exchange::{account, assert_audit_is_zero, market, order, reference, support::Cluster};

async fn limited(limits: Limits) -> Cluster {
    Cluster::limited(3, 4, None, limits).await
}

async fn product(cluster: &Cluster, runners: u64, cross_matching: bool) -> MarketId {
    let mut options = MarketOptions::default();
    (options.catalogue.flags.cross_matching, options.catalogue.flags.starting_price) = (cross_matching, true);
    let definition = MarketDefinition::win(EventId(1), "Race", (1..=runners).map(|id| (id, id.to_string())));
    let created = cluster.call(1, Request::create_market(definition, options, reference("market"))).await;
    let Ok(Response::Market(view)) = created else { panic!("{created:?}") };
    cluster.call(1, Request::OpenMarket { market: view.summary.market }).await.unwrap();
    view.summary.market
}

/// Each order's refusal, if any.
async fn bet(
    cluster: &Cluster,
    (account, market): (AccountId, MarketId),
    name: &str,
    orders: Vec<NewOrder>,
) -> Result<Vec<Option<Refusal>>, ApiError> {
    let request = Request::Place { account, market, reference: reference(name), orders };
    let Response::Placed { reports, .. } = cluster.call_as(Principal::Account(account), 1, request).await? else {
        panic!("another response")
    };
    Ok(reports.into_iter().map(|report| report.outcome.err()).collect())
}

#[tokio::test(start_paused = true)]
async fn orders_that_need_large_plans_are_paced_for_their_account_alone() {
    let cluster = limited(Limits { account_work_ms: 10, ..Limits::default() }).await;
    let market = product(&cluster, 8, true).await;
    let [maker, greedy, other] = [1, 2, 3].map(AccountId);
    for id in [maker, greedy, other] {
        assert_eq!(account(&cluster, id.0, 100_000_000).await, id);
    }
    for runner in 2..=8 {
        bet(&cluster, (maker, market), &format!("m{runner}"), vec![order(runner, Side::Back, 800, 200); 200])
            .await
            .unwrap();
    }
    let unfillable = NewOrder { fill_or_kill: true, ..order(1, Side::Back, 101, 900_000) };
    let began = Instant::now();
    let dear = async {
        let refusals = bet(&cluster, (greedy, market), "dear", vec![unfillable.clone(); 100]).await;
        assert_eq!(refusals, Ok(vec![Some(Refusal::NotFilled); 100]));
        began.elapsed()
    };
    let meanwhile = async {
        sleep(Duration::from_millis(50)).await;
        let again = bet(&cluster, (greedy, market), "again", vec![unfillable.clone()]).await;
        assert!(matches!(again, Err(ApiError::Busy { retry_after_ms: 1_000.. })), "{again:?}");
        assert_eq!(bet(&cluster, (greedy, market), "lays", vec![order(2, Side::Lay, 101, 200)]).await, Ok(vec![None]));
        assert_eq!(bet(&cluster, (other, market), "takes", vec![order(1, Side::Back, 101, 200)]).await, Ok(vec![None]));
        began.elapsed()
    };
    // In virtual time: each plan is charged for 888 of its 1,400 resting orders, and the first 5 ms are on credit.
    let (dear, meanwhile) = tokio::join!(dear, meanwhile);
    assert!((1_250..1_500).contains(&dear.as_millis()) && meanwhile.as_millis() < 250, "{dear:?} {meanwhile:?}");
    let (poor, began) = (account(&cluster, 4, 1).await, Instant::now());
    let refusals = bet(&cluster, (poor, market), "poor", vec![unfillable; 100]).await;
    assert_eq!(refusals, Ok(vec![Some(Refusal::InsufficientFunds); 100]));
    assert!(began.elapsed() < dear / 2, "orders without money need no plan: {:?}", began.elapsed());
    assert_audit_is_zero(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn orders_that_need_no_plan_yet_are_paced_until_their_verdict_or_for_the_deepest_book() {
    let cluster = limited(Limits { account_work_ms: 10, ..Limits::default() }).await;
    let (market, maker) = (product(&cluster, 8, true).await, account(&cluster, 1, 100_000_000).await);
    let [ada, bob] = [account(&cluster, 2, 100_000_000).await, account(&cluster, 3, 100_000_000).await];
    let timed = async |account, name, order: NewOrder| {
        let began = Instant::now();
        bet(&cluster, (account, market), name, vec![order; 100]).await.unwrap();
        began.elapsed().as_millis()
    };
    // Runner 8 has no offer, so there is no virtual price.
    for runner in 2..=7 {
        bet(&cluster, (maker, market), &format!("m{runner}"), vec![order(runner, Side::Back, 800, 200); 200])
            .await
            .unwrap();
    }
    let resting = order(1, Side::Back, 1_000, 200);
    let rests = timed(ada, "rests", resting.clone()).await;
    let killed = timed(ada, "killed", NewOrder { fill_or_kill: true, ..resting.clone() }).await;
    // In virtual time: 100 plans of 1,300 resting orders take 1,576 ms to repay, less 500 ms of credit.
    assert!(rests < 250 && (1_000..1_250).contains(&killed), "{rests} {killed}");
    cluster
        .call(1, Request::SetDelayRules { market, rules: DelayRules { firm: true, fill_or_kill: true } })
        .await
        .unwrap();
    cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 1 }).await.unwrap();
    // The book is empty now. Plans of 1,792 take 2,560 ms.
    let delayed = timed(bob, "delayed", resting).await;
    assert!((3_000..3_250).contains(&delayed), "{delayed}");
}

#[tokio::test(start_paused = true)]
async fn one_account_gets_only_a_share_of_the_orders_in_a_delay() {
    let cluster = limited(Limits { resting_orders: 6, ..Limits::default() }).await;
    let market = market(&cluster, 1).await;
    let [ada, bob] = [account(&cluster, 1, 10_000).await, account(&cluster, 2, 10_000).await];
    cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 2 }).await.unwrap();
    let backs = async |account, name, after_ms, count| {
        sleep(Duration::from_millis(after_ms)).await;
        bet(&cluster, (account, market), name, vec![order(1, Side::Back, 300, 200); count]).await.is_ok()
    };
    let placed = tokio::join!(
        backs(ada, "a", 0, 3),
        backs(ada, "b", 500, 1),
        backs(bob, "c", 500, 1),
        backs(ada, "d", 2_500, 1)
    );
    assert_eq!(placed, (true, false, true, true));
}

#[tokio::test(start_paused = true)]
async fn an_account_with_many_resting_orders_can_only_repeat_and_cancel() {
    let cluster = limited(Limits { resting_orders: 3, ..Limits::default() }).await;
    let (market, ada) = (market(&cluster, 1).await, account(&cluster, 1, 10_000).await);
    let backs =
        async |name, count| bet(&cluster, (ada, market), name, vec![order(1, Side::Back, 300, 200); count]).await;
    assert_eq!((backs("a", 2).await, backs("b", 1).await), (Ok(vec![None; 2]), Ok(vec![None])));
    assert_eq!(
        (backs("c", 1).await, backs("b", 1).await),
        (Err(ApiError::Busy { retry_after_ms: 1_000 }), Ok(vec![None]))
    );
    cluster
        .call_as(Principal::Account(ada), 2, Request::CancelAll { account: ada, market: Some(market) })
        .await
        .unwrap();
    assert_eq!(backs("c", 1).await, Ok(vec![None]));
}

#[tokio::test(start_paused = true)]
async fn an_account_with_many_resting_orders_in_a_cell_can_place_only_a_few_in_each_market() {
    let cluster = Cluster::limited(3, 1, None, Limits { resting_orders: 20, ..Limits::default() }).await;
    let markets = [market(&cluster, 1).await, market(&cluster, 2).await, market(&cluster, 3).await];
    let ada = account(&cluster, 1, 100_000).await;
    let backs = async |n: usize, name, count| {
        bet(&cluster, (ada, markets[n]), name, vec![order(1, Side::Back, 300, 200); count]).await.is_ok()
    };
    assert_eq!([backs(0, "a", 20).await, backs(1, "b", 20).await], [true; 2]);
    assert_eq!([backs(2, "c", 16).await, backs(2, "d", 15).await, backs(2, "e", 1).await], [false, true, false]);
    let cancel = Request::CancelAll { account: ada, market: Some(markets[0]) };
    cluster.call_as(Principal::Account(ada), 2, cancel).await.unwrap();
    assert!(backs(2, "e", 1).await);
}

#[tokio::test(start_paused = true)]
async fn projected_starting_prices_follow_every_change() {
    let cluster = limited(Limits::default()).await;
    let (market, ada) = (product(&cluster, 2, false).await, account(&cluster, 1, 100_000).await);
    let near = async || match cluster.call(1, Request::StartingPrices { market }).await {
        Ok(Response::StartingPrices(prices)) => prices.runners[0].near,
        other => panic!("{other:?}"),
    };
    assert_eq!(near().await, None);
    bet(&cluster, (ada, market), "a", vec![order(1, Side::Back, 400, 200), order(1, Side::Lay, 200, 200)])
        .await
        .unwrap();
    assert_eq!((near().await, near().await), (Some(300), Some(300)));
    bet(&cluster, (ada, market), "b", vec![order(1, Side::Lay, 300, 200)]).await.unwrap();
    assert_eq!(near().await, Some(350));
}

#[tokio::test(start_paused = true)]
async fn the_latency_of_a_bet_leaves_out_its_delay_on_every_gateway() {
    for firm in [false, true] {
        let cluster = limited(Limits::default()).await;
        let (market, account) = (market(&cluster, 1).await, account(&cluster, 1, 10_000).await);
        cluster
            .call(1, Request::SetDelayRules { market, rules: DelayRules { firm, fill_or_kill: true } })
            .await
            .unwrap();
        cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 2 }).await.unwrap();
        let began = Instant::now();
        for node in 1..=3 {
            let (exchange, orders) = (cluster.exchange(node), vec![order(1, Side::Back, 300, 200)]);
            let request = Request::Place { account, market, reference: reference(&format!("n{node}")), orders };
            let call =
                Call { principal: Principal::Operator, request_id: 0, good_until: exchange.usual_deadline(), request };
            exchange.call(call, "").await.unwrap();
        }
        assert!(began.elapsed() >= Duration::from_secs(6));
        sleep(Duration::from_secs(1)).await;
        let seconds = cluster.exchange(1).stats(30).await.seconds;
        let buckets: Vec<_> = seconds.values().flat_map(|counts| counts.latency.buckets()).collect();
        assert_eq!(buckets.iter().map(|(_, count)| count).sum::<u64>(), 3);
        assert!(buckets.iter().all(|(us, _)| *us < 200_000), "{buckets:?}");
    }
}
