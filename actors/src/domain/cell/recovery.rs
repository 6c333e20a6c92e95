//! Prepares a cell that was restored from a backup. Clients have seen more than the cell has, so nothing in it may act
//! on its old state, and no id or sequence may be used a second time.
//!
//! These methods run outside the log, on the one copy from which all replicas start.

use std::sync::Arc;

use stakehold_raft::{Out, machine::Stamp};

use super::{
    Cell,
    accounts::{deposit_content, withdrawal_content},
    apply_context::ApplyContext,
};
use crate::domain::{
    customers::{login::Holder, person::Identity},
    past::format,
    retries::references::{Key, Known, Stored},
    staff::{Policy, Safeguards},
    types::{AccountId, HOME, MarketId, MarketStatus, Minor, Reference, StaffId, content::ANY_CONTENT},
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
        self.with_context(stamp, out, |cell, ctx| cell.raise(ctx, format::NEWEST));
        self.has_unpaid_withdrawals |=
            latest.is_some_and(|cell| cell.has_unpaid_withdrawals().unwrap_or_else(|| cell.has_unpaid_receipts()));
        self.head.orders = latest.map_or(0, |cell| cell.head.orders).max(self.head.orders) + ORDERS_JUMP;
        self.head.markets = latest.map_or(0, |cell| cell.head.markets).max(self.head.markets) + MARKETS_JUMP;
        let last_ticket = latest.map_or(0, |cell| cell.sportsbook.house.last_ticket);
        self.sportsbook.house.last_ticket = last_ticket.max(self.sportsbook.house.last_ticket) + ORDERS_JUMP;
        let mut recovered = Recovered::default();
        for holder in self.logins.revoke_as_in(latest.map(|cell| &cell.logins)) {
            match holder {
                Holder::Account(account) => recovered.passwords_removed.push(account),
                Holder::Staff(staff) => recovered.staff_passwords_removed.push(staff),
            }
        }
        self.with_context(stamp, out, |cell, ctx| cell.recover_admin(ctx, latest));
        if let Some(latest) = latest {
            self.with_context(stamp, out, |cell, ctx| cell.recover_protection(ctx, latest));
            self.recover_cases(stamp, latest);
        }
        self.with_context(stamp, out, |cell, ctx| cell.recover_payments(ctx, latest));
        self.recover_log(latest);
        self.stop_rests();
        for id in self.markets.live_after(None).collect::<Vec<_>>() {
            let slot = self.markets.get_mut(&id).expect("it was listed");
            Arc::make_mut(&mut slot.market).skip_sequences(latest.and_then(|cell| cell.market(id)), SEQUENCE_JUMP);
            let (status, accounts) = (slot.market.status(), slot.market.accounts_with_unmatched());
            if matches!(status, MarketStatus::Open | MarketStatus::Suspended) {
                // On a suspended market, this keeps a running reconciliation from reopening it.
                self.with_context(stamp, out, |cell, ctx| cell.suspend(ctx, id)).expect("the market can be suspended");
            }
            recovered.suspended.extend((status == MarketStatus::Open).then_some(id));
            for (account, orders) in accounts.into_iter().filter(|_| status != MarketStatus::Closed) {
                self.with_context(stamp, out, |cell, ctx| cell.cancel_all_here(ctx, account, id));
                recovered.orders_cancelled += orders;
            }
        }
        recovered
    }

    /// Expires the proposals, and applies what `latest` has restricted: roles, the policy and accounts.
    fn recover_admin(&mut self, ctx: &mut ApplyContext<'_>, latest: Option<&Cell>) {
        self.expire_approvals(ctx.stamp);
        let mut later = latest.unwrap_or(self).admin.clone();
        if latest.is_some_and(|cell| !cell.rules.bounded_acts) {
            later.grant_odds();
        }
        if later.policy.four_eyes || later.safeguards.binds_staff || later.approvals.count() > 0 {
            Arc::make_mut(&mut self.admin.approvals).skip_ids(&later.approvals, APPROVALS_JUMP);
        }
        for (id, staff) in Arc::make_mut(&mut self.admin.staff) {
            staff.roles = later.staff.get(id).map_or(staff.roles, |later| staff.roles.common(later.roles));
        }
        if self.head.id == HOME && later.policy.four_eyes && !self.admin.policy.four_eyes {
            // Refused if the restored state has too few admins to approve anything.
            let _ = self.set_policy(ctx, later.policy, None);
        }
        let (own, rest_s) = (self.admin.policy, self.admin.policy.rest_s.max(later.policy.rest_s));
        let policy = Policy {
            payment_threshold: own.payment_threshold.min(later.policy.payment_threshold),
            market_threshold: own.market_threshold.min(later.policy.market_threshold),
            rest_s: if rest_s >= self.admin.payout_rest_s() { rest_s } else { own.rest_s },
            ..own
        };
        let binds_staff = self.admin.safeguards.binds_staff || later.safeguards.binds_staff;
        if self.head.id == HOME && (policy, binds_staff) != (own, self.admin.safeguards.binds_staff) {
            let is_inherited = self.admin.safeguards.is_inherited && !binds_staff;
            let safeguards = Safeguards { binds_staff, is_inherited, ..self.admin.safeguards };
            self.set_policy(ctx, policy, Some(safeguards)).expect("each value has been in force");
        }
        for account in Vec::from_iter(self.accounts()) {
            if let Some(cap) = latest.and_then(|cell| cell.wallets.get(account)?.cap) {
                self.wallets.change(account, |wallet| wallet.cap = Some(wallet.cap.map_or(cap, |own| own.min(cap))));
            }
        }
        self.admin.people.care.tighten_as_in(&later.people.care);
        for (&account, person) in later.people.accounts.iter() {
            if person.identity == Identity::Rejected && self.wallets.get(account).is_some() {
                self.set_identity(ctx, account, (Identity::Rejected, None), None).expect("the account exists");
            }
        }
        for (&account, restrictions) in later.accounts.iter() {
            if self.wallets.get(account).is_none() {
                continue;
            }
            let own = self.admin.restrictions(account);
            own.held_until = own.held_until.max(restrictions.held_until);
            if restrictions.standing.is_relaxed_by(own.standing) {
                self.set_standing(ctx, account, restrictions.standing);
            }
        }
    }

    /// Whether this cell has paid that withdrawal, so that a later command for it was a retry.
    pub fn has_withdrawn(&self, account: AccountId, amount: Minor, reference: &Reference) -> bool {
        self.has_receipt(account, reference, withdrawal_content(amount))
    }

    /// As [`has_withdrawn`](Self::has_withdrawn), for a deposit.
    pub fn has_deposited(&self, account: AccountId, amount: Minor, reference: &Reference) -> bool {
        self.has_receipt(account, reference, deposit_content(amount))
    }

    /// Whether the operator has used this reference for a market of this cell.
    pub fn has_operator_call(&self, reference: &Reference) -> bool {
        self.lookup_call(Key::operator(reference), ANY_CONTENT) != Known::New
    }

    fn has_receipt(&self, account: AccountId, reference: &Reference, content: u64) -> bool {
        matches!(self.lookup_call(Key::wallet(account, reference), content), Known::Same(Stored::Wallet { .. }))
    }
}
