//! What a cell knows of an account's undecided instructions.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{MarketSlot, Markets, funding::Pending};
use crate::domain::{
    market::Delayed,
    ordering::instruction::Instruction,
    retries::references::Key,
    types::{AccountId, EventId, MarketId, Minor, OrderId, Reference, Refusal},
};

impl Markets {
    /// The waiting instruction that will have an order under this reference and index. No other may take that key.
    fn delayed_at(&self, account: AccountId, id: MarketId, reference: &Reference, index: u16) -> Option<&Delayed> {
        let market = self.get(id).filter(|market| market.has_delayed())?;
        let at = |index| market.delayed(Key::of_order(account, id, reference, index));
        let includes_it = |first: &&Delayed| {
            matches!(first.instruction, Instruction::CashOut(_)) || usize::from(index) < first.instruction.order_count()
        };
        at(index).or_else(|| at(0).filter(includes_it))
    }

    /// The end of the delay, if the instruction is a repeat of one that waits.
    pub(crate) fn delayed_until(&self, instruction: &Instruction) -> Result<Option<Stamp>, Refusal> {
        let (reference, index) = instruction.reference();
        match self.delayed_at(instruction.account(), instruction.market(), reference, index) {
            Some(delayed) if delayed.instruction != *instruction => Err(Refusal::ReferenceReused),
            delayed => Ok(delayed.map(|delayed| delayed.due)),
        }
    }

    /// If the order waits, makes a cancel apply to what it leaves unmatched.
    pub(crate) fn cancel_delayed(
        &mut self,
        account: AccountId,
        id: MarketId,
        reference: &Reference,
        index: u16,
    ) -> bool {
        let key = self.delayed_at(account, id, reference, index).map(|delayed| Key::order(&delayed.instruction));
        let Some((key, slot)) = key.zip(self.slot_mut(id)) else { return false };
        Arc::make_mut(&mut slot.market).cancel_after_delay(key, index);
        true
    }

    pub(crate) fn next_delayed(&mut self, id: MarketId, until: Stamp) -> Option<Delayed> {
        Arc::make_mut(&mut self.slot_mut(id)?.market).next_delayed(until)
    }

    /// Whether to retry because the account's `means` cover its margin plus `more`. The money that the wallet lacked
    /// was then in transit or held for the account's other orders in this market.
    pub(crate) fn means_suffice(&self, instruction: &Instruction, attempt: u8, more: Minor, means: Minor) -> bool {
        let Some(slot) = self.slot(instruction.market()) else { return false };
        slot.market.margin(instruction.account()) + more <= means && slot.funding.has_patience(attempt)
    }

    pub(crate) fn grant_discount(&mut self, market: MarketId, account: AccountId, discount_bp: u32) {
        if let Some(slot) = self.slot_mut(market)
            && slot.market.discount(account).is_some_and(|known| known != discount_bp)
            && slot.market.flags().discount
        {
            Arc::make_mut(&mut slot.market).grant_discount(account, discount_bp);
        }
    }

    /// The account's exposure in the other markets of the event; counted only where a cap needs it.
    pub(crate) fn event_exposure_others(&self, id: MarketId, account: AccountId) -> Minor {
        let Some(slot) = self.slot(id) else { return Minor::ZERO };
        if slot.market.definition().event_cap.is_none() {
            return Minor::ZERO;
        }
        self.event_exposure(slot.market.definition().event, account) - slot.market.exposure(account)
    }

    pub(crate) fn pending(&self, market: MarketId, key: Key) -> Option<&Pending> {
        self.slot(market)?.funding.pending(key)
    }

    /// The resting orders of its own account that an order cancelled instead of matching them.
    pub fn self_cancelled(&self, market: MarketId, order: OrderId) -> &[OrderId] {
        self.slot(market).and_then(|slot| slot.self_cancelled.get(&order)).map_or(&[], Vec::as_slice)
    }

    /// Number of cancel-alls that have applied to the account in this market, both per-market and cluster-wide.
    pub(crate) fn cancel_epoch(&self, slot: &MarketSlot, account: AccountId) -> u64 {
        slot.funding.cancel_epoch(account) + self.cancels.get(&account).copied().unwrap_or_default()
    }

    /// Money held for the account's pending instructions in a market, in addition to its margin.
    pub fn held(&self, account: AccountId, market: MarketId) -> Minor {
        self.slot(market).map_or(Minor::ZERO, |slot| slot.funding.held_by(account))
    }

    /// The account's exposure over the event's markets: they are all in this cell.
    pub(crate) fn event_exposure(&self, event: EventId, account: AccountId) -> Minor {
        let markets = self.by_event.get(&event).into_iter().flatten();
        markets.filter_map(|market| self.get(*market)).map(|market| market.exposure(account)).sum()
    }
}
