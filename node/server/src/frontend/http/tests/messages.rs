//! Error messages name the field and its unit, and fit the case.

use stakehold_actors::api::ApiError;

use super::{raw::ask, served};
use crate::frontend::testing::{MARKET, OPERATOR_TOKEN};

#[tokio::test]
async fn a_wrong_field_is_described_in_the_apis_terms() {
    let served = served().await;
    let deep = format!(r#""start":{}{}"#, "[".repeat(50_000), "]".repeat(50_000));
    for (field, says) in [
        (r#""start":1811854800"#, "milliseconds since the Unix epoch, not seconds"),
        (r#""start":1811854800000000"#, "after 9999; give milliseconds"),
        (r#""start":"2027-06-01T15:00:00""#, "UTC offset"),
        (&deep, "`start` does not fit: invalid type: sequence, expected a time"),
        (r#""commission_bp":2.5"#, "expected a whole number, not 2.5; it is in basis points"),
        (r#""market_cap":25.00"#, "not 25.00; amounts are whole minor units"),
        (r#""bet_delay_s":70000"#, "70000 is too large; it is in seconds"),
        (r#""complete":1"#, "expected true or false, not 1"),
        (r#""strat":null"#, "unknown field `strat`"),
        (r#""winners":null,"winners":2"#, "duplicate field `winners`."),
        (r#""runners":null"#, "missing field `runners`"),
        (r#""runners":["A"]"#, r#"`runners[0]` does not fit: expected an object, not the string "A""#),
        (r#""runners":[{"name":"A"},{"id":2}]"#, "`runners[1]` does not fit: missing field `name`"),
    ] {
        let runners = if field.contains("runners") { "" } else { r#""runners":[{"name":"A"}],"# };
        let body = format!(r#"{{"event":1,"name":"W",{runners}{field}}}"#);
        let answer = ask(served.address, "POST", "/v1/markets", OPERATOR_TOKEN, &body).await;
        assert!(answer.status == 400 && answer.message().contains(says), "{says}: {}", answer.body);
    }
    assert_eq!(served.tap.asked(), 0);
}

#[tokio::test]
async fn retry_advice_mentions_a_reference_only_if_there_is_one() {
    let served = served().await;
    for error in [ApiError::Unavailable, ApiError::Unknown] {
        for (method, action, has_reference) in [("GET", "book", false), ("POST", "open", false), ("POST", "void", true)]
        {
            served.tap.answer_next(Err(error.clone()));
            let answer =
                ask(served.address, method, &format!("/v1/markets/{MARKET}/{action}"), OPERATOR_TOKEN, "").await;
            assert_eq!(answer.message().contains("reference"), has_reference, "{}", answer.body);
        }
    }
}

#[tokio::test]
async fn a_refused_market_operation_keeps_its_code_and_names_the_cause() {
    let served = served().await;
    let post = async |action: &str, body: &str| {
        ask(served.address, "POST", &format!("/v1/markets/{MARKET}/{action}"), OPERATOR_TOKEN, body).await
    };
    let refused = async |action, body, code: &str, says: &str| {
        let answer = post(action, body).await;
        assert!(answer.code() == code && answer.message().contains(says), "{action}: {}", answer.body);
    };
    let second_wins = r#"{"fractions":[{"runner":2,"numerator":1,"denominator":1}]}"#;
    assert_eq!(post("remove-runner", r#"{"runner":2,"factor":10000}"#).await.status, 200);
    refused("settle", second_wins, "INVALID_RESULT", "Runner 2 (Runner 2) was removed").await;
    refused("finalise", "", "WRONG_STATE", "no result yet").await;
    assert_eq!([post("void", "").await.status, post("finalise", "").await.status], [200; 2]);
    refused("resettle", second_wins, "WRONG_STATE", "is final").await;
    refused("open", "", "MARKET_CLOSED", "is final").await;
}
