//! Catalogue entries and trading data in which every optional field has a value of its own.

use stakehold_actors::{
    api::{Details, Response, payments::PaymentRequest},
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
            AccountId, EventId, Flow, MarketId, MarketStatus, Minor, Provider, Reference, Refusal, RunnerId, Side,
            decimals::Currency,
        },
    },
};

use super::{ADA, MARKET, empty_book, market_view, order_view};

pub const AT: u64 = 1_700_000_000_000;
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
    DepthView { book: empty_book(), version: 4, last_match_at: Some(AT), traded }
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
        Response::Audit(_) => (details.cross, details.sportsbook) = (8, super::sportsbook::TOTALS),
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

pub fn payments(request: &PaymentRequest) -> Response {
    let payment = PaymentView {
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
    };
    match request {
        PaymentRequest::List(_) => Response::Payments(Paged { next: Some(payment.key()), items: vec![payment] }),
        _ => Response::Payment(Box::new(payment)),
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
