//! Reads of a cell. Those of one part alone are methods of that part.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use stakehold_raft::{history::Place, machine::Stamp};

use super::Cell;
use crate::domain::{
    archive::{filed_answers::AnswerSearch, order_locator::MarketSearch},
    base::Needed,
    command::{Approval, Command},
    containers::paging::Paged,
    corrections::{Aftermath, Correction, aftermath, preview_correction, voided_tickets},
    customers::{
        Customers,
        login::{Holder, LoginOutcome, LoginQuery, LoginView},
        protection::ProtectionView,
    },
    ledger::{Account, Checkpoint, Ledger, Totals, audit::AuditPart},
    lifecycle::{Lifecycle, PendingResult},
    listing::browse::{Browse, Browsed},
    market::{Market, Trial},
    markets::Markets,
    matches::{MatchView, WaitingMatch},
    ordering::{
        batch::BatchOutcome,
        cash_out::{ANY_VALUE, CashOut, CashedOut, Quote},
        instruction::{Admission, Instruction},
    },
    oversight::{AdminOutcome, AdminQuery, Review},
    payments::{Observation, PaymentId, PaymentKey, PaymentQuery, PaymentView, Payments, Step},
    reads::{
        corrections::Preview,
        views::{MarketSummary, MarketView, OrdersPage},
    },
    retries::references::Key,
    sportsbook::{OddsView, OfferView, PriceSheet, SpanLegs, Sportsbook, VoidedTicket, Withheld},
    staff::{AdminState, Claim},
    trading::depth::BookView,
    types::{AccountId, Actor, ApprovalId, EventId, MarketId, Minor, OrderId, OrderView, Reference, Refusal},
    wallet::{
        Wallet,
        debts::Debts,
        statement::Page,
        views::{AccountSummary, AccountView, StatementLine},
    },
};

impl Cell {
    pub fn markets(&self) -> &Markets {
        &self.state.base.markets
    }

    pub fn ledger(&self) -> &Ledger {
        &self.state.base.ledger
    }

    pub fn debts(&self) -> &Debts {
        &self.state.base.debts
    }

    pub fn customers(&self) -> &Customers {
        &self.state.subjects.customers
    }

    pub fn staff(&self) -> &AdminState {
        &self.state.subjects.admin
    }

    pub fn payments(&self) -> &Payments {
        &self.state.subjects.payments
    }

    pub fn sportsbook(&self) -> &Sportsbook {
        &self.state.subjects.book
    }

    pub fn lifecycle(&self) -> &Lifecycle {
        &self.state.subjects.lifecycle
    }

