//! A cell: many wallets and many markets in one pure machine, replicated by one Raft group.
//!
//! How to use it: feed commands and messages through [`Machine`] (or better, through
//! [`Replica`](stakehold_raft::replica::Replica), which adds the streams to other cells), read with
//! the views in [`views`]. A command is answered by its verdict; what it causes in other cells
//! travels as messages, and everyone who listens hears effects.
//!
//! What lives in the modules: [`turn`] the one way money moves; `accounts`, `fund`, `heartbeat` a
//! wallet's commands; `orders`, `cancel`, `life`, `settle`, `past` a market's; `markets` where one is found;
//! `answers` what was said before, and `refusals` for how long;
//! `audit` the cut; `snapshot` the bytes; `prefetch` what the next bets will need.
//!
//! What must never be here: a clock, I/O, a panic that input can reach. The assertions at the end of
//! every apply guard money (invariant I1): one that fails halts this replica of the cell.

mod accounts;
mod answers;
mod audit;
mod cancel;
mod fund;
mod heartbeat;
mod life;
mod markets;
mod orders;
mod past;
mod prefetch;
mod refusals;
mod settle;
mod snapshot;
mod turn;
pub mod views;

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use stakehold_raft::{
    CellId, Cells, Machine, Out,
    history::History,
    ids::kind,
    machine::{Chunks, Coming, Stamp},
    mistake, reached,
};

use self::{answers::Answers, audit::Audits, markets::Markets, past::Past, settle::ACCOUNTS_PER_STEP, turn::Turn};
pub use self::{
    heartbeat::{MAX_HEARTBEAT_MS, MIN_HEARTBEAT_MS},
    past::Orders,
};
use super::{
    buckets::Buckets,
    command::{Command, Effect, Message, Verdict},
    deadlines::{Deadline, Deadlines},
    format,
    funding::Funding,
    interruptions::{Interruption, Interruptions},
    ledger::{Checkpoint, Journal, Posting, Totals},
    market::{Changes, Market},
    options::{MarketOptions, NonRunners},
    references::References,
    statement::{Filing, STATEMENT_LINES, Tree},
    types::{AccountId, EventId, MarketId, OrderId, Refusal},
    wallet::Wallets,
};

#[derive(Clone, Debug)]
pub struct Cell {
    /// See [`format`](mod@super::format).
    format: u16,
    /// The newest format that whoever keeps this replica knows: not state, and the same on all replicas only
    /// when no upgrade is under way.
    knows: u16,
    /// Nobody listens but clients: see [`Cell::for_clients`]. Not state either.
    quiet: bool,
    head: Head,
    wallets: Wallets,
    /// How often everything of an account was cancelled everywhere, from [`CANCELS_EVERYWHERE`] on; 0 where absent.
    ///
    /// [`CANCELS_EVERYWHERE`]: format::CANCELS_EVERYWHERE
    cancels: Buckets<AccountId, u64>,
    interruptions: Arc<Interruptions>,
    /// What will never change again: the older lines of statements, and the orders of markets that are final.
    history: History,
    /// Where an account's lines in the history are, the oldest first.
    filed: Buckets<AccountId, Vec<Tree>>,
    filing: Filing,
    answers: Answers,
    markets: Markets,
    /// Room that one operation of a market after the other uses, and one turn after the other; empty in between.
    changes: Changes,
    postings: Vec<Posting>,
}

/// Everything but the large maps.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Head {
    id: CellId,
    cells: Cells,
    /// How much of a settlement is done at once.
    accounts_per_step: u32,
    /// How many markets and orders there ever were.
    markets: u64,
    orders: u64,
    /// The markets of each event, in the order of their creation.
    events: BTreeMap<EventId, Vec<MarketId>>,
    deadlines: Deadlines,
    audits: Audits,
    books: Books,
}

/// A market, its side of the money protocol, what was answered to its instructions, and what became of it; each is
/// copied only when it changes after a freeze.
#[derive(Clone, Debug)]
struct Slot {
    market: Arc<Market>,
    funding: Arc<Funding>,
    answers: Arc<References>,
    /// By order, the orders that self-trade prevention cancelled for it. Forgotten with the answers.
    self_cancelled: Arc<BTreeMap<OrderId, Vec<OrderId>>>,
    past: Past,
}

