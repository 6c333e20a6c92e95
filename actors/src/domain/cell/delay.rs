//! Serves [firm delays](crate::domain::ordering::delay). An instruction that passes its checks waits in its market, and
//! gets its verdict when the delay ends or the market's epoch does.

use stakehold_raft::machine::Stamp;

use super::{context::Context, money::TRADING};
use crate::domain::{
    command::Effect,
    customers::Customers,
    deadlines::Deadline,
    ledger::Account,
    market::{Delayed, PlaceError},
    ordering::{
        delay::{DelayRules, LATENESS_MS_MAX},
        instruction::{Admission, Instruction},
    },
    retries::references::Key,
    types::{MarketId, MarketStatus, Minor, OrderId, OrderView, Refusal},
};

impl Context<'_> {
    pub(super) fn set_delay_rules(&mut self, id: MarketId, rules: DelayRules) -> Result<(), Refusal> {
        self.require_delay_rules()?;
        self.on_market(id, TRADING, |market, _| market.set_delay_rules(rules)).ok_or(Refusal::UnknownMarket)?
    }

    /// Starts the delay of an admitted instruction, with `money` from [`Account::Held`]. On error nothing changes.
    pub(super) fn begin_delay(
        &mut self,
        instruction: &Instruction,
        admission: Admission,
        money: Minor,
    ) -> Result<Stamp, PlaceError> {
        let (account, id) = (instruction.account(), instruction.market());
        if let Instruction::CashOut(call) = instruction {
            // Its hedges' keys must be free.
            self.exposure_with_cash_out(call)?;
        }
        let others = self.markets.event_exposure_others(id, account);
        let due = self
            .on_market(id, TRADING, |market, changes| market.delay(instruction, admission, money, others, changes))
            .ok_or(Refusal::UnknownMarket)??;
        self.ledger.post(Account::Held(id, account), Account::Margin(id, account), money);
        self.deadlines.set(due, Deadline::Delay(id));
        self.emit_delayed(instruction, due);
        Ok(due)
    }

    pub(super) fn emit_delayed(&mut self, instruction: &Instruction, due: Stamp) {
        self.emit(Effect::OrderDelayed { key: instruction.key(), content: instruction.content(), due });
    }

    /// Executes the instructions whose delay has ended.
    pub(super) fn end_delays(&mut self, customers: &Customers, id: MarketId) {
        while let Some(delayed) = self.base.markets.next_delayed(id, self.now) {
            let outcome = self.execute_delayed(customers, &delayed);
            self.conclude_delay(&delayed, outcome);
        }
    }

    /// Refuses all waiting instructions, after the market's epoch has advanced.
    pub(super) fn refuse_delayed(&mut self, id: MarketId) {
        let is_closed = self.markets.get(id).is_some_and(|market| market.status() == MarketStatus::Closed);
        let refusal = if is_closed { Refusal::MarketClosed } else { Refusal::MarketChanged };
        while let Some(delayed) = self.markets.next_delayed(id, Stamp::MAX) {
            self.conclude_delay(&delayed, Err(refusal));
        }
    }

    /// The account's own cancels, limits and time-outs since the delay began do not stop the instruction.
    fn execute_delayed(&mut self, customers: &Customers, delayed: &Delayed) -> Result<OrderView, Refusal> {
        let Delayed { instruction, due, moved, .. } = delayed;
        if self.now > due.saturating_add(LATENESS_MS_MAX) {
            return Err(Refusal::Expired);
        }
        customers.standing(instruction.account()).require_active()?;
        let market = self.markets.get(instruction.market()).ok_or(Refusal::UnknownMarket)?;
        self.check_terms(market, instruction)?;
        self.check_rounding(market, instruction)?;
        self.carry_out(instruction, Minor::ZERO, *moved).map_err(|error| match error {
            PlaceError::Refused(refusal) => refusal,
            // Only a cash-out, whose prices have moved.
            PlaceError::Short(_) => Refusal::InsufficientFunds,
        })
    }

    fn conclude_delay(&mut self, delayed: &Delayed, outcome: Result<OrderView, Refusal>) {
        let Delayed { instruction, admission, cancelled, .. } = delayed;
        let (account, id) = (instruction.account(), instruction.market());
        self.decide(Key::order(instruction), instruction.content(), instruction, *admission, outcome.clone());
        let Ok(first) = outcome else {
            self.on_market(id, TRADING, |market, changes| market.release_excess(account, changes));
            return;
        };
        let cancels_all =
            self.markets.slot(id).is_some_and(|slot| admission.cancel_epoch < self.markets.cancel_epoch(slot, account));
        for (order, index) in (first.order.0..).zip(first.index..=u16::MAX).take(instruction.order_count()) {
            if cancels_all || cancelled.contains(&index) {
                // It may have matched whole.
                let _ = self.cancel_order(account, id, OrderId(order), None);
            }
        }
    }
}
