//! The person behind an account, and the check of their identity by staff or by a provider.
//!
//! As with payments, a provider's webhook is only a hint: the node fetches the check, and believes that.

use futures::future::BoxFuture;
use hyper::HeaderMap;
use serde::Deserialize;
use stakehold_actors::{
    api::ApiError,
    domain::{
        command::AdminCommand,
        customers::{
            credentials::UserName,
            login::{Holder, LoginAction, LoginOutcome, LoginQuery, LoginRequest},
            person::{Details, Identity, Person, PersonAction},
        },
        oversight::{AdminOutcome, AdminQuery, AdminRequest},
        types::{AccountId, Actor, Refusal},
    },
    shell::ACCOUNT_READERS,
};

use super::{Api, CallError, RequestContext, admin::Gathered, payments::WebhookError};

const URL_BYTES_MAX: usize = 2_048;

/// A check as the provider has it.
#[derive(Deserialize)]
pub(crate) struct Check {
    status: Identity,
    /// Where the customer shows their documents.
    url: Option<String>,
}

pub(crate) trait Verifier: Send + Sync + 'static {
    /// With `details`, it begins the check unless that exists. `None` if the provider fails.
    fn check<'a>(&'a self, reference: &'a str, details: Option<&'a Details>) -> BoxFuture<'a, Option<Check>>;

    fn has_signed(&self, headers: &HeaderMap, body: &[u8], now_ms: u64) -> bool;
}

impl Api {
    pub(super) async fn person(&self, account: AccountId) -> Result<Person, ApiError> {
        match self.backend.login(LoginRequest::Read(LoginQuery::Person(account))).await? {
            LoginOutcome::Person(person) => Ok(*person),
            _ => Err(ApiError::Unavailable),
        }
    }

    /// Asks the provider about a pending check and applies its decision. Returns the page of a check that goes on.
    async fn follow_check(&self, account: AccountId, begins: bool) -> Result<Option<String>, ApiError> {
        let Person { details, identity, check, namesakes, .. } = self.person(account).await?;
        let is_for_provider = identity == Identity::Pending && namesakes.is_empty() && details.is_some();
        let Some(verifier) = self.site().verifier.as_ref().filter(|_| is_for_provider) else { return Ok(None) };
        let reference = format!("{account}-{check}");
        let answer = verifier.check(&reference, details.as_ref().filter(|_| begins)).await;
        let Check { status, url } = answer.ok_or(ApiError::Busy { retry_after_ms: 10_000 })?;
        if !matches!(status, Identity::Verified | Identity::Rejected) {
            let is_page = |url: &String| {
                url.len() <= URL_BYTES_MAX && ["https://", "http://"].iter().any(|it| url.starts_with(it))
            };
            return Ok(url.filter(is_page));
        }
        let command =
            Box::new(AdminCommand::SetIdentity { account, identity: status, gates: None, check: Some(check) });
        let reason = format!("The provider's check {reference}");
        match self.backend.admin(AdminRequest::Change { actor: Actor::Operator, reason, command }).await {
            // Staff have decided meanwhile.
            Ok(_) | Err(ApiError::Refused(Refusal::WrongState)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(in crate::frontend) async fn identity_webhook(
        &self,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<(), WebhookError> {
        let verifier = self.site().verifier.as_ref();
        if !verifier.is_some_and(|verifier| verifier.has_signed(headers, body, self.clock.now_ms())) {
            return Err(WebhookError::Unsigned);
        }
        let event: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
        let account = event["data"]["reference"].as_str().and_then(|text| text.split_once('-')?.0.parse().ok());
        match self.follow_check(AccountId(account.ok_or(WebhookError::Malformed)?), false).await {
            Ok(_) | Err(ApiError::Refused(_)) => Ok(()),
            Err(_) => Err(WebhookError::Unavailable),
        }
    }
}

impl RequestContext<'_> {
    /// For its holder, but not with an API key, and for the readers of accounts. Only those see the namesakes.
    pub async fn person_of(&mut self, account: AccountId) -> Result<Person, CallError> {
        let is_own = self.is_own(Holder::Account(account));
        if !is_own {
            self.require_role(ACCOUNT_READERS)?;
        }
        self.charge(1)?;
        let mut person = self.api.person(account).await?;
        person.namesakes.retain(|_| !is_own);
        Ok(person)
    }

    /// Makes the caller's identity pending, and returns the provider's page for it.
    pub async fn ask_for_check(&mut self, account: AccountId) -> Result<Option<String>, CallError> {
        let holder = Holder::Account(account);
        if !self.is_own(holder) {
            return Err(ApiError::Forbidden.into());
        }
        self.admit_change().await?;
        self.api.change_login(holder, self.own_asker(), LoginAction::Person(PersonAction::AskForCheck)).await?;
        Ok(self.api.follow_check(account, true).await?)
    }

    /// The account whose login has or had this name.
    pub async fn account_of(&self, user: &str) -> Result<Option<AccountId>, CallError> {
        self.require_role(ACCOUNT_READERS)?;
        let Ok(user) = UserName::new(user) else { return Ok(None) };
        Ok(if let Some(Holder::Account(account)) = self.api.owner_of(user.key()).await? { Some(account) } else { None })
    }

    /// The longest waiting first.
    pub async fn pending_identities(&self) -> Result<Gathered<(u64, AccountId)>, CallError> {
        self.require_role(ACCOUNT_READERS)?;
        let items = |outcome| if let AdminOutcome::PendingIdentities(all) = outcome { all } else { Vec::new() };
        let (mut pending, is_complete) = self.api.gather(AdminQuery::PendingIdentities, items).await?;
        pending.sort_unstable();
        Ok((pending, is_complete))
    }
}
