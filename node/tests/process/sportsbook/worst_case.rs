//! The house's worst case in the audit, `ctl` and the metrics.

use serde_json::json;

use super::house::{BALANCE, House};
use crate::support::{eventually, exchange::order, metrics};

#[tokio::test]
async fn the_audit_shows_ticket_risk_debt_and_winnings_that_have_left() {
    let house = House::start(1).await;
    let (operator, customer, layer) = (&house.operator, &house.customer, house.exchange.customer(8, 1_000).await);
    let races = house.races(&[300, 500, 200]).await;
    let won = house.place(&races[..1], json!({"unit": 1_000})).await;
    house.place(&races[1..2], json!({"unit": 1_000})).await;
    customer.post(&races[2].path("orders"), order("BACK", 1_000)).await;
    layer.post(&races[2].path("orders"), order("LAY", 1_000)).await;
    for race in [&races[0], &races[2]] {
        race.post("settle", json!({"winners": [1]})).await;
    }
    house.expect(&won, "SETTLED", 3_000).await;
    let available = BALANCE - 3_000 + 3_000 + 2_000;
    eventually("the payouts", async || house.wallet("available").await == available).await;
    let expect = async |debt: i64, winnings: i64| {
        let total = 4_000 + debt + winnings;
        let parts = json!({"ticket_risk": 4_000, "debt": debt, "unrecoverable_winnings": winnings, "total": total});
        eventually(&parts.to_string(), async || operator.get("/v1/audit").await["worst_case"] == parts).await;
    };
    expect(0, 0).await;

    customer.post("/v1/accounts/me/withdraw", json!({"amount": available - 500})).await;
    expect(0, 4_500).await;
    let text = operator.ctl_text(&["ledger", "audit"]);
    assert!(["Every penny", "worst case", "40.00", "45.00", "85.00"].iter().all(|part| text.contains(part)), "{text}");
    let is_published = async || metrics::seen_by(operator).await.contains("stakehold_unrecoverable_winnings 4500\n");
    eventually("the metric", is_published).await;

    // The layer now holds all that it was paid.
    races[2].post("resettle", json!({"winners": [2]})).await;
    expect(1_500, 3_000).await;
}
