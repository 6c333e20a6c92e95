//! An account's [`Wallet`], and a cell's [`Wallets`] with their running totals.

pub mod debts;
pub mod statement;
pub mod transfers;
pub mod views;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use stakehold_raft::{machine::Stamp, plain::ReadError};

use self::{
    statement::{Line, LineKind, Page, Statement},
    transfers::{CreditKind, CreditLine, Payout},
    views::{AccountSummary, AccountView},
};
use crate::domain::{
    containers::{buckets::Buckets, filing::Tree, prefetch},
    types::{AccountId, MarketId, Minor, Reference, Refusal},
};

/// The largest balance that a deposit may produce. Winnings may exceed it; 64 bits hold nine thousand times as much.
pub const MAX_BALANCE: Minor = Minor(1_000_000_000_000_000);
/// Longest name of an account, in characters; in bytes in the first [format](mod@super::past::format).
pub const MAX_NAME: usize = 128;

/// An account's available balance, debt, settings and statement, and a record of its money in each market.
///
/// # Changing a wallet
///
/// Go through [`Wallets::change`], which checks the invariants and maintains the cell's totals. Within it:
///
/// 1. Move the money: [`credit`](Self::credit) adds it, [`take`](Self::take) debits or refuses, and
///    [`collect`](Self::collect) always succeeds, creating debt if necessary.
/// 2. If the account's money in a market changed, call [`moved`](Self::moved).
/// 3. Add a statement line with [`note`](Self::note), which records the resulting balances.
///
/// The cell must post the same amounts to its ledger. It also deduplicates calls and enforces the cap.
///
/// # Invariants
///
/// The available balance and the debt are never negative, and never both positive, because every credit repays debt
/// first (I2).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wallet {
    pub name: Box<str>,
    available: Minor,
    owed: Minor,
    pub cap: Option<Minor>,
    /// Commission discount in basis points.
    pub discount_bp: u32,
    pub heartbeat: Option<Heartbeat>,
    /// The account's money in each market that it has entered, including money in transit either way. Sorted by market
    /// id.
    markets: SmallVec<(MarketId, Minor), 4>,
    statement: Statement,
    /// The stakes of undecided tickets. The encoding is fixed, so the cell restores this from its tickets.
    #[serde(skip)]
    pub(crate) in_tickets: Minor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    pub timeout_ms: u64,
    pub due: Stamp,
}

/// How an amount was split between the available balance and the debt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Split {
    pub available: Minor,
    pub owed: Minor,
}

impl Wallet {
    fn new(name: &str) -> Self {
        Self {
            name: name.into(),
            available: Minor::ZERO,
            owed: Minor::ZERO,
            cap: None,
            discount_bp: 0,
            heartbeat: None,
            markets: SmallVec::new(),
            statement: Statement::default(),
            in_tickets: Minor::ZERO,
        }
    }

    pub fn available(&self) -> Minor {
        self.available
    }

    pub fn owed(&self) -> Minor {
        self.owed
    }

