//! A provider's secrets, and the HTTP client that calls it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use reqwest::{
    Method, RequestBuilder, StatusCode, Url,
    header::{AUTHORIZATION, HeaderMap, HeaderValue},
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use stakehold_actors::{
    domain::{payments::is_plain_id, types::Provider},
    shell::payments::Error,
};

use crate::{
    config::payments::Endpoint,
    identity::pki,
    protocol::payments::signature::WebhookKey,
    sys::{files, text},
};

const RESPONSE_BYTES_MAX: usize = 8 << 20;
/// The present secret, and the one before or after it during a rotation.
const WEBHOOK_SECRETS_MAX: usize = 2;

/// The statuses by which a provider rejects a request's content.
pub(super) const REJECTED: &[StatusCode] =
    &[StatusCode::BAD_REQUEST, StatusCode::PAYMENT_REQUIRED, StatusCode::UNPROCESSABLE_ENTITY];
pub(super) const NOT_FOUND: &[StatusCode] = &[StatusCode::NOT_FOUND];

pub(in crate::server) struct Connection {
    pub provider: Provider,
    pub webhook_keys: Vec<WebhookKey>,
    url: Url,
    client: reqwest::Client,
    failures: AtomicU64,
}

/// A response that is no success.
pub(in crate::server) struct Failure {
    pub status: StatusCode,
    /// The body's `error.code` and `error.type`. Its message may quote secrets.
    pub code: Option<String>,
    pub kind: Option<String>,
    /// The header `Request-Id`, by which the provider's support finds the request.
    pub request: Option<String>,
    /// The provider has stored this response, and gives it to every request with the same idempotency key.
    pub is_replayed: bool,
}

impl Connection {
    /// `None` if the provider is off. Its settings begin with `name`.
    pub fn open(
        provider: Provider,
        name: &str,
        endpoint: &Endpoint,
        timeout: Duration,
    ) -> Result<Option<Self>, String> {
        let Some(url) = &endpoint.url else { return Ok(None) };
        let path = endpoint.secrets_file.display();
        let wrong = |why: String| format!("{path}, which `{name}_secrets_file` names, {why}.");
        let text = files::read(&endpoint.secrets_file).map_err(|error| wrong(format!("cannot be read: {error}")))?;
        let text = text.ok_or_else(|| wrong("does not exist".into()))?;
        let (authorization, webhook_keys) = parse_secrets(provider, &text::decode(&text)).map_err(wrong)?;
        let unusable = |error: anyhow::Error| format!("`{name}_url` cannot be used: {error:#}.");
        let url = Url::parse(url).map_err(|error| unusable(error.into()))?;
        // The HTTP client takes the process's default, which may be set already.
        let _ = Arc::unwrap_or_clone(pki::provider()).install_default();
        let mut headers = HeaderMap::from_iter([(AUTHORIZATION, authorization)]);
        if provider == Provider::Stripe {
            headers.insert("stripe-version", HeaderValue::from_static(super::stripe::API_VERSION));
        }
        let mut client = reqwest::Client::builder()
            .default_headers(headers)
            .timeout(timeout)
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy();
        if url.scheme() == "http" {
            // The container image has no root certificates, and loading them would fail.
            client = client.tls_certs_only([]);
        }
        let client = client.build().map_err(|error| unusable(error.into()))?;
        Ok(Some(Self { provider, webhook_keys, url, client, failures: AtomicU64::new(0) }))
    }

    pub fn request(&self, method: Method, path: &[&str], query: &[(&str, &str)]) -> RequestBuilder {
        let mut url = self.url.clone();
        url.path_segments_mut().expect("an HTTP URL has a path").pop_if_empty().extend(path);
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        self.client.request(method, url)
    }

    /// The pairs as the body of an HTML form.
    pub fn form(&self, pairs: &[(&str, &str)]) -> String {
        let mut url = self.url.clone();
        url.query_pairs_mut().extend_pairs(pairs);
        url.query().unwrap_or_default().into()
    }

    /// The JSON of a successful response, or `None` for one of the `expected` statuses. Errors quote neither the URL
    /// nor the response, which can hold secrets.
    pub async fn send<T: DeserializeOwned>(
        &self,
        request: RequestBuilder,
        expected: &[StatusCode],
    ) -> Result<Option<T>, Error> {
        match self.call(request).await? {
            Ok(answer) => Ok(Some(answer)),
            Err(failure) if expected.contains(&failure.status) => Ok(None),
            Err(failure) => Err(self.unexpected(failure)),
        }
    }

