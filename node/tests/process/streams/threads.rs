//! A node with front-end threads serves calls and streams across them, and drains.

use futures::{StreamExt as _, future::join_all};
use serde_json::json;
use stakehold::client::quic::MarketItem;
use stakehold_actors::domain::types::MarketId;

use crate::{
    streams::rig::Exchange,
    support::{in_time, metrics},
};

const TRADES: usize = 24;

#[tokio::test]
async fn followers_on_every_thread_see_each_concurrent_trade_and_end_with_a_drain() {
    let mut exchange = Exchange::start(3, &[("FRONTEND_THREADS", "3")]).await;
    let (operator, market) = (exchange.node(0), exchange.node(0).market(1).await);
    let (token, _) = (operator.account(1).await, operator.account(2).await);
    let (user, path) = (operator.with_token(&json!(token)), format!("/v1/stream?markets={market}"));
    let mut followers = join_all((0..6).map(|_| user.sse(&path))).await;
    for follower in &mut followers {
        follower.until(|message| message.name == "image").await;
    }

    join_all((0..TRADES).map(|_| operator.trade(market, 1, 2, 200))).await;
    for follower in &mut followers {
        let (mut fills, mut trades) = (0, 0);
        let all = follower.until(|message| {
            fills += usize::from(message.name == "fill");
            trades += message.json["trades"].as_array().map_or(0, Vec::len);
            fills.min(trades) >= TRADES
        });
        all.await;
        assert_eq!((fills, trades), (TRADES, TRADES));
    }
    let mut native = exchange.quic(&user).feed_detailed(MarketId(market), Some(0));
    let Some(Ok(MarketItem::Image(image))) = in_time("an image", native.next()).await else { panic!("no image") };
    assert_eq!(image.missed.unwrap().trades.len(), TRADES);

    let text = metrics::of(&format!("http://{}", exchange.cluster.nodes()[0].http)).await;
    assert!(text.contains("\nstakehold_frontend_threads 3\n"), "{text}");
    assert_eq!(text.matches("\nstakehold_thread_busy_seconds_total{").count(), 4, "{text}");

    assert!(exchange.cluster.stop(0).await);
    for mut follower in followers {
        in_time("the end of a stream", async { while follower.try_next().await.is_some() {} }).await;
    }
    let log = std::fs::read_to_string(exchange.cluster.nodes()[0].log()).unwrap();
    assert!(!log.contains("panicked") && !log.contains("did not finish"), "{log}");
}
