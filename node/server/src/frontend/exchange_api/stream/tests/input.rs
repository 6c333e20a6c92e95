//! Bad input, limits and sessions, and the parser's properties.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use proptest::{prelude::*, sample::Index, test_runner::RngSeed};
use serde_json::{Value, json};
use stakehold_raft::{CellId, journal::Position};
use tokio::{io::AsyncWriteExt as _, time::sleep};

use super::{
    client::{Client, authentication},
    exchange::{APP_KEY, Exchange, SESSION, SESSION_MS},
};
use crate::{
    frontend::exchange_api::stream::{
        connection::STALL_MAX,
        request::{Request, RequestId, parse},
        status::Code,
    },
    protocol::cursor::Cursor,
};

#[tokio::test(start_paused = true)]
async fn bad_bytes_close_the_connection_with_their_code() {
    let (node, long) = (Exchange::new().node(), [b"{\"op\":\"", &b"x".repeat(10 << 20)[..], b"\"}\r\n"].concat());
    let deep = format!("{{\"op\":{}{}}}\n", "[".repeat(30_000), "]".repeat(30_000));
    let cases: [(&[u8], _); 9] = [
        (b"", "TIMEOUT"),
        (b"{\"op\":\"heart", "TIMEOUT"),
        (b"{\"op\":\"heart\r\n", "INVALID_INPUT"),
        (b"\0\x01\x02", "INVALID_INPUT"),
        (b"{\"op\":\"\xff\"}\r\n", "INVALID_INPUT"),
        (b"GET / HTTP/1.1\r\n", "INVALID_INPUT"),
        (&long, "INVALID_INPUT"),
        (deep.as_bytes(), "INVALID_INPUT"),
        (b"\xef\xbb\xbf\r\n {\"op\":\"orderSubscription\"}\n", "NOT_AUTHORIZED"),
    ];
    for (case, (bytes, code)) in cases.into_iter().enumerate() {
        let mut client = Client::connect(&node).await;
        client.io().write_all(bytes).await.unwrap();
        assert_eq!(client.failure().await, code, "case {case}");
    }
}

