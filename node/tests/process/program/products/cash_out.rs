//! Cash-out and its quote.

use serde_json::{Value, json};
use stakehold::client::{ClientError, HttpClient};
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        ordering::cash_out::CashOut,
        types::{AccountId, MarketId, Minor, Refusal},
    },
};
use stakehold_tools::tools::harness::Cluster;

use super::{DEPOSIT, Market, assert_fails, start};
use crate::program::{
    markets::{clients, ctl, ctl_command, reference},
    user::{User, ctl_json, has, refused, shows},
};

async fn open(cluster: &Cluster, event: u64, non_runners: &str) -> Market {
    let runners = json!([{"name": "A"}, {"name": "B"}, {"name": "C"}]);
    let (operator, body) = (
        User::operator(cluster),
        json!({"event": event, "name": "Win", "runners": runners, "non_runners": non_runners}),
    );
    let market = Market { id: operator.post("markets", body).await.unwrap()["market"].as_u64().unwrap(), operator };
    market.post("open", json!({})).await.unwrap();
    market
}

impl Market {
    /// Gives account 1 a matched bet on runner 1 against account 2. Account 3 then makes the offers.
    async fn hold(&self, side: &str, bet: (i64, u32), offers: &[(i64, u32)]) {
        self.bet(2, 1, if side == "BACK" { "LAY" } else { "BACK" }, bet).await;
        self.bet(1, 1, side, bet).await;
        for offer in offers {
            self.bet(3, 1, side, *offer).await;
        }
    }

    async fn quote(&self, query: &str) -> Result<Value, ClientError> {
        self.operator.read(&format!("markets/{}/cash-out?account=1{query}", self.id)).await
    }

    async fn cash_out(&self, mut body: Value) -> Result<Value, ClientError> {
        body["account"] = json!(1);
        self.post("cash-out", body).await
    }
}

#[tokio::test]
async fn the_worked_examples_return_margin_at_once_and_profit_at_settlement() {
    let cluster = start().await;
    for (side, offers, share_bp, fills, (value, if_win)) in [
        ("BACK", &[(5_000, 250)][..], 10_000, &[(1_200, 250)][..], (200, 200)),
        ("BACK", &[(500, 250), (5_000, 260)], 10_000, &[(500, 250), (673, 260)], (173, 174)),
        ("LAY", &[(5_000, 400)], 10_000, &[(750, 400)], (250, 250)),
        ("BACK", &[(5_000, 400)], 10_000, &[(750, 400)], (-250, -250)),
        ("BACK", &[(5_000, 250)], 5_000, &[(600, 250)], (-400, 1_100)),
    ] {
        let market = open(&cluster, 1, "NONE").await;
        let before = market.available(1).await;
        market.hold(side, (1_000, 300), offers).await;
        market.bet(1, 2, "BACK", (700, 900)).await;

        let (size, exposure) = (fills.iter().map(|(size, _)| size).sum::<i64>(), -value.min(0_i64));
        let other_side = if side == "BACK" { "LAY" } else { "BACK" };
        let hedges = json!([{"runner": 1, "side": other_side, "price": fills[fills.len() - 1].1, "size": size}]);
        let quote =
            json!({"value": value, "exposure": exposure, "funds_needed": 0, "cancelled_orders": 1, "hedges": hedges});
        assert_eq!(market.quote(&format!("&share_bp={share_bp}")).await, Ok(quote));
        let done = market.cash_out(json!({"share_bp": share_bp, "min_value": value})).await.unwrap();
        let expected = json!({"value": value, "exposure": exposure, "cancelled_orders": 1, "orders": hedges});
        assert!(has(&done, &expected), "expected {expected} in {done}");
        let fills: Vec<_> = fills.iter().map(|(size, price)| json!({"size": size, "price": price})).collect();
        market.expect_order(&done["orders"][0], json!({"matched": size, "fills": fills})).await;
        assert_eq!(market.available(1).await, before - exposure);

        for (route, result, net) in [
            ("settle", json!({"winners": [1]}), if_win),
            ("resettle", json!({"winners": [2]}), value),
            ("resettle", json!({"void": true}), 0),
        ] {
            market.post(route, result).await.unwrap();
            assert_eq!(market.available(1).await, before + net);
        }
    }
    User::operator(&cluster).expect("audit", json!({"sum": 0, "problems": []})).await;
}

