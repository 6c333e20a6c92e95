//! Appoints and dismisses staff, and sets the policy.

use std::sync::Arc;

use super::{AdminState, Host, Policy, STAFF_MAX, Safeguards, Staff, StaffView};
use crate::domain::{
    base::Base,
    customers::{
        Customers,
        credentials::Digest,
        login::{Holder, LoginOutcome, LoginQuery, LoginView},
    },
    types::{Refusal, Role, Roles, StaffId},
};

/// The four-eyes policy can be turned on only with this many admins.
const ADMINS_MIN: usize = 2;

impl AdminState {
    pub(crate) fn add_staff(
        &mut self,
        customers: &mut Customers,
        id: StaffId,
        member: Staff,
        code: Digest,
    ) -> Result<(), Refusal> {
        if self.staff.contains_key(&id) {
            return Err(Refusal::StaffExists);
        }
        if self.members().count() >= STAFF_MAX {
            return Err(Refusal::TooManyStaff);
        }
        customers.logins.reset(member.created, Holder::Staff(id), member.user.clone(), code);
        Arc::make_mut(&mut self.staff).insert(id, member);
        Ok(())
    }

    pub(crate) fn disable_staff(&mut self, customers: &mut Customers, staff: StaffId) -> Result<(), Refusal> {
        self.set_roles(staff, Roles::NONE)?;
        customers.logins.disable(Holder::Staff(staff));
        self.revoke_keys_of(customers, staff);

        Ok(())
    }

    pub(crate) fn staff_views(&self, customers: &Customers) -> Vec<StaffView> {
        let view = |(id, staff): (&StaffId, &Staff)| {
            let login = customers.logins.view(Holder::Staff(*id));
            StaffView {
                id: *id,
                staff: staff.clone(),
                has_password: login.has_password,
                has_factor: !login.factors.is_empty(),
            }
        };
        self.members().map(view).collect()
    }

    pub(crate) fn set_roles(&mut self, staff: StaffId, roles: Roles) -> Result<(), Refusal> {
        let person = Arc::make_mut(&mut self.staff).get_mut(&staff).filter(|_| staff.maker().is_none());
        person.ok_or(Refusal::UnknownStaff)?.roles = roles;
        Ok(())
    }

    fn members(&self) -> impl Iterator<Item = (&StaffId, &Staff)> {
        self.staff.iter().filter(|(id, _)| id.maker().is_none())
    }

    /// The roles that are in effect: none for a person without a second factor.
    pub(crate) fn roles_of(&self, base: &Base, customers: &Customers, staff: StaffId) -> Roles {
        let is_trusted = staff.maker().is_some() || customers.logins.has_factor(Holder::Staff(staff));
        let member = self.staff.get(&staff).filter(|_| is_trusted);
        let roles = member.map_or(Roles::NONE, |member| member.roles);
        // Other cells may be raised before this one.
        if !base.rules.bounded_acts { roles.upgraded(staff) } else { roles }
    }

    pub(crate) fn set_policy(
        &mut self,
        turn: &mut impl Host,
        customers: &Customers,
        policy: Policy,
        safeguards: Option<Safeguards>,
    ) -> Result<(), Refusal> {
        policy.validate().map_err(|_| Refusal::InvalidAmount)?;
        let admins = self.staff.keys().filter(|staff| self.roles_of(turn, customers, **staff).has(Role::Admin));
        if policy.four_eyes && !self.policy.four_eyes && admins.count() < ADMINS_MIN {
            return Err(Refusal::TooFewAdmins);
        }
        self.policy = policy;
        self.safeguards = safeguards.unwrap_or(self.safeguards);
        turn.broadcast_policy(policy, safeguards);
        Ok(())
    }

    /// Applies `Message::Policy`. An older snapshot format could not store it.
    pub(crate) fn learn_policy(&mut self, base: &Base, policy: Policy) {
        if base.rules.admin {
            self.policy = policy;
        }
    }

    pub(crate) fn require_holder(&self, base: &Base, holder: Holder) -> Result<(), Refusal> {
        match holder {
            Holder::Account(account) => base.require_account(account),
            Holder::Staff(staff) => self.staff.get(&staff).map(drop).ok_or(Refusal::UnknownStaff),
        }
    }

    pub(crate) fn login(&self, base: &Base, customers: &Customers, holder: Holder) -> Result<LoginView, Refusal> {
        self.require_holder(base, holder)?;
        Ok(match holder {
            Holder::Account(account) => customers.account_login(account),
            Holder::Staff(staff) => {
                let user = self.staff.get(&staff).map(|member| member.user.clone());
                LoginView { user, roles: self.roles_of(base, customers, staff), ..customers.logins.view(holder) }
            }
        })
    }

    pub(crate) fn query_login(
        &self,
        base: &Base,
        customers: &Customers,
        query: LoginQuery,
    ) -> Result<LoginOutcome, Refusal> {
        Ok(match query {
            LoginQuery::Owner(name) => LoginOutcome::Owner(customers.logins.owner(name)),
            LoginQuery::View(holder) => LoginOutcome::View(Box::new(self.login(base, customers, holder)?)),
            LoginQuery::Person(account) => customers.person(base, account)?,
            LoginQuery::Namesakes(mark) => {
                LoginOutcome::Namesakes(customers.people.namesakes.get(&mark).cloned().unwrap_or_default())
            }
            LoginQuery::CodeUser(holder, code, now) => {
                let user = customers
                    .logins
                    .reset_user(now, holder, code)
                    .or_else(|| customers.recovery_user(base, now, holder, code));
                user.map_or(LoginOutcome::Denied, LoginOutcome::User)
            }
            LoginQuery::Enrolment(holder) => LoginOutcome::Enrolment(customers.logins.enrolment(holder)),
            LoginQuery::Factors(holder) => LoginOutcome::Factors(customers.logins.factors(holder)),
        })
    }
}
