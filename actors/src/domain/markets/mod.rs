//! All markets of a cell, and what the cell keeps beside each.
//!
//! The markets are in a vector. Ids are sequential and markets are never removed, so an id gives the index. Each bet
//! looks its market up many times. A restore leaves a gap in the ids.

mod archive;
mod catalogue;
mod cleared;
mod filing;
pub mod funding;
pub(crate) mod interruptions;
mod orders;
mod stored;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub use self::archive::Orders;
pub(crate) use self::{archive::ArchiveState, filing::FilingState};
use self::{funding::Funding, interruptions::Interruptions};
use crate::domain::{
    archive::{filed_details::DetailTree, filed_results::Results, order_locator::OrderLocator},
    containers::{buckets::Buckets, paging::above},
    listing::events::Event,
    market::{Changes, Market},
    reads::views::MarketSummary,
    retries::references::References,
    types::{AccountId, EventId, MarketId, MarketStatus, OrderId, Refusal},
};

/// A market and the state that the cell keeps for it. Each part is copied on its first write after a freeze.
#[derive(Clone, Debug)]
pub(crate) struct MarketSlot {
    pub market: Arc<Market>,
    pub funding: Arc<Funding>,
    pub verdicts: Arc<References>,
    /// By order, the orders that self-trade prevention cancelled for it. Dropped with the verdicts.
    pub self_cancelled: Arc<BTreeMap<OrderId, Vec<OrderId>>>,
    pub archive: ArchiveState,
    pub details: DetailTree,
    pub filing: FilingState,
}

#[derive(Clone, Debug, Default)]
pub struct Markets {
    slots: Vec<MarketSlot>,
    /// The number and the index of each market that follows a gap, ascending.
    runs: Vec<(u64, usize)>,
    /// The markets that are not final, so that searches do not slow down with history.
    live: BTreeSet<MarketId>,
    /// The markets in [`FilingState::Filing`].
    pub(crate) to_file: BTreeSet<MarketId>,
    /// The numbers of the last market and the last order, from which new ids are derived.
    pub(crate) last_market: u64,
    pub(crate) last_order: u64,
    /// The markets of each event, in the order of their creation.
    pub(crate) by_event: BTreeMap<EventId, Vec<MarketId>>,
    /// The events that have a record. This and the next two are empty before `Rules::catalogue`.
    pub(crate) events: Buckets<EventId, Event>,
    pub(crate) results: Buckets<AccountId, Results>,
    pub(crate) locator: Arc<OrderLocator>,
    /// Number of cluster-wide cancel-alls per account; 0 if absent.
    pub(crate) cancels: Buckets<AccountId, u64>,
    pub(crate) interruptions: Arc<Interruptions>,
    /// A scratch buffer, empty between uses.
    pub(crate) changes: Option<Box<Changes>>,
}

impl Markets {
    /// The index that the id has in its own cell. An id in a gap gives that of another market.
    fn index_of(&self, id: MarketId) -> Option<usize> {
        let number = id.number()?;
        let (first, index) = self.runs.iter().rfind(|(first, _)| *first <= number).copied().unwrap_or((1, 0));
        index.checked_add(usize::try_from(number.checked_sub(first)?).ok()?)
    }

    /// The slot at the id's index, without checking that the id belongs to this cell.
    pub(crate) fn slot_at(&self, id: MarketId) -> Option<&MarketSlot> {
        self.slots.get(self.index_of(id)?)
    }

    pub(crate) fn slot(&self, id: MarketId) -> Option<&MarketSlot> {
        self.slot_at(id).filter(|slot| slot.market.id() == id)
    }

    pub(crate) fn slot_mut(&mut self, id: MarketId) -> Option<&mut MarketSlot> {
        let index = self.index_of(id)?;
        self.slots.get_mut(index).filter(|slot| slot.market.id() == id)
    }

    /// Appends the market if it has a higher number than all others, and returns whether it did.
    #[must_use]
    pub(crate) fn push(&mut self, slot: MarketSlot) -> bool {
        let (number, last) = (slot.market.id().number().unwrap_or(0), self.last_number());
        let next = number > last;
        if next {
            self.runs.extend((number > last + 1).then_some((number, self.slots.len())));
            self.live.extend((!slot.market.finalised()).then(|| slot.market.id()));
            self.to_file.extend(matches!(slot.filing, FilingState::Filing(_)).then(|| slot.market.id()));
            self.slots.push(slot);
        }
        next
    }

    /// The [number](MarketId::number) of the newest market, or 0.
    pub(crate) fn last_number(&self) -> u64 {
        self.slots.last().and_then(|slot| slot.market.id().number()).unwrap_or(0)
    }

    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Iterates by ascending id.
    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = &MarketSlot> {
        self.slots.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut MarketSlot> {
        self.slots.iter_mut()
    }

    /// Notes that the market has become final.
    pub(crate) fn retire(&mut self, id: MarketId) {
        self.live.remove(&id);
        self.to_file.remove(&id);
    }

    /// The ids above `after`, ascending.
    pub(crate) fn ids_after(&self, after: Option<MarketId>) -> impl Iterator<Item = MarketId> {
        let first = self.slots.partition_point(|slot| Some(slot.market.id()) <= after);
        self.slots[first..].iter().map(|slot| slot.market.id())
    }

    /// As [`Self::ids_after`], without final markets.
    pub(crate) fn live_after(&self, after: Option<MarketId>) -> impl Iterator<Item = MarketId> {
        self.live.range(above(after)).copied()
    }

    pub(crate) fn unsettled_market(&self, id: MarketId) -> Result<&Market, Refusal> {
        let market = self.get(id).ok_or(Refusal::UnknownMarket)?;
        if market.status() == MarketStatus::Closed { Err(Refusal::MarketClosed) } else { Ok(market) }
    }

    /// The number of the account's orders in all books.
    pub(crate) fn resting_count(&self, account: AccountId) -> usize {
        self.live_after(None).filter_map(|id| self.get(id)).map(|market| market.resting_count(account)).sum()
    }

    pub(crate) fn get(&self, market: MarketId) -> Option<&Market> {
        self.slot(market).map(|slot| &*slot.market)
    }

    pub(crate) fn market_summaries(&self) -> Vec<MarketSummary> {
        self.iter().filter(|slot| !slot.market.finalised()).map(|slot| slot.market.summary()).collect()
    }

    /// Whether a running settlement has yet to pay the account.
    pub(crate) fn has_payout_for(&self, account: AccountId) -> bool {
        let mut live = self.live_after(None).filter_map(|id| self.get(id));
        live.any(|market| market.settlement_of(account) < market.settlement())
    }
}

impl MarketSlot {
    pub fn new(market: Market) -> Self {
        let (funding, verdicts, self_cancelled, archive, details, filing) = Default::default();
        Self { market: Arc::new(market), funding, verdicts, self_cancelled, archive, details, filing }
    }
}
