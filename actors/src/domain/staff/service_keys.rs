//! Service keys, which give staff roles to programs, and the heartbeats of those that feed events.
//!
//! A key is a member of staff whose login has one API key and no password. Its number names its maker, so that any cell
//! can keep the maker from approving its proposals.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::{
    customers::keys::Grant,
    types::{Roles, StaffId},
};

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
pub(crate) struct Heartbeats {
    pub due: BTreeMap<StaffId, Stamp>,
    /// Each key's last expiry.
    pub expired: BTreeMap<StaffId, Stamp>,
    pub expiries: u64,
}
