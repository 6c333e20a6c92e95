//! Event streams, feeds and statistics, with real processes.

mod failover;
mod feeds;
mod privacy;
mod rig;
mod threads;

use serde_json::json;

use crate::{streams::rig::Exchange, support::eventually};

#[tokio::test]
async fn a_bad_selection_gets_its_own_status() {
    let (exchange, other) = (Exchange::start(1, &[]).await, Exchange::start(1, &[]).await);
    let foreign = other.node(0).sse("/v1/events?heartbeat=true").await.next().await.id;
    let partial = exchange.node(0).sse("/v1/events?heartbeat=true&cells=1").await.next().await.id;
    let many: Vec<_> = (1..=65).map(|market| market.to_string()).collect();
    for (query, status, code, says) in [
        ("events?cursor=yesterday", 400, "INVALID_CURSOR", "not a cursor"),
        (&format!("events?cursor={foreign}"), 409, "CURSOR_MISMATCH", "another cluster"),
        (&format!("events?cursor={partial}&cells=0"), 400, "INVALID", "does not cover cell 0"),
        ("events?cells=2", 400, "INVALID", "cells 0 to 1"),
        ("events?types=FILL,%20fills", 400, "INVALID", "`fills`"),
        ("stream?markets=5", 404, "UNKNOWN_MARKET", "market 5"),
        (&format!("stream?markets={}", many.join(",")), 400, "INVALID", "at most 64"),
        ("cluster/stats?seconds=901", 400, "INVALID", "1 to 900"),
    ] {
        let (got, body) = exchange.node(0).send("GET", &format!("/v1/{query}"), &json!({})).await;
        assert_eq!((got, &body["error"]["code"]), (status, &json!(code)), "{query}: {body}");
        assert!(body["error"]["message"].as_str().unwrap().contains(says), "{query}: {body}");
    }
}

#[tokio::test]
async fn statistics_add_up_all_nodes_and_name_a_missing_one() {
    let mut exchange = Exchange::start(3, &[]).await;
    let (operator, market) = (exchange.node(0), exchange.node(0).market(1).await);
    operator.account(1).await;
    operator.account(2).await;
    for node in 0..3 {
        exchange.node(node).trade(market, 1, 2, 200).await;
    }
    let off_ladder = json!({"account": 1, "runner": 1, "side": "BACK", "price": 351, "size": 200});
    assert_eq!(operator.send("POST", &format!("/v1/markets/{market}/orders"), &off_ladder).await.0, 422);
    eventually("the last second is reported", async || {
        operator.get("/v1/cluster/stats").await["total"]["refusals"] == 1
    })
    .await;
    let stats = operator.get("/v1/cluster/stats").await;
    assert_eq!((&stats["total"]["bets"], &stats["total"]["matched"]), (&json!(6), &json!(600)));
    assert_eq!(stats["seconds"].as_array().unwrap().len(), 900);
    exchange.cluster.kill(2);
    let stats = operator.get("/v1/cluster/stats").await;
    assert_eq!((&stats["total"]["bets"], &stats["missing_nodes"]), (&json!(4), &json!([3])));
}
