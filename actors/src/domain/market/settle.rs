//! Settling a market, correcting the result and making it final.
//!
//! Settlement works per account, in bounded steps. Nets are posted through the market's clearing account. Each net is
//! rounded down, and the remainder goes to the house at the end, which returns clearing to zero. A correction reverses
//! the previous postings, including commission and rounding, and then adds its own.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{
    Changes, Market, MarketAccount, Posting,
    accounts::Accounts,
    chunks::Chunks,
    lookups::Lookups,
    matching::WithdrawReason,
    orders::{Account, Settled},
};
use crate::domain::{
    ordering::order_details::LapseReason,
    reads::cleared::ClearedAmounts,
    trading::{
        book::{Book, OrderNo},
        lines::{self, LineResult},
        position::Positions,
        settlement::{Shares, commission, share_of_places},
    },
    types::{AccountId, MarketResult, MarketStatus, Minor, Refusal, RunnerId, WinFraction},
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Settlement {
    /// 0 until the market is settled, then incremented by each resettlement.
    pub version: u32,
    pub result: Option<MarketResult>,
    /// `Some` while a settlement is in progress.
    progress: Option<Progress>,
    clearing: Minor,
    /// The house's rounding income from the latest settlement.
    rounding: Minor,
    pub finalised: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Progress {
    /// `None` when the market is void or has lines.
    shares: Option<Shares>,
    /// Index of the next account to settle.
    next: u32,
    /// Whether matched bets become void, or count again.
    voidness_changes: bool,
}

impl Settlement {
    pub fn is_void(&self) -> bool {
        self.result == Some(MarketResult::Void)
    }

    /// Whether the first settlement has paid out the margin of the account at this index.
    fn reached(&self, number: u32) -> bool {
        self.version > 1 || (self.version == 1 && self.progress.as_ref().is_none_or(|progress| number < progress.next))
    }
}

impl Market {
    /// Closes the market with `result` and lapses all unmatched orders. Call [`Market::settlement_step`] until it
    /// returns `true` to pay out.
    ///
    /// # Errors
    /// If the market is already closed, is inactive and the result is not void, or the result does not fit the runners.
    pub fn begin_settlement(&mut self, result: MarketResult, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        let (result, shares) = self.check_first_result(result)?;
        self.status = MarketStatus::Closed;
        self.epoch += 1;
        self.drop_claims();
        self.withdraw_all(out, |_| Some(WithdrawReason::Lapsed(LapseReason::MarketClosed)));
        self.abandon_starting_prices(out);
        self.settle_by(result, shares);
        self.report(out, true);
        Ok(())
    }

    fn check_first_result(&self, result: MarketResult) -> Result<(MarketResult, Option<Shares>), Refusal> {
        let opened = matches!(self.status, MarketStatus::Open | MarketStatus::Suspended);
        let void_unopened = self.status == MarketStatus::Inactive && result == MarketResult::Void;
        if !opened && !void_unopened {
            return Err(Refusal::WrongState);
        }
        if result != MarketResult::Void && self.awaits_starting_prices() {
            return Err(Refusal::NotReconciled);
        }
        self.check_result(result)
    }

    /// The result in one spelling, if [`begin_settlement`](Self::begin_settlement) would take it.
    pub(crate) fn first_result(&self, result: MarketResult) -> Result<MarketResult, Refusal> {
        let (mut result, _) = self.check_first_result(result)?;
        if let MarketResult::Fractions(fractions) = &mut result {
            fractions.sort_by_key(|(runner, _)| self.runner_number(*runner));
        }
        Ok(result)
    }

    /// The result with a finishing order turned into fractions.
    pub(crate) fn in_fractions(&self, result: &MarketResult) -> MarketResult {
        match result {
            MarketResult::FinishingOrder(order) => MarketResult::Fractions(self.fractions_of(order)),
            result => result.clone(),
        }
    }

    /// Lets the unmatched orders lapse while a result rests. Those of a market that awaits its starting prices lapse with
    /// the payout, because they may be bound.
    pub(crate) fn lapse_for_result(&mut self, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        if !self.awaits_starting_prices() {
            self.withdraw_all(out, |_| Some(WithdrawReason::Lapsed(LapseReason::MarketClosed)));
        }
        self.finish(out, false);
        Ok(())
    }

    /// The profit of any positions by the present result, if there is one.
    pub(super) fn payoff(&self) -> Option<impl Fn(&Positions) -> Minor + use<>> {
        let (result, line_results) = (self.result()?, self.line_results());
        let shares = self.shares(result).ok().flatten();
        Some(move |positions: &Positions| match &line_results {
            Some(results) => lines::net(results, positions),
            None => shares.as_ref().map_or(Minor::ZERO, |shares| shares.net(positions)),
        })
    }

    /// Before the first settlement pays the next `max_accounts`, releases the part of each winner's margin that no
    /// decided bet has put at risk. The payout then shows what was staked.
    pub(crate) fn release_unstaked(&mut self, max_accounts: usize, out: &mut Changes) {
        self.begin(out);
        let (Some(net), line_results) = (self.payoff(), self.line_results()) else { return };
        for number in (self.accounts_paid()..self.accounts.len()).take(max_accounts) {
            let Account { id, margin, ref positions, .. } = self.accounts[number];
            if !net(positions).is_positive() || self.holds.contains_key(&id) {
                continue;
            }
            let staked = match &line_results {
                Some(results) => lines::staked(results, positions),
                None => (-self.least_profit(positions)).or_zero(),
            };
            if margin > staked {
                self.accounts.at_mut(number).margin = staked;
                self.margins -= i128::from((margin - staked).0);
                out.releases.push((id, margin - staked));
            }
        }
    }

    /// Corrects a settled market's result, including to or from void. Continue as after [`Market::begin_settlement`];
    /// the differences appear as releases and collects.
    ///
    /// # Errors
    /// If the market is unsettled, still settling or final, or the result does not fit the runners.
    pub fn resettle(&mut self, result: MarketResult, out: &mut Changes) -> Result<(), Refusal> {
        self.begin(out);
        if self.settlement.version == 0 || self.settling() || self.settlement.finalised {
            return Err(Refusal::WrongState);
        }
        let (result, shares) = self.check_result(result)?;
        assert_eq!(self.settlement.clearing, Minor::ZERO, "I5: the last settlement has cleared");
        self.settle_by(result, shares);
        let rounding = std::mem::take(&mut self.settlement.rounding);
        out.rounding -= rounding;
        self.settlement.clearing += rounding;
        post(out, MarketAccount::Rounding, MarketAccount::Clearing, rounding);
        self.report(out, true);
        Ok(())
    }

    /// Settles the next `max_accounts` accounts. Returns whether none is left to settle.
    pub fn settlement_step(&mut self, max_accounts: usize, out: &mut Changes) -> bool {
        self.begin(out);
        let Some(mut progress) = self.settlement.progress.take() else { return true };
        let first = progress.next as usize;
        let end = self.accounts.len().min(first.saturating_add(max_accounts));
        let line_results = self.line_results();
        for number in first..end {
            let account = self.accounts.at_mut(number);
            let net = match &line_results {
                Some(results) => lines::net(results, &account.positions),
                None => progress.shares.as_ref().map_or(Minor::ZERO, |shares| shares.net(&account.positions)),
            };
            let commission = commission(net, self.definition.commission_bp, account.discount_bp);
            self.settlement.clearing += account.settled.net - net;
            self.margins -= i128::from(account.margin.0);
            settle(account, Settled { net, commission }, self.settlement.version > 1, out);
            if progress.voidness_changes {
                let matched = |order: &OrderNo| self.order_ref(*order).matched.is_positive();
                out.touched.orders.extend(self.orders_of_account(&self.accounts[number]).filter(matched));
            }
        }
        if self.is_holding() {
            self.withhold(out);
        }
        progress.next = end as u32;
        let finished = end == self.accounts.len();
        if finished {
            if let Some(house) = &mut self.house {
                self.settlement.clearing -= house.settle(progress.shares.as_ref(), out);
            }
            self.close_clearing(out);
        } else {
            self.settlement.progress = Some(progress);
        }
        self.report(out, finished);
        finished
    }

    /// Whether a settlement has begun and not finished.
    pub fn settling(&self) -> bool {
        self.settlement.progress.is_some()
    }

    /// Makes the latest settlement final and drops the fills, orders and accounts, on which no balance depends any
    /// more.
    ///
    /// # Errors
    /// If the market is unsettled, is still settling, or holds the gains from a correction.
    pub fn finalise(&mut self) -> Result<(), Refusal> {
        if self.settlement.version == 0 || self.settling() {
            return Err(Refusal::WrongState);
        }
        if self.is_holding() {
            return Err(Refusal::CorrectionUnpaid);
        }
        if !self.settlement.finalised {
            self.settlement.finalised = true;
            self.sequence += 1;
            self.version += u64::from(self.has_details());
            self.accounts = Accounts::default();
            // Only filed orders that must be restated need anything of it.
            if self.has_restated() {
                self.restatements_mut().packed = Default::default();
            } else {
                self.restatements = Default::default();
            }
            self.drop_bets();
        }
        Ok(())
    }

    /// Drops the orders and fills of a market that is paid out, and keeps what a correction needs.
    pub(crate) fn drop_filed_bets(&mut self) {
        assert!(self.settlement.version > 0 && !self.settling(), "market {} is not paid out", self.id);
        self.is_filed = true;
        for account in self.accounts.iter_mut() {
            (account.latest, account.orders, account.stakes, account.resting) = Default::default();
        }
        self.drop_bets();
    }

    fn drop_bets(&mut self) {
        self.orders = Chunks::default();
        self.lookups = Lookups::default();
        (self.notes, self.void_fills, self.refs) = Default::default();
        self.sp.iter_mut().for_each(|sp| sp.drop_bets());
        for runner in &mut self.runners {
            runner.fills = Chunks::default();
            runner.book = Book::default();
        }
    }

    /// The clearing account's balance, which is zero unless a settlement is in progress.
    pub fn clearing(&self) -> Minor {
        self.settlement.clearing
    }

    /// Whether the account at this index has been paid out and so has no exposure.
    pub(super) fn is_paid_out(&self, number: u32) -> bool {
        self.settlement.reached(number)
    }

    /// Number of accounts that the latest settlement has paid.
    pub(crate) fn accounts_paid(&self) -> usize {
        match &self.settlement.progress {
            Some(progress) => progress.next as usize,
            None if self.settlement.version == 0 => 0,
            None => self.accounts.len(),
        }
    }

    /// The number of the latest settlement that has reached the account; 0 if none has.
    pub(crate) fn settlement_of(&self, account: AccountId) -> u32 {
        let waits = self.settling()
            && self.account_number(account).is_some_and(|number| number as usize >= self.accounts_paid());
        self.settlement.version - u32::from(waits)
    }

    /// Each account's latest result, in order of payment from index `first` on.
    pub(crate) fn results_from(&self, first: usize) -> impl Iterator<Item = (AccountId, ClearedAmounts)> {
        (first..self.accounts.len()).map(|number| {
            let Account { id, settled: Settled { net, commission }, .. } = self.accounts[number];
            (id, ClearedAmounts { net, commission })
        })
    }

    fn check_result(&self, result: MarketResult) -> Result<(MarketResult, Option<Shares>), Refusal> {
        if self.definition.has_lines() && result != MarketResult::Void {
            let fractions = self.definition.line_fractions(&result, self.rules.results_rest);
            return Ok((MarketResult::Fractions(fractions.ok_or(Refusal::InvalidResult)?), None));
        }
        self.shares(&result).map(|shares| (result, shares))
    }

    /// By runner index, if the market has lines and a result that is not void.
    pub(super) fn line_results(&self) -> Option<Vec<LineResult>> {
        let Some(MarketResult::Fractions(fractions)) = &self.settlement.result else { return None };
        let results = self.runners.iter().map(|runner| LineResult::among(fractions, runner.id));
        self.definition.has_lines().then(|| results.collect())
    }

    fn shares(&self, result: &MarketResult) -> Result<Option<Shares>, Refusal> {
        let fractions = match result {
            MarketResult::Void => return Ok(None),
            MarketResult::Fractions(fractions) => fractions,
            MarketResult::FinishingOrder(order) if self.fits(order) => &self.fractions_of(order),
            MarketResult::FinishingOrder(_) | MarketResult::Score(_) => return Err(Refusal::InvalidResult),
        };
        let runners: Vec<(RunnerId, bool)> = self.runners.iter().map(|r| (r.id, r.is_live())).collect();
        let winners = usize::from(self.definition.winners);
        Shares::check(fractions, &runners, winners, self.definition.complete).map(Some)
    }

    /// Whether the order names only live runners, each once, and only its last position is empty.
    fn fits(&self, order: &[Vec<RunnerId>]) -> bool {
        let mut seen = BTreeSet::new();
        order.split_last().is_some_and(|(_, earlier)| earlier.iter().all(|tied| !tied.is_empty()))
            && order.iter().flatten().all(|runner| self.live_runner(*runner).is_ok() && seen.insert(runner))
    }

    fn fractions_of(&self, order: &[Vec<RunnerId>]) -> Vec<(RunnerId, WinFraction)> {
        let live = self.runners.iter().filter(|runner| runner.is_live());
        live.map(|runner| (runner.id, share_of_places(order, self.definition.winners.into(), runner.id))).collect()
    }

    fn settle_by(&mut self, result: MarketResult, shares: Option<Shares>) {
        let (result, order) = match result {
            MarketResult::FinishingOrder(order) => (MarketResult::Fractions(self.fractions_of(&order)), order),
            result => (result, Vec::new()),
        };
        self.finishing_order = order;
        let was_void = self.settlement.is_void();
        self.settlement.result = Some(result);
        self.settlement.version += 1;
        let voidness_changes = was_void != self.settlement.is_void();
        self.settlement.progress = Some(Progress { shares, next: 0, voidness_changes });
    }

    /// Posts the rounding remainder to the house. It is never negative, and below one unit per account.
    fn close_clearing(&mut self, out: &mut Changes) {
        let left = std::mem::take(&mut self.settlement.clearing);
        let accounts = self.accounts.len() as i64 + i64::from(self.house.is_some());
        assert!((0..accounts.max(1)).contains(&left.0), "I5: {accounts} floors cannot leave {left}");
        self.settlement.rounding = left;
        out.rounding += left;
        post(out, MarketAccount::Clearing, MarketAccount::Rounding, left);
    }
}

/// Reverses the account's previous result, posts the new one and pays out: the remaining margin in a first settlement,
/// the difference in a correction.
fn settle(account: &mut Account, now: Settled, correction: bool, out: &mut Changes) {
    let before = std::mem::replace(&mut account.settled, now);
    let margin = MarketAccount::Margin(account.id);
    post(out, margin, MarketAccount::Clearing, before.net);
    post(out, MarketAccount::Commission, margin, before.commission);
    post(out, MarketAccount::Clearing, margin, now.net);
    post(out, margin, MarketAccount::Commission, now.commission);
    out.commission += now.commission - before.commission;

    let gain = (now.net - now.commission) - (before.net - before.commission);
    let payout = std::mem::take(&mut account.margin) + gain;
    assert!(correction || !payout.is_negative(), "I2: account {} would owe {} beyond its margin", account.id, -payout);
    if payout.is_positive() {
        out.releases.push((account.id, payout));
    } else if payout.is_negative() {
        out.collects.push((account.id, -payout));
    }
}

/// Posts a signed amount. A negative one swaps the accounts, and zero is skipped.
pub(super) fn post(out: &mut Changes, debit: MarketAccount, credit: MarketAccount, amount: Minor) {
    if amount.is_positive() {
        out.postings.push(Posting { debit, credit, amount });
    } else if amount.is_negative() {
        out.postings.push(Posting { debit: credit, credit: debit, amount: -amount });
    }
}
