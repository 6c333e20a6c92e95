//! Calls that carry several orders or changes in one log entry: a [`Batch`] and [`Amendments`].

use serde::{Deserialize, Serialize};

use super::{
    order_details::OrderRefs,
    starting_price::{OrderType, SpTerms},
};
use crate::domain::{
    trading::ladder::Tick,
    types::{
        AccountId, MarketId, Minor, OrderId, OrderRequest, OrderView, Persistence, Reference, Refusal, RunnerId, Side,
        validation::{InvalidField, require},
    },
};

/// Orders in a batch.
pub const BATCH_MAX: usize = 200;
/// Orders that one call replaces or amends.
pub const CHANGES_MAX: usize = 60;

/// Orders that are funded together, and accepted all or not at all.
///
/// A fill-or-kill order that cannot be filled does not fail the batch: it is accepted and cancelled at once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    pub account: AccountId,
    pub market: MarketId,
    pub reference: Reference,
    /// Part of the content. With a new value for each client call, a client's repeat gets `REFERENCE_REUSED`, while a
    /// gateway's retry gets the stored verdict. With a constant, both get the verdict.
    pub nonce: u64,
    /// Any other version at execution gives `MARKET_CHANGED`.
    pub market_version: Option<u64>,
    pub orders: Vec<BatchOrder>,
}

impl Batch {
    /// # Errors
    /// If the number of orders or a reference breaks its limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        check_count(self.orders.len(), BATCH_MAX)?;
        self.orders.iter().try_for_each(|order| order.refs.validate())
    }

    /// The order at `index`, with the price and persistence that its type implies.
    pub fn request(&self, index: u16) -> Option<OrderRequest> {
        let BatchOrder { order, order_type, .. } = self.orders.get(usize::from(index))?;
        let mut request = order.request(self.account, self.market, &self.reference, index);
        if *order_type != OrderType::Limit {
            request.persistence = Persistence::MarketOnClose;
        }
        if *order_type == OrderType::MarketOnClose {
            request.price = Tick::any_price(order.side).price();
        }
        Some(request)
    }

    /// Each [request](Self::request) in turn.
    pub fn requests(&self) -> impl Iterator<Item = OrderRequest> {
        (0..=u16::MAX).map_while(|index| self.request(index))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchOrder {
    /// At the starting price, `size` is the [liability](SpTerms::liability).
    pub order: NewOrder,
    pub order_type: OrderType,
    pub refs: OrderRefs,
}

impl BatchOrder {
    pub fn limit(order: NewOrder, refs: OrderRefs) -> Self {
        Self { order, order_type: OrderType::Limit, refs }
    }

    pub fn at_starting_price(runner: RunnerId, side: Side, terms: SpTerms, refs: OrderRefs) -> Self {
        let order = NewOrder::plain(runner, side, terms.limit.unwrap_or(0), terms.liability);
        Self { order, order_type: terms.order_type(), refs }
    }
}

/// The orders as they were right after the batch, or why none was placed.
pub type BatchOutcome = Result<Vec<OrderView>, BatchRefusal>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchRefusal {
    pub refusal: Refusal,
    /// The first order that breaks a rule. `None` if the cause is the market's state, a cap or the funds.
    pub index: Option<u16>,
}

impl From<Refusal> for BatchRefusal {
    fn from(refusal: Refusal) -> Self {
        Self { refusal, index: None }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewOrder {
    pub runner: RunnerId,
    pub side: Side,
    pub price: u32,
    pub size: Minor,
    pub persistence: Persistence,
    pub fill_or_kill: bool,
    pub min_fill: Option<Minor>,
    pub post_only: bool,
}

impl NewOrder {
    /// An unconditional limit order. Its unmatched part rests until the market turns in-play.
    pub fn plain(runner: RunnerId, side: Side, price: u32, size: Minor) -> Self {
        let persistence = Persistence::Lapse;
        Self { runner, side, price, size, persistence, fill_or_kill: false, min_fill: None, post_only: false }
    }

    pub(crate) fn request(
        &self,
        account: AccountId,
        market: MarketId,
        reference: &Reference,
        index: u16,
    ) -> OrderRequest {
        let Self { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only } = *self;
        let reference = reference.clone();
        OrderRequest {
            account,
            market,
            runner,
            side,
            price,
            size,
            persistence,
            fill_or_kill,
            min_fill,
            post_only,
            reference,
            index,
        }
    }
}

/// Changes of resting orders. Each has its own outcome.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amendments {
    pub account: AccountId,
    pub market: MarketId,
    /// Makes the call take effect at most once. A call in which every change fails does not use it up.
    pub reference: Option<Reference>,
    /// See [`Batch::nonce`].
    pub nonce: u64,
    pub changes: Vec<(OrderId, Amendment)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Amendment {
    /// Takes `reduction` off the unmatched size, or cancels all of it.
    Cancel {
        reduction: Option<Minor>,
    },
    SetPersistence(Persistence),
}

pub(crate) fn check_count(count: usize, most: usize) -> Result<(), InvalidField> {
    require((1..=most).contains(&count), "orders", format_args!("must have 1 to {most} entries"))
}

/// The size that each amendment has cancelled, and the money that the cancels have released.
pub type Amended = (Vec<Result<Minor, Refusal>>, Minor);
