//! Tests both clients against real servers: requests and responses must arrive unchanged.

use std::time::Duration;

use futures::StreamExt as _;
use stakehold_actors::{
    api::{
        ApiError, CancelOrder, MarketDelta, NewOrder, OrdersPage, Principal, Request, Response, WhichOrder,
        payments::PaymentRequest,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        customers::protection::{LimitKey, LimitKind, Period, ProtectionChange},
        listing::{
            catalogue::MarketUpdate,
            filters::{EventFilter, MarketFilter},
            options::MarketOptions,
        },
        matches::{MatchAction, MatchCall},
        ordering::{
            batch::{Amendment, Amendments, Batch, BatchOrder, BatchRefusal},
            cash_out::CashOut,
            starting_price::SpTerms,
        },
        payments::{PaymentNumber, PaymentQuery, PaymentStatus},
        reads::market_data::{HistoryQuery, TimeRange, TradesQuery},
        sportsbook::{FeedOdds, HouseTerms, LegRequest, PricePolicy, TicketRequest},
        types::{
            AccountId, EventId, Flow, MarketDefinition, MarketId, MarketResult, MarketStatus, Minor, OrderId,
            Persistence, Reference, Refusal, RunnerId, Side, TicketId, WinFraction,
        },
    },
};

use crate::{
    client::*,
    frontend::{
        fake::{
            ADA, ADA_TOKEN, MARKET, OPERATOR_TOKEN, market_view,
            samples::{self, AT},
        },
        quic::tests::{Bridged, bridged},
        service::limits::Limits,
    },
};

fn target(bridged: &Bridged, token: &str) -> Target {
    Target {
        http: format!("http://{}", bridged.served.address),
        quic: Some(format!("localhost:{}", bridged.address.port())),
        token: Some(token.into()),
        ca_pem: Some(bridged.ca_pem.clone()),
        ..Target::default()
    }
}

fn both(bridged: &Bridged, token: &str) -> [Client; 2] {
    let target = target(bridged, token);
    [Client::http(&target).unwrap(), Client::quic(&target).unwrap()]
}

fn reference(text: &str) -> Reference {
    Reference::new(text).unwrap()
}

/// Sample requests that cover every optional field.
fn requests() -> Vec<Request> {
    let (account, market, order) = (ADA, MARKET, OrderId::new(0, 9));
    let r = || reference("r-1");
    let new = |price, fill_or_kill| NewOrder {
        runner: RunnerId(1),
        side: Side::Lay,
        price,
        size: Minor(1000),
        persistence: Persistence::Persist,
        fill_or_kill,
        min_fill: fill_or_kill.then_some(Minor(500)),
        post_only: !fill_or_kill,
    };
    let definition = MarketDefinition { market_cap: Some(Minor(9)), ..market_view().definition };
    let half = WinFraction { numerator: 1, denominator: 2 };
    let halves = MarketResult::Fractions(vec![(RunnerId(1), half), (RunnerId(2), half)]);
    vec![
        Request::GetAccount { account },
        Request::Deposit { account, amount: Minor(5), reference: r() },
        Request::Withdraw { account, amount: Minor(5), reference: r() },
        Request::Payment(PaymentRequest::Begin { account, flow: Flow::Deposit, amount: Minor(5), reference: r() }),
        Request::Payment(PaymentRequest::Begin { account, flow: Flow::Withdrawal, amount: Minor(5), reference: r() }),
        Request::Payment(PaymentRequest::Get { account, payment: PaymentNumber(1024) }),
        Request::Payment(PaymentRequest::Review { account, payment: PaymentNumber(1024), approves: true }),
        Request::Payment(PaymentRequest::Review { account, payment: PaymentNumber(1024), approves: false }),
        Request::Payment(PaymentRequest::List(PaymentQuery { account: None, status: None, before: None, limit: 5 })),
        Request::Payment(PaymentRequest::List(PaymentQuery {
            account: Some(account),
            status: Some(PaymentStatus::AwaitingApproval),
            before: Some((3, PaymentNumber(1024))),
            limit: 5,
        })),
        Request::SetAccountCap { account, cap: Some(Minor(7)), reference: r() },
        Request::SetAccountCap { account, cap: None, reference: r() },
        Request::SetAccountDiscount { account, discount_bp: 2_500, reference: r() },
        Request::Statement { account, before: Some(4), limit: 10 },
        Request::Statement { account, before: None, limit: 1000 },
        Request::Heartbeat { account, timeout_ms: 5000 },
        Request::CreateMarket { definition: Box::new(definition), reference: r() },
        Request::ListMarkets,
        Request::GetMarket { market },
        Request::Book { market },
        Request::TurnInPlay { market, bet_delay_s: 3 },
        Request::Settle { market, result: MarketResult::Void, reference: r() },
        Request::Settle { market, result: halves.clone(), reference: r() },
        Request::Resettle { market, result: halves, reference: r() },
        Request::RemoveRunner { market, runner: RunnerId(2), factor: 20_000, reference: r() },
        Request::Place { account, market, reference: r(), orders: vec![new(350, false), new(7, true)] },
        Request::Cancel {
            account,
            market,
            orders: vec![
                CancelOrder { which: WhichOrder::Id(order), reduction: Some(Minor(5)) },
                CancelOrder { which: WhichOrder::Reference(r(), 3), reduction: None },
            ],
        },
        Request::CancelAll { account, market: None },
        Request::CancelAll { account, market: Some(market) },
        Request::Replace { account, market, order, price: 360, reference: r() },
        Request::SetPersistence { account, market, order, persistence: Persistence::Persist },
        Request::PageOrders {
            account,
            market: Some(market),
            page: OrdersPage { open: true, after: Some(order), limit: 7 },
        },
        Request::PageOrders { account, market: None, page: OrdersPage { open: false, after: None, limit: 1_000 } },
        Request::Status,
        Request::Audit,
        Request::ListAccounts { after: None, limit: 1_000 },
        Request::ListAccounts { after: Some(AccountId(6)), limit: 1 },
    ]
}

