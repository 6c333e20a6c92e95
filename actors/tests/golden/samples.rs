//! Samples of the catalogue, order details and reports.

use stakehold_actors::domain::{
    customers::{
        cases::{Case, CaseId, Figure, Finding, Review, Rule, Subject},
        protection::{
            Exclusion, LimitKey, LimitKind, LimitView, PendingIncrease, Period, ProtectionChange, ProtectionView,
        },
    },
    listing::{
        catalogue::{
            BettingType, Catalogue, LadderType, MarketFlags, MarketRow, MarketState, MarketUpdate, RunnerCatalogue,
        },
        events::{Category, Event},
        filters::{EventFilter, MarketFilter},
        options::NonRunners,
    },
    ordering::{
        batch::{Amendment, Amendments, Batch, BatchOrder},
        cash_out::{CashOut, CashOutRecord, CashedOut, Hedge, Quote},
        order_details::{BetOutcome, ClearedBet, LapseReason, OrderDetail, OrderFacts, OrderFill, OrderRefs},
        starting_price::{Reconciliation, RunnerSp, SpTerms, StartingPrices},
    },
    reads::{
        cleared::{ClearedAmounts, ClearedKey, ClearedMarket},
        market_data::{
            Candle, HistoryQuery, PositionView, PublicTrade, RunnerHistory, RunnerPosition, TimeRange, TradeKey,
            TradesPage, TradesQuery,
        },
    },
    types::{Actor, EventId, MarketStatus, Minor, Persistence, Side},
};

use crate::golden::{ACCOUNT, MARKET, ORDER, RUNNER, api::market, enums::view, reference};

const RANGE: TimeRange = TimeRange { from: Some(1_000), to: Some(2_000) };
const FLAGS: MarketFlags =
    MarketFlags { in_play: true, persistence: false, discount: false, cross_matching: false, starting_price: true };
const TRADE: TradeKey = TradeKey { sequence: 6, position: 2 };
pub const SP: SpTerms = SpTerms { limit: Some(350), liability: Minor(2_000) };
pub const HISTORY: HistoryQuery = HistoryQuery { runner: Some(RUNNER), range: RANGE, bucket_ms: 5_000 };
pub const TRADES: TradesQuery = TradesQuery { after: 4, through: 9, resume: Some(TRADE), limit: 300 };

pub fn event() -> Box<Event> {
    Box::new(Event {
        event: EventId(12),
        name: "The 3.30".into(),
        sport: Some(Category { id: 7, name: "Racing".into() }),
        competition: Some(Category { id: 8, name: "Cup".into() }),
        region: Some("North".into()),
        country: Some("GB".into()),
        timezone: Some("UTC".into()),
        venue: Some("York".into()),
        open_date: Some(1_000),
    })
}

pub fn catalogue() -> Box<Catalogue> {
    let runner = RunnerCatalogue { factor: Some(12_500), metadata: [("DRAW".into(), "4".into())].into() };
    Box::new(Catalogue {
        market_time: Some(1_000),
        betting_type: BettingType::Odds,
        ladder_type: LadderType::Classic,
        race_type: Some("Flat".into()),
        regulator: Some("R".into()),
        rules: Some("Rules".into()),
        flags: FLAGS,
        related: vec!["key".into()],
        runners: [(RUNNER, runner)].into(),
    })
}

pub fn update() -> Box<MarketUpdate> {
    Box::new(MarketUpdate {
        name: Some("a".into()),
        event_name: Some("b".into()),
        runner_names: [(RUNNER, "c".into())].into(),
        market_time: Some(Some(1_000)),
        start: Some(None),
    })
}

pub fn state() -> Box<MarketState> {
    Box::new(MarketState {
        view: market(),
        catalogue: *catalogue(),
        non_runners: NonRunners::Covered,
        version: 5,
        sequence: 600,
        removed_at: [(RUNNER, 1_000)].into(),
        settled_at: Some(3_000),
        last_match_at: Some(2_000),
        reconciliation: Reconciliation::Done,
        starting_prices: [(RUNNER, 347)].into(),
    })
}

pub fn row() -> MarketRow {
    MarketRow {
        summary: market().summary,
        event: *event(),
        market_time: Some(1_000),
        start: Some(2_000),
        betting_type: BettingType::Odds,
        ladder_type: LadderType::Classic,
        race_type: Some("Flat".into()),
        flags: FLAGS,
        version: 5,
        settled_at: Some(3_000),
        finalised: true,
        winners: 2,
    }
}

pub fn event_filter() -> Box<EventFilter> {
    Box::new(EventFilter {
        sports: vec![7],
        competitions: vec![8],
        countries: vec!["GB".into()],
        text: Some("cup".into()),
        open_date: RANGE,
    })
}

pub fn market_filter() -> Box<MarketFilter> {
    Box::new(MarketFilter {
        events: vec![EventId(12)],
        sports: vec![7],
        competitions: vec![8],
        market_types: vec!["WIN".into()],
        statuses: vec![MarketStatus::Open],
        in_play: Some(false),
        text: Some("cup".into()),
        market_time: RANGE,
        include_final: true,
    })
}

pub fn refs() -> OrderRefs {
    OrderRefs { order_ref: Some(reference("mine")), strategy_ref: Some(reference("plan")) }
}

