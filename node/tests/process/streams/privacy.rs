//! No stream gives an account another's data, or outlives its token.

use futures::{
    FutureExt as _, Stream, StreamExt as _,
    future::{LocalBoxFuture, join_all},
};
use serde_json::json;
use stakehold::protocol::events::{EventType, Selection};
use stakehold_actors::domain::types::MarketId;

use crate::{
    streams::rig::Exchange,
    support::{client::Caller, eventually, in_time},
};

const OWN: u64 = 7_111_111_111;
const OTHER: u64 = 7_222_222_222;

/// What a stream has sent so far.
type Transcript = std::cell::RefCell<String>;

/// Appends the items to the transcript until the stream ends.
fn record<'a>(items: impl Stream<Item: std::fmt::Debug> + 'a, to: &'a Transcript) -> LocalBoxFuture<'a, ()> {
    items
        .for_each(move |item| async move { to.borrow_mut().push_str(&format!("{item:?}\n").to_lowercase()) })
        .boxed_local()
}

async fn sse(user: &Caller, path: &str) -> impl Stream<Item = String> + use<> {
    futures::stream::unfold(
        user.sse(path).await,
        |mut stream| async move { Some((stream.try_next().await?.text, stream)) },
    )
}

#[tokio::test]
async fn every_stream_shows_only_the_accounts_own_data_and_ends_with_its_token() {
    let exchange = Exchange::start(3, &[]).await;
    let (operator, market) = (exchange.node(0), exchange.node(0).market(1).await);
    let (own, _) = (operator.with_token(&json!(operator.account(OWN).await)), operator.account(OTHER).await);
    let ticket = own.ok("POST", "/v1/stream/tickets", json!({})).await["ticket"].as_str().unwrap().to_owned();
    operator.trade(market, OWN, OTHER, 100).await;
    let browser = exchange.node(1).with_token(&json!(""));
    let status = async |path: &str| browser.send("GET", &format!("{path}?ticket={ticket}"), &json!({})).await.0;
    eventually("the other node accepts the ticket", async || status("/v1/markets/5/feed").await == 404).await;
    assert_eq!(status("/v1/accounts/me").await, 401, "a ticket opens only streams");

    let all = format!("cursor=start&types={}", EventType::ALL.map(EventType::name).join(","));
    let everything = Selection { cursor: Some("start".into()), types: EventType::ALL.into(), cells: Vec::new() };
    let (private, public, native) = (<[Transcript; 7]>::default(), <[Transcript; 4]>::default(), exchange.quic(&own));
    let streams = join_all([
        record(sse(&own, "/v1/events").await, &private[0]),
        record(sse(&own, &format!("/v1/events?{all}")).await, &private[1]),
        record(sse(&browser, &format!("/v1/events?{all}&ticket={ticket}")).await, &private[2]),
        record(sse(&own, &format!("/v1/stream?markets={market}")).await, &private[3]),
        record(sse(&browser, &format!("/v1/stream?markets={market}&{all}&ticket={ticket}")).await, &private[4]),
        record(native.events(Selection::default()), &private[5]),
        record(native.events(everything), &private[6]),
        record(sse(&own, &format!("/v1/markets/{market}/feed?after=0")).await, &public[0]),
        record(sse(&browser, &format!("/v1/markets/{market}/feed?ticket={ticket}")).await, &public[1]),
        record(native.feed(MarketId(market)).await.unwrap(), &public[2]),
        record(native.feed_detailed(MarketId(market), Some(0)), &public[3]),
    ]);
    let all_have = |transcripts: &[Transcript], word: &str| transcripts.iter().all(|text| text.borrow().contains(word));
    let activity = async {
        eventually("the native streams are open", async || all_have(&private[5..], "cursor")).await;
        operator.trade(market, OWN, OTHER, 200).await;
        operator.trade(market, OTHER, OWN, 900).await;
        operator.get("/v1/audit").await;
        // One record holds the settlement postings of both accounts.
        operator.submit(&format!("/v1/markets/{market}/settle"), json!({"winners": [1]})).await;
        eventually("the settlement is streamed", async || {
            all_have(&private, "clearing") && all_have(&public, "closed")
        })
        .await;
        operator.ok("DELETE", &format!("/v1/accounts/{OWN}/tokens"), json!({})).await;
        eventually("the ticket is void", async || status("/v1/markets/5/feed").await == 401).await;
        let is_revoked = async || own.send("GET", "/v1/accounts/me", &json!({})).await.0 == 401;
        eventually("the token is void", is_revoked).await;
        operator.submit(&format!("/v1/accounts/{OWN}/deposit"), json!({"amount": 987_654_321})).await;
        operator.ok("POST", &format!("/v1/markets/{market}/finalise"), json!({})).await;
    };
    tokio::join!(in_time("all streams end", streams), activity);

    let orders = operator.get(&format!("/v1/orders?account={OTHER}&market={market}")).await;
    let mut secrets: Vec<_> =
        orders["orders"].as_array().unwrap().iter().map(|order| order["order"].to_string()).collect();
    assert_eq!(secrets.len(), 3);
    secrets.extend([OTHER.to_string(), "checkpoint".into(), "987654321".into()]);
    for (index, text) in private.iter().chain(&public).map(Transcript::borrow).enumerate() {
        assert_eq!(secrets.iter().find(|secret| text.contains(*secret)), None, "stream {index}");
        assert_eq!(text.contains(&OWN.to_string()) && text.contains("taker"), index < private.len(), "stream {index}");
    }
}
