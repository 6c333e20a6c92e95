//! The catalogue, trading reads and cleared results, through `/v1` and `ctl` on real nodes.

use hyper::Method;
use serde_json::{Value, json};
use stakehold_actors::{api::ApiError, domain::types::Refusal};
use stakehold_tools::tools::harness::Cluster;

use super::{
    markets::ctl,
    user::{User, ctl_json, refused, shows, start},
};

const NODES: usize = 3;
/// 2100-01-01T15:00Z.
const OFF: u64 = 4_102_498_800_000;

#[tokio::test]
async fn events_and_markets_are_described_found_and_updated() {
    let cluster = start(NODES, &[]).await;
    let (operator, user) = (User::operator(&cluster), User::account(&cluster, 1));
    ctl(&cluster, "catalogue put 1 --name Ascot --sport 7=Racing --country gb --open-date 2100-01-01T15:00Z");
    let derby = json!({"name": "Köln v Mainz", "competition": {"id": 59, "name": "Bundesliga"}});
    operator.send(Method::PUT, "catalogue/events/2", derby.to_string()).await.unwrap();
    let ascot = user.expect("catalogue/events/1", json!({"country": "GB", "open_date": OFF})).await;
    shows(&cluster, "catalogue show 1", "Sport Racing (7)", &ascot);
    shows(&cluster, "catalogue list --countries gb,ie", "1 Ascot Racing (7) - GB", &json!({"events": [ascot]}));
    user.expect("catalogue/events?limit=1", json!({"events": [ascot], "next": 1})).await;
    for query in ["after=1", "text=K%C3%96LN+v", "competitions=59"] {
        user.expect(&format!("catalogue/events?{query}"), json!({"events": [derby], "next": null})).await;
    }
    assert_eq!(user.read("catalogue/events/3").await, refused(Refusal::UnknownEvent));

    let create = "markets create --name Win --runner A --runner B --open --market-time 2100-01-01T15:00Z \
                  --race-type Flat --no-in-play --runner-factor 2=16.2 --runner-metadata 2:draw=5";
    let race = &ctl_json(&cluster, create)["market"];
    let odds = json!({"event": 2, "name": "Odds", "market_type": "MATCH_ODDS", "betting_type": "odds",
        "flags": {"discount": false}, "runners": [{"name": "Köln", "metadata": {"kit": "white"}}, {"name": "Mainz"}]});
    let game = &operator.post("markets", odds).await.unwrap()["market"];
    let runners = json!([{"status": "ACTIVE"}, {"factor": 16_200, "metadata": {"draw": "5"}}]);
    let shown = user.expect(&format!("markets/{race}"), json!({"version": 2, "runners": runners})).await;
    shows(&cluster, &format!("markets show {race}"), "Runner 2: factor 16.200 %, draw 5", &shown);
    assert_eq!(operator.post(&format!("markets/{race}/in-play"), json!({})).await, refused(Refusal::InPlayNotAllowed));
    for (query, market) in [
        ("sports=7", race),
        ("statuses=open&in_play=false", race),
        ("from=2100-01-01&to=2100-01-02", race),
        ("events=2,3", game),
        ("market_types=match_odds", game),
        ("text=bundes", game),
    ] {
        user.expect(&format!("markets?{query}"), json!({"markets": [{"market": market}]})).await;
    }
    let first = user.get("markets?limit=1").await;
    let second = user.get(&format!("markets?after={}", first["next"])).await;
    let both = user.expect("markets", json!({"markets": [first["markets"][0], second["markets"][0]]})).await;
    shows(&cluster, "markets list", "Ascot Win WIN open 0.00 2100-01-01 15:00:00Z", &both);
    shows(&cluster, "markets list --limit 1", &format!("--after {}", first["next"]), &first);
    shows(&cluster, "markets list --statuses inactive", "Köln v Mainz", &user.get("markets?events=2").await);

    ctl(&cluster, &format!("markets update {race} --name Cup --runner 1=C --start {OFF} --clear-market-time"));
    let new = json!({"version": 3, "name": "Cup", "start": OFF, "market_time": null, "runners": [{"name": "C"}, {}]});
    user.expect(&format!("markets/{race}"), new).await;
}

