//! `listCurrentOrders`: the account's orders in markets that are not closed.

use std::collections::BTreeSet;

use crate::frontend::exchange_api::wire::Selections;
use stakehold_actors::domain::{
    listing::catalogue::MarketState,
    ordering::{
        order_details::OrderDetail,
        starting_price::{OrderType, SpTerms},
    },
    types::{MarketId, MarketStatus, Minor, Persistence, Reference, Side},
};

use super::common::{
    MarketVersion, OrderProjection, OrderStatus, PriceSize, Window, allows, allows_ref, bets_by_market, check_count,
};
use crate::frontend::exchange_api::{
    call::{Call, Orders, gather},
    fault::Fault,
    wire::{Decimal, Id, MarketRef, Money, Price, Time, TimeRange, market},
};

const IDS_MAX: usize = 250;
const RECORDS_MAX: u32 = 1_000;

words! {
    #[expect(clippy::enum_variant_names, reason = "the published words")]
    OrderBy { ByBet, ByMarket, ByPlaceTime, ByMatchTime, ByVoidTime, BySettledTime }
}
words! { SortDir { EarliestToLatest, LatestToEarliest } }

params! {
    Params {} optional {
        bet_ids: BTreeSet<Id>,
        market_ids: BTreeSet<MarketRef>,
        order_projection: Option<OrderProjection>,
        customer_order_refs: BTreeSet<String>,
        customer_strategy_refs: BTreeSet<String>,
        placed_date_range: TimeRange,
        date_range: TimeRange,
        order_by: Option<OrderBy>,
        sort_dir: Option<SortDir>,
        from_record: u32,
        record_count: u32,
        include_item_description: bool,
    }
}

object! { Report { current_orders: Vec<Order>, more_available: bool } }

object! {
    Order {
        bet_id: Id,
        side: Side,
        status: OrderStatus,
        order_type: OrderType,
        persistence_type: Persistence,
        bsp_liability: Money,
        placed_date: Time,
        size_matched: Money,
        size_remaining: Money,
        size_lapsed: Money,
        size_cancelled: Money,
        size_voided: Money,
    } optional {
        customer_order_ref: Reference,
        customer_strategy_ref: Reference,
        #[serde(flatten)]
        in_book: InBook,
        #[serde(flatten)]
        in_list: InList,
    }
}

object! {
    /// The further fields of an order in a market's book.
    InBook { price: Price, size: Money, avg_price_matched: Decimal }
}

object! {
    /// The further fields of a current order.
    InList {
        market_id: MarketRef,
        selection_id: u64,
        handicap: Decimal,
        price_size: PriceSize,
        average_price_matched: Decimal,
        regulator_code: &'static str,
    } optional { matched_date: Time, current_item_description: Description }
}

object! { Description { market_version: MarketVersion } }

/// The market if the order is by market, then the time and the bet id.
type Rank = (Option<MarketId>, u64, Id);

pub async fn list(call: &Call<'_>, params: Params) -> Result<Report, Fault> {
    check_count("`betIds` and `marketIds` together", params.bet_ids.len() + params.market_ids.len(), IDS_MAX)?;
    let _scan = call.begin_scan()?;
    let mut named = bets_by_market(call, &params.bet_ids).await?;
    let markets = match (params.bet_ids.is_empty(), params.market_ids.is_empty()) {
        (false, _) => named.keys().copied().filter(|id| allows(&params.market_ids, &MarketRef(*id))).collect(),
        (true, false) => params.market_ids.iter().map(|id| id.0).collect(),
        (true, true) => call.wallet().await?.markets,
    };
    let found = gather(markets.into_iter().map(|id| in_market(call, &params, id, named.remove(&id)))).await?;
    let mut orders: Vec<_> = found.into_iter().flatten().collect();
    orders.sort_unstable_by_key(|(rank, _)| *rank);
    if params.sort_dir == Some(SortDir::LatestToEarliest) {
        orders.reverse();
    }
    let window = Window::new(params.from_record, params.record_count, RECORDS_MAX);
    let more_available = window.is_exceeded_by(orders.len());
    Ok(Report { current_orders: window.cut(orders).map(|(_, order)| order).collect(), more_available })
}

