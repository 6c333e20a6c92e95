//! Moves a cell to a newer format.

use stakehold_raft::reached;

use super::{
    backfills::{adopt_rules, backfill},
    format,
};
use crate::domain::{
    command::Message, corrections::CorrectionMessage, lifecycle, sportsbook::BookMessage, staff, state::Subjects,
};

/// What a raise needs from its cell.
pub(crate) trait Host: lifecycle::Host + staff::Host {
    /// The cell's format, and the newest that its node supports.
    fn formats(&mut self) -> (&mut u16, u16);

    /// Starts the journal with the present state of the ledger and the markets.
    fn open_journal(&mut self, subjects: &Subjects);
}

/// Migrates the cell to `new`, if that is newer.
///
/// # Panics
/// If this node does not support the format. The replica must halt, since it cannot apply the entries that follow.
pub(crate) fn raise(turn: &mut impl Host, subjects: &mut Subjects, new: u16) {
    let (now, before) = (turn.now(), turn.rules);
    let (own, most) = turn.formats();
    reached!("format.raised", new > *own);
    *own = new.max(*own);
    assert!(*own <= most, "{}", format::too_new(*own, most));
    let rules = format::rules(*own);
    backfill(turn, subjects, now, rules);
    if rules.journal && !before.journal {
        turn.open_journal(subjects);
    }
    adopt_rules(turn, subjects, before);
}

/// Raises the receiver of a message that its format could not store. The sender has the newer one, so every node knows it.
pub(crate) fn follow_sender(turn: &mut impl Host, subjects: &mut Subjects, message: &Message) {
    let needed = match message {
        Message::Oversight(_) => format::STAFF_SAFEGUARDS,
        Message::Sportsbook(message) if matches!(**message, BookMessage::Ask { .. } | BookMessage::OutcomeWith(..)) => {
            format::BOOK_SAFEGUARDS
        }
        Message::Correction(message) if matches!(**message, CorrectionMessage::VoidLegs { .. }) => {
            format::EXACT_CORRECTIONS
        }
        _ => return,
    };
    raise(turn, subjects, needed);
}

/// The same after a collection that has left a debt.
pub(crate) fn follow_debts(turn: &mut impl Host, subjects: &mut Subjects) {
    if !turn.debts.open.is_empty() {
        raise(turn, subjects, format::CORRECTIONS);
    }
}
