//! Batches whose funding must be estimated exactly.

use super::*;

#[tokio::test(start_paused = true)]
async fn concurrent_batches_are_funded_only_for_their_worst_cases() {
    let cluster = Cluster::start(4).await;
    let account = account(&cluster, 1, 6 * 1_000).await;
    let mut calls = Vec::new();
    for event in 1..=6 {
        // The second price is off the ladder, so later orders cannot rely on that order's funding.
        let lays = [(1, 200, 600), (2, 201, 900), (2, 200, 800), (3, 200, 700), (1, 200, 400)];
        let orders = lays.map(|(runner, price, size)| order(runner, Side::Lay, price, size)).to_vec();
        let market = market(&cluster, event).await;
        calls.push(cluster.call(1, Request::Place { account, market, reference: reference("field"), orders }));
    }
    for answer in futures::future::join_all(calls).await {
        let Ok(Response::Placed { reports, .. }) = answer else { panic!("{answer:?}") };
        let refusals: Vec<_> = reports.into_iter().map(|report| report.outcome.err()).collect();
        assert_eq!(refusals, [None, Some(Refusal::InvalidOdds), None, None, None]);
    }
    let statement = cluster.call(1, Request::Statement { account, before: None, limit: 100 }).await;
    let Ok(Response::Statement { lines }) = statement else { panic!("{statement:?}") };
    let funded: Minor = lines.iter().filter(|line| line.kind == "fund").map(|line| line.amount).sum();
    assert_eq!(funded, Minor(6 * 1_000));
    assert_audit_is_zero(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn a_forecast_does_not_rely_on_money_that_a_better_price_releases() {
    let cluster = Cluster::start(2).await;
    let (backer, market) = (account(&cluster, 1, 100).await, market(&cluster, 1).await);
    place(&cluster, 1, backer, market, "offer", order(1, Side::Back, 200, 100)).await.outcome.expect("it rests");
    let account = account(&cluster, 2, 100_000).await;
    // If the second order were underfunded, the third would overtake it.
    let orders = vec![order(1, Side::Lay, 1_000, 100), order(2, Side::Lay, 1_000, 100), order(3, Side::Back, 200, 100)];
    let answer = cluster.call(1, Request::Place { account, market, reference: reference("field"), orders }).await;
    let Ok(Response::Placed { reports, .. }) = answer else { panic!("{answer:?}") };
    let numbers: Vec<_> = reports.into_iter().map(|report| report.outcome.expect("accepted").order).collect();
    assert!(numbers.is_sorted(), "{numbers:?}");
}
