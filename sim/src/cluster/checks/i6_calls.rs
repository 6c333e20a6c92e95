//! I6 for requests: an order admitted before a suspension, an in-play turn or a cancel-all is never accepted after it,
//! however many leaders its gateway tries. Conversely, none of these may end an order admitted later.
//!
//! The I6 oracle of all levels trusts the epochs in a command; this one uses the time at which a leader admitted the
//! request. A client's retry counts as a new request. Nodes decide by their clocks, so the check applies only while
//! those are right.

use stakehold_actors::{
    api::Request,
    domain::{
        acts::ActOutcome,
        cell::Cell,
        command::{Command, Effect, Message, Verdict},
        customers::protection::ProtectionChange::{Exclude, TimeOut},
        ordering::instruction::{Admission, Fund, OrderKey},
        types::{AccountId, MarketId, OrderId},
    },
};
use stakehold_raft::{
    CellId,
    replica::{Item, Outcome},
};

use super::{
    bet_delays::APPLIED_LATE_US,
    requests::{GRAIN_MS, there},
};
use crate::{
    books::{Books, Entry},
    cluster::EPOCH_MS,
    oracles::Violation,
    table::{Set, Table},
};

/// What ends the orders that are on their way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Cause {
    Change(MarketId),
    CancelAll(AccountId, MarketId),
    CancelEverywhere(AccountId, CellId),
}

/// When that was, in virtual microseconds.
#[derive(Clone, Copy, Debug)]
struct Moment {
    stamped_us: u64,
    committed_us: u64,
}

/// Of the calls under one reference, in virtual microseconds.
#[derive(Clone, Copy, Debug)]
struct Times {
    /// When the first came to a node; or, if that is earlier, since when the leader who took one in was behind.
    came_us: u64,
    /// When a leader last took one in that none had taken in before.
    taken_in_us: u64,
}

#[derive(Debug, Default)]
pub struct Calls {
    /// The first order of each call that no leader has taken in yet.
    outside: Table<u64, OrderKey>,
    /// By first order.
    times: Table<OrderKey, Times>,
    last: Table<Cause, Moment>,
    epochs: Table<MarketId, u64>,
    newest: Table<CellId, OrderId>,
    /// The orders that have entered a firm delay.
    delayed: Set<OrderKey>,
    /// Since when a follower has applied more than the cell's leader, who has told no client of that yet.
    leader_behind: Table<CellId, u64>,
}

impl Calls {
    /// A call has reached a node.
    pub fn hear(&mut self, call: u64, request: &Request, now_us: u64) {
        let Some(first) = request.first_order() else { return };
        self.times.entry(first.clone()).or_insert(Times { came_us: now_us, taken_in_us: now_us });
        self.outside.insert(call, first);
    }

    /// A leader takes it in.
    pub fn taken_in(&mut self, call: u64, now_us: u64) {
        if let Some(first) = self.outside.swap_remove(&call) {
            let behind_us = first.market.cell().and_then(|cell| self.leader_behind.get(&CellId(cell)));
            let times = &mut self.times[&first];
            *times = Times { came_us: times.came_us.min(*behind_us.unwrap_or(&now_us)), taken_in_us: now_us };
        }
    }

    /// A replica applies the cell's newest entry.
    pub fn applied(&mut self, cell: CellId, is_leader: bool, is_first: bool, now_us: u64) {
        if is_leader {
            self.leader_behind.swap_remove(&cell);
        } else if is_first {
            self.leader_behind.entry(cell).or_insert(now_us);
        }
    }

    /// # Errors
    /// When the entry accepts an order that an earlier one has ended, or has one that is ended for no reason.
    pub fn committed(&mut self, entry: &Entry<'_>, books: &Books, now_us: u64) -> Result<(), Violation> {
        let accepted = entry.effects.iter().try_for_each(|effect| match effect {
            // A verdict is told again when a second funding comes for it.
            Effect::OrderDecided { key, outcome: Ok(view), .. } if Some(&view.order) > self.newest.get(&entry.cell) => {
                self.newest.insert(entry.cell, view.order);
                // No cancel ends an order in a firm delay.
                let (causes, was_delayed) = (causes(key, entry.cell), self.delayed.swap_remove(key));
                self.accepted(key, if was_delayed { &causes[..1] } else { &causes })
            }
            Effect::OrderDelayed { key, .. } if self.delayed.insert(key.clone()) => {
                self.accepted(key, &causes(key, entry.cell))
            }
            _ => Ok(()),
        });
        self.note_causes(entry, books.cell(entry.cell), now_us);
        accepted?;
        entry.items.iter().try_for_each(|item| match item {
            Item::Command(Command::Execute { instruction, admission }) => {
                self.admitted(&instruction.key(), admission, books)
            }
            Item::Command(command) => {
                command.fundings().iter().try_for_each(|Fund { instruction, admission, .. }| {
                    self.admitted(&instruction.key(), admission, books)
                })
            }
            _ => Ok(()),
        })
    }

