//! Builds the public [`Site`] from the settings: the logo, the mail server and the provider that checks identities.

use std::{path::Path, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use hyper::HeaderMap;
use lettre::{
    AsyncSmtpTransport, AsyncTransport as _, Message, Tokio1Executor,
    message::{Mailbox, header::ContentType},
    transport::smtp::authentication::Credentials,
};
use reqwest::{Method, header::CONTENT_TYPE};
use serde_json::json;
use stakehold_actors::domain::{money::payments::Provider, oversight::person::Details};

use super::payments::connection::Connection;
use crate::{
    config::{
        Config,
        site::{Mail, Protection},
    },
    frontend::service::{
        identity::{Check, Verifier},
        mail::{DevOutbox, Letter, Postman, Undelivered},
        site::{Logo, Site},
    },
    sys::{files, text},
};

const LOGO_BYTES_MAX: usize = 256 << 10;
const MAIL_TIMEOUT: Duration = Duration::from_secs(30);

/// Reads the files, and calls no server. Without `mail.url`, `stakehold dev` keeps its mail in memory.
pub(super) fn load(config: &Config, is_dev: bool) -> Result<Site, String> {
    let public = &config.public;
    let postman: Option<Arc<dyn Postman>> = match Smtp::open(&public.mail, &public.site.name)? {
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

struct Smtp {
    transport: AsyncSmtpTransport<Tokio1Executor>,
    from: Mailbox,
}

impl Smtp {
    fn open(mail: &Mail, name: &str) -> Result<Option<Self>, String> {
        type Transport = AsyncSmtpTransport<Tokio1Executor>;
        let Some((host, port, protection)) = mail.server() else { return Ok(None) };
        let mut from: Mailbox = mail.from.trim().parse().map_err(|_| "`mail.from` is not an e-mail address.")?;
        from.name.get_or_insert(name.into());
        let builder = match protection {
            Protection::Tls => Transport::relay(&host),
            Protection::StartTls => Transport::starttls_relay(&host),
            Protection::None => Ok(Transport::builder_dangerous(&host)),
        };
        let mut builder = builder.map_err(|error| format!("`mail.url` cannot be used: {error}."))?.port(port);
        if !mail.user.is_empty() {
            let password = text::decode(&read("mail.password_file", &mail.password_file)?).trim().to_owned();
            builder = builder.credentials(Credentials::new(mail.user.clone(), password));
        }
        Ok(Some(Self { transport: builder.build(), from }))
    }
}

impl Postman for Smtp {
    /// A server's answer can quote the recipient, so only its code is passed on.
    fn deliver<'a>(&'a self, letter: &'a Letter) -> BoxFuture<'a, Result<(), Undelivered>> {
        Box::pin(async move {
            let unfit = || Undelivered { why: "the address is unusable".into(), is_final: true };
            let message = Message::builder()
                .from(self.from.clone())
                .to(Mailbox::new(None, letter.to.parse().map_err(|_| unfit())?))
                .message_id(Some(format!("<{:032x}@{}>", rand::random::<u128>(), self.from.email.domain())))
                .subject(&letter.subject)
                .header(ContentType::TEXT_PLAIN)
                .body(letter.text.clone())
                .map_err(|_| unfit())?;
            match tokio::time::timeout(MAIL_TIMEOUT, self.transport.send(message)).await {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(error)) => Err(Undelivered {
                    why: match error.status() {
                        Some(code) => format!("the server answers {code}"),
                        None if error.is_response() => "the server's answer is unreadable".into(),
                        None => error.to_string(),
                    },
                    is_final: error.is_permanent(),
                }),
                Err(_) => Err(Undelivered { why: "the server does not answer in time".into(), is_final: false }),
            }
        })
    }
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
