//! Keeps the [notices](crate::domain::customers::notices) that wait for the mail server.

use stakehold_raft::machine::Stamp;

use super::Cell;
use crate::domain::{
    customers::notices::{Notice, WITHDRAWALS_MAX},
    types::AccountId,
};

impl Cell {
    /// Does nothing for an account that has confirmed no address.
    pub(super) fn notify(&mut self, now: Stamp, account: AccountId, notice: Notice) {
        let has_address = self.admin.people.accounts.get(&account).is_some_and(|person| person.details.is_some());
        if !has_address || !self.rules.customer_safeguards {
            return;
        }
        let waiting = self.admin.people.care.notices.get_or_default(account);
        let is_withdrawal = |notice: &Notice| matches!(notice, Notice::Withdrawal(_));
        // The oldest may be on its way already, and so says nothing of what happens now.
        let behind = waiting.iter().skip(1).map(|(_, notice)| notice);
        let has_room = match notice {
            Notice::Withdrawal(_) => behind.filter(|other| is_withdrawal(other)).count() < WITHDRAWALS_MAX,
            _ => behind.into_iter().all(|other| *other != notice),
        };
        // The time names the notice, so no two share one.
        let at = waiting.last().map_or(now, |(last, _)| now.max(last.saturating_add(1)));
        waiting.extend(has_room.then_some((at, notice)));
    }

    pub(super) fn end_notice(&mut self, account: AccountId, at: Stamp) {
        let notices = &mut self.admin.people.care.notices;
        if let Some(waiting) = notices.get_mut(&account) {
            waiting.retain(|(own, _)| *own != at);
            if waiting.is_empty() {
                notices.remove(&account);
            }
        }
    }

    /// The oldest of each account.
    pub fn waiting_notices(&self) -> impl Iterator<Item = (AccountId, Stamp, Notice)> {
        let all = self.admin.people.care.notices.iter();
        all.filter_map(|(account, waiting)| waiting.first().map(|(at, notice)| (*account, *at, *notice)))
    }
}
