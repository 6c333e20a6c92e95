//! Who can act, and the roles of staff and service keys.

use std::fmt;

use serde::{Deserialize, Serialize};
use stakehold_raft::CellId;

use super::AccountId;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct StaffId(pub u64);

impl fmt::Display for StaffId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Actor {
    /// Any holder of an operator's token.
    Operator,
    Account(AccountId),
    Staff(StaffId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Trader,
    Payments,
    Support,
    Risk,
    Auditor,
    Admin,
    /// Sends the sportsbook's prices. A person who is a trader can too.
    Odds,
}

impl Role {
    pub const ALL: [Self; 7] =
        [Self::Trader, Self::Payments, Self::Support, Self::Risk, Self::Auditor, Self::Admin, Self::Odds];

    pub fn name(self) -> &'static str {
        match self {
            Self::Trader => "trader",
            Self::Payments => "payments",
            Self::Support => "support",
            Self::Risk => "risk",
            Self::Auditor => "auditor",
            Self::Admin => "admin",
            Self::Odds => "odds",
        }
    }
}

/// A set of roles.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Roles(u8);

impl Roles {
    pub const NONE: Self = Self(0);
    pub const ALL: Self = Self::of(&Role::ALL);

    pub const fn of(roles: &[Role]) -> Self {
        match roles {
            [] => Self::NONE,
            [first, rest @ ..] => Self(1 << *first as u8 | Self::of(rest).0),
        }
    }

    pub fn has(self, role: Role) -> bool {
        self.has_any(Self::of(&[role]))
    }

    pub fn has_any(self, of: Self) -> bool {
        self.common(of) != Self::NONE
    }

    #[must_use]
    pub fn common(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// The roles that a holder from before [`bounded_acts`](crate::domain::rules::Rules::bounded_acts) has since.
    pub(crate) fn upgraded(self, holder: StaffId) -> Self {
        if holder.maker().is_some() && self.has(Role::Trader) { Self(self.0 | Self::of(&[Role::Odds]).0) } else { self }
    }

    pub fn list(self) -> Vec<Role> {
        Role::ALL.into_iter().filter(|role| self.has(*role)).collect()
    }
}

impl FromIterator<Role> for Roles {
    fn from_iter<I: IntoIterator<Item = Role>>(roles: I) -> Self {
        Self(roles.into_iter().fold(0, |all, role| all | Self::of(&[role]).0))
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.list().into_iter().map(Role::name).collect();
        if names.is_empty() { f.write_str("no role") } else { f.write_str(&names.join(", ")) }
    }
}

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

/// The cell that holds the staff and the policy.
pub const HOME: CellId = CellId(0);
