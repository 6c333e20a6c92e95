//! `listClearedOrders`: finds the settled, void, lapsed or cancelled parts of orders. [`summary`] groups them.
//!
//! Markets are visited in the order of the result: those not yet settled, then the others from the latest settlement
//! back. The search ends as soon as later markets cannot change the page.

mod summary;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use crate::frontend::exchange_api::wire::Selections;
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        listing::catalogue::MarketState,
        ordering::order_details::OrderDetail,
        reads::cleared::ClearedMarket,
        types::{MarketId, Minor, Side},
    },
};

use self::summary::{Bet, GroupBy, Groups, Market, Summary};
use super::common::{Window, allows, allows_ref, bets_by_market, check_count, check_handicap};
use crate::frontend::exchange_api::{
    call::{Call, Orders, READS_AT_ONCE, gather, read},
    fault::Fault,
    wire::{Decimal, Id, MarketRef, Time, TimeRange, market},
};

const IDS_MAX: usize = 1_000;
const RECORDS_MAX: u32 = 1_000;
/// How far a search without ids or a start goes back: 90 days.
const DEFAULT_PERIOD_MS: u64 = 90 * 86_400_000;

words! { BetStatus { Settled, Voided, Lapsed, Cancelled } }

params! { Selection { market_id: MarketRef, selection_id: u64 } optional { handicap: Option<Decimal> } }

params! {
    Params { bet_status: BetStatus } optional {
        event_type_ids: BTreeSet<Id>,
        event_ids: BTreeSet<Id>,
        market_ids: BTreeSet<MarketRef>,
        runner_ids: Vec<Selection>,
        bet_ids: BTreeSet<Id>,
        customer_order_refs: BTreeSet<String>,
        customer_strategy_refs: BTreeSet<String>,
        side: Option<Side>,
        settled_date_range: TimeRange,
        group_by: Option<GroupBy>,
        include_item_description: bool,
        from_record: u32,
        record_count: u32,
    }
}

object! { Report { cleared_orders: Vec<Summary>, more_available: bool } }

pub async fn list(call: &Call<'_>, params: Params) -> Result<Report, Fault> {
    let ids = params.bet_ids.len() + params.market_ids.len() + params.runner_ids.len();
    check_count("`betIds`, `marketIds` and `runnerIds` together", ids, IDS_MAX)?;
    params.runner_ids.iter().try_for_each(|runner| check_handicap(runner.handicap))?;
    let _scan = call.begin_scan()?;
    let mut search = Search {
        call,
        params: &params,
        window: Window::new(params.from_record, params.record_count, RECORDS_MAX),
        named: bets_by_market(call, &params.bet_ids).await?,
        visited: BTreeSet::new(),
        groups: Groups::new(params.group_by.unwrap_or(GroupBy::Bet)),
    };
    if ids == 0 {
        search.visit_history().await?;
    } else if params.bet_ids.is_empty() {
        let of_runners = params.runner_ids.iter().map(|runner| &runner.market_id);
        let markets = params.market_ids.iter().chain(of_runners).map(|id| id.0).collect();
        search.visit_all(markets).await?;
    } else {
        search.visit_all(search.named.keys().copied().collect()).await?;
    }
    let Search { window, groups, .. } = search;
    let more_available = window.is_exceeded_by(groups.all.len());
    Ok(Report {
        cleared_orders: window.cut(groups.all).map(|bets| Summary::of(&bets, &params)).collect(),
        more_available,
    })
}

/// A market, and the account's result if it is settled.
type Candidate = (MarketId, Option<ClearedMarket>);

struct Search<'a> {
    call: &'a Call<'a>,
    params: &'a Params,
    window: Window,
    /// The orders that `betIds` names.
    named: BTreeMap<MarketId, Vec<OrderDetail>>,
    visited: BTreeSet<MarketId>,
    groups: Groups,
}