    pub async fn call<T: DeserializeOwned>(&self, request: RequestBuilder) -> Result<Result<T, Failure>, Error> {
        let failed = |error: reqwest::Error| {
            self.error(if error.is_timeout() { "does not answer in time" } else { "cannot be reached" })
        };
        let (mut response, mut body) = (request.send().await.map_err(failed)?, Vec::new());
        while let Some(chunk) = response.chunk().await.map_err(failed)? {
            body.extend(chunk);
            if body.len() > RESPONSE_BYTES_MAX {
                return Err(self.error("sends a response of more than 8 MiB"));
            }
        }
        if !response.status().is_success() {
            let body: Value = serde_json::from_slice(&body).unwrap_or_default();
            let request = response.headers().get("request-id").and_then(|value| value.to_str().ok());
            let words = [body["error"]["code"].as_str(), body["error"]["type"].as_str(), request];
            let [code, kind, request] = words.map(|word| word.filter(|word| is_plain_id(word)).map(String::from));
            let is_replayed = response.headers().get("idempotent-replayed").is_some_and(|value| value == "true");
            return Ok(Err(Failure { status: response.status(), code, kind, request, is_replayed }));
        }
        serde_json::from_slice(&body).map(Ok).map_err(|_| self.error("sends a response that does not fit its API"))
    }

    pub fn unexpected(&self, Failure { status, code, kind, request, .. }: Failure) -> Error {
        let words = Vec::from_iter([kind, code, request].into_iter().flatten()).join(", ");
        let detail = if words.is_empty() { words } else { format!(" ({words})") };
        self.error(format!("answers with status {}{detail}", status.as_u16()))
    }

    /// As [`send`](Self::send), where only success is expected.
    pub async fn get<T: DeserializeOwned>(&self, path: &[&str], query: &[(&str, &str)]) -> Result<T, Error> {
        Ok(self.send(self.request(Method::GET, path, query), &[]).await?.expect("no other status is expected"))
    }

    /// Counts a failure. `predicate` says what the provider does.
    pub fn error(&self, predicate: impl Into<String>) -> Error {
        self.failures.fetch_add(1, Relaxed);
        Error::Provider(self.provider, predicate.into())
    }

    pub fn failures(&self) -> u64 {
        self.failures.load(Relaxed)
    }
}

/// Reads lines of `api_key = …` and `webhook_secret = …`. The error is a predicate for the file, and quotes nothing.
fn parse_secrets(provider: Provider, text: &str) -> Result<(HeaderValue, Vec<WebhookKey>), String> {
    let (mut api_keys, mut webhook_keys) = (Vec::new(), Vec::new());
    let lines = (1..).zip(text.lines().map(str::trim));
    for (number, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
        let (name, value) = line.split_once('=').unwrap_or_default();
        match (name.trim(), value.trim().trim_matches(['"', '\''])) {
            ("api_key" | "webhook_secret", value)
                if value.contains(" #") || value.contains(['“', '”', '‘', '’', '…']) =>
            {
                return Err(format!("has a comment, curly quotes or `…` beside the value in line {number}"));
            }
            ("api_key", key) if !key.is_empty() => api_keys.push(key),
            ("webhook_secret", secret) => webhook_keys.push(
                WebhookKey::new(provider, secret).map_err(|why| format!("has a secret in line {number} that {why}"))?,
            ),
            _ => return Err(format!("has neither `api_key = …` nor `webhook_secret = …` in line {number}")),
        }
    }
    let (&[api_key], 1..=WEBHOOK_SECRETS_MAX) = (&api_keys[..], webhook_keys.len()) else {
        return Err("must have one `api_key`, and one or two `webhook_secret` lines".into());
    };
    let mut authorization =
        HeaderValue::from_str(&format!("Bearer {api_key}")).map_err(|_| "has an `api_key` with control characters")?;
    authorization.set_sensitive(true);
    Ok((authorization, webhook_keys))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secrets_file_needs_a_key_and_a_secret_and_errors_quote_neither() {
        let secret = "webhook_secret = whsec_aGlkZGVuaGlkZGVuaGlkZGVuaGlkZGVu\n";
        let (_, keys) =
            parse_secrets(Provider::Generic, &format!("# new\napi_key=\"hidden\"\r\n{secret}{secret}")).unwrap();
        assert_eq!(keys.len(), 2);
        let saved = format!("\u{feff}# new\napi_key=hidden\n{secret}").replace('\n', "\r");
        assert_eq!(parse_secrets(Provider::Generic, &text::decode(saved.as_bytes())).unwrap().0, "Bearer hidden");
        for (text, says) in [
            (secret.to_owned(), "one `api_key`"),
            (format!("api_key = hidden\n{secret}{secret}{secret}"), "one or two"),
            ("api_key = hidden\nwebhook_secret = whsec_hidden!".into(), "line 2 that is not"),
            ("api_key = hidden\nwebhook_secret = whsec_aGlkZGVu".into(), "shorter than 16"),
            ("hidden".into(), "in line 1"),
            (format!("api_key = hidden # live\n{secret}"), "a comment"),
            (format!("api_key = “hidden”\n{secret}"), "curly quotes"),
        ] {
            let error = parse_secrets(Provider::Generic, &text).unwrap_err();
            assert!(error.contains(says) && !error.contains("hidden"), "{error}");
        }
    }
}
