//! Groups cleared bets, and describes a group by the fields that its bets share.

use std::{collections::BTreeMap, sync::Arc};

use crate::frontend::exchange_api::wire::Selections;
use stakehold_actors::domain::{
    listing::{catalogue::MarketState, events::Event},
    ordering::{
        order_details::{BetOutcome, OrderDetail},
        starting_price::{OrderType, SpTerms},
    },
    reads::cleared::ClearedAmounts,
    types::{MarketDefinition, Minor, Persistence, Reference, Side},
};

use super::{BetStatus, Params};
use crate::frontend::exchange_api::wire::{Decimal, Id, MarketRef, Money, Price, Time, market};

words! {
    /// From `EVENT_TYPE` on, each level divides the groups of the one before.
    GroupBy { Strategy, EventType, Event, Market, Runner, Side, Bet }
}

pub struct Market {
    definition: MarketDefinition,
    selections: Selections,
    start: Time,
    event: Event,
    amounts: Option<ClearedAmounts>,
    /// Whether no filter left out any of the account's bets.
    is_whole: bool,
}

impl Market {
    pub fn new(
        state: &MarketState,
        selections: Selections,
        event: Event,
        amounts: Option<ClearedAmounts>,
        is_whole: bool,
    ) -> Self {
        Self {
            definition: state.view.definition.clone(),
            selections,
            start: market::market_time(state),
            event,
            amounts,
            is_whole,
        }
    }
}

pub struct Bet {
    pub market: Arc<Market>,
    pub detail: OrderDetail,
    /// When it got the requested status.
    pub at: u64,
}

object! {
    /// The ids that the bets of a group share.
    #[derive(PartialEq, Eq, PartialOrd, Ord)]
    Key {} optional {
        event_type_id: Id,
        event_id: Id,
        market_id: MarketRef,
        selection_id: u64,
        handicap: Decimal,
        side: Side,
        bet_id: Id,
        customer_strategy_ref: Reference,
    }
}

impl Key {
    fn of(bet: &Bet, by: GroupBy) -> Self {
        let (OrderDetail { order, facts, .. }, event) = (&bet.detail, &bet.market.event);
        Self {
            event_type_id: (by >= GroupBy::EventType).then_some(market::event_type(event).0),
            event_id: (by >= GroupBy::Event).then_some(Id(event.event.0)),
            market_id: (by >= GroupBy::Market).then_some(MarketRef(order.market)),
            selection_id: (by >= GroupBy::Runner).then_some(bet.market.selections.id(order.runner)),
            handicap: (by >= GroupBy::Runner).then_some(market::handicap(order.runner)),
            side: (by >= GroupBy::Side).then_some(order.side),
            bet_id: (by == GroupBy::Bet).then_some(Id(order.order.0)),
            customer_strategy_ref: facts
                .refs
                .strategy_ref
                .clone()
                .filter(|_| matches!(by, GroupBy::Strategy | GroupBy::Bet)),
        }
    }
}

pub struct Groups {
    by: GroupBy,
    indexes: BTreeMap<Key, usize>,
    /// In the order of their first bets. None is empty.
    pub all: Vec<Vec<Bet>>,
}

impl Groups {
    pub fn new(by: GroupBy) -> Self {
        Self { by, indexes: BTreeMap::new(), all: Vec::new() }
    }

    pub fn add(&mut self, bet: Bet) {
        let index = *self.indexes.entry(Key::of(&bet, self.by)).or_insert(self.all.len());
        match self.all.get_mut(index) {
            Some(group) => group.push(bet),
            None => self.all.push(vec![bet]),
        }
    }

    /// Whether the bets of further markets can only form new groups.
    pub fn are_final(&self) -> bool {
        self.by >= GroupBy::Market
    }
}

object! {
    Summary { placed_date: Time, settled_date: Time, bet_count: usize } optional {
        #[serde(flatten)]
        key: Key,
        persistence_type: Persistence,
        order_type: OrderType,
        price_requested: Price,
        customer_order_ref: Reference,
        bet_outcome: &'static str,
        last_matched_date: Time,
        price_matched: Decimal,
        price_reduced: bool,
        size_settled: Money,
        size_cancelled: Money,
        profit: Money,
        commission: Money,
        item_description: Description,
    }
}

