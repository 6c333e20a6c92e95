//! Checks and types that several operations use.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    ordering::order_details::OrderDetail,
    trading::lines::Handicap,
    types::{MarketId, Minor, OrderId, OrderView, Reference},
};

use crate::frontend::exchange_api::{
    call::{Call, gather},
    fault::{Code, Fault},
    wire::{Decimal, Id, Money, Price},
};

/// A request's number of markets times the weight of its projections.
const WEIGHT_MAX: usize = 200;
/// The only wallet.
pub const WALLET: &str = "UK";

params! { NoParams {} }

words! { OrderStatus { Pending, Executable, ExecutionComplete, Expired } }

impl OrderStatus {
    pub fn of(order: &OrderView) -> Self {
        if order.remaining.is_positive() { Self::Executable } else { Self::ExecutionComplete }
    }
}

words! { OrderProjection { All, Executable, ExecutionComplete } }

impl OrderProjection {
    pub fn includes(self, order: &OrderView) -> bool {
        self == Self::All || (self == Self::Executable) == order.remaining.is_positive()
    }
}

object! { PriceSize { price: Price, size: Money } }

impl From<(u32, Minor)> for PriceSize {
    fn from((price, size): (u32, Minor)) -> Self {
        Self { price: Price(price), size: Money(size) }
    }
}

echoed! { MarketVersion {} optional { version: u64 } }

/// The records that `fromRecord` and `recordCount` select.
#[derive(Clone, Copy)]
pub struct Window {
    from: usize,
    count: usize,
}

impl Window {
    /// A count of zero, or above `max`, means `max`.
    pub fn new(from: u32, count: u32, max: u32) -> Self {
        Self { from: from as usize, count: if count == 0 { max } else { count.min(max) } as usize }
    }

    /// Whether so many records fill the window and show that more follow.
    pub fn is_exceeded_by(self, records: usize) -> bool {
        records > self.from + self.count
    }

    pub fn cut<T>(self, records: Vec<T>) -> impl Iterator<Item = T> {
        records.into_iter().skip(self.from).take(self.count)
    }
}

/// An empty set allows everything.
pub fn allows<T: Ord>(wanted: &BTreeSet<T>, value: &T) -> bool {
    wanted.is_empty() || wanted.contains(value)
}

/// An order without the reference has the empty one.
pub fn allows_ref(wanted: &BTreeSet<String>, reference: Option<&Reference>) -> bool {
    wanted.is_empty() || wanted.contains(reference.map_or("", Reference::as_str))
}

pub fn check_count(field: &str, count: usize, max: usize) -> Result<(), Fault> {
    if count > max { Err(Fault::invalid(format!("{field} may have {max} entries, not {count}."))) } else { Ok(()) }
}

pub fn check_weight(weight: usize) -> Result<(), Fault> {
    if weight > WEIGHT_MAX {
        let details = format!("The request weighs {weight}, and the limit is {WEIGHT_MAX}; ask for fewer markets.");
        return Err(Fault::new(Code::TooMuchData, details));
    }
    Ok(())
}

pub fn check_handicap(handicap: Option<Decimal>) -> Result<(), Fault> {
    let is_line = Handicap::from_millionths(handicap.unwrap_or_default().0).is_some();
    if is_line { Ok(()) } else { Err(Fault::invalid(format!("`handicap` must be {}.", Handicap::RULE))) }
}

pub fn check_currency(call: &Call<'_>, code: &str) -> Result<(), Fault> {
    let (code, own) = (code.trim(), &call.state.api.currency());
    let is_own = code.is_empty() || code.eq_ignore_ascii_case(own);
    if is_own { Ok(()) } else { Err(Fault::invalid(format!("The only currency of this exchange is {own}."))) }
}

pub fn check_wallet(wallet: &str) -> Result<(), Fault> {
    let is_own = wallet.is_empty() || wallet.trim().eq_ignore_ascii_case(WALLET);
    if is_own { Ok(()) } else { Err(Fault::invalid(format!("The only wallet is {WALLET}."))) }
}

/// Those of the bets that are the account's, by market.
pub async fn bets_by_market(
    call: &Call<'_>,
    bets: &BTreeSet<Id>,
) -> Result<BTreeMap<MarketId, Vec<OrderDetail>>, Fault> {
    let orders = gather(bets.iter().map(|bet| call.order(OrderId(bet.0)))).await?;
    Ok(group(orders.into_iter().flatten(), |detail| Some(detail.order.market)))
}

/// Leaves out the items without a key.
pub fn group<K: Ord, T>(items: impl IntoIterator<Item = T>, key: impl Fn(&T) -> Option<K>) -> BTreeMap<K, Vec<T>> {
    let mut groups: BTreeMap<K, Vec<T>> = BTreeMap::new();
    for item in items {
        if let Some(key) = key(&item) {
            groups.entry(key).or_default().push(item);
        }
    }
    groups
}
