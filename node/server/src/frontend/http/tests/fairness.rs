//! One client cannot monopolise a node's memory, slots or CPU time.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::Empty;
use hyper_util::rt::{TokioExecutor, TokioIo};
use stakehold_actors::{
    api::{AccountView, ApiError, Request, Response},
    domain::types::AccountId,
};
use tokio::{io::AsyncWriteExt as _, net::TcpStream};

use super::{
    Served,
    feeds::Follower,
    raw::{Answer, ask, read, request, send},
    sample_path, served, served_with,
};
use crate::{
    frontend::{
        service::{
            RequestContext,
            limits::Limits,
            upload::{Purpose, Sender},
        },
        testing::{
            ADA, ADA_TOKEN, MARKET, OPERATOR_TOKEN,
            samples::{account_view, order_view},
        },
    },
    protocol::endpoints::{Access, ROUTES},
};

/// A cancel that succeeds however often it is sent.
const CANCEL: (&str, &str) = ("POST", "/v1/markets/100001024/orders/cancel");

async fn ask_as(served: &Served, token: &str, call @ (method, path): (&str, &str)) -> Answer {
    ask(served.address, method, path, token, if call == CANCEL { r#"{"orders":[{"order":1}]}"# } else { "" }).await
}

#[tokio::test]
async fn a_refusal_is_short_whatever_it_quotes() {
    let served = served().await;
    for key in ["a", "🐎", "\\u0001"] {
        let body = format!(r#"{{"{}":1}}"#, key.repeat(2_500));
        let answer = ask(served.address, "POST", "/v1/heartbeat", ADA_TOKEN, &body).await;
        assert_eq!(answer.code(), "INVALID");
        assert!(answer.body.len() < 4_096 && answer.message().contains("`timeout_ms`"), "{}", answer.body.len());
    }
    let answer = send(served.address, &request("GET", &format!("/livez?{}", "a".repeat(15_000)), None, "")).await;
    assert!(answer.code() == "INVALID" && answer.body.len() < 4_096);
}

#[tokio::test]
async fn unfinished_bodies_leave_capacity_for_other_accounts_and_the_operator() {
    let hour = Duration::from_secs(3_600);
    let served = served_with(Limits { body_bytes_in_flight_max: 400, body_time: hour, ..Limits::default() }).await;
    let heartbeat = format!("{:101}", r#"{"timeout_ms":0}"#);
    let mut unfinished = Vec::new();
    for account in 1..=4 {
        let token = served.tap.new_token(AccountId(account)).await;
        let whole = request("POST", "/v1/heartbeat", Some(&token), &heartbeat);
        for is_first in [true, false] {
            let mut stream = TcpStream::connect(served.address).await.unwrap();
            stream.write_all(&whole[..whole.len() - 1]).await.unwrap();
            if is_first {
                while served.api.uploads.of_accounts() < account as usize * 100 {
                    tokio::task::yield_now().await;
                }
                unfinished.push(stream);
            } else {
                assert_eq!(read(&mut stream).await.status, 503, "it has its quarter");
            }
        }
    }
    assert_eq!(ask(served.address, "POST", "/v1/heartbeat", ADA_TOKEN, "{}").await.status, 503);
    let suspend = format!("/v1/markets/{MARKET}/suspend");
    assert_eq!(ask(served.address, "POST", &suspend, OPERATOR_TOKEN, "{}").await.status, 200);
    drop(unfinished);
    while served.api.uploads.of_accounts() > 0 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn feeds_are_limited_per_account() {
    let served = served_with(Limits { account_feeds: 2, ..Limits::default() }).await;
    let feeds = [Follower::connect(&served, None).await, Follower::connect(&served, None).await];
    let path = format!("/v1/markets/{MARKET}/feed");
    let answer = ask(served.address, "GET", &path, ADA_TOKEN, "").await;
    assert_eq!((answer.status, answer.code().as_str()), (429, "TOO_MANY_REQUESTS"));
    let bob = served.tap.new_token(AccountId(8)).await;
    assert_eq!(ask(served.address, "GET", &path, &bob, "").await.status, 200);
    drop(feeds);
    while served.api.feeds.followed() > 0 {
        tokio::task::yield_now().await;
    }
    Follower::connect(&served, None).await;
}

#[tokio::test]
async fn a_stalled_reader_cannot_block_a_graceful_shutdown() {
    let (header_time, brief) = (Duration::from_secs(2), Duration::from_millis(10));
    let limits =
        Limits { connections_max: 4, header_time, body_time: brief, answer_time_max: brief, ..Limits::default() };
    let (served, mut kept) = (served_with(limits).await, Vec::new());
    for _ in 0..4 {
        let stream = TokioIo::new(TcpStream::connect(served.address).await.unwrap());
        let mut stalled = hyper::client::conn::http2::Builder::new(TokioExecutor::new());
        let (mut client, connection) = stalled.initial_stream_window_size(0).handshake(stream).await.unwrap();
        tokio::spawn(connection);
        let health = hyper::Request::get("http://x/livez").body(Empty::<Bytes>::new()).unwrap();
        kept.push((client.send_request(health).await.unwrap(), client));
    }
    let bodies = kept.iter_mut().map(|(answer, _)| http_body_util::BodyExt::frame(answer.body_mut()));
    let first = tokio::time::timeout(Duration::from_secs(120), futures::future::select_all(bodies)).await;
    assert!(matches!(first.expect("a place comes free").0, Some(Err(_))));
}

#[tokio::test]
async fn debt_for_expensive_calls_blocks_only_their_kind() {
    let wallet = Response::Account(AccountView { markets: vec![MARKET; 500], ..account_view(ADA, "Ada".into()) });
    let (cancel, list) = (("POST", "/v1/orders/cancel-all"), ("GET", "/v1/orders"));
    // A list in progress waits for its second page instead of failing.
    let long = (("GET", "/v1/orders?market=100001024"), Response::Orders(vec![order_view(); 5_000]), cancel);
    for (call, first_answer, other_kind) in [(cancel, wallet.clone(), list), (list, wallet, cancel), long] {
        let served = served_with(Limits { account_rate: 1_000, account_burst: 40, ..Limits::default() }).await;
        let ask = async |call| ask_as(&served, ADA_TOKEN, call).await;
        served.tap.answer_next(Ok(first_answer));
        assert_eq!((ask(call).await.status, served.tap.asked()), (200, 2), "{call:?}");
        let again = ask(call).await;
        assert_eq!((again.status, again.json()["error"]["retry_after_ms"].as_u64()), (429, Some(50 - 40)), "{call:?}");
        for other in [other_kind, CANCEL] {
            assert_eq!(ask(other).await.status, 200, "{other:?} after {call:?}");
        }
        served.clock.passed_ms.fetch_add(10, std::sync::atomic::Ordering::Relaxed);
        assert_eq!(ask(call).await.status, 200, "{call:?}");
    }
}

#[tokio::test]
async fn cancel_all_runs_even_if_its_cost_is_unknown() {
    let served = served().await;
    served.tap.answer_next(Err(ApiError::Busy { retry_after_ms: 100 }));
    assert_eq!(ask(served.address, "POST", "/v1/orders/cancel-all", ADA_TOKEN, "").await.status, 200);
    assert_eq!(served.tap.last().request, Request::CancelAll { account: ADA, market: None });
}

#[tokio::test]
async fn a_customer_reaches_no_route_that_takes_a_large_body() {
    let served = served().await;
    for route in ROUTES.iter().filter(|route| route.access != Access::Operator && route.body.is_some()) {
        let bytes_max = route.body_limit();
        assert!(bytes_max <= 256 << 10, "{}", route.name);
        for (bytes, is_too_large) in [(bytes_max, false), (bytes_max + 1, true)] {
            let body = " ".repeat(bytes);
            let answer = ask(served.address, route.method.as_str(), &sample_path(route), ADA_TOKEN, &body).await;
            assert_eq!(answer.status == 413, is_too_large, "{} {bytes}", route.name);
        }
    }
}

#[tokio::test]
async fn a_wide_passkey_is_refused_before_the_request_waits() {
    let served = served().await;
    let body = format!(r#"{{"ticket":"t","passkey":[{}]}}"#, [r#"{"":0}"#; 32].join(","));
    let answer = send(served.address, &request("POST", "/v1/login/factor", None, &body)).await;
    assert!(answer.status == 400 && answer.message().contains("more than 64 values"), "{}", answer.message());
}

#[tokio::test]
async fn anonymous_bodies_have_a_share_for_each_address_and_purpose() {
    let served = served().await;
    let reserve = |purpose, host: u8, bytes| {
        served.api.uploads.reserve(Sender::Anonymous(purpose, [192, 0, 2, host].into()), bytes)
    };
    let mut held = vec![reserve(Purpose::Webhook, 0, 1 << 20).unwrap()];
    assert!(reserve(Purpose::Webhook, 0, 1).is_none());
    held.extend((1..16).map(|host| reserve(Purpose::Webhook, host, 1 << 20).unwrap()));
    assert!(reserve(Purpose::Webhook, 16, 1).is_none() && reserve(Purpose::Login, 0, 1).is_some());
}

#[tokio::test]
async fn debt_for_reads_blocks_only_that_accounts_reads_and_none_blocks_a_cancel() {
    let served = served().await;
    served.api.limit_work(50);
    let (read, cancel) = (("GET", "/v1/markets/100001024"), CANCEL);
    let bob = served.tap.new_token(AccountId(8)).await;
    let status = async |token: &str, call| ask_as(&served, token, call).await.status;
    let spend = async |token: &str, is_read| {
        let dear = async {
            let mut context = RequestContext::authenticate(&served.api, token, served.address.ip(), 0).await.unwrap();
            if is_read { context.begin_read() } else { context.prepay(1) }.unwrap();
            served.api.charge_work(Duration::from_millis(105));
        };
        served.api.metered(Some(served.address.ip()), std::pin::pin!(dear)).await;
    };
    spend(ADA_TOKEN, true).await;
    assert_eq!([status(ADA_TOKEN, read).await, status(ADA_TOKEN, cancel).await], [429, 200]);
    assert_eq!([status(&bob, read).await, status("", ("GET", "/metrics")).await], [200, 200]);
    served.clock.passed_ms.fetch_add(100, std::sync::atomic::Ordering::Relaxed);
    assert_eq!(status(ADA_TOKEN, read).await, 200);
    spend(ADA_TOKEN, false).await;
    assert_eq!([status(ADA_TOKEN, read).await, status(ADA_TOKEN, cancel).await], [429, 200]);
    assert_eq!(status(ADA_TOKEN, ("POST", "/v1/heartbeat")).await, 429);
    spend(OPERATOR_TOKEN, false).await;
    assert_eq!(status(OPERATOR_TOKEN, read).await, 200);
}

#[tokio::test]
async fn an_address_in_debt_can_only_read_and_authenticate() {
    let served = served().await;
    served.api.limit_work(50);
    let dear = async { served.api.charge_work(Duration::from_millis(105)) };
    served.api.metered(Some(served.address.ip()), std::pin::pin!(dear)).await;
    assert_eq!(send(served.address, &request("POST", "/v1/login", None, "{}")).await.status, 429);
    assert_eq!(send(served.address, &request("GET", "/readyz", None, "")).await.status, 200);
    assert_eq!(ask(served.address, "GET", "/v1/accounts/me", ADA_TOKEN, "").await.status, 200);
}
