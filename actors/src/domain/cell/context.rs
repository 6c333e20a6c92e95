//! The [`Context`] of one command, message or deadline, and what it sends at the end.
//!
//! Transfers are batched by destination cell and market, and count as in transit once they are sent.

use std::{
    ops::{Deref, DerefMut},
    sync::Arc,
};

use stakehold_raft::{CellId, Out, machine::Stamp, reached};

use super::Cell;
use crate::domain::{
    base::{Base, Mandate},
    command::{Approvals, Effect, Message},
    ledger::Account,
    reads::views::Few,
    records::Recorder,
    state::{State, Subjects},
    types::{AccountId, MarketId, Minor},
    wallet::transfers::{CollectLine, CreditLine, max_lines},
};

/// The cell's [`Turn`]: the base, the journal and the approvals, with the time and the outputs so far. The path of an order
/// is its methods. It does not have the subjects, so their rules can call it.
pub(super) struct Context<'a> {
    pub now: Stamp,
    pub mandate: Mandate,
    pub base: &'a mut Base,
    pub recorder: &'a mut Recorder,
    pub approvals: &'a mut Arc<Approvals>,
    pub format: &'a mut u16,
    pub max_format: u16,
    pub out: &'a mut Out<Cell>,
    /// See [`Cell::for_clients`].
    pub quiet: bool,
    pub credits: LineBatches<CreditLine>,
    pub collects: LineBatches<CollectLine>,
    pub left: LineBatches<AccountId>,
    pub pool: Option<Pool>,
}

/// While the orders of a call are decided, the margin that they release stays in [`Account::Held`] for the later ones.
pub(super) struct Pool {
    pub account: AccountId,
    pub market: MarketId,
    pub spare: Minor,
}

impl Cell {
    /// Runs one command, message or deadline, then sends its transfers, books its postings and checks the ledger.
    pub(super) fn turn<R>(
        &mut self,
        now: Stamp,
        out: &mut Out<Self>,
        act: impl FnOnce(&mut Subjects, &mut Context<'_>) -> R,
    ) -> R {
        let Self { state: State { format, base, recorder, approvals, subjects }, max_format, quiet } = self;
        let mut turn = Context {
            now,
            mandate: Mandate::default(),
            base,
            recorder,
            approvals,
            format,
            max_format: *max_format,
            out,
            quiet: *quiet,
            credits: LineBatches(Vec::new()),
            collects: LineBatches(Vec::new()),
            left: LineBatches(Vec::new()),
            pool: None,
        };
        let result = act(subjects, &mut turn);
        turn.report_paid_debts();
        turn.finish();
        for payout in base.wallets.take_payouts() {
            subjects.payments.count_payout(base, &mut subjects.customers, &subjects.admin, now, payout);
        }
        base.archive_statements();
        subjects.assert_books(base);
        result
    }
}

impl Deref for Context<'_> {
    type Target = Base;

    fn deref(&self) -> &Base {
        self.base
    }
}

impl DerefMut for Context<'_> {
    fn deref_mut(&mut self) -> &mut Base {
        self.base
    }
}

/// Number of recent messages searched for one that a credit can be merged into.
const MERGE_WITHIN: usize = 32;

/// Lines grouped by destination cell and market. A sorted vector beats a map here, since a bet typically adds at most
/// one line.
pub(super) struct LineBatches<L>(Vec<((CellId, MarketId), Few<L>)>);

impl<L> LineBatches<L> {
    pub(super) fn add(&mut self, to: CellId, market: MarketId, line: L) {
        match self.0.binary_search_by_key(&(to, market), |(target, _)| *target) {
            Ok(at) => self.0[at].1.push(line),
            Err(at) => self.0.insert(at, ((to, market), Few::from([line]))),
        }
    }

    fn take(&mut self) -> Vec<((CellId, MarketId), Few<L>)> {
        std::mem::take(&mut self.0)
    }
}

impl Context<'_> {
    pub(super) fn emit(&mut self, effect: Effect) {
        self.out.tell(effect);
    }

    pub(super) fn broadcast(&mut self, message: &Message) {
        for to in self.other_cells() {
            self.send(to, message.clone());
        }
    }

    /// Sends to another cell; the money in it is in transit from now on.
    pub(super) fn send(&mut self, to: CellId, message: Message) {
        assert_ne!(to, self.id, "a cell applies its own messages at once");
        self.ledger.measured.transit += message.money();
        // One entry may deliver many messages, so merge the credits that go to the same cell. Credits may overtake each
        // other but no other message: a marker defines an audit's cut.
        if let Message::Credits { market, lines } = &message {
            let sent = self.out.messages.iter_mut().rev().filter(|(cell, _)| *cell == to).map(|(_, sent)| sent);
            let gathered = sent
                .map_while(|sent| match sent {
                    Message::Credits { market, lines } => Some((*market, lines)),
                    _ => None,
                })
                .take(MERGE_WITHIN)
                .find(|(of, gathered)| of == market && gathered.len() + lines.len() <= max_lines());
            if let Some((_, gathered)) = gathered {
                return gathered.extend_from_slice(lines);
            }
        }
        self.out.send(to, message);
    }

    /// Takes a received message's money out of transit, and counts it in any audit whose cut it crossed.
    pub(super) fn record_arrival(&mut self, from: CellId, message: &Message) {
        let money = message.money();
        self.ledger.measured.transit -= money;
        self.ledger.audits.crossed(from, money);
    }

    pub(super) fn transit_to(&self, to: CellId) -> Account {
        Account::Transit { from: self.id, to }
    }

    pub(super) fn transit_from(&self, from: CellId) -> Account {
        Account::Transit { from, to: self.id }
    }

    fn send_transfers(&mut self) {
        for ((to, market), lines) in self.credits.take() {
            reached!("money.sent_back");
            for chunk in lines.chunks(max_lines()) {
                self.send(to, Message::Credits { market, lines: chunk.to_vec() });
            }
        }
        for ((to, market), lines) in self.collects.take() {
            for chunk in lines.chunks(max_lines()) {
                self.send(to, Message::Collect { market, lines: chunk.to_vec() });
            }
        }
        for ((to, market), accounts) in self.left.take() {
            if to == self.id {
                self.left(market, &accounts);
            } else {
                for chunk in accounts.chunks(max_lines()) {
                    self.send(to, Message::Left { market, accounts: chunk.to_vec() });
                }
            }
        }
    }

    /// Sends the accumulated transfers and records the postings.
    fn finish(&mut self) {
        if !(self.credits.0.is_empty() && self.collects.0.is_empty() && self.left.0.is_empty()) {
            self.send_transfers();
        }
        assert!(self.debts.paid.is_empty(), "every market has been told what its debtors have paid");
        let mut postings = std::mem::take(&mut self.ledger.open);
        for posting in &postings {
            self.ledger.posted.post(posting);
        }
        self.record_postings(&postings);
        if self.quiet {
            postings.clear();
            self.ledger.open = postings;
        } else if !postings.is_empty() {
            self.emit(Effect::Posted(postings));
        }
    }
}
