//! One order with its matched stake by price. Records that it already includes leave it unchanged. Pure.

use smallvec::SmallVec;
use stakehold_actors::domain::{
    ordering::order_details::{OrderDetail, OrderFacts},
    reads::fills::Fill,
    types::{Minor, OrderView},
};

#[derive(Clone, PartialEq)]
pub struct Order {
    pub view: OrderView,
    pub facts: OrderFacts,
    /// After any reduction, lowest price first. Empty if the bet is void.
    pub matched: SmallVec<(u32, Minor), 1>,
    /// The position of the latest fill among its runner's.
    last_fill: Option<u32>,
}

impl From<OrderDetail> for Order {
    fn from(OrderDetail { order, facts, fills, earlier_fills, .. }: OrderDetail) -> Self {
        let mut order = Self { last_fill: fills.last().map(|fill| fill.position), ..Self::new(order, facts) };
        if order.view.matched.is_positive() {
            let all = fills.iter().map(|fill| (fill.price, fill.size)).chain(earlier_fills);
            all.for_each(|(price, size)| order.add(price, size));
        }
        order
    }
}

impl Order {
    pub fn new(view: OrderView, facts: OrderFacts) -> Self {
        Self { view, facts, matched: SmallVec::new(), last_fill: None }
    }

    pub fn is_open(&self) -> bool {
        self.view.remaining.is_positive()
    }

    /// A matched order can still be reduced or voided.
    pub fn can_change(&self) -> bool {
        self.is_open() || filled(&self.view).is_positive()
    }

    /// The order after a record at time `at` and the fills before it. `None` if the fills do not explain the record, as
    /// when a non-runner has reduced their prices.
    pub fn updated(&self, view: &OrderView, facts: &OrderFacts, fills: &[Fill], at: u64) -> Option<Self> {
        let mut next = self.clone();
        if progress(view) < progress(&self.view) {
            return Some(next);
        }
        for fill in fills.iter().filter(|fill| Some(fill.position) > self.last_fill) {
            next.add(fill.price, fill.size);
            (next.last_fill, next.facts.matched_at) = (Some(fill.position), Some(at));
        }
        if view.voided.is_positive() {
            next.matched.clear();
        }
        let date = |known: Option<u64>, before, now: Minor| {
            known.filter(|_| before == now).or(now.is_positive().then_some(at))
        };
        next.facts.cancelled_at = date(self.facts.cancelled_at, self.view.cancelled, view.cancelled);
        next.facts.lapsed_at = date(self.facts.lapsed_at, self.view.lapsed, view.lapsed);
        (next.view, next.facts.lapse_reason) = (view.clone(), facts.lapse_reason);
        next.is_explained().then_some(next)
    }

    fn is_explained(&self) -> bool {
        let size: Minor = self.matched.iter().map(|(_, size)| *size).sum();
        let value: i128 = self.matched.iter().map(|(price, size)| i128::from(*price) * i128::from(size.0)).sum();
        (size, value) == (self.view.matched, self.view.matched_value)
    }

    fn add(&mut self, price: u32, size: Minor) {
        match self.matched.binary_search_by_key(&price, |(price, _)| *price) {
            Ok(at) => self.matched[at].1 += size,
            Err(at) => self.matched.insert(at, (price, size)),
        }
    }
}

fn filled(order: &OrderView) -> Minor {
    order.matched + order.voided
}

/// These sizes only grow. The matched value can also rise without a fill, when a reduction factor is corrected.
fn progress(order: &OrderView) -> (Minor, Minor, Minor) {
    (filled(order), order.cancelled, order.lapsed)
}
