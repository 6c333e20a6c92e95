//! The instructions that wait in a [firm delay](crate::domain::ordering::delay).
//!
//! Each has a *claim* on its account's margin, so that nothing that the account does meanwhile can leave it short. An
//! order counts as if it were unmatched, and a cash-out keeps the margin from falling below what it will need. A new
//! epoch ends them all.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Changes, Market, PlaceError, margin::Resize, matching::WithdrawReason};
use crate::domain::{
    ordering::{
        delay::DelayRules,
        instruction::{Action, Admission, Instruction},
    },
    retries::references::Key,
    types::{AccountId, MarketStatus, Minor, OrderId, Refusal},
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Delays {
    /// By the end of the delay, and then by arrival.
    queue: BTreeMap<(Stamp, u64), Delayed>,
    places: BTreeMap<Key, (Stamp, u64)>,
    /// The least margin of each account whose cash-out waits.
    floors: BTreeMap<AccountId, Minor>,
    count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Delayed {
    pub instruction: Instruction,
    pub admission: Admission,
    pub due: Stamp,
    /// The indexes of its orders whose unmatched part is to be cancelled.
    pub cancelled: Vec<u16>,
    /// For a replacement, the size that has left the book.
    pub moved: Option<Minor>,
    account: u32,
    claim: Vec<Resize>,
}

impl Delays {
    pub fn floor(&self, account: AccountId) -> Minor {
        self.floors.get(&account).copied().unwrap_or_default()
    }

    /// The orders, each with its account's index.
    pub fn claims(&self) -> impl Iterator<Item = (u32, Resize)> {
        self.queue.values().flat_map(|delayed| delayed.claim.iter().map(|resize| (delayed.account, *resize)))
    }
}

impl Market {
    pub fn delay_rules(&self) -> DelayRules {
        self.delay_rules
    }

    pub(crate) fn set_delay_rules(&mut self, rules: DelayRules) -> Result<(), Refusal> {
        self.allows_changes()?;
        // An order that the leader has admitted relies on the rule to serve exactly one delay.
        if self.in_play && rules.firm != self.delay_rules.firm {
            return Err(Refusal::WrongState);
        }
        self.delay_rules = rules;
        Ok(())
    }

    pub(crate) fn has_firm_delay(&self) -> bool {
        self.delay_rules.firm && self.bet_delay_ms() > 0
    }

    pub(crate) fn has_delayed(&self) -> bool {
        !self.delays.queue.is_empty()
    }

    pub(crate) fn delayed(&self, key: Key) -> Option<&Delayed> {
        let delays = &self.delays;
        delays.queue.get(delays.places.get(&key)?)
    }

    /// The checks for a new instruction that the rules, the waiting instructions and the holds add.
    pub(crate) fn check_delay_rules(&self, instruction: &Instruction) -> Result<(), Refusal> {
        let is_cash_out = matches!(instruction, Instruction::CashOut(_));
        if self.set_aside(instruction.account()).is_none_or(|held| held.is_positive() && is_cash_out) {
            return Err(Refusal::CorrectionUnpaid);
        }
        let is_fill_or_kill = || match instruction.action() {
            Action::Place(order) => order.fill_or_kill,
            Action::Batch(batch) => batch.orders.iter().any(|given| given.order.fill_or_kill),
            Action::CashOut(_) => true,
            Action::Replace(_) => false,
        };
        if self.in_play && !self.delay_rules.fill_or_kill && is_fill_or_kill() {
            return Err(Refusal::FillOrKillNotAllowed);
        }
        // The account could spoil a cash-out with an order that executes during its delay.
        let (delays, account) = (&self.delays, instruction.account());
        let has_waiting = || delays.queue.values().any(|delayed| delayed.instruction.account() == account);
        if delays.floors.contains_key(&account) || (is_cash_out && has_waiting()) {
            return Err(Refusal::CashOutPending);
        }
        Ok(())
    }

    /// Checks and funds an instruction as if it executed now, and queues it. A replaced order leaves the book at once.
    /// Returns the end of the delay. See [`Market::place`] for the other arguments and the errors.
    pub(crate) fn delay(
        &mut self,
        instruction: &Instruction,
        admission: Admission,
        funded: Minor,
        event_exposure_others: Minor,
        out: &mut Changes,
    ) -> Result<Stamp, PlaceError> {
        self.begin(out);
        let id = instruction.account();
        let (account, mut replaced) = (self.account_number(id), None);
        let (claim, after) = match instruction.action() {
            Action::Place(order) => {
                let checked = self.check(order)?;
                self.check_volume(order.size)?;
                let after = self.exposure_if_open(account, checked, order.side, order.size);
                (vec![checked.open(order.side, order.size)], after)
            }
            Action::Batch(batch) => {
                let orders = self.check_batch(batch, false).map_err(|refused| refused.refusal)?;
                let claim = orders.iter().map(|(order, checked)| checked.open(order.side, order.size));
                (claim.collect(), self.exposure_if_all_open(account, &orders))
            }
            Action::Replace(replacement) => {
                let (number, checked) = self.check_replacement(&replacement.into())?;
                let old = self.order_ref(*replaced.insert(number));
                (vec![checked.open(old.side, old.remaining())], self.exposure_if_moved(old, checked))
            }
            Action::CashOut(call) => {
                let trial = self.try_cash_out(out.now, self.unused_order_id(), call, event_exposure_others)?;
                (Vec::new(), trial.result.exposure)
            }
        };
        let margin = self.margin_of(account);
        self.check_caps(margin, after, event_exposure_others)?;
        self.check_funds(margin, self.margin_for(id, after), funded)?;

        assert!(!funded.is_negative(), "I2: a delayed instruction of account {id} brings {funded}");
        let account = account.unwrap_or_else(|| self.accounts.enter(id));
        let moved = replaced.map(|old| self.order_ref(old).remaining());
        if let Some(old) = replaced {
            self.withdraw_rest(old, WithdrawReason::Cancelled, out);
        }
        self.margins += i128::from(funded.0);
        self.account_mut(account).margin += funded;
        claim.iter().for_each(|resize| self.resize_claim(account, *resize));
        let due = out.now.saturating_add(self.bet_delay_ms());
        let delays = Arc::make_mut(&mut self.delays);
        delays.count += 1;
        delays.floors.extend(matches!(instruction, Instruction::CashOut(_)).then_some((id, after)));
        delays.places.insert(Key::order(instruction), (due, delays.count));
        let (instruction, cancelled) = (instruction.clone(), Vec::new());
        let delayed = Delayed { instruction, admission, due, cancelled, moved, account, claim };
        delays.queue.insert((due, delays.count), delayed);
        out.touched.accounts.push(account);
        self.finish(out, false);
        Ok(due)
    }

    /// Notes that an order of the waiting instruction is to be cancelled as soon as it rests.
    pub(crate) fn cancel_after_delay(&mut self, key: Key, index: u16) {
        let delays = Arc::make_mut(&mut self.delays);
        let delayed = delays.places.get(&key).and_then(|place| delays.queue.get_mut(place));
        // A cash-out leaves nothing unmatched.
        if let Some(delayed) = delayed.filter(|delayed| !delayed.claim.is_empty())
            && !delayed.cancelled.contains(&index)
        {
            delayed.cancelled.push(index);
        }
    }

    /// Takes the next instruction whose delay ends by `until`. Its margin stays, so the caller must now execute it or
    /// [release](Self::release_excess) the excess.
    pub(crate) fn next_delayed(&mut self, until: Stamp) -> Option<Delayed> {
        self.delays.queue.first_key_value().filter(|((due, _), _)| *due <= until)?;
        let delays = Arc::make_mut(&mut self.delays);
        let (_, delayed) = delays.queue.pop_first()?;
        delays.places.remove(&Key::order(&delayed.instruction));
        if matches!(delayed.instruction, Instruction::CashOut(_)) {
            delays.floors.remove(&delayed.instruction.account());
        }
        delayed.claim.iter().for_each(|resize| self.resize_claim(delayed.account, undone(*resize)));
        Some(delayed)
    }

    /// A settlement pays the margins of a closed market.
    pub(crate) fn release_excess(&mut self, account: AccountId, out: &mut Changes) {
        self.begin(out);
        out.touched.accounts.extend(self.account_number(account).filter(|_| self.status != MarketStatus::Closed));
        self.finish(out, false);
    }

    /// Ends all claims before a removal or a result, which must not count them. The instructions stay queued until the
    /// cell refuses them.
    pub(super) fn drop_claims(&mut self) {
        for (account, resize) in self.delays.claims().collect::<Vec<_>>() {
            self.resize_claim(account, undone(resize));
        }
        let delays = Arc::make_mut(&mut self.delays);
        delays.queue.values_mut().for_each(|delayed| delayed.claim.clear());
        delays.floors.clear();
    }

    fn resize_claim(&mut self, account: u32, resize: Resize) {
        let (rule, owner) = (self.margin_rule(), self.account_mut(account));
        rule.resize(owner.positions.get_mut(resize.runner), &mut owner.stakes, resize);
    }

    fn unused_order_id(&self) -> OrderId {
        OrderId(self.orders.last().map_or(0, |last| last.id.0) + 1)
    }
}

fn undone(resize: Resize) -> Resize {
    Resize { before: resize.after, after: resize.before, ..resize }
}