fn catalogue_requests() -> Vec<Request> {
    let (account, market, order, r) = (ADA, MARKET, OrderId::new(0, 9), || reference("r-1"));
    let (range, text) = (TimeRange { from: Some(AT), to: Some(AT + 1) }, || Some("a&b=c, 5% + é?#".into()));
    let events = EventFilter {
        sports: vec![1, 2],
        competitions: vec![3],
        countries: vec!["GB".into()],
        text: text(),
        open_date: range,
    };
    let markets = MarketFilter {
        events: vec![EventId(4)],
        sports: vec![1, 2],
        competitions: vec![3],
        market_types: vec!["TO WIN".into()],
        statuses: vec![MarketStatus::Open, MarketStatus::Closed],
        in_play: Some(false),
        text: text(),
        market_time: range,
        include_final: true,
    };
    let update = MarketUpdate {
        name: text(),
        event_name: Some("Ascot".into()),
        runner_names: [(RunnerId(1), "A".into())].into(),
        market_time: Some(Some(AT)),
        start: Some(None),
    };
    let options = MarketOptions { non_runners: None, catalogue: Box::new(samples::state().catalogue) };
    let bet = || NewOrder::plain(RunnerId(1), Side::Back, 350, Minor(100));
    vec![
        Request::PutEvent { event: Box::new(samples::event()), reference: r() },
        Request::GetEvent { event: EventId(1) },
        Request::ListEvents { filter: Box::new(events), after: Some(EventId(5)), limit: 6 },
        Request::FindMarkets { filter: Box::new(markets), after: Some(market), limit: 6 },
        Request::create_market(market_view().definition, options, r()),
        Request::UpdateMarket { market, update: Box::new(update), reference: r() },
        Request::place(
            account,
            market,
            r(),
            vec![(bet(), Default::default()), (bet(), samples::order().facts.refs)],
            None,
        ),
        Request::place(account, market, r(), vec![(bet(), Default::default())], Some(4)),
        Request::ReplaceWith { account, market, order, price: 360, reference: r(), market_version: 4 },
        Request::GetOrder { account: Some(account), order },
        Request::MarketOrders { account: None, market, page: OrdersPage { open: true, after: Some(order), limit: 6 } },
        Request::ClearedMarkets { account, before: Some(samples::cleared().key), limit: 6 },
        Request::GetCleared { account, market, first: true },
        Request::Position { account, market },
        Request::Depth { market, depth: Some(3), traded: true },
        Request::Depth { market, depth: None, traded: false },
        Request::PriceHistory { market, query: HistoryQuery { runner: Some(RunnerId(1)), range, bucket_ms: 5_000 } },
        Request::Trades {
            market,
            query: TradesQuery { after: 1, through: 20, resume: samples::trades().next, limit: 6 },
        },
    ]
}

