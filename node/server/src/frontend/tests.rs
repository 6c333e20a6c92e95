//! HTTP and QUIC reject the same requests, and so does a front end that runs no step of the service early.

use stakehold_actors::{
    api::{ApiError, Principal, Request, Response},
    domain::types::{AccountId, MarketId, Minor, OrderId, Reference, Refusal},
};

use super::{
    http::tests::raw::ask,
    quic::{
        self,
        tests::{Bridged, Raw, bridged},
    },
    service::{CallError, RequestContext, backend::Backend as _, limits::Limits},
    testing::{ADA, ADA_TOKEN, Lease, MARKET, OPERATOR_TOKEN, samples::market_view, served::served_with},
};
use crate::{
    client::rest,
    protocol::frames::{FromClient, FromServer},
};

const ACCOUNT: Principal = Principal::Account(ADA);
const BURST: u32 = 20;

/// The state of the node when a request arrives.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Condition {
    Revoked,
    /// Ada's bucket holds this many requests.
    Allowance(u32),
    /// Ada owes five requests for a long list.
    InDebt,
    NodeFull,
    FeedsFull,
    LeaseLost,
    RevokedDuringLeaseWait,
}

#[derive(Clone, Debug)]
enum Operation {
    Call(Request),
    Follow(MarketId),
    IssueToken(AccountId),
}