pub fn detail() -> OrderDetail {
    let facts = OrderFacts {
        refs: refs(),
        matched_at: Some(1_000),
        cancelled_at: Some(2_000),
        lapsed_at: Some(3_000),
        lapse_reason: Some(LapseReason::MarketClosed),
        price_reduced: true,
        sp: Some(SP),
        cleared: Some(ClearedBet { outcome: BetOutcome::Lost, profit: Minor(-900), settled_at: 4_000 }),
    };
    let fill = OrderFill { position: 2, at: 1_000, price: 306, original_price: 350, size: Minor(900), taker: true };
    OrderDetail {
        account: ACCOUNT,
        order: view(),
        facts,
        fills: vec![fill],
        more_fills: false,
        earlier_fills: vec![(300, Minor(7))],
    }
}

pub fn cleared() -> ClearedMarket {
    ClearedMarket {
        key: ClearedKey { settled_at: 4_000, number: 3, market: MARKET },
        event: EventId(12),
        event_name: "The 3.30".into(),
        name: "to win".into(),
        settlement: 2,
        amounts: ClearedAmounts { net: Minor(900), commission: Minor(45) },
    }
}

pub fn position() -> PositionView {
    let runner = RunnerPosition { runner: RUNNER, if_win: Minor(9), if_lose: Minor(-4), market_if_win: Some(Minor(7)) };
    PositionView { account: ACCOUNT, market: MARKET, exposure: Minor(6), runners: vec![runner] }
}

pub fn history() -> RunnerHistory {
    let candle = Candle { at: 5_000, open: 350, high: 360, low: 340, close: 355, volume: Minor(900) };
    RunnerHistory { runner: RUNNER, candles: vec![candle], truncated: true }
}

pub fn trades() -> TradesPage {
    let trade = PublicTrade { runner: RUNNER, price: 350, size: Minor(900), at: 1_000, position: 2, sequence: 6 };
    TradesPage { trades: vec![trade], next: Some(TRADE), complete: true }
}

pub fn batch() -> Box<Batch> {
    let orders = vec![BatchOrder::at_starting_price(RUNNER, Side::Lay, SP, refs()); 2];
    Box::new(Batch {
        account: ACCOUNT,
        market: MARKET,
        reference: reference("place-1"),
        nonce: 9,
        market_version: Some(5),
        orders,
    })
}

pub fn amendments() -> Box<Amendments> {
    let changes = vec![
        (ORDER, Amendment::Cancel { reduction: Some(Minor(400)) }),
        (ORDER, Amendment::SetPersistence(Persistence::MarketOnClose)),
    ];
    Box::new(Amendments { account: ACCOUNT, market: MARKET, reference: Some(reference("amend-1")), nonce: 9, changes })
}

pub fn cash_out() -> Box<CashOut> {
    let (reference, min_value) = (reference("cash-1"), Some(Minor(-150)));
    Box::new(CashOut {
        account: ACCOUNT,
        market: MARKET,
        reference,
        share_bp: 5_000,
        min_value,
        market_version: Some(5),
    })
}

pub fn cashed_out() -> CashedOut {
    CashedOut { value: Minor(-140), exposure: Minor(300), cancelled: 2, orders: vec![view()] }
}

pub fn cash_out_quote() -> Quote {
    let hedges = vec![Hedge { runner: RUNNER, side: Side::Lay, price: 250, size: Minor(600) }];
    Quote { value: Minor(-140), exposure: Minor(300), funds_needed: Minor(20), cancelled: 2, hedges }
}

pub fn cash_out_record() -> Box<CashOutRecord> {
    let (reference, value) = (reference("cash-1"), Minor(-140));
    Box::new(CashOutRecord { account: ACCOUNT, market: MARKET, reference, share_bp: 5_000, value, orders: vec![ORDER] })
}

pub fn starting_prices() -> StartingPrices {
    let runner = RunnerSp {
        runner: RUNNER,
        near: Some(346),
        far: Some(700),
        actual: Some(347),
        matched: Minor(900),
        backs: vec![(101, Minor(900))],
        lays: vec![(350, Minor(2_000))],
    };
    StartingPrices { market: MARKET, sequence: 600, reconciliation: Reconciliation::Running, runners: vec![runner] }
}

pub const LIMIT: LimitKey = LimitKey { kind: LimitKind::Loss, period: Period::Week };
pub const SET_LIMIT: ProtectionChange = ProtectionChange::SetLimit { key: LIMIT, amount: Some(Minor(9_000)) };

pub fn protection() -> ProtectionView {
    let pending = Some(PendingIncrease { amount: Some(Minor(9_500)), requested: 300 });
    ProtectionView {
        account: crate::golden::ACCOUNT,
        limits: vec![LimitView { key: LIMIT, amount: Minor(9_000), used: Minor(700), pending }],
        time_out_ends: Some(400),
        exclusion: Some(Exclusion { term_ends: 500, ends: Some(600) }),
    }
}

pub fn case() -> Box<Case> {
    let finding = Finding {
        rule: Rule::LateBetting,
        subject: Subject::Account(crate::golden::ACCOUNT),
        at: 300,
        summary: "late".into(),
        figures: vec![Figure { name: "score".into(), value: "13".into(), threshold: Some("12".into()) }],
        leaves: vec![(stakehold_raft::CellId(37), 9)],
        related: vec![crate::golden::ACCOUNT],
        hold: true,
    };
    let review = Some((Review { confirms: true, reviewer: Actor::Operator, note: "seen".into() }, 500));
    Box::new(Case {
        id: CaseId(1_061),
        finding,
        opened: 400,
        opened_by: Actor::Operator,
        hold_lapses: Some(600),
        review,
    })
}
