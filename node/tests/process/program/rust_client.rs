//! The Rust example of `docs/api.md`.

#[path = "../../../examples/bet.rs"]
#[expect(dead_code, reason = "the test takes the place of `main`")]
mod example;

use stakehold::client::Client;
use stakehold_actors::domain::types::Minor;

use crate::support::exchange::Exchange;

#[test]
fn the_manual_shows_the_whole_example() {
    let block = format!("```rust\n{}```\n", include_str!("../../../examples/bet.rs"));
    assert!(include_str!("../../../../docs/api.md").contains(&block));
}

#[tokio::test]
async fn the_example_bets_once_over_either_protocol() {
    let exchange = Exchange::start(1, &[]).await;
    let (backer, layer) = (exchange.customer(1, 1_500).await, exchange.customer(2, 10_000).await);
    let (path, target) = (exchange.market().await, exchange.cluster.target());
    let lay = serde_json::json!({"runner": 1, "side": "LAY", "price": 350, "size": 600});
    layer.post(&format!("{path}/orders"), lay).await;

    let market = path.trim_start_matches("/v1/markets/").parse().unwrap();
    for client in [Client::quic(&target).unwrap(), Client::http(&target).unwrap()] {
        assert_eq!(example::bet(&client, 1, market, "first").await.unwrap(), Minor(600));
        assert!(example::bet(&client, 1, market, "too-much").await.is_err());
    }
    assert_eq!(backer.get("/v1/accounts/me").await["available"], 500);
}