    /// Markets the account has entered and not left.
    pub fn markets(&self) -> impl Iterator<Item = MarketId> + '_ {
        self.markets.iter().map(|(market, _)| *market)
    }

    /// Money that left for markets or tickets and has not come back.
    pub fn in_markets(&self) -> Minor {
        self.markets.iter().map(|(_, money)| *money).sum::<Minor>() + self.in_tickets
    }

    /// The part of [`in_markets`](Self::in_markets) that is stakes of undecided tickets.
    pub fn in_tickets(&self) -> Minor {
        self.in_tickets
    }

    /// The account's *means*: the largest margin that it could hold in `market` without getting `refusal`. Includes its
    /// money in that market and in transit to or from it. `None` for a refusal that is not about money.
    pub fn means(&self, market: MarketId, refusal: Refusal) -> Option<Minor> {
        let left = match refusal {
            Refusal::InsufficientFunds => self.available - self.owed,
            Refusal::AccountCap => self.cap? - self.in_markets(),
            _ => return None,
        };
        Some(left + self.in_market(market))
    }

    /// The same under a `cap` on the account's money in all markets.
    pub(crate) fn means_under(&self, market: MarketId, cap: Minor) -> Minor {
        cap - self.in_markets() + self.in_market(market)
    }

    fn in_market(&self, market: MarketId) -> Minor {
        self.market_index(market).map_or(Minor::ZERO, |at| self.markets[at].1)
    }

    /// Adds money, repaying debt first.
    pub fn credit(&mut self, amount: Minor) -> Split {
        assert!(!amount.is_negative(), "a credit of {amount} is negative");
        let owed = self.owed.min(amount);
        let split = Split { available: amount - owed, owed };
        self.owed -= split.owed;
        self.available += split.available;
        split
    }

    /// Debits unconditionally. Any shortfall becomes debt.
    pub fn collect(&mut self, amount: Minor) -> Split {
        assert!(!amount.is_negative(), "a collection of {amount} is negative");
        let available = self.available.min(amount);
        let split = Split { available, owed: amount - available };
        self.available -= split.available;
        self.owed += split.owed;
        split
    }

    /// Debits the available balance.
    ///
    /// # Errors
    /// `INSUFFICIENT_FUNDS` if it is too low. The wallet is then unchanged.
    pub fn take(&mut self, amount: Minor) -> Result<(), Refusal> {
        assert!(!amount.is_negative(), "a debit of {amount} is negative");
        if self.available < amount {
            return Err(Refusal::InsufficientFunds);
        }
        self.available -= amount;
        Ok(())
    }

    /// Records a signed change of the account's money in `market`.
    pub fn moved(&mut self, market: MarketId, change: Minor) {
        match self.market_index(market) {
            Ok(at) => self.markets[at].1 += change,
            Err(at) => self.markets.insert(at, (market, change)),
        }
    }

    fn market_index(&self, market: MarketId) -> Result<usize, usize> {
        self.markets.binary_search_by_key(&market, |(market, _)| *market)
    }

    /// Forgets a market that the account has left, unless money is still in transit to it. In that case the market
    /// repeats the notice when it returns the money.
    pub fn left(&mut self, market: MarketId) {
        if let Ok(at) = self.market_index(market)
            && self.markets[at].1 == Minor::ZERO
        {
            self.markets.remove(at);
        }
    }

    /// Appends a statement line with the current balances.
    pub fn note(
        &mut self,
        at: Stamp,
        kind: LineKind,
        amount: Minor,
        market: Option<MarketId>,
        reference: Option<&Reference>,
    ) {
        let (available, owed) = (self.available, self.owed);
        let reference = reference.cloned();
        self.statement.note(&Line { at, kind, amount, available, owed, market, reference });
    }

    /// See [`Statement::page`]. `filed` locates the archived lines.
    pub(crate) fn page(&self, before: Option<u64>, limit: usize, filed: Vec<Tree>) -> Page {
        self.statement.page(before, limit, filed)
    }

    /// Number of statement lines that are not archived.
    pub(crate) fn lines(&self) -> usize {
        self.statement.resident()
    }

    pub fn view(&self, account: AccountId) -> AccountView {
        AccountView {
            account,
            name: self.name.to_string(),
            available: self.available,
            owed: self.owed,
            in_markets: self.in_markets(),
            cap: self.cap,
            discount_bp: self.discount_bp,
            markets: self.markets().collect(),
            heartbeat_ms: self.heartbeat.map_or(0, |heartbeat| heartbeat.timeout_ms),
        }
    }

    pub fn summary(&self, account: AccountId) -> AccountSummary {
        AccountSummary {
            account,
            name: self.name.to_string(),
            available: self.available,
            in_markets: self.in_markets(),
            owed: self.owed,
        }
    }
}

/// All wallets of a cell, with running totals.
#[derive(Clone, Debug, Default)]
pub struct Wallets {
    wallets: Buckets<AccountId, Wallet>,
    available: i128,
    owed: i128,
    /// Accounts with new statement lines. Drained after each command, message or deadline.
    with_new_lines: Vec<AccountId>,
    /// The amounts by which debts have fallen. Drained likewise.
    repayments: Vec<(AccountId, Minor)>,
    /// The payments for results. Drained likewise.
    payouts: Vec<Payout>,
    /// Locations of each account's archived statement lines, oldest first.
    pub(crate) filed: Buckets<AccountId, Vec<Tree>>,
}

impl Wallets {
    /// Creates a wallet. Repeating it with the same name does nothing.
    ///
    /// # Errors
    /// `ACCOUNT_EXISTS` if the account exists under another name.
    pub fn create(&mut self, account: AccountId, name: &str) -> Result<(), Refusal> {
        match self.wallets.get(&account) {
            Some(wallet) if *wallet.name == *name => Ok(()),
            Some(_) => Err(Refusal::AccountExists),
            None => {
                self.wallets.insert(account, Wallet::new(name));
                Ok(())
            }
        }
    }

    pub fn get(&self, account: AccountId) -> Option<&Wallet> {
        self.wallets.get(&account)
    }

    /// Changes one wallet and updates the totals. Returns `None` for an unknown account.
    ///
    /// # Panics
    /// If the change violates I2.
    pub fn change<R>(&mut self, account: AccountId, change: impl FnOnce(&mut Wallet) -> R) -> Option<R> {
        let wallet = self.wallets.get_mut(&account)?;
        let before = (wallet.available, wallet.owed);
        let lines = wallet.statement.count();
        let result = change(wallet);
        if wallet.statement.count() != lines {
            self.with_new_lines.push(account);
        }
        let (available, owed) = (wallet.available, wallet.owed);
        assert!(!available.is_negative(), "I2: account {account} has {available} available");
        assert!(!owed.is_negative(), "I2: account {account} owes {owed}");
        assert!(
            !available.is_positive() || !owed.is_positive(),
            "I2: account {account} has {available} available and owes {owed}"
        );
        if owed < before.1 {
            self.repayments.push((account, before.1 - owed));
        }
        self.available += i128::from(available.0) - i128::from(before.0.0);
        self.owed += i128::from(owed.0) - i128::from(before.1.0);
        Some(result)
    }

