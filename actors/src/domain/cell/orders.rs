//! Deciding order instructions in the market's cell. Each instruction ends with one verdict stored under its reference,
//! and any unused funding returns to the wallet.

use std::sync::Arc;

use stakehold_raft::{CellId, machine::Stamp, reached};

use super::{
    context::{Context, Pool},
    money::TRADING,
};
use crate::domain::{
    base::DedupLookup,
    command::{Effect, Verdict},
    customers::Customers,
    deadlines::Deadline,
    ledger::Account,
    market::{PlaceError, ReplaceRequest},
    markets::funding::{MAX_PENDING_MS, Pending, max_attempts},
    ordering::{
        cash_out::{CashOut, CashOutRecord},
        fundings::Fundings,
        instruction::{Action, Admission, Fund, Funded, Instruction},
    },
    records::Record,
    retries::{
        references::{Key, Stored},
        refusals::Refused,
    },
    types::{AccountId, MarketId, MarketStatus, Minor, OrderView, Persistence, Refusal},
    wallet::transfers::{CreditKind, CreditLine},
};

type Outcome = Result<OrderView, Refusal>;

/// An instruction that has passed its checks and has its money.
enum Taken {
    Executed(OrderView),
    /// It waits in a firm delay until this time.
    Delayed(Stamp),
}

