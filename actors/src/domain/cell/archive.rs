//! Finalising settled markets and archiving their orders.
//!
//! A result can be corrected until the market is final. After that no balance depends on its orders, so they move to
//! the cell's history in bounded steps, unless [`filing`](crate::domain::cell::filing) has moved them already.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use stakehold_raft::{history::Place, machine::Stamp, reached};

use super::{Cell, MarketSlot, apply_context::ApplyContext, filing::FilingState};
use crate::domain::{
    archive::{
        filed_details::DetailTree,
        filed_orders::{Filer, Search},
    },
    command::Verdict,
    deadlines::Deadline,
    market::Market,
    reads::views::OrdersPage,
    types::{AccountId, MarketId, MarketResult, OrderId, OrderView, Refusal},
};

/// A market's progress from settlement to the archive.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) enum ArchiveState {
    /// Not settled yet, or finalised in a format that discarded the orders.
    #[default]
    None,
    /// The settlement finished paying out at this time.
    Settled(Stamp),
    /// Final and being archived: the market just before it became final, the last archived order, and the partial tree.
    Filing(
        #[serde(serialize_with = "serialize_shared", deserialize_with = "deserialize_shared")] Arc<Market>,
        Option<OrderId>,
        Filer,
    ),
    /// Final and archived. Holds the root of the order tree, if there were orders.
    Filed(Option<Place>),
}

fn serialize_shared<S: Serializer>(market: &Arc<Market>, to: S) -> Result<S::Ok, S::Error> {
    market.serialize(to)
}

fn deserialize_shared<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<Market>, D::Error> {
    Market::deserialize(from).map(Arc::new)
}

/// An account's orders in one market.
#[derive(Debug)]
pub enum Orders {
    Here(Vec<OrderView>),
    /// To be looked up in the cell's history.
    Filed(Search),
}

impl Cell {
    /// Records when a settlement finished.
    pub(super) fn record_settled(&mut self, id: MarketId, stamp: Stamp) {
        if self.rules.orders_are_filed
            && let Some(slot) = self.markets.get_mut(&id)
        {
            slot.archive = ArchiveState::Settled(stamp);
        }
        if self.rules.filed_when_settled && !self.is_sealed(id) {
            self.schedule_sealing(id, stamp);
        }
    }

    /// Migrates to [`orders_are_filed`](crate::domain::rules::Rules::orders_are_filed). Older formats kept no settlement time, so settled markets get `stamp`.
    pub(super) fn backfill_settled_times(&mut self, stamp: Stamp) {
        for slot in self.markets.iter_mut() {
            let market = &slot.market;
            if market.settlement() > 0 && !market.settling() && !market.finalised() {
                slot.archive = ArchiveState::Settled(stamp);
            }
        }
    }

    /// Markets that were settled at or before `stamp` and can become final.
    pub fn settled_since(&self, stamp: Stamp) -> impl Iterator<Item = MarketId> {
        let settled = move |archive: &ArchiveState| matches!(archive, ArchiveState::Settled(since) if *since <= stamp);
        let markets = self
            .markets
            .iter()
            .filter(move |slot| settled(&slot.archive) && !slot.market.settling() && !slot.market.is_holding());
        markets.map(|slot| slot.market.id())
    }

    /// Makes the result permanent, schedules the archiving of the orders, drops the verdicts and notifies the wallets.
    pub(super) fn finalise(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId) -> Result<Verdict, Refusal> {
        let filed = self.rules.orders_are_filed;
        let slot = self.markets.get(&id).filter(|slot| filed && !slot.market.finalised());
        let before = slot.map(|slot| slot.market.clone());
        self.transition(ctx, id, |market, _| market.finalise())?;
        if let (Some(market), Some(slot)) = (before, self.markets.get_mut(&id)) {
            slot.archive = match std::mem::take(&mut slot.filing) {
                FilingState::None => {
                    slot.details = DetailTree::begin(&market);
                    ArchiveState::Filing(market, None, Filer::default())
                }
                FilingState::Filing(progress) => ArchiveState::Filing(market, progress.last_order, progress.orders),
                FilingState::Filed(roots) => ArchiveState::Filed(roots.orders),
            };
            self.head.deadlines.set(ctx.stamp, Deadline::Filing(id));
        }
        self.drop_verdicts(id);
        self.markets.retire(id);
        reached!("settle.final");
        let entered = self.on_funding(id, |funding| funding.leave()).unwrap_or_default();
        self.notify_left(ctx, id, entered);
        Ok(Verdict::Done)
    }

    /// Archives the next `accounts_per_step` orders.
    pub(super) fn archive_orders(&mut self, ctx: &ApplyContext<'_>, id: MarketId) {
        let Some(slot) = self.markets.get_mut(&id) else { return };
        let ArchiveState::Filing(market, last, filer) = &mut slot.archive else { return };
        let (width, most) = (self.filing.lines, self.head.accounts_per_step as usize);
        let mut put = |sheet: &_| self.history.put(sheet, self.filing.volume_bytes);
        slot.details.step(market, self.head.accounts_per_step, width, &mut put);
        let mut filed = 0;
        for (account, order) in market.orders_below(*last).take(most) {
            *last = Some(order.order);
            filer.file(account, order, width, &mut put);
            filed += 1;
        }
        if filed == most {
            reached!("final.filed_in_steps");
            return self.schedule_step(ctx, Deadline::Filing(id));
        }
        reached!("final.filed");
        slot.archive = ArchiveState::Filed(std::mem::take(filer).finish(width, &mut put));
    }

    /// Whether any sealed or final market still has orders to archive.
    pub fn files_orders(&self) -> bool {
        !self.markets.to_file.is_empty()
            || self.markets.iter().any(|slot| matches!(slot.archive, ArchiveState::Filing(..)))
    }

    /// Number of orders that have not moved to the history.
    pub fn orders_in_memory(&self) -> u64 {
        let count = |slot: &MarketSlot| match &slot.archive {
            ArchiveState::Filing(market, ..) => market.order_count(),
            _ => slot.market.order_count(),
        };
        self.markets.iter().map(count).map(u64::from).sum()
    }

    /// A page of an account's orders in a market, by ascending id.
    pub fn orders_in(&self, account: AccountId, market: MarketId, page: OrdersPage) -> Orders {
        let Some(slot) = self.markets.get(&market) else { return Orders::Here(Vec::new()) };
        let is_void = slot.market.result() == Some(&MarketResult::Void);
        let filed = |top| Orders::Filed(Search::new(top, account, page).void_if(is_void).restated_by(&slot.market));
        if let Some(roots) = slot.roots() {
            return filed(roots.orders.filter(|_| slot.market.has_account(account)));
        }
        match &slot.archive {
            ArchiveState::Filing(market, ..) => Orders::Here(market.orders_on(account, page)),
            ArchiveState::Filed(top) => filed(*top),
            _ => Orders::Here(slot.market.orders_on(account, page)),
        }
    }

    /// Like [`Cell::orders_in`], but searches only the history in memory, which is complete until a snapshot is
    /// written.
    pub fn orders_on(&self, account: AccountId, market: MarketId, page: OrdersPage) -> Vec<OrderView> {
        match self.orders_in(account, market, page) {
            Orders::Here(orders) => orders,
            Orders::Filed(mut search) => {
                self.history.give(&mut search);
                search.orders()
            }
        }
    }
}
