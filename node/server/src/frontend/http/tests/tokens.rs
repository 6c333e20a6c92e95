//! Requests to a node that has lost its token lease.

use stakehold_actors::api::Principal;

use super::{raw::ask, served};
use crate::frontend::testing::{ADA, ADA_TOKEN, Lease, MARKET, OPERATOR_TOKEN};

const WITHDRAW: (&str, &str) = ("/v1/accounts/7/withdraw", r#"{"amount":20000,"reference":"w"}"#);

#[tokio::test]
async fn a_lost_lease_allows_reads_and_suspends_but_not_withdrawals_or_token_changes() {
    let served = served().await;
    *served.tap.lease.lock().unwrap() = Lease::Lost;
    let status =
        async |method, (path, body): (&str, &str)| ask(served.address, method, path, OPERATOR_TOKEN, body).await.status;
    assert_eq!(status("POST", WITHDRAW).await, 503);
    assert_eq!(status("POST", ("/v1/operator/tokens", "{}")).await, 503);
    assert_eq!(status("DELETE", ("/v1/operator/tokens", "")).await, 503);
    assert_eq!(served.tap.asked(), 0);
    assert_eq!(status("GET", ("/v1/accounts/7", "")).await, 200);
    assert_eq!(status("POST", (&format!("/v1/markets/{MARKET}/suspend"), "{}")).await, 200);
}

#[tokio::test]
async fn a_token_is_checked_again_after_waiting_for_the_lease() {
    let served = served().await;
    *served.tap.lease.lock().unwrap() = Lease::BackWithout(Principal::Account(ADA));
    let (path, body) = WITHDRAW;
    assert_eq!(ask(served.address, "POST", path, ADA_TOKEN, body).await.status, 403);
    assert_eq!(ask(served.address, "POST", path, OPERATOR_TOKEN, body).await.code(), "INSUFFICIENT_FUNDS");
    assert_eq!(served.tap.asked(), 1);
}
