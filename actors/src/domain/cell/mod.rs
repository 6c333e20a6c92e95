//! The state machine that one Raft group replicates. [`Cell`] describes how to drive it.
//!
//! - Every input is a turn: `context`. It ends with the conservation check in `books`.
//! - To the subjects: `dispatch`, `admin`, and for attributed commands `acts` and `approvals`. From them: `hosts`.
//! - The path of an order: `fund`, `orders`, `delay`, `cancel`, `settle`. All of them use `money` and `journal`.
//! - Outside the log: `reads`, `prefetch`, `recovery`.

mod acts;
mod admin;
mod approvals;
mod books;
mod cancel;
mod context;
mod delay;
mod dispatch;
mod fund;
mod hosts;
mod journal;
mod money;
mod orders;
mod prefetch;
mod reads;
mod recovery;
mod settle;
#[cfg(test)]
mod tests;

use stakehold_raft::{
    CellId, Cells, Machine, Out,
    history::History,
    journal::Journal,
    machine::{Chunks, Coming, Stamp},
};

pub use self::recovery::Recovered;
use crate::domain::{
    base::Base,
    command::{Command, Effect, Message, Verdict},
    containers::filing::Filing,
    market::Market,
    past::{self, snapshot},
    rules::Rules,
    state::State,
    types::MarketStatus,
};

/// Accounts paid per step, about a millisecond of work.
pub(super) const ACCOUNTS_PER_STEP: u32 = 500;

/// A shard of the exchange: a deterministic state machine that holds many wallets and markets, and their ledger.
///
/// # Driving a cell
///
/// Create it with [`Cell::new`] and wrap it in a [`Replica`](stakehold_raft::replica::Replica), which adds exactly-once
/// streams to other cells. The replica supplies the time and three kinds of input:
///
/// - [`Machine::fire`] runs the deadlines that are due, before any other input.
/// - [`Machine::apply`] runs a [`Command`] and returns its [`Verdict`].
/// - [`Machine::receive`] applies a [`Message`] from another cell, and cannot fail.
///
/// Each may send messages and emit [`Effect`]s. Queries such as [`Cell::book`] and [`Cell::account_view`] change
/// nothing. [`Machine::freeze`] makes a copy-on-write clone for a snapshot.
///
/// # Placing an order
///
/// 1. Get an [admission](Cell::admission) from the market's cell, and wait for any bet delay.
/// 2. Ask that cell what the order [needs](Cell::needed).
/// 3. If it needs no money, propose [`Command::Execute`] there. Otherwise propose [`Command::Fund`] to the wallet's
///    cell, which forwards the order with the money.
/// 4. Wait for [`Effect::OrderDecided`] from the market's cell. On [`Effect::OrderPending`] or [`Verdict::NeedsFunds`],
///    fund the shortfall.
///
/// A [firm delay](super::ordering::delay) is not waited for in step 1. The cell serves it before the verdict in step 4.
///
/// Proposals can be repeated: the order's reference gets one verdict, and surplus funding is returned. Once the
/// market is [sealed](super::markets::Markets::is_sealed), these steps give `MARKET_FINAL`, and [`Cell::search_answers`] has the verdict.
///
/// # Invariants
///
/// Bad input produces a refusal, never a panic. After every input the cell asserts that its postings match its balances
/// and sum to zero (I1); a failure halts this replica. Any change of behaviour or encoding needs a new
/// [format](mod@super::past::format).
#[derive(Clone, Debug)]
pub struct Cell {
    state: State,
    /// The newest format that this node supports. It differs between replicas during an upgrade.
    max_format: u16,
    /// Omit the effects that clients do not need; see [`Cell::for_clients`].
    quiet: bool,
}

impl Cell {
    /// Creates the empty cell `id` of a cluster with `cells` cells.
    pub fn new(id: CellId, cells: Cells) -> Self {
        Self::with_settlement_step(id, cells, ACCOUNTS_PER_STEP)
    }

