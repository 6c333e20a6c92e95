//! The cell's [logins](crate::domain::login).

use stakehold_raft::machine::Stamp;

use super::Cell;
use crate::domain::{
    command::Verdict,
    format,
    login::{LoginAction, LoginCommand, LoginView, NameKey},
    types::{AccountId, Refusal},
};

impl Cell {
    pub(super) fn change_login(&mut self, now: Stamp, command: LoginCommand) -> Result<Verdict, Refusal> {
        if self.format < format::LOGINS {
            return Err(Refusal::WrongState);
        }
        // A name's cell is not its account's.
        if !matches!(command.action, LoginAction::ClaimName(_)) && self.wallets.get(command.account).is_none() {
            return Err(Refusal::UnknownAccount);
        }
        Ok(Verdict::Login(self.logins.apply(now, command)))
    }

    /// `None` for an unknown account.
    pub fn login(&self, account: AccountId) -> Option<LoginView> {
        self.wallets.get(account).map(|_| self.logins.view(account))
    }

    pub fn owner_of(&self, name: NameKey) -> Option<AccountId> {
        self.logins.owner(name)
    }
}
