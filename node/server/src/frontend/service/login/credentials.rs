//! Reads and changes a login's password, keys, sessions and profile, and decides who may.

use stakehold_actors::{
    api::{ApiError, Principal},
    domain::{
        customers::{
            credentials::{Digest, Profile, UserName},
            keys::{Grant, KEYS_MAX, Key, KeyKind},
            login::{Asker, Holder, LoginAction, LoginOutcome},
            person::PersonAction,
        },
        types::{AccountId, Role, Roles},
    },
    shell::ACCOUNT_READERS,
};

use super::{COMMIT_COST, LoginView, tokens};
use crate::frontend::service::{CallError, RequestContext, auth, caller::Reach, mail::Notice};

const APP_KEY_CHARS: std::ops::RangeInclusive<usize> = 8..=128;
pub(crate) const SUPPORT: Roles = Roles::of(&[Role::Support]);
pub(crate) const STAFF_LOGIN_READERS: Roles = Roles::of(&[Role::Auditor, Role::Admin]);
const DISABLED: &str = "This login is disabled; ask support for a reset code.";

/// The kinds of change to a login. An API key can make none.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// Adds a way in: the holder after a fresh login, or the operator for an account.
    Grant,
    /// Changes second factors: only the holder, after a fresh login.
    Factors,
    /// Completes such a change: only the holder.
    Confirm,
    /// Takes a way in away: the holder, the operator, and support or, for staff, an admin.
    Revoke,
    /// The operator and support.
    Manage,
}

pub(super) fn invalid(message: impl ToString) -> CallError {
    ApiError::Invalid(message.to_string()).into()
}

