//! The reference's firm delay (exchange rules, section 6).

use stakehold_actors::domain::{
    ordering::instruction::{Action, Admission, Instruction, OrderKey, Replacement, WhichOrder},
    types::{AccountId, MarketId, MarketStatus, Minor, OrderId, OrderRequest, OrderView, Refusal},
    wallet::transfers::{CollectKind, CreditKind},
};
use stakehold_raft::machine::Stamp;

use super::{
    cell::{Cell, Due, Told},
    market::{Market, Order, Unmatched},
    matching::{No, With},
};

pub const LATENESS_MS_MAX: u64 = 2_000;

#[derive(Clone, Debug)]
pub struct Waiting {
    instruction: Instruction,
    admission: Admission,
    due: Stamp,
    /// The orders that count as unmatched meanwhile.
    pub claim: Vec<Unmatched>,
    /// For a cash-out, the margin that stays.
    pub floor: i64,
    /// The indexes for which a cancel has come.
    cancelled: Vec<u16>,
}

impl Market {
    pub fn delay_ms(&self) -> u64 {
        u64::from(self.in_play) * u64::from(self.definition.bet_delay_s) * 1_000
    }

    pub fn is_firm(&self) -> bool {
        self.rules.firm && self.delay_ms() > 0
    }

    pub fn waiting_of(&self, account: AccountId) -> impl Iterator<Item = &Waiting> {
        self.waiting.iter().filter(move |waiting| waiting.instruction.account() == account)
    }

    pub fn is_waiting(&self, key: &OrderKey) -> bool {
        self.waiting.iter().any(|waiting| waiting.instruction.key() == *key)
    }

    /// The place of the waiting instruction that has the key, or will give it to one of its further orders.
    fn owner_of(&self, key: &OrderKey) -> Option<usize> {
        self.waiting.iter().position(|Waiting { instruction, .. }| match instruction.action() {
            _ if OrderKey { index: key.index, ..instruction.key() } != *key => false,
            Action::CashOut(_) => true,
            Action::Batch(batch) => usize::from(key.index) < batch.orders.len(),
            Action::Place(_) | Action::Replace(_) => instruction.key() == *key,
        })
    }

    /// The end of the delay if the instruction waits, or a refusal if another has its key.
    pub fn repeat_of(&self, instruction: &Instruction) -> Option<Result<Stamp, Refusal>> {
        let first = &self.waiting[self.owner_of(&instruction.key())?];
        Some(if first.instruction == *instruction { Ok(first.due) } else { Err(Refusal::ReferenceReused) })
    }

    /// Whether an order with this key waits.
    pub fn cancel_later(&mut self, key: &OrderKey) -> bool {
        self.owner_of(key).map(|at| self.waiting[at].cancelled.push(key.index)).is_some()
    }

    pub fn broken_delay_rule(&self, instruction: &Instruction) -> Option<Refusal> {
        let kills = match instruction.action() {
            Action::Place(order) => order.fill_or_kill,
            Action::Batch(batch) => batch.requests().any(|order| order.fill_or_kill),
            Action::CashOut(_) => true,
            Action::Replace(_) => false,
        };
        let mut own = self.waiting_of(instruction.account());
        if self
            .kept_of(instruction.account())
            .is_none_or(|kept| kept > 0 && matches!(instruction, Instruction::CashOut(_)))
        {
            Some(Refusal::CorrectionUnpaid)
        } else if kills && self.in_play && !self.rules.fill_or_kill {
            Some(Refusal::FillOrKillNotAllowed)
        } else {
            let is_cash_out = |instruction: &Instruction| matches!(instruction, Instruction::CashOut(_));
            own.any(|waiting| is_cash_out(&waiting.instruction) || is_cash_out(instruction))
                .then_some(Refusal::CashOutPending)
        }
    }

    pub fn drop_claims(&mut self) {
        self.waiting.iter_mut().for_each(|waiting| (waiting.claim, waiting.floor) = (vec![], 0));
    }

    /// Places the size that a replacement took off the book before its delay.
    pub fn place_moved(&mut self, replacement: &Replacement, index: u16, size: i64, with: With) -> Result<(), No> {
        let old = self.place_of(replacement.order).expect("it was cancelled");
        let Order { account, runner, side, persistence, post_only, .. } = self.orders[old];
        let new = OrderRequest {
            account,
            market: self.id,
            runner,
            side,
            price: replacement.price,
            size: Minor(size),
            persistence,
            fill_or_kill: false,
            min_fill: None,
            post_only,
            reference: replacement.reference.clone(),
            index,
        };
        self.check_offers(&new, with.format).map_err(No::Refused)?;
        let at = self.enter(&new, with.id, with.stamp);
        self.take(at, false);
        Ok(())
    }
}

