//! Logins of accounts and staff: user names, password hashes, second factors, keys, sessions and lock-out.
//!
//! A login lives in its [`Holder`]'s cell, and a user name in the cell of its hash. Logging in has these steps:
//!
//! 1. [`LoginAction::Begin`] counts a failure and returns the password's hash. Counting first means that neither a
//!    crash nor parallel guesses at several nodes can evade the lock-out.
//! 2. The node checks the password, which is too slow for `apply`.
//! 3. If the second factor comes in a later request, [`LoginAction::Pause`] stores a ticket for it. Any node can
//!    [`Resume`](LoginAction::Resume) the attempt, once.
//! 4. [`LoginAction::Finish`] uses up the factor, resets the count and stores the session, unless the credentials have
//!    changed meanwhile.

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, Cells, ids::kind, machine::Stamp};

use super::{
    credentials::{Digest, NameKey, Network, PasswordHash, Profile, Secret, Session, UserName},
    factors::{Enrolment, Factor, FactorKind, FactorLabel, FactorUse},
    keys::{Grant, Key, KeyKind},
    person::{Person, PersonAction},
    restrictions::Standing,
};
use crate::domain::{
    acts::Deed,
    containers::buckets::Keyed,
    types::{AccountId, Actor, HOME, Roles, StaffId},
};

/// Sessions per holder. A further login ends the one that would expire first.
pub(crate) const SESSIONS_MAX: usize = 16;
/// A session's life, from its login or its last keep-alive.
pub const SESSION_MS: u64 = 24 * 3_600_000;
/// The sessions of staff and browsers also end after this time without use.
pub(crate) const IDLE_MS: u64 = 30 * 60_000;
/// Time to present a second factor, or to confirm a new one.
pub(crate) const CHALLENGE_MS: u64 = 5 * 60_000;
/// The life of a reset code.
pub(crate) const RESET_MS: u64 = 72 * 3_600_000;

/// Whose login it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Holder {
    Account(AccountId),
    Staff(StaffId),
}

impl Holder {
    pub fn named_in(self, deed: Deed) -> Deed {
        match self {
            Self::Account(account) => deed.for_account(account),
            Self::Staff(staff) => deed.for_staff(staff),
        }
    }

    pub fn cell(self, cells: Cells) -> CellId {
        match self {
            Self::Account(account) => cells.cell_of(kind::ACCOUNT, account.0),
            Self::Staff(_) => HOME,
        }
    }
}

impl Keyed for Holder {
    fn bucket(&self) -> usize {
        let (Self::Account(AccountId(number)) | Self::Staff(StaffId(number))) = self;
        *number as usize
    }
}

/// A change of a login. Repeating one has no further effect on the login.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginCommand {
    pub holder: Holder,
    pub asker: Asker,
    pub action: LoginAction,
}

/// On whose authority a login changes. Nodes trust a credential for a lease, so the cell checks it again: a thief must
/// not add a key just after a revocation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Asker {
    /// A step of logging in or out.
    Node,
    /// The change is recorded as an act.
    Admin { actor: Actor, reason: String },
    /// The account's own bearer token. It can change nothing while the login is disabled.
    Token,
    /// One of the holder's sessions, which must be open. It survives the changes that end all others.
    Session(Digest),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginAction {
    /// Reserves a name for the holder, until the holder is erased. It must precede `SetPassword`.
    ClaimName(NameKey),
    /// Also ends the sessions and lifts any lock-out. Factors and keys stay.
    SetPassword {
        user: UserName,
        hash: PasswordHash,
    },
    SetProfile(Profile),
    /// Removes the password, factors, keys and sessions.
    Disable,
    /// Only a key of the kind `Api` has a grant.
    AddKey {
        kind: KeyKind,
        name: String,
        hash: Digest,
        grant: Option<Grant>,
    },
    RemoveKey {
        id: u32,
    },
    /// `attempt` is a random number that the next step repeats.
    Begin {
        name: NameKey,
        network: Network,
        attempt: u64,
    },
    /// `challenge` is the state of a passkey ceremony, or empty.
    Pause {
        attempt: u64,
        ticket: Digest,
        challenge: Secret,
    },
    /// Gives the paused attempt a new number.
    Resume {
        ticket: Digest,
        attempt: u64,
    },
    /// With `idles`, the session ends after [`IDLE_MS`] without use.
    Finish {
        attempt: u64,
        session: Digest,
        factor: Option<FactorUse>,
        idles: bool,
    },
    KeepAlive {
        session: Digest,
    },
    /// Records a use.
    Touch {
        session: Digest,
    },
    End {
        session: Digest,
    },
    /// Ends the session with this id, or else all but the asker's.
    EndSessions {
        id: Option<u32>,
    },
    /// Stores a TOTP seed or a passkey ceremony's state, in place of any other that is unconfirmed.
    Enrol {
        kind: FactorKind,
        secret: Secret,
    },
    /// Confirms the enrolment whose secret has that hash. The first factor also stores the recovery codes and ends the
    /// sessions.
    AddFactor {
        enrolment: Digest,
        name: String,
        secret: Secret,
        counter: u64,
        recovery_codes: Vec<Digest>,
    },
    /// Staff cannot remove their last factor.
    RemoveFactor {
        id: u32,
    },
    SetRecoveryCodes(Vec<Digest>),
    /// Sets a password with a reset code.
    Redeem {
        code: Digest,
        hash: PasswordHash,
    },
    Person(PersonAction),
}

