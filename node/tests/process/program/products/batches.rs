//! Placing, replacing and amending several orders under one reference.

use serde_json::json;
use stakehold_actors::domain::types::Refusal;

use super::{DEPOSIT, Market, assert_fails, start};
use crate::program::user::refused;

#[tokio::test]
async fn a_batch_is_placed_whole_or_not_at_all_and_each_call_acts_once() {
    let cluster = start().await;
    let market = Market::open(&cluster, 2, json!({})).await;
    let back = |price: u32, size: i64| json!({"runner": 1, "side": "BACK", "price": price, "size": size});
    for (second, reason) in [
        (back(351, 1_000), "not on the odds ladder"),
        (back(350, DEPOSIT), "less available"),
        (json!({"runner": 1, "side": "BACK", "size": 1_000}), "`orders[1]` needs a `price`"),
        (json!({"runner": 1, "side": "LAY", "type": "MARKET_ON_CLOSE", "size": 1_000}), "needs a `liability`"),
        (json!({"runner": 1, "side": "lay", "type": "market_on_close", "liability": 1_000}), "no starting price"),
    ] {
        assert_fails(market.batch(1, json!([back(300, 1_000), second])).await, reason);
    }
    market.expect("orders", json!({"orders": []})).await;

    let repeated = async |route: &str, orders| {
        let mut body = json!({"account": 1, "reference": route});
        body["orders"] = orders;
        let first = market.post(route, body.clone()).await.unwrap()["orders"].take();
        assert_eq!(market.post(route, body.clone()).await.unwrap()["orders"], first);
        body["nonce"] = json!(1);
        assert_eq!(market.post(route, body).await, refused(Refusal::ReferenceReused));
        [0, 1].map(|at| first[at]["order"].clone())
    };
    let [a, b] = repeated("orders/batch", json!([back(300, 1_000), back(400, 2_000)])).await;
    let [a, b] = repeated("orders/replace", json!([{"order": a, "price": 310}, {"order": b, "price": 410}])).await;
    repeated("orders/amend", json!([{"order": a, "reduction": 300}, {"order": b, "persistence": "PERSIST"}])).await;
    let open = json!([{"price": 310, "remaining": 700}, {"price": 410, "persistence": "PERSIST"}]);
    market.expect("orders?open=true", json!({"orders": open})).await;
    assert_eq!(market.available(1).await, DEPOSIT - 2_700);
}
