//! A cell's administrative state, and its encoding in a snapshot.

use std::{collections::BTreeMap, iter, sync::Arc};

use stakehold_raft::{
    machine::Stamp,
    plain::{self, ReadError},
};

use super::approvals::Approvals;
use crate::domain::{
    acts::Acts,
    containers::buckets::Buckets,
    corrections::Corrections,
    customers::{
        person::{Gate, People},
        restrictions::{Direction, Restrictions, Standing},
    },
    payments::PaymentNumber,
    rules::Rules,
    staff::{Heartbeats, PAYOUT_REST_S, Policy, Safeguards, SoloTotals, Staff, Tallies},
    types::{AccountId, Actor, EventId, Refusal, StaffId},
};

/// Each part is copied on its first write after a freeze.
#[derive(Clone, Debug, Default)]
pub(crate) struct AdminState {
    pub policy: Policy,
    pub staff: Arc<BTreeMap<StaffId, Staff>>,
    pub approvals: Arc<Approvals>,
    pub acts: Arc<Acts>,
    pub accounts: Buckets<AccountId, Restrictions>,
    /// This and the following are empty before [`oversight_safeguards`](crate::domain::rules::Rules::oversight_safeguards).
    pub solo: Arc<SoloTotals>,
    /// Who requested each unfinished withdrawal, unless the customer did.
    pub requesters: Arc<BTreeMap<PaymentNumber, Actor>>,
    pub heartbeats: Arc<Heartbeats>,
    /// The service keys that have changed each event or its markets.
    pub feeders: Buckets<EventId, Vec<StaffId>>,
    pub people: People,
    pub corrections: Arc<Corrections>,
    /// This and the following are from format 13, and a snapshot has them at its end.
    pub safeguards: Safeguards,
    pub tallies: Arc<Tallies>,
    /// The last timeout of each feed that has not disarmed its heartbeat.
    pub feed_timeouts: BTreeMap<StaffId, u64>,
}

impl AdminState {
    pub fn standing(&self, account: AccountId) -> Standing {
        self.accounts.get(&account).map_or(Standing::Active, |restrictions| restrictions.standing)
    }

    /// Whether four eyes apply to what this actor does.
    pub fn binds(&self, actor: Actor) -> bool {
        self.policy.four_eyes || self.safeguards.binds_staff && matches!(actor, Actor::Staff(_))
    }

    /// The seconds for which winnings rest before a provider or staff pay them.
    pub fn payout_rest_s(&self) -> u32 {
        if self.policy.rest_s == 0 && self.safeguards.rests_payouts { PAYOUT_REST_S } else { self.policy.rest_s }
    }

    /// Migrates the service keys, so that those that could send prices still can.
    pub fn grant_odds(&mut self) {
        Arc::make_mut(&mut self.staff).iter_mut().for_each(|(id, holder)| holder.roles = holder.roles.upgraded(*id));
    }

    pub fn held_until(&self, account: AccountId) -> Stamp {
        self.accounts.get(&account).map_or(0, |restrictions| restrictions.held_until)
    }

    pub fn check_payment(&self, now: Stamp, account: AccountId, direction: Direction) -> Result<(), Refusal> {
        self.accounts.get(&account).map_or(Ok(()), |restrictions| restrictions.check_payment(now, direction))?;
        self.people.require(account, if direction == Direction::Deposit { Gate::Deposits } else { Gate::Withdrawals })
    }

    pub fn restrictions(&mut self, account: AccountId) -> &mut Restrictions {
        if self.accounts.get(&account).is_none() {
            self.accounts.insert(account, Restrictions::default());
        }
        self.accounts.get_mut(&account).expect("inserted above")
    }

    /// Staff, their totals, requesters and feeders come only with acts.
    pub fn is_empty(&self) -> bool {
        self.acts.count() + self.approvals.count() + self.accounts.count() == 0
            && self.policy == Policy::default()
            && *self.heartbeats == Heartbeats::default()
            && self.people.is_empty()
            && *self.corrections == Corrections::default()
    }

    pub fn chunks(&self, rules: &Rules) -> impl Iterator<Item = Vec<u8>> + Send {
        let small = (&self.policy, &*self.staff, &*self.approvals, &*self.acts);
        let safeguards = (rules.oversight_safeguards).then_some((&*self.solo, &*self.requesters, &*self.heartbeats));
        iter::once_with(move || plain::write(&small, Vec::new()))
            .chain(self.accounts.chunks())
            .chain(safeguards.into_iter().map(|parts| plain::write(&parts, Vec::new())))
            .chain(safeguards.into_iter().flat_map(|_| self.feeders.chunks().chain(self.people.chunks())))
            .chain(safeguards.into_iter().map(|_| plain::write(&*self.corrections, Vec::new())))
    }

    pub fn read(bytes: &mut &[u8], rules: &Rules) -> Result<Self, ReadError> {
        let ((policy, staff, approvals, acts), rest) = postcard::take_from_bytes(bytes)?;
        *bytes = rest;
        let (staff, approvals, acts) = (Arc::new(staff), Arc::new(approvals), Arc::new(acts));
        let accounts = Buckets::read(bytes)?;
        let (mut solo, mut requesters, mut heartbeats, mut feeders, mut people, mut corrections) = Default::default();
        if rules.oversight_safeguards {
            ((solo, requesters, heartbeats), *bytes) = postcard::take_from_bytes(bytes)?;
            (feeders, people) = (Buckets::read(bytes)?, People::read(bytes)?);
            (corrections, *bytes) = postcard::take_from_bytes(bytes)?;
        }
        let (solo, requesters, heartbeats) = (Arc::new(solo), Arc::new(requesters), Arc::new(heartbeats));
        let corrections = Arc::new(corrections);
        Ok(Self {
            policy,
            staff,
            approvals,
            acts,
            accounts,
            solo,
            requesters,
            heartbeats,
            feeders,
            people,
            corrections,
            ..Self::default()
        })
    }
}
