//! HTTP/3 gives the same answers and has the same limits as the other versions.

mod client;

use std::time::Duration;

use futures::FutureExt as _;
use h3::error::Code;
use stakehold_actors::api::{Principal, Response};

use self::client::{Server, close_code, read, read_until, request};
use super::raw::ask;
use crate::frontend::{
    service::limits::Limits,
    testing::{ADA, ADA_TOKEN, samples::account_view},
};

const PLACE: &str = "/v1/markets/100001024/orders";
const FEED: &str = "/v1/markets/100001024/feed";
const BET: &str = r#"{"reference":"r","runner":1,"side":"BACK","price":350,"size":500}"#;
const SHORT: Duration = Duration::from_millis(200);
const NEVER: Duration = Duration::from_hours(1);

async fn until(condition: impl Fn() -> bool) {
    let poll = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(50), poll).await.expect("the condition never held");
}

#[tokio::test]
async fn answers_equal_those_over_tcp_which_announce_http3() {
    let server = Server::start(Limits::default()).await;
    server.served.api.announce_http3(9081);
    let mut client = server.client().await;
    let framed = [&BET[..9], "", &BET[9..]];
    for (method, path, parts) in [
        ("POST", PLACE, &framed[..]),
        ("GET", "/v1/markets", &[]),
        ("GET", "/openapi.json", &[]),
        ("GET", "/console/", &[]),
    ] {
        let tcp = ask(server.served.address, method, path, ADA_TOKEN, &parts.concat()).await;
        let response = client.ask(request(method, path), parts).await;
        assert_eq!((response.status().as_u16(), response.body()), (200, &tcp.body), "{path}");
        assert_eq!(response.headers()["content-length"], tcp.header("content-length").unwrap());
        assert_eq!(response.headers()["date"], "Tue, 14 Nov 2023 22:13:20 GMT");
        assert_eq!((tcp.header("alt-svc"), response.headers().get("alt-svc")), (Some(r#"h3=":9081"; ma=3600"#), None));
    }
    let head = client.ask(request("HEAD", "/livez"), &[]).await;
    assert!(head.body().is_empty() && head.headers()["content-length"] == "3");
    let metrics = client.ask(request("GET", "/metrics"), &[]).await;
    assert!(metrics.body().contains(r#"stakehold_http_requests_total{route="place",status="2xx"} 2"#));
}

#[tokio::test]
async fn a_quiet_feed_frees_its_slot_when_the_client_cancels_or_disconnects() {
    for disconnects in [false, true] {
        let server = Server::start(Limits { account_feeds: 1, feed_heartbeat: NEVER, ..Limits::default() }).await;
        let mut client = server.client().await;
        let mut feed = client.send(request("GET", FEED), &[]).await;
        assert_eq!(feed.recv_response().await.unwrap().status(), 200);
        read_until(&mut feed, "event: image").await;
        ask(server.served.address, "POST", PLACE, ADA_TOKEN, BET).await;
        read_until(&mut feed, "event: delta").await;
        assert_eq!(client.ask(request("GET", FEED), &[]).await.status(), 429);
        if disconnects {
            client.connection.close(0_u32.into(), b"")
        } else {
            drop(feed)
        }
        until(|| server.served.api.enter_feed(Principal::Account(ADA)).is_ok()).await;
    }
}

#[tokio::test]
async fn a_bad_request_fails_alone_and_reaches_no_backend() {
    let server = Server::start(Limits { body_bytes_max: 100, ..Limits::default() }).await;
    let mut client = server.client().await;
    let place = || request("POST", PLACE);
    for (request, parts, status) in [
        (place(), &[BET, BET][..], 413),
        (place().header("content-length", 101), &[], 413),
        (place().header("content-length", BET.len() + 1), &[BET], 400),
        (place().header("content-length", BET.len() - 1), &[BET], 400),
        (place().header("x-padding", "a".repeat(17 << 10)), &[BET], 431),
    ] {
        let response = client.ask(request, parts).await;
        assert_eq!((response.status().as_u16(), response.headers().get("connection")), (status, None));
    }
    assert_eq!(server.served.tap.asked(), 0);
    assert_eq!(client.ask(place().header("content-length", BET.len()), &[BET]).await.status(), 200);
}

#[tokio::test]
async fn a_slow_upload_gets_408() {
    let server = Server::start(Limits { body_time: SHORT, ..Limits::default() }).await;
    let mut client = server.client().await;
    assert_eq!(read(client.open(request("POST", PLACE)).await).await.status(), 408);
}

#[tokio::test]
async fn silence_and_slow_headers_end_a_connection() {
    let server = Server::start(Limits { header_time: SHORT, ..Limits::default() }).await;
    let (silent, slow) = (server.dial().await, server.dial().await);
    let mut stream = slow.open_bi().await;
    if let Ok((send, _)) = &mut stream {
        let _ = send.write_all(&[0x01, 0x10]).await;
    }
    assert_eq!([close_code(&silent).await, close_code(&slow).await], [Code::H3_NO_ERROR; 2]);
}

#[tokio::test]
async fn oversized_and_misplaced_frames_are_refused_before_their_payload() {
    let server = Server::start(Limits::default()).await;
    for (streams, bytes, code) in [
        // `HEADERS` of 128 KiB; `HEADERS` of 60 KiB on each of nine streams; `SETTINGS`.
        (1, &[0x01, 0x80, 0x02, 0x00, 0x00][..], Code::H3_EXCESSIVE_LOAD),
        (9, &[0x01, 0x80, 0x00, 0xf0, 0x00], Code::H3_EXCESSIVE_LOAD),
        (1, &[0x04, 0x10], Code::H3_FRAME_UNEXPECTED),
    ] {
        let (connection, mut open) = (server.dial().await, Vec::new());
        for _ in 0..streams {
            let mut stream = connection.open_bi().await.unwrap();
            stream.0.write_all(bytes).await.unwrap();
            open.push(stream);
        }
        assert_eq!(close_code(&connection).await, code);
    }
}

#[tokio::test]
async fn connections_and_streams_are_limited() {
    let server = Server::start(Limits { connections_max: 1, per_connection_max: 2, ..Limits::default() }).await;
    let first = server.dial().await;
    let _streams = (first.open_bi().await.unwrap(), first.open_bi().await.unwrap());
    assert!(first.open_bi().now_or_never().is_none());
    // QUIC may hide the code of a close that coincides with the handshake, so the metrics identify the cause.
    server.dial().await.closed().await;
    let metrics = String::from_utf8(server.served.api.metrics.text(0, 0, 0).into()).unwrap();
    assert!(metrics.contains("stakehold_connections 1\n") && metrics.contains("turned_away_total 1\n"), "{metrics}");
}

#[tokio::test]
async fn an_unread_response_holds_its_budget_until_it_is_cancelled() {
    let server = Server::start(Limits { unread_bytes_max: 64 << 10, ..Limits::default() }).await;
    let has_room = || server.served.api.unread.room(Principal::Account(ADA), 8 << 10).is_ok();
    server.served.tap.answer_next(Ok(Response::Account(account_view(ADA, "a".repeat(200 << 10)))));
    let mut client = server.client().await;
    let mut unread = client.send(request("GET", "/v1/accounts/7"), &[]).await;
    assert_eq!(unread.recv_response().await.unwrap().status(), 200);
    assert!(!has_room());
    drop(unread);
    until(has_room).await;
}

#[tokio::test]
async fn a_drain_ends_feeds_finishes_requests_and_rejects_new_ones() {
    let server = Server::start(Limits { drain_time: NEVER, ..Limits::default() }).await;
    let (mut client, tap) = (server.client().await, &server.served.tap);
    let mut feed = client.send(request("GET", FEED), &[]).await;
    feed.recv_response().await.unwrap();
    tap.hold(true);
    let before = tap.asked();
    let bet = client.send(request("POST", PLACE), &[BET]).await;
    until(|| tap.asked() > before).await;
    server.served.stop.cancel();
    while feed.recv_data().await.unwrap().is_some() {}
    let late = client.send(request("POST", PLACE), &[BET]).await.recv_response().await.unwrap_err();
    assert!(late.to_string().contains("H3_REQUEST_REJECTED"), "{late}");
    assert!(!server.task.is_finished());
    tap.hold(false);
    assert_eq!((read(bet).await.status().as_u16(), tap.asked()), (200, before + 1));
    assert_eq!(close_code(&client.connection).await, Code::H3_NO_ERROR);
    server.task.await.unwrap();
}