/// Conditions, token and operation; then the expected HTTP error, QUIC error and number of backend calls.
type Case = (&'static [Condition], &'static str, Operation, &'static str, ApiError, usize);

/// The clock stands still, so each missing request adds exactly 1 ms to the retry delay.
fn limits() -> Limits {
    Limits { account_rate: 1_000, account_burst: BURST, account_feeds: 1, ..Limits::default() }
}

fn withdraw(account: AccountId) -> Request {
    Request::Withdraw { account, amount: Minor(20_000), reference: Reference::new("w").unwrap() }
}

/// Runs `attempt` under the conditions. Returns its result and the number of backend calls that it made.
async fn under<T>(node: &Bridged, conditions: &[Condition], attempt: impl Future<Output = T>) -> (T, usize) {
    let (api, tap) = (&node.served.api, node.tap());
    let (mut call_slots, mut feed_slots) = (None, None);
    for condition in conditions {
        match condition {
            Condition::Revoked => tap.revoke_tokens(ACCOUNT, None).await.unwrap(),
            Condition::Allowance(left) => api.pay(ACCOUNT, BURST - left).unwrap(),
            Condition::InDebt => {
                tap.answer_next(Ok(Response::Markets(vec![market_view().summary; 100 * (BURST as usize + 5)])));
                api.call(ACCOUNT, 0, Request::ListMarkets).await.unwrap();
            }
            Condition::NodeFull => call_slots = api.in_flight.enter(api.limits.in_flight_max),
            Condition::FeedsFull => feed_slots = api.enter_feed(ACCOUNT).unwrap(),
            Condition::LeaseLost => *tap.lease.lock().unwrap() = Lease::Lost,
            Condition::RevokedDuringLeaseWait => *tap.lease.lock().unwrap() = Lease::BackWithout(ACCOUNT),
        }
    }
    let before = tap.asked();
    let result = attempt.await;
    drop((call_slots, feed_slots));
    assert_eq!(api.in_flight.now(), 0, "a rejection releases its slot");
    (result, tap.asked() - before)
}

/// The status and error code, and the retry delay.
async fn over_http(node: &Bridged, token: &str, operation: Operation) -> (String, Option<u64>) {
    let send = async |method: &str, path: &str, body: &str| ask(node.served.address, method, path, token, body).await;
    let answer = match operation {
        Operation::Call(request) => {
            let outgoing = rest::outgoing(request);
            send(outgoing.method.as_str(), &outgoing.path, str::from_utf8(&outgoing.body).unwrap()).await
        }
        Operation::Follow(market) => send("GET", &format!("/v1/markets/{market}/feed"), "").await,
        Operation::IssueToken(account) => send("POST", &format!("/v1/accounts/{account}/tokens"), "").await,
    };
    (format!("{} {}", answer.status, answer.code()), answer.json()["error"]["retry_after_ms"].as_u64())
}

async fn over_quic(client: &mut Raw, operation: Operation) -> Option<ApiError> {
    let message = match operation {
        Operation::Call(request) => FromClient::Call { id: 1, request },
        Operation::Follow(market) => FromClient::Follow { id: 1, market },
        Operation::IssueToken(account) => FromClient::IssueToken { id: 1, account },
    };
    client.write(&[message]).await;
    match client.read().await {
        FromServer::Answer { outcome, .. } => outcome.err(),
        FromServer::Token { outcome, .. } => outcome.err(),
        FromServer::Ended { error, .. } => Some(error),
        _ => None,
    }
}

#[tokio::test]
async fn all_front_ends_reject_alike() {
    use ApiError::{Forbidden, Invalid, Refused, Unavailable};
    use Condition::*;
    use Operation::*;

    const LIMITED: &str = "429 TOO_MANY_REQUESTS";
    let (ada, operator, bob) = (ADA_TOKEN, OPERATOR_TOKEN, AccountId(8));
    let busy = |retry_after_ms| ApiError::Busy { retry_after_ms };
    let revoked = || Invalid(CallError::RevokedToken.to_string());
    let empty_page = |account| Call(Request::Statement { account, before: None, limit: 0 });
    let orders = |account| Call(Request::ListOrders { account, market: Some(MARKET) });
    // Where several causes apply, the first condition takes precedence.
    let cases: &[Case] = &[
        (&[Revoked, Allowance(0)], ada, Call(withdraw(ADA)), "401 UNAUTHORIZED", revoked(), 0),
        (&[Allowance(0), NodeFull], ada, Call(Request::ListMarkets), LIMITED, busy(1), 0),
        (&[Allowance(3), LeaseLost], ada, Call(withdraw(ADA)), LIMITED, busy(7), 0),
        (&[InDebt], ada, Call(Request::ListMarkets), LIMITED, busy(5), 0),
        (&[InDebt], ada, orders(ADA), LIMITED, busy(5), 0),
        (&[NodeFull, LeaseLost], ada, Call(withdraw(ADA)), "503 BUSY", busy(100), 0),
        (&[LeaseLost], ada, Call(withdraw(bob)), "503 UNAVAILABLE", Unavailable, 0),
        (&[RevokedDuringLeaseWait], ada, Call(withdraw(ADA)), "403 FORBIDDEN", Forbidden, 0),
        (&[], ada, Call(Request::Audit), "403 FORBIDDEN", Forbidden, 0),
        (&[], ada, orders(bob), "403 FORBIDDEN", Forbidden, 0),
        (&[], ada, empty_page(bob), "403 FORBIDDEN", Forbidden, 0),
        (&[], ada, empty_page(ADA), "400 INVALID", Invalid("`limit` is between 1 and 1000, not 0.".into()), 0),
        (&[Allowance(10)], ada, Call(withdraw(ADA)), "422 INSUFFICIENT_FUNDS", Refused(Refusal::InsufficientFunds), 1),
        (&[Revoked], ada, Follow(MARKET), "401 UNAUTHORIZED", revoked(), 0),
        (&[Allowance(0), FeedsFull], ada, Follow(MARKET), LIMITED, busy(1), 0),
        (&[FeedsFull], ada, Follow(MARKET), LIMITED, busy(1_000), 0),
        (&[Allowance(1)], ada, Follow(MarketId(5)), "404 UNKNOWN_MARKET", Refused(Refusal::UnknownMarket), 0),
        (&[], ada, IssueToken(ADA), "403 FORBIDDEN", Forbidden, 0),
        (&[NodeFull, LeaseLost], operator, IssueToken(ADA), "503 BUSY", busy(100), 0),
        (&[LeaseLost], operator, IssueToken(ADA), "503 UNAVAILABLE", Unavailable, 0),
        (&[], operator, IssueToken(bob), "404 UNKNOWN_ACCOUNT", Refused(Refusal::UnknownAccount), 1),
    ];
    for (conditions, token, operation, status, error, calls) in cases.iter().cloned() {
        let case = format!("{operation:?} under {conditions:?}");

        let node = bridged(limits()).await;
        let ((got, delay), made) = under(&node, conditions, over_http(&node, token, operation.clone())).await;
        assert_eq!((got.as_str(), made), (status, calls), "HTTP: {case}");
        if let ApiError::Busy { retry_after_ms } = error {
            assert_eq!(delay, Some(retry_after_ms), "HTTP: {case}");
        }

        let (node, expected) = (bridged(limits()).await, (Some(error), calls));
        let mut client = Raw::hello(&node, token).await;
        assert!(matches!(client.read().await, FromServer::Welcome { .. }));
        assert_eq!(under(&node, conditions, over_quic(&mut client, operation.clone())).await, expected, "QUIC: {case}");

        if let Call(request) = operation {
            let node = bridged(limits()).await;
            let caller =
                RequestContext::authenticate(&node.served.api, token, [127, 0, 0, 1].into(), 0).await.unwrap().caller();
            let attempt = async { RequestContext::resume(&node.served.api, caller, 1)?.call(request).await };
            let (outcome, made) = under(&node, conditions, attempt).await;
            assert_eq!((outcome.err().map(quic::wire_error), made), expected, "service: {case}");
        }
    }
}

#[tokio::test]
async fn a_prepayment_counts_towards_one_call_whose_cost_is_capped_at_the_burst() {
    let served = served_with(limits()).await;
    let mut context = RequestContext::authenticate(&served.api, ADA_TOKEN, [127, 0, 0, 1].into(), 0).await.unwrap();
    let expensive = Request::Statement { account: ADA, before: None, limit: 1_000 };
    assert!(expensive.spec().cost > BURST);
    context.prepay(1).unwrap();
    context.admit().unwrap();
    context.call(expensive).await.unwrap();
    assert_eq!(served.api.in_flight.now(), 1);
    assert!(matches!(context.call(Request::ListMarkets).await, Err(CallError::RateLimited { retry_after_ms: 1 })));
}

#[tokio::test]
async fn bets_leave_the_last_slots_to_cancels() {
    let served = served_with(Limits { in_flight_max: 32, ..Limits::default() }).await;
    let is_busy = async |request: &Request| {
        let mut context = RequestContext::authenticate(&served.api, ADA_TOKEN, [127, 0, 0, 1].into(), 0).await.unwrap();
        matches!(context.call(request.clone()).await, Err(CallError::Api(ApiError::Busy { .. })))
    };
    let reference = Reference::new("r").unwrap();
    let bet = Request::Replace { account: ADA, market: MARKET, order: OrderId(1), price: 200, reference };
    for (holder, bets_max) in [(Principal::Operator, 28), (ACCOUNT, 21)] {
        let mut slots: Vec<_> = (0..bets_max).map(|_| served.api.enter(holder).unwrap()).collect();
        assert!(is_busy(&bet).await);
        assert!(!is_busy(&Request::CancelAll { account: ADA, market: Some(MARKET) }).await);
        slots.pop();
        assert!(!is_busy(&bet).await);
    }
}
