//! The OpenAPI document lists each operation's error codes. Every error that any test provokes through
//! [`send`](super::raw::send) is checked against it.

use std::sync::LazyLock;

use serde_json::{Value, json};
use stakehold_actors::{api::ApiError, domain::types::Refusal};

use super::{
    raw::{Answer, ask},
    served,
};
use crate::{
    frontend::{
        http::{
            openapi,
            routes::{self, Found},
        },
        testing::ADA_TOKEN,
    },
    protocol::endpoints::ROUTES,
};

static DOCUMENT: LazyLock<Value> = LazyLock::new(|| serde_json::from_slice(&openapi::JSON).unwrap());

pub(super) fn assert_documented(request: &[u8], answer: &Answer) {
    let body: Value = serde_json::from_str(&answer.body).unwrap_or_default();
    let (Some(code), Some(operation)) = (body.pointer("/error/code"), operation_of(request)) else { return };
    let listed = operation["responses"][answer.status.to_string()]["x-error-codes"].as_array();
    let name = &operation["operationId"];
    assert!(listed.is_some_and(|codes| codes.contains(code)), "{name} does not describe {} {code}", answer.status);
}

pub(super) fn operation_of(request: &[u8]) -> Option<&'static Value> {
    let text = String::from_utf8_lossy(request);
    let mut words = text.split([' ', '?']);
    let Found::Route(at, _) = routes::find(&words.next()?.parse().ok()?, words.next()?) else { return None };
    Some(&DOCUMENT["paths"][ROUTES[at].path][ROUTES[at].method.as_str().to_lowercase()])
}

#[test]
fn an_operation_lists_its_own_codes_by_status() {
    let responses = |request: &str| &operation_of(request.as_bytes()).unwrap()["responses"];
    let (withdraw, deposit) = (responses("POST /v1/accounts/7/withdraw"), responses("POST /v1/accounts/7/deposit"));
    assert_eq!(withdraw["422"]["description"], "Error codes: `INSUFFICIENT_FUNDS`, `INVALID_AMOUNT`.");
    assert_eq!(deposit["422"]["x-error-codes"], json!(["DEPOSIT_LIMIT", "INVALID_AMOUNT"]));
    assert_eq!(withdraw["403"]["x-error-codes"], json!(["FORBIDDEN", "FRESH_LOGIN_REQUIRED"]));
    assert!(responses("GET /livez")["401"].is_null());
    assert_eq!(deposit["default"]["content"], deposit["422"]["content"]);
}

#[tokio::test]
#[should_panic(expected = "does not describe 422")]
async fn an_unlisted_error_fails_the_test_that_provokes_it() {
    let served = served().await;
    served.tap.answer_next(Err(ApiError::Refused(Refusal::InvalidOdds)));
    ask(served.address, "GET", "/v1/accounts/7", ADA_TOKEN, "").await;
}
