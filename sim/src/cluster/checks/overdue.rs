//! Checks that a request takes effect promptly or never.
//!
//! After an unknown outcome, a client may have sent a contrary request: a stuck "open" must not undo a later "suspend".
//! Orders and tickets carry their deadline into the log. For other commands, only the leader's admission check
//! prevents this.

use std::collections::{BTreeMap, VecDeque};

use stakehold_actors::{
    api::Request,
    domain::command::{Command, Verdict},
};
use stakehold_raft::{
    CellId,
    replica::{Item, Outcome},
};

use super::{
    requests::{GRAIN_MS, commands_of, words},
    sportsbook,
};
use crate::{books::Entry, oracles::Violation, table::Table};

/// So long after a deadline a leader may still take in what it has brought about, in virtual microseconds.
const GRACE_US: u64 = (600 + GRAIN_MS) * 1_000;
/// Whatever a leader has taken in is in its next entry, unless several are under way, or it takes less than
/// there is because something seldom happens.
const ENTRIES: usize = 10;

#[derive(Debug, Default)]
pub struct Overdue {
    /// Until when whoever said it last waited for an answer, in virtual microseconds.
    until: Table<Vec<u8>, u64>,
    /// For each Raft group: its term, and the index of its last entries with the time they were first applied.
    applied: BTreeMap<CellId, (u64, VecDeque<(u64, u64)>)>,
}

impl Overdue {
    /// A call has reached a node, and its client waits until then.
    pub fn hear(&mut self, request: &Request, until_us: u64) {
        for command in commands_of(request) {
            let until = self.until.entry(words(&command)).or_default();
            *until = until_us.max(*until);
        }
    }

    /// A step of an entry was applied for the first time, at `now_us`. `entry.cell` names the Raft group.
    ///
    /// # Errors
    /// When its leader has taken in something of it long after nobody waited for that any more.
    pub fn committed(&mut self, entry: &Entry<'_>, now_us: u64) -> Result<(), Violation> {
        let (term, applied) = self.applied.entry(entry.cell).or_default();
        if *term != entry.term {
            (*term, *applied) = (entry.term, VecDeque::new());
        }
        if applied.back().is_none_or(|(index, _)| *index != entry.index) {
            applied.drain(..applied.len().saturating_sub(ENTRIES));
            applied.push_back((entry.index, now_us));
        }
        // It came to this leader after that moment.
        let Some(&(_, after)) = applied.iter().nth_back(ENTRIES) else { return Ok(()) };
        for (item, outcome) in entry.items.iter().zip(entry.outcomes) {
            let (Item::Command(command), Outcome::Verdict(verdict)) = (item, outcome) else { continue };
            // That a result is final, nodes say themselves, too.
            let without = matches!(
                command,
                Command::Execute { .. } | Command::Fund(_) | Command::FundAll(_) | Command::Finalise { .. }
            );
            if *verdict == Verdict::Busy || without || sportsbook::priced(command).is_some() {
                continue;
            }
            if let Some(until) = self.until.get(&words(command)).filter(|until| after > **until + GRACE_US) {
                let message =
                    format!("{command:?} was taken in after {after} us, and whoever said it waited until {until} us");
                return Err(Violation::new("Gateway", message));
            }
        }
        Ok(())
    }
}
