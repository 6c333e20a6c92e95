//! What an account's holder is told by mail. A notice waits in the account's cell until the mail server has taken it.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Customers, login::LoginAction};
use crate::domain::{
    base::Base,
    types::{AccountId, Minor},
};

/// Notices of withdrawals that wait for one account. Of each other kind one waits, so a flood cannot push it out.
pub(crate) const WITHDRAWALS_MAX: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Notice {
    Password,
    Factors,
    Key,
    Reset,
    Withdrawal(Minor),
}

impl Notice {
    pub fn of(action: &LoginAction) -> Option<Self> {
        match action {
            LoginAction::SetPassword { .. } | LoginAction::Redeem { .. } => Some(Self::Password),
            LoginAction::AddFactor { .. } | LoginAction::RemoveFactor { .. } | LoginAction::SetRecoveryCodes(_) => {
                Some(Self::Factors)
            }
            LoginAction::AddKey { .. } => Some(Self::Key),
            _ => None,
        }
    }
}

impl Customers {
    /// Does nothing for an account that has confirmed no address.
    pub(crate) fn notify(&mut self, base: &Base, now: Stamp, account: AccountId, notice: Notice) {
        let has_address = self.people.accounts.get(&account).is_some_and(|person| person.details.is_some());
        if !has_address || !base.rules.customer_safeguards {
            return;
        }
        let waiting = self.people.care.notices.get_or_default(account);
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
        let notices = &mut self.people.care.notices;
        if let Some(waiting) = notices.get_mut(&account) {
            waiting.retain(|(own, _)| *own != at);
            if waiting.is_empty() {
                notices.remove(&account);
            }
        }
    }

    /// The oldest of each account.
    pub fn waiting_notices(&self) -> impl Iterator<Item = (AccountId, Stamp, Notice)> {
        let all = self.people.care.notices.iter();
        all.filter_map(|(account, waiting)| waiting.first().map(|(at, notice)| (*account, *at, *notice)))
    }
}
