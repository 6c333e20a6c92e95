//! Tests both clients against real servers: requests and responses must arrive unchanged.

use std::time::Duration;

use futures::StreamExt as _;
use stakehold_actors::{
    api::{
        ApiError, CancelOrder, CancelReport, MarketDelta, MarketSummary, NewOrder, OrdersPage, PlaceReport, Principal,
        Request, Response, WalletReceipt, WhichOrder,
        payments::PaymentRequest,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        customers::protection::{LimitKey, LimitKind, Period, ProtectionChange},
        listing::{
            browse::Browse,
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
        sportsbook::{FeedOdds, HouseTerms, LegRequest, PricePolicy, TicketRequest, Withheld},
        types::{
            AccountId, EventId, Flow, MarketDefinition, MarketId, MarketResult, MarketStatus, Minor, Persistence,
            Reference, Refusal, RunnerId, Side, TicketId, WinFraction,
        },
    },
};

use crate::{
    client::*,
    frontend::{
        quic::tests::{Bridged, bridged},
        service::limits::Limits,
        testing::{
            ADA, ADA_TOKEN, MARKET, OPERATOR_TOKEN, ORDER,
            samples::{self, AT, market_view},
        },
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
    let (account, market, order) = (ADA, MARKET, ORDER);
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
    let (account, market, order, r) = (ADA, MARKET, ORDER, || reference("r-1"));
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
    let (account, market, order, r) = (ADA, MARKET, ORDER, || reference("r-1"));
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
        Request::Browse(Box::new(browse())),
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

fn browse() -> Browse {
    Browse {
        sport: Some(1),
        competition: Some(2),
        event: Some(EventId(3)),
        statuses: vec![MarketStatus::Open],
        in_play: Some(false),
        offered: true,
        text: "é & b".into(),
        per_event: true,
        after: samples::browsed().page.next,
        limit: 5,
    }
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
        BookRequest::SetOffer { market, offer: Some(crate::frontend::testing::samples::sportsbook::offer()) },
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
            bridged.tap().answer_next(answer.clone());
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
            bridged.tap().answer_next(answer.clone());
            assert_eq!(client.call(batch_requests().remove(0)).await, answer.map_err(ClientError::Api));
        }
    }
}

#[tokio::test]
async fn every_request_arrives() {
    let bridged = bridged(Limits::default()).await;
    for client in both(&bridged, OPERATOR_TOKEN) {
        for request in [requests(), catalogue_requests(), batch_requests(), sportsbook_requests()].concat() {
            bridged.tap().answer_next(Err(ApiError::Unavailable));
            assert_eq!(client.call(request.clone()).await, Err(ApiError::Unavailable.into()), "{request:?}");
            assert_eq!(bridged.tap().last().request, request);
        }
    }
}

/// A response of each form, after a request that can get it.
pub(super) fn answers() -> Vec<(Request, Response)> {
    use {Request as R, samples::*};
    let (account, market, event_id, r) = (ADA, MARKET, EventId(1), || reference("r-1"));
    let (limit, wallet) = (5, || account_view(ADA, "Ada".into()));
    let bet = || NewOrder::plain(RunnerId(1), Side::Back, 350, Minor(100));
    let reports = vec![
        PlaceReport { index: 0, outcome: Ok(order_view()) },
        PlaceReport { index: 1, outcome: Err(Refusal::InvalidOdds) },
    ];
    let cancels = vec![
        CancelReport { order: Some(ORDER), outcome: Ok(Minor(100)) },
        CancelReport { order: None, outcome: Err(Refusal::OrderDone) },
    ];
    let orders_page = OrdersPage { limit, ..OrdersPage::ALL };
    let history_query = HistoryQuery { runner: None, range: TimeRange::default(), bucket_ms: 5_000 };
    let trades_query = TradesQuery { after: 0, through: 20, resume: None, limit };
    let payments = PaymentQuery { account: None, status: None, before: None, limit };
    let receipt = WalletReceipt { account, reference: r(), amount: Minor(5), available: Minor(6) };
    let cash_out = CashOut { account, market, reference: r(), share_bp: 5_000, min_value: None, market_version: None };
    let exchange = [
        (R::GetAccount { account }, Response::Account(wallet())),
        (R::GetFunds { account }, Response::Funds { account: wallet(), complete: true }),
        (R::ListAccounts { after: None, limit }, Response::Accounts(vec![account_summary(ADA, "Ada".into())])),
        (R::Deposit { account, amount: Minor(5), reference: r() }, Response::Wallet(receipt)),
        (R::Statement { account, before: None, limit }, Response::Statement { lines: vec![statement_line()] }),
        (R::Heartbeat { account, timeout_ms: 0 }, Response::Done),
        (R::RenewHeartbeat { account, timeout_ms: 0, nonce: 1 }, Response::Heartbeat { expired_at: Some(AT) }),
        (R::GetProtection { account }, Response::Protection(protection(account))),
        (R::Payment(PaymentRequest::Get { account, payment: payment().number }), Response::Payment(payment().into())),
        (R::Payment(PaymentRequest::List(payments)), Response::Payments(page(payment(), payment().key()))),
        // HTTP would complete a market that exists from the catalogue.
        (R::ListMarkets, Response::Markets(vec![MarketSummary { market: MarketId(5), ..market_view().summary }])),
        (R::GetMarket { market }, Response::Market(market_view().into())),
        (R::Book { market }, Response::Book(book())),
        (R::Depth { market, depth: Some(3), traded: true }, Response::Depth(depth(true).into())),
        (R::Depth { market, depth: None, traded: false }, Response::Depth(depth(false).into())),
        (R::GetDelayRules { market }, Response::DelayRules(Default::default())),
        (R::StartingPrices { market }, Response::StartingPrices(starting_prices())),
        (R::PriceHistory { market, query: history_query }, Response::PriceHistory(vec![history()])),
        (R::Trades { market, query: trades_query }, Response::Trades(trades())),
        (R::GetEvent { event: event_id }, Response::Event(event().into())),
        (R::ListEvents { filter: Box::default(), after: None, limit }, Response::Events(page(event(), event_id))),
        (R::FindMarkets { filter: Box::default(), after: None, limit }, Response::MarketRows(page(row(), market))),
        (R::Browse(Box::new(browse())), Response::Browsed(browsed().into())),
        (R::GetMatch { event: event_id }, Response::Match(match_view().into())),
        (
            R::Place { account, market, reference: r(), orders: vec![bet(), bet()] },
            Response::Placed { market, reference: r(), reports },
        ),
        (batch_requests().remove(0), Response::Batch(Ok(vec![order_view()]))),
        (R::CancelAll { account, market: Some(market) }, Response::Cancelled { reports: cancels, funds_pending: true }),
        (R::Replace { account, market, order: ORDER, price: 360, reference: r() }, Response::Order(order_view())),
        (R::PageOrders { account, market: None, page: orders_page }, Response::Orders(vec![order_view()])),
        (R::GetOrder { account: None, order: ORDER }, Response::OrderDetail(order().into())),
        (R::MarketOrders { account: None, market, page: orders_page }, Response::OrderDetails(page(order(), ORDER))),
        (R::ClearedMarkets { account, before: None, limit }, Response::ClearedMarkets(page(cleared(), cleared().key))),
        (R::GetCleared { account, market, first: false }, Response::Cleared(Some(cleared().into()))),
        (R::Position { account, market }, Response::Position(position())),
        (R::CashOut(cash_out.into()), Response::CashedOut(cashed_out())),
        (R::QuoteCashOut { account, market, share_bp: 5_000 }, Response::CashOutQuote(cash_out_quote())),
        (R::Status, Response::Status(status().into())),
        (R::Audit, Response::Audit(audit().into())),
    ];
    let ticket = || sportsbook::ticket(ADA);
    let book = [
        (BookRequest::Ticket { account, ticket: ticket().ticket }, BookResponse::Ticket(ticket())),
        (
            BookRequest::Tickets { account, finalised: false, before: None, limit },
            BookResponse::Tickets(page(ticket(), 3)),
        ),
        (BookRequest::Odds { market }, BookResponse::Odds(sportsbook::odds())),
        (BookRequest::AllOdds { after: None, limit }, BookResponse::AllOdds(page(sportsbook::odds(), market))),
        (BookRequest::Offer { market }, BookResponse::Offer(sportsbook::offer_view())),
        (BookRequest::Withheld { market }, BookResponse::Withheld(Some(Withheld::SureProfit))),
        (BookRequest::House, BookResponse::House(HouseTerms::default(), sportsbook::TOTALS)),
    ];
    exchange.into_iter().chain(book.map(|(request, response)| (request.into(), response.into()))).collect()
}

#[tokio::test]
async fn every_answer_comes_back() {
    let bridged = bridged(Limits::default()).await;
    let clients @ [http, quic] = &both(&bridged, OPERATOR_TOKEN);
    for (request, response) in answers() {
        for client in clients {
            bridged.tap().answer_next(Ok(response.clone()));
            let expected = (response.clone(), samples::details(&response));
            assert_eq!(client.call_detailed(request.clone()).await, Ok(expected), "{client:?} {request:?}");
        }
    }
    bridged.tap().answer_next(Ok(Response::Market(market_view().into())));
    let state = http.call(Request::GetMarketState { market: MARKET }).await;
    assert_eq!(state, Ok(Response::MarketState(Box::new(samples::state()))));
    let open = Request::OpenMarket { market: MARKET };
    bridged.tap().answer_next(Ok(Response::Done));
    assert!(matches!(http.call(open.clone()).await, Ok(Response::Market(_))), "over HTTP the new state is shown");
    bridged.tap().answer_next(Ok(Response::Done));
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
            bridged.tap().answer_next(Err(error.clone()));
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
        assert_eq!(bridged.tap().last().principal, Principal::Account(ADA));
        let before = bridged.tap().asked();
        for request in [Request::GetAccount { account: AccountId(8) }, Request::Status] {
            assert_eq!(client.call(request).await, Err(ClientError::Api(ApiError::Forbidden)));
        }
        assert_eq!(client.issue_token(ADA).await, Err(ClientError::Api(ApiError::Forbidden)));
        assert_eq!(bridged.tap().asked(), before);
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
        let calls = (1..=300).map(|n| {
            let client = client.clone();
            let request = Request::Deposit { account: ADA, amount: Minor(n), reference: reference(&format!("d-{n}")) };
            async move { (n, client.call(request).await) }
        });
        for (n, answer) in futures::future::join_all(calls).await {
            let Ok(Response::Wallet(receipt)) = answer else { panic!("{answer:?}") };
            assert_eq!(receipt.amount, Minor(n));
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
    let (script, mut sequence) = (bridged.tap().scripted_feed(), 10);
    for client in both(&bridged, ADA_TOKEN) {
        let unknown = client.feed(MarketId(5)).await.err();
        assert_eq!(unknown, Some(ClientError::Api(ApiError::Refused(Refusal::UnknownMarket))));
        let mut feed = client.feed(MARKET).await.unwrap();
        let Some(Ok(FeedEvent::Image(image))) = feed.next().await else { panic!() };
        assert_eq!(image.sequence, sequence);
        for _ in 0..50 {
            sequence += 1;
            script.push(delta(sequence));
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
    bridged.tap().hold(true);
    let call = tokio::spawn({
        let quic = quic.clone();
        async move { quic.call(Request::ListMarkets).await }
    });
    while bridged.tap().asked() == 0 {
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