    fn review(&self) -> Review<'_> {
        Review { base: &self.state.base, approvals: &self.state.approvals, subjects: &self.state.subjects }
    }

    pub fn browse(&self, query: &Browse) -> Browsed {
        self.state.base.browse(query, |id| self.state.subjects.book.offer_in(id).is_some())
    }

    /// What must be [tested](Command::Tested) for the command, if it prices a match or approves such prices.
    pub fn price_sheet(&self, now: Stamp, command: &Command) -> Option<PriceSheet> {
        self.state.subjects.book.price_sheet(&self.state.base, now, self.state.approvals.book_command(command)?)
    }

    /// The ledger totals, as measured from the balances.
    pub fn totals(&self) -> Totals {
        self.state.subjects.totals(&self.state.base)
    }

    /// The count and hash of all postings so far.
    pub fn checkpoint(&self) -> Checkpoint {
        self.state.base.ledger.checkpoint()
    }

    /// Number of postings so far.
    pub fn postings(&self) -> u64 {
        self.state.base.ledger.postings()
    }

    pub fn query_admin(&self, query: &AdminQuery) -> AdminOutcome {
        self.review().query_admin(query)
    }

    /// Like [`Markets::orders_in`], but searches only the history in memory, which is complete until a snapshot is
    /// written.
    pub fn orders_on(&self, account: AccountId, market: MarketId, page: OrdersPage) -> Vec<OrderView> {
        self.state.base.orders_on(account, market, page)
    }

    /// This cell's part of an audit, once all markers have come.
    pub fn audit(&self, number: u64) -> Option<AuditPart> {
        self.state.base.audit(number)
    }

    /// The stored verdict of a batch. `None` if it has none, or its reference belongs to other content.
    pub fn batch_outcome(&self, instruction: &Instruction) -> Option<BatchOutcome> {
        self.state.base.batch_outcome(instruction)
    }

    /// The stored answer. `None` unless this is an accepted cash-out in a market that is not sealed or final.
    pub fn cashed_out(&self, instruction: &Instruction) -> Option<CashedOut> {
        self.state.base.cashed_out(instruction)
    }

    /// `None` unless the market is sealed.
    pub fn search_answers(&self, market: MarketId, keys: &[Key]) -> Option<AnswerSearch> {
        self.state.base.search_answers(market, keys)
    }

    /// Every ledger balance that is not zero, except those of the transit accounts.
    pub fn balances(&self) -> BTreeMap<Account, i128> {
        self.state.subjects.balances(&self.state.base)
    }

    /// # Errors
    /// If the holder is unknown.
    pub fn login(&self, holder: Holder) -> Result<LoginView, Refusal> {
        self.state.subjects.admin.login(&self.state.base, &self.state.subjects.customers, holder)
    }

    /// # Errors
    /// If the holder is unknown.
    pub fn query_login(&self, query: LoginQuery) -> Result<LoginOutcome, Refusal> {
        self.state.subjects.admin.query_login(&self.state.base, &self.state.subjects.customers, query)
    }

    /// # Errors
    /// If the event is unknown or has too many markets.
    pub fn match_view(&self, now: Stamp, event: EventId) -> Result<MatchView, Refusal> {
        self.state.subjects.lifecycle.match_view(&self.state.base, &*self.state.approvals, now, event)
    }

    /// The number of matches that wait to be voided or kept.
    pub fn moved_matches(&self) -> u64 {
        self.state.subjects.lifecycle.moved_matches(&self.state.base)
    }

    pub fn waiting_matches(&self, now: Stamp) -> Vec<WaitingMatch> {
        self.state.subjects.lifecycle.waiting_matches(&self.state.base, &self.state.subjects.book, now)
    }

    /// Searches for an order's market. Older formats have no index, and ask each market that is not final.
    pub fn search_market(&self, order: OrderId) -> MarketSearch {
        self.state.base.search_market(order)
    }

    /// Newest first.
    pub fn find_payments(&self, query: &PaymentQuery) -> Paged<PaymentView, PaymentKey> {
        self.state.subjects.payments.find_payments(&self.state.base, query)
    }

    /// Whether committing the observation would change nothing.
    pub fn has_observed(&self, id: PaymentId, seen: &Observation) -> bool {
        self.state.subjects.payments.has_observed(&self.state.base, id, seen)
    }

    /// What the leader must do for the unfinished payments, oldest first.
    pub fn payment_steps(&self, now: Stamp) -> impl Iterator<Item = (Step, PaymentView)> {
        self.state.subjects.payments.payment_steps(&self.state.base, &self.state.subjects.customers, now)
    }

    /// The accounts for `PersonAction::Erase`.
    pub(crate) fn erasable(&self, closed_before: Stamp) -> impl Iterator<Item = AccountId> {
        self.state.subjects.customers.erasable(&self.state.base, closed_before)
    }

    /// An account's amounts add up over the markets.
    ///
    /// # Errors
    /// The refusal that the correction would get.
    pub fn preview_correction(&self, correction: &Correction) -> Result<Preview, Refusal> {
        preview_correction(&self.state.base, &self.state.subjects.book, correction)
    }

    /// It is empty for a correction that would be refused.
    pub fn aftermath(&self, correction: &Correction, debtors: &BTreeSet<AccountId>) -> Aftermath {
        aftermath(&self.state.base, &self.state.subjects.book, correction, debtors)
    }

    /// The first of this cell's tickets that have such legs, and the number of the others.
    pub fn voided_tickets(&self, legs: &SpanLegs) -> (Vec<VoidedTicket>, u64) {
        voided_tickets(&self.state.subjects.book, legs)
    }

    /// `None` for an unknown account that is not barred.
    pub fn protection(&self, now: Stamp, account: AccountId) -> Option<ProtectionView> {
        self.state.subjects.customers.protection(&self.state.base, now, account)
    }

    /// The number of this cell's accounts with a running time-out or exclusion.
    pub fn barred_accounts(&self, now: Stamp) -> u64 {
        self.state.subjects.customers.barred_accounts(&self.state.base, now)
    }

    /// Whether this cell has paid that withdrawal, so that a later command for it was a retry.
    pub fn has_withdrawn(&self, account: AccountId, amount: Minor, reference: &Reference) -> bool {
        self.state.base.has_withdrawn(account, amount, reference)
    }

    /// As [`has_withdrawn`](Self::has_withdrawn), for a deposit.
    pub fn has_deposited(&self, account: AccountId, amount: Minor, reference: &Reference) -> bool {
        self.state.base.has_deposited(account, amount, reference)
    }

    /// Whether the operator has used this reference for a market of this cell.
    pub fn has_operator_call(&self, reference: &Reference) -> bool {
        self.state.base.has_operator_call(reference)
    }

    pub fn pending_result(&self, id: MarketId) -> Option<PendingResult> {
        self.state.subjects.lifecycle.pending_result(
            &self.state.base,
            &*self.state.approvals,
            &self.state.subjects.book,
            id,
        )
    }

    /// A market's fixed odds, or `None` for an unknown market. One without an offer has no prices.
    pub fn odds(&self, now: Stamp, id: MarketId) -> Option<OddsView> {
        self.state.subjects.book.odds(&self.state.base, now, id)
    }

    /// The odds of the unsettled markets that have an offer, by ascending id.
    pub fn offered_odds(&self, now: Stamp, after: Option<MarketId>, limit: u32) -> Paged<OddsView, MarketId> {
        self.state.subjects.book.offered_odds(&self.state.base, now, after, limit)
    }

    /// Why the market's offer takes fewer bets than it names, if it does.
    pub fn withheld(&self, now: Stamp, id: MarketId) -> Option<Withheld> {
        self.state.subjects.book.withheld(&self.state.base, now, id)
    }

    /// The number of open markets of which that is so.
    pub(crate) fn withheld_offers(&self, now: Stamp) -> u64 {
        self.state.subjects.book.withheld_offers(&self.state.base, now)
    }

    /// `None` for an unknown market.
    pub fn offer(&self, market: MarketId) -> Option<OfferView> {
        self.state.subjects.book.offer(&self.state.base, market)
    }

    /// Whether [`Command::Step`] would do anything.
    pub fn has_steps(&self) -> bool {
        self.state.base.has_steps()
    }

    /// What the home cell must count before this command runs, if anything.
    pub fn claim_of(&self, now: Stamp, actor: Actor, command: &Command) -> Option<Claim> {
        self.review().claim_of(now, actor, command)
    }

    /// `None` before [`unpaid_withdrawals`](crate::domain::rules::Rules::unpaid_withdrawals).
    pub fn has_unpaid_withdrawals(&self) -> Option<bool> {
        self.state.subjects.payments.has_unpaid_withdrawals(&self.state.base)
    }

    /// The stored verdict of an instant withdrawal, if it has one.
    pub(crate) fn verdict_of_withdrawal(
        &self,
        account: AccountId,
        amount: Minor,
        reference: &Reference,
    ) -> Option<Result<(), Refusal>> {
        self.state.base.verdict_of_withdrawal(account, amount, reference)
    }

    pub fn market(&self, market: MarketId) -> Option<&Market> {
        self.state.base.markets.get(market)
    }

    /// The markets that are not final.
    pub fn market_summaries(&self) -> Vec<MarketSummary> {
        self.state.base.markets.market_summaries()
    }

    /// Orders of the account in one market of this cell, or in all that are not final; see [`Cell::orders_on`].
    pub fn orders_of(&self, account: AccountId, market: Option<MarketId>) -> Vec<OrderView> {
        self.state.base.orders_of(account, market)
    }

    /// An order and its owner, unless the market is final. Searches only the history in memory.
    pub fn order(&self, market: MarketId, order: OrderId) -> Option<(AccountId, OrderView)> {
        self.state.base.order(market, order)
    }

    /// The current epochs, for an order that is admitted now. `None` for an unknown market.
    pub fn admission(&self, account: AccountId, market: MarketId, good_until: u64) -> Option<Admission> {
        self.state.base.admission(account, market, good_until)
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
        self.state.base.admission_as_of(came, account, market, good_until)
    }

    /// What the instruction needs next. `REFERENCE_REUSED` is reported as a verdict, although it is never stored.
    pub fn needed(&self, instruction: &Instruction) -> Needed {
        self.state.base.needed(instruction)
    }

    pub fn account_view(&self, account: AccountId) -> Option<AccountView> {
        self.state.base.wallets.get(account).map(|wallet| wallet.view(account))
    }

    /// Up to `limit` of this cell's accounts with an id above `after`, by ascending id.
    pub(crate) fn account_summaries(&self, after: Option<AccountId>, limit: usize) -> Vec<AccountSummary> {
        self.state.base.wallets.after(after).take(limit).map(|(account, wallet)| wallet.summary(account)).collect()
    }

    pub fn wallet(&self, account: AccountId) -> Option<&Wallet> {
        self.state.base.wallets.get(account)
    }

    /// Starts a statement page of up to `limit` lines numbered below `before`, newest first. The caller supplies the
    /// sheets that the page asks for, from [`Cell::filed`] or from a volume on disk.
    pub fn page(&self, account: AccountId, before: Option<u64>, limit: usize) -> Option<Page> {
        let wallet = self.state.base.wallets.get(account)?;
        Some(wallet.page(before, limit, self.state.base.wallets.filed.get(&account).cloned().unwrap_or_default()))
    }

    /// The archived entry at `place`, if it is still in memory.
    pub fn filed<T: DeserializeOwned>(&self, place: Place) -> Option<T> {
        self.state.base.history.get(place)
    }

    /// A statement page from the history in memory, which is complete until a snapshot is written.
    pub fn statement(&self, account: AccountId, before: Option<u64>, limit: usize) -> Option<Vec<StatementLine>> {
        let mut page = self.page(account, before, limit)?;
        self.state.base.history.give(&mut page);
        Some(page.lines())
    }

    pub fn accounts(&self) -> impl Iterator<Item = AccountId> + '_ {
        self.state.base.wallets.iter().map(|(account, _)| account)
    }

    /// Accounts that one settlement step pays.
    pub fn accounts_per_step(&self) -> u32 {
        self.state.base.accounts_per_step
    }

    /// Number of wallets, markets and stored verdicts.
    pub fn sizes(&self) -> (u64, u64, u64) {
        (self.state.base.wallets.count(), self.state.base.markets.len() as u64, self.state.base.verdict_count())
    }

    pub fn market_ids(&self) -> impl ExactSizeIterator<Item = MarketId> + '_ {
        self.state.base.markets.iter().map(|slot| slot.market.id())
    }

    pub fn market_view(&self, market: MarketId) -> Option<MarketView> {
        self.state.base.markets.get(market).map(Market::view)
    }

    pub fn book(&self, market: MarketId) -> Option<BookView> {
        self.state.base.markets.get(market).map(Market::book)
    }

    pub fn approval(&self, id: ApprovalId) -> Option<&Approval> {
        self.state.approvals.get(id)
    }

    pub fn pending_approvals(&self) -> u64 {
        self.state.approvals.pending().len() as u64
    }

    /// What a cash-out of this share would do now.
    ///
    /// # Errors
    /// The refusal that it would get, other than the wallet's.
    pub fn cash_out_quote(
        &self,
        now: Stamp,
        account: AccountId,
        market: MarketId,
        share_bp: u32,
    ) -> Result<Quote, Refusal> {
        self.state.base.markets.get(market).ok_or(Refusal::UnknownMarket)?;
        self.state.subjects.customers.standing(account).require_active()?;
        self.state.subjects.customers.require_may_bet(now, account)?;
        let reference = Reference::new("quote").expect("visible ASCII");
        let call = CashOut { account, market, reference, share_bp, min_value: Some(ANY_VALUE), market_version: None };
        self.state.base.check_cash_out_terms(&call)?;
        self.state.base.try_cash_out(now, &call).map(Trial::quote)
    }

    /// The number of corrections so far, and of the debts that hold gains.
    pub fn correction_counts(&self) -> (u64, u64) {
        (self.state.subjects.corrections.made.len() as u64, self.state.base.debts.open.len() as u64)
    }

    /// Whether the cell has a journal from its first record on.
    pub fn has_whole_journal(&self) -> bool {
        self.state.base.rules.journal && self.state.recorder.journal.start().sequence == 0
    }
}
