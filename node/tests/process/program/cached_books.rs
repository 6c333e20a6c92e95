//! Cached books on real nodes.

use serde_json::json;

use super::{
    LONG,
    markets::ctl,
    user::{User, ctl_json, start},
};

#[tokio::test]
async fn a_cached_book_follows_the_market_and_ends_when_its_node_is_cut_off() {
    let mut cluster = start(3, &[]).await;
    let bettor = User::account(&cluster, 7);
    let create = "markets create --name Winner --runner A --runner B --cross-matching --open";
    let market = ctl_json(&cluster, create)["market"].clone();
    let path = format!("markets/{market}/book?virtual=1&depth=1");
    let cached = format!("{path}&cached=1");
    assert!(bettor.get(&cached).await["age_ms"].is_u64());
    for price in ["3", "4"] {
        ctl(&cluster, &format!("orders place {market} --account 7 --runner 1 --back 5 --price {price}"));
    }
    let book = bettor.get(&path).await;
    assert_ne!(book["runners"][1]["virtual_to_back"], json!([]));
    bettor.wait_for(&cached, json!({"sequence": book["sequence"], "runners": book["runners"]})).await;
    assert!(ctl(&cluster, &format!("markets book {market} --cached")).contains(" ms old)"));

    cluster.kill(1);
    cluster.kill(2);
    let refused = async {
        while bettor.read(&cached).await.is_ok() {
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(LONG, refused).await.expect("the node goes on serving the book");
}