fn batch_requests() -> Vec<Request> {
    let (account, market, order, r) = (ADA, MARKET, OrderId::new(0, 9), || reference("r-1"));
    let (nonce, market_version, refs) = (3, Some(4), || samples::order().facts.refs);
    let sp = |side, limit| {
        BatchOrder::at_starting_price(RunnerId(1), side, SpTerms { limit, liability: Minor(1000) }, refs())
    };
    let limit = BatchOrder::limit(NewOrder::plain(RunnerId(2), Side::Lay, 350, Minor(100)), refs());
    let orders = vec![limit, sp(Side::Back, None), sp(Side::Lay, Some(400))];
    let changes = vec![
        (order, Amendment::Cancel { reduction: None }),
        (order, Amendment::Cancel { reduction: Some(Minor(5)) }),
        (order, Amendment::SetPersistence(Persistence::MarketOnClose)),
    ];
    vec![
        Request::PlaceBatch(Box::new(Batch { account, market, reference: r(), nonce, market_version, orders })),
        Request::ReplaceAll { account, market, reference: r(), nonce, orders: vec![(order, 360)], market_version },
        Request::Amend(Box::new(Amendments { account, market, reference: Some(r()), nonce, changes })),
        Request::RenewHeartbeat { account, timeout_ms: 5000, nonce },
        Request::GetFunds { account },
        Request::Reconcile { market },
        Request::StartingPrices { market },
        Request::GetDelayRules { market },
        Request::GetMatch { event: EventId(1) },
        Request::Browse(Box::new(stakehold_actors::domain::listing::browse::Browse {
            sport: Some(1),
            competition: Some(2),
            event: Some(EventId(3)),
            statuses: vec![stakehold_actors::domain::types::MarketStatus::Open],
            in_play: Some(false),
            offered: true,
            text: "é & b".into(),
            per_event: true,
            after: super::fake::samples::browsed().page.next,
            limit: 5,
        })),
        on_event(MatchAction::Open),
        on_event(MatchAction::Suspend),
        on_event(MatchAction::TurnInPlay { bet_delay_s: Some(3) }),
        on_event(MatchAction::Schedule { start: Some(1_900_000_000_000), reference: r() }),
        on_event(MatchAction::Score { report: samples::match_view().board, reference: r() }),
        on_event(MatchAction::Void { reference: r() }),
        on_event(MatchAction::Abandon { reference: r() }),
        on_event(MatchAction::Keep { reference: r() }),
        on_event(MatchAction::SetCommission { commission_bp: 250, markets: vec![MarketId(7)], reference: r() }),
        on_event(MatchAction::Rename { home: "Ash".into(), away: "Elm".into(), reference: r() }),
        Request::ConfirmedMatch(Box::new(MatchCall {
            event: EventId(1),
            action: MatchAction::Abandon { reference: r() },
        })),
        Request::SetDelayRules { market, rules: Default::default() },
        Request::CashOut(Box::new(CashOut {
            account,
            market,
            reference: r(),
            share_bp: 5_000,
            min_value: Some(Minor(-150)),
            market_version,
        })),
        Request::QuoteCashOut { account, market, share_bp: 5_000 },
        Request::GetProtection { account },
        Request::Protect {
            account,
            change: ProtectionChange::SetLimit {
                key: LimitKey { kind: LimitKind::Stake, period: Period::Month },
                amount: Some(Minor(7)),
            },
        },
        Request::Protect { account, change: ProtectionChange::ConfirmLimits },
        Request::Protect { account, change: ProtectionChange::TimeOut { hours: 48 } },
        Request::Protect { account, change: ProtectionChange::Exclude { months: 12 } },
        Request::Protect { account, change: ProtectionChange::RequestReturn },
    ]
}