/// Account 1 has backed runner 1 with 10.00 at 4.00 and 5.00 at 3.00, in one order. Account 2 has laid both, and
/// still offers 5.00 at 3.00 and 10.00 at 2.00.
struct Race {
    cluster: Cluster,
    backer: User,
    layer: User,
    market: Value,
    back: Value,
}

async fn race() -> Race {
    let cluster = start(NODES, &[]).await;
    let (backer, layer) = (User::account(&cluster, 1), User::account(&cluster, 2));
    let create = "markets create --name Win --runner A --runner B --commission 5 --non-runners none --open";
    let market = ctl_json(&cluster, create)["market"].take();
    for price in [400, 300, 200] {
        let lay =
            json!({"strategy_ref": "maker", "orders": [{"runner": 1, "side": "LAY", "price": price, "size": 1000}]});
        let placed = layer.post(&format!("markets/{market}/orders"), lay).await.unwrap();
        assert_eq!(placed["orders"][0]["strategy_ref"], "maker");
    }
    let place = format!("orders place {market} --account 1 --runner 1 --back 15 --price 5 --order-ref tip");
    let first = &ctl_json(&cluster, &format!("{place} --strategy-ref value --market-version 2"))["orders"][0]["order"];
    let stale = json!({"price": 300, "market_version": 1});
    assert_eq!(
        backer.post(&format!("markets/{market}/orders/{first}/replace"), stale).await,
        refused(Refusal::MarketChanged)
    );
    let replace = format!("orders replace {first} --market {market} --account 1 --price 3 --market-version 2");
    let back = ctl_json(&cluster, &replace)["order"].take();
    Race { cluster, backer, layer, market, back }
}

#[tokio::test]
async fn trading_reads_give_the_matched_figures_to_their_owners() {
    let Race { cluster, backer, layer, market, back } = race().await;
    let at = |route: &str| format!("markets/{market}/{route}");
    let stale = json!({"runner": 1, "side": "BACK", "price": 300, "size": 100, "market_version": 1});
    assert_eq!(backer.post(&at("orders"), stale).await, refused(Refusal::MarketChanged));

    let volume = json!([[300, 500], [400, 1000]]);
    let book = json!({"version": 2, "runners": [{"to_back": [[300, 500]], "traded": volume}, {"traded": []}]});
    backer.expect(&at("book?depth=1&traded=true"), book).await;
    let traded = backer.expect(&at("traded"), json!({"runners": [{"matched": 1500, "traded": volume}, {}]})).await;
    shows(&cluster, &format!("markets traded {market}"), "1 4.00 10.00", &traded);
    let position = json!({"exposure": 1500, "runners": [{"if_win": 4000, "if_lose": -1500}, {"market_if_win": -1500}]});
    let position = backer.expect(&at("position"), position).await;
    shows(&cluster, &format!("markets position {market} --account 1"), "1 40.00 -15.00 40.00", &position);
    let candle = json!({"open": 400, "high": 400, "low": 300, "close": 300, "volume": 1500});
    let prices = backer.expect(&at("prices?runner=1"), json!({"runners": [{"candles": [candle]}]})).await;
    shows(&cluster, &format!("markets prices {market} --runner 1"), "4.00 4.00 3.00 3.00 15.00", &prices);
    let fills = json!([{"price": 400, "size": 1000}, {"price": 300, "size": 500}]);
    let first = backer.expect(&at("trades?limit=1"), json!({"trades": [fills[0]], "complete": true})).await;
    let cursor = first["next"].as_str().unwrap();
    let rest = backer.expect(&at(&format!("trades?cursor={cursor}")), json!({"trades": [fills[1]]})).await;
    shows(&cluster, &format!("markets trades {market} --cursor {cursor}"), "1 3.00 5.00", &rest);

    let order = json!({"account": 1, "order_ref": "tip", "strategy_ref": "value", "fills": fills});
    let order = backer.expect(&format!("orders/{back}"), order).await;
    assert_eq!(backer.get(&at(&format!("orders/{back}"))).await, order);
    shows(&cluster, &format!("orders show {back}"), "taker 4.00 4.00 10.00", &order);
    let listed = json!({"orders": [{"cancelled": 1500}, {"order_ref": "tip", "matched_at": rest["trades"][0]["at"]}]});
    shows(&cluster, "orders list --account 1", "tip value", &backer.expect("orders", listed).await);
    let owners = [2, 2, 2, 1, 1].map(|account| json!({"account": account}));
    let all = User::operator(&cluster).expect(&at("orders"), json!({"orders": owners})).await;
    shows(&cluster, &format!("orders market {market}"), "2 - maker", &all);
    layer.expect(&at("orders"), json!({"orders": owners[..3]})).await;

    assert_eq!(backer.read(&format!("markets/1/orders/{back}")).await, refused(Refusal::UnknownOrder));
    for path in [format!("orders/{back}"), at(&format!("orders/{back}"))] {
        assert_eq!(layer.read(&path).await, refused(Refusal::UnknownOrder), "{path}");
    }
    for path in [format!("orders/{back}"), at("orders"), at("position")] {
        assert_eq!(layer.read(&format!("{path}?account=1")).await, Err(ApiError::Forbidden.into()), "{path}");
    }
}