    /// Prefetches what a debit or credit will touch.
    pub(crate) fn prefetch(&self, account: AccountId, depth: u8) {
        match depth {
            0..=3 => self.wallets.prefetch(&account, depth),
            4 | 5 => self.get(account).into_iter().for_each(|wallet| {
                prefetch::value(&*wallet.markets);
                wallet.statement.prefetch(depth - 4);
            }),
            _ => {}
        }
    }

    /// Pops an account that has new statement lines. An account appears once per change that added lines.
    pub(crate) fn pop_with_new_lines(&mut self) -> Option<AccountId> {
        self.with_new_lines.pop()
    }

    pub(crate) fn report(&mut self, payout: Payout) {
        if !matches!(payout, Payout::Credit(CreditLine { kind: CreditKind::Release | CreditKind::Return, .. })) {
            self.payouts.push(payout);
        }
    }

    pub(crate) fn take_payouts(&mut self) -> Vec<Payout> {
        std::mem::take(&mut self.payouts)
    }

    pub(crate) fn pop_repayment(&mut self) -> Option<(AccountId, Minor)> {
        self.repayments.pop()
    }

    pub(crate) fn statement_mut(&mut self, account: AccountId) -> Option<&mut Statement> {
        self.wallets.get_mut(&account).map(|wallet| &mut wallet.statement)
    }

    /// Total available balance.
    pub fn available(&self) -> i128 {
        self.available
    }

    /// Total debt.
    pub fn owed(&self) -> i128 {
        self.owed
    }

    pub fn count(&self) -> u64 {
        self.wallets.count()
    }

    pub fn iter(&self) -> impl Iterator<Item = (AccountId, &Wallet)> {
        self.wallets.iter().map(|(account, wallet)| (*account, wallet))
    }

    /// The wallets with a greater id, or all for `None`, by ascending id.
    pub fn after(&self, account: Option<AccountId>) -> impl Iterator<Item = (AccountId, &Wallet)> {
        self.wallets.after(account).map(|(account, wallet)| (*account, wallet))
    }

    pub fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        self.wallets.chunks()
    }

    /// Decodes the output of [`chunks`](Self::chunks) and advances `bytes` past it.
    ///
    /// # Errors
    /// If the input is malformed.
    pub fn read(bytes: &mut &[u8]) -> Result<Self, ReadError> {
        let wallets = Buckets::<AccountId, Wallet>::read(bytes)?;
        let available = wallets.iter().map(|(_, wallet)| i128::from(wallet.available.0)).sum();
        let owed = wallets.iter().map(|(_, wallet)| i128::from(wallet.owed.0)).sum();
        Ok(Self { wallets, available, owed, ..Self::default() })
    }

    /// After a restore, no account has a higher cap than in the `latest` known state.
    pub(crate) fn recover_caps(&mut self, latest: &Self) {
        for account in Vec::from_iter(self.iter().map(|(account, _)| account)) {
            if let Some(cap) = latest.get(account).and_then(|wallet| wallet.cap) {
                self.change(account, |wallet| wallet.cap = Some(wallet.cap.map_or(cap, |own| own.min(cap))));
            }
        }
    }
}

/// Validates the amount of a deposit or withdrawal.
pub(crate) fn check_amount(amount: Minor) -> Result<(), Refusal> {
    if amount.is_positive() && amount <= Minor::MAX_AMOUNT { Ok(()) } else { Err(Refusal::InvalidAmount) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(available: i64, owed: i64) -> Wallet {
        let mut wallet = Wallet::new("u");
        wallet.available = Minor(available);
        wallet.owed = Minor(owed);
        wallet
    }

    #[test]
    fn a_credit_pays_the_debt_first() {
        for (owed, credit, left, available) in [(0, 50, 0, 50), (30, 50, 0, 20), (50, 50, 0, 0), (80, 50, 30, 0)] {
            let mut wallet = with(0, owed);
            wallet.credit(Minor(credit));
            assert_eq!((wallet.owed, wallet.available), (Minor(left), Minor(available)));
        }
    }

    #[test]
    fn a_collection_always_applies() {
        for (available, collect, left, owed) in [(50, 30, 20, 0), (50, 50, 0, 0), (50, 80, 0, 30), (0, 5, 0, 5)] {
            let mut wallet = with(available, 0);
            wallet.collect(Minor(collect));
            assert_eq!((wallet.available, wallet.owed), (Minor(left), Minor(owed)));
        }
    }

    #[test]
    #[should_panic(expected = "I2")]
    fn a_balance_alongside_a_debt_panics() {
        let mut wallets = Wallets::default();
        wallets.create(AccountId(1), "u").unwrap();
        wallets.change(AccountId(1), |wallet| *wallet = with(5, 5));
    }
}
