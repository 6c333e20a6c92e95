//! The people behind accounts: what they gave when they registered, and whether it has been verified.
//!
//! A [`Person`] lives in the account's cell, and is written to no record of the journal. Registering takes three steps,
//! each of which can be repeated:
//!
//! 1. The address is claimed as a user name. If it is claimed already, the registration goes on with that account
//!    number, so that a crash leaves no address stuck and two registrations meet in one cell.
//! 2. [`PersonAction::Enlist`] adds the account to those with the same name and date of birth, in the cell of that hash.
//! 3. [`PersonAction::Register`] creates the wallet, the login and the person together, unless the account exists.

use core::fmt;

use serde::{Deserialize, Serialize};
use stakehold_raft::{machine::Stamp, plain::ReadError};

use super::{
    credentials::{Digest, NameKey, PasswordHash, UserName},
    links::{Links, Mark},
    notices::Notice,
    protection::Period,
};
use crate::domain::{
    containers::buckets::Buckets,
    listing::browse::push_folded,
    rules::Rules,
    types::{AccountId, Minor, Refusal},
};

/// Accounts with one name and date of birth.
pub const NAMESAKES_MAX: usize = 32;
const TITLES: [&str; 12] = ["mr", "mrs", "ms", "miss", "mx", "dr", "prof", "sir", "jr", "sr", "ii", "iii"];
/// The life of a code that recovers a password.
pub(crate) const RECOVERY_MS: u64 = 3_600_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Identity {
    #[default]
    Unverified,
    Pending,
    Verified,
    /// Neither deposits nor bets, whatever the [`Gates`] say.
    Rejected,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Gate {
    Deposits,
    Bets,
    Withdrawals,
}

/// What needs a verified identity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gates(u8);

impl Gates {
    pub const ALL: [Gate; 3] = [Gate::Deposits, Gate::Bets, Gate::Withdrawals];

    pub fn has(self, gate: Gate) -> bool {
        self.0 & 1 << gate as u8 != 0
    }

    pub fn list(self) -> Vec<Gate> {
        Self::ALL.into_iter().filter(|gate| self.has(*gate)).collect()
    }
}

impl FromIterator<Gate> for Gates {
    fn from_iter<I: IntoIterator<Item = Gate>>(gates: I) -> Self {
        Self(gates.into_iter().fold(0, |all, gate| all | 1 << gate as u8))
    }
}

/// Personal data. `Debug` prints none of it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Details {
    pub email: UserName,
    pub name: String,
    /// As `1990-12-31`.
    pub born: String,
    pub country: String,
    /// Stored, because a later release may fold names differently.
    pub mark: NameKey,
}

impl Details {
    /// The mark is a hash of the date of birth and the first and last words of the name, in either order. Titles do
    /// not count, and what follows a comma comes first.
    pub fn new(email: UserName, name: String, born: String, country: String) -> Self {
        let mut folded = String::new();
        push_folded(&mut folded, &name.replace(['\'', '’'], ""));
        let ends = name_ends(&folded);
        // No user name has a space.
        Self { mark: NameKey::of(&format!("{} {born}", ends.join(" "))), email, name, born, country }
    }
}

/// The first and last words of a folded name, in alphabetical order.
pub(super) fn name_ends(folded: &str) -> [&str; 2] {
    let words = folded.rsplit(',').flat_map(|part| part.split(|c: char| !c.is_alphanumeric()));
    let words = Vec::from_iter(words.filter(|word| !word.is_empty() && !TITLES.contains(word)));
    let mut ends = [words.first(), words.last()].map(|word| word.copied().unwrap_or_default());
    ends.sort_unstable();
    ends
}

impl fmt::Debug for Details {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Details(…)")
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    pub details: Details,
    /// The version that was accepted.
    pub terms: String,
    pub password: PasswordHash,
    pub deposit_limit: Option<(Period, Minor)>,
}

/// An account that the operator has created has the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// `None` once erased.
    pub details: Option<Details>,
    /// When it registered, and the version of the terms.
    pub accepted: Option<(Stamp, String)>,
    pub identity: Identity,
    pub gates: Gates,
    /// Counts the checks, so that a provider's answer to an earlier one decides nothing.
    pub check: u32,
    /// Earlier accounts with the same name and date of birth. If there are any, only staff can verify this one.
    pub namesakes: Vec<AccountId>,
    pub is_erased: bool,
    pub(crate) attempt: u64,
    pub(crate) recovery: Option<Recovery>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Recovery {
    pub code: Digest,
    /// The code ends with this password.
    pub password: Digest,
    pub expires: Stamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PersonAction {
    /// Answers with all accounts that have this [mark](Details::mark), or is denied if they are too many.
    Enlist(NameKey),
    /// `attempt` is a random number, by which a repetition is told from a second use of the link.
    Register { registration: Box<Registration>, gates: Gates, namesakes: Vec<AccountId>, attempt: u64 },
    /// Makes an unverified identity pending.
    AskForCheck,
    /// Stores the hash of a code for [`Recover`](Self::Recover), in place of any other.
    BeginRecovery(Digest),
    /// Sets a password and ends the sessions. Second factors stay, and with them any lock-out.
    Recover { code: Digest, password: PasswordHash },
    /// Erases the personal data if the account was closed before this time, and has no money.
    Erase { closed_before: Stamp },
    /// Stores the account's [marks](Details::marks), unless it has them.
    Link(Vec<Mark>),
    /// Lets an API key work again that a recovery has suspended.
    ConfirmKey(u32),
    /// Ends the notice of this time.
    Notified(Stamp),
}

impl PersonAction {
    /// Whether a cell with these rules has this action.
    pub(crate) fn is_allowed(&self, rules: &Rules) -> bool {
        match self {
            Self::Link(_) | Self::ConfirmKey(_) | Self::Notified(_) => rules.customer_safeguards,
            _ => rules.people,
        }
    }
}

/// The `expires` that a login's view shows for a suspended key. No stored key has it.
pub const SUSPENDED: Stamp = 0;

/// What becomes of an account's API keys after its password was recovered. A thief may have added them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct KeyRecovery {
    /// The keys work until the next full login, so that a mailbox alone cannot stop a customer's programs.
    pub awaits_login: bool,
    pub suspended: Vec<u32>,
}