/// The same totals twice: as they were posted, and as they are found in the state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Books {
    posted: Totals,
    /// Wallets and debts are measured in [`Wallets`] and are zero here.
    measured: Totals,
    journal: Journal,
}

impl Cell {
    /// An empty cell of a cluster with so many cells.
    pub fn new(id: CellId, cells: Cells) -> Self {
        Self::with_settlement_step(id, cells, ACCOUNTS_PER_STEP)
    }

    /// The same, with settlements in steps of so many accounts. Every replica of a cell must be made
    /// with the same number.
    pub fn with_settlement_step(id: CellId, cells: Cells, accounts_per_step: u32) -> Self {
        Self {
            format: format::FIRST,
            knows: format::NEWEST,
            quiet: false,
            head: Head {
                id,
                cells,
                accounts_per_step,
                markets: 0,
                orders: 0,
                events: BTreeMap::new(),
                deadlines: Deadlines::default(),
                audits: Audits::default(),
                books: Books::default(),
            },
            wallets: Wallets::default(),
            cancels: Buckets::default(),
            interruptions: Arc::default(),
            history: History::default(),
            filed: Buckets::default(),
            filing: Filing::default(),
            answers: Answers::default(),
            markets: Markets::default(),
            changes: Changes::default(),
            postings: Vec::new(),
        }
    }

    /// The same, kept by a program that knows formats up to this one only.
    #[must_use]
    pub fn knowing(self, knows: u16) -> Self {
        Self { knows, ..self }
    }

    /// The same, telling only what clients wait for or follow. What each order, wallet and posting has come to, after
    /// every step, is for those who watch a cell as a whole, and to tell it is work for each bet.
    #[must_use]
    pub fn for_clients(self) -> Self {
        Self { quiet: true, ..self }
    }

    /// The same, with other bounds for what is kept of statements. Every replica of a cell must be made with the
    /// same.
    #[must_use]
    pub fn filing(self, filing: Filing) -> Self {
        Self { filing, ..self }
    }

    pub fn id(&self) -> CellId {
        self.head.id
    }

    /// See [`format`](mod@super::format).
    pub fn format(&self) -> u16 {
        self.format
    }

    /// The cell of an account's wallet.
    fn wallet_cell(&self, account: AccountId) -> CellId {
        self.head.cells.cell_of(kind::ACCOUNT, account.0)
    }

    fn holds_wallet(&self, account: AccountId) -> bool {
        self.wallet_cell(account) == self.head.id
    }

    /// The cell of a market; `None` when no market can have this number.
    fn market_cell(&self, market: MarketId) -> Option<CellId> {
        market.cell().filter(|cell| *cell < self.head.cells.count()).map(CellId)
    }

    fn next_order(&self) -> OrderId {
        OrderId::new(self.head.id.0, self.head.orders + 1)
    }

    /// The cell's books as they are found in its state.
    pub fn totals(&self) -> Totals {
        Totals { wallet: self.wallets.available(), owed: -self.wallets.owed(), ..self.head.books.measured }
    }

    /// All that was ever posted here, as a number and a hash.
    pub fn checkpoint(&self) -> Checkpoint {
        self.head.books.journal.checkpoint()
    }

    /// How many postings there ever were.
    pub fn postings(&self) -> u64 {
        self.head.books.journal.postings()
    }

