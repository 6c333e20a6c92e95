//! The records of the fake payment provider, without I/O. `dev` serves them, and the simulator uses them directly.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    customers::cases::DAY_MS,
    types::{Flow, Minor},
};

use crate::protocol::payments::generic::{Dispute, Order, Page, Record, Status};

const PAGE: usize = 100;

/// Like a real provider, it forgets an idempotency key after a day, and would then pay a second time.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Books(Vec<Entry>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    record: Record,
    created: u64,
    updated: u64,
}

impl Books {
    /// Returns the record that the order's reference has created within a day, or else a new one, which is pending.
    pub fn create(&mut self, now: u64, order: Order) -> Record {
        let repeats = |entry: &&Entry| entry.record.reference == order.reference && now < entry.created + DAY_MS;
        if let Some(entry) = self.0.iter().find(repeats) {
            return entry.record.clone();
        }
        let Order { reference, flow, amount, currency, .. } = order;
        let record = Record {
            id: format!("fake_{}", self.0.len() + 1),
            reference,
            flow,
            amount,
            currency,
            status: Status::Pending,
            checkout_url: None,
            refunded: Minor::ZERO,
            disputes: Vec::new(),
        };
        self.0.push(Entry { record: record.clone(), created: now, updated: now });
        record
    }

    pub fn records(&self) -> impl Iterator<Item = &Record> {
        self.0.iter().map(|entry| &entry.record)
    }

    pub fn get(&self, reference: &str) -> Option<&Record> {
        self.records().find(|record| record.reference == reference)
    }

    /// Changes a record in any way, and returns it.
    pub fn change(&mut self, now: u64, reference: &str, change: impl FnOnce(&mut Record)) -> Option<Record> {
        let entry = self.0.iter_mut().find(|entry| entry.record.reference == reference)?;
        change(&mut entry.record);
        entry.updated = now;
        Some(entry.record.clone())
    }

    /// Ends a payment, unless it has ended.
    pub fn end(&mut self, now: u64, reference: &str, status: Status) -> Option<Record> {
        self.change(now, reference, |record| {
            if record.status == Status::Pending {
                record.status = status;
            }
        })
    }

    /// Refunds or disputes up to `amount` of what is left of a captured deposit.
    pub fn reverse(&mut self, now: u64, reference: &str, amount: Minor, is_dispute: bool) -> Option<Record> {
        self.change(now, reference, |record| match amount.min(Self::net(record)) {
            amount if !amount.is_positive() => {}
            amount if is_dispute => {
                let id = format!("{}_dispute_{}", record.id, record.disputes.len() + 1);
                record.disputes.push(Dispute { id, amount, won: false });
            }
            amount => record.refunded += amount,
        })
    }

    /// What the provider has collected for the exchange, less what it has paid out.
    pub fn balance(&self) -> Minor {
        self.records().map(Self::net).sum()
    }

    pub fn net(record: &Record) -> Minor {
        let disputed: Minor = record.disputes.iter().filter(|dispute| !dispute.won).map(|dispute| dispute.amount).sum();
        match (record.flow, record.status) {
            (Flow::Deposit, Status::Succeeded) => record.amount - record.refunded - disputed,
            (Flow::Withdrawal, Status::Succeeded) => -record.amount,
            (_, Status::Pending | Status::Failed | Status::Returned) => Minor::ZERO,
        }
    }

    /// The records that have changed since that time, from the position `cursor` on.
    pub fn list(&self, since: u64, cursor: usize) -> Page {
        let mut changed = self.0.iter().enumerate().skip(cursor).filter(|(_, entry)| entry.updated >= since);
        let payments = changed.by_ref().take(PAGE).map(|(_, entry)| entry.record.clone()).collect();
        Page { payments, next: changed.next().map(|(position, _)| position.to_string()) }
    }
}
