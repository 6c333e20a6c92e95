//! A cell's payments, their indexes, and their encoding in a snapshot.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use stakehold_raft::{
    CellId,
    machine::Stamp,
    plain::{self, ReadError},
};

use super::{Facts, NewPayment, Payment, PaymentId, PaymentKey, PaymentNumber, PaymentQuery, PaymentView};
use crate::domain::{
    containers::{
        buckets::{Buckets, Keyed},
        encoding::take,
        paging::Paged,
    },
    rules::Rules,
    types::{AccountId, Actor, Minor, Provider, Reference},
};

const STRIDE: u64 = 1024;

impl Keyed for PaymentNumber {
    fn bucket(&self) -> usize {
        (self.0 / STRIDE) as usize
    }
}

/// What a payment has gained since its encoding was fixed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Mark {
    /// A deposit has had a [revision](super::PaymentCommand::Revise).
    Revised,
    /// Who pays or has paid a withdrawal, and the reference of the claim.
    Claimed(Actor, Reference),
}

/// Payments are kept for good, since a dispute can come months later.
#[derive(Clone, Debug, Default)]
pub struct Payments {
    all: Buckets<PaymentNumber, Payment>,
    /// The balance of each provider's ledger account.
    balances: [i128; Provider::ALL.len()],
    pub(super) marks: Buckets<PaymentNumber, Mark>,
    /// The money that came through a provider, and was neither bet nor paid out. Never zero.
    unplayed: Buckets<AccountId, Minor>,
    /// Who requested each unfinished withdrawal, unless the customer did.
    pub(crate) requesters: Arc<BTreeMap<PaymentNumber, Actor>>,
    /// Whether a customer has made an instant withdrawal.
    pub(crate) has_unpaid_withdrawals: bool,
    /// The withdrawals that a restore has lost, until each is booked again or dismissed.
    pub(crate) lost_withdrawals: Arc<BTreeMap<AccountId, Vec<(Reference, Minor)>>>,
    /// Oldest first. This and the next are derived, and not stored.
    by_account: Buckets<AccountId, Vec<PaymentNumber>>,
    unfinished: Arc<BTreeSet<PaymentNumber>>,
}

/// The cell's `n`-th payment, from 1.
fn nth(cell: CellId, n: u64) -> PaymentNumber {
    PaymentNumber(n * STRIDE + u64::from(cell.0))
}

impl Payments {
    pub(crate) fn get(&self, number: PaymentNumber) -> Option<&Payment> {
        self.all.get(&number)
    }

    pub(crate) fn by_id(&self, id: PaymentId) -> Option<&Payment> {
        self.of_account(id.account).find(|payment| payment.call.id == id)
    }

    /// Newest first.
    pub(crate) fn of_account(&self, account: AccountId) -> impl Iterator<Item = &Payment> {
        self.by_account.get(&account).into_iter().flatten().rev().filter_map(|number| self.get(*number))
    }

    /// Oldest first.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Payment> {
        self.all.after(None).map(|(_, payment)| payment)
    }

    /// Oldest first.
    pub(crate) fn unfinished(&self) -> impl DoubleEndedIterator<Item = &Payment> {
        self.unfinished.iter().filter_map(|number| self.get(*number))
    }

    /// The cell's next payment, which is not stored yet.
    pub(crate) fn draft(&self, now: Stamp, cell: CellId, call: NewPayment) -> Payment {
        Payment {
            number: nth(cell, self.all.count() + 1),
            call,
            created: now,
            updated: now,
            awaits_approval: false,
            sent: None,
            provider_id: None,
            checkout: None,
            facts: Facts::default(),
        }
    }

    pub(crate) fn store(&mut self, payment: Payment) {
        let (number, account) = (payment.number, payment.call.id.account);
        match (payment.status().is_unfinished(), self.unfinished.contains(&number)) {
            (true, false) => drop(Arc::make_mut(&mut self.unfinished).insert(number)),
            (false, true) => drop(Arc::make_mut(&mut self.unfinished).remove(&number)),
            (true, true) | (false, false) => {}
        }
        if self.all.insert(number, payment).is_none() {
            match self.by_account.get_mut(&account) {
                Some(numbers) => numbers.push(number),
                None => drop(self.by_account.insert(account, vec![number])),
            }
        }
    }

    pub(crate) fn balance(&self, provider: Provider) -> i128 {
        self.balances[provider as usize]
    }

    pub(crate) fn add_to_balance(&mut self, provider: Provider, amount: Minor) {
        self.balances[provider as usize] += i128::from(amount.0);
    }

    pub(crate) fn unplayed(&self, account: AccountId) -> Minor {
        self.unplayed.get(&account).copied().unwrap_or_default()
    }

    pub(crate) fn set_unplayed(&mut self, account: AccountId, amount: Minor) {
        if amount.is_positive() {
            self.unplayed.insert(account, amount);
        } else if self.unplayed.get(&account).is_some() {
            self.unplayed.remove(&account);
        }
    }

    /// Newest first.
    pub(crate) fn find(&self, cell: CellId, query: &PaymentQuery) -> Paged<PaymentView, PaymentKey> {
        let candidates: Box<dyn Iterator<Item = &Payment>> = match (query.account, query.status) {
            (Some(account), _) => Box::new(self.of_account(account)),
            (None, Some(status)) if status.is_unfinished() => Box::new(self.unfinished().rev()),
            (None, _) => {
                let count = query.before.map_or(self.all.count(), |before| self.count_before(cell, before));
                Box::new((1..=count).rev().filter_map(move |n| self.get(nth(cell, n))))
            }
        };
        let keys = candidates.map(key).skip_while(|key| query.before.is_some_and(|before| *key >= before));
        let is_selected = |payment: &&Payment| query.status.is_none_or(|status| status == payment.status());
        Paged::scan(keys, query.limit, |(_, number)| self.get(number).filter(is_selected).map(Payment::view))
    }

    /// A binary search: keys rise with the numbers.
    fn count_before(&self, cell: CellId, before: PaymentKey) -> u64 {
        let (mut low, mut high) = (0, self.all.count());
        while low < high {
            let middle = (low + high).div_ceil(2);
            if self.get(nth(cell, middle)).is_some_and(|payment| key(payment) < before) {
                low = middle;
            } else {
                high = middle - 1;
            }
        }
        low
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.count() == 0
    }

    pub(crate) fn chunks(&self, rules: &Rules) -> impl Iterator<Item = Vec<u8>> + Send {
        let later = (rules.payment_safeguards).then(|| self.marks.chunks().chain(self.unplayed.chunks()));
        iter::once(plain::write(&self.balances, Vec::new())).chain(self.all.chunks()).chain(later.into_iter().flatten())
    }

    pub(crate) fn read(&mut self, bytes: &mut &[u8], rules: &Rules) -> Result<(), ReadError> {
        self.balances = take(bytes)?;
        let stored = Buckets::<PaymentNumber, Payment>::read(bytes)?;
        stored.after(None).for_each(|(_, payment)| self.store(payment.clone()));
        if rules.payment_safeguards {
            (self.marks, self.unplayed) = (Buckets::read(bytes)?, Buckets::read(bytes)?);
        }
        Ok(())
    }
}

fn key(payment: &Payment) -> PaymentKey {
    (payment.created, payment.number)
}