/// The state of [`customer_safeguards`](crate::domain::rules::Rules::customer_safeguards).
#[derive(Clone, Debug, Default)]
pub(crate) struct Care {
    pub links: Buckets<AccountId, Links>,
    pub keys: Buckets<AccountId, KeyRecovery>,
    /// Oldest first.
    pub notices: Buckets<AccountId, Vec<(Stamp, Notice)>>,
    /// The accounts that have details and no marks yet.
    pub unlinked: Buckets<AccountId, ()>,
}

impl Care {
    /// After a restore, keys stay suspended as in a `later` state.
    pub fn tighten_as_in(&mut self, later: &Self) {
        for (&account, later) in later.keys.iter() {
            let own = self.keys.get_or_default(account);
            own.awaits_login |= later.awaits_login;
            own.suspended.extend(&later.suspended);
            own.suspended.sort_unstable();
            own.suspended.dedup();
        }
    }

    pub fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        self.links.chunks().chain(self.keys.chunks()).chain(self.notices.chunks()).chain(self.unlinked.chunks())
    }

    pub fn read(bytes: &mut &[u8]) -> Result<Self, ReadError> {
        let (links, keys) = (Buckets::read(bytes)?, Buckets::read(bytes)?);
        Ok(Self { links, keys, notices: Buckets::read(bytes)?, unlinked: Buckets::read(bytes)? })
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct People {
    pub accounts: Buckets<AccountId, Person>,
    /// The accounts of all cells, by their mark.
    pub namesakes: Buckets<NameKey, Vec<AccountId>>,
    /// Since when each identity has been pending.
    pub pending: Buckets<AccountId, Stamp>,
    /// When each account was closed, until it is erased or reopened.
    pub closed: Buckets<AccountId, Stamp>,
    /// The accounts of all cells that a decision keeps from betting. A hedge needs no money from the wallet, so only the
    /// market's cell can refuse it.
    pub stopped: Buckets<AccountId, ()>,
    /// A snapshot has this at its end.
    pub care: Care,
}

impl People {
    pub fn require(&self, account: AccountId, gate: Gate) -> Result<(), Refusal> {
        let is_barred = self.accounts.get(&account).is_some_and(|person| match person.identity {
            Identity::Verified => false,
            Identity::Rejected if gate != Gate::Withdrawals => true,
            Identity::Unverified | Identity::Pending | Identity::Rejected => person.gates.has(gate),
        });
        if is_barred || gate != Gate::Withdrawals && self.is_doubted(account) {
            Err(Refusal::NotVerified)
        } else {
            Ok(())
        }
    }

    pub fn is_doubted(&self, account: AccountId) -> bool {
        self.care.links.get(&account).is_some_and(|links| links.is_doubted)
    }

    /// Migrates the people of an older format.
    pub fn mark_all_unlinked(&mut self) {
        for (account, _) in self.accounts.iter().filter(|(_, person)| person.details.is_some()) {
            self.care.unlinked.insert(*account, ());
        }
    }

    pub(crate) fn require_not_stopped(&self, account: AccountId) -> Result<(), Refusal> {
        self.stopped.get(&account).map_or(Ok(()), |()| Err(Refusal::NotVerified))
    }

    pub fn stop(&mut self, account: AccountId, is_stopped: bool) {
        if is_stopped {
            self.stopped.insert(account, ());
        } else {
            self.stopped.remove(&account);
        }
    }

    pub fn identity(&self, account: AccountId) -> Identity {
        self.accounts.get(&account).map_or(Identity::Unverified, |person| person.identity)
    }

    pub fn set_identity(&mut self, now: Stamp, account: AccountId, identity: Identity) {
        let person = self.accounts.get_or_default(account);
        if std::mem::replace(&mut person.identity, identity) == identity {
            return;
        }
        if identity == Identity::Pending {
            person.check += 1;
            self.pending.insert(account, now);
        } else {
            self.pending.remove(&account);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.accounts.count() + self.namesakes.count() + self.closed.count() + self.stopped.count() == 0
    }

    pub fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        let known = self.accounts.chunks().chain(self.namesakes.chunks());
        known.chain(self.pending.chunks()).chain(self.closed.chunks()).chain(self.stopped.chunks())
    }

    pub fn read(bytes: &mut &[u8]) -> Result<Self, ReadError> {
        let (accounts, namesakes) = (Buckets::read(bytes)?, Buckets::read(bytes)?);
        let (pending, closed) = (Buckets::read(bytes)?, Buckets::read(bytes)?);
        Ok(Self { accounts, namesakes, pending, closed, stopped: Buckets::read(bytes)?, care: Care::default() })
    }
}