    fn times_of(&self, key: &OrderKey) -> Option<Times> {
        self.times.get(&OrderKey { index: 0, ..key.clone() }).copied()
    }

    fn accepted(&self, key: &OrderKey, causes: &[Cause]) -> Result<(), Violation> {
        let Some(Times { taken_in_us, .. }) = self.times_of(key) else { return Ok(()) };
        for cause in causes {
            let stamped_us = self.last.get(cause).map(|moment| moment.stamped_us);
            if let Some(at_us) = stamped_us.filter(|at_us| *at_us > taken_in_us + GRAIN_MS * 1_000) {
                let message =
                    format!("{key:?} was taken in at {taken_in_us} us, and is accepted after {cause:?} at {at_us} us");
                return Err(Violation::new("I6", message));
            }
        }
        Ok(())
    }

    fn admitted(&self, key: &OrderKey, admission: &Admission, books: &Books) -> Result<(), Violation> {
        let Some(cell) = there(books.cells, key.market) else { return Ok(()) };
        let now = books.cell(cell).admission(key.account, key.market, admission.good_until);
        let Some(now) = now.filter(|now| now != admission) else { return Ok(()) };
        let Some(Times { came_us, .. }) = self.times_of(key) else { return Ok(()) };
        let since =
            |cause| self.last.get(&cause).is_some_and(|moment| moment.committed_us + APPLIED_LATE_US >= came_us);
        let [changed, cancelled, everywhere] = causes(key, cell).map(since);
        if (admission.epoch < now.epoch && !changed)
            || (admission.cancel_epoch < now.cancel_epoch && !cancelled && !everywhere)
        {
            let message = format!("{key:?} has {admission:?}, which was over before it came at {came_us} us");
            return Err(Violation::new("Gateway", message));
        }
        Ok(())
    }

    fn note_causes(&mut self, entry: &Entry<'_>, cell: &Cell, now_us: u64) {
        let stamped_us = entry.stamp.saturating_sub(EPOCH_MS) * 1_000;
        let mut note = |cause| {
            self.last.insert(cause, Moment { stamped_us, committed_us: now_us });
        };
        let everywhere = |account| Cause::CancelEverywhere(account, entry.cell);
        for (item, outcome) in entry.items.iter().zip(entry.outcomes) {
            match (item, outcome) {
                (_, Outcome::Verdict(Verdict::Refused(_) | Verdict::Busy | Verdict::ApprovalRequired(_))) => {}
                (Item::Command(command), _) if let Some(account) = barred_by(command) => note(everywhere(account)),
                (_, Outcome::Verdict(Verdict::Decided(approval))) if approval.outcome == ActOutcome::Done => {
                    barred_by(&approval.command).map(everywhere).into_iter().for_each(&mut note);
                }
                (&Item::Command(Command::CancelAll { account, market }), _) => note(Cause::CancelAll(account, market)),
                (&Item::Command(Command::CancelEverywhere { account }), _) => note(everywhere(account)),
                (Item::Deliver(delivery), Outcome::Receipt(receipt)) => {
                    // What is new of a delivery is its end.
                    for body in delivery.messages.iter().rev().take(receipt.taken as usize) {
                        match postcard::from_bytes(body) {
                            Ok(Message::CancelAll { account, market }) => note(Cause::CancelAll(account, market)),
                            Ok(Message::CancelTakenIn { account }) => note(everywhere(account)),
                            _ => {}
                        }
                    }
                }
                _ => {}
            }
        }
        for effect in entry.effects {
            match effect {
                Effect::HeartbeatExpired { account } => note(everywhere(*account)),
                Effect::Market(delta) => {
                    let Some(market) = cell.market(delta.market) else { continue };
                    if self.epochs.insert(delta.market, market.epoch()) != Some(market.epoch()) {
                        note(Cause::Change(delta.market));
                    }
                }
                _ => {}
            }
        }
    }
}

fn barred_by(command: &Command) -> Option<AccountId> {
    if let Command::Protect { account, change: TimeOut { .. } | Exclude { .. } } = *command {
        Some(account)
    } else {
        None
    }
}

/// All that can end an order, whose market is in `cell`.
fn causes(&OrderKey { account, market, .. }: &OrderKey, cell: CellId) -> [Cause; 3] {
    [Cause::Change(market), Cause::CancelAll(account, market), Cause::CancelEverywhere(account, cell)]
}
