//! Cancelling one order, an instruction that is still being funded, or all of an account's orders in a market. Cancels
//! have no reference of their own: repeating a full cancel changes nothing.

use stakehold_raft::reached;

use super::{
    Cell,
    apply_context::{ApplyContext, TRADING},
};
use crate::domain::{
    command::{Effect, Verdict},
    market::Changes,
    markets::interruptions::Interruption,
    ordering::instruction::{Action, OrderKey, WhichOrder},
    retries::{references::Key, refusals::Refused},
    types::{AccountId, MarketId, Minor, OrderId, Refusal, content::ANY_CONTENT},
};

/// Minimum lifetime of a tombstone. It exceeds a call's deadline plus the longest bet delay.
const TOMBSTONE_MS: u64 = 60_000;

impl Cell {
    pub(super) fn cancel(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        market: MarketId,
        which: WhichOrder,
        reduction: Option<Minor>,
        in_funding: bool,
    ) -> Result<Verdict, Refusal> {
        if self.markets.get(&market).is_none() {
            return Err(Refusal::UnknownMarket);
        }
        match which {
            WhichOrder::Id(order) => self.cancel_order(ctx, account, market, order, reduction),
            WhichOrder::Reference(reference, index) => {
                let key = Key::of_order(account, market, &reference, index);
                if let Some(verdict) = self.stored_verdict(market, key)? {
                    let order = verdict.order_id().ok_or(Refusal::OrderDone)?;
                    return self.cancel_order(ctx, account, market, order, reduction);
                }
                if reduction.is_some() {
                    // An order cannot be reduced before it is accepted.
                    return Err(Refusal::InvalidReduction);
                }
                if self.cancel_delayed(account, market, &reference, index) {
                    return Ok(Verdict::Cancelled { order: None, cancelled: Minor::ZERO, released: Minor::ZERO });
                }
                if let Some(pending) = self.refuse_pending(ctx, market, key, Refusal::Cancelled) {
                    reached!("pending.cancelled");
                    let cancelled = match pending.instruction.action() {
                        Action::Place(order) => order.size,
                        Action::Batch(batch) => batch.request(0).map_or(Minor::ZERO, |first| first.size),
                        // The order that was to be replaced stays as it is.
                        Action::Replace(_) => Minor::ZERO,
                        // It has no orders yet.
                        Action::CashOut(_) => Minor::ZERO,
                    };
                    return Ok(Verdict::Cancelled { order: None, cancelled, released: pending.held });
                }
                if !in_funding {
                    return Err(Refusal::UnknownOrder);
                }
                self.store_tombstone(ctx, key, OrderKey { account, market, reference, index });
                Ok(Verdict::Cancelled { order: None, cancelled: Minor::ZERO, released: Minor::ZERO })
            }
        }
    }

    /// Stores a tombstone: a refusal for an instruction that has not arrived. Its funding will be returned unused.
    fn store_tombstone(&mut self, ctx: &mut ApplyContext<'_>, key: Key, order: OrderKey) {
        reached!("cancel.tombstone");
        let call = Key::of_order(order.account, order.market, &order.reference, 0);
        let keep_until = ctx.stamp.saturating_add(TOMBSTONE_MS);
        let refused = Refused { key, call, content: ANY_CONTENT, refusal: Refusal::Cancelled, keep_until };
        self.remember_refusal(ctx.stamp, Some(order.market), refused);
        ctx.emit(Effect::OrderDecided { key: order, content: ANY_CONTENT, outcome: Err(Refusal::Cancelled) });
    }

    pub(super) fn cancel_order(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        market: MarketId,
        order: OrderId,
        reduction: Option<Minor>,
    ) -> Result<Verdict, Refusal> {
        if let (Some(by), Some(market)) = (reduction, self.market(market)) {
            market.check_rounding_of_rest(account, order, by, self.rules)?;
        }
        let rules = self.rules;
        let (cancelled, released) = self
            .on_market(ctx, market, TRADING, |market, changes| {
                let cancelled = market.cancel_in(account, order, reduction, rules, changes);
                (cancelled, released(changes, account))
            })
            .ok_or(Refusal::UnknownMarket)?;
        Ok(Verdict::Cancelled { order: Some(order), cancelled: cancelled?, released })
    }

    pub(super) fn cancel_all(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        market: MarketId,
    ) -> Result<Verdict, Refusal> {
        self.cancel_all_of(ctx, account, market).ok_or(Refusal::UnknownMarket)
    }

    /// Applies a cancel-all sent by the account's wallet, which expects no verdict.
    pub(super) fn cancel_all_here(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId, market: MarketId) {
        // A market this cell does not have holds nothing to cancel.
        let _ = self.cancel_all_of(ctx, account, market);
    }

    fn cancel_all_of(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId, id: MarketId) -> Option<Verdict> {
        let (orders, mut released) = self.on_market(ctx, id, TRADING, |market, changes| {
            let orders = market.cancel_all(account, changes);
            (orders, released(changes, account))
        })?;
        let waiting = self.on_funding(id, |funding| {
            funding.raise_cancel_epoch(account);
            funding.select(|pending| pending.instruction.account() == account)
        })?;
        self.record_interruption(ctx, Interruption::CancelledAll(account, id));
        for key in waiting {
            released +=
                self.refuse_pending(ctx, id, key, Refusal::Cancelled).map_or(Minor::ZERO, |pending| pending.held);
        }
        Some(Verdict::CancelledAll { orders, released })
    }
}

fn released(changes: &Changes, account: AccountId) -> Minor {
    changes.releases.iter().filter(|(to, _)| *to == account).map(|(_, amount)| *amount).sum()
}