impl Cell {
    /// Takes the money of an instruction that could execute now, and lets it wait.
    pub(super) fn begin_delay(
        &mut self,
        instruction: &Instruction,
        admission: Admission,
        with: With,
    ) -> Result<Stamp, No> {
        let (key, format) = (instruction.key(), self.format);
        let market = &self.markets[&key.market];
        let unmatched = |order: &OrderRequest| (order.runner, order.side, order.size.0, order.price, order.persistence);
        let (mut floor, mut replaced) = (0, None);
        let (claim, after) = match instruction.action() {
            Action::Place(order) => (vec![unmatched(order)], market.after_placing(order, format).map_err(No::Refused)?),
            Action::Batch(batch) => {
                let after = market.after_batch(batch, format, false).map_err(|refused| {
                    self.culprits.extend(refused.index.map(|index| (key.clone(), index)));
                    No::Refused(refused.refusal)
                })?;
                (batch.requests().map(|order| unmatched(&order)).collect(), after)
            }
            Action::Replace(replacement) => {
                let (old, new, after) = market.after_replacing(replacement, format).map_err(No::Refused)?;
                replaced = Some(old);
                (vec![unmatched(&new)], after)
            }
            Action::CashOut(call) => {
                floor = self.try_cash_out(call, with)?.1.exposure.0;
                (vec![], floor)
            }
        };
        let market = self.market(key.market).map_err(No::Refused)?;
        market.take_money(key.account, 0, after, with)?;
        if let Some(old) = replaced {
            market.cancel(old, i64::MAX);
        }
        let (instruction, due) = (instruction.clone(), with.stamp + market.delay_ms());
        market.waiting.push(Waiting { instruction, admission, due, claim, floor, cancelled: vec![] });
        market.waiting.sort_by_key(|waiting| waiting.due);
        self.release_excess(key.market, key.account);
        self.due.insert((due, Due::Delay(key.market)));
        self.told.push(Told::Delayed(key, due));
        Ok(due)
    }

    /// Decides the instructions that are due, or with a `refusal` all.
    pub(super) fn end_delays(&mut self, id: MarketId, refusal: Option<Refusal>) {
        let stamp = self.stamp;
        while let Ok(market) = self.market(id)
            && market.waiting.first().is_some_and(|first| refusal.is_some() || first.due <= stamp)
        {
            let waiting = market.waiting.remove(0);
            let outcome = refusal.map_or_else(|| self.after_delay(&waiting), Err);
            let Waiting { instruction, admission, cancelled, .. } = waiting;
            let key = instruction.key();
            self.decide(&instruction, outcome.clone());
            let Ok(first) = outcome else {
                self.release_excess(id, key.account);
                continue;
            };
            let cancels_all = self.cancels(&self.markets[&id], key.account) > admission.cancel_epoch;
            for at in 0..instruction.order_count() as u16 {
                if cancels_all || cancelled.contains(&(key.index + at)) {
                    let which = WhichOrder::Id(OrderId(first.order.0 + u64::from(at)));
                    let _ = self.cancel(key.account, id, &which, None, false);
                }
            }
        }
    }

    fn after_delay(&mut self, Waiting { instruction, due, claim, .. }: &Waiting) -> Result<OrderView, Refusal> {
        let market = &self.markets[&instruction.market()];
        if self.stamp > due + LATENESS_MS_MAX {
            return Err(Refusal::Expired);
        }
        self.unmet_terms(market, instruction).map_or(Ok(()), Err)?;
        let moved = claim.first().map(|(_, _, size, ..)| *size);
        self.carry_out(instruction, self.with(market, instruction.account(), 0), moved).map_err(|no| match no {
            No::Refused(refusal) => refusal,
            No::Short(_) => {
                assert!(claim.is_empty(), "{instruction:?} has lost its money during its delay");
                Refusal::InsufficientFunds
            }
        })
    }

    fn release_excess(&mut self, id: MarketId, account: AccountId) {
        if let Some(market) = self.market(id).ok().filter(|market| market.status != MarketStatus::Closed) {
            let moves = market.released(&[account]);
            self.moved(id, &moves, CreditKind::Release, CollectKind::NonRunner);
        }
    }
}
