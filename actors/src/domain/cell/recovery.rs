//! Prepares a cell that was restored from a backup. Clients have seen more than the cell has, so nothing in it may act
//! on its old state, and no id or sequence may be used a second time.
//!
//! These methods run outside the log, on the one copy from which all replicas start.

use std::sync::Arc;

use stakehold_raft::{Out, machine::Stamp};

use super::{Cell, context::Context};
use crate::domain::{
    customers::login::Holder,
    lifecycle::suspend,
    past,
    staff::{Policy, Safeguards},
    state::{State, Subjects},
    types::{AccountId, HOME, MarketId, MarketStatus, Minor, Reference, StaffId},
};

/// The margins by which numbers jump beyond the newest that the backup has, for what was never shipped. Order and ticket
/// numbers have 40 bits, which leaves room for about a thousand restores.
const ORDERS_JUMP: u64 = 1_000_000_000;
const MARKETS_JUMP: u64 = 10_000;
const APPROVALS_JUMP: u64 = 10_000;
const SEQUENCE_JUMP: u64 = 1_000_000_000;

/// What [`Cell::recover`] has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovered {
    pub suspended: Vec<MarketId>,
    pub orders_cancelled: u64,
    /// The accounts whose password was changed or removed after the cut. They now have none.
    pub passwords_removed: Vec<AccountId>,
    /// The same for staff.
    pub staff_passwords_removed: Vec<StaffId>,
}

impl Cell {
    /// Raises the format, lets all numbers jump, suspends the open markets, cancels all unmatched orders, and ends the
    /// sessions. `latest` is the newest known state of this cell; credentials that it has revoked are revoked here.
    pub fn recover(&mut self, stamp: Stamp, latest: Option<&Cell>, out: &mut Out<Self>) -> Recovered {
        let latest = latest.map(|cell| &cell.state);
        self.turn(stamp, out, |subjects, turn| past::raise(turn, subjects, past::NEWEST));
        let mut recovered = skip_past(&mut self.state, latest);
        self.turn(stamp, out, |subjects, turn| subjects.recover_admin(turn, latest));
        if let Some(latest) = latest.map(|latest| &latest.subjects.customers) {
            self.turn(stamp, out, |subjects, turn| subjects.customers.recover_protection(turn, latest));
            self.turn(stamp, out, |subjects, turn| subjects.customers.recover_cases(turn, latest));
        }
        let payments = latest.map(|latest| (&latest.subjects.payments, &latest.base.verdicts));
        self.turn(stamp, out, |subjects, turn| {
            subjects.payments.recover_payments(turn, &mut subjects.customers, payments)
        });
        self.state.base.ledger.recover_log(latest.map(|latest| &latest.base.ledger));
        self.state.subjects.lifecycle.stop_rests();
        for id in Vec::from_iter(self.state.base.markets.live_after(None)) {
            let market = Arc::make_mut(&mut self.state.base.markets.slot_mut(id).expect("it was listed").market);
            market.skip_sequences(latest.and_then(|latest| latest.base.markets.get(id)), SEQUENCE_JUMP);
            let (status, accounts) = (market.status(), market.accounts_with_unmatched());
            if matches!(status, MarketStatus::Open | MarketStatus::Suspended) {
                // On a suspended market, this keeps a running reconciliation from reopening it.
                self.turn(stamp, out, |subjects, turn| suspend(turn, &mut subjects.book, id))
                    .expect("the market can be suspended");
            }
            recovered.suspended.extend((status == MarketStatus::Open).then_some(id));
            for (account, orders) in accounts.into_iter().filter(|_| status != MarketStatus::Closed) {
                self.turn(stamp, out, |_, turn| turn.cancel_all_here(account, id));
                recovered.orders_cancelled += orders;
            }
        }
        recovered
    }

