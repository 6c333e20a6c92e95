//! Handicap and goal-line markets through `/v1`, `ctl` and the sportsbook.

use serde_json::{Value, json};

use super::{DEPOSIT, Market, assert_fails, start};
use crate::program::{
    markets::ctl,
    user::{User, ctl_json, has},
};

#[tokio::test]
async fn a_handicap_market_is_traded_settled_and_corrected_by_its_score() {
    let cluster = start().await;
    let created = ctl_json(&cluster, "markets create --name AH --runner Ash --runner Elm --handicaps -1..0.25 --open");
    let market = Market { id: created["market"].as_u64().unwrap(), operator: User::operator(&cluster) };
    let second_line = json!([
        {"runner": 50_000_000_001_u64, "name": "Ash -0.75", "selection": 1, "handicap": -0.75},
        {"runner": 60_000_000_002_u64, "name": "Elm +0.75", "selection": 2, "handicap": 0.75},
    ]);
    assert!(has(&Value::from(&created["runners"].as_array().unwrap()[2..4]), &second_line), "{created}");

    let id = market.id;
    ctl(&cluster, &format!("orders place {id} --account 2 --runner 1 --handicap -0.75 --lay 100 --price 1.9"));
    let mut back = json!({"account": 1, "runner": 1, "handicap": -0.75, "side": "BACK", "price": 190, "size": 10_000});
    let order = market.post("orders", back.clone()).await.unwrap()["orders"][0].take();
    back["handicap"] = json!(-0.7);
    assert_fails(market.post("orders", back).await, "a multiple of 0.25");
    assert_fails(market.post("settle", json!({"winners": [1]})).await, "give a line market a score");

    ctl(&cluster, &format!("markets settle {id} --score 2-1"));
    assert_eq!(market.available(1).await, DEPOSIT + 4_500);
    market.expect_order(&order, json!({"outcome": "WON", "profit": 4_500})).await;
    let shown = ctl(&cluster, &format!("markets show {id}"));
    assert!(["push", "half won", "half lost"].iter().all(|word| shown.contains(word)), "{shown}");
    market.post("resettle", json!({"score": {"home": 0, "away": 0}})).await.unwrap();
    assert_eq!((market.available(1).await, market.available(2).await), (DEPOSIT - 10_000, DEPOSIT + 10_000));
    market.operator.wait_for("audit", json!({"sum": 0, "problems": []})).await;
}

#[tokio::test]
async fn a_ticket_on_a_quarter_goal_line_loses_half() {
    let cluster = start().await;
    let operator = User::operator(&cluster);
    let body = |names: [&str; 2]| {
        let runners = [2.0, 2.25].map(|line| names.map(|name| json!({"name": name, "handicap": line}))).concat();
        json!({"event": 1, "name": "Goals", "runners": runners})
    };
    assert_fails(operator.post("markets", body(["Over", "Under"])).await, "must be under");
    let id = operator.post("markets", body(["Under", "Over"])).await.unwrap()["market"].as_u64().unwrap();
    let market = Market { id, operator };
    market.post("open", json!({})).await.unwrap();

    ctl(&cluster, "sportsbook terms --bankroll 100000");
    ctl(&cluster, &format!("sportsbook offer {id} --singles-limit 1000 --multiples-limit 1000"));
    let sure = ctl(&cluster, &format!("sportsbook feed {id} 2+2=2.00 1+2.25=2.00"));
    assert!(sure.contains("sure profit"), "{sure}");
    ctl(&cluster, &format!("sportsbook feed {id} 1+2=1.90 2+2=1.90 2+2.25=2.10"));
    let place = |leg| ctl_json(&cluster, &format!("tickets place --account 1 --unit 100 {id}:{leg}"))["ticket"].take();
    let tickets = ["2+2.25@2.10", "2+2@1.90"].map(place);
    market.post("settle", json!({"score": {"home": 1, "away": 1}})).await.unwrap();
    for (ticket, (outcome, paid)) in tickets.iter().zip([("LOST", 5_000), ("VOID", 10_000)]) {
        let settled = json!({"paid": paid, "legs": [{"win": {"outcome": outcome}}]});
        market.operator.wait_for(&format!("accounts/1/tickets/{ticket}"), settled).await;
    }
}