#[tokio::test(start_paused = true)]
async fn bad_requests_close_the_connection_with_their_code() {
    let node = Exchange::new().node();
    let clock = |cluster| Cursor::new(cluster, [(CellId(0), Position { sequence: 999, at: 999 })].into()).to_string();
    let cases = [
        (json!({"op": "authentication", "session": SESSION}), "NO_APP_KEY"),
        (json!({"op": "authentication", "appKey": APP_KEY, "session": null}), "NO_SESSION"),
        (json!({"op": "authentication", "appKey": "x", "session": SESSION}), "INVALID_APP_KEY"),
        (json!({"op": "authentication", "appKey": APP_KEY, "session": "x"}), "INVALID_SESSION_INFORMATION"),
        (json!({}), "INVALID_INPUT"),
        (json!({"op": "raceSubscription"}), "INVALID_INPUT"),
        (json!({"op": "heartbeat", "id": "x".repeat(65)}), "INVALID_INPUT"),
        (json!({"op": "marketSubscription", "marketFilters": {}}), "INVALID_INPUT"),
        (json!({"op": "marketSubscription", "marketFilter": {"marketTypeCodes": ["WIN"]}}), "INVALID_INPUT"),
        (json!({"op": "marketSubscription", "marketDataFilter": {"fields": ["EX_ALL"]}}), "INVALID_INPUT"),
        (json!({"op": "marketSubscription", "marketFilter": {"bettingTypes": ["LINE"]}}), "INVALID_REQUEST"),
        (json!({"op": "orderSubscription", "orderFilter": {"accountIds": [2]}}), "INVALID_REQUEST"),
        (json!({"op": "orderSubscription", "clk": "start"}), "INVALID_CLOCK"),
        (json!({"op": "orderSubscription", "clk": clock("other")}), "INVALID_CLOCK"),
        (json!({"op": "orderSubscription", "clk": clock("test")}), "INVALID_CLOCK"),
        (json!({"op": "marketSubscription", "clk": clock("test")}), "INVALID_CLOCK"),
    ];
    for (request, code) in cases {
        let mut client = Client::log_in(&node).await;
        client.send(request.clone()).await;
        assert_eq!(client.failure().await, code, "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_subscriber_may_be_silent_and_not_within_a_line() {
    let node = Exchange::new().node();
    let mut idle = Client::log_in(&node).await;
    assert!(idle.read_for(14_900).await.is_empty());
    assert_eq!(idle.failure().await, "TIMEOUT");
    let mut subscriber = Client::subscribe(&node, json!({"op": "orderSubscription"})).await;
    subscriber.read_for(20_000).await;
    subscriber.io().write_all(b"{").await.unwrap();
    assert_eq!(subscriber.failure().await, "TIMEOUT");
}

#[tokio::test(start_paused = true)]
async fn a_stream_ends_with_its_node_or_its_session() {
    let exchange = Exchange::new();
    let (stopping, request) = (exchange.node(), json!({"op": "orderSubscription"}));
    let mut first = Client::subscribe(&stopping, request.clone()).await;
    let mut second = Client::subscribe(&exchange.node(), request).await;
    stopping.api.stop.cancel();
    assert_eq!(first.failure().await, "CONNECTION_FAILED");
    exchange.clock.passed_ms.store(SESSION_MS, Relaxed);
    assert_eq!(second.failure().await, "INVALID_SESSION_INFORMATION");
}

#[tokio::test(start_paused = true)]
async fn a_stream_ends_when_its_session_cannot_be_checked_for_a_minute() {
    let exchange = Exchange::new();
    let mut client = Client::subscribe(&exchange.node(), json!({"op": "orderSubscription"})).await;
    exchange.set_down(true);
    exchange.clock.passed_ms.store(SESSION_MS / 2, Relaxed);
    client.read_for(55_000).await;
    assert_eq!(client.failure().await, "UNEXPECTED_ERROR");
}

#[tokio::test(start_paused = true)]
async fn connections_and_requests_are_limited() {
    let (node, mut clients) = (Exchange::new().node(), Vec::new());
    for left in (0..32).rev() {
        let mut client = Client::connect(&node).await;
        assert_eq!(client.ask(authentication()).await["connectionsAvailable"], left);
        clients.push(client);
    }
    assert_eq!(Client::connect(&node).await.ask(authentication()).await["errorCode"], "MAX_CONNECTION_LIMIT_EXCEEDED");
    for _ in 32..1_000 {
        assert_eq!(clients[0].ask(json!({"op": "heartbeat"})).await["statusCode"], "SUCCESS");
    }
    assert_eq!(clients[0].ask(json!({"op": "heartbeat"})).await["errorCode"], "TOO_MANY_REQUESTS");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_never_reads_loses_its_connection() {
    let node = Exchange::new().node();
    let _stalled = Client::subscribe(&node, json!({"op": "orderSubscription", "heartbeatMs": 500})).await;
    sleep(STALL_MAX + Duration::from_secs(20)).await;
    assert_eq!(Client::connect(&node).await.ask(authentication()).await["connectionsAvailable"], 31);
}

fn subscription(id: i32, market: u32, number: i32) -> Value {
    json!({
        "op": "marketSubscription", "id": id, "heartbeatMs": number, "conflateMs": number, "segmentationEnabled": true,
        "marketFilter": {"marketIds": [format!("1.{market}")], "eventTypeIds": ["7"]},
        "marketDataFilter": {"fields": ["EX_LTP"], "ladderLevels": number},
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn spellings_agree_and_are_clamped(id: i32, market: u32, number in prop_oneof![-9..9_000_i32, any::<i32>()]) {
        let text = i32::to_string(&number);
        let loose = json!({
            "Op": "MarketSubscription", "id": id, "heartbeat_ms": text, "conflateMs": f64::from(number),
            "segmentationEnabled": "true", "clk": null, "initialClk": "", "comment": [{}],
            "marketFilter": {"marketIds": format!(" 1.{market} "), "eventTypeIds": [7, 7], "venues": null},
            "marketDataFilter": {"fields": "ex_ltp", "ladderLevels": text},
        });
        let parsed = parse(&subscription(id, market, number).to_string());
        prop_assert_eq!(&parsed, &parse(&loose.to_string()));
        let Ok((echoed, Request::Markets(terms, _, projection))) = parsed else { panic!("{parsed:?}") };
        prop_assert_eq!(echoed, Some(RequestId::Number(id.into())));
        let expected = [number.clamp(500, 5_000), number.clamp(0, 120_000), number.clamp(1, 10)];
        prop_assert_eq!([terms.heartbeat_ms as i32, terms.conflate_ms as i32, projection.levels as i32], expected);
    }

    #[test]
    fn damaged_lines_get_a_short_error(at: Index, cut in 0..8_usize, noise in r#"[\[\]{}",:\\e0-9-]{0,4}|\PC{0,900}"#) {
        let line = subscription(1, 2, 3).to_string();
        let (head, tail) = line.split_at(at.index(line.len()));
        prop_assert_eq!(parse(head).unwrap_err().code, Code::InvalidInput);
        let damaged = format!("{head}{noise}{}", &tail[cut.min(tail.len())..]);
        match parse(&damaged) {
            Ok(_) => prop_assert!(serde_json::from_str::<serde::de::IgnoredAny>(&damaged).is_ok()),
            Err(failure) => prop_assert!(failure.code == Code::InvalidInput && failure.message.len() < 600),
        }
    }
}