    fn dispatch(&mut self, command: Command, turn: &mut Turn<'_>) -> Result<Verdict, Refusal> {
        match command {
            Command::CreateAccount { account, name } => self.create_account(account, &name),
            Command::Deposit { account, amount, reference } => self.deposit(turn, account, amount, &reference),
            Command::Withdraw { account, amount, reference } => self.withdraw(turn, account, amount, &reference),
            Command::SetCap { account, cap, reference } => self.set_cap(turn, account, cap, &reference),
            Command::SetDiscount { account, discount_bp, reference } => {
                self.set_discount(turn, account, discount_bp, &reference)
            }
            Command::Fund(fund) => self.fund(turn, fund),
            Command::Heartbeat { account, timeout_ms } => self.heartbeat(turn, account, timeout_ms),
            Command::CancelEverywhere { account } => self.cancel_everywhere(turn, account),
            Command::CreateMarket { definition, reference } => {
                self.create_market(turn, *definition, &MarketOptions::default(), NonRunners::Uncovered, &reference)
            }
            Command::CreateMarketWith { definition, options, default_non_runners, reference } => {
                self.create_market(turn, *definition, &options, default_non_runners, &reference)
            }
            Command::Open { market } => self.open(turn, market),
            Command::Suspend { market } => self.suspend(turn, market),
            Command::TurnInPlay { market, bet_delay_s } => self.turn_in_play(turn, market, bet_delay_s),
            Command::Execute { instruction, admission } => self.execute(turn, &instruction, admission),
            Command::Cancel { account, market, which, reduction, in_funding } => {
                self.cancel(turn, account, market, which, reduction, in_funding)
            }
            Command::CancelAll { account, market } => self.cancel_all(turn, account, market),
            Command::SetPersistence { account, market, order, persistence } => {
                self.set_persistence(turn, account, market, order, persistence)
            }
            Command::RemoveRunner { market, runner, factor, reference } => {
                self.remove_runner(turn, market, runner, factor, &reference)
            }
            Command::Settle { market, result, reference } => self.settle(turn, market, result, &reference),
            Command::Resettle { market, result, reference } => self.resettle(turn, market, result, &reference),
            Command::Finalise { market } => self.finalise(turn, market),
            Command::Marker { audit } => {
                self.start_audit(turn, audit);
                Ok(Verdict::Done)
            }
            Command::Raise { format } => {
                self.raise(format, turn.stamp);
                Ok(Verdict::Done)
            }
        }
    }

    /// # Panics
    /// When whoever keeps this replica does not know the format: it may not guess what comes after.
    fn raise(&mut self, format: u16, stamp: Stamp) {
        reached!("format.raised", format > self.format);
        if self.format < format::ANSWERS_BY_MARKET && format >= format::ANSWERS_BY_MARKET {
            self.put_answers_in_order();
        }
        if self.format < format::ORDERS_ARE_FILED && format >= format::ORDERS_ARE_FILED {
            self.note_all_settled(stamp);
        }
        self.format = self.format.max(format);
        assert!(self.format <= self.knows, "{}", snapshot::too_new(self.format, self.knows));
    }

    /// To be told whenever an epoch rises.
    fn note_interruption(&mut self, turn: &Turn<'_>, interruption: Interruption) {
        if self.format >= format::DATES_INTERRUPTIONS {
            Arc::make_mut(&mut self.interruptions).note(interruption, turn.stamp);
        }
    }

    /// One turn of the machine: whatever `act` does, its money has gone out and the books agree
    /// when this returns.
    fn turn<R>(&mut self, stamp: Stamp, out: &mut Out<Self>, act: impl FnOnce(&mut Self, &mut Turn<'_>) -> R) -> R {
        let mut turn = Turn::new(stamp, out, self.quiet, std::mem::take(&mut self.postings));
        let result = act(self, &mut turn);
        self.finish(turn);
        self.file_statements();
        self.assert_books();
        result
    }

    /// A wallet keeps the last lines of its statement; what is beyond goes into the history.
    fn file_statements(&mut self) {
        let filed = self.format >= format::STATEMENTS_ARE_FILED;
        let most = if filed { self.filing.lines } else { STATEMENT_LINES };
        while let Some(account) = self.wallets.take_noted() {
            if self.wallets.get(account).is_none_or(|wallet| wallet.lines() <= most) {
                continue;
            }
            let Some(statement) = self.wallets.statement_mut(account) else { continue };
            if !filed {
                statement.forget_beyond(most);
                continue;
            }
            reached!("statement.filed");
            let mut trees = self.filed.get(&account).cloned().unwrap_or_default();
            self.filing.file(account, statement, &mut trees, &mut self.history);
            self.filed.insert(account, trees);
        }
    }

    /// I1, for this cell: what was posted adds up to zero, and is what the state holds.
    fn assert_books(&self) {
        let books = &self.head.books;
        let found = self.totals();
        #[cfg(any(test, feature = "mispost"))]
        let found =
            if books.posted == found { found } else { Totals { wallet: found.wallet - self.misposted(), ..found } };
        // Of these it is to be shown that they are seen from outside, too.
        if books.posted != found && (mistake!("fund.refused_and_kept") || mistake!("pending.held_is_lost")) {
            return;
        }
        assert_eq!(books.posted, found, "I1: the books of {} are not what its state holds", self.head.id);
        assert_eq!(books.posted.sum(), 0, "I1: the books of {} do not add up to zero", self.head.id);
    }
}

impl Machine for Cell {
    type Command = Command;
    type Verdict = Verdict;
    type Message = Message;
    type Effect = Effect;
    type Frozen = Cell;

