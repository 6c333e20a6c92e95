//! Read-only queries on a cell.

use serde::de::DeserializeOwned;
use stakehold_raft::{history::Place, machine::Stamp, reached};

use super::{Cell, MarketSlot, dedup::DedupLookup};
use crate::domain::{
    market::Market,
    markets::interruptions::Interruption,
    ordering::instruction::{Action, Admission, Instruction},
    reads::{
        bet_result::Selection,
        views::{MarketSummary, MarketView, OrdersPage},
    },
    retries::references::Key,
    trading::depth::BookView,
    types::{AccountId, EventId, MarketId, Minor, OrderId, OrderView, Refusal},
    wallet::{
        Wallet,
        statement::Page,
        views::{AccountSummary, AccountView, StatementLine},
    },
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

impl Cell {
    pub fn account_view(&self, account: AccountId) -> Option<AccountView> {
        self.wallets.get(account).map(|wallet| wallet.view(account))
    }

    /// Up to `limit` of this cell's accounts with an id above `after`, by ascending id.
    pub(crate) fn account_summaries(&self, after: Option<AccountId>, limit: usize) -> Vec<AccountSummary> {
        self.wallets.after(after).take(limit).map(|(account, wallet)| wallet.summary(account)).collect()
    }

    pub fn wallet(&self, account: AccountId) -> Option<&Wallet> {
        self.wallets.get(account)
    }

    /// Starts a statement page of up to `limit` lines numbered below `before`, newest first. The caller supplies the
    /// sheets that the page asks for, from [`Cell::filed`] or from a volume on disk.
    pub fn page(&self, account: AccountId, before: Option<u64>, limit: usize) -> Option<Page> {
        let wallet = self.wallets.get(account)?;
        Some(wallet.page(before, limit, self.filed.get(&account).cloned().unwrap_or_default()))
    }

    /// The archived entry at `place`, if it is still in memory.
    pub fn filed<T: DeserializeOwned>(&self, place: Place) -> Option<T> {
        self.history.get(place)
    }

    /// A statement page from the history in memory, which is complete until a snapshot is written.
    pub fn statement(&self, account: AccountId, before: Option<u64>, limit: usize) -> Option<Vec<StatementLine>> {
        let mut page = self.page(account, before, limit)?;
        self.history.give(&mut page);
        Some(page.lines())
    }

    pub fn accounts(&self) -> impl Iterator<Item = AccountId> + '_ {
        self.wallets.iter().map(|(account, _)| account)
    }

    /// The number of the account's orders in all books.
    pub(crate) fn resting_count(&self, account: AccountId) -> usize {
        self.markets.live_after(None).filter_map(|id| self.market(id)).map(|market| market.resting_count(account)).sum()
    }

    /// Accounts that one settlement step pays.
    pub fn accounts_per_step(&self) -> u32 {
        self.head.accounts_per_step
    }

    /// Number of wallets, markets and stored verdicts.
    pub fn sizes(&self) -> (u64, u64, u64) {
        (self.wallets.count(), self.markets.len() as u64, self.verdict_count())
    }

    pub fn market(&self, market: MarketId) -> Option<&Market> {
        self.markets.get(&market).map(|slot| &*slot.market)
    }

    /// The [number](MarketId::number) of the newest market, or 0.
    pub(crate) fn last_market_number(&self) -> u64 {
        self.markets.last_number()
    }

    pub fn market_ids(&self) -> impl ExactSizeIterator<Item = MarketId> + '_ {
        self.markets.iter().map(|slot| slot.market.id())
    }

    /// The markets that are not final.
    pub fn market_summaries(&self) -> Vec<MarketSummary> {
        self.markets.iter().filter(|slot| !slot.market.finalised()).map(|slot| slot.market.summary()).collect()
    }

    pub fn market_view(&self, market: MarketId) -> Option<MarketView> {
        self.market(market).map(Market::view)
    }

    pub fn book(&self, market: MarketId) -> Option<BookView> {
        self.market(market).map(Market::book)
    }

    /// Orders of the account in one market of this cell, or in all that are not final; see [`Cell::orders_on`].
    pub fn orders_of(&self, account: AccountId, market: Option<MarketId>) -> Vec<OrderView> {
        match market {
            Some(market) => self.orders_on(account, market, OrdersPage::ALL),
            None => self.markets.live_after(None).flat_map(|id| self.orders_on(account, id, OrdersPage::ALL)).collect(),
        }
    }

    /// An order and its owner, unless the market is final. Searches only the history in memory.
    pub fn order(&self, market: MarketId, order: OrderId) -> Option<(AccountId, OrderView)> {
        let market = self.market(market)?;
        if market.is_filed() && !market.finalised() {
            let selection = Selection::Ids { ids: vec![order], with_fills: false };
            let mut search = self.search_details(market.id(), selection).ok()?;
            self.history.give(&mut search);
            return search.page().items.pop().map(|detail| (detail.account, detail.order));
        }
        Some((market.owner(order)?, market.order(order)?))
    }

    /// The resting orders of its own account that an order cancelled instead of matching them.
    pub fn self_cancelled(&self, market: MarketId, order: OrderId) -> &[OrderId] {
        self.markets.get(&market).and_then(|slot| slot.self_cancelled.get(&order)).map_or(&[], Vec::as_slice)
    }

    /// The current epochs, for an order that is admitted now. `None` for an unknown market.
    pub fn admission(&self, account: AccountId, market: MarketId, good_until: u64) -> Option<Admission> {
        let slot = self.markets.get(&market)?;
        Some(Admission { epoch: slot.market.epoch(), cancel_epoch: self.cancel_epoch(slot, account), good_until })
    }

    /// Like [`Cell::admission`], for a retried order that first arrived at `came`, within the last minute. If an epoch
    /// has advanced since then, the result has a stale one, so the order will be refused. Cells track this from
    /// [`dates_interruptions`](crate::domain::rules::Rules::dates_interruptions) on.
    pub(crate) fn admission_as_of(
        &self,
        came: Stamp,
        account: AccountId,
        market: MarketId,
        good_until: u64,
    ) -> Option<Admission> {
        let now = self.admission(account, market, good_until)?;
        let since = |interruption| self.interruptions.came_after(interruption, came);
        let changed = since(Interruption::MarketChanged(market));
        let cancelled =
            since(Interruption::CancelledAll(account, market)) || since(Interruption::CancelledEverywhere(account));
        reached!("retry.interrupted", changed || cancelled);
        let epoch = now.epoch.saturating_sub(changed.into());
        Some(Admission { epoch, cancel_epoch: now.cancel_epoch.saturating_sub(cancelled.into()), good_until })
    }

    /// Number of cancel-alls that have applied to the account in this market, both per-market and cluster-wide.
    pub(super) fn cancel_epoch(&self, slot: &MarketSlot, account: AccountId) -> u64 {
        slot.funding.cancel_epoch(account) + self.cancels.get(&account).copied().unwrap_or_default()
    }

    /// What the instruction needs next. `REFERENCE_REUSED` is reported as a verdict, although it is never stored.
    pub fn needed(&self, instruction: &Instruction) -> Needed {
        self.prefetch_needed(instruction);
        let key = Key::order(instruction);
        match self.lookup_instruction(instruction.market(), key, instruction.content()) {
            DedupLookup::Refused(refusal) => return Needed::Verdict(Err(refusal)),
            DedupLookup::Duplicate(verdict) => return Needed::Verdict(verdict.outcome(instruction)),
            DedupLookup::New => {}
        }
        let Some(slot) = self.markets.get(&instruction.market()) else { return Needed::Funds(Minor::ZERO) };
        if let Some(repeat) = self.delayed_until(instruction).transpose() {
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

    /// Whether a running settlement has yet to pay the account.
    pub(crate) fn has_payout_for(&self, account: AccountId) -> bool {
        let mut live = self.markets.live_after(None).filter_map(|id| self.market(id));
        live.any(|market| market.settlement_of(account) < market.settlement())
    }

    /// Money held for the account's pending instructions in a market, in addition to its margin.
    pub fn held(&self, account: AccountId, market: MarketId) -> Minor {
        self.markets.get(&market).map_or(Minor::ZERO, |slot| slot.funding.held_by(account))
    }

    /// The account's exposure over the event's markets: they are all in this cell.
    pub(crate) fn event_exposure(&self, event: EventId, account: AccountId) -> Minor {
        let markets = self.head.events.get(&event).into_iter().flatten();
        markets.filter_map(|market| self.market(*market)).map(|market| market.exposure(account)).sum()
    }
}
