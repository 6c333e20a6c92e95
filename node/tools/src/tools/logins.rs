//! Sets up accounts' logins through the HTTP API.

use stakehold_actors::{api::ApiError, domain::types::AccountId};

use crate::{
    client::{Client, ClientError, http::HttpClient},
    identity::{client_certificate, pki::Issued},
    protocol::{
        endpoints::logins,
        json::{
            Empty,
            logins::{AddKey, AddedKey, Login, Profile, SetPassword},
        },
    },
};

/// The login routes of one account.
pub struct LoginClient<'a> {
    pub client: &'a HttpClient,
    pub account: AccountId,
}

impl LoginClient<'_> {
    pub async fn show(&self) -> Result<Login, ClientError> {
        self.client.send(logins::SHOW.at(self.account)).await
    }

    pub async fn set_password(&self, user: &str, password: &str) -> Result<Empty, ClientError> {
        let body = SetPassword { user: user.into(), password: password.into() };
        self.client.send(logins::SET_PASSWORD.at(self.account).with(&body)).await
    }

    pub async fn disable(&self) -> Result<Empty, ClientError> {
        self.client.send(logins::DISABLE.at(self.account)).await
    }

    pub async fn set_profile(&self, profile: Profile) -> Result<Empty, ClientError> {
        self.client.send(logins::SET_PROFILE.at(self.account).with(&profile)).await
    }

    pub async fn add_app_key(&self, name: &str, app_key: Option<String>) -> Result<AddedKey, ClientError> {
        let body = AddKey { name: name.into(), app_key, ..AddKey::default() };
        self.client.send(logins::ADD_KEY.at(self.account).with(&body)).await
    }

    pub async fn add_certificate(&self, name: &str, pem: &str) -> Result<AddedKey, ClientError> {
        let body = AddKey { name: name.into(), certificate: Some(pem.into()), ..AddKey::default() };
        self.client.send(logins::ADD_KEY.at(self.account).with(&body)).await
    }

    pub async fn revoke_key(&self, key: u32) -> Result<Empty, ClientError> {
        self.client.send(logins::REVOKE_KEY.at((self.account, key.into()))).await
    }

    /// Made here, so that the private key never travels.
    pub fn generate_certificate(&self) -> Result<Issued, ClientError> {
        client_certificate::generate(&format!("account {}", self.account))
            .map_err(|error| ClientError::Setup(format!("A certificate cannot be generated: {error}.")))
    }
}

pub struct Enrolled {
    pub app_key: String,
    pub certificate_pem: String,
    pub key_pem: String,
}

/// Replaces a demo or benchmark account's login by one with a new application key and certificate.
pub async fn enrol(client: &Client, account: AccountId, user: &str, password: &str) -> Result<Enrolled, ClientError> {
    let Client::Http(client) = client else { return Err(ClientError::Setup("Logins are set up over HTTP.".into())) };
    let login = LoginClient { client, account };
    login.disable().await?;
    match login.set_password(user, password).await {
        // The leaders of a new cluster are still moving.
        Err(ClientError::Api(ApiError::Unknown)) => login.set_password(user, password).await?,
        outcome => outcome?,
    };
    let Issued { cert_pem, key_pem } = login.generate_certificate()?;
    login.add_certificate("default", &cert_pem).await?;
    let app_key = login.add_app_key("default", None).await?.app_key.unwrap_or_default();
    Ok(Enrolled { app_key, certificate_pem: cert_pem, key_pem })
}
