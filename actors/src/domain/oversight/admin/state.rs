//! A cell's administrative state, and its encoding in a snapshot.

use std::{collections::BTreeMap, iter, sync::Arc};

use stakehold_raft::{machine::Stamp, plain};

use super::{Direction, Policy, Staff, StaffId, Standing, act::Acts, approval::Approvals, restrictions::Restrictions};
use crate::domain::{
    containers::buckets::Buckets,
    types::{AccountId, Refusal},
};

/// Each part is copied on its first write after a freeze.
#[derive(Clone, Debug, Default)]
pub(in crate::domain) struct AdminState {
    pub policy: Policy,
    pub staff: Arc<BTreeMap<StaffId, Staff>>,
    pub approvals: Arc<Approvals>,
    pub acts: Arc<Acts>,
    pub accounts: Buckets<AccountId, Restrictions>,
}

impl AdminState {
    pub fn standing(&self, account: AccountId) -> Standing {
        self.accounts.get(&account).map_or(Standing::Active, |restrictions| restrictions.standing)
    }

    pub fn held_until(&self, account: AccountId) -> Stamp {
        self.accounts.get(&account).map_or(0, |restrictions| restrictions.held_until)
    }

    pub fn check_payment(&self, now: Stamp, account: AccountId, direction: Direction) -> Result<(), Refusal> {
        self.accounts.get(&account).map_or(Ok(()), |restrictions| restrictions.check_payment(now, direction))
    }

    pub fn restrictions(&mut self, account: AccountId) -> &mut Restrictions {
        if self.accounts.get(&account).is_none() {
            self.accounts.insert(account, Restrictions::default());
        }
        self.accounts.get_mut(&account).expect("inserted above")
    }

    /// Staff come only with acts.
    pub fn is_empty(&self) -> bool {
        self.acts.count() + self.approvals.count() + self.accounts.count() == 0 && self.policy == Policy::default()
    }

    pub fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        let small = (&self.policy, &*self.staff, &*self.approvals, &*self.acts);
        iter::once_with(move || plain::write(&small, Vec::new())).chain(self.accounts.chunks())
    }

    pub fn read(bytes: &mut &[u8]) -> Result<Self, postcard::Error> {
        let ((policy, staff, approvals, acts), rest) = postcard::take_from_bytes(bytes)?;
        *bytes = rest;
        let (staff, approvals, acts) = (Arc::new(staff), Arc::new(approvals), Arc::new(acts));
        Ok(Self { policy, staff, approvals, acts, accounts: Buckets::read(bytes)? })
    }
}
