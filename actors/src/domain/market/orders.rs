//! A market's records of orders, fills, accounts and runners. They refer to each other by indexes of at most four
//! bytes, and are compact because all stay in memory until the market is filed.

use serde::{Deserialize, Serialize};

use super::{check::Checked, chunks::Chunks, margin::Resize, unmatched::Unmatched};
use crate::domain::{
    ordering::starting_price::OrderType,
    trading::{
        book::{Book, OrderNo, Slot},
        ladder::Tick,
        position::Positions,
        reserve::Stakes,
    },
    types::{AccountId, Minor, OrderId, Persistence, Reference, RunnerId, Side},
};

/// An accepted order. The unmatched size is derived, so the parts sum to `size` by construction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Order {
    pub id: OrderId,
    pub placed: u64,
    pub reference: Reference,
    pub size: Minor,
    pub matched: Minor,
    pub cancelled: Minor,
    pub lapsed: Minor,
    /// Σ fill size × price. The largest size times the longest odds fits in 64 bits.
    pub matched_value: i64,
    pub account: u32,
    pub slot: Option<Slot>,
    /// The account's previous order.
    pub earlier: Option<OrderNo>,
    pub runner: u16,
    pub tick: Tick,
    pub index: u16,
    pub side: Side,
    pub persistence: Persistence,
    pub flags: Flags,
}

/// An order's bit flags. Before format 5 only `VOIDED` is used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Flags(u8);

impl Flags {
    /// The runner was removed, so the order's fills are void.
    pub const VOIDED: Flags = Flags(1);
    /// The order may only match as the resting side, even after a replace.
    pub const POST_ONLY: Flags = Flags(2);
    /// The order was placed at the starting price, and is never in the book.
    pub const STARTING_PRICE: Flags = Flags(4);
    /// Such an order's tick is a limit that the client named.
    pub const LIMITED: Flags = Flags(8);

    pub fn of(order_type: OrderType) -> Self {
        match order_type {
            OrderType::Limit => Self::default(),
            OrderType::LimitOnClose => Self(Self::STARTING_PRICE.0 | Self::LIMITED.0),
            OrderType::MarketOnClose => Self::STARTING_PRICE,
        }
    }

    pub fn has(self, flag: Flags) -> bool {
        self.0 & flag.0 != 0
    }

    pub fn set(&mut self, flag: Flags) {
        self.0 |= flag.0;
    }
}

impl Order {
    pub fn remaining(&self) -> Minor {
        let remaining = self.size - self.matched - self.cancelled - self.lapsed;
        assert!(!remaining.is_negative(), "order {} gave more than its size", self.id);
        remaining
    }

    pub fn add_match(&mut self, stake: Minor, price: u32) {
        self.matched += stake;
        self.matched_value = self.matched_value.strict_add(stake.times(price));
    }

    /// A change of this order's unmatched size.
    pub fn resize(&self, before: Minor, after: Minor) -> Resize {
        Resize { before, ..self.checked().open(self.side, after) }
    }

    pub fn checked(&self) -> Checked {
        Checked { runner: self.runner, tick: self.tick, persistence: self.persistence, flags: self.flags }
    }

    pub fn is_sp(&self) -> bool {
        self.flags.has(Flags::STARTING_PRICE)
    }
}

/// A match. The skipped fields belong to the market's details, and are 0 without them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fill {
    pub stake: Minor,
    pub back: OrderNo,
    pub lay: OrderNo,
    /// Odds in hundredths. A reduced price may be off the ladder.
    pub price: u32,
    /// The maker's previous fill; see [`Note::last_fill`](super::notes::Note::last_fill).
    #[serde(skip)]
    pub earlier: u32,
    /// The feed sequence of the delta that carried it.
    #[serde(skip)]
    pub sequence: u64,
}

/// Marks the house's side of a fill. The other bits are the number of the incoming order.
pub(super) const HOUSE: u32 = 1 << 31;

impl Fill {
    /// `order` has this side, and `other` the opposite one.
    pub fn new(side: Side, order: OrderNo, other: OrderNo, stake: Minor, price: u32) -> Self {
        let (back, lay) = if side == Side::Back { (order, other) } else { (other, order) };
        Self { stake, back, lay, price, earlier: 0, sequence: 0 }
    }

    pub fn is_cross(&self) -> bool {
        (self.back.0 | self.lay.0) & HOUSE != 0
    }

    /// The customers' orders, the later one first.
    pub fn orders(&self) -> impl Iterator<Item = OrderNo> + use<> {
        [self.back.max(self.lay), self.maker()].into_iter().filter(|order| order.0 & HOUSE == 0)
    }

    /// The maker was in the book already, so it is the earlier order. In a cross-match it is the customer's.
    pub fn maker(&self) -> OrderNo {
        self.back.min(self.lay)
    }

    /// The incoming order, which in a cross-match may be on another runner.
    pub fn taker(&self) -> OrderNo {
        OrderNo(self.back.max(self.lay).0 & !HOUSE)
    }
}

const _: () = assert!(size_of::<Fill>() <= 32 && size_of::<Order>() <= 112);

/// An account's state in one market.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Account {
    pub id: AccountId,
    pub margin: Minor,
    pub positions: Positions,
    /// Empty unless the market is covered.
    #[serde(skip)]
    pub stakes: Stakes,
    /// Head of the account's order chain; see [`Order::earlier`].
    pub latest: Option<OrderNo>,
    /// Number of orders, for the [lookups](super::lookups).
    #[serde(skip)]
    pub orders: u32,
    pub resting: Unmatched,
    /// The account's result in the latest settlement.
    pub settled: Settled,
    /// Commission discount in basis points.
    pub discount_bp: u32,
}

impl Account {
    pub fn new(id: AccountId) -> Self {
        Self {
            id,
            margin: Minor::ZERO,
            positions: Positions::default(),
            stakes: Stakes::default(),
            latest: None,
            orders: 0,
            resting: Unmatched::default(),
            settled: Settled::default(),
            discount_bp: 0,
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Settled {
    pub net: Minor,
    pub commission: Minor,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Runner {
    pub id: RunnerId,
    /// Reduction factor in thousandths of a percent.
    pub removed: Option<u32>,
    pub book: Book,
    pub fills: Chunks<Fill>,
    /// Traded stake per price, lowest first. Non-runners do not change these prices.
    pub traded: Vec<(Tick, Minor)>,
    pub matched: Minor,
    pub last: Option<Tick>,
}

impl Runner {
    pub fn new(id: RunnerId) -> Self {
        Self {
            id,
            removed: None,
            book: Book::default(),
            fills: Chunks::default(),
            traded: Vec::new(),
            matched: Minor::ZERO,
            last: None,
        }
    }

    pub fn is_live(&self) -> bool {
        self.removed.is_none()
    }

    pub fn record(&mut self, fill: Fill, tick: Tick) {
        self.fills.push(fill);
        self.matched += fill.stake;
        self.last = Some(tick);
        match self.traded.binary_search_by_key(&tick, |&(t, _)| t) {
            Ok(at) => self.traded[at].1 += fill.stake,
            Err(at) => self.traded.insert(at, (tick, fill.stake)),
        }
    }
}