/// What a node asks of the cell that holds a login or a name. Clients cannot send these.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginRequest {
    Change(Box<LoginCommand>),
    Read(LoginQuery),
}

/// Each returns the [`LoginOutcome`] of the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginQuery {
    Owner(NameKey),
    View(Holder),
    Enrolment(Holder),
    Factors(Holder),
    Person(AccountId),
    Namesakes(NameKey),
    /// The user whose password a reset code or a recovery link would set at this time.
    CodeUser(Holder, Digest, Stamp),
}

impl LoginRequest {
    pub fn cell(&self, cells: Cells) -> CellId {
        match self {
            Self::Change(command) => match &command.action {
                LoginAction::ClaimName(name) | LoginAction::Person(PersonAction::Enlist(name)) => name.cell(cells),
                _ => command.holder.cell(cells),
            },
            Self::Read(LoginQuery::Owner(name) | LoginQuery::Namesakes(name)) => name.cell(cells),
            Self::Read(LoginQuery::Person(account)) => Holder::Account(*account).cell(cells),
            Self::Read(
                LoginQuery::View(holder)
                | LoginQuery::Enrolment(holder)
                | LoginQuery::Factors(holder)
                | LoginQuery::CodeUser(holder, ..),
            ) => holder.cell(cells),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginOutcome {
    Done,
    /// The name is taken, a limit is reached, the login is locked or disabled, or the attempt, factor, code or session
    /// is unknown or used. Nothing changed.
    Denied,
    /// For `AddKey`: the key's id.
    Key(u32),
    /// For `Begin`: what the node must check.
    Challenge {
        hash: PasswordHash,
        certificates: Vec<Digest>,
        factors: Vec<Factor>,
    },
    Owner(Option<Holder>),
    View(Box<LoginView>),
    /// For `Resume`.
    Resumed {
        challenge: Secret,
        factors: Vec<Factor>,
    },
    Enrolment(Option<Enrolment>),
    /// For `AddFactor`: the factor's id, and whether the command's recovery codes were stored.
    Factor {
        id: u32,
        is_first: bool,
    },
    Factors(Vec<Factor>),
    Person(Box<Person>),
    Namesakes(Vec<AccountId>),
    User(UserName),
}

/// A login, without its secrets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginView {
    /// For an account, `None` while it has neither a password nor a reset code.
    pub user: Option<UserName>,
    pub has_password: bool,
    /// See [`Asker::Token`].
    pub is_disabled: bool,
    pub profile: Profile,
    pub keys: Vec<Key>,
    /// Some may have ended.
    pub sessions: Vec<Session>,
    /// The end of the latest lock-out, or 0.
    pub locked_until: Stamp,
    pub factors: Vec<FactorLabel>,
    pub recovery_codes: u32,
    /// An account's.
    pub standing: Standing,
    /// The end of the latest hold on an account's withdrawals, or 0.
    pub held_until: Stamp,
    /// Those in effect for a member of staff.
    pub roles: Roles,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum LoginKind {
    Login,
    /// A password, factor, key or set of recovery codes was added or replaced, or a factor was removed.
    Credentials,
}

impl LoginAction {
    /// `None` for the steps that only a login's holder takes.
    pub(crate) fn deed(&self) -> Option<Deed> {
        Some(match self {
            Self::SetPassword { .. } => Deed::new("set_password"),
            Self::SetProfile(_) => Deed::new("set_profile"),
            Self::Disable => Deed::new("disable_login"),
            Self::AddKey { .. } => Deed::new("add_key"),
            Self::RemoveKey { id } => Deed::new("revoke_key").with(format!("key {id}")),
            Self::EndSessions { .. } => Deed::new("end_sessions"),
            Self::ClaimName(_)
            | Self::Begin { .. }
            | Self::Pause { .. }
            | Self::Resume { .. }
            | Self::Finish { .. }
            | Self::KeepAlive { .. }
            | Self::Touch { .. }
            | Self::End { .. }
            | Self::Enrol { .. }
            | Self::AddFactor { .. }
            | Self::RemoveFactor { .. }
            | Self::SetRecoveryCodes(_)
            | Self::Person(_)
            | Self::Redeem { .. } => return None,
        })
    }
}