fn sportsbook_requests() -> Vec<Request> {
    let (account, market, runner) = (ADA, MARKET, RunnerId(1));
    let ticket = TicketRequest {
        account,
        reference: Reference::new("t-1").unwrap(),
        legs: vec![LegRequest { market, runner, price: 275 }; 3],
        unit: Minor(30),
        sizes: vec![1, 3],
        each_way: true,
        price_changes: PricePolicy::Better,
    };
    let odds = FeedOdds { epoch: 2, sequence: 3, prices: vec![(runner, 275)], valid_until: samples::AT };
    let requests = [
        BookRequest::Place(ticket),
        BookRequest::Ticket { account, ticket: TicketId(7) },
        BookRequest::Tickets { account, finalised: true, before: Some(9), limit: 5 },
        BookRequest::Odds { market },
        BookRequest::SetMatchOdds { event: EventId(1), odds: vec![(market, odds.clone())] },
        BookRequest::SetOdds { market, odds },
        BookRequest::Offer { market },
        BookRequest::Withheld { market },
        BookRequest::SetOffer { market, offer: Some(crate::frontend::fake::sportsbook::offer()) },
        BookRequest::SetOffer { market, offer: None },
        BookRequest::House,
        BookRequest::SetTerms(HouseTerms::default()),
        BookRequest::AllOdds { after: Some(market), limit: 5 },
    ];
    requests.map(Request::from).into()
}

#[tokio::test]
async fn a_refused_ticket_names_its_leg_through_either_client() {
    let bridged = bridged(Limits::default()).await;
    let refused = BookResponse::Refused(BatchRefusal { refusal: Refusal::PriceChanged, index: Some(2) });
    for client in both(&bridged, ADA_TOKEN) {
        for answer in [Ok(refused.clone().into()), Err(ApiError::Refused(Refusal::ReferenceReused))] {
            bridged.fake().answer_next(answer.clone());
            assert_eq!(client.call(sportsbook_requests().remove(0)).await, answer.map_err(ClientError::Api));
        }
    }
}

#[tokio::test]
async fn a_refused_batch_names_its_order_through_either_client() {
    let bridged = bridged(Limits::default()).await;
    let refused = Response::Batch(Err(BatchRefusal { refusal: Refusal::StartingPriceNotAvailable, index: Some(1) }));
    for client in both(&bridged, ADA_TOKEN) {
        for answer in [Ok(refused.clone()), Err(ApiError::Refused(Refusal::ReferenceReused))] {
            bridged.fake().answer_next(answer.clone());
            assert_eq!(client.call(batch_requests().remove(0)).await, answer.map_err(ClientError::Api));
        }
    }
}

#[tokio::test]
async fn every_request_arrives_and_every_answer_comes_back() {
    let bridged = bridged(Limits::default()).await;
    let [http, quic] = both(&bridged, OPERATOR_TOKEN);
    for request in
        requests().into_iter().chain(catalogue_requests()).chain(batch_requests()).chain(sportsbook_requests())
    {
        let over_quic = quic.call_detailed(request.clone()).await;
        assert_eq!(bridged.fake().last().request, request);
        let before = bridged.fake().asked();
        let over_http = http.call_detailed(request.clone()).await;
        assert_eq!(bridged.fake().calls.lock().unwrap()[before].request, request);
        assert_eq!(over_http, over_quic, "{request:?}");
    }
    let state = http.call(Request::GetMarketState { market: MARKET }).await;
    assert_eq!(state, Ok(Response::MarketState(Box::new(samples::state()))));
    let open = Request::OpenMarket { market: MARKET };
    let shown = Ok(Response::Market(Box::new(market_view())));
    assert_eq!(http.call(open.clone()).await, shown, "over HTTP the new state is shown");
    assert_eq!(quic.call(open).await, Ok(Response::Done));
}

#[tokio::test]
async fn every_error_round_trips() {
    let bridged = bridged(Limits::default()).await;
    for client in both(&bridged, OPERATOR_TOKEN) {
        for error in [
            ApiError::Refused(Refusal::InsufficientFunds),
            ApiError::Refused(Refusal::UnknownMarket),
            ApiError::Refused(Refusal::Busy),
            ApiError::Invalid("The name is empty.".into()),
            ApiError::Forbidden,
            ApiError::Busy { retry_after_ms: 250 },
            ApiError::DiskFull { retry_after_ms: 1_000 },
            ApiError::Unavailable,
            ApiError::Unknown,
        ] {
            bridged.fake().answer_next(Err(error.clone()));
            let got = client.call(Request::ListMarkets).await;
            let got = match got {
                // `Refusal::Busy` and `ApiError::Busy` share a code on the wire.
                Err(ClientError::Api(ApiError::Busy { retry_after_ms: 100 })) => ApiError::Refused(Refusal::Busy),
                Err(ClientError::Api(got)) => got,
                other => panic!("{other:?}"),
            };
            assert_eq!(got, error);
        }
    }
    for client in both(&bridged, "sh_op_wrong") {
        assert!(matches!(client.call(Request::ListMarkets).await, Err(ClientError::Unauthorized(_))));
    }
}

