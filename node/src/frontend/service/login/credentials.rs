//! Reads and changes an account's password, keys and profile. An account can read its own, and add application keys.

use stakehold_actors::{
    api::{ApiError, Principal},
    domain::{
        login::{Digest, KEYS_MAX, Key, KeyKind, LoginAction, LoginOutcome, Profile, UserName},
        types::AccountId,
    },
};

use super::{Api, LoginView, PASSWORD_CHARS};
use crate::frontend::service::{CallError, RequestContext, auth};

const APP_KEY_CHARS: std::ops::RangeInclusive<usize> = 8..=128;

fn invalid(message: impl ToString) -> CallError {
    ApiError::Invalid(message.to_string()).into()
}

impl RequestContext<'_> {
    /// The caller's own login, with only its application keys.
    pub async fn login(&mut self) -> Result<LoginView, CallError> {
        let mut view = self.login_of(self.own_account()?).await?;
        view.keys.retain(|key| key.kind == KeyKind::Application);
        Ok(view)
    }

    pub async fn login_of(&mut self, account: AccountId) -> Result<LoginView, CallError> {
        self.admit_owner(account)?;
        Ok(self.api.read_login(account).await?)
    }

    pub async fn set_password(&mut self, account: AccountId, user: &str, password: &str) -> Result<(), CallError> {
        self.check_token_change().await?;
        let (api, user) = (self.api, UserName::new(user).map_err(invalid)?);
        if !PASSWORD_CHARS.contains(&password.chars().count()) || password.contains(char::is_control) {
            let (min, max) = PASSWORD_CHARS.into_inner();
            return Err(invalid(format!("`password` must be one line of {min} to {max} characters.")));
        }
        // A claim is permanent, so it must not be made for an unknown account.
        api.read_login(account).await?;
        let salt = (u128::from(api.entropy.next_u64()) << 64 | u128::from(api.entropy.next_u64())).to_le_bytes();
        let hash = api.logins.hasher.wait().await?.hash(password, salt).await?;
        if api.change_login(account, LoginAction::ClaimName(user.key())).await? == LoginOutcome::Denied {
            return Err(invalid("`user` is the name of another account; choose a different one."));
        }
        self.administer(account, LoginAction::SetPassword { user, hash }).await
    }

    pub async fn set_profile(&mut self, account: AccountId, mut profile: Profile) -> Result<(), CallError> {
        profile.country = profile.country.map(|code| code.trim().to_ascii_uppercase());
        profile.validate().map_err(invalid)?;
        self.administer(account, LoginAction::SetProfile(profile)).await
    }

    pub async fn remove_key(&mut self, account: AccountId, id: u64) -> Result<(), CallError> {
        let keys = self.login_of(account).await?.keys;
        let key = keys.iter().find(|key| u64::from(key.id) == id);
        let id = key.ok_or_else(|| invalid(format!("Account {account} has no key {id}.")))?.id;
        self.administer(account, LoginAction::RemoveKey { id }).await
    }

    pub async fn disable_login(&mut self, account: AccountId) -> Result<(), CallError> {
        match self.administer(account, LoginAction::Disable).await {
            // The cell's format or its leader predates logins.
            Err(CallError::Api(ApiError::Invalid(_))) => Ok(()),
            outcome => outcome,
        }
    }

    /// The id and text of a new application key for the caller.
    pub async fn create_app_key(&mut self, name: &str) -> Result<(u32, String), CallError> {
        self.add_app_key(self.own_account()?, name, None).await
    }

    /// `given` is a key that a program already has; by default one is generated.
    pub async fn add_app_key(
        &mut self,
        account: AccountId,
        name: &str,
        given: Option<&str>,
    ) -> Result<(u32, String), CallError> {
        self.admit_owner(account)?;
        self.confirm_token().await?;
        let generate = || format!("sh_app_{account}_{}", auth::new_secret(&*self.api.entropy));
        let key = given.map_or_else(generate, |key| key.trim().into());
        if !APP_KEY_CHARS.contains(&key.len()) || !key.bytes().all(|b| b.is_ascii_graphic()) {
            let (min, max) = APP_KEY_CHARS.into_inner();
            return Err(invalid(format!("`app_key` must have {min} to {max} visible ASCII characters.")));
        }
        Ok((add_key(self.api, account, KeyKind::Application, name, key.as_bytes()).await?, key))
    }

    pub async fn add_certificate(&mut self, account: AccountId, name: &str, der: &[u8]) -> Result<u32, CallError> {
        self.check_token_change().await?;
        add_key(self.api, account, KeyKind::Certificate, name, der).await
    }

    async fn administer(&mut self, account: AccountId, action: LoginAction) -> Result<(), CallError> {
        self.check_token_change().await?;
        self.api.change_login(account, action).await?;
        self.api.renew_lease(account).await;
        Ok(())
    }

    fn admit_owner(&mut self, account: AccountId) -> Result<(), CallError> {
        self.charge(1)?;
        if self.principal() != Principal::Account(account) {
            self.require_operator()?;
        }
        self.admit()
    }

    fn own_account(&self) -> Result<AccountId, ApiError> {
        match self.principal() {
            Principal::Account(account) => Ok(account),
            Principal::Operator => Err(ApiError::Forbidden),
        }
    }
}

async fn add_key(api: &Api, account: AccountId, kind: KeyKind, name: &str, bytes: &[u8]) -> Result<u32, CallError> {
    Key::validate_name(name).map_err(invalid)?;
    let action = LoginAction::AddKey { kind, name: name.trim().into(), hash: Digest::of(bytes) };
    match api.change_login(account, action).await? {
        LoginOutcome::Key(id) => Ok(id),
        _ => Err(invalid(format!("The account has {KEYS_MAX} keys and certificates; revoke one first."))),
    }
}
