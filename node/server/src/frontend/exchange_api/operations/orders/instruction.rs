//! A place instruction, its translation into an order, and its report.

use crate::frontend::exchange_api::wire::Selections;
use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use stakehold_actors::domain::{
    ordering::{
        batch::{BatchOrder, NewOrder},
        order_details::{ORDER_REF_MAX, OrderRefs, STRATEGY_REF_MAX},
        starting_price::{OrderType, SpTerms},
    },
    trading::ladder::Tick,
    types::{Minor, OrderView, Persistence, Reference, RunnerId, Side},
};

use super::report::{Failure, Flaw, Status, verdict};
use crate::frontend::exchange_api::{
    operations::common::OrderStatus,
    wire::{Decimal, Id, Money, Time},
};

words! { TimeInForce { FillOrKill } }
words! { BetTarget { Payout, BackersProfit } }

echoed! {
    Instruction { order_type: OrderType, selection_id: u64, side: Side } optional {
        handicap: Decimal,
        limit_order: LimitOrder,
        limit_on_close_order: LimitOnClose,
        market_on_close_order: MarketOnClose,
        customer_order_ref: String,
        #[serde(rename = "timeInForce", alias = "minFillSize", alias = "persistenceType")]
        misplaced: Misplaced,
    }
}

/// A field of `limitOrder` that stands beside it. If it were ignored, a fill-or-kill order would rest.
#[derive(Debug, PartialEq, Serialize)]
pub enum Misplaced {}

impl<'de> Deserialize<'de> for Misplaced {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(D::Error::custom("this field belongs inside `limitOrder`"))
    }
}

echoed! {
    #[derive(Default)]
    LimitOrder { price: Decimal } optional {
        size: Decimal,
        persistence_type: Persistence,
        time_in_force: TimeInForce,
        min_fill_size: Decimal,
        bet_target_type: BetTarget,
        bet_target_size: Decimal,
    }
}

echoed! { LimitOnClose { liability: Decimal, price: Decimal } }
echoed! { MarketOnClose { liability: Decimal } }

impl Instruction {
    /// Checks what needs no state. The market checks the rest.
    pub fn order(&self, selections: Selections, strategy: Option<&str>) -> Result<BatchOrder, Flaw> {
        let (runner, side) =
            (selections.runner_at(self.selection_id, self.handicap).ok_or(Flaw::InvalidRunner)?, self.side);
        let refs = OrderRefs {
            order_ref: label(self.customer_order_ref.as_deref(), ORDER_REF_MAX, Flaw::InvalidCustomerOrderRef)?,
            strategy_ref: label(strategy, STRATEGY_REF_MAX, Flaw::InvalidCustomerStrategyRef)?,
        };
        let terms = match (self.order_type, &self.limit_order, &self.limit_on_close_order, &self.market_on_close_order)
        {
            (OrderType::Limit, Some(limit), None, None) => {
                return Ok(BatchOrder::limit(limit.order(runner, side)?, refs));
            }
            // Some clients always send a `limitOrder`.
            (OrderType::LimitOnClose, _, Some(order), None) => {
                SpTerms { limit: Some(odds(order.price)?), liability: amount(order.liability)? }
            }
            (OrderType::MarketOnClose, _, None, Some(order)) => {
                SpTerms { limit: None, liability: amount(order.liability)? }
            }
            _ => return Err(Flaw::InvalidOrderType),
        };
        Ok(BatchOrder::at_starting_price(runner, side, terms, refs))
    }
}

impl LimitOrder {
    fn order(&self, runner: RunnerId, side: Side) -> Result<NewOrder, Flaw> {
        let fill_or_kill = self.time_in_force.is_some();
        // Clients without optional numbers send zero for none.
        let min_fill = match self.min_fill_size {
            None | Some(Decimal::ZERO) => None,
            Some(_) if !fill_or_kill => return Err(Flaw::UnexpectedMinFillSize),
            Some(size) => Some(amount(size).map_err(|_| Flaw::InvalidMinFillSize)?),
        };
        let persistence = self.persistence_type.filter(|_| !fill_or_kill).unwrap_or_default();
        Ok(NewOrder {
            persistence,
            fill_or_kill,
            min_fill,
            ..NewOrder::plain(runner, side, odds(self.price)?, self.stake()?)
        })
    }

    /// With a target, the largest stake that does not exceed it at the order's price.
    fn stake(&self) -> Result<Minor, Flaw> {
        let price = i64::from(odds(self.price)?);
        match (self.size.unwrap_or_default(), self.bet_target_type, self.bet_target_size.unwrap_or_default()) {
            (size, None, Decimal::ZERO) => amount(size),
            (Decimal::ZERO, Some(BetTarget::Payout), target) => Ok(Minor(amount(target)?.0 * 100 / price)),
            (Decimal::ZERO, Some(BetTarget::BackersProfit), target) => {
                Ok(Minor(amount(target)?.0 * 100 / (price - 100)))
            }
            _ => Err(Flaw::InvalidBetSize),
        }
    }
}

fn odds(price: Decimal) -> Result<u32, Flaw> {
    price.price().filter(|price| Tick::of_price(*price).is_some()).ok_or(Flaw::InvalidOdds)
}

fn amount(size: Decimal) -> Result<Minor, Flaw> {
    size.money().filter(|size| (Minor(1)..=Minor::MAX_AMOUNT).contains(size)).ok_or(Flaw::InvalidBetSize)
}

fn label(text: Option<&str>, chars_max: usize, flaw: Flaw) -> Result<Option<Reference>, Flaw> {
    let checked = |text: &str| Reference::new(text).ok().filter(|_| text.len() <= chars_max).ok_or(flaw);
    text.filter(|text| !text.is_empty()).map(checked).transpose()
}

object! {
    PlaceReport { status: Status, instruction: Instruction } optional {
        error_code: Flaw,
        order_status: OrderStatus,
        bet_id: Id,
        placed_date: Time,
        average_price_matched: Decimal,
        size_matched: Money,
    }
}

impl PlaceReport {
    /// A success without an order is an asynchronous one.
    pub fn new(mut instruction: Instruction, outcome: Result<Option<OrderView>, Failure>) -> Self {
        let mut is_fill_or_kill = false;
        if let Some(limit) = &mut instruction.limit_order {
            is_fill_or_kill = limit.time_in_force.is_some() && instruction.order_type == OrderType::Limit;
            // Strict clients require a size, also with a target.
            limit.size = Some(limit.stake().map_or(limit.size.unwrap_or_default(), Decimal::from_money));
        }
        let (status, error_code) = verdict(&outcome);
        let order_status = outcome.as_ref().ok().map(|order| match order {
            None => OrderStatus::Pending,
            Some(order) if is_fill_or_kill && !order.matched.is_positive() => OrderStatus::Expired,
            Some(order) => OrderStatus::of(order),
        });
        let order = outcome.as_ref().ok().and_then(Option::as_ref);
        Self {
            status,
            instruction,
            error_code,
            order_status,
            bet_id: order.map(|order| Id(order.order.0)),
            placed_date: order.map(|order| Time(order.placed)),
            average_price_matched: order.map(|order| Decimal::average_price(order.matched_value, order.matched)),
            size_matched: order.map(|order| Money(order.matched)),
        }
    }
}
