//! Serves [firm delays](crate::domain::ordering::delay). An instruction that passes its checks waits in its market, and
//! gets its verdict when the delay ends or the market's epoch does.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{
    Cell,
    apply_context::{ApplyContext, TRADING},
};
use crate::domain::{
    command::{Effect, Verdict},
    deadlines::Deadline,
    ledger::Account,
    market::{Delayed, PlaceError},
    ordering::{
        delay::{DelayRules, LATENESS_MS_MAX},
        instruction::{Admission, Instruction},
    },
    retries::references::Key,
    types::{AccountId, MarketId, MarketStatus, Minor, OrderId, OrderView, Reference, Refusal},
};

impl Cell {
    pub(super) fn require_delay_rules(&self) -> Result<(), Refusal> {
        if self.rules.market_safeguards { Ok(()) } else { Err(Refusal::WrongState) }
    }

    pub(super) fn set_delay_rules(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: MarketId,
        rules: DelayRules,
    ) -> Result<Verdict, Refusal> {
        self.require_delay_rules()?;
        self.on_market(ctx, id, TRADING, |market, _| market.set_delay_rules(rules)).ok_or(Refusal::UnknownMarket)??;
        Ok(Verdict::Done)
    }

    /// Starts the delay of an admitted instruction, with `money` from [`Account::Held`]. On error nothing changes.
    pub(super) fn begin_delay(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        instruction: &Instruction,
        admission: Admission,
        money: Minor,
    ) -> Result<Stamp, PlaceError> {
        let (account, id) = (instruction.account(), instruction.market());
        if let Instruction::CashOut(call) = instruction {
            // Its hedges' keys must be free.
            self.exposure_with_cash_out(call)?;
        }
        let others = self.event_exposure_others(id, account);
        let due = self
            .on_market(ctx, id, TRADING, |market, changes| market.delay(instruction, admission, money, others, changes))
            .ok_or(Refusal::UnknownMarket)??;
        ctx.post(Account::Held(id, account), Account::Margin(id, account), money);
        self.head.deadlines.set(due, Deadline::Delay(id));
        self.emit_delayed(ctx, instruction, due);
        Ok(due)
    }

    pub(super) fn emit_delayed(&self, ctx: &mut ApplyContext<'_>, instruction: &Instruction, due: Stamp) {
        ctx.emit(Effect::OrderDelayed { key: instruction.key(), content: instruction.content(), due });
    }

    /// The waiting instruction that will have an order under this reference and index. No other may take that key.
    fn delayed_at(&self, account: AccountId, id: MarketId, reference: &Reference, index: u16) -> Option<&Delayed> {
        let market = self.market(id).filter(|market| market.has_delayed())?;
        let at = |index| market.delayed(Key::of_order(account, id, reference, index));
        let includes_it = |first: &&Delayed| {
            matches!(first.instruction, Instruction::CashOut(_)) || usize::from(index) < first.instruction.order_count()
        };
        at(index).or_else(|| at(0).filter(includes_it))
    }

    /// The end of the delay, if the instruction is a repeat of one that waits.
    pub(super) fn delayed_until(&self, instruction: &Instruction) -> Result<Option<Stamp>, Refusal> {
        let (reference, index) = instruction.reference();
        match self.delayed_at(instruction.account(), instruction.market(), reference, index) {
            Some(delayed) if delayed.instruction != *instruction => Err(Refusal::ReferenceReused),
            delayed => Ok(delayed.map(|delayed| delayed.due)),
        }
    }

    /// If the order waits, makes a cancel apply to what it leaves unmatched.
    pub(super) fn cancel_delayed(
        &mut self,
        account: AccountId,
        id: MarketId,
        reference: &Reference,
        index: u16,
    ) -> bool {
        let key = self.delayed_at(account, id, reference, index).map(|delayed| Key::order(&delayed.instruction));
        let Some((key, slot)) = key.zip(self.markets.get_mut(&id)) else { return false };
        Arc::make_mut(&mut slot.market).cancel_after_delay(key, index);
        true
    }

    /// Executes the instructions whose delay has ended.
    pub(super) fn end_delays(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId) {
        while let Some(delayed) = self.next_delayed(id, ctx.stamp) {
            let outcome = self.execute_delayed(ctx, &delayed);
            self.conclude_delay(ctx, &delayed, outcome);
        }
    }

    /// Refuses all waiting instructions, after the market's epoch has advanced.
    pub(super) fn refuse_delayed(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId) {
        let is_closed = self.market(id).is_some_and(|market| market.status() == MarketStatus::Closed);
        let refusal = if is_closed { Refusal::MarketClosed } else { Refusal::MarketChanged };
        while let Some(delayed) = self.next_delayed(id, Stamp::MAX) {
            self.conclude_delay(ctx, &delayed, Err(refusal));
        }
    }

    fn next_delayed(&mut self, id: MarketId, until: Stamp) -> Option<Delayed> {
        Arc::make_mut(&mut self.markets.get_mut(&id)?.market).next_delayed(until)
    }

    /// The account's own cancels, limits and time-outs since the delay began do not stop the instruction.
    fn execute_delayed(&mut self, ctx: &mut ApplyContext<'_>, delayed: &Delayed) -> Result<OrderView, Refusal> {
        let Delayed { instruction, due, moved, .. } = delayed;
        if ctx.stamp > due.saturating_add(LATENESS_MS_MAX) {
            return Err(Refusal::Expired);
        }
        self.admin.standing(instruction.account()).require_active()?;
        let market = self.market(instruction.market()).ok_or(Refusal::UnknownMarket)?;
        self.check_terms(market, instruction)?;
        self.check_rounding(market, instruction)?;
        self.carry_out(ctx, instruction, Minor::ZERO, *moved).map_err(|error| match error {
            PlaceError::Refused(refusal) => refusal,
            // Only a cash-out, whose prices have moved.
            PlaceError::Short(_) => Refusal::InsufficientFunds,
        })
    }

    fn conclude_delay(&mut self, ctx: &mut ApplyContext<'_>, delayed: &Delayed, outcome: Result<OrderView, Refusal>) {
        let Delayed { instruction, admission, cancelled, .. } = delayed;
        let (account, id) = (instruction.account(), instruction.market());
        self.decide(ctx, Key::order(instruction), instruction.content(), instruction, *admission, outcome.clone());
        let Ok(first) = outcome else {
            self.on_market(ctx, id, TRADING, |market, changes| market.release_excess(account, changes));
            return;
        };
        let cancels_all =
            self.markets.get(&id).is_some_and(|slot| admission.cancel_epoch < self.cancel_epoch(slot, account));
        for (order, index) in (first.order.0..).zip(first.index..=u16::MAX).take(instruction.order_count()) {
            if cancels_all || cancelled.contains(&index) {
                // It may have matched whole.
                let _ = self.cancel_order(ctx, account, id, OrderId(order), None);
            }
        }
    }
}