async fn in_market(
    call: &Call<'_>,
    params: &Params,
    id: MarketId,
    named: Option<Vec<OrderDetail>>,
) -> Result<Vec<(Rank, Order)>, Fault> {
    let wanted = |detail: &OrderDetail| params.selects(detail);
    let mut orders = match (named, params.order_projection) {
        (Some(orders), _) => orders,
        (None, Some(OrderProjection::Executable)) => call.orders(id, Orders::Open, wanted).await?,
        // A settled market's orders would be read from the archive, only to be dropped below.
        (None, _) if unsettled(call, id).await?.is_none() => Vec::new(),
        (None, _) => call.orders(id, Orders::All, wanted).await?,
    };
    orders.retain(wanted);
    let state = if orders.is_empty() { None } else { unsettled(call, id).await? };
    let Some(state) = state else { return Ok(Vec::new()) };
    let selections = call.selections(id).await?;
    let ranked = |detail| {
        Some((
            params.rank(detail, &state)?,
            Order::in_list(detail, &state, selections, params.include_item_description),
        ))
    };
    Ok(orders.iter().filter_map(ranked).collect())
}

async fn unsettled(call: &Call<'_>, id: MarketId) -> Result<Option<MarketState>, Fault> {
    Ok(call.market(id).await?.filter(|state| state.view.summary.status != MarketStatus::Closed))
}

impl Params {
    fn selects(&self, OrderDetail { order, facts, .. }: &OrderDetail) -> bool {
        self.order_projection.is_none_or(|wanted| wanted.includes(order))
            && allows_ref(&self.customer_order_refs, facts.refs.order_ref.as_ref())
            && allows_ref(&self.customer_strategy_refs, facts.refs.strategy_ref.as_ref())
            && self.placed_date_range.contains(order.placed)
            && match self.order_by {
                None | Some(OrderBy::ByBet | OrderBy::ByMarket | OrderBy::ByPlaceTime) => {
                    self.date_range.contains(order.placed)
                }
                Some(_) => (order.matched + order.voided).is_positive(),
            }
    }

    /// `None` if the order lacks the time that `orderBy` names, or that time is outside `dateRange`.
    fn rank(&self, OrderDetail { order, facts, .. }: &OrderDetail, state: &MarketState) -> Option<Rank> {
        let by = self.order_by.unwrap_or(OrderBy::ByBet);
        let at = match by {
            OrderBy::ByBet | OrderBy::ByMarket | OrderBy::ByPlaceTime => order.placed,
            OrderBy::ByMatchTime => facts.matched_at?,
            OrderBy::ByVoidTime => *state.removed_at.get(&order.runner).filter(|_| order.voided.is_positive())?,
            OrderBy::BySettledTime => facts.cleared?.settled_at,
        };
        self.date_range.contains(at).then_some((
            (by == OrderBy::ByMarket).then_some(order.market),
            at,
            Id(order.order.0),
        ))
    }
}

/// An order at the starting price has a liability instead of a size.
fn limit_size(detail: &OrderDetail, size: Minor) -> Money {
    Money(if detail.facts.sp.is_some() { Minor::ZERO } else { size })
}

impl Order {
    fn new(detail: &OrderDetail) -> Self {
        let OrderDetail { order, facts, .. } = detail;
        Self {
            bet_id: Id(order.order.0),
            side: order.side,
            status: OrderStatus::of(order),
            order_type: facts.sp.map_or(OrderType::Limit, SpTerms::order_type),
            persistence_type: order.persistence,
            bsp_liability: Money(facts.sp.map_or(Minor::ZERO, |terms| terms.liability)),
            placed_date: Time(order.placed),
            size_matched: Money(order.matched),
            size_remaining: limit_size(detail, order.remaining),
            size_lapsed: Money(order.lapsed),
            size_cancelled: Money(order.cancelled),
            size_voided: Money(order.voided),
            customer_order_ref: facts.refs.order_ref.clone(),
            customer_strategy_ref: facts.refs.strategy_ref.clone(),
            in_book: None,
            in_list: None,
        }
    }

    pub fn in_book(detail: &OrderDetail) -> Self {
        let order = &detail.order;
        let avg_price_matched = Decimal::average_price(order.matched_value, order.matched);
        let in_book = InBook { price: Price(order.price), size: limit_size(detail, order.size), avg_price_matched };
        Self { in_book: Some(in_book), ..Self::new(detail) }
    }

    fn in_list(detail: &OrderDetail, state: &MarketState, selections: Selections, is_described: bool) -> Self {
        let (order, market_version) = (&detail.order, MarketVersion { version: Some(state.version) });
        let in_list = InList {
            market_id: MarketRef(order.market),
            selection_id: selections.id(order.runner),
            handicap: market::handicap(order.runner),
            price_size: PriceSize { price: Price(order.price), size: limit_size(detail, order.size) },
            average_price_matched: Decimal::average_price(order.matched_value, order.matched),
            regulator_code: market::regulator_code(state),
            matched_date: detail.facts.matched_at.map(Time),
            current_item_description: is_described.then_some(Description { market_version }),
        };
        Self { in_list: Some(in_list), ..Self::new(detail) }
    }
}
