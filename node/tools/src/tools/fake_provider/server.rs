//! Serves the fake provider's books over HTTP/1.1 on loopback, and sends its webhooks.

use std::{
    io,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{AUTHORIZATION, CONTENT_TYPE, LOCATION},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use serde::{Deserialize, Serialize};
use serde_json::json;
use stakehold_actors::domain::{
    payments::is_plain_id,
    types::{Flow, Provider},
};
use stakehold_raft::seam::{Clock as _, Entropy as _};
use tokio::{
    net::TcpListener,
    sync::Semaphore,
    time::{sleep, timeout},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{Books, checkout};
use crate::{
    identity::pki,
    protocol::{
        endpoints, json,
        payments::{
            generic::{Order, Record, Status},
            signature::WebhookKey,
        },
    },
    sys::{
        files,
        world::{SystemClock, SystemEntropy},
    },
};

const BOOKS_FILE: &str = "provider.json";
const SECRETS_FILE: &str = "provider.secrets";
const CONNECTIONS_MAX: usize = 256;
const BODY_BYTES_MAX: usize = 4 << 10;
/// For a request's head, its body, and a webhook.
const TIMEOUT: Duration = Duration::from_secs(10);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A running provider, which stops when this is dropped. It pays every withdrawal at once.
#[derive(Debug)]
pub struct FakeProvider {
    shared: Arc<Shared>,
    _stop: DropGuard,
}

#[derive(Debug)]
struct Shared {
    url: String,
    directory: PathBuf,
    api_key: String,
    webhook_key: WebhookKey,
    state: Mutex<State>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct State {
    /// This and the next are kept, so that open checkouts and nodes that have joined survive a restart.
    port: u16,
    /// The API key and the webhook secret.
    secrets: Option<(String, String)>,
    books: Books,
    #[serde(skip)]
    listeners: Option<(reqwest::Client, Vec<String>)>,
    #[serde(skip)]
    is_stalling: bool,
}

type Reply = Response<Full<Bytes>>;

impl FakeProvider {
    /// Starts on a loopback port. It keeps its books and secrets in `directory`.
    ///
    /// # Errors
    /// If no port is free, or its files cannot be used.
    pub async fn start(directory: &Path) -> io::Result<Self> {
        Self::start_on(directory, None).await
    }

    /// Without a `port`, it takes the one that it had before, or else a free one.
    ///
    /// # Errors
    /// As [`start`](Self::start), and if the given port is taken.
    pub async fn start_on(directory: &Path, port: Option<u16>) -> io::Result<Self> {
        let stored = files::read(&directory.join(BOOKS_FILE))?;
        let mut state: State = stored.map(|bytes| serde_json::from_slice(&bytes)).transpose()?.unwrap_or_default();
        let listener = match TcpListener::bind((Ipv4Addr::LOCALHOST, port.unwrap_or(state.port))).await {
            Err(_) if port.is_none() => TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?,
            bound => bound?,
        };
        state.port = listener.local_addr()?.port();
        let random = || STANDARD.encode([(); 3].map(|()| SystemEntropy.next_u64().to_le_bytes()).concat());
        let (api_key, secret) = state.secrets.get_or_insert_with(|| (random(), format!("whsec_{}", random()))).clone();
        files::replace(&directory.join(BOOKS_FILE), &json::bytes(&state), files::SECRET)?;
        let secrets = format!("api_key = {api_key}\nwebhook_secret = {secret}\n");
        files::replace(&directory.join(SECRETS_FILE), secrets.as_bytes(), files::SECRET)?;
        let shared = Arc::new(Shared {
            url: format!("http://127.0.0.1:{}", state.port),
            directory: directory.into(),
            api_key,
            webhook_key: WebhookKey::new(Provider::Generic, &secret).map_err(io::Error::other)?,
            state: Mutex::new(state),
        });
        let stop = CancellationToken::new();
        tokio::spawn(stop.clone().run_until_cancelled_owned(accept(listener, shared.clone(), stop.clone())));
        Ok(Self { shared, _stop: stop.drop_guard() })
    }

    /// The value of `payments.generic_url`.
    pub fn url(&self) -> &str {
        &self.shared.url
    }

    /// The value of `payments.generic_secrets_file`.
    pub fn secrets_file(&self) -> PathBuf {
        self.shared.directory.join(SECRETS_FILE)
    }

    /// Sends each later webhook to the first of these nodes that accepts it. `ca_pem` has signed their certificates.
    ///
    /// # Errors
    /// If the certificate cannot be used.
    pub fn send_webhooks_to(&self, nodes: Vec<String>, ca_pem: Option<&str>) -> io::Result<()> {
        // The HTTP client takes the process's default, which may be set already.
        let _ = Arc::unwrap_or_clone(pki::provider()).install_default();
        let ca =
            ca_pem.map(|pem| reqwest::Certificate::from_pem(pem.as_bytes())).transpose().map_err(io::Error::other)?;
        let client = reqwest::Client::builder().timeout(TIMEOUT).no_proxy().tls_certs_only(ca).build();
        self.shared.state().listeners = Some((client.map_err(io::Error::other)?, nodes));
        Ok(())
    }

    /// Reads or changes the books, without a webhook. The function also gets the time.
    pub fn with_books<T>(&self, act: impl FnOnce(&mut Books, u64) -> T) -> T {
        act(&mut self.shared.state().books, SystemClock::default().now_ms())
    }

    /// While this is set, the provider carries out each request, and takes a minute for any answer but 404.
    pub fn stall(&self, is_stalling: bool) {
        self.shared.state().is_stalling = is_stalling;
    }
}

async fn accept(listener: TcpListener, shared: Arc<Shared>, stop: CancellationToken) {
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    while let Ok(slot) = slots.clone().acquire_owned().await {
        let Ok((socket, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let shared = shared.clone();
        tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
            let service = service_fn(|request| shared.clone().respond(request));
            let mut server = http1::Builder::new();
            server.timer(TokioTimer::new()).header_read_timeout(TIMEOUT);
            drop((server.serve_connection(TokioIo::new(socket), service).await, slot));
        }));
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the fake provider's lock is not poisoned")
    }

    async fn respond(self: Arc<Self>, request: Request<Incoming>) -> Result<Reply, !> {
        let (head, body) = request.into_parts();
        let path: Vec<&str> = head.uri.path().split('/').skip(1).collect();
        let is_api = path.first() == Some(&"payments");
        if is_api && head.headers.get(AUTHORIZATION).is_none_or(|value| *value != format!("Bearer {}", self.api_key)) {
            return Ok(empty(StatusCode::UNAUTHORIZED));
        }
        let Ok(Ok(body)) = timeout(TIMEOUT, Limited::new(body, BODY_BYTES_MAX).collect()).await else {
            return Ok(empty(StatusCode::BAD_REQUEST));
        };
        let reply = self.route(&head.method, &path, head.uri.query().unwrap_or_default(), &body.to_bytes());
        if is_api && reply.is_some() && self.state().is_stalling {
            sleep(TIMEOUT * 6).await;
        }
        Ok(reply.unwrap_or_else(|| empty(StatusCode::NOT_FOUND)))
    }

    fn route(self: &Arc<Self>, method: &Method, path: &[&str], query: &str, body: &[u8]) -> Option<Reply> {
        let (now, mut state) = (SystemClock::default().now_ms(), self.state());
        let books = &mut state.books;
        let number = |name| query.split('&').find_map(|pair| pair.strip_prefix(name)?.parse::<u64>().ok()).unwrap_or(0);
        let changed = match (method.as_str(), path) {
            ("GET", ["payments"]) => {
                return Some(of_json(&books.list(number("updated_since="), number("cursor=") as usize)));
            }
            ("GET", ["payments", reference]) => return books.get(reference).map(of_json),
            ("GET", ["checkout", reference]) => {
                let deposit = books.get(reference).filter(|record| record.flow == Flow::Deposit)?;
                return Some(content("text/html; charset=utf-8", checkout::page(deposit).into()));
            }
            ("POST", ["payments"]) => {
                let order = serde_json::from_slice::<Order>(body).ok().filter(|order| is_plain_id(&order.reference));
                let Some(order) = order else { return Some(empty(StatusCode::BAD_REQUEST)) };
                let Record { reference, flow, .. } = books.create(now, order);
                let url = format!("{}/checkout/{reference}", self.url);
                match flow {
                    Flow::Deposit => books.change(now, &reference, |record| record.checkout_url = Some(url)),
                    Flow::Withdrawal => books.end(now, &reference, Status::Succeeded),
                }
            }
            ("POST", ["payments", reference, "cancel"]) => books.end(now, reference, Status::Failed),
            ("POST", ["checkout", reference, button]) => checkout::press(books, now, reference, button),
            _ => None,
        }?;
        if let Err(error) = files::replace(&self.directory.join(BOOKS_FILE), &json::bytes(&*state), files::SECRET) {
            tracing::warn!(%error, "the fake provider's books cannot be saved");
        }
        if let Some(listeners) = state.listeners.clone() {
            tokio::spawn(self.clone().notify(listeners, changed.reference.clone(), now));
        }
        if path.first() != Some(&"checkout") {
            return Some(of_json(&changed));
        }
        let mut redirect = empty(StatusCode::SEE_OTHER);
        redirect.headers_mut().insert(LOCATION, format!("/checkout/{}", changed.reference).parse().ok()?);
        Some(redirect)
    }

    /// A webhook that no node accepts is dropped. Polling or reconciliation then finds the change.
    async fn notify(self: Arc<Self>, (client, nodes): (reqwest::Client, Vec<String>), reference: String, now: u64) {
        let body = json::bytes(&json!({"type": "payment.updated", "data": {"reference": reference}}));
        let (id, time) = (format!("msg_{:016x}", SystemEntropy.next_u64()), now / 1_000);
        let signature = format!("v1,{}", self.webhook_key.sign(&format!("{id}.{time}"), &body));
        for node in nodes {
            let path = endpoints::payments::GENERIC_WEBHOOK.description.path;
            let request = client.post(format!("{node}{path}")).body(body.clone());
            let request = request.header("webhook-id", &id).header("webhook-timestamp", time);
            if request
                .header("webhook-signature", &signature)
                .send()
                .await
                .is_ok_and(|reply| reply.status().is_success())
            {
                return;
            }
        }
    }
}

fn empty(status: StatusCode) -> Reply {
    let mut reply = Reply::default();
    *reply.status_mut() = status;
    reply
}

fn content(media: &'static str, body: Vec<u8>) -> Reply {
    let mut reply = Reply::new(body.into());
    reply.headers_mut().insert(CONTENT_TYPE, hyper::header::HeaderValue::from_static(media));
    reply
}

fn of_json(value: &impl Serialize) -> Reply {
    content("application/json", json::bytes(value))
}