    fn apply(&mut self, stamp: Stamp, command: Command, out: &mut Out<Self>) -> Verdict {
        self.turn(stamp, out, |cell, turn| cell.dispatch(command, turn).unwrap_or_else(Verdict::Refused))
    }

    fn receive(&mut self, stamp: Stamp, from: CellId, message: Message, out: &mut Out<Self>) {
        self.turn(stamp, out, |cell, turn| {
            cell.take_in(from, &message);
            match message {
                Message::Funded(funded) => cell.funded(turn, from, funded),
                Message::Unpaid { funded, means } => cell.arrive(turn, funded, Some(means)),
                Message::Credits { market, lines } => cell.credits(turn, from, market, &lines),
                Message::Collect { market, lines } => cell.collect(turn, from, market, &lines),
                Message::CancelAll { account, market } => cell.cancel_all_here(turn, account, market),
                Message::Left { market, accounts } => cell.left(market, &accounts),
                Message::Marker { audit } => cell.marker(turn, from, audit),
                Message::CancelTakenIn { account } => cell.cancel_taken_in(turn, account),
            }
        });
    }

    fn look_ahead<'a>(&self, coming: impl Iterator<Item = Coming<'a, Command, Message>>) {
        self.prefetch(coming);
    }

    fn next_deadline(&self) -> Option<Stamp> {
        self.head.deadlines.next()
    }

    fn fire(&mut self, stamp: Stamp, out: &mut Out<Self>) {
        for (due, deadline) in self.head.deadlines.due(stamp) {
            self.turn(stamp, out, |cell, turn| match deadline {
                Deadline::Start(market) => cell.start(turn, market),
                Deadline::Heartbeat(account) => cell.heartbeat_expired(turn, account, due),
                Deadline::Pending(market, key) => {
                    reached!("pending.expired");
                    cell.end_pending(turn, market, key, Refusal::InsufficientFunds);
                }
                Deadline::Settlement(market) => cell.settlement_step(turn, market),
                Deadline::Filing(market) => cell.file_orders(turn, market),
                Deadline::Refusals(market, account) => cell.evict_refusals(turn, market, account),
            });
        }
    }

    fn freeze(&self) -> Cell {
        self.clone()
    }

    fn snapshot(frozen: &Cell) -> Chunks<'_> {
        frozen.chunks()
    }

    fn restore(&self, bytes: &[u8]) -> Result<Self, String> {
        self.read(bytes)
    }

    /// BLAKE3 of the snapshot that would be made now.
    fn digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        for chunk in self.chunks() {
            hasher.update(&chunk);
            if mistake!("digest.of_the_first_part") {
                break;
            }
        }
        hasher.finalize().into()
    }

    fn history(&self) -> Option<&History> {
        Some(&self.history)
    }

    fn history_mut(&mut self) -> Option<&mut History> {
        Some(&mut self.history)
    }

    fn frozen_history(frozen: &Cell) -> Option<&History> {
        Some(&frozen.history)
    }
}

#[cfg(test)]
mod tests;
