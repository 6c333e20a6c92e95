//! Pins [`Request::spec`] for every request. A new variant fails here until it has a row.

use stakehold_actors::{
    api::{Access, CancelOrder, Kind, OrdersPage, Request, Retry, RoutingKey, WhichOrder},
    domain::{
        ordering::batch::Amendments,
        types::{EventId, Reference},
    },
};

use crate::golden::{ACCOUNT, MARKET, ORDER, api::requests, commands::definition, samples::amendments};

/// Further samples of the requests whose spec depends on their fields.
fn edge_cases() -> [(&'static str, Request); 8] {
    let account = ACCOUNT;
    let whole = CancelOrder { which: WhichOrder::Id(ORDER), reduction: None };
    let statement = |limit| Request::Statement { account, before: None, limit };
    [
        ("cancel without a reduction", Request::Cancel { account, market: MARKET, orders: vec![whole; 3] }),
        ("amend without a reference", Request::Amend(Box::new(Amendments { reference: None, ..*amendments() }))),
        ("cancel nothing", Request::Cancel { account, market: MARKET, orders: vec![] }),
        ("list orders everywhere", Request::ListOrders { account, market: None }),
        ("page orders everywhere", Request::PageOrders { account, market: None, page: OrdersPage::ALL }),
        ("statement of 24", statement(24)),
        ("statement of 25", statement(25)),
        ("statement of 1000", statement(1_000)),
    ]
}

#[test]
fn every_request_has_the_expected_spec() {
    use Access::{AnyAccount, Operator, Owner};
    use Kind::{Bet, Read, ReducesRisk, Write};
    use Retry::{Accumulates, Idempotent, Overwrites};
    use RoutingKey::{Account, Cluster, Event, Market};

    let (wallet, market, event) = (Account(ACCOUNT), Market(MARKET), Event(definition().event));
    let owner = Owner(ACCOUNT);
    for (name, request) in requests().into_iter().chain(edge_cases()) {
        // (routing key, access, kind, retry, cost, reference)
        let expected = match name {
            "create account" => (wallet, Operator, Write, Idempotent, 1, None),
            "get account" => (wallet, owner, Read, Idempotent, 1, None),
            "deposit" => (wallet, Operator, Write, Idempotent, 1, Some("deposit-1")),
            "withdraw" => (wallet, owner, Write, Idempotent, 10, Some("withdraw-1")),
            "set account cap" => (wallet, Operator, Write, Idempotent, 1, Some("cap-1")),
            "set account discount" => (wallet, Operator, Write, Idempotent, 1, Some("discount-1")),
            "statement" => (wallet, owner, Read, Idempotent, 1, None),
            "payment" => (wallet, owner, Write, Idempotent, 10, Some("pay-1")),
            "get protection" => (wallet, owner, Read, Idempotent, 1, None),
            "protect" => (wallet, owner, Write, Overwrites, 10, None),
            "sportsbook" => (wallet, owner, Bet, Idempotent, 2, Some("ticket-1")),
            "heartbeat" | "renew heartbeat" => (wallet, owner, Write, Idempotent, 1, None),
            "create market with options" => (event, Operator, Write, Idempotent, 1, Some("market-1")),
            "create market" => (event, Operator, Write, Idempotent, 1, Some("market-1")),
            "list markets" => (Cluster, AnyAccount, Read, Idempotent, 1, None),
            "get market" => (market, AnyAccount, Read, Idempotent, 1, None),
            "book" => (market, AnyAccount, Read, Idempotent, 1, None),
            "open market" => (market, Operator, Write, Overwrites, 1, None),
            "suspend market" => (market, Operator, ReducesRisk, Overwrites, 1, None),
            "turn in-play" => (market, Operator, Write, Overwrites, 1, None),
            "get delay rules" => (market, AnyAccount, Read, Idempotent, 1, None),
            "set delay rules" => (market, Operator, Write, Overwrites, 1, None),
            "settle" => (market, Operator, Write, Idempotent, 1, Some("settle-1")),
            "resettle" => (market, Operator, Write, Idempotent, 1, Some("resettle-1")),
            "finalise" | "reconcile" => (market, Operator, Write, Idempotent, 1, None),
            "remove runner" => (market, Operator, Write, Idempotent, 1, Some("remove-1")),
            "place" | "place with" | "place batch" => (market, owner, Bet, Idempotent, 2, Some("place-1")),
            "cancel" => (market, owner, ReducesRisk, Accumulates, 2, None),
            "cancel all" => (market, owner, ReducesRisk, Idempotent, 1, None),
            "cancel everywhere" => (wallet, owner, ReducesRisk, Idempotent, 10, None),
            "replace" | "replace with" | "replace all" => (market, owner, Bet, Idempotent, 1, Some("replace-1")),
            "set persistence" => (market, owner, Write, Overwrites, 1, None),
            "list orders" => (market, owner, Read, Idempotent, 1, None),
            "status" => (Cluster, Operator, Read, Idempotent, 1, None),
            "audit" => (Cluster, Operator, Read, Idempotent, 1, None),
            "page orders" => (market, owner, Read, Idempotent, 1, None),
            "list accounts" => (Cluster, Operator, Read, Idempotent, 1, None),
            "put event" => (event, Operator, Write, Idempotent, 1, Some("event-1")),
            "update market" => (market, Operator, Write, Idempotent, 1, Some("update-1")),
            "match" | "confirmed match" => (Event(EventId(42)), Operator, Write, Idempotent, 1, Some("s")),
            "get match" => (Event(EventId(42)), AnyAccount, Read, Idempotent, 1, None),
            "get event" => (event, AnyAccount, Read, Idempotent, 1, None),
            "list events" | "find markets" | "browse" => (Cluster, AnyAccount, Read, Idempotent, 10, None),
            "get market state" | "depth" | "starting prices" => (market, AnyAccount, Read, Idempotent, 1, None),
            "get order" => (Cluster, owner, Read, Idempotent, 1, None),
            "market orders" => (market, Operator, Read, Idempotent, 3, None),
            "amend" => (market, owner, Write, Idempotent, 2, Some("amend-1")),
            "amend without a reference" => (market, owner, Write, Accumulates, 2, None),
            "cleared markets" | "get funds" => (Cluster, owner, Read, Idempotent, 10, None),
            "get cleared" | "position" | "await credits" => (market, owner, Read, Idempotent, 1, None),
            "cash out" => (market, owner, Bet, Idempotent, 5, Some("cash-1")),
            "quote cash out" => (market, owner, Read, Idempotent, 5, None),
            "price history" => (market, AnyAccount, Read, Idempotent, 10, None),
            "trades" => (market, AnyAccount, Read, Idempotent, 3, None),
            "cancel without a reduction" => (market, owner, ReducesRisk, Idempotent, 3, None),
            "cancel nothing" => (market, owner, ReducesRisk, Idempotent, 1, None),
            "list orders everywhere" => (wallet, owner, Read, Idempotent, 1, None),
            "page orders everywhere" => (wallet, owner, Read, Idempotent, 1, None),
            "statement of 24" => (wallet, owner, Read, Idempotent, 1, None),
            "statement of 25" => (wallet, owner, Read, Idempotent, 2, None),
            "statement of 1000" => (wallet, owner, Read, Idempotent, 41, None),
            _ => panic!("`{name}` has no row"),
        };
        let spec = request.spec();
        let reference = spec.reference.map(Reference::as_str);
        assert_eq!((spec.key, spec.access, spec.kind, spec.retry, spec.cost, reference), expected, "{name}");
        assert_eq!(
            spec.delayed_in(),
            matches!(
                name,
                "place" | "replace" | "place with" | "replace with" | "place batch" | "replace all" | "cash out"
            )
            .then_some(MARKET),
            "{name}"
        );
    }
}

#[test]
fn reference_mut_agrees_with_the_spec() {
    for (name, mut request) in requests() {
        let expected = request.spec().reference.cloned();
        assert_eq!(request.reference_mut().cloned(), expected, "{name}");
    }
}