impl RequestContext<'_> {
    /// The login that the caller's credential belongs to.
    pub fn holder(&self) -> Option<Holder> {
        match self.principal() {
            Principal::Account(account) => Some(Holder::Account(account)),
            Principal::Staff { staff, .. } => Some(Holder::Staff(staff)),
            Principal::Operator => None,
        }
    }

    pub(in crate::frontend::service) fn is_own(&self, holder: Holder) -> bool {
        self.holder() == Some(holder) && !matches!(self.caller().reach, Reach::Key { .. })
    }

    /// Checks the caller's right to the change, and returns what the cell checks again.
    pub(super) async fn authorise(&mut self, holder: Holder, change: Change) -> Result<Asker, CallError> {
        let asker = if self.is_own(holder) && change != Change::Manage {
            if matches!(change, Change::Grant | Change::Factors) {
                self.caller().require_fresh(self.api)?;
            }
            self.own_asker()
        } else {
            match (change, holder) {
                (Change::Grant, Holder::Account(_)) => self.require_operator()?,
                (Change::Revoke | Change::Manage, Holder::Account(_)) => self.require_role(SUPPORT)?,
                (Change::Revoke, Holder::Staff(_)) => self.require_role(Roles::of(&[Role::Admin]))?,
                (Change::Factors | Change::Confirm, _) | (Change::Grant | Change::Manage, Holder::Staff(_)) => {
                    return Err(ApiError::Forbidden.into());
                }
            }
            Asker::Admin { actor: self.principal().actor(), reason: self.reason.clone() }
        };
        self.admit_change().await.map(|()| asker)
    }

    pub(in crate::frontend::service) fn own_asker(&self) -> Asker {
        self.caller().session().map_or(Asker::Token, |proof| Asker::Session(proof.hash))
    }

    pub(in crate::frontend::service) async fn admit_change(&mut self) -> Result<(), CallError> {
        self.charge(COMMIT_COST)?;
        self.admit()?;
        self.confirm_token().await
    }

    /// Commits a change, which then holds at once on this node.
    pub(super) async fn commit(
        &self,
        holder: Holder,
        asker: Asker,
        action: LoginAction,
    ) -> Result<LoginOutcome, CallError> {
        let (is_token, notice) = (asker == Asker::Token, Notice::of(&action));
        let outcome = self.api.change_login(holder, asker, action).await.map_err(|error| match error {
            ApiError::Forbidden if is_token => invalid(DISABLED),
            error => error.into(),
        })?;
        if let (Holder::Account(account), Some(notice), false) = (holder, notice, outcome == LoginOutcome::Denied) {
            self.api.notify(account, notice);
        }
        self.api.renew_lease(holder).await;
        Ok(outcome)
    }

    async fn change(&mut self, holder: Holder, change: Change, action: LoginAction) -> Result<(), CallError> {
        let asker = self.authorise(holder, change).await?;
        self.commit(holder, asker, action).await.map(drop)
    }

    /// The caller's own login, with only its application keys.
    pub async fn login(&mut self) -> Result<LoginView, CallError> {
        let holder = self.holder().ok_or(ApiError::Forbidden)?;
        self.charge(1)?;
        self.admit()?;
        let mut view = self.api.read_login(holder).await?;
        view.keys.retain(|key| key.kind == KeyKind::Application);
        Ok(view)
    }

    pub async fn login_of(&mut self, holder: Holder) -> Result<LoginView, CallError> {
        match holder {
            _ if self.is_own(holder) => {}
            Holder::Account(_) => self.require_role(ACCOUNT_READERS)?,
            Holder::Staff(_) => self.require_role(STAFF_LOGIN_READERS)?,
        }
        self.charge(1)?;
        self.admit()?;
        Ok(self.api.read_login(holder).await?)
    }

    /// The hash of the caller's session.
    pub fn session(&self) -> Option<Digest> {
        self.caller().session().map(|proof| proof.hash)
    }

    pub async fn log_out(&mut self) -> Result<(), CallError> {
        let proof = self.caller().session().ok_or(ApiError::Forbidden)?;
        Ok(self.api.end_session(&proof).await?)
    }

    /// Only the operator can rename a login, because every name stays reserved.
    pub async fn set_password(&mut self, holder: Holder, user: &str, password: &str) -> Result<(), CallError> {
        let asker = self.authorise(holder, Change::Grant).await?;
        let (api, user) = (self.api, UserName::new(user).map_err(invalid)?);
        api.check_new_password(password)?;
        let present = api.read_login(holder).await?;
        let place = match (&asker, present.user) {
            (Asker::Admin { .. }, _) => api.logins.hasher.wait(api.access().login_threads).await?,
            (_, Some(present)) if present != user => return Err(invalid("`user` must be the present user name.")),
            // Checked before the claim, which is permanent.
            _ if present.is_disabled => return Err(invalid(DISABLED)),
            _ => present.standing.require_active().map_err(ApiError::Refused).and_then(|()| api.enter_hasher())?,
        };
        let hash = api.hash_password(place, password).await?;
        api.claim_name(holder, asker.clone(), &user).await?;
        self.commit(holder, asker, LoginAction::SetPassword { user, hash }).await.map(drop)
    }

    pub async fn set_profile(&mut self, account: AccountId, mut profile: Profile) -> Result<(), CallError> {
        profile.country = profile.country.map(|code| code.trim().to_ascii_uppercase());
        profile.validate().map_err(invalid)?;
        self.change(Holder::Account(account), Change::Manage, LoginAction::SetProfile(profile)).await
    }

    pub async fn disable_login(&mut self, account: AccountId) -> Result<(), CallError> {
        self.change(Holder::Account(account), Change::Manage, LoginAction::Disable).await
    }

    /// Ends one session, or all but the caller's.
    pub async fn end_sessions(&mut self, holder: Holder, id: Option<u64>) -> Result<(), CallError> {
        let asker = self.authorise(holder, Change::Revoke).await?;
        let open = self.api.read_login(holder).await?.sessions;
        let find = |id| open.iter().find(|session| u64::from(session.id) == id).map(|session| session.id);
        let id = id.map(|id| find(id).ok_or_else(|| invalid(format!("There is no session {id}.")))).transpose()?;
        self.commit(holder, asker, LoginAction::EndSessions { id }).await.map(drop)
    }

    pub async fn remove_key(&mut self, account: AccountId, id: u64) -> Result<(), CallError> {
        self.change_key(account, id, Change::Revoke, |id| LoginAction::RemoveKey { id }).await
    }

    pub async fn confirm_key(&mut self, account: AccountId, id: u64) -> Result<(), CallError> {
        self.change_key(account, id, Change::Grant, |id| LoginAction::Person(PersonAction::ConfirmKey(id))).await
    }

    async fn change_key(
        &mut self,
        account: AccountId,
        id: u64,
        change: Change,
        action: fn(u32) -> LoginAction,
    ) -> Result<(), CallError> {
        let holder = Holder::Account(account);
        let asker = self.authorise(holder, change).await?;
        let keys = self.api.read_login(holder).await?.keys;
        let key = keys.iter().find(|key| u64::from(key.id) == id);
        let id = key.ok_or_else(|| invalid(format!("Account {account} has no key {id}.")))?.id;
        self.commit(holder, asker, action(id)).await.map(drop)
    }

    /// The id and text of a new application key for the caller. It grants nothing, so any session may ask.
    pub async fn create_app_key(&mut self, name: &str) -> Result<(u32, String), CallError> {
        let Principal::Account(account) = self.principal() else { return Err(ApiError::Forbidden.into()) };
        self.admit_change().await?;
        let key = self.new_app_key(account);
        let kind = (KeyKind::Application, None);
        Ok((self.add_key(account, self.own_asker(), kind, name, Digest::of(key.as_bytes())).await?, key))
    }

    fn new_app_key(&self, account: AccountId) -> String {
        format!("sh_app_{account}_{}", auth::new_secret(&*self.api.entropy))
    }

    /// `given` is a key that a program already has; by default one is generated.
    pub async fn add_app_key(
        &mut self,
        account: AccountId,
        name: &str,
        given: Option<&str>,
    ) -> Result<(u32, String), CallError> {
        let asker = self.authorise(Holder::Account(account), Change::Grant).await?;
        let key = given.map_or_else(|| self.new_app_key(account), |key| key.trim().into());
        if !APP_KEY_CHARS.contains(&key.len()) || !key.bytes().all(|b| b.is_ascii_graphic()) {
            let (min, max) = APP_KEY_CHARS.into_inner();
            return Err(invalid(format!("`app_key` must have {min} to {max} visible ASCII characters.")));
        }
        Ok((self.add_key(account, asker, (KeyKind::Application, None), name, Digest::of(key.as_bytes())).await?, key))
    }

    pub async fn add_certificate(&mut self, account: AccountId, name: &str, der: &[u8]) -> Result<u32, CallError> {
        let asker = self.authorise(Holder::Account(account), Change::Grant).await?;
        self.add_key(account, asker, (KeyKind::Certificate, None), name, Digest::of(der)).await
    }

    pub async fn add_api_key(
        &mut self,
        account: AccountId,
        name: &str,
        mut grant: Grant,
    ) -> Result<(u32, String), CallError> {
        let asker = self.authorise(Holder::Account(account), Change::Grant).await?;
        grant.validate(self.api.clock.now_ms()).map_err(invalid)?;
        grant.scopes.sort_unstable();
        grant.scopes.dedup();
        let (key, hash) = tokens::generate(tokens::API_KEY, Holder::Account(account), &*self.api.entropy);
        Ok((self.add_key(account, asker, (KeyKind::Api, Some(grant)), name, hash).await?, key))
    }

    async fn add_key(
        &self,
        account: AccountId,
        asker: Asker,
        (kind, grant): (KeyKind, Option<Grant>),
        name: &str,
        hash: Digest,
    ) -> Result<u32, CallError> {
        Key::validate_name(name).map_err(invalid)?;
        let action = LoginAction::AddKey { kind, name: name.trim().into(), hash, grant };
        match self.commit(Holder::Account(account), asker, action).await? {
            LoginOutcome::Key(id) => Ok(id),
            _ => Err(invalid(format!("The account has {KEYS_MAX} keys and certificates; revoke one first."))),
        }
    }
}