#[tokio::test]
async fn bad_input_changes_nothing_and_a_retry_gets_the_first_answer() {
    let cluster = start().await;
    let market = Market::open(&cluster, 2, json!({})).await;
    assert_eq!(market.quote("").await, refused(Refusal::NothingToCashOut));
    market.hold("BACK", (1_000, 300), &[(1_199, 250)]).await;
    let unmatched = market.bet(1, 2, "BACK", (700, 900)).await;
    for (body, words) in [
        (json!({"share_bp": 0}), "`share_bp` must be from 1 to 10000"),
        (json!({"share_bp": 10_001}), "`share_bp` must be from 1 to 10000"),
        (json!({"share_bp": -1}), "share_bp"),
        (json!({"share": 50}), "unknown field"),
        (json!({"min_value": 1.5}), "min_value"),
        (json!({"reference": "with space"}), "visible ASCII"),
        (json!({"share_bp": 5_000, "min_value": i64::MAX}), "less than the minimum"),
        (json!({"share_bp": 5_000, "market_version": 1}), "before the order's turn"),
    ] {
        assert_fails(market.cash_out(body).await, words);
    }
    for query in ["&share_bp=0", "&share_bp=4294977296", "&share_bp=half"] {
        assert_fails(market.quote(query).await, "`share_bp`");
    }
    let elsewhere = market.operator.post("markets/100999424/cash-out", json!({"account": 1})).await;
    assert_eq!(elsewhere, refused(Refusal::UnknownMarket));
    assert_eq!(market.post("cash-out", json!({"account": 99})).await, refused(Refusal::NothingToCashOut));
    assert_eq!(market.cash_out(json!({"reference": "early"})).await, refused(Refusal::NotFilled));
    market.expect_order(&unmatched, json!({"remaining": 700})).await;
    assert_eq!(market.available(1).await, DEPOSIT - 1_700);

    market.bet(3, 1, "BACK", (5_000, 250)).await;
    assert_eq!(market.cash_out(json!({"reference": "early"})).await, refused(Refusal::NotFilled));
    let half = json!({"reference": "half", "share_bp": 5_000});
    let first = market.cash_out(half.clone()).await.unwrap();
    assert_eq!(market.cash_out(half.clone()).await.as_ref(), Ok(&first));
    assert_eq!(market.cash_out(json!({"reference": "half"})).await, refused(Refusal::ReferenceReused));
    assert_eq!(market.available(1).await, DEPOSIT - 400);

    ctl(&cluster, "accounts block 1");
    assert_eq!(market.cash_out(json!({})).await, refused(Refusal::AccountBlocked));
    assert_eq!(market.quote("").await, refused(Refusal::AccountBlocked));
    market.post("settle", json!({"winners": [1]})).await.unwrap();
    assert_eq!(market.cash_out(half).await, Ok(first));
}

#[tokio::test]
async fn a_covered_market_takes_the_reserve_from_the_wallet() {
    let cluster = start().await;
    // Several events, so that some market is in another cell than the account's wallet.
    for event in 1..=4 {
        let market = open(&cluster, event, "COVERED").await;
        let before = market.available(1).await;
        // The reserve allows for the rounding of reduced prices, which is much on so large a hedge.
        market.hold("BACK", (100, 40_000), &[(20_000, 200)]).await;
        let quote = json!({"value": 19_900, "exposure": 400, "funds_needed": 300});
        market.expect("cash-out?account=1", quote).await;
        assert_eq!(market.cash_out(json!({})).await.unwrap()["exposure"], 400);
        assert_eq!(market.available(1).await, before - 400);
    }
}

#[tokio::test]
async fn ctl_quic_the_journal_and_the_metrics_know_cash_out() {
    let cluster = start().await;
    let market = Market::open(&cluster, 2, json!({})).await;
    market.hold("BACK", (1_000, 300), &[(5_000, 250)]).await;
    let command = format!("orders cash-out {} --account 1", market.id);
    shows(&cluster, &format!("{command} --quote"), "1 lay 12.00 2.50", &market.quote("").await.unwrap());
    for (options, words) in [("--share 0", "more than 0"), ("--share 50 --min-value -3.99", "less than the minimum")] {
        let output = ctl_command(&cluster, &format!("{command} {options}")).output().unwrap();
        assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(words), "{output:?}");
    }
    let half = format!("{command} --share 50 --min-value -4 --reference half");
    let done = ctl_json(&cluster, &half);
    shows(&cluster, &half, "Value -4.00", &done);

    let event: Value =
        serde_json::from_str(&ctl(&cluster, "--json events --cursor start --types cash_out --limit 1")).unwrap();
    let hedge = &done["orders"][0]["order"];
    let data = json!({"account": 1, "reference": "half", "share_bp": 5_000, "value": -400, "orders": [hedge]});
    assert!(has(&event, &json!({"type": "cash_out", "data": data})), "{event}");
    let operator = HttpClient::new(&cluster.target()).unwrap();
    let metrics = operator.exchange(hyper::Method::GET, "/metrics", String::new().into()).await.unwrap();
    let metrics = String::from_utf8_lossy(&metrics);
    assert!(
        metrics.contains("cash_outs_accepted_total 3\n") && metrics.contains("cash_outs_refused_total 1\n"),
        "{metrics}"
    );

    let (account, market, reference) = (AccountId(1), MarketId(market.id), reference("rest"));
    let rest = CashOut { account, market, reference, share_bp: 10_000, min_value: None, market_version: None };
    for client in clients(&cluster) {
        let answer = client.call(Request::CashOut(rest.clone().into())).await;
        assert!(matches!(&answer, Ok(Response::CashedOut(done)) if done.value == Minor(200)), "{answer:?}");
        let quote = client.call(Request::QuoteCashOut { account, market, share_bp: 10_000 }).await;
        assert_eq!(quote.map(|_| Value::Null), refused(Refusal::NothingToCashOut));
    }
}
