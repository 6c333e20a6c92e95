//! `HEAD`, and the headers that change an answer.

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::{
    Served, contract,
    raw::{Answer, ask, request, send},
    served,
};
use crate::{frontend::testing::OPERATOR_TOKEN, protocol::endpoints::ROUTES};

const DEPOSIT: &str = "/v1/accounts/7/deposit";

pub(super) async fn ask_with(served: &Served, header: &str, method: &str, path: &str, body: &str) -> Answer {
    let text = String::from_utf8(request(method, path, Some(OPERATOR_TOKEN), body)).unwrap();
    send(served.address, text.replacen("\r\n", &format!("\r\n{header}\r\n"), 1).as_bytes()).await
}

#[tokio::test]
async fn head_gets_the_status_and_headers_of_get_and_no_body() {
    let served = served().await;
    served.tap.make_trouble();
    for path in ["/livez", "/console/", "/readyz", "/openapi.json", "/v1/markets", "/v1/markets/100001024/feed"] {
        let mut stream = TcpStream::connect(served.address).await.unwrap();
        stream.write_all(&request("HEAD", path, Some(OPERATOR_TOKEN), "")).await.unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        let head = Answer { status: head[9..12].parse().unwrap(), head: head.into(), body: body.into() };
        let get = ask(served.address, "GET", path, OPERATOR_TOKEN, "").await;
        assert_eq!((head.status, body), (get.status, ""), "{path}");
        for name in ["content-type", "content-length"] {
            assert_eq!(head.header(name), get.header(name), "{path}");
        }
    }
}

#[tokio::test]
async fn a_feed_tells_proxies_not_to_buffer() {
    let served = served().await;
    let feed = ask(served.address, "GET", "/v1/markets/100001024/feed", OPERATOR_TOKEN, "").await;
    assert_eq!(feed.header("x-accel-buffering"), Some("no"));
}

#[tokio::test]
async fn the_idempotency_key_is_the_reference_wherever_the_document_says_so() {
    let served = served().await;
    let both = ask_with(&served, r#"Idempotency-Key: "k""#, "POST", DEPOSIT, r#"{"amount":1,"reference":"k"}"#).await;
    assert_eq!(both.json()["reference"], "k");
    served.tap.calls.lock().unwrap().clear();
    let document: serde_json::Value = serde_json::from_slice(&crate::frontend::http::openapi::JSON).unwrap();
    for route in ROUTES.iter().filter(|route| route.body.is_some() && route.name != "preview_correction") {
        let path = super::sample_path(route);
        let mut body = contract::body(route.name);
        body.as_object_mut().unwrap().remove("reference");
        let answer = ask_with(&served, "Idempotency-Key: k-1", route.method.as_str(), &path, &body.to_string()).await;
        let calls = std::mem::take(&mut *served.tap.calls.lock().unwrap());
        let used = calls.iter().find_map(|call| Some(call.request.spec().reference?.as_str()));
        // A correction is no call, but its refusal names the reference.
        let refused = (route.name == "correct").then(|| answer.json());
        let used = refused.as_ref().map_or(used, |body| body["error"]["reference"].as_str());
        let parameters = &document["paths"][route.path][route.method.as_str().to_lowercase()]["parameters"];
        let documented = parameters.as_array().unwrap().iter().any(|p| p["name"] == "Idempotency-Key");
        assert_eq!(used, documented.then_some("k-1"), "{}", route.name);
    }
}

#[tokio::test]
async fn an_idempotency_key_that_cannot_be_honoured_is_an_error() {
    let served = served().await;
    for (key, path, body) in [
        ("k", DEPOSIT, r#"{"amount":1,"reference":"other"}"#),
        ("", DEPOSIT, r#"{"amount":1}"#),
        ("two words", DEPOSIT, r#"{"amount":1}"#),
        ("k\r\nIdempotency-Key: other", DEPOSIT, r#"{"amount":1}"#),
        ("k", "/v1/accounts", r#"{"name":"A"}"#),
        ("k", "/v1/markets/100001024/orders/cancel", r#"{"account":7,"orders":[{"order":1,"reduction":5}]}"#),
    ] {
        let answer = ask_with(&served, &format!("Idempotency-Key: {key}"), "POST", path, body).await;
        assert!(answer.status == 400 && answer.message().contains("`Idempotency-Key`"), "{key}: {}", answer.body);
    }
    assert_eq!(served.tap.asked(), 0);
}

#[tokio::test]
async fn metrics_come_in_the_preferred_format() {
    let served = served().await;
    served.tap.make_trouble();
    for (accept, is_text) in [
        ("*/*", false),
        ("application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1", false),
        ("text/plain;version=0.0.4;q=1, */*;q=0.1", true),
        ("text/plain", true),
    ] {
        let answer = ask_with(&served, &format!("Accept: {accept}"), "GET", "/metrics", "").await;
        let has = |line| answer.body.lines().any(|found| found == line);
        assert_eq!(answer.header("content-type").unwrap().starts_with("text/plain"), is_text, "{accept}");
        assert_eq!((has("# TYPE stakehold_fsyncs_total counter"), has("# EOF")), (is_text, !is_text), "{accept}");
        assert!(has(r#"stakehold_outbox_age_seconds{cell="3"} 1.5"#), "{accept}");
    }
}
