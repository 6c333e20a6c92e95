//! Feeds carry definitions and lose no trade, on replicas and on nodes that relay.

use futures::StreamExt as _;
use serde_json::{Value, json};
use stakehold::client::quic::MarketItem;
use stakehold_actors::domain::types::MarketId;

use crate::{
    streams::rig::Exchange,
    support::{in_time, sse::Message},
};

fn trade_sizes(messages: &[Message]) -> Vec<&Value> {
    messages
        .iter()
        .filter_map(|message| message.json["trades"].as_array())
        .flatten()
        .map(|trade| &trade["size"])
        .collect()
}

#[tokio::test]
async fn a_feed_resumes_anywhere_with_every_trade_and_carries_non_runners_and_the_result() {
    let exchange = Exchange::start(4, &[]).await;
    let (operator, market) = (exchange.node(0), exchange.node(0).market(1).await);
    let (token, _) = (operator.account(1).await, operator.account(2).await);
    operator.trade(market, 1, 2, 100).await;
    let (feed, stream) = (format!("/v1/markets/{market}/feed"), format!("/v1/stream?markets={market}"));
    let has_first_trade = |message: &Message| message.json["sequence"] == 3 && message.json["market"] == market;
    let last = operator.sse(&feed).await.until(has_first_trade).await.pop().unwrap().id;
    let cursor = operator.with_token(&json!(token)).sse(&stream).await.until(has_first_trade).await.pop().unwrap().id;
    operator.trade(market, 1, 2, 200).await;
    operator.trade(market, 1, 2, 300).await;

    let mut followers = Vec::new();
    for node in 0..4 {
        let user = exchange.node(node).with_token(&json!(token));
        followers.push((user.sse(&format!("{feed}?after={last}")).await, 0));
        followers.push((user.sse(&format!("{stream}&cursor={cursor}")).await, 2));
    }
    operator.submit(&format!("/v1/markets/{market}/remove-runner"), json!({"runner": 3, "factor": 10_000})).await;
    operator.submit(&format!("/v1/markets/{market}/settle"), json!({"winners": [1]})).await;
    let settled = operator.get(&format!("/v1/markets/{market}")).await;
    for (mut follower, mut fills_due) in followers {
        let mut has_result = false;
        let messages = follower.until(|message| {
            fills_due -= i32::from(message.name == "fill");
            has_result |= message.json["definition"]["result"] == settled["result"];
            has_result && fills_due == 0
        });
        let messages = messages.await;
        assert_eq!(trade_sizes(&messages), [200, 300]);
        assert!(messages.iter().any(|message| message.json["definition"]["runners"][2]["removed"] == 10_000));
    }

    let mut native = exchange.quic(&exchange.node(1)).feed_detailed(MarketId(market), Some(0));
    let Some(Ok(MarketItem::Image(image))) = in_time("an image", native.next()).await else { panic!("no image") };
    let missed = image.missed.unwrap();
    assert!(missed.complete && image.definition.unwrap().view.result.is_some());
    assert_eq!(
        missed.trades.iter().map(|trade| (trade.price, trade.size.0)).collect::<Vec<_>>(),
        [(300, 100), (300, 200), (300, 300)]
    );
}
