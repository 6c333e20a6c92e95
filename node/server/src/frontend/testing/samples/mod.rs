//! Responses in which every optional field has a value of its own, which no short history of an exchange gives.

pub mod sportsbook;

use stakehold_actors::{
    api::{
        AccountSummary, AccountView, AuditView, BookView, CellView, ClusterStatus, Details, LedgerView, MarketSummary,
        MarketView, NodeView, ReplicaView, Response, RunnerBook, RunnerView, StatementLine,
    },
    domain::{
        containers::paging::Paged,
        customers::protection::{Exclusion, LimitKey, LimitKind, LimitView, PendingIncrease, Period, ProtectionView},
        listing::{
            browse::{Browsed, Found, Group, Place},
            catalogue::{Catalogue, MarketFlags, MarketRow, MarketState, RunnerCatalogue},
            events::{Category, Event},
            options::NonRunners,
        },
        matches::{MatchMarket, MatchView, RuleKind, Scoreboard},
        ordering::{
            cash_out::{CashedOut, Hedge, Quote},
            order_details::{BetOutcome, ClearedBet, LapseReason, OrderDetail, OrderFacts, OrderFill, OrderRefs},
            starting_price::{Reconciliation, RunnerSp, SpTerms, StartingPrices},
        },
        payments::{PaymentId, PaymentNumber, PaymentStatus, PaymentView},
        reads::{
            cleared::{ClearedAmounts, ClearedKey, ClearedMarket},
            market_data::{
                Candle, DepthView, PositionView, PublicTrade, RunnerHistory, RunnerPosition, TradeKey, TradesPage,
            },
        },
        types::{
            AccountId, EventId, Flow, MarketDefinition, MarketId, MarketStatus, Minor, OrderView, Persistence,
            Provider, Reference, Refusal, RunnerDefinition, RunnerId, Side, decimals::Currency,
        },
    },
};

use super::{ADA, MARKET, ORDER, START_MS};
use crate::frontend::service::backend::{CellGauges, Distribution, Gauges};

pub const AT: u64 = START_MS;
const RUNNER: RunnerId = RunnerId(1);

pub fn page<T, K>(item: T, next: K) -> Paged<T, K> {
    Paged { items: vec![item], next: Some(next) }
}

pub fn event() -> Event {
    Event {
        sport: Some(Category { id: 7, name: "Horse Racing".into() }),
        competition: Some(Category { id: 8, name: "Classics".into() }),
        region: Some("Suffolk".into()),
        country: Some("GB".into()),
        timezone: Some("Europe/London".into()),
        venue: Some("Rowley Mile".into()),
        open_date: Some(AT),
        ..Event::named(EventId(1), "Newmarket")
    }
}

pub fn state() -> MarketState {
    let runner = RunnerCatalogue { factor: Some(16_200), metadata: [("draw".into(), "5".into())].into() };
    let catalogue = Catalogue {
        market_time: Some(AT + 1),
        race_type: Some("Flat".into()),
        regulator: Some("GC".into()),
        rules: Some("One\nTwo".into()),
        flags: MarketFlags { discount: false, cross_matching: true, starting_price: true, ..MarketFlags::default() },
        related: vec!["race".into()],
        runners: [(RUNNER, runner)].into(),
        ..Catalogue::default()
    };
    MarketState {
        view: market_view(),
        catalogue,
        non_runners: NonRunners::default(),
        version: 4,
        sequence: 10,
        removed_at: [(RUNNER, AT + 2)].into(),
        settled_at: Some(AT + 3),
        last_match_at: Some(AT + 4),
        reconciliation: Reconciliation::Done,
        starting_prices: [(RUNNER, 351)].into(),
    }
}

pub fn row() -> MarketRow {
    let MarketState { view, catalogue, version, settled_at, .. } = state();
    let Catalogue { market_time, betting_type, ladder_type, race_type, flags, .. } = catalogue;
    MarketRow {
        summary: view.summary,
        event: event(),
        market_time,
        start: Some(AT),
        betting_type,
        ladder_type,
        race_type,
        flags,
        version,
        settled_at,
        finalised: true,
        winners: 1,
    }
}

pub fn order() -> OrderDetail {
    let facts = OrderFacts {
        refs: OrderRefs { order_ref: Reference::new("o-1").ok(), strategy_ref: Reference::new("s-1").ok() },
        matched_at: Some(AT + 1),
        cancelled_at: Some(AT + 2),
        lapsed_at: Some(AT + 3),
        lapse_reason: Some(LapseReason::MarketClosed),
        price_reduced: true,
        sp: Some(SpTerms { limit: Some(350), liability: Minor(1000) }),
        cleared: Some(ClearedBet { outcome: BetOutcome::DeadHeat, profit: Minor(232), settled_at: AT + 4 }),
    };
    let fill = OrderFill { position: 2, at: AT + 1, price: 355, original_price: 400, size: Minor(300), taker: true };
    OrderDetail {
        account: ADA,
        order: order_view(),
        facts,
        fills: vec![fill],
        more_fills: true,
        earlier_fills: vec![(360, Minor(7))],
    }
}

