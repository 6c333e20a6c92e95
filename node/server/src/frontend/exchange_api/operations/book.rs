//! `listMarketBook` and `listRunnerBook`.

use std::collections::{BTreeMap, BTreeSet};

use crate::frontend::exchange_api::wire::Selections;
use stakehold_actors::domain::{
    listing::{catalogue::MarketState, options::NonRunners},
    ordering::{
        order_details::OrderDetail,
        starting_price::{Reconciliation, RunnerSp},
    },
    reads::{market_data::DepthView, views::RunnerView},
    trading::{cross, ladder::TICKS},
    types::{MarketId, MarketStatus, Reference, RunnerId},
};

use super::{
    common::{OrderProjection, allows, allows_ref, check_currency, check_handicap, check_weight, group},
    current::Order,
    matches::{Match, MatchProjection},
    prices::{ExchangePrices, PriceData, PriceProjection, StartingPrices, total_available},
};
use crate::frontend::exchange_api::{
    call::{Call, Orders, gather},
    fault::{Code, Fault},
    wire::{Decimal, Id, MarketRef, Money, Price, Time, market},
};

params! {
    /// Of both operations, which differ in the ids that they require.
    Params {} optional {
        market_ids: Option<Vec<MarketRef>>,
        market_id: Option<MarketRef>,
        selection_id: Option<u64>,
        handicap: Option<Decimal>,
        price_projection: PriceProjection,
        order_projection: Option<OrderProjection>,
        match_projection: Option<MatchProjection>,
        include_overall_position: Option<bool>,
        partition_matched_by_strategy_ref: bool,
        customer_strategy_refs: BTreeSet<String>,
        currency_code: String,
        matched_since: Option<Time>,
        bet_ids: BTreeSet<Id>,
    }
}

object! {
    MarketBook {
        market_id: MarketRef,
        is_market_data_delayed: bool,
        status: MarketStatus,
        bet_delay: u16,
        bsp_reconciled: bool,
        complete: bool,
        inplay: bool,
        number_of_winners: u16,
        number_of_runners: usize,
        number_of_active_runners: usize,
        total_matched: Money,
        total_available: Money,
        cross_matching: bool,
        runners_voidable: bool,
        version: u64,
        runners: Vec<Runner>,
    } optional { last_match_time: Time }
}

object! {
    Runner { selection_id: u64, handicap: Decimal, status: market::RunnerStatus, total_matched: Money } optional {
        adjustment_factor: Decimal,
        last_price_traded: Price,
        removal_date: Time,
        sp: StartingPrices,
        ex: ExchangePrices,
        orders: Vec<Order>,
        matches: Vec<Match>,
        matches_by_strategy: BTreeMap<Reference, Matches>,
    }
}

object! { Matches { matches: Vec<Match> } }

pub async fn markets(call: &Call<'_>, params: Params) -> Result<Vec<MarketBook>, Fault> {
    list(call, params.market_ids.as_ref().ok_or_else(|| missing("marketIds"))?, &params).await
}

pub async fn runner(call: &Call<'_>, params: Params) -> Result<Vec<MarketBook>, Fault> {
    params.selection_id.ok_or_else(|| missing("selectionId"))?;
    list(call, &[params.market_id.ok_or_else(|| missing("marketId"))?], &params).await
}

fn missing(field: &str) -> Fault {
    Fault::new(Code::BadParameter, format!("missing field `{field}`"))
}

async fn list(call: &Call<'_>, ids: &[MarketRef], params: &Params) -> Result<Vec<MarketBook>, Fault> {
    check_handicap(params.handicap)?;
    check_currency(call, &params.currency_code)?;
    params.price_projection.check()?;
    check_weight(params.price_projection.weight(ids.len()))?;
    let _scan = params.orders_needed().map(|_| call.begin_scan()).transpose()?;
    let mut seen = BTreeSet::new();
    let books = gather(ids.iter().filter(|id| seen.insert(id.0)).map(|id| book(call, id.0, params))).await?;
    Ok(books.into_iter().flatten().collect())
}

