//! Decides which events a reader sees. Every stream of every transport passes through [`Filter::apply`].

use std::sync::Arc;

use smallvec::SmallVec;
use stakehold_actors::{
    api::Principal,
    domain::{
        ledger::{Account, Posting},
        records::Record,
        types::{AccountId, Role, Roles},
    },
};

use super::Entry;
use crate::protocol::events::{Event, EventType};

const JOURNAL_READERS: Roles = Roles::of(&[Role::Risk, Role::Auditor]);
/// Sees only the public events, since no account has this number.
const OUTSIDER: Principal = Principal::Account(AccountId(0));

#[derive(Clone, Copy, Debug)]
pub(super) struct Filter {
    /// Never staff, who read as the operator or as an outsider.
    pub who: Principal,
    /// A bit per [`EventType`].
    types: u32,
}

impl Filter {
    pub fn new(who: Principal, named: &[EventType]) -> Self {
        let who = match who {
            Principal::Staff { roles, .. } if roles.has_any(JOURNAL_READERS) => Principal::Operator,
            Principal::Staff { .. } => OUTSIDER,
            Principal::Operator | Principal::Account(_) => who,
        };
        let by_default = |kind: &EventType| who == Principal::Operator || !kind.is_public();
        let selected = |kind: &EventType| if named.is_empty() { by_default(kind) } else { named.contains(kind) };
        Self { who, types: EventType::ALL.into_iter().filter(selected).map(|kind| 1 << kind as u32).sum() }
    }

    /// The part of the entry that the reader has selected and may see.
    pub fn apply(&self, entry: &Arc<Entry>) -> Option<Arc<Entry>> {
        let Event { cell, position, ref record } = entry.event;
        if self.types & 1 << EventType::of(record) as u32 == 0 {
            return None;
        }
        let own = match self.who {
            Principal::Operator => return Some(entry.clone()),
            Principal::Account(own) => own,
            Principal::Staff { .. } => return None,
        };
        if !EventType::of(record).is_public() && !entry.owners.contains(&own) {
            return None;
        }
        let record = match record {
            Record::Order { .. }
            | Record::Fill(_)
            | Record::Void { .. }
            | Record::CashOut(_)
            | Record::Account { .. }
            | Record::Market(_)
            | Record::Event(_)
            | Record::Login { .. }
            | Record::Limit { .. }
            | Record::Ticket(_)
            | Record::Payment { .. } => {
                return Some(entry.clone());
            }
            Record::Open { .. } | Record::Cut { .. } | Record::Act(_) | Record::Case(_) => return None,
            Record::Post(all) => {
                Record::Post(all.iter().filter(|posting| party(posting) == Some(own)).copied().collect())
            }
            Record::Balances(all) => {
                Record::Balances(all.iter().filter(|(account, _)| holder(*account) == Some(own)).copied().collect())
            }
        };
        Some(Entry::new(Event { cell, position, record }, entry.bytes))
    }
}

/// The distinct accounts that own some part of a record.
pub(super) fn owners(record: &Record) -> SmallVec<AccountId, 2> {
    let mut owners = SmallVec::<AccountId, 2>::new();
    match record {
        Record::Order { account, .. }
        | Record::Account { account, .. }
        | Record::Login { account, .. }
        | Record::Limit { account, .. }
        | Record::Payment { account, .. } => owners.push(*account),
        Record::Fill(fill) | Record::Void { fill, .. } => owners.push(fill.account),
        Record::CashOut(record) => owners.push(record.account),
        Record::Ticket(ticket) => owners.push(ticket.account),
        Record::Post(postings) => owners.extend(postings.iter().filter_map(party)),
        Record::Balances(balances) => owners.extend(balances.iter().filter_map(|(account, _)| holder(*account))),
        Record::Open { .. }
        | Record::Cut { .. }
        | Record::Market(_)
        | Record::Event(_)
        | Record::Act(_)
        | Record::Case(_) => {}
    }
    owners.sort_unstable();
    owners.dedup();
    owners
}

/// The one customer that a posting names. A posting between two would reveal each to the other, so it has none.
fn party(posting: &Posting) -> Option<AccountId> {
    match (holder(posting.debit), holder(posting.credit)) {
        (Some(debited), Some(credited)) if debited != credited => None,
        (debited, credited) => debited.or(credited),
    }
}

fn holder(account: Account) -> Option<AccountId> {
    match account {
        Account::Wallet(id)
        | Account::Payout(id)
        | Account::Owed(id)
        | Account::Margin(_, id)
        | Account::Held(_, id)
        | Account::Ticket(_, id) => Some(id),
        Account::External
        | Account::Provider(_)
        | Account::Clearing(_)
        | Account::Commission
        | Account::Rounding
        | Account::Cross
        | Account::Book
        | Account::Transit { .. } => None,
    }
}