impl Context<'_> {
    /// Executes an instruction with the margin that is already in the market.
    pub(super) fn execute(
        &mut self,
        customers: &Customers,
        instruction: &Instruction,
        admission: Admission,
    ) -> Result<Verdict, Refusal> {
        let (key, content) = (Key::order(instruction), instruction.content());
        if self.market_cell(instruction.market()) != Some(self.id) {
            return Err(Refusal::UnknownMarket);
        }
        let outcome = match self.claim(instruction.market(), key, content) {
            DedupLookup::Refused(refusal) => return Err(refusal),
            DedupLookup::Duplicate(verdict) => {
                let outcome = verdict.outcome(instruction);
                self.emit_decided(instruction, content, outcome.clone());
                outcome
            }
            DedupLookup::New => {
                if let Some(due) = self.markets.delayed_until(instruction)? {
                    return Ok(Verdict::Delayed(due));
                }
                if let Some(pending) = self.markets.pending(instruction.market(), key) {
                    if pending.instruction != *instruction {
                        return Err(Refusal::ReferenceReused);
                    }
                    return Ok(Verdict::Pending { short: pending.short, attempt: pending.attempt });
                }
                let outcome = match self.attempt(customers, instruction, admission, Minor::ZERO) {
                    Err(PlaceError::Short(short)) => return Ok(Verdict::NeedsFunds(short)),
                    Err(PlaceError::Refused(refusal)) => Err(refusal),
                    Ok(Taken::Delayed(due)) => return Ok(Verdict::Delayed(due)),
                    Ok(Taken::Executed(view)) => Ok(view),
                };
                self.decide(key, content, instruction, admission, outcome.clone());
                outcome
            }
        };
        outcome.map(Verdict::Accepted)
    }

    /// Applies `Message::Funded`.
    pub(super) fn funded(&mut self, customers: &Customers, from: CellId, funded: Funded) {
        let held = Account::Held(funded.instruction.market(), funded.instruction.account());
        reached!("fund.arrived");
        self.base.ledger.post(self.transit_from(from), held, funded.amount);
        self.apply_funding(customers, funded, None);
    }

    /// Decides instructions that were paid as one, with money from `source`.
    pub(super) fn funded_all(&mut self, customers: &Customers, source: Account, funds: Fundings, discount_bp: u32) {
        let (account, market) = (funds[0].instruction.account(), funds[0].instruction.market());
        self.ledger.post(source, Account::Held(market, account), funds.total());
        self.pool = Some(Pool { account, market, spare: Minor::ZERO });
        self.out.effects.reserve(4 * funds.len());
        for Fund { instruction, admission, attempt, amount } in funds {
            let funded = Funded { instruction, admission, attempt, amount, refusal: None, discount_bp };
            self.apply_funding(customers, funded, None);
            self.report_paid_debts();
        }
        if let Some(Pool { spare: amount, .. }) = self.pool.take().filter(|pool| pool.spare.is_positive()) {
            let line = CreditLine { account, amount, kind: CreditKind::Release, left_market: amount };
            self.pay(Account::Held(market, account), market, line);
        }
    }

    /// Decides a funded instruction, or holds it for more funds. Its money is already posted to [`Account::Held`]. If
    /// the wallet could not pay, it carries the wallet's refusal and possibly the account's `means`.
    pub(super) fn apply_funding(&mut self, customers: &Customers, funded: Funded, means: Option<Minor>) {
        let Funded { instruction, admission, attempt, amount, refusal, discount_bp } = funded;
        let (account, market) = (instruction.account(), instruction.market());
        let (key, content) = (Key::order(&instruction), instruction.content());
        assert!(!amount.is_negative(), "I1: a funding of account {account} brings {amount}");
        if amount.is_positive() {
            self.on_funding(market, |funding| funding.enter(account));
        }
        match self.claim(market, key, content) {
            DedupLookup::Refused(refusal) => {
                self.refund(market, account, amount);
                return self.emit_decided(&instruction, content, Err(refusal));
            }
            DedupLookup::Duplicate(verdict) => {
                reached!("fund.already_decided", amount.is_positive());
                self.refund(market, account, amount);
                return self.emit_decided(&instruction, content, verdict.outcome(&instruction));
            }
            DedupLookup::New => {}
        }
        if let Some(repeat) = self.markets.delayed_until(&instruction).transpose() {
            self.refund(market, account, amount);
            return match repeat {
                Ok(due) => self.emit_delayed(&instruction, due),
                Err(refusal) => self.emit_decided(&instruction, content, Err(refusal)),
            };
        }
        let mut available = amount;
        if let Some(pending) = self.markets.pending(market, key) {
            if pending.instruction != instruction {
                self.refund(market, account, amount);
                return self.emit_decided(&instruction, content, Err(Refusal::ReferenceReused));
            }
            if attempt <= pending.attempt {
                // A duplicate funding, from a sender that had not seen the first.
                reached!("fund.same_again");
                let (short, attempt) = (pending.short, pending.attempt);
                self.refund(market, account, amount);
                return self.emit_pending(&instruction, content, short, attempt);
            }
            reached!("fund.second");
            available += self.take_pending(market, key).map_or(Minor::ZERO, |pending| pending.held);
        }
        let mut refusal = refusal.filter(|refusal| !self.may_ask_for_less(attempt, *refusal));
        let mut tried = self.attempt(customers, &instruction, admission, available);
        if let Err(PlaceError::Short(short)) = tried
            && self.pool.as_ref().is_some_and(|pool| pool.spare >= short)
            && let Ok(taken) = self.attempt(customers, &instruction, admission, available + short)
            && let Some(pool) = &mut self.pool
        {
            reached!("fund.from_earlier_orders");
            pool.spare -= short;
            tried = Ok(taken);
        }
        if let (Err(PlaceError::Short(short)), Some(means)) = (&mut tried, means)
            && self.markets.means_suffice(&instruction, attempt, available + *short, means)
        {
            reached!("fund.within_its_means", refusal.is_some());
            refusal = None;
            // Return what is held and start over. Two orders that each held a part would deadlock.
            self.refund(market, account, available);
            *short += std::mem::take(&mut available);
        }
        let outcome = match (tried, refusal) {
            (Ok(Taken::Delayed(_)), _) => return self.markets.grant_discount(market, account, discount_bp),
            (Ok(Taken::Executed(view)), _) => Ok(view),
            (Err(PlaceError::Refused(refusal)), _) | (Err(PlaceError::Short(_)), Some(refusal)) => Err(refusal),
            (Err(PlaceError::Short(_)), None) if attempt >= max_attempts(self.rules) => Err(Refusal::InsufficientFunds),
            (Err(PlaceError::Short(short)), None) => {
                let expires = admission.good_until.min(self.now.saturating_add(MAX_PENDING_MS)).saturating_add(1);
                reached!("fund.pending");
                self.emit_pending(&instruction, content, short, attempt);
                let pending = Pending { instruction, admission, attempt, held: available, short, expires };
                self.on_funding(market, |funding| funding.hold(key, pending));
                return self.deadlines.set(expires, Deadline::Pending(market, key));
            }
        };
        match outcome {
            Err(_) => self.refund(market, account, available),
            Ok(_) => self.markets.grant_discount(market, account, discount_bp),
        }
        self.decide(key, content, &instruction, admission, outcome);
    }

    /// Tries the instruction with the account's margin plus `money` from [`Account::Held`]. On error nothing changes
    /// and the money stays held.
    fn attempt(
        &mut self,
        customers: &Customers,
        instruction: &Instruction,
        admission: Admission,
        money: Minor,
    ) -> Result<Taken, PlaceError> {
        let (account, id) = (instruction.account(), instruction.market());
        let slot = self.markets.slot(id).ok_or(Refusal::UnknownMarket)?;
        if self.now > admission.good_until {
            reached!("order.expired");
            return Err(Refusal::Expired.into());
        }
        customers.standing(account).require_active()?;
        customers.require_may_bet(self.now, account)?;
        if admission.cancel_epoch < self.markets.cancel_epoch(slot, account) {
            reached!("order.cancelled_on_its_way");
            return Err(Refusal::Cancelled.into());
        }
        if slot.market.status() == MarketStatus::Closed {
            return Err(Refusal::MarketClosed.into());
        }
        if admission.epoch != slot.market.epoch() {
            reached!("order.market_changed_meanwhile");
            return Err(Refusal::MarketChanged.into());
        }
        self.check_terms(&slot.market, instruction)?;
        slot.market.check_delay_rules(instruction)?;
        if let Some(short) = slot.market.shortfall_before_plan(instruction, money, self.rules) {
            return Err(PlaceError::Short(short));
        }
        self.check_rounding(&slot.market, instruction)?;
        if slot.market.has_firm_delay() {
            return self.begin_delay(instruction, admission, money).map(Taken::Delayed);
        }
        self.carry_out(instruction, money, None).map(Taken::Executed)
    }

    /// Executes an instruction that was admitted. `moved` is the size of a replacement that has served a firm delay.
    pub(super) fn carry_out(
        &mut self,
        instruction: &Instruction,
        money: Minor,
        moved: Option<Minor>,
    ) -> Result<OrderView, PlaceError> {
        let (account, id) = (instruction.account(), instruction.market());
        if let Action::CashOut(call) = instruction.action() {
            return self.cash_out(call, instruction.content(), money);
        }
        let stamp = self.now;
        let (order, others) = (self.next_order(), self.markets.event_exposure_others(id, account));
        let stays_post_only = self.rules.stays_post_only;
        let rules = self.rules;
        let (view, self_cancelled) = self
            .on_market(id, TRADING, |market, changes| {
                let view = match instruction.action() {
                    Action::Place(request) => {
                        let placed = market.place(stamp, order, request, money, others, changes)?;
                        if request.post_only && stays_post_only {
                            market.stay_post_only(order);
                        }
                        if let Some(refs) = instruction.refs() {
                            market.label_newest(refs);
                        }
                        placed
                    }
                    Action::Batch(batch) => return market.place_batch(order, batch, money, others, rules, changes),
                    Action::CashOut(_) => unreachable!("a cash-out has returned above"),
                    Action::Replace(replacement) => {
                        let request = ReplaceRequest { index: instruction.reference().1, ..replacement.into() };
                        match moved {
                            Some(size) => market.replace_delayed(order, &request, size, changes)?,
                            None => market.replace(stamp, order, &request, money, others, changes)?,
                        }
                    }
                };
                let cancelled = Some((order, changes.self_cancelled.clone())).filter(|(_, own)| !own.is_empty());
                Ok((view, Vec::from_iter(cancelled)))
            })
            .ok_or(Refusal::UnknownMarket)??;
        if !self_cancelled.is_empty()
            && self.rules.self_cancels
            && let Some(slot) = self.markets.slot_mut(id)
        {
            Arc::make_mut(&mut slot.self_cancelled).extend(self_cancelled);
        }
        for _ in 0..instruction.order_count() {
            if self.rules.catalogue {
                self.base.index_order(self.next_order(), id);
            }
            self.markets.last_order += 1;
        }
        self.ledger.post(Account::Held(id, account), Account::Margin(id, account), money);
        Ok(view)
    }

    /// Stores an instruction's verdict and emits it. An accepted cash-out has already stored its own.
    pub(super) fn decide(
        &mut self,
        key: Key,
        content: u64,
        instruction: &Instruction,
        admission: Admission,
        outcome: Outcome,
    ) {
        let market = instruction.market();
        if let Err(refusal) = outcome {
            let refused =
                Refused { key, call: Key::call(instruction), content, refusal, keep_until: admission.good_until };
            self.base.remember_refusal(self.now, Some(market), refused);
            self.remember_culprit(instruction, key, refusal);
        } else if let (Instruction::Batch(batch), Ok(first)) = (instruction, &outcome) {
            self.remember_batch(batch, content, first);
        } else if !matches!(instruction, Instruction::CashOut(_)) {
            self.remember(market, key, content, &Stored::order(instruction, &outcome));
            if instruction.reference().1 > 0
                && let Some(verdicts) = self.bounded_verdicts(Some(market))
            {
                verdicts.pin_call(Key::call(instruction));
            }
        }
        self.emit_decided(instruction, content, outcome);
    }

    fn emit_decided(&mut self, instruction: &Instruction, content: u64, outcome: Outcome) {
        self.emit(Effect::OrderDecided { key: instruction.key(), content, outcome });
    }

    fn emit_pending(&mut self, instruction: &Instruction, content: u64, short: Minor, attempt: u8) {
        self.emit(Effect::OrderPending { key: instruction.key(), content, short, attempt });
    }

    /// Refuses a pending instruction and refunds its held money. Returns the removed entry.
    pub(super) fn refuse_pending(&mut self, market: MarketId, key: Key, refusal: Refusal) -> Option<Pending> {
        let pending = self.take_pending(market, key)?;
        self.refund(market, pending.instruction.account(), pending.held);
        let content = pending.instruction.content();
        self.decide(key, content, &pending.instruction, pending.admission, Err(refusal));
        Some(pending)
    }

    /// Refuses the pending instructions from an earlier epoch, which can no longer be accepted.
    pub(super) fn refuse_stale_pending(&mut self, id: MarketId) {
        let Some(slot) = self.markets.slot(id) else { return };
        let epoch = slot.market.epoch();
        let refusal = match slot.market.status() {
            MarketStatus::Closed => Refusal::MarketClosed,
            _ => Refusal::MarketChanged,
        };
        for key in slot.funding.select(|pending| pending.admission.epoch != epoch) {
            reached!("pending.outdated");
            self.refuse_pending(id, key, refusal);
        }
    }

    /// Returns held money to the wallet. If the market is final or unknown, also tells the wallet to forget the market.
    fn refund(&mut self, market: MarketId, account: AccountId, amount: Minor) {
        if !amount.is_positive() {
            return;
        }
        reached!("fund.returned");
        let line = CreditLine { account, amount, kind: CreditKind::Return, left_market: amount };
        self.pay(Account::Held(market, account), market, line);
        if self.markets.slot(market).is_none_or(|slot| slot.market.finalised()) {
            self.on_funding(market, |funding| funding.forget(account));
            self.notify_left(market, [account]);
        }
    }

    pub(super) fn set_persistence(
        &mut self,
        account: AccountId,
        market: MarketId,
        order: crate::domain::types::OrderId,
        persistence: Persistence,
    ) -> Result<Verdict, Refusal> {
        self.on_market(market, TRADING, |market, changes| market.set_persistence(account, order, persistence, changes))
            .ok_or(Refusal::UnknownMarket)?
            .map(Verdict::Order)
    }

    /// Executes an admitted cash-out with `money` from [`Account::Held`], and stores its verdicts. Returns the first
    /// hedge. On error nothing changes and the money stays held.
    fn cash_out(&mut self, call: &CashOut, content: u64, money: Minor) -> Result<OrderView, PlaceError> {
        let CashOut { account, market: id, ref reference, share_bp, .. } = *call;
        let trial = self.try_with_keys(self.now, call)?;
        if trial.funds_needed > money {
            return Err(PlaceError::Short(trial.funds_needed - money));
        }
        let result = self
            .on_market(id, TRADING, |market, changes| market.commit_cash_out(trial, money, changes))
            .ok_or(Refusal::UnknownMarket)?;
        self.ledger.post(Account::Held(id, account), Account::Margin(id, account), money);
        for order in &result.orders {
            self.index_order(order.order, id);
            self.markets.last_order += 1;
            let verdict = if order.index == 0 {
                Stored::CashedOut(result.clone().into())
            } else {
                Stored::Accepted(order.clone())
            };
            self.remember(id, Key::of_order(account, id, reference, order.index), content, &verdict);
        }
        let (value, orders) = (result.value, result.orders.iter().map(|order| order.order).collect());
        let record = CashOutRecord { account, market: id, reference: reference.clone(), share_bp, value, orders };
        self.record(&Record::CashOut(Box::new(record)));
        Ok(result.orders[0].clone())
    }
}
