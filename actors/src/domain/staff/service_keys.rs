//! Service keys, which give staff roles to programs.
//!
//! A key is a member of staff whose login has one API key and no password. Its number names its maker, so that any cell
//! can keep the maker from approving its proposals.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{AdminState, Host, Staff};
use crate::domain::{
    customers::{
        Customers,
        credentials::{Digest, UserName},
        keys::{Grant, KeyKind},
        login::{Asker, Holder, LoginAction, LoginCommand},
    },
    types::{Actor, Refusal, Role, Roles, SERVICE_KEYS_MAX, StaffId},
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

impl AdminState {
    fn key_records(&self) -> impl Iterator<Item = (&StaffId, &Staff)> {
        self.staff.iter().filter(|(id, _)| id.maker().is_some())
    }

    pub(crate) fn add_service_key(
        &mut self,
        turn: &impl Host,
        customers: &mut Customers,
        key: StaffId,
        name: String,
        roles: Roles,
        (hash, grant): (Digest, Grant),
    ) -> Result<(), Refusal> {
        let now = turn.now();
        // The maker may have been dismissed while the proposal waited.
        let is_entitled =
            |maker| !matches!(maker, Actor::Staff(staff) if !self.roles_of(turn, customers, staff).has(Role::Admin));
        if !key.maker().is_some_and(is_entitled) || roles.has(Role::Admin) {
            return Err(Refusal::WrongState);
        }
        if self.staff.contains_key(&key) {
            return Err(Refusal::StaffExists);
        }
        if self.key_records().count() as u64 >= SERVICE_KEYS_MAX {
            return Err(Refusal::TooManyStaff);
        }
        let action = LoginAction::AddKey { kind: KeyKind::Api, name: name.clone(), hash, grant: Some(grant) };
        customers.logins.apply(now, LoginCommand { holder: Holder::Staff(key), asker: Asker::Node, action });
        let user = UserName::new(&key.to_string()).expect("digits are a user name");
        Arc::make_mut(&mut self.staff).insert(key, Staff { user, name, roles, created: now });
        Ok(())
    }

    pub(crate) fn revoke_service_key(&self, customers: &mut Customers, key: StaffId) -> Result<(), Refusal> {
        key.maker().and(self.staff.get(&key)).ok_or(Refusal::UnknownStaff)?;
        customers.logins.disable(Holder::Staff(key));
        Ok(())
    }

    /// A maker has seen the secrets.
    pub(super) fn revoke_keys_of(&self, customers: &mut Customers, maker: StaffId) {
        for key in self.staff.keys().filter(|key| key.maker() == Some(Actor::Staff(maker))) {
            customers.logins.disable(Holder::Staff(*key));
        }
    }

    pub(crate) fn service_keys(&self, customers: &Customers) -> Vec<ServiceKey> {
        let view = |(&key, Staff { name, roles, created, .. }): (&StaffId, &Staff)| {
            let grant = customers.logins.view(Holder::Staff(key)).keys.pop().and_then(|key| key.grant);
            ServiceKey { key, name: name.clone(), roles: *roles, created: *created, grant }
        };
        self.key_records().map(view).collect()
    }
}
