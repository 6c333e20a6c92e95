//! Builds the public [`Site`] from the settings: the logo, the mail server and the provider that checks identities.

mod smtp;

use std::{path::Path, sync::Arc};

use futures::future::BoxFuture;
use hyper::HeaderMap;
use reqwest::{Method, header::CONTENT_TYPE};
use serde_json::json;
use stakehold_actors::domain::{customers::person::Details, types::Provider};

use super::payments::connection::Connection;
use crate::{
    config::Config,
    frontend::service::{
        identity::{Check, Verifier},
        mail::{DevOutbox, Postman},
        site::{Logo, Site},
    },
    sys::files,
};

const LOGO_BYTES_MAX: usize = 256 << 10;

/// Reads the files, and calls no server. Without `mail.url`, `stakehold dev` keeps its mail in memory.
pub(super) fn load(config: &Config, is_dev: bool) -> Result<Site, String> {
    let public = &config.public;
    let postman: Option<Arc<dyn Postman>> = match smtp::Smtp::open(&public.mail, &public.site)? {
        Some(smtp) => Some(Arc::new(smtp)),
        None if is_dev => Some(Arc::new(DevOutbox)),
        None if public.registration.is_open() => return Err("Registration needs `mail.url`.".into()),
        None => None,
    };
    let provider = public.identity.provider();
    let verifier = Connection::open(Provider::Generic, "identity.provider", &provider, config.payments.timeout)?;
    let verifier = verifier.map(|connection| Arc::new(connection) as Arc<dyn Verifier>);
    Ok(Site::new(public.clone(), logo(&public.site.logo_file)?, postman, verifier))
}

fn read(key: &str, path: &Path) -> Result<Vec<u8>, String> {
    let wrong = |why: String| format!("{}, which `{key}` names, {why}.", path.display());
    files::read(path)
        .map_err(|error| wrong(format!("cannot be read: {error}")))?
        .ok_or_else(|| wrong("does not exist".into()))
}

fn logo(path: &Path) -> Result<Option<Logo>, String> {
    if path.as_os_str().is_empty() {
        return Ok(None);
    }
    let bytes = read("site.logo_file", path)?;
    let is_svg = memchr::memmem::find(&bytes, b"<svg").is_some();
    let media = if bytes.starts_with(b"\x89PNG") { Some("image/png") } else { is_svg.then_some("image/svg+xml") };
    let media = media.filter(|_| bytes.len() <= LOGO_BYTES_MAX);
    let media = media.ok_or("`site.logo_file` must be an SVG or PNG file of at most 256 KiB.")?;
    Ok(Some(Logo { media, bytes: bytes.into() }))
}

impl Verifier for Connection {
    fn check<'a>(&'a self, reference: &'a str, details: Option<&'a Details>) -> BoxFuture<'a, Option<Check>> {
        let request = match details {
            Some(Details { email, name, born, country, .. }) => {
                let body = json!({
                    "reference": reference, "name": name, "date_of_birth": born, "country": country, "email": email.as_str(),
                });
                let request = self.request(Method::POST, &["checks"], &[]).header("idempotency-key", reference);
                request.header(CONTENT_TYPE, "application/json").body(body.to_string())
            }
            None => self.request(Method::GET, &["checks", reference], &[]),
        };
        Box::pin(async move {
            let answer = self.send(request, &[]).await;
            answer.inspect_err(|error| tracing::warn!(%error, "the provider of identity checks has failed")).ok()?
        })
    }

    fn has_signed(&self, headers: &HeaderMap, body: &[u8], now_ms: u64) -> bool {
        self.webhook_keys.iter().any(|key| key.verifies(headers, body, now_ms))
    }
}
