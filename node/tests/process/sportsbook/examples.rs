//! The worked examples of `docs/sportsbook.md`. Every leg is on runner 1.

use serde_json::json;

use crate::sportsbook::house::{BALANCE, House};

#[tokio::test]
async fn systems_pay_every_line() {
    let house = House::start(3).await;
    let mut net = 0;
    // A winner of 0 stands for a void market.
    for (system, unit, prices, winners, lines, paid) in [
        ("LUCKY_15", 100, &[300, 400, 500, 600][..], &[1, 1, 1, 1][..], 15, 83_900),
        ("yankee", 30, &[400; 4], &[1, 1, 1, 1], 11, 18_240),
        ("Lucky15", 30, &[400; 4], &[1, 1, 1, 0], 15, 7_470),
        ("TRIXIE", 100, &[200, 300, 400], &[1, 1, 2], 4, 600),
    ] {
        let races = house.races(prices).await;
        let ticket = house.place(&races, json!({"system": system, "unit": unit})).await;
        assert_eq!((&ticket["status"], &ticket["stake"]), (&json!("OPEN"), &json!(lines * unit)));
        assert_eq!(
            (house.wallet("in_markets").await, &house.audit().await["stakes"]),
            (lines * unit, &ticket["stake"])
        );
        for (race, &winner) in races.iter().zip(winners) {
            if winner == 0 { race.post("void", json!({})).await } else { race.settle(&[winner]).await }
        }
        house.expect(&ticket, "SETTLED", paid).await;
        net += paid - lines * unit;
    }
    assert_eq!((house.wallet("available").await, house.wallet("in_markets").await), (BALANCE + net, 0));
    assert_eq!(house.audit().await, json!({"open_tickets": 0, "stakes": 0, "risk": 0, "result": -net}));
}

#[tokio::test]
async fn singles_follow_dead_heats_rule_4_and_place_terms() {
    let house = House::start(1).await;
    let races = house.races(&[1_100, 900, 1_700, 275]).await;
    let single = async |race: usize, fields| house.place(&races[race..=race], fields).await;

    let ticket = single(0, json!({"unit": 1_000})).await;
    races[0].settle(&[1, 2]).await;
    let leg = house.expect(&ticket, "SETTLED", 5_500).await["legs"][0].take();
    assert_eq!(leg["win"], json!({"outcome": "DEAD_HEAT", "numerator": 1, "denominator": 2}));

    let ticket = single(1, json!({"unit": 1_000})).await;
    races[1].post("remove-runner", json!({"runner": 5, "factor": 25_000})).await;
    races[1].post("open", json!({})).await;
    races[1].feed(900).await;
    let later = single(1, json!({"unit": 1_000})).await;
    races[1].settle(&[1]).await;
    assert_eq!(house.expect(&ticket, "SETTLED", 7_000).await["legs"][0]["deduction"], 25);
    assert_eq!(house.expect(&later, "SETTLED", 9_000).await["legs"][0]["deduction"], 0);

    let ticket = single(2, json!({"unit": 2_000, "each_way": true})).await;
    assert_eq!(ticket["stake"], 4_000);
    races[2].settle(&[2]).await;
    races[2].settle_places(2, &[1, 3]).await;
    house.expect(&ticket, "SETTLED", 5_000).await;

    let ticket = single(3, json!({"unit": 1_000, "each_way": true})).await;
    races[3].settle(&[1]).await;
    races[3].settle_places(1, &[2]).await;
    house.expect(&ticket, "SETTLED", 4_187).await;
}

#[tokio::test]
async fn an_each_way_trixie_combines_a_deduction_a_tie_and_a_void() {
    let house = House::start(1).await;
    let races = [house.race_with(500, 5).await, house.race_with(700, 5).await, house.race_with(300, 5).await];
    let ticket = house.place(&races, json!({"system": "TRIXIE", "unit": 100, "each_way": true})).await;
    races[0].post("remove-runner", json!({"runner": 5, "factor": 25_000})).await;
    races[0].settle(&[1]).await;
    races[0].settle_places(1, &[2]).await;
    races[1].settle(&[2]).await;
    races[1].settle_places(2, &[1, 3]).await;
    races[2].post("remove-runner", json!({"runner": 1, "factor": 30_000})).await;
    assert_eq!(house.expect(&ticket, "SETTLED", 1_022).await["legs"][2]["place"]["outcome"], "VOID");
}
