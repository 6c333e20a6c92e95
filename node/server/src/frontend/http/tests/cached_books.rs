//! `GET …/book?cached=1`.

use std::sync::atomic::Ordering::Relaxed;

use serde_json::Value;
use stakehold_actors::api::{MarketDelta, Response};
use stakehold_raft::seam::Clock as _;

use super::{
    Served,
    feeds::{deltas, scripted},
    raw::ask,
};
use crate::frontend::testing::{ADA_TOKEN, MARKET, feed::FeedState};

async fn book(served: &Served, query: &str) -> (u16, Value) {
    let answer = ask(served.address, "GET", &format!("/v1/markets/{MARKET}/book?{query}"), ADA_TOKEN, "").await;
    (answer.status, answer.json())
}

#[tokio::test]
async fn a_cached_book_follows_one_feed_and_never_asks_the_leader() {
    let served = scripted().await;
    assert!(book(&served, "cached=1").await.1["age_ms"].is_u64());
    let at = served.clock.now_ms();
    deltas(20).into_iter().for_each(|delta| served.tap.scripted_feed().push(MarketDelta { at, ..delta }));
    let mut cached = book(&served, "cached=true").await.1;
    assert_eq!((served.tap.asked(), served.tap.scripted_feed().opened.load(Relaxed)), (0, 1));
    assert_eq!(cached.as_object_mut().unwrap().remove("age_ms"), Some(0.into()));
    served.tap.answer_next(Ok(Response::Book(served.tap.scripted_feed().book())));
    assert_eq!(cached, book(&served, "").await.1);

    let levels = |book: &Value| book["runners"][0]["to_back"].as_array().unwrap().clone();
    assert!(levels(&cached).len() > 1);
    assert_eq!(levels(&book(&served, "cached=1&depth=1&virtual=1").await.1), levels(&cached)[..1]);
}

#[tokio::test]
async fn a_feed_that_has_ended_or_has_a_gap_is_not_read() {
    let served = scripted().await;
    book(&served, "cached=1").await;
    served.tap.scripted_feed().state.send_replace(FeedState::CutOff);
    assert_eq!(book(&served, "cached=1").await.0, 503);
    served.tap.scripted_feed().state.send_replace(FeedState::Live);
    assert!(book(&served, "cached=1").await.1["age_ms"].is_u64());

    // More changes than the script buffers.
    served.tap.scripted_feed().state.send_replace(FeedState::SlowImages);
    deltas(100).into_iter().for_each(|delta| served.tap.scripted_feed().push(delta));
    let (status, from_leader) = book(&served, "cached=1").await;
    assert_eq!((status, from_leader.get("age_ms"), served.tap.asked()), (200, None, 1));
    served.tap.scripted_feed().state.send_replace(FeedState::Live);
    let cached = book(&served, "cached=1").await.1;
    assert!(cached["age_ms"].is_u64() && cached["sequence"] == 110, "{cached}");
}

#[tokio::test]
async fn a_cached_read_is_checked_like_any_other() {
    let served = scripted().await;
    for query in ["cached=1&traded=1", "cached=1&depth=0", "cached=2"] {
        assert_eq!(book(&served, query).await.0, 400, "{query}");
    }
    assert_eq!(served.tap.scripted_feed().opened.load(Relaxed), 0);
    let unknown = ask(served.address, "GET", "/v1/markets/100002048/book?cached=1", ADA_TOKEN, "").await;
    assert_eq!(unknown.code(), "UNKNOWN_MARKET");
}