impl Search<'_> {
    fn is_done(&self) -> bool {
        self.groups.are_final() && self.window.is_exceeded_by(self.groups.all.len())
    }

    async fn visit_history(&mut self) -> Result<(), Fault> {
        if self.params.bet_status != BetStatus::Settled {
            self.visit_all(self.call.wallet().await?.markets).await?;
        }
        let TimeRange { from, to } = self.params.settled_date_range;
        let now = Time(self.call.state.api.clock.now_ms());
        let since = from.map_or(to.unwrap_or(now).min(now).0.saturating_sub(DEFAULT_PERIOD_MS), |from| from.0);
        let mut before = None;
        while !self.is_done() {
            let mut page = self.call.results(before).await?;
            page.items.retain(|result| result.key.settled_at >= since);
            let candidates = page.items.into_iter().map(|result| (result.key.market, Some(result))).collect();
            self.visit(candidates).await?;
            before = page.next.filter(|next| next.settled_at >= since);
            if before.is_none() {
                break;
            }
        }
        Ok(())
    }

    async fn visit_all(&mut self, markets: Vec<MarketId>) -> Result<(), Fault> {
        let mut candidates = gather(markets.into_iter().map(|id| self.candidate(id))).await?;
        candidates.sort_by_key(|(_, result)| result.as_ref().map(|result| std::cmp::Reverse(result.key)));
        self.visit(candidates).await
    }

    async fn candidate(&self, market: MarketId) -> Result<Candidate, Fault> {
        let request = Request::GetCleared { account: self.call.account, market, first: false };
        Ok((market, read!(self.call, request, Response::Cleared(result) => result)?.flatten().map(|result| *result)))
    }

    async fn visit(&mut self, mut candidates: Vec<Candidate>) -> Result<(), Fault> {
        candidates.retain(|candidate| self.params.may_select(candidate) && self.visited.insert(candidate.0));
        for chunk in candidates.chunks(READS_AT_ONCE) {
            if self.is_done() {
                break;
            }
            let bets = gather(chunk.iter().map(|candidate| self.bets(candidate))).await?;
            bets.into_iter().flatten().for_each(|bet| self.groups.add(bet));
        }
        Ok(())
    }

    async fn bets(&self, (id, result): &Candidate) -> Result<Vec<Bet>, Fault> {
        let (call, params) = (self.call, self.params);
        let has_status =
            |detail: &OrderDetail| params.bet_status.size(detail).is_positive() && params.may_be_in_range(detail);
        let mut orders = match self.named.get(id) {
            Some(orders) => orders.clone(),
            None => call.orders(*id, Orders::All, has_status).await?,
        };
        orders.retain(has_status);
        if orders.is_empty() {
            return Ok(Vec::new());
        }
        let (unfiltered, selections) = (orders.len(), call.selections(*id).await?);
        orders.retain(|detail| params.selects(detail, selections));
        let state = if orders.is_empty() { None } else { call.market(*id).await? };
        let Some(state) = state else { return Ok(Vec::new()) };
        let event = call.event(state.view.summary.event).await?;
        if !allows(&params.event_ids, &Id(event.event.0))
            || !allows(&params.event_type_ids, &market::event_type(&event).0)
        {
            return Ok(Vec::new());
        }
        let is_whole = params.bet_ids.is_empty() && orders.len() == unfiltered;
        let market =
            Arc::new(Market::new(&state, selections, event, result.as_ref().map(|result| result.amounts), is_whole));
        let bets = orders.into_iter().filter_map(|detail| {
            let at = params.bet_status.time(&detail, &state, result.as_ref())?;
            params.settled_date_range.contains(at).then(|| Bet { market: Arc::clone(&market), detail, at })
        });
        Ok(bets.collect())
    }
}

impl Params {
    /// Whether the market is worth reading.
    fn may_select(&self, (id, result): &Candidate) -> bool {
        let is_in_range = result.as_ref().is_some_and(|result| self.settled_date_range.contains(result.key.settled_at));
        allows(&self.market_ids, &MarketRef(*id))
            && result.iter().all(|result| allows(&self.event_ids, &Id(result.event.0)))
            && (is_in_range || self.bet_status != BetStatus::Settled)
    }

    /// Cancelled orders can be very many, and their time needs nothing but the order.
    fn may_be_in_range(&self, detail: &OrderDetail) -> bool {
        let at = detail.facts.cancelled_at.filter(|_| self.bet_status == BetStatus::Cancelled);
        at.is_none_or(|at| self.settled_date_range.contains(at))
    }

    fn selects(&self, OrderDetail { order, facts, .. }: &OrderDetail, selections: Selections) -> bool {
        let is_runner = |named: &Selection| {
            named.market_id.0 == order.market
                && selections.runner_at(named.selection_id, named.handicap) == Some(order.runner)
        };
        self.side.is_none_or(|side| side == order.side)
            && allows_ref(&self.customer_order_refs, facts.refs.order_ref.as_ref())
            && allows_ref(&self.customer_strategy_refs, facts.refs.strategy_ref.as_ref())
            && (self.runner_ids.is_empty() || self.runner_ids.iter().any(is_runner))
    }
}

impl BetStatus {
    /// The part of the order that has this status, or will have it at settlement.
    fn size(self, OrderDetail { order, .. }: &OrderDetail) -> Minor {
        match self {
            Self::Settled => order.matched,
            Self::Voided => order.voided,
            Self::Lapsed => order.lapsed,
            Self::Cancelled => order.cancelled,
        }
    }

    /// When that part got the status. Formats before 11 recorded only the time of placement.
    fn time(self, detail: &OrderDetail, state: &MarketState, result: Option<&ClearedMarket>) -> Option<u64> {
        let (OrderDetail { order, facts, .. }, settled_at) = (detail, result.map(|result| result.key.settled_at));
        let recorded = match self {
            Self::Settled => return facts.cleared.and(settled_at),
            Self::Voided => state.removed_at.get(&order.runner).copied().or(settled_at),
            Self::Lapsed => facts.lapsed_at,
            Self::Cancelled => facts.cancelled_at,
        };
        Some(recorded.unwrap_or(order.placed))
    }
}