    /// Runs outside the log, like [`recover`](Self::recover). The account need not exist yet.
    pub fn note_lost_withdrawal(&mut self, account: AccountId, amount: Minor, reference: Reference) {
        if !self.state.subjects.payments.is_lost_withdrawal(account, amount, &reference) {
            Arc::make_mut(&mut self.state.subjects.payments.lost_withdrawals)
                .entry(account)
                .or_default()
                .push((reference, amount));
        }
    }
}

impl Subjects {
    /// Expires the proposals, and applies what `latest` has restricted: roles, the policy and accounts.
    fn recover_admin(&mut self, turn: &mut Context<'_>, latest: Option<&State>) {
        // Any pending command may already have run in the old cluster.
        turn.expire_where(|_| true);
        let mut later = latest.map_or(&self.admin, |latest| &latest.subjects.admin).clone();
        let approvals = latest.map_or(&*turn.approvals, |latest| &latest.approvals).clone();
        if latest.is_some_and(|latest| !latest.base.rules.bounded_acts) {
            later.grant_odds();
        }
        if later.policy.four_eyes || later.safeguards.binds_staff || approvals.count() > 0 {
            Arc::make_mut(turn.approvals).skip_ids(&approvals, APPROVALS_JUMP);
        }
        for (id, staff) in Arc::make_mut(&mut self.admin.staff) {
            staff.roles = later.staff.get(id).map_or(staff.roles, |later| staff.roles.common(later.roles));
        }
        if turn.id == HOME && later.policy.four_eyes && !self.admin.policy.four_eyes {
            // Refused if the restored state has too few admins to approve anything.
            let _ = self.admin.set_policy(turn, &self.customers, later.policy, None);
        }
        let (own, rest_s) = (self.admin.policy, self.admin.policy.rest_s.max(later.policy.rest_s));
        let policy = Policy {
            payment_threshold: own.payment_threshold.min(later.policy.payment_threshold),
            market_threshold: own.market_threshold.min(later.policy.market_threshold),
            rest_s: if rest_s >= self.admin.payout_rest_s() { rest_s } else { own.rest_s },
            ..own
        };
        let binds_staff = self.admin.safeguards.binds_staff || later.safeguards.binds_staff;
        if turn.id == HOME && (policy, binds_staff) != (own, self.admin.safeguards.binds_staff) {
            let is_inherited = self.admin.safeguards.is_inherited && !binds_staff;
            let safeguards = Safeguards { binds_staff, is_inherited, ..self.admin.safeguards };
            self.admin
                .set_policy(turn, &self.customers, policy, Some(safeguards))
                .expect("each value has been in force");
        }
        if let Some(latest) = latest {
            turn.wallets.recover_caps(&latest.base.wallets);
        }
        let later = latest.map_or(&self.customers, |latest| &latest.subjects.customers).clone();
        self.customers.recover_accounts(turn, &later);
    }
}

/// Lets the numbers jump, and ends the sessions and the credentials that `latest` has revoked.
fn skip_past(State { base, subjects, .. }: &mut State, latest: Option<&State>) -> Recovered {
    let later = |number: fn(&State) -> u64| latest.map_or(0, number);
    base.markets.last_order = later(|it| it.base.markets.last_order).max(base.markets.last_order) + ORDERS_JUMP;
    base.markets.last_market = later(|it| it.base.markets.last_market).max(base.markets.last_market) + MARKETS_JUMP;
    let house = &mut subjects.book.house;
    house.last_ticket = later(|it| it.subjects.book.house.last_ticket).max(house.last_ticket) + ORDERS_JUMP;
    subjects.payments.has_unpaid_withdrawals |=
        latest.is_some_and(|State { base, subjects: Subjects { payments, .. }, .. }| {
            payments.has_unpaid_withdrawals(base).unwrap_or_else(|| payments.has_unpaid_receipts(base))
        });
    let mut recovered = Recovered::default();
    for holder in subjects.customers.logins.revoke_as_in(latest.map(|it| &it.subjects.customers.logins)) {
        match holder {
            Holder::Account(account) => recovered.passwords_removed.push(account),
            Holder::Staff(staff) => recovered.staff_passwords_removed.push(staff),
        }
    }
    recovered
}
