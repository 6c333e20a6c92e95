//! Requests and responses, as encoded by the native protocol and between a gateway and a leader.

use stakehold_actors::{
    api::{
        AccountSummary, AccountView, ApiError, AuditView, BookView, Call, CancelOrder, CancelReport, CellView,
        ClusterStatus, LedgerView, LevelChange, MarketDelta, MarketSummary, MarketView, NewOrder, NodeView, OrdersPage,
        PlaceReport, Principal, ReplicaView, Request, Response, RunnerBook, RunnerView, StatementLine, Trade,
        WalletReceipt, WhichOrder,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        containers::paging::Paged,
        listing::options::{MarketOptions, NonRunners},
        ordering::batch::BatchRefusal,
        reads::market_data::DepthView,
        types::{EventId, MarketResult, MarketStatus, Minor, Persistence, Refusal, Side},
    },
};

use crate::golden::{
    ACCOUNT, DELAY_RULES, MARKET, ORDER, RUNNER,
    commands::{dead_heat, definition},
    enums::view,
    lines::{check, variants},
    reference, samples,
};

fn new_order() -> NewOrder {
    NewOrder {
        runner: RUNNER,
        side: Side::Lay,
        price: 350,
        size: Minor(2_000),
        persistence: Persistence::Persist,
        fill_or_kill: true,
        min_fill: Some(Minor(1_500)),
        post_only: false,
    }
}