#[tokio::test]
async fn an_account_sees_only_its_own_through_either_client() {
    let bridged = bridged(Limits::default()).await;
    for client in both(&bridged, ADA_TOKEN) {
        client.call(Request::GetAccount { account: ADA }).await.unwrap();
        assert_eq!(bridged.fake().last().principal, Principal::Account(ADA));
        let before = bridged.fake().asked();
        for request in [Request::GetAccount { account: AccountId(8) }, Request::Status] {
            assert_eq!(client.call(request).await, Err(ClientError::Api(ApiError::Forbidden)));
        }
        assert_eq!(client.issue_token(ADA).await, Err(ClientError::Api(ApiError::Forbidden)));
        assert_eq!(bridged.fake().asked(), before);
    }
}

#[tokio::test]
async fn accounts_are_created_with_tokens_that_work() {
    let bridged = bridged(Limits::default()).await;
    let Client::Http(http) = &both(&bridged, OPERATOR_TOKEN)[0] else { panic!() };
    let created = http.create_account(None, "Bob".into()).await.unwrap();
    let bob = http.with_token(Some(&created.token));
    assert!(bob.call(Request::GetAccount { account: created.account }).await.is_ok());
    for client in both(&bridged, OPERATOR_TOKEN) {
        let token = client.issue_token(created.account).await.unwrap();
        assert!(Client::quic(&target(&bridged, &token)).unwrap().call(Request::ListMarkets).await.is_ok());
    }
}

#[tokio::test]
async fn many_calls_share_a_connection() {
    let bridged = bridged(Limits::default()).await;
    for client in both(&bridged, OPERATOR_TOKEN) {
        let calls = (0..300).map(|n| {
            let client = client.clone();
            let request =
                Request::Deposit { account: AccountId(n), amount: Minor(1), reference: reference(&format!("d-{n}")) };
            async move { (n, client.call(request).await) }
        });
        for (n, answer) in futures::future::join_all(calls).await {
            let Ok(Response::Wallet(receipt)) = answer else { panic!("{answer:?}") };
            assert_eq!(receipt.account, AccountId(n));
        }
    }
}

#[tokio::test]
async fn tls_trusts_the_clusters_ca_and_no_other() {
    let bridged = bridged(Limits::default()).await;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(crate::frontend::http::server::serve(
        listener,
        Some(bridged.https()),
        std::sync::Arc::clone(&bridged.served.api),
    ));
    let secure = Target { http: format!("https://localhost:{}", address.port()), ..target(&bridged, ADA_TOKEN) };
    assert!(Client::http(&secure).unwrap().call(Request::GetAccount { account: ADA }).await.is_ok());
    let other = crate::identity::pki::Authority::create(crate::identity::ClusterId(2), 1_700_000_000_000).unwrap();
    let wrong = Target { ca_pem: Some(other.cert_pem), quic: Some(bridged.address.to_string()), ..secure };
    for client in [Client::http(&wrong), Client::quic(&wrong)] {
        let answer = client.unwrap().call(Request::ListMarkets).await;
        assert!(matches!(answer, Err(ClientError::Untrusted { .. })), "{answer:?}");
    }
    let plain = Target { http: format!("http://{address}"), ..wrong };
    let answer = Client::http(&plain).unwrap().call(Request::ListMarkets).await;
    let says = format!("{address} does not answer in HTTP; does it have TLS? Try https://{address}.");
    assert_eq!(answer, Err(ClientError::Protocol(says)));
}

