//! Two replicas hash the records, and the third copies their tiles.

use super::support::{bet, metric, open_accounts, open_market, run, success, text, until_published};
use crate::support::{client::Caller, eventually, exchange::Exchange};

/// Writes several tiles to the market's cell. Returns the published records of all cells.
async fn trade(operator: &Caller, market: u64, round: &mut u64) -> f64 {
    *round += 1;
    for account in [1, 2] {
        bet(operator, account, market, &format!("r{round}"), &[200; 100]).await;
    }
    until_published(operator).await.iter().map(|cell| cell["records"].as_f64().unwrap()).sum()
}

#[tokio::test]
async fn the_third_replica_rests_and_takes_over_from_either_of_the_others() {
    let mut exchange = Exchange::launch(3, &[]).await;
    let operator = exchange.operator.clone();
    open_accounts(&operator, 2).await;
    let market = open_market(&operator, 1, 2, 1).await;
    success(run(&["keys", "log", text(&exchange.cluster.founded().join("log.key"))]));
    (0..3).for_each(|node| exchange.cluster.kill(node));
    exchange.cluster.launch_all().await.unwrap();

    let (mut round, mut before) = (0, (0.0, 0.0));
    eventually("a record is hashed only twice", async || {
        let (records, mut hashed) = (trade(&operator, market, &mut round).await, 0.0);
        for node in 0..3 {
            hashed += metric(&exchange.at(node, &operator), "stakehold_ledger_leaves_total").await;
        }
        let (old_records, old_hashed) = std::mem::replace(&mut before, (records, hashed));
        round > 3 && hashed - old_hashed == 2.0 * (records - old_records)
    })
    .await;

    // A checkpoint needs the same root from both nodes that are left.
    for node in 0..3 {
        exchange.cluster.kill(node);
        trade(&exchange.at((node + 1) % 3, &operator), market, &mut round).await;
        exchange.cluster.launch_all().await.unwrap();
    }
}
