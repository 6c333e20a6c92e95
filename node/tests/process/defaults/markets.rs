//! The default bet delay, and the calls that deal with all markets of a race.

use serde_json::{Value, json};

use crate::support::exchange::Exchange;

#[tokio::test]
async fn one_call_removes_a_runner_from_a_race_and_one_settles_it() {
    let exchange = Exchange::start(1, &[]).await;
    let api = &exchange.operator;
    let runners = Value::from_iter((1..=5).map(|id| json!({"id": id, "name": format!("Horse {id}")})));
    let mut ids = Vec::new();
    for winners in [1, 2] {
        let market =
            api.post("/v1/markets", json!({"event": 1, "name": "Race", "winners": winners, "runners": runners})).await;
        assert_eq!(market["bet_delay_s"], 5);
        ids.push(market["market"].to_string());
    }
    let create = async |delay: Value| {
        let mut body =
            json!({"event": 2, "name": "Race", "runners": runners, "reference": "old", "bet_delay_s": delay});
        body.as_object_mut().unwrap().retain(|_, value| !value.is_null());
        api.code("POST", "/v1/markets", body).await
    };
    assert_eq!(
        [create(json!(0)).await, create(Value::Null).await, create(json!(5)).await],
        ["OK", "OK", "REFERENCE_REUSED"]
    );
    let (win, place) = (ids[0].as_str(), ids[1].as_str());
    let open = async |id: &str| api.code("POST", &format!("/v1/markets/{id}/open"), json!({})).await;
    assert_eq!([open(win).await, open(place).await], ["OK"; 2]);

    let alone = api.post(&format!("/v1/markets/{win}/remove-runner"), json!({"runner": 5, "factor": 5_000})).await;
    assert_eq!(alone["related_suspended"].to_string(), format!("[{place}]"));
    assert_eq!(open(place).await, "RELATED_MARKET_CHANGED");
    api.ctl_text(&["markets", "remove-runner", place, "5", "--factor", "4"]);
    api.ctl_text(&["markets", "remove-runner", win, "4", "--factor", "16.2", "--also", &format!("{place}=12.5")]);
    assert_eq!([open(win).await, open(place).await], ["OK"; 2]);

    let three = json!({"event": 1, "name": "Three places", "winners": 3, "runners": runners.as_array().unwrap()[..3]});
    let three = api.post("/v1/markets", three).await["market"].to_string();
    api.ctl_text(&["markets", "settle", win, "--order", "3,1", "--all-markets"]);
    assert_eq!(open(&three).await, "RELATED_MARKET_CHANGED");
    let runners = api.get(&format!("/v1/markets/{place}")).await["runners"].clone();
    let statuses = Value::from_iter(runners.as_array().unwrap().iter().map(|runner| runner["status"].clone()));
    assert_eq!(statuses, json!(["WINNER", "LOSER", "WINNER", "REMOVED", "REMOVED"]));
}
