//! What an instruction needs, and the checks that come before its execution.

use std::sync::Arc;

use stakehold_raft::{machine::Stamp, reached};

use super::{Base, DedupLookup};
use crate::domain::{
    deadlines::Deadline,
    market::{Market, Trial},
    markets::{
        funding::{Funding, Pending},
        interruptions::Interruption,
    },
    ordering::{
        cash_out::{CashOut, check_share},
        instruction::{Action, Admission, Instruction},
    },
    retries::references::Key,
    types::{AccountId, MarketId, Minor, OrderView, Refusal},
};

/// What an instruction needs next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Needed {
    /// Nothing: it is already decided.
    Verdict(Result<OrderView, Refusal>),
    /// It is pending after funding number `attempt`. The next attempt must bring `short`.
    More { short: Minor, attempt: u8 },
    /// This amount from the wallet, as attempt 1. If it is zero, execute the instruction directly. It is also zero if
    /// the rules refuse the instruction, so that executing it stores the refusal.
    Funds(Minor),
    /// Nothing: it waits in a firm delay until this time.
    Delayed(Stamp),
}

impl Base {
    pub(crate) fn check_cash_out_terms(&self, call: &CashOut) -> Result<(), Refusal> {
        self.require_catalogue()?;
        check_share(call.share_bp).map_err(|_| Refusal::InvalidAmount)
    }

    /// The account's margin after the cash-out. No amount depends on the time.
    pub(crate) fn exposure_with_cash_out(&self, call: &CashOut) -> Result<Minor, Refusal> {
        Ok(self.try_with_keys(0, call)?.result.exposure)
    }

    /// Only the trial tells how many keys the hedges need.
    pub(crate) fn try_with_keys(&self, now: Stamp, call: &CashOut) -> Result<Trial, Refusal> {
        let trial = self.try_cash_out(now, call)?;
        self.check_later_keys(call.account, call.market, &call.reference, trial.result.orders.len())?;
        Ok(trial)
    }

    pub(crate) fn try_cash_out(&self, now: Stamp, call: &CashOut) -> Result<Trial, Refusal> {
        let market = self.markets.get(call.market).ok_or(Refusal::UnknownMarket)?;
        market.try_cash_out(now, self.next_order(), call, self.markets.event_exposure_others(call.market, call.account))
    }

    /// Changes a market's funding state and updates the held total.
    pub(crate) fn on_funding<R>(&mut self, id: MarketId, act: impl FnOnce(&mut Funding) -> R) -> Option<R> {
        let funding = Arc::make_mut(&mut self.markets.slot_mut(id)?.funding);
        let before = funding.held();
        let result = act(funding);
        assert!(funding.held() >= 0, "I1: market {id} holds no negative funding");
        self.ledger.measured.held += funding.held() - before;
        Some(result)
    }

    /// Whether to retry despite the wallet's refusal. The first amount was estimated while other orders were in flight,
    /// and may exceed the actual shortfall.
    pub(crate) fn may_ask_for_less(&self, attempt: u8, refusal: Refusal) -> bool {
        let for_money = matches!(
            refusal,
            Refusal::InsufficientFunds | Refusal::AccountCap | Refusal::StakeLimit | Refusal::LossLimit
        );
        for_money && attempt == 1 && self.rules.asks_for_less
    }

    /// Checks an instruction's references and market version.
    pub(crate) fn check_terms(&self, market: &Market, instruction: &Instruction) -> Result<(), Refusal> {
        if let Some(refs) = instruction.refs() {
            self.require_catalogue()?;
            refs.validate().map_err(|_| Refusal::InvalidDefinition)?;
        }
        match instruction {
            Instruction::Batch(batch) => {
                self.require_catalogue()?;
                batch.validate().map_err(|_| Refusal::InvalidDefinition)?;
            }
            Instruction::ReplaceAt(_) => self.require_catalogue()?,
            Instruction::CashOut(call) => self.check_cash_out_terms(call)?,
            _ => {}
        }
        if let Some(version) = instruction.market_version() {
            self.require_catalogue()?;
            if version != market.version() {
                return Err(Refusal::MarketChanged);
            }
        }
        if let Instruction::Batch(batch) = instruction {
            self.check_later_keys(batch.account, batch.market, &batch.reference, batch.orders.len())?;
        }
        Ok(())
    }

