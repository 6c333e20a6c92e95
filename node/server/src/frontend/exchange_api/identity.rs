//! The identity endpoints. They report a failure in the body, with status 200.

use std::{net::IpAddr, time::Duration};

use hyper::{Method, body::Incoming, http::request::Parts};
use serde_json::{Value, json};

use super::call::Credentials;
use crate::{
    frontend::service::{
        Api,
        login::{Attempt, Code, LoginError, Step},
        upload::{Purpose, Sender},
    },
    protocol::endpoints::query::unescape,
};

const FORM_BYTES_MAX: usize = 4 << 10;
const BAD_INPUT: &str = "INPUT_VALIDATION_ERROR";
const INTERNAL_ERROR: &str = "INTERNAL_ERROR";

/// The other end of a connection.
pub(super) struct Peer {
    pub address: IpAddr,
    /// In DER. The peer has proved that it holds the key.
    pub certificate: Option<Vec<u8>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Login,
    CertLogin,
    KeepAlive,
    Logout,
}

/// The session's token, or the published error code.
type Outcome = Result<String, &'static str>;

impl Action {
    pub const ALL: [Self; 4] = [Self::Login, Self::CertLogin, Self::KeepAlive, Self::Logout];

    /// The path, which is also the label in the metrics.
    pub fn route(self) -> &'static str {
        match self {
            Self::Login => "api/login",
            Self::CertLogin => "api/certlogin",
            Self::KeepAlive => "api/keepAlive",
            Self::Logout => "api/logout",
        }
    }

    pub async fn answer(self, api: &Api, peer: &Peer, head: &Parts, body: Incoming) -> Value {
        let started = api.clock.monotonic_ns();
        let Credentials { app_key, session } = Credentials::of(&head.headers);
        let token = session.unwrap_or_default();
        let outcome = match self {
            Self::Login => log_in(api, peer.address, None, head, body).await,
            Self::CertLogin if peer.certificate.is_none() => Err("CERT_AUTH_REQUIRED"),
            Self::CertLogin => log_in(api, peer.address, peer.certificate.as_deref(), head, body).await,
            Self::KeepAlive | Self::Logout if session.is_none() => Err(BAD_INPUT),
            Self::KeepAlive => of_session(token, api.keep_alive(token).await),
            Self::Logout => of_session(token, api.log_out(token).await),
        };
        let status = outcome.as_ref().map_or_else(|code| if *code == INTERNAL_ERROR { 503 } else { 400 }, |_| 200);
        let took = Duration::from_nanos(api.clock.monotonic_ns().saturating_sub(started));
        api.metrics.answered(api.metrics.route(self.route()), status, took);
        let product = app_key.unwrap_or_default();
        match (self, outcome) {
            (Self::CertLogin, Ok(token)) => json!({"sessionToken": token, "loginStatus": "SUCCESS"}),
            (Self::CertLogin, Err(code)) => json!({"loginStatus": code}),
            (_, Ok(token)) => json!({"token": token, "product": product, "status": "SUCCESS", "error": ""}),
            (_, Err(code)) => json!({"token": "", "product": product, "status": "FAIL", "error": code}),
        }
    }
}

async fn log_in(api: &Api, address: IpAddr, certificate: Option<&[u8]>, head: &Parts, mut body: Incoming) -> Outcome {
    let address = api.client_address(address, &head.headers);
    let upload = api.uploads.read(Sender::Anonymous(Purpose::Login, address), &mut body, FORM_BYTES_MAX).await;
    let upload = upload.map_err(|_| BAD_INPUT)?;
    let form = str::from_utf8(&upload.bytes).ok().filter(|_| head.method == Method::POST).ok_or(BAD_INPUT)?;
    // Some clients post the form in the query.
    let pairs =
        || form.trim_end_matches(['\r', '\n']).split('&').chain(head.uri.query().unwrap_or_default().split('&'));
    let field = |prefix| pairs().find_map(|pair| pair.strip_prefix(prefix)).and_then(unescape).ok_or(BAD_INPUT);
    let (user, password) = (field("username=")?, field("password=")?);
    let attempt =
        Attempt { user: &user, password: &password, code: Code::Appended, certificate, address, idles: false };
    match api.log_in(attempt).await {
        Ok(Step::Session { token, .. }) => Ok(token),
        Err(LoginError::Denied | LoginError::InvalidSession | LoginError::InvalidAppKey) => {
            Err("INVALID_USERNAME_OR_PASSWORD")
        }
        Err(LoginError::TooManyAttempts) => Err("TEMPORARY_BAN_TOO_MANY_REQUESTS"),
        Err(LoginError::Api(_)) | Ok(Step::FactorDue { .. }) => Err(INTERNAL_ERROR),
    }
}

fn of_session(token: &str, outcome: Result<(), LoginError>) -> Outcome {
    outcome.map(|()| token.to_owned()).map_err(|error| match error {
        LoginError::Denied | LoginError::InvalidSession | LoginError::InvalidAppKey => "NO_SESSION",
        LoginError::TooManyAttempts | LoginError::Api(_) => INTERNAL_ERROR,
    })
}
