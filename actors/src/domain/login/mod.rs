//! Logins: user names, password hashes, keys, sessions and lock-out.
//!
//! An account's login lives in the account's cell, and a user name in the cell of its hash. A login has three steps:
//!
//! 1. [`LoginAction::Begin`] counts a failure and returns the password's hash. Counting first means that neither a
//!    crash nor parallel guesses at several nodes can evade the lock-out.
//! 2. The node checks the password, which is too slow for `apply`.
//! 3. [`LoginAction::Finish`] resets the count and stores the session, unless the credentials have changed meanwhile.

mod credentials;
mod lockout;
mod state;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, Cells, ids::kind, machine::Stamp};

pub use self::{
    credentials::{Digest, Key, KeyKind, NameKey, Network, PasswordHash, Profile, Session, UserName},
    state::Logins,
};
use super::types::AccountId;

/// Sessions per account. A further login ends the one that would expire first.
pub const SESSIONS_MAX: usize = 16;
/// Application keys and client certificates per account.
pub const KEYS_MAX: usize = 16;
/// A session's life, from its login or its last keep-alive.
pub const SESSION_MS: u64 = 24 * 3_600_000;

/// A change of an account's login. Repeating one has no further effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginCommand {
    pub account: AccountId,
    pub action: LoginAction,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginAction {
    /// Reserves a name for the account, permanently. It must precede `SetPassword`.
    ClaimName(NameKey),
    /// Also ends all sessions and lifts any lock-out.
    SetPassword {
        user: UserName,
        hash: PasswordHash,
    },
    SetProfile(Profile),
    /// Removes the password, keys and sessions.
    Disable,
    AddKey {
        kind: KeyKind,
        name: String,
        hash: Digest,
    },
    RemoveKey {
        id: u32,
    },
    /// `attempt` is a random number that `Finish` repeats.
    Begin {
        name: NameKey,
        network: Network,
        attempt: u64,
    },
    Finish {
        attempt: u64,
        session: Digest,
    },
    KeepAlive {
        session: Digest,
    },
    End {
        session: Digest,
    },
}

/// What a node asks of the cell that holds a login or a name. Clients cannot send these.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginRequest {
    Change(Box<LoginCommand>),
    /// Returns [`LoginOutcome::Owner`].
    Owner(NameKey),
    /// Returns [`LoginOutcome::View`].
    View(AccountId),
}

impl LoginRequest {
    pub fn cell(&self, cells: Cells) -> CellId {
        let of_name = |name: &NameKey| cells.cell_of(kind::USER_NAME, name.prefix());
        match self {
            Self::Change(command) => match &command.action {
                LoginAction::ClaimName(name) => of_name(name),
                _ => cells.cell_of(kind::ACCOUNT, command.account.0),
            },
            Self::Owner(name) => of_name(name),
            Self::View(account) => cells.cell_of(kind::ACCOUNT, account.0),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginOutcome {
    Done,
    /// The name is taken, the keys are at their limit, the login is locked or disabled, or the attempt or session is
    /// unknown. Nothing changed.
    Denied,
    /// For `AddKey`: the key's id.
    Key(u32),
    /// For `Begin`: what the node must check.
    Challenge {
        hash: PasswordHash,
        certificates: Vec<Digest>,
    },
    Owner(Option<AccountId>),
    View(Box<LoginView>),
}

/// An account's login, without its password hash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginView {
    /// `None` while there is no password.
    pub user: Option<UserName>,
    pub profile: Profile,
    pub keys: Vec<Key>,
    /// Some may have expired.
    pub sessions: Vec<Session>,
    /// The end of the latest lock-out, or 0.
    pub locked_until: Stamp,
}
