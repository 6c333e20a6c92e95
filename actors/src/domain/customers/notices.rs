//! What an account's holder is told by mail. A notice waits in the account's cell until the mail server has taken it.

use serde::{Deserialize, Serialize};

use super::login::LoginAction;
use crate::domain::types::Minor;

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