pub fn cleared() -> ClearedMarket {
    ClearedMarket {
        key: ClearedKey { settled_at: AT, number: 3, market: MARKET },
        event: EventId(1),
        event_name: "Newmarket".into(),
        name: "14:30".into(),
        settlement: 2,
        amounts: ClearedAmounts { net: Minor(232), commission: Minor(11) },
    }
}

pub fn position() -> PositionView {
    let runner =
        RunnerPosition { runner: RUNNER, if_win: Minor(765), if_lose: Minor(-300), market_if_win: Some(Minor(665)) };
    PositionView { account: ADA, market: MARKET, exposure: Minor(1000), runners: vec![runner] }
}

pub fn depth(traded: bool) -> DepthView {
    let traded = if traded { vec![vec![(355, Minor(300))], vec![]] } else { vec![] };
    DepthView { book: book(), version: 4, last_match_at: Some(AT), traded }
}

pub fn history() -> RunnerHistory {
    let candle = Candle { at: AT, open: 350, high: 400, low: 300, close: 355, volume: Minor(900) };
    RunnerHistory { runner: RUNNER, candles: vec![candle], truncated: true }
}

pub fn trades() -> TradesPage {
    let trade = PublicTrade { runner: RUNNER, price: 355, size: Minor(300), at: AT, position: 2, sequence: 9 };
    TradesPage { trades: vec![trade], next: Some(TradeKey { sequence: 9, position: 2 }), complete: true }
}

pub fn cashed_out() -> CashedOut {
    CashedOut { value: Minor(-140), exposure: Minor(300), cancelled: 2, orders: vec![order_view()] }
}

pub fn cash_out_quote() -> Quote {
    let hedges = vec![Hedge { runner: RUNNER, side: Side::Lay, price: 250, size: Minor(600) }];
    Quote { value: Minor(-140), exposure: Minor(300), funds_needed: Minor(20), cancelled: 2, hedges }
}

pub fn starting_prices() -> StartingPrices {
    let runner = RunnerSp {
        runner: RUNNER,
        near: Some(352),
        far: Some(353),
        actual: Some(351),
        matched: Minor(300),
        backs: vec![(101, Minor(400))],
        lays: vec![(400, Minor(1000))],
    };
    StartingPrices { market: MARKET, sequence: 10, reconciliation: Reconciliation::Done, runners: vec![runner] }
}

pub fn details(response: &Response) -> Details {
    let mut details = Details::default();
    match response {
        Response::Market(view) => details.market = Some(Box::new(MarketState { view: (**view).clone(), ..state() })),
        Response::Audit(_) => (details.cross, details.sportsbook) = (8, sportsbook::TOTALS),
        Response::Orders(orders) | Response::Batch(Ok(orders)) => {
            details.orders = orders.iter().map(|view| (view.order, order().facts)).collect()
        }
        Response::Statement { lines } => {
            details.settlements = lines.iter().map(|line| (line.number, cleared().amounts)).collect()
        }
        _ => {}
    }
    details
}

pub fn protection(account: AccountId) -> ProtectionView {
    let (key, pending) =
        (LimitKey { kind: LimitKind::Loss, period: Period::Week }, PendingIncrease { amount: None, requested: AT });
    let limits = vec![LimitView { key, amount: Minor(10_000), used: Minor(2_500), pending: Some(pending) }];
    ProtectionView {
        account,
        limits,
        time_out_ends: Some(AT),
        exclusion: Some(Exclusion { term_ends: AT, ends: None }),
    }
}

pub fn payment() -> PaymentView {
    PaymentView {
        number: PaymentNumber(1024),
        id: PaymentId { account: AccountId(7), random: 9 },
        flow: Flow::Deposit,
        status: PaymentStatus::Open,
        amount: Minor(5_000),
        currency: Currency::new("GBP").unwrap(),
        reference: Reference::new("d-1").unwrap(),
        provider: Provider::Generic,
        provider_id: Some("fake_1".into()),
        checkout: Some("http://127.0.0.1/checkout".into()),
        refunded: Minor(1),
        disputed: Minor(2),
        created: 3,
        updated: 4,
    }
}

pub fn browsed() -> Browsed {
    let found = Found { row: row(), others: 2, score: "2-1".parse().ok() };
    let (next, Event { sport, competition, .. }) =
        (Place { time: AT, event: EventId(1), market: MarketId(3) }, event());
    Browsed { page: page(found, next), groups: vec![Group { sport, competition, markets: 4 }] }
}

pub fn match_view() -> MatchView {
    let market = MatchMarket {
        market: MarketId::new(1, 0),
        name: "Half-time".into(),
        market_type: "HALF_TIME".into(),
        rule: Some(RuleKind::HalfTime),
        status: MarketStatus::Suspended,
        in_play: true,
        shut: Some(Refusal::MarketDecided),
        disagrees: false,
    };
    let board = Scoreboard { live: "2-1".parse().ok(), half_time: "1-0".parse().ok(), full_time: None };
    let (name, home, away) = ("A v B".into(), Some("A".into()), Some("B".into()));
    MatchView { event: EventId(1), name, home, away, start: Some(AT), board, markets: vec![market] }
}