#[tokio::test]
async fn cleared_results_are_private_and_outlast_finalisation_and_a_restart() {
    let Race { mut cluster, backer, layer, market, back } = race().await;
    let [list, one, bets] = [String::new(), format!("/{market}"), format!("/{market}/orders")]
        .map(|rest| format!("accounts/me/cleared{rest}"));
    assert_eq!((backer.get(&one).await, backer.get(&bets).await), (json!({"cleared": null}), json!({"orders": []})));
    ctl(&cluster, &format!("markets settle {market} --winner 1"));
    backer.wait_for("accounts/me", json!({"available": 13_800})).await;
    backer.wait_for(&bets, json!({"orders": [{"order": back, "outcome": "WON", "profit": 4000}]})).await;
    layer.expect(&bets, json!({"orders": [{"profit": -3000}, {"profit": -1000, "outcome": "LOST"}]})).await;
    layer.expect(&list, json!({"markets": [{"net": -4000, "commission": 0}]})).await;
    layer.expect(&format!("markets/{market}"), json!({"runners": [{"status": "WINNER"}, {"status": "LOSER"}]})).await;
    let won = json!({"market": market, "net": 4000, "commission": 200});
    backer.wait_for("accounts/me/statement?limit=1", json!({"lines": [won]})).await;
    shows(&cluster, "accounts statement 1", "40.00 2.00", &backer.get("accounts/me/statement").await);
    shows(
        &cluster,
        "accounts cleared 1",
        "Win 40.00 2.00 38.00",
        &backer.expect(&list, json!({"markets": [won]})).await,
    );
    shows(&cluster, &format!("accounts cleared 1 --market {market} --first"), "38.00", &backer.get(&one).await);
    shows(&cluster, &format!("orders cleared {market} --account 1"), "won 40.00", &backer.get(&bets).await);
    for path in [&list, &one, &bets] {
        assert_eq!(layer.read(&path.replace("/me/", "/1/")).await, Err(ApiError::Forbidden.into()), "{path}");
    }

    let results = async || {
        let mut results = vec![backer.get(&format!("orders/{back}")).await];
        for path in [&list, &one, &bets, &format!("markets/{market}/orders")] {
            results.extend([backer.get(path).await, layer.get(path).await]);
        }
        results
    };
    let before = results().await;
    ctl(&cluster, &format!("markets finalise {market}"));
    assert_eq!(results().await, before);
    backer.expect("markets", json!({"markets": []})).await;
    backer.expect("markets?include_final=1", json!({"markets": [{"finalised": true}]})).await;
    assert_eq!(backer.read(&format!("markets/{market}/prices")).await, refused(Refusal::MarketFinal));

    (0..NODES).for_each(|node| cluster.kill(node));
    cluster.launch_all().await.unwrap();
    for user in [&backer, &layer] {
        user.wait_for(&list, json!({})).await;
    }
    assert_eq!(results().await, before);
}