    /// See [`Market::check_rounding`].
    pub(crate) fn check_rounding(&self, market: &Market, instruction: &Instruction) -> Result<(), Refusal> {
        match instruction.action() {
            Action::Place(order) => market.check_rounding(order, self.rules),
            Action::Replace(replacement) => market.check_rounding_of_move(&replacement.into(), self.rules),
            // The market checks each order of these in its turn.
            Action::Batch(_) | Action::CashOut(_) => Ok(()),
        }
    }

    /// Removes a pending instruction and its deadline. Its money stays in `Account::Held`.
    pub(crate) fn take_pending(&mut self, market: MarketId, key: Key) -> Option<Pending> {
        let pending = self.on_funding(market, |funding| funding.release(key)).flatten()?;
        self.deadlines.clear(pending.expires, Deadline::Pending(market, key));
        Some(pending)
    }

    pub(crate) fn admission(&self, account: AccountId, market: MarketId, good_until: u64) -> Option<Admission> {
        let slot = self.markets.slot(market)?;
        Some(Admission {
            epoch: slot.market.epoch(),
            cancel_epoch: self.markets.cancel_epoch(slot, account),
            good_until,
        })
    }

    pub(crate) fn admission_as_of(
        &self,
        came: Stamp,
        account: AccountId,
        market: MarketId,
        good_until: u64,
    ) -> Option<Admission> {
        let now = self.admission(account, market, good_until)?;
        let since = |interruption| self.markets.interruptions.came_after(interruption, came);
        let changed = since(Interruption::MarketChanged(market));
        let cancelled =
            since(Interruption::CancelledAll(account, market)) || since(Interruption::CancelledEverywhere(account));
        reached!("retry.interrupted", changed || cancelled);
        let epoch = now.epoch.saturating_sub(changed.into());
        Some(Admission { epoch, cancel_epoch: now.cancel_epoch.saturating_sub(cancelled.into()), good_until })
    }

    pub(crate) fn needed(&self, instruction: &Instruction) -> Needed {
        self.prefetch_needed(instruction);
        let key = Key::order(instruction);
        match self.lookup_instruction(instruction.market(), key, instruction.content()) {
            DedupLookup::Refused(refusal) => return Needed::Verdict(Err(refusal)),
            DedupLookup::Duplicate(verdict) => return Needed::Verdict(verdict.outcome(instruction)),
            DedupLookup::New => {}
        }
        let Some(slot) = self.markets.slot(instruction.market()) else { return Needed::Funds(Minor::ZERO) };
        if let Some(repeat) = self.markets.delayed_until(instruction).transpose() {
            return repeat.map_or_else(|refusal| Needed::Verdict(Err(refusal)), Needed::Delayed);
        }
        if let Some(pending) = slot.funding.pending(key) {
            if pending.instruction != *instruction {
                return Needed::Verdict(Err(Refusal::ReferenceReused));
            }
            return Needed::More { short: pending.short, attempt: pending.attempt };
        }
        if self.check_terms(&slot.market, instruction).and(slot.market.check_delay_rules(instruction)).is_err() {
            return Needed::Funds(Minor::ZERO);
        }
        if let Some(short) = slot.market.shortfall_before_plan(instruction, Minor::ZERO, self.rules) {
            return Needed::Funds(short);
        }
        let exposure = match instruction.action() {
            Action::Place(order) => slot.market.exposure_with(order),
            Action::Batch(batch) => slot.market.exposure_with_batch(batch).map_err(|refused| refused.refusal),
            Action::Replace(replacement) => slot.market.exposure_with_replacement(&replacement.into()),
            Action::CashOut(call) => self.exposure_with_cash_out(call),
        };
        let exposure = exposure.and_then(|exposure| self.check_rounding(&slot.market, instruction).map(|()| exposure));
        let margin = slot.market.margin(instruction.account());
        let needed = exposure.map(|exposure| slot.market.margin_for(instruction.account(), exposure));
        Needed::Funds(needed.map_or(Minor::ZERO, |needed| (needed - margin).or_zero()))
    }
}
