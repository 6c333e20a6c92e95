//! Cancelling one order, an instruction that is still being funded, or all of an account's orders in a market. Cancels
//! have no reference of their own: repeating a full cancel changes nothing.

use stakehold_raft::reached;

use super::{context::Context, money::TRADING};
use crate::domain::{
    command::{Effect, Verdict},
    market::Changes,
    markets::interruptions::Interruption,
    ordering::{
        batch::{Amendment, Amendments, CHANGES_MAX, check_count},
        instruction::{Action, OrderKey, WhichOrder},
    },
    retries::{
        references::{Key, Known, Stored},
        refusals::Refused,
    },
    types::{
        AccountId, MarketId, Minor, OrderId, Refusal,
        content::{ANY_CONTENT, content},
    },
};

/// Minimum lifetime of a tombstone. It exceeds a call's deadline plus the longest bet delay.
const TOMBSTONE_MS: u64 = 60_000;

impl Context<'_> {
    pub(super) fn cancel(
        &mut self,
        account: AccountId,
        market: MarketId,
        which: WhichOrder,
        reduction: Option<Minor>,
        in_funding: bool,
    ) -> Result<Verdict, Refusal> {
        if self.markets.slot(market).is_none() {
            return Err(Refusal::UnknownMarket);
        }
        match which {
            WhichOrder::Id(order) => self.cancel_order(account, market, order, reduction),
            WhichOrder::Reference(reference, index) => {
                let key = Key::of_order(account, market, &reference, index);
                if let Some(verdict) = self.stored_verdict(market, key)? {
                    let order = verdict.order_id().ok_or(Refusal::OrderDone)?;
                    return self.cancel_order(account, market, order, reduction);
                }
                if reduction.is_some() {
                    // An order cannot be reduced before it is accepted.
                    return Err(Refusal::InvalidReduction);
                }
                if self.markets.cancel_delayed(account, market, &reference, index) {
                    return Ok(Verdict::Cancelled { order: None, cancelled: Minor::ZERO, released: Minor::ZERO });
                }
                if let Some(pending) = self.refuse_pending(market, key, Refusal::Cancelled) {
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
                self.store_tombstone(key, OrderKey { account, market, reference, index });
                Ok(Verdict::Cancelled { order: None, cancelled: Minor::ZERO, released: Minor::ZERO })
            }
        }
    }

    /// Stores a tombstone: a refusal for an instruction that has not arrived. Its funding will be returned unused.
    fn store_tombstone(&mut self, key: Key, order: OrderKey) {
        reached!("cancel.tombstone");
        let call = Key::of_order(order.account, order.market, &order.reference, 0);
        let keep_until = self.now.saturating_add(TOMBSTONE_MS);
        let refused = Refused { key, call, content: ANY_CONTENT, refusal: Refusal::Cancelled, keep_until };
        self.base.remember_refusal(self.now, Some(order.market), refused);
        self.emit(Effect::OrderDecided { key: order, content: ANY_CONTENT, outcome: Err(Refusal::Cancelled) });
    }

    pub(super) fn cancel_order(
        &mut self,
        account: AccountId,
        market: MarketId,
        order: OrderId,
        reduction: Option<Minor>,
    ) -> Result<Verdict, Refusal> {
        if let (Some(by), Some(market)) = (reduction, self.markets.get(market)) {
            market.check_rounding_of_rest(account, order, by, self.rules)?;
        }
        let rules = self.rules;
        let (cancelled, released) = self
            .on_market(market, TRADING, |market, changes| {
                let cancelled = market.cancel_in(account, order, reduction, rules, changes);
                (cancelled, released(changes, account))
            })
            .ok_or(Refusal::UnknownMarket)?;
        Ok(Verdict::Cancelled { order: Some(order), cancelled: cancelled?, released })
    }

    pub(super) fn cancel_all(&mut self, account: AccountId, market: MarketId) -> Result<Verdict, Refusal> {
        self.cancel_all_of(account, market).ok_or(Refusal::UnknownMarket)
    }

    /// Applies a cancel-all sent by the account's wallet, which expects no verdict.
    pub(super) fn cancel_all_here(&mut self, account: AccountId, market: MarketId) {
        // A market this cell does not have holds nothing to cancel.
        let _ = self.cancel_all_of(account, market);
    }

    fn cancel_all_of(&mut self, account: AccountId, id: MarketId) -> Option<Verdict> {
        let (orders, mut released) = self.on_market(id, TRADING, |market, changes| {
            let orders = market.cancel_all(account, changes);
            (orders, released(changes, account))
        })?;
        let waiting = self.on_funding(id, |funding| {
            funding.raise_cancel_epoch(account);
            funding.select(|pending| pending.instruction.account() == account)
        })?;
        self.base.record_interruption(self.now, Interruption::CancelledAll(account, id));
        for key in waiting {
            released += self.refuse_pending(id, key, Refusal::Cancelled).map_or(Minor::ZERO, |pending| pending.held);
        }
        Some(Verdict::CancelledAll { orders, released })
    }

    pub(super) fn amend(&mut self, call: &Amendments) -> Result<Verdict, Refusal> {
        self.require_catalogue()?;
        check_count(call.changes.len(), CHANGES_MAX).map_err(|_| Refusal::InvalidDefinition)?;
        let slot = self.markets.slot(call.market).ok_or(Refusal::UnknownMarket)?;
        let claim = call.reference.as_ref().map(|reference| (Key::amendments(call.account, reference), content(call)));
        match claim.map(|(key, content)| slot.verdicts.known(key, content)) {
            Some(_) if slot.market.finalised() || slot.is_sealed() => return Err(Refusal::MarketFinal),
            Some(Known::Same(Stored::Amended { outcomes, released })) => {
                return Ok(Verdict::Amended { outcomes, released });
            }
            Some(Known::Same(_) | Known::Reused) => return Err(Refusal::ReferenceReused),
            Some(Known::New) | None => {}
        }
        let (outcomes, released) = self.apply_amendments(call);
        // Storing failures would let an account without orders fill the memory.
        if let Some((key, content)) = claim.filter(|_| outcomes.iter().any(Result::is_ok)) {
            self.remember(call.market, key, content, &Stored::Amended { outcomes: outcomes.clone(), released });
        }
        Ok(Verdict::Amended { outcomes, released })
    }

    fn apply_amendments(&mut self, call: &Amendments) -> (Vec<Result<Minor, Refusal>>, Minor) {
        let (&Amendments { account, market, .. }, mut total) = (call, Minor::ZERO);
        let outcomes = call.changes.iter().map(|&(order, change)| {
            let verdict = match change {
                Amendment::Cancel { reduction } => self.cancel_order(account, market, order, reduction),
                Amendment::SetPersistence(to) => self.set_persistence(account, market, order, to),
            };
            let Verdict::Cancelled { cancelled, released, .. } = verdict? else { return Ok(Minor::ZERO) };
            total += released;
            Ok(cancelled)
        });
        (outcomes.collect(), total)
    }

    /// Advances the account's cancel epoch in all markets of this cell, so that orders admitted earlier are refused.
    pub(super) fn cancel_admitted(&mut self, account: AccountId) {
        // Older snapshot formats cannot store the counter.
        if !self.rules.cancels_everywhere {
            return;
        }
        self.base.record_interruption(self.now, Interruption::CancelledEverywhere(account));
        match self.markets.cancels.get_mut(&account) {
            Some(times) => *times += 1,
            None => {
                self.markets.cancels.insert(account, 1);
            }
        }
    }
}

pub(crate) fn released(changes: &Changes, account: AccountId) -> Minor {
    changes.releases.iter().filter(|(to, _)| *to == account).map(|(_, amount)| *amount).sum()
}
