//! Other spellings of a request reach the backend as the same call.

use super::{raw::ask, served};
use crate::frontend::testing::OPERATOR_TOKEN;

const MARKET: &str = r#"{"reference":"r","event":5,"name":"W","start":1811854800000,
    "runners":[{"id":2,"name":"A"},{"id":1,"name":"B"}]}"#;
const ORDER: &str = r#"{"reference":"r","account":7,"orders":[{"runner":1,"side":"BACK","price":350,"size":1000}]}"#;

#[tokio::test]
async fn equivalent_requests_make_the_same_call() {
    let served = served().await;
    let call = async |method, path: &str, body: &str| {
        let answer = ask(served.address, method, path, OPERATOR_TOKEN, body).await;
        assert!(answer.status < 300, "{path} {body}: {}", answer.body);
        served.tap.last().request
    };
    let (market, order) = (("POST", "/v1/markets", MARKET), ("POST", "/v1/markets/100001024/orders", ORDER));
    for ((method, path, body), from, to) in [
        (market, "/markets", "/markets/"),
        (market, "{", "\u{feff}{"),
        (market, "{", r#"{"event_name":null,"winners":null,"complete":null,"min_stake":null,"#),
        (market, r#""id":2,"#, ""),
        (market, r#""id":1"#, r#""id":null"#),
        (market, "1811854800000", r#""2027-06-01T15:00:00+02:00""#),
        (market, "1811854800000", r#""2027-06-01t13:00:00.000z""#),
        (market, "1811854800000", "1.8118548E12"),
        (order, "350", "350.0"),
        (order, "BACK", "back"),
        (order, "[{", r#"[{"persistence":null,"post_only":null,"#),
        (("GET", "/v1/orders?account=7&open=1", ""), "=1", "=true"),
        (("GET", "/v1/orders?account=7&open=0", ""), "=0", "=False"),
        (("GET", "/v1/accounts/7", ""), "7", "7/"),
    ] {
        assert!(path.contains(from) || body.contains(from), "{from}");
        let varied = call(method, &path.replacen(from, to, 1), &body.replacen(from, to, 1)).await;
        assert_eq!(varied, call(method, path, body).await, "{to}");
    }
}
