//! The catalogue and trading routes: bad input, `me`, details and charges.

use stakehold_actors::{
    api::{Request, Response},
    domain::{
        reads::market_data::TradesPage,
        types::{OrderId, OrderView},
    },
};

use super::{raw::ask, served, served_with};
use crate::frontend::{
    service::limits::Limits,
    testing::{
        ADA, ADA_TOKEN, MARKET, OPERATOR_TOKEN,
        samples::{self, order_view},
    },
};

#[tokio::test]
async fn bad_input_names_its_cause_and_reaches_no_backend() {
    let served = served().await;
    let refused = async |method, path: &str, body: &str, cause: &str| {
        let answer = ask(served.address, method, &format!("/v1/{path}"), OPERATOR_TOKEN, body).await;
        assert!(answer.status == 400 && answer.message().contains(cause), "{path} {body}: {}", answer.body);
    };
    for (path, cause) in [
        ("markets?limit=201", "`limit` must be from 1 to 200"),
        ("markets?statuses=open,shut", "`SUSPENDED`"),
        ("markets?sports=golf", "`sports` does not fit"),
        ("markets?in_play=2", "`true` or `false`"),
        ("markets?text=100%ff", "`%25`"),
        ("markets?text=%ff", "UTF-8"),
        ("markets?text=a&text=b", "twice"),
        ("markets?from=1811808000", "milliseconds"),
        ("markets?from=2030-06-01T15:00", "15:00Z"),
        ("catalogue/events?from=2030-06-02&to=2030-06-01", "later than `to`"),
        ("markets/1/book?depth=0", "`depth`"),
        ("markets/1/prices?bucket_ms=60", "`bucket_ms`"),
        ("markets/1/trades?cursor=5", "an earlier page"),
        ("markets/1/orders?limit=4294967297", "`limit`"),
        ("markets/1/position", "`account`"),
        ("markets/me", "whole number"),
        ("accounts/7/cleared?cursor=1-2", "an earlier page"),
        ("accounts/me", "operator has no account"),
    ] {
        refused("GET", path, "", cause).await;
    }
    refused("DELETE", "accounts/me/tokens", "", "operator has no account").await;
    for (field, cause) in [
        (r#""event":2"#, "the path names event 1"),
        (r#""country":"GBR""#, "`country`"),
        (r#""venue":"a\nb""#, "`venue`"),
        (r#""open_date":1811808000"#, "not seconds"),
    ] {
        refused("PUT", "catalogue/events/1", &format!(r#"{{"name":"A",{field}}}"#), cause).await;
    }
    for (body, cause) in [
        ("{}", "changes nothing"),
        (r#"{"start":1811808000000,"clear_start":true}"#, "not both"),
        (r#"{"runner_names":[{"runner":1,"name":"A"},{"runner":1,"name":"B"}]}"#, "twice"),
    ] {
        refused("POST", "markets/1/update", body, cause).await;
    }
    for (field, cause) in [(r#""factor":100000"#, "runners[0].factor"), (r#""metadata":{"draw":5}"#, "metadata.draw")] {
        refused("POST", "markets", &format!(r#"{{"event":1,"name":"W","runners":[{{"name":"A",{field}}}]}}"#), cause)
            .await;
    }
    let orders = r#""account":7,"orders":[{"runner":1,"side":"BACK","price":350,"size":1000}]"#;
    for (field, cause) in [("order_ref", "each of the `orders`"), ("strategy_ref", "at most 15")] {
        refused("POST", "markets/1/orders", &format!(r#"{{{orders},"{field}":"0123456789abcdef"}}"#), cause).await;
    }
    assert_eq!(served.tap.asked(), 0);
}

#[tokio::test]
async fn a_plain_read_takes_one_request() {
    let served = served().await;
    for (path, request) in [
        ("/v1/markets/100001024/book", Request::Book { market: MARKET }),
        ("/v1/accounts/ME/", Request::GetAccount { account: ADA }),
    ] {
        assert_eq!(ask(served.address, "GET", path, ADA_TOKEN, "").await.status, 200);
        assert_eq!(served.tap.last().request, request);
    }
    assert_eq!(served.tap.asked(), 2);
}

#[tokio::test]
async fn every_page_of_an_accounts_orders_keeps_its_details() {
    let served = served().await;
    let page = (1..=1_000).map(|id| OrderView { order: OrderId(id), ..order_view() });
    served.tap.answer_next(Ok(Response::Orders(page.collect())));
    let list = ask(served.address, "GET", "/v1/orders?market=100001024", ADA_TOKEN, "").await.json();
    assert_eq!(list["orders"].as_array().unwrap().iter().filter(|order| order["order_ref"] == "o-1").count(), 1_001);
}

#[tokio::test]
async fn costly_market_data_delays_only_more_of_it() {
    let served = served_with(Limits { account_burst: 5, ..Limits::default() }).await;
    let trades = samples::trades().trades.repeat(1_000);
    served.tap.answer_next(Ok(Response::Trades(TradesPage { trades, ..samples::trades() })));
    for (route, status) in [("trades", 200), ("traded", 429), ("book?depth=3", 200), ("orders", 200)] {
        let answer = ask(served.address, "GET", &format!("/v1/markets/{MARKET}/{route}"), ADA_TOKEN, "").await;
        assert_eq!(answer.status, status, "{route}");
    }
}
