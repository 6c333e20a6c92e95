//! Customers: their accounts and logins, who they are, and what protects or restricts them.
//!
//! | Subject | Types | Rules |
//! |---|---|---|
//! | Accounts | [`restrictions`] | `accounts`, `heartbeat` |
//! | Logins, also those of staff | [`login`], [`credentials`], [`factors`], [`keys`] | [`logins`], `sign_in` |
//! | Registration, identity and erasure | [`person`] | `people`, [`notices`] |
//! | Limits and exclusion | [`protection`], [`links`] | `limits`, `namesakes` |
//! | Suspected fraud | [`cases`] | `holds` |

pub(crate) mod accounts;
pub mod cases;
pub mod credentials;
pub mod factors;
mod heartbeat;
mod holds;
pub mod keys;
mod limits;
pub mod links;
mod lockout;
pub mod login;
pub mod logins;
mod namesakes;
pub mod notices;
mod password;
mod people;
pub mod person;
pub mod protection;
pub mod restrictions;
mod sign_in;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use stakehold_raft::{CellId, machine::Stamp};

pub(crate) use self::heartbeat::{cancel_everywhere, heartbeat};
use self::{
    cases::{Case, Cases},
    credentials::NameKey,
    heartbeat::Expiry,
    links::LinkMessage,
    login::LoginKind,
    logins::Logins,
    person::People,
    protection::{ProtectionEvent, Protections},
    restrictions::{Restrictions, Standing},
};
use crate::domain::{base::Turn, containers::buckets::Buckets, types::AccountId};

#[derive(Clone, Debug, Default)]
pub struct Customers {
    pub(crate) logins: Logins,
    pub(crate) people: People,
    pub(crate) restrictions: Buckets<AccountId, Restrictions>,
    pub(crate) protections: Protections,
    pub(crate) cases: Arc<Cases>,
    /// Empty before `Rules::betting_products`.
    pub(crate) expiries: Buckets<AccountId, Expiry>,
}

/// What the rules for customers need from their cell.
pub(crate) trait Host: Turn {
    /// Cancels the account's unmatched and undecided orders in all cells.
    fn cancel_in_all(&mut self, account: AccountId);

    fn report_expiry(&mut self, account: AccountId);

    /// Writes the account's present settings to the journal.
    fn record_account(&mut self, account: AccountId);

    fn record_login(&mut self, account: AccountId, kind: LoginKind, new_network: bool);

    fn record_limit(&mut self, account: AccountId, event: ProtectionEvent);

    fn record_case(&mut self, case: Case);

    /// This and the next two tell all other cells.
    fn broadcast_standing(&mut self, account: AccountId, standing: Standing);

    fn broadcast_bar(&mut self, account: AccountId, until: Stamp);

    fn broadcast_stop(&mut self, account: AccountId, is_stopped: bool);

    fn send_link(&mut self, to: CellId, message: LinkMessage);

    fn send_forget(&mut self, to: CellId, key: NameKey, account: AccountId);
}