/// Collects the values that `variants!` lists.
struct Samples(Vec<(&'static str, Request)>);

impl Samples {
    fn value(&mut self, name: &'static str, request: &Request) {
        self.0.push((name, request.clone()));
    }
}

/// At least one named sample of every request variant.
pub(crate) fn requests() -> Vec<(&'static str, Request)> {
    let orders = || {
        let which = [WhichOrder::Id(ORDER), WhichOrder::Reference(reference("place-1"), 3)];
        which.into_iter().zip([None, Some(Minor(400))]).map(|(which, reduction)| CancelOrder { which, reduction })
    };
    let mut samples = Samples(Vec::new());
    variants!(samples, Request {
        "create account": Request::CreateAccount { .. } =>
            Request::CreateAccount { account: ACCOUNT, name: "Ada".into() },
        "get account": Request::GetAccount { .. } => Request::GetAccount { account: ACCOUNT },
        "deposit": Request::Deposit { .. } =>
            Request::Deposit { account: ACCOUNT, amount: Minor(50_000), reference: reference("deposit-1") },
        "withdraw": Request::Withdraw { .. } =>
            Request::Withdraw { account: ACCOUNT, amount: Minor(700), reference: reference("withdraw-1") },
        "set account cap": Request::SetAccountCap { .. } =>
            Request::SetAccountCap { account: ACCOUNT, cap: Some(Minor(9_000)), reference: reference("cap-1") },
        "set account discount": Request::SetAccountDiscount { .. } => Request::SetAccountDiscount {
            account: ACCOUNT,
            discount_bp: 2_500,
            reference: reference("discount-1"),
        },
        "statement": Request::Statement { .. } =>
            Request::Statement { account: ACCOUNT, before: Some(300), limit: 20 },
        "heartbeat": Request::Heartbeat { .. } => Request::Heartbeat { account: ACCOUNT, timeout_ms: 5_000 },
        "create market with options": Request::CreateMarketWith { .. } => Request::CreateMarketWith {
            definition: Box::new(definition()),
            options: MarketOptions { non_runners: Some(NonRunners::None), catalogue: samples::catalogue() },
            reference: reference("market-1"),
        },
        "create market": Request::CreateMarket { .. } =>
            Request::CreateMarket { definition: Box::new(definition()), reference: reference("market-1") },
        "list markets": Request::ListMarkets => Request::ListMarkets,
        "get market": Request::GetMarket { .. } => Request::GetMarket { market: MARKET },
        "book": Request::Book { .. } => Request::Book { market: MARKET },
        "open market": Request::OpenMarket { .. } => Request::OpenMarket { market: MARKET },
        "suspend market": Request::SuspendMarket { .. } => Request::SuspendMarket { market: MARKET },
        "turn in-play": Request::TurnInPlay { .. } => Request::TurnInPlay { market: MARKET, bet_delay_s: 8 },
        "settle": Request::Settle { .. } =>
            Request::Settle { market: MARKET, result: dead_heat(), reference: reference("settle-1") },
        "resettle": Request::Resettle { .. } =>
            Request::Resettle { market: MARKET, result: MarketResult::Void, reference: reference("resettle-1") },
        "finalise": Request::Finalise { .. } => Request::Finalise { market: MARKET },
        "remove runner": Request::RemoveRunner { .. } => Request::RemoveRunner {
            market: MARKET,
            runner: RUNNER,
            factor: 12_500,
            reference: reference("remove-1"),
        },
        "place": Request::Place { .. } => Request::Place {
            account: ACCOUNT,
            market: MARKET,
            reference: reference("place-1"),
            orders: vec![new_order(), NewOrder { side: Side::Back, min_fill: None, ..new_order() }],
        },
        "cancel": Request::Cancel { .. } =>
            Request::Cancel { account: ACCOUNT, market: MARKET, orders: orders().collect() },
        "cancel all": Request::CancelAll { .. } => Request::CancelAll { account: ACCOUNT, market: Some(MARKET) },
        "cancel everywhere": Request::CancelAll { .. } => Request::CancelAll { account: ACCOUNT, market: None },
        "replace": Request::Replace { .. } => Request::Replace {
            account: ACCOUNT,
            market: MARKET,
            order: ORDER,
            price: 360,
            reference: reference("replace-1"),
        },
        "set persistence": Request::SetPersistence { .. } => Request::SetPersistence {
            account: ACCOUNT,
            market: MARKET,
            order: ORDER,
            persistence: Persistence::Persist,
        },
        "list orders": Request::ListOrders { .. } => Request::ListOrders { account: ACCOUNT, market: Some(MARKET) },
        "status": Request::Status => Request::Status,
        "audit": Request::Audit => Request::Audit,
        "page orders": Request::PageOrders { .. } => Request::PageOrders {
            account: ACCOUNT,
            market: Some(MARKET),
            page: OrdersPage { open: true, after: Some(ORDER), limit: 300 },
        },
        "list accounts": Request::ListAccounts { .. } => Request::ListAccounts { after: Some(ACCOUNT), limit: 300 },
        "put event": Request::PutEvent { .. } =>
            Request::PutEvent { event: samples::event(), reference: reference("event-1") },
        "update market": Request::UpdateMarket { .. } =>
            Request::UpdateMarket { market: MARKET, update: samples::update(), reference: reference("update-1") },
        "get event": Request::GetEvent { .. } => Request::GetEvent { event: EventId(12) },
        "list events": Request::ListEvents { .. } =>
            Request::ListEvents { filter: samples::event_filter(), after: Some(EventId(11)), limit: 20 },
        "get market state": Request::GetMarketState { .. } => Request::GetMarketState { market: MARKET },
        "find markets": Request::FindMarkets { .. } =>
            Request::FindMarkets { filter: samples::market_filter(), after: Some(MARKET), limit: 20 },
        "place with": Request::PlaceWith { .. } => Request::PlaceWith {
            account: ACCOUNT,
            market: MARKET,
            reference: reference("place-1"),
            orders: vec![(new_order(), samples::refs()); 2],
            market_version: Some(5),
        },
        "replace with": Request::ReplaceWith { .. } => Request::ReplaceWith {
            account: ACCOUNT,
            market: MARKET,
            order: ORDER,
            price: 360,
            reference: reference("replace-1"),
            market_version: 5,
        },
        "get order": Request::GetOrder { .. } => Request::GetOrder { account: Some(ACCOUNT), order: ORDER },
        "market orders": Request::MarketOrders { .. } => Request::MarketOrders {
            account: None,
            market: MARKET,
            page: OrdersPage { open: true, after: Some(ORDER), limit: 300 },
        },
        "cleared markets": Request::ClearedMarkets { .. } =>
            Request::ClearedMarkets { account: ACCOUNT, before: Some(samples::cleared().key), limit: 20 },
        "get cleared": Request::GetCleared { .. } =>
            Request::GetCleared { account: ACCOUNT, market: MARKET, first: true },
        "position": Request::Position { .. } => Request::Position { account: ACCOUNT, market: MARKET },
        "depth": Request::Depth { .. } => Request::Depth { market: MARKET, depth: Some(3), traded: true },
        "price history": Request::PriceHistory { .. } =>
            Request::PriceHistory { market: MARKET, query: samples::HISTORY },
        "trades": Request::Trades { .. } => Request::Trades { market: MARKET, query: samples::TRADES },
        "amend": Request::Amend(_) => Request::Amend(samples::amendments()),
        "renew heartbeat": Request::RenewHeartbeat { .. } =>
            Request::RenewHeartbeat { account: ACCOUNT, timeout_ms: 10_000, nonce: 9 },
        "reconcile": Request::Reconcile { .. } => Request::Reconcile { market: MARKET },
        "place batch": Request::PlaceBatch(_) => Request::PlaceBatch(samples::batch()),
        "replace all": Request::ReplaceAll { .. } => Request::ReplaceAll {
            account: ACCOUNT,
            market: MARKET,
            reference: reference("replace-1"),
            nonce: 9,
            orders: vec![(ORDER, 360)],
            market_version: Some(5),
        },
        "get funds": Request::GetFunds { .. } => Request::GetFunds { account: ACCOUNT },
        "await credits": Request::AwaitCredits { .. } => Request::AwaitCredits { account: ACCOUNT, market: MARKET },
        "starting prices": Request::StartingPrices { .. } => Request::StartingPrices { market: MARKET },
        "payment": Request::Payment(_) => Request::Payment(crate::golden::payments::request()),
        "get delay rules": Request::GetDelayRules { .. } => Request::GetDelayRules { market: MARKET },
        "set delay rules": Request::SetDelayRules { .. } => Request::SetDelayRules { market: MARKET, rules: DELAY_RULES },
        "get match": Request::GetMatch { .. } => Request::GetMatch { event: crate::golden::matches::call().event },
        "match": Request::Match(_) => Request::Match(crate::golden::matches::call()),
        "confirmed match": Request::ConfirmedMatch(_) => Request::ConfirmedMatch(crate::golden::matches::call()),
        "browse": Request::Browse(_) => Request::Browse(crate::golden::matches::browse()),
        "get protection": Request::GetProtection { .. } => Request::GetProtection { account: ACCOUNT },
        "protect": Request::Protect { .. } => Request::Protect { account: ACCOUNT, change: samples::SET_LIMIT },
        "cash out": Request::CashOut(_) => Request::CashOut(samples::cash_out()),
        "quote cash out": Request::QuoteCashOut { .. } =>
            Request::QuoteCashOut { account: ACCOUNT, market: MARKET, share_bp: 5_000 },
        "sportsbook": Request::Sportsbook(_) => BookRequest::Place(crate::golden::sportsbook::request()).into(),
    });
    samples.0
}

#[test]
fn request_encoding_is_stable() {
    check("requests.txt", include_str!("requests.txt"), |lines| {
        for (name, request) in requests() {
            lines.value(name, &request);
        }
        lines.value(
            "call",
            &Call {
                principal: Principal::Account(ACCOUNT),
                request_id: 0x0123_4567_89ab_cdef,
                good_until: 1_700_000_005_000,
                request: Request::Book { market: MARKET },
            },
        );
    });
}

fn summary() -> MarketSummary {
    MarketSummary {
        market: MARKET,
        event: EventId(12),
        event_name: "The 3.30".into(),
        name: "to be placed".into(),
        market_type: "PLACE".into(),
        status: MarketStatus::Suspended,
        in_play: true,
        matched: Minor(900),
    }
}

pub(crate) fn market() -> MarketView {
    let runner = |removed, last_price| RunnerView {
        runner: RUNNER,
        name: "First".into(),
        removed,
        last_price,
        matched: Minor(900),
    };
    MarketView {
        summary: summary(),
        definition: definition(),
        runners: vec![runner(None, Some(350)), runner(Some(12_500), None)],
        epoch: 4,
        settlement: 2,
        result: Some(dead_heat()),
        finalised: true,
    }
}

fn book() -> BookView {
    BookView {
        market: MARKET,
        status: MarketStatus::Open,
        in_play: false,
        sequence: 600,
        runners: vec![RunnerBook {
            runner: RUNNER,
            to_back: vec![(350, Minor(1_100)), (345, Minor(200))],
            to_lay: vec![(360, Minor(70))],
            last_price: Some(355),
            matched: Minor(900),
        }],
    }
}

fn status() -> ClusterStatus {
    ClusterStatus {
        cluster: "a-cluster".into(),
        nodes: vec![NodeView {
            node: 3,
            incarnation: 1_700_000_000,
            reachable: true,
            leads: 5,
            fsyncs: 600,
            log_bytes: 70_000,
            version: "0.1.0".into(),
            note: Some("a note".into()),
        }],
        cells: vec![CellView {
            cell: "c5".into(),
            leader: Some(3),
            term: 7,
            replicas: vec![ReplicaView {
                node: 3,
                applied: 1_000,
                committed: 1_001,
                digest: "00ff".into(),
                halted: Some("a reason".into()),
            }],
            outbox: vec![("c6".into(), 8)],
        }],
    }
}

fn audit() -> AuditView {
    AuditView {
        sum: -1,
        conserved: false,
        available: 2,
        margin: 3,
        held: 4,
        owed: -5,
        commission: 6,
        rounding: -7,
        clearing: 8,
        in_flight: 9,
        external: -10,
        cells: 64,
        ledgers: vec![LedgerView { cell: "c5".into(), postings: 600, hash: "00ff".into() }],
        problems: vec!["a problem".into()],
    }
}

#[test]
fn response_encoding_is_stable() {
    let line = || StatementLine {
        number: 300,
        at: 1_700_000_000_000,
        kind: "fund".into(),
        amount: Minor(-5_000),
        available: Minor(45_000),
        owed: Minor(6),
        market: Some(MARKET),
        reference: Some(reference("place-1")),
    };
    let account = || AccountView {
        account: ACCOUNT,
        name: "Ada".into(),
        available: Minor(45_000),
        owed: Minor(6),
        in_markets: Minor(5_000),
        cap: Some(Minor(9_000)),
        discount_bp: 2_500,
        markets: vec![MARKET],
        heartbeat_ms: 5_000,
    };
    let listed = || AccountSummary {
        account: ACCOUNT,
        name: "Ada".into(),
        available: Minor(45_000),
        in_markets: Minor(5_000),
        owed: Minor(6),
    };
    let receipt = || WalletReceipt {
        account: ACCOUNT,
        reference: reference("deposit-1"),
        amount: Minor(50_000),
        available: Minor(50_700),
    };
    check("responses.txt", include_str!("responses.txt"), |lines| {
        variants!(lines, Response {
            "account": Response::Account(_) => Response::Account(account()),
            "wallet": Response::Wallet(_) => Response::Wallet(receipt()),
            "statement": Response::Statement { .. } => Response::Statement { lines: vec![line()] },
            "market": Response::Market(_) => Response::Market(Box::new(market())),
            "markets": Response::Markets(_) => Response::Markets(vec![summary()]),
            "book": Response::Book(_) => Response::Book(book()),
            "placed": Response::Placed { .. } => Response::Placed {
                market: MARKET,
                reference: reference("place-1"),
                reports: vec![
                    PlaceReport { index: 0, outcome: Ok(view()) },
                    PlaceReport { index: 1, outcome: Err(Refusal::NotFilled) },
                ],
            },
            "cancelled": Response::Cancelled { .. } => Response::Cancelled {
                reports: vec![
                    CancelReport { order: Some(ORDER), outcome: Ok(Minor(400)) },
                    CancelReport { order: None, outcome: Err(Refusal::OrderDone) },
                ],
                funds_pending: true,
            },
            "order": Response::Order(_) => Response::Order(view()),
            "orders": Response::Orders(_) => Response::Orders(vec![view()]),
            "done": Response::Done => Response::Done,
            "status": Response::Status(_) => Response::Status(Box::new(status())),
            "audit": Response::Audit(_) => Response::Audit(Box::new(audit())),
            "accounts": Response::Accounts(_) => Response::Accounts(vec![listed()]),
            "event": Response::Event(_) => Response::Event(samples::event()),
            "events": Response::Events(_) =>
                Response::Events(Paged { items: vec![*samples::event()], next: Some(EventId(12)) }),
            "market state": Response::MarketState(_) => Response::MarketState(samples::state()),
            "market rows": Response::MarketRows(_) =>
                Response::MarketRows(Paged { items: vec![samples::row()], next: Some(MARKET) }),
            "order detail": Response::OrderDetail(_) => Response::OrderDetail(Box::new(samples::detail())),
            "order details": Response::OrderDetails(_) =>
                Response::OrderDetails(Paged { items: vec![samples::detail()], next: Some(ORDER) }),
            "cleared markets": Response::ClearedMarkets(_) =>
                Response::ClearedMarkets(Paged { items: vec![samples::cleared()], next: None }),
            "cleared": Response::Cleared(_) => Response::Cleared(Some(Box::new(samples::cleared()))),
            "position": Response::Position(_) => Response::Position(samples::position()),
            "depth": Response::Depth(_) => Response::Depth(Box::new(DepthView {
                book: book(),
                version: 5,
                last_match_at: Some(1_000),
                traded: vec![vec![(355, Minor(900))]],
            })),
            "price history": Response::PriceHistory(_) => Response::PriceHistory(vec![samples::history()]),
            "trades": Response::Trades(_) => Response::Trades(samples::trades()),
            "batch": Response::Batch(Ok(_)) => Response::Batch(Ok(vec![view()])),
            "refused batch": Response::Batch(Err(_)) =>
                Response::Batch(Err(BatchRefusal { refusal: Refusal::InvalidOdds, index: Some(3) })),
            "heartbeat": Response::Heartbeat { .. } => Response::Heartbeat { expired_at: Some(1_000) },
            "funds": Response::Funds { .. } => Response::Funds { account: account(), complete: true },
            "starting prices": Response::StartingPrices(_) => Response::StartingPrices(samples::starting_prices()),
            "payment": Response::Payment(_) => Response::Payment(Box::new(crate::golden::payments::view())),
            "payments": Response::Payments(_) => Response::Payments(crate::golden::payments::page()),
            "delay rules": Response::DelayRules(_) => Response::DelayRules(DELAY_RULES),
            "browsed": Response::Browsed(_) => Response::Browsed(crate::golden::matches::browsed()),
            "match": Response::Match(_) => Response::Match(crate::golden::matches::view()),
            "protection": Response::Protection(_) => Response::Protection(samples::protection()),
            "cashed out": Response::CashedOut(_) => Response::CashedOut(samples::cashed_out()),
            "cash-out quote": Response::CashOutQuote(_) => Response::CashOutQuote(samples::cash_out_quote()),
            "sportsbook": Response::Sportsbook(_) => BookResponse::Ticket(crate::golden::sportsbook::ticket()).into(),
        });
        lines.value(
            "change",
            &MarketDelta {
                market: MARKET,
                sequence: 601,
                at: 1_700_000_000_000,
                status: MarketStatus::Open,
                in_play: true,
                levels: vec![LevelChange { runner: RUNNER, side: Side::Lay, price: 350, size: Minor(1_100) }].into(),
                trades: vec![Trade { runner: RUNNER, price: 355, size: Minor(900) }].into(),
            },
        );
    });
}

#[test]
fn error_encoding_is_stable() {
    check("errors.txt", include_str!("errors.txt"), |lines| {
        variants!(lines, ApiError {
            "refused": ApiError::Refused(_) => ApiError::Refused(Refusal::InsufficientFunds),
            "invalid": ApiError::Invalid(_) => ApiError::Invalid("a sentence".into()),
            "forbidden": ApiError::Forbidden => ApiError::Forbidden,
            "busy": ApiError::Busy { .. } => ApiError::Busy { retry_after_ms: 250 },
            "unavailable": ApiError::Unavailable => ApiError::Unavailable,
            "unknown": ApiError::Unknown => ApiError::Unknown,
            "disk full": ApiError::DiskFull { .. } => ApiError::DiskFull { retry_after_ms: 1_000 },
            "held": ApiError::Held => ApiError::Held,
            "approval required": ApiError::ApprovalRequired { .. } =>
                ApiError::ApprovalRequired { approval: stakehold_actors::domain::types::ApprovalId(1_061) },
            "fresh login required": ApiError::FreshLoginRequired => ApiError::FreshLoginRequired,
        });
    });
}
