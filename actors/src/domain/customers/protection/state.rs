//! A cell's protection state, and its encoding in a snapshot.

use stakehold_raft::{machine::Stamp, plain::ReadError};

use super::{Exclusion, LimitKind, ProtectionChange, ProtectionEvent, ProtectionView, account::Protection};
use crate::domain::{
    containers::buckets::Buckets,
    types::{AccountId, Minor, Refusal},
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Protections {
    /// Only this cell's accounts.
    accounts: Buckets<AccountId, Protection>,
    /// The end of each time-out or exclusion, for the accounts of all cells.
    barred: Buckets<AccountId, Stamp>,
}

impl Protections {
    pub fn change(
        &mut self,
        now: Stamp,
        account: AccountId,
        change: ProtectionChange,
    ) -> Result<Vec<ProtectionEvent>, Refusal> {
        let mut protection = self.accounts.get(&account).cloned().unwrap_or_default();
        let events = protection.change(now, change)?;
        self.accounts.insert(account, protection);
        Ok(events)
    }

    pub fn is_relaxed_by(&self, account: AccountId, change: ProtectionChange) -> bool {
        self.accounts.get(&account).unwrap_or(&Protection::default()).is_relaxed_by(change)
    }

    /// The end of a local account's bar, if the other cells have not been told it.
    pub fn new_bar(&self, account: AccountId) -> Option<Stamp> {
        let until = self.accounts.get(&account)?.barred_until();
        (until != self.barred.get(&account).copied().unwrap_or_default()).then_some(until)
    }

    pub fn bar(&mut self, account: AccountId, until: Stamp) {
        self.barred.insert(account, until);
    }

    pub fn require_not_barred(&self, now: Stamp, account: AccountId) -> Result<(), Refusal> {
        if self.barred.get(&account).is_some_and(|until| now < *until) { Err(Refusal::Excluded) } else { Ok(()) }
    }

    /// The accounts of all cells that are barred now.
    pub fn barred(&self, now: Stamp) -> impl Iterator<Item = AccountId> {
        self.barred.iter().filter(move |(_, until)| now < **until).map(|(account, _)| *account)
    }

    pub fn check_deposit(&self, now: Stamp, account: AccountId, amount: Minor) -> Result<(), Refusal> {
        self.require_not_barred(now, account)?;
        let room = self.accounts.get(&account).and_then(|protection| protection.room(now, &[LimitKind::Deposit]));
        room.filter(|(room, _)| amount > *room).map_or(Ok(()), |(_, refusal)| Err(refusal))
    }

    pub fn count_deposit(&mut self, now: Stamp, account: AccountId, amount: Minor) {
        self.entry(account).deposits.add(now, amount);
    }

    /// The most money that the account's limits let it have in markets, and the refusal beyond that.
    pub fn cap(&self, now: Stamp, account: AccountId) -> Option<(Minor, Refusal)> {
        self.accounts.get(&account)?.room(now, &[LimitKind::Stake, LimitKind::Loss])
    }

    /// Counts a settlement or a correction. A negative `loss` is a win.
    pub fn count_result(&mut self, now: Stamp, account: AccountId, stake: Minor, loss: Minor) {
        // Reading first spares the copy on write for the many accounts without such limits.
        if self.cap(now, account).is_some() {
            self.entry(account).count_result(now, stake, loss);
        }
    }

    pub fn accounts(&self) -> impl Iterator<Item = AccountId> {
        self.accounts.iter().map(|(account, _)| *account)
    }

    /// Takes over what is stricter for the account in a `later` state, and returns what took effect.
    pub fn tighten_as_in(&mut self, now: Stamp, account: AccountId, later: &Self) -> Vec<ProtectionEvent> {
        later.accounts.get(&account).map_or(Vec::new(), |later| self.entry(account).tighten_as_in(now, later))
    }

    /// Gives the account the bars of another account of its person.
    pub fn share(
        &mut self,
        account: AccountId,
        time_out_ends: Stamp,
        exclusion: Option<Exclusion>,
    ) -> Vec<ProtectionEvent> {
        self.entry(account).share(time_out_ends, exclusion)
    }

    pub fn view(&self, now: Stamp, account: AccountId, in_markets: Minor) -> ProtectionView {
        self.accounts.get(&account).unwrap_or(&Protection::default()).view(now, account, in_markets)
    }

    fn entry(&mut self, account: AccountId) -> &mut Protection {
        self.accounts.get_or_default(account)
    }

    pub fn is_empty(&self) -> bool {
        self.accounts.count() + self.barred.count() == 0
    }

    pub fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        self.accounts.chunks().chain(self.barred.chunks())
    }

    pub fn read(bytes: &mut &[u8]) -> Result<Self, ReadError> {
        Ok(Self { accounts: Buckets::read(bytes)?, barred: Buckets::read(bytes)? })
    }
}