async fn book(call: &Call<'_>, id: MarketId, params: &Params) -> Result<Option<MarketBook>, Fault> {
    let prices = &params.price_projection;
    // The state comes first. An order that names its version is then refused if the prices are from a later one.
    let Some(state) = call.market(id).await? else { return Ok(None) };
    let mut depth = call.depth(id, prices.has(PriceData::ExTraded)).await?.ok_or_else(Fault::unexpected)?;
    let (flags, view, available) = (state.catalogue.flags, &state.view, total_available(&depth.book));
    if prices.virtualise && flags.cross_matching {
        depth.book = cross::with_virtual(&depth.book, TICKS);
    }
    let starting =
        if flags.starting_price && prices.has_starting_prices() { call.starting_prices(id).await? } else { Vec::new() };
    let orders = match params.orders_needed() {
        Some(which) => call.orders(id, which, |detail| params.selects(detail)).await?,
        None => Vec::new(),
    };
    let orders = group(&orders, |detail| Some(detail.order.runner));
    let selections = call.selections(id).await?;
    let sources = Sources { params, selections, state: &state, depth, starting, orders };
    let runners = view.runners.iter().filter(|runner| {
        params.selection_id.is_none_or(|id| selections.runner_at(id, params.handicap) == Some(runner.runner))
    });
    Ok(Some(MarketBook {
        market_id: MarketRef(id),
        is_market_data_delayed: false,
        status: view.summary.status,
        bet_delay: market::bet_delay(&state),
        bsp_reconciled: state.reconciliation == Reconciliation::Done,
        complete: view.definition.complete,
        inplay: view.summary.in_play,
        number_of_winners: view.definition.winners,
        number_of_runners: view.runners.len(),
        number_of_active_runners: market::active_runners(&state),
        total_matched: Money(view.summary.matched),
        total_available: Money(available),
        cross_matching: flags.cross_matching,
        runners_voidable: state.non_runners != NonRunners::None,
        version: state.version,
        runners: runners.map(|runner| sources.runner(runner)).collect(),
        last_match_time: sources.depth.last_match_at.map(Time),
    }))
}

impl Params {
    fn orders_needed(&self) -> Option<Orders> {
        match (self.match_projection, self.order_projection) {
            (None, None) => None,
            (None, Some(OrderProjection::Executable)) => Some(Orders::Open),
            (None | Some(MatchProjection::RolledUpByAvgPrice), _) => Some(Orders::All),
            (Some(_), _) => Some(Orders::WithFills),
        }
    }

    fn selects(&self, OrderDetail { order, facts, .. }: &OrderDetail) -> bool {
        allows(&self.bet_ids, &Id(order.order.0))
            && (order.matched.is_positive() || self.order_projection.is_some_and(|wanted| wanted.includes(order)))
            && (order.remaining.is_positive() || facts.matched_at.map(Time) >= self.matched_since)
    }
}

/// What was read about one market.
struct Sources<'a> {
    params: &'a Params,
    selections: Selections,
    state: &'a MarketState,
    depth: DepthView,
    starting: Vec<RunnerSp>,
    orders: BTreeMap<RunnerId, Vec<&'a OrderDetail>>,
}

impl Sources<'_> {
    fn runner(&self, runner: &RunnerView) -> Runner {
        let (Self { params, state, depth, .. }, id) = (self, runner.runner);
        let index = depth.book.runners.iter().position(|book| book.runner == id);
        let book = index.map(|index| &depth.book.runners[index]);
        let traded = index.and_then(|index| depth.traded.get(index)).map_or(&[][..], Vec::as_slice);
        let all = self.orders.get(&id).map_or(&[][..], Vec::as_slice);
        let of_strategies = || {
            all.iter()
                .copied()
                .filter(|detail| allows_ref(&params.customer_strategy_refs, detail.facts.refs.strategy_ref.as_ref()))
        };
        let by_strategy = |projection: MatchProjection| {
            let matched = of_strategies().filter(|detail| detail.order.matched.is_positive());
            let groups = group(matched, |detail| detail.facts.refs.strategy_ref.clone());
            groups.into_iter().map(|(name, orders)| (name, Matches { matches: projection.apply(&orders) })).collect()
        };
        let overall = params.match_projection.filter(|_| params.include_overall_position != Some(false));
        Runner {
            selection_id: self.selections.id(id),
            handicap: market::handicap(id),
            status: market::runner_status(state, runner),
            total_matched: Money(book.map_or(runner.matched, |book| book.matched)),
            adjustment_factor: market::adjustment_factor(state, runner),
            last_price_traded: book.map_or(runner.last_price, |book| book.last_price).map(Price),
            removal_date: state.removed_at.get(&id).copied().map(Time),
            sp: self.starting.iter().find(|sp| sp.runner == id).map(|sp| params.price_projection.starting(sp)),
            ex: params.price_projection.exchange(book, traded, state.view.definition.min_stake),
            orders: params.order_projection.map(|wanted| {
                of_strategies().filter(|detail| wanted.includes(&detail.order)).map(Order::in_book).collect()
            }),
            matches: overall.map(|projection| projection.apply(all)),
            matches_by_strategy: params
                .match_projection
                .filter(|_| params.partition_matched_by_strategy_ref)
                .map(by_strategy),
        }
    }
}
