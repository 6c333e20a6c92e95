//! Service keys, which give staff roles to programs, and the heartbeats of those that feed events.
//!
//! A key is a member of staff whose login has one API key and no password. Its number names its maker, so that any cell
//! can keep the maker from approving its proposals.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Actor, Roles, StaffId};
use crate::domain::oversight::login::Grant;

/// Includes revoked keys.
pub const SERVICE_KEYS_MAX: u64 = 1_000;
/// Stands for the operator in a key's number. People's numbers have six digits.
const OPERATOR: u64 = 1_000;

impl StaffId {
    /// The numbers that a key of this maker can have.
    pub fn keys_of(maker: Actor) -> impl Iterator<Item = Self> {
        let prefix = if let Actor::Staff(staff) = maker { staff.0 } else { OPERATOR };
        (0..SERVICE_KEYS_MAX).map(move |serial| Self(prefix.saturating_mul(SERVICE_KEYS_MAX).saturating_add(serial)))
    }

    /// Who made this service key. `None` for a person.
    pub fn maker(self) -> Option<Actor> {
        match self.0 / SERVICE_KEYS_MAX {
            ..OPERATOR => None,
            OPERATOR => Some(Actor::Operator),
            staff => Some(Actor::Staff(Self(staff))),
        }
    }
}

impl Actor {
    /// The actor's number, if it is a service key.
    pub fn service_key(self) -> Option<StaffId> {
        if let Self::Staff(staff) = self { staff.maker().map(|_| staff) } else { None }
    }

    /// Whether an approval by this actor would be no second pair of eyes on what `proposer` has asked for.
    pub fn stands_behind(self, proposer: Self) -> bool {
        self == proposer || proposer.service_key().and_then(StaffId::maker) == Some(self)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceKey {
    pub key: StaffId,
    pub name: String,
    pub roles: Roles,
    pub created: Stamp,
    /// `None` once the key is revoked.
    pub grant: Option<Grant>,
}

/// Every cell has its own, so that a silent feed's events are suspended while other cells are down.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::domain) struct Heartbeats {
    pub due: BTreeMap<StaffId, Stamp>,
    /// Each key's last expiry.
    pub expired: BTreeMap<StaffId, Stamp>,
    pub expiries: u64,
}