object! {
    Description {} optional {
        event_type_desc: String,
        event_desc: String,
        market_desc: String,
        market_type: String,
        market_start_time: Time,
        number_of_winners: u16,
        runner_desc: String,
    }
}

impl Summary {
    pub fn of(bets: &[Bet], params: &Params) -> Self {
        let (first, by, status) = (&bets[0], params.group_by.unwrap_or(GroupBy::Bet), params.bet_status);
        let details = || bets.iter().map(|bet| &bet.detail);
        let single = (by == GroupBy::Bet).then_some(&first.detail);
        let (is_settled, is_unmatched) =
            (status == BetStatus::Settled, matches!(status, BetStatus::Lapsed | BetStatus::Cancelled));
        let (has_price, has_markets) =
            (is_settled && by >= GroupBy::Side, (GroupBy::EventType..=GroupBy::Market).contains(&by));
        let size = total(details().map(|detail| status.size(detail)));
        let by_market = || bets.chunk_by(|a, b| Arc::ptr_eq(&a.market, &b.market));
        let profit = total(by_market().map(|bets| profit(bets, has_markets)));
        let commission = total(by_market().filter_map(|bets| Some(bets[0].market.amounts?.commission)));
        let outcome = single.and_then(|bet| bet.facts.cleared).map(|bet| bet.outcome);
        let has_lost = profit.is_negative() || outcome == Some(BetOutcome::Lost);
        Self {
            placed_date: Time(details().map(|detail| detail.order.placed).fold(0, u64::max)),
            settled_date: Time(bets.iter().map(|bet| bet.at).fold(0, u64::max)),
            bet_count: bets.len(),
            key: Some(Key::of(first, by)),
            persistence_type: single.map(|bet| bet.order.persistence),
            order_type: single.map(|bet| bet.facts.sp.map_or(OrderType::Limit, SpTerms::order_type)),
            price_requested: single.map(|bet| Price(bet.order.price)),
            customer_order_ref: single.and_then(|bet| bet.facts.refs.order_ref.clone()),
            bet_outcome: (is_settled && outcome != Some(BetOutcome::Void)).then_some(if has_lost {
                "LOST"
            } else {
                "WON"
            }),
            last_matched_date: details().filter_map(|detail| detail.facts.matched_at).max().map(Time),
            price_matched: has_price
                .then(|| Decimal::average_price(details().map(|bet| bet.order.matched_value).sum(), size)),
            price_reduced: has_price.then(|| details().any(|detail| detail.facts.price_reduced)),
            size_settled: (!is_unmatched).then_some(Money(size)),
            size_cancelled: is_unmatched.then_some(Money(size)),
            profit: (!is_unmatched).then_some(Money(profit)),
            commission: (is_settled && has_markets).then_some(Money(commission)),
            item_description: params.include_item_description.then(|| describe(first, by)),
        }
    }
}

/// Only one market's amounts are bounded.
fn total(amounts: impl Iterator<Item = Minor>) -> Minor {
    Minor(amounts.map(|amount| amount.0).fold(0, i64::saturating_add))
}

/// Of bets in one market. For all of them it is the net that was paid, which in a dead heat can exceed their sum.
fn profit(bets: &[Bet], may_be_whole: bool) -> Minor {
    let Bet { market, detail, .. } = &bets[0];
    match market.amounts {
        Some(amounts) if may_be_whole && market.is_whole && detail.order.matched.is_positive() => amounts.net,
        _ => total(bets.iter().filter_map(|bet| Some(bet.detail.facts.cleared?.profit))),
    }
}

fn describe(bet: &Bet, by: GroupBy) -> Description {
    let Market { definition, start, event, .. } = &*bet.market;
    let runner = definition.runners.iter().find(|runner| runner.id == bet.detail.order.runner);
    let has_market = by >= GroupBy::Market;
    Description {
        event_type_desc: (by >= GroupBy::EventType).then(|| market::event_type(event).1.into()),
        event_desc: (by >= GroupBy::Event).then(|| event.name.clone()),
        market_desc: has_market.then(|| definition.name.clone()),
        market_type: has_market.then(|| definition.market_type.clone()),
        market_start_time: has_market.then_some(*start),
        number_of_winners: has_market.then_some(definition.winners),
        runner_desc: runner
            .filter(|_| by >= GroupBy::Runner)
            .map(|runner| market::runner_name(definition, runner.id, &runner.name).into()),
    }
}