pub fn book() -> BookView {
    let runner = |id| RunnerBook {
        runner: RunnerId(id),
        to_back: vec![(350, Minor(1000))],
        to_lay: vec![],
        last_price: None,
        matched: Minor(0),
    };
    BookView {
        market: MARKET,
        status: MarketStatus::Open,
        in_play: false,
        sequence: 10,
        runners: vec![runner(1), runner(2)],
    }
}

pub fn account_view(account: AccountId, name: String) -> AccountView {
    AccountView {
        account,
        name,
        available: Minor(10_000),
        owed: Minor(0),
        in_markets: Minor(500),
        cap: None,
        discount_bp: 0,
        markets: vec![MARKET],
        heartbeat_ms: 0,
    }
}

pub fn account_summary(account: AccountId, name: String) -> AccountSummary {
    AccountSummary { account, name, available: Minor(10_000), in_markets: Minor(500), owed: Minor(0) }
}

pub fn statement_line() -> StatementLine {
    StatementLine {
        number: 3,
        at: AT,
        kind: "fund".into(),
        amount: Minor(-500),
        available: Minor(9_500),
        owed: Minor(0),
        market: Some(MARKET),
        reference: Reference::new("r-1").ok(),
    }
}

pub fn market_view() -> MarketView {
    let runner = |id: u64| RunnerDefinition { id: RunnerId(id), name: format!("Runner {id}") };
    let definition = MarketDefinition {
        event: EventId(1),
        event_name: "Newmarket".into(),
        name: "14:30".into(),
        market_type: "WIN".into(),
        runners: vec![runner(1), runner(2)],
        winners: 1,
        complete: true,
        bet_delay_s: 5,
        min_stake: Minor(100),
        max_stake: Minor::MAX_AMOUNT,
        commission_bp: 500,
        start: Some(AT + 3_600_000),
        market_cap: None,
        event_cap: Some(Minor(500_000)),
    };
    let view = |id: u64| RunnerView {
        runner: RunnerId(id),
        name: format!("Runner {id}"),
        removed: None,
        last_price: Some(350),
        matched: Minor(7),
    };
    let summary = MarketSummary {
        market: MARKET,
        event: EventId(1),
        event_name: "Newmarket".into(),
        name: "14:30".into(),
        market_type: "WIN".into(),
        status: MarketStatus::Open,
        in_play: false,
        matched: Minor(14),
    };
    MarketView {
        summary,
        definition,
        runners: vec![view(1), view(2)],
        epoch: 2,
        settlement: 0,
        result: None,
        finalised: false,
    }
}

pub fn order_view() -> OrderView {
    OrderView {
        order: ORDER,
        market: MARKET,
        runner: RunnerId(1),
        side: Side::Back,
        price: 350,
        size: Minor(1000),
        persistence: Persistence::Lapse,
        matched: Minor(300),
        matched_value: 300 * 355,
        remaining: Minor(700),
        cancelled: Minor(0),
        lapsed: Minor(0),
        voided: Minor(0),
        placed: AT,
        reference: Reference::new("r-1").expect("valid"),
        index: 0,
    }
}

pub fn status() -> ClusterStatus {
    let replica = |node| ReplicaView { node, applied: 9, committed: 10, digest: "ab12".into(), halted: None };
    ClusterStatus {
        cluster: "test".into(),
        nodes: vec![NodeView {
            node: 1,
            incarnation: 1,
            reachable: true,
            leads: 1,
            fsyncs: 3,
            log_bytes: 4096,
            version: "0.1.0".into(),
            note: None,
        }],
        cells: vec![CellView {
            cell: "0".into(),
            leader: Some(1),
            term: 2,
            replicas: vec![replica(1), replica(2)],
            outbox: vec![("1".into(), 3)],
        }],
    }
}

pub fn audit() -> AuditView {
    AuditView {
        sum: 0,
        conserved: true,
        available: 9_500,
        margin: 500,
        held: 0,
        owed: 0,
        commission: 0,
        rounding: 0,
        clearing: 0,
        in_flight: 0,
        external: -10_000,
        cells: 16,
        ledgers: vec![LedgerView { cell: "c0".into(), postings: 1_234, hash: "5eed".repeat(16) }],
        problems: vec![],
    }
}

pub fn gauges() -> Gauges {
    let cell = CellGauges {
        cell: "3".into(),
        leads: true,
        outbox_depth: 5,
        outbox_age_ms: 1_500,
        in_flight: -20,
        owed: 700,
        ..CellGauges::default()
    };
    let commit_latency = Distribution { sum_seconds: 0.5, count: 3, buckets: vec![(0.1, 1), (0.2, 1)] };
    Gauges {
        commit_latency,
        cells: vec![cell],
        queues: vec![("gateway".into(), 4)],
        troubles: vec![("disk_full", false), ("disk_slow", true)],
        fsyncs: 12,
        log_bytes: 4096,
        disk_damage: 0,
    }
}