#[tokio::test]
async fn a_server_that_stops_waits_for_no_handshake() {
    let hour = Duration::from_secs(3_600);
    let bridged = bridged(Limits { header_time: hour, drain_time: hour, ..Limits::default() }).await;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let api = std::sync::Arc::clone(&bridged.served.api);
    let serving = tokio::spawn(crate::frontend::http::server::serve(listener, Some(bridged.https()), api));
    let _silent = tokio::net::TcpStream::connect(address).await.unwrap();
    // Connections are accepted in order, so this response proves that the silent one was accepted.
    let secure = Target { http: format!("https://localhost:{}", address.port()), ..target(&bridged, ADA_TOKEN) };
    Client::http(&secure).unwrap().call(Request::GetAccount { account: ADA }).await.unwrap();
    bridged.served.stop.cancel();
    tokio::time::timeout(Duration::from_secs(20), serving).await.expect("it ends").unwrap().unwrap();
}

fn delta(sequence: u64) -> MarketDelta {
    MarketDelta {
        market: MARKET,
        sequence,
        at: sequence,
        status: MarketStatus::Open,
        in_play: sequence.is_multiple_of(2),
        levels: Default::default(),
        trades: Default::default(),
    }
}

#[tokio::test]
async fn both_clients_follow_a_market() {
    let bridged = bridged(Limits::default()).await;
    let mut sequence = 10;
    for client in both(&bridged, ADA_TOKEN) {
        let unknown = client.feed(MarketId(5)).await.err();
        assert_eq!(unknown, Some(ClientError::Api(ApiError::Refused(Refusal::UnknownMarket))));
        let mut feed = client.feed(MARKET).await.unwrap();
        let Some(Ok(FeedEvent::Image(image))) = feed.next().await else { panic!() };
        assert_eq!(image.sequence, sequence);
        for _ in 0..50 {
            sequence += 1;
            bridged.fake().push(delta(sequence));
            assert_eq!(feed.next().await, Some(Ok(FeedEvent::Delta(delta(sequence)))));
        }
    }
}

#[tokio::test]
async fn a_lost_connection_fails_in_flight_requests_and_feeds() {
    let bridged = bridged(Limits::default()).await;
    let [_, quic] = both(&bridged, ADA_TOKEN);
    let mut feed = quic.feed(MARKET).await.unwrap();
    feed.next().await.unwrap().unwrap();
    bridged.fake().hold(true);
    let call = tokio::spawn({
        let quic = quic.clone();
        async move { quic.call(Request::ListMarkets).await }
    });
    while bridged.fake().asked() == 0 {
        tokio::task::yield_now().await;
    }
    bridged.cut();
    assert!(matches!(call.await.unwrap(), Err(ClientError::Lost { .. })));
    assert!(matches!(feed.next().await, Some(Err(ClientError::Lost { .. }))));
    assert!(feed.next().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn waiting_callers_share_one_failed_connection_attempt() {
    // A socket that receives but never responds.
    let frozen = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let ca = crate::identity::pki::Authority::create(crate::identity::ClusterId(1), 1_700_000_000_000).unwrap();
    let target = Target {
        quic: Some(frozen.local_addr().unwrap().to_string()),
        token: Some(ADA_TOKEN.into()),
        ca_pem: Some(ca.cert_pem),
        ..Target::default()
    };
    let (client, begun) = (Client::quic(&target).unwrap(), tokio::time::Instant::now());
    for answer in futures::future::join_all((0..20).map(|_| client.call(Request::ListMarkets))).await {
        assert!(matches!(answer, Err(ClientError::Unreachable { .. })), "{answer:?}");
    }
    assert!(begun.elapsed() < std::time::Duration::from_secs(10), "{:?}", begun.elapsed());
}

#[tokio::test]
async fn unreachable_and_incomplete_targets_are_reported() {
    let nowhere = Target {
        http: "http://127.0.0.1:1".into(),
        quic: None,
        token: Some(ADA_TOKEN.into()),
        ca_pem: None,
        ..Target::default()
    };
    let answer = Client::http(&nowhere).unwrap().call(Request::ListMarkets).await;
    assert!(matches!(answer, Err(ClientError::Unreachable { .. })), "{answer:?}");
    assert!(matches!(Client::quic(&nowhere), Err(ClientError::Setup(_))));
    let https = Target { http: "https://127.0.0.1:1".into(), ..nowhere };
    assert!(matches!(Client::http(&https), Err(ClientError::Setup(text)) if text.contains("STAKEHOLD_CA")));
}

fn on_event(action: MatchAction) -> Request {
    Request::Match(Box::new(MatchCall { event: EventId(1), action }))
}
