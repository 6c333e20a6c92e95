//! The state that all subjects build on, and the [`Turn`] through which they change it.
//!
//! Its methods are the operations that need several of its parts, and that have no outputs:
//!
//! - Stored verdicts: `calls`, `references`, `refusals`, `batches`.
//! - Orders and markets: `orders`, `scores`, `filing`.
//! - Money: `transfers`, `debts`.
//! - Reads: `reads`, `browse`, `prefetch`.

mod batches;
mod browse;
mod calls;
mod debts;
mod filing;
mod orders;
mod prefetch;
mod reads;
mod references;
mod refusals;
mod scores;
mod transfers;
mod turn;

use std::sync::Arc;

use stakehold_raft::{CellId, Cells, history::History, ids::kind, machine::Stamp, reached};

pub use self::orders::Needed;
pub(crate) use self::{
    calls::{OperatorCall, WalletCall, operator_call, operator_verdict},
    prefetch::Bet,
    references::DedupLookup,
    transfers::Transfer,
    turn::{Mandate, Turn},
};
use crate::domain::{
    acts::Acts,
    containers::filing::{Filing, STATEMENT_LINES},
    deadlines::{Deadline, Deadlines, STEP_PAUSE_MS},
    ledger::Ledger,
    markets::{Markets, interruptions::Interruption},
    matches::Matches,
    retries::verdicts::Verdicts,
    rules::Rules,
    types::{AccountId, MarketId, OrderId, Refusal},
    wallet::{Wallets, debts::Debts},
};

/// The ledger, wallets and markets of a cell, with their stored verdicts, timers and history.
///
/// A subject reads it through `&Base`, and changes it through a [`Turn`].
#[derive(Clone, Debug)]
pub(crate) struct Base {
    pub id: CellId,
    pub cells: Cells,
    pub rules: &'static Rules,
    /// Accounts that one settlement step pays.
    pub accounts_per_step: u32,
    pub deadlines: Deadlines,
    pub ledger: Ledger,
    pub wallets: Wallets,
    pub debts: Debts,
    pub markets: Markets,
    pub matches: Matches,
    pub verdicts: Verdicts,
    pub acts: Arc<Acts>,
    /// The immutable archive of older statement lines and of settled markets' bets.
    pub history: History,
    pub filing: Filing,
}

impl Base {
    /// That of a new cell.
    pub(crate) fn new(id: CellId, cells: Cells, accounts_per_step: u32) -> Self {
        Self {
            id,
            cells,
            rules: &Rules::NONE,
            accounts_per_step,
            deadlines: Deadlines::default(),
            ledger: Ledger::default(),
            wallets: Wallets::default(),
            debts: Debts::default(),
            markets: Markets::default(),
            matches: Matches::default(),
            verdicts: Verdicts::default(),
            acts: Arc::default(),
            history: History::default(),
            filing: Filing::default(),
        }
    }

    pub(crate) fn schedule_step(&mut self, now: Stamp, step: Deadline) {
        if !self.rules.bounded_work {
            self.deadlines.set(self.next_step(now), step);
        } else if self.deadlines.steps().all(|(_, pending)| pending != step) {
            self.deadlines.set(now.saturating_add(STEP_PAUSE_MS), step);
        }
    }

    pub(crate) fn has_steps(&self) -> bool {
        self.rules.bounded_work && self.deadlines.steps().next().is_some()
    }

    /// The cell of an account's wallet.
    pub(crate) fn wallet_cell(&self, account: AccountId) -> CellId {
        self.cells.cell_of(kind::ACCOUNT, account.0)
    }

    pub(crate) fn holds_wallet(&self, account: AccountId) -> bool {
        self.wallet_cell(account) == self.id
    }

    /// The cell of a market, or `None` if the id is impossible in this cluster.
    pub(crate) fn market_cell(&self, market: MarketId) -> Option<CellId> {
        market.cell().filter(|cell| *cell < self.cells.count()).map(CellId)
    }

    pub(crate) fn next_order(&self) -> OrderId {
        OrderId::new(self.id.0, self.markets.last_order + 1)
    }

    /// Must be called whenever a market epoch or cancel epoch advances.
    pub(crate) fn record_interruption(&mut self, now: Stamp, interruption: Interruption) {
        if self.rules.dates_interruptions {
            Arc::make_mut(&mut self.markets.interruptions).note(interruption, now);
        }
    }

    /// Archives the statement lines beyond each wallet's limit. Older formats discard them.
    pub(crate) fn archive_statements(&mut self) {
        let filed = self.rules.statements_are_filed;
        let most = if filed { self.filing.lines } else { STATEMENT_LINES };
        while let Some(account) = self.wallets.pop_with_new_lines() {
            if self.wallets.get(account).is_none_or(|wallet| wallet.lines() <= most) {
                continue;
            }
            let mut trees = self.wallets.filed.get(&account).cloned().unwrap_or_default();
            let Some(statement) = self.wallets.statement_mut(account) else { continue };
            if !filed {
                statement.keep_newest(most);
                continue;
            }
            reached!("statement.filed");
            statement.file_excess(account, &mut trees, &mut self.history, self.filing);
            self.wallets.filed.insert(account, trees);
        }
    }

    pub(crate) fn other_cells(&self) -> impl Iterator<Item = CellId> + use<> {
        let own = self.id;
        self.cells.all().filter(move |cell| *cell != own)
    }

    pub(crate) fn require_catalogue(&self) -> Result<(), Refusal> {
        if self.rules.catalogue { Ok(()) } else { Err(Refusal::WrongState) }
    }

    pub(crate) fn require_delay_rules(&self) -> Result<(), Refusal> {
        if self.rules.market_safeguards { Ok(()) } else { Err(Refusal::WrongState) }
    }

    pub(crate) fn require_account(&self, account: AccountId) -> Result<(), Refusal> {
        self.wallets.get(account).map(drop).ok_or(Refusal::UnknownAccount)
    }

    /// The earliest time for the next step of a long job. A deadline at the current stamp would fire before each of an
    /// entry's hundreds of items, so the whole job would run in one apply and stall the node.
    pub(crate) fn next_step(&self, now: Stamp) -> Stamp {
        let later = self.rules.one_step_an_entry;
        now.saturating_add(Stamp::from(later))
    }
}