    /// Like [`Cell::new`], with a custom settlement step. All replicas of a cell must use the same value.
    pub fn with_settlement_step(id: CellId, cells: Cells, accounts_per_step: u32) -> Self {
        Self {
            state: State::new(past::FIRST, Base::new(id, cells, accounts_per_step)),
            max_format: past::NEWEST,
            quiet: false,
        }
    }

    /// Limits the formats that this replica accepts, as if it ran an older release.
    #[must_use]
    pub fn knowing(self, max_format: u16) -> Self {
        Self { max_format, ..self }
    }

    /// Emits only the effects that responses and feeds need. The order, credit and posting effects serve observers of a
    /// whole cell, and cost time on every bet.
    #[must_use]
    pub fn for_clients(self) -> Self {
        Self { quiet: true, ..self }
    }

    /// Sets the archiving limits. All replicas of a cell must use the same values.
    #[must_use]
    pub fn filing(mut self, filing: Filing) -> Self {
        self.state.base.filing = filing;
        self
    }

    /// Sets the size of the journal's volumes. All replicas of a cell must use the same value.
    #[must_use]
    pub fn journal_volume_bytes(mut self, volume_bytes: usize) -> Self {
        self.state.recorder.volume_bytes = volume_bytes;
        self
    }

    pub fn id(&self) -> CellId {
        self.state.base.id
    }

    /// See [`format`](mod@past::format).
    pub fn format(&self) -> u16 {
        self.state.format
    }

    pub fn rules(&self) -> &'static Rules {
        self.state.base.rules
    }
}

impl Machine for Cell {
    type Command = Command;
    type Verdict = Verdict;
    type Message = Message;
    type Effect = Effect;
    type Frozen = Cell;

    fn apply(&mut self, stamp: Stamp, command: Command, out: &mut Out<Self>) -> Verdict {
        self.turn(stamp, out, |subjects, turn| subjects.dispatch(turn, command).unwrap_or_else(Verdict::Refused))
    }

    fn receive(&mut self, stamp: Stamp, from: CellId, message: Message, out: &mut Out<Self>) {
        self.turn(stamp, out, |subjects, turn| subjects.receive(turn, from, message));
    }

    fn look_ahead<'a>(&self, coming: impl Iterator<Item = Coming<'a, Command, Message>>) {
        self.prefetch(coming);
    }

    fn next_deadline(&self) -> Option<Stamp> {
        self.state.base.deadlines.next()
    }

    fn fire(&mut self, stamp: Stamp, out: &mut Out<Self>) {
        for (due, deadline) in self.state.base.deadlines.due(stamp) {
            self.turn(stamp, out, |subjects, turn| subjects.meet(turn, due, deadline));
        }
    }

    fn freeze(&self) -> Cell {
        self.clone()
    }

    fn snapshot(frozen: &Cell) -> Chunks<'_> {
        snapshot::chunks(&frozen.state)
    }

    fn restore(&self, bytes: &[u8]) -> Result<Self, String> {
        Ok(Self { state: snapshot::read(bytes, &self.state, self.max_format)?, ..*self })
    }

    /// A new leader starts the bet delays again.
    fn avoids_hand_over(&self) -> bool {
        let markets = self.market_ids().filter_map(|id| self.market(id));
        markets.filter(|market| market.status() != MarketStatus::Closed).any(Market::in_play)
    }

    /// BLAKE3 of the snapshot that would be made now.
    fn digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        for chunk in Self::snapshot(self) {
            hasher.update(&chunk);
        }
        hasher.finalize().into()
    }

    fn history(&self) -> Option<&History> {
        Some(&self.state.base.history)
    }

    fn history_mut(&mut self) -> Option<&mut History> {
        Some(&mut self.state.base.history)
    }

    fn frozen_history(frozen: &Cell) -> Option<&History> {
        frozen.history()
    }

    fn journal(&self) -> Option<&Journal> {
        self.rules().journal.then_some(&self.state.recorder.journal)
    }

    fn journal_mut(&mut self) -> Option<&mut Journal> {
        self.rules().journal.then_some(&mut self.state.recorder.journal)
    }

    fn frozen_journal(frozen: &Cell) -> Option<&Journal> {
        frozen.journal()
    }
}
