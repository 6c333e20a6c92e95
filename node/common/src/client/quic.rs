//! The native client, which multiplexes requests over one QUIC connection. A writer task batches queued requests into
//! frames, and a reader task dispatches responses by id. A lost connection fails the in-flight requests, and the next
//! request reconnects.

mod resumable;

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::{StreamExt as _, stream};
use quinn::{ConnectionError, RecvStream, SendStream, TransportErrorCode, VarInt};
use rustls::AlertDescription;
use stakehold_actors::{
    api::{Details, Request, Response},
    domain::types::{AccountId, MarketId},
};
use tokio::{
    sync::{Semaphore, mpsc, oneshot},
    time::Instant,
};

pub use self::resumable::{EventBatch, MarketItem, SubscriptionError};
use super::{CONNECT_TIMEOUT, ClientError, Feed, FeedEvent, Target, connect_any, tls};
use crate::{
    protocol::frames::{ALPN, FrameReader, FrameWriter, FromClient, FromServer},
    sys::text::trim,
};

/// Maximum number of in-flight requests; further ones wait. Equals the server's default limit.
const IN_FLIGHT_MAX: usize = 1_024;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(95);
/// Deltas buffered per feed. A reader that falls further behind gets a new image.
const FEED_QUEUE: usize = 4_096;
const READ_MAX: usize = 64 << 10;

/// A QUIC client for one node. Clones share the connection.
#[derive(Clone)]
pub struct QuicClient(Arc<Shared>);

impl std::fmt::Debug for QuicClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QuicClient").field("address", &self.0.address).finish_non_exhaustive()
    }
}

struct Shared {
    address: String,
    token: String,
    endpoint: quinn::Endpoint,
    current: tokio::sync::Mutex<ConnectState>,
    permits: Semaphore,
    next_id: AtomicU64,
}

/// The results of the latest connection attempts.
#[derive(Default)]
struct ConnectState {
    session: Option<Arc<Session>>,
    /// Time and cause of the last failure.
    failed: Option<(Instant, ClientError)>,
}

/// An established connection and its pending requests.
struct Session {
    connection: quinn::Connection,
    outgoing: mpsc::UnboundedSender<FromClient>,
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    calls: BTreeMap<u64, oneshot::Sender<FromServer>>,
    feeds: BTreeMap<u64, Subscriber>,
    /// Set once, when the connection closes.
    ended: Option<ClientError>,
}

struct Subscriber {
    events: mpsc::Sender<FromServer>,
    /// The queue overflowed. Deltas are dropped until the next image.
    lagging: bool,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl QuicClient {
    /// # Errors
    /// When there is no address, token or CA, or no socket.
    pub fn new(target: &Target) -> Result<Self, ClientError> {
        let missing = |what: &str| ClientError::Setup(format!("The native client needs {what}."));
        let address = target.quic.clone().ok_or_else(|| missing("the node's QUIC address"))?;
        let token = target.token.clone().ok_or_else(|| missing("a token; set STAKEHOLD_TOKEN"))?;
        let ca = target.ca_pem.as_deref().ok_or_else(|| missing("the cluster's CA; name its file in STAKEHOLD_CA"))?;
        let setup = |error: String| ClientError::Setup(format!("QUIC cannot be set up: {error}."));
        let crypto = quinn::crypto::rustls::QuicClientConfig::try_from(tls::config(ca, &[ALPN])?);
        let mut config = quinn::ClientConfig::new(Arc::new(crypto.map_err(|error| setup(error.to_string()))?));
        let mut transport = quinn::TransportConfig::default();
        transport
            .keep_alive_interval(Some(Duration::from_secs(1)))
            .max_idle_timeout(Some(VarInt::from_u32(5_000).into()))
            .initial_rtt(Duration::from_millis(20));
        config.transport_config(Arc::new(transport));
        let local = std::net::SocketAddr::from((std::net::Ipv6Addr::UNSPECIFIED, 0));
        let local_v4 = std::net::SocketAddr::from((std::net::Ipv4Addr::UNSPECIFIED, 0));
        let endpoint = quinn::Endpoint::client(local).or_else(|_| quinn::Endpoint::client(local_v4));
        let mut endpoint = endpoint.map_err(|error| setup(error.to_string()))?;
        endpoint.set_default_client_config(config);
        Ok(Self(Arc::new(Shared {
            address,
            token: trim(&token).to_owned(),
            endpoint,
            current: tokio::sync::Mutex::default(),
            permits: Semaphore::new(IN_FLIGHT_MAX),
            next_id: AtomicU64::new(1),
        })))
    }

    /// Sends one request.
    ///
    /// # Errors
    /// [`ClientError::Api`] if the exchange returned an error; otherwise the reason why it gave no response.
    pub async fn call(&self, request: Request) -> Result<Response, ClientError> {
        match self.round_trip(|id| FromClient::Call { id, request }).await? {
            FromServer::Answer { outcome, .. } => outcome.map_err(ClientError::Api),
            _ => Err(unexpected_message()),
        }
    }

    /// As [`Self::call`], with the response's details. A node that does not know format 11 closes the connection.
    ///
    /// # Errors
    /// As for [`Self::call`].
    pub async fn call_detailed(&self, request: Request) -> Result<(Response, Details), ClientError> {
        match self.round_trip(|id| FromClient::CallDetailed { id, request }).await? {
            FromServer::Detailed { response, details, .. } => Ok((response, details)),
            FromServer::Answer { outcome: Err(error), .. } => Err(error.into()),
            _ => Err(unexpected_message()),
        }
    }

    /// # Errors
    /// As for [`QuicClient::call`].
    pub async fn issue_token(&self, account: AccountId) -> Result<String, ClientError> {
        match self.round_trip(|id| FromClient::IssueToken { id, account }).await? {
            FromServer::Token { outcome, .. } => outcome.map_err(ClientError::Api),
            _ => Err(unexpected_message()),
        }
    }

    /// Subscribes to a market's feed. A reader that falls far behind gets a new image.
    ///
    /// # Errors
    /// When the market does not exist or the node cannot be reached.
    pub async fn feed(&self, market: MarketId) -> Result<Feed, ClientError> {
        let (guard, mut events) = self.subscribe(FEED_QUEUE, |id| FromClient::Follow { id, market }).await?;
        let first = event(events.recv().await.ok_or_else(|| guard.ended())?)?;
        let rest = stream::unfold(Some((events, guard)), move |state| async move {
            let (mut events, guard) = state?;
            if events.is_empty() && guard.is_lagging() {
                let _ = guard.session.outgoing.send(FromClient::Follow { id: guard.id, market });
            }
            match events.recv().await.map(event) {
                Some(Ok(next)) => Some((Ok(next), Some((events, guard)))),
                Some(Err(error)) => Some((Err(error), None)),
                None => Some((Err(guard.ended()), None)),
            }
        });
        Ok(stream::once(std::future::ready(Ok(first))).chain(rest).boxed())
    }

    async fn subscribe(
        &self,
        queue: usize,
        message: impl FnOnce(u64) -> FromClient,
    ) -> Result<(Subscription, mpsc::Receiver<FromServer>), ClientError> {
        let session = self.session().await?;
        let id = self.0.next_id.fetch_add(1, Ordering::Relaxed);
        let (sender, events) = mpsc::channel(queue);
        {
            let mut waiting = lock(&session.waiting);
            if let Some(error) = &waiting.ended {
                return Err(error.clone());
            }
            waiting.feeds.insert(id, Subscriber { events: sender, lagging: false });
        }
        let guard = Subscription { session, id };
        guard.session.outgoing.send(message(id)).map_err(|_| guard.ended())?;
        Ok((guard, events))
    }

    async fn round_trip(&self, message: impl FnOnce(u64) -> FromClient) -> Result<FromServer, ClientError> {
        let whole = async {
            let _permit = self.0.permits.acquire().await.map_err(|_| unexpected_message())?;
            let session = self.session().await?;
            let id = self.0.next_id.fetch_add(1, Ordering::Relaxed);
            let (sender, answer) = oneshot::channel();
            {
                let mut waiting = lock(&session.waiting);
                if let Some(error) = &waiting.ended {
                    return Err(error.clone());
                }
                waiting.calls.insert(id, sender);
            }
            // Removes the pending entry if the caller is cancelled.
            let _guard = PendingGuard { session: &session, id };
            let _ = session.outgoing.send(message(id));
            answer.await.map_err(|_| session.ended())
        };
        let late = Err(ClientError::TimedOut { seconds: RESPONSE_TIMEOUT.as_secs() });
        tokio::time::timeout(RESPONSE_TIMEOUT, whole).await.unwrap_or(late)
    }

    async fn session(&self) -> Result<Arc<Session>, ClientError> {
        let asked = Instant::now();
        let mut current = self.0.current.lock().await;
        if let Some(session) = current.session.as_ref().filter(|session| lock(&session.waiting).ended.is_none()) {
            return Ok(Arc::clone(session));
        }
        // Callers that queued behind a failed attempt share its error.
        if let Some((_, error)) = current.failed.as_ref().filter(|(failed, _)| *failed > asked) {
            return Err(error.clone());
        }
        let late = Err(self.unreachable("it does not answer"));
        let session = tokio::time::timeout(CONNECT_TIMEOUT, self.connect()).await.unwrap_or(late);
        match &session {
            Ok(session) => current.session = Some(Arc::clone(session)),
            Err(error) => current.failed = Some((Instant::now(), error.clone())),
        }
        session
    }

    async fn connect(&self) -> Result<Arc<Session>, ClientError> {
        let shared = &self.0;
        let host = shared.address.rsplit_once(':').map_or(shared.address.as_str(), |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let found =
            tokio::net::lookup_host(&shared.address).await.map_err(|error| self.unreachable(&error.to_string()))?;
        let connection = connect_any(&shared.address, found, |address| async move {
            let connecting = shared.endpoint.connect(map_to_socket_family(address, &shared.endpoint), host);
            let connecting = connecting.map_err(|error| self.unreachable(&error.to_string()))?;
            connecting.await.map_err(|error| self.refused(&error))
        });
        self.greet(connection.await?).await
    }

    fn refused(&self, error: &ConnectionError) -> ClientError {
        let foreign = TransportErrorCode::crypto(AlertDescription::UnknownCA.into());
        match error {
            ConnectionError::TransportError(error) if error.code == foreign => {
                ClientError::Untrusted { address: self.0.address.clone() }
            }
            error => self.unreachable(&error.to_string()),
        }
    }

    async fn greet(&self, connection: quinn::Connection) -> Result<Arc<Session>, ClientError> {
        // No request has been sent yet, so failures are `Unreachable` and not `Lost`.
        let lost = |error: String| self.unreachable(&error);
        let (mut send, mut recv) = connection.open_bi().await.map_err(|error| lost(error.to_string()))?;
        let mut writer = FrameWriter::default();
        writer.push(&FromClient::Hello { token: self.0.token.clone() });
        send.write_chunk(writer.finish()).await.map_err(|error| lost(error.to_string()))?;
        let mut reader = FrameReader::default();
        let mut messages = read(&mut recv, &mut reader).await.map_err(lost)?.into_iter();
        match messages.next() {
            Some(FromServer::Welcome { .. }) => {}
            Some(FromServer::Goodbye { sentence }) => return Err(ClientError::Unauthorized(sentence)),
            _ => return Err(unexpected_message()),
        }
        let (outgoing, queue) = mpsc::unbounded_channel();
        let session = Arc::new(Session { connection, outgoing, waiting: Mutex::default() });
        tokio::spawn(write(send, queue));
        tokio::spawn(receive(Arc::downgrade(&session), recv, reader, self.0.address.clone()));
        Ok(session)
    }

    fn unreachable(&self, reason: &str) -> ClientError {
        ClientError::Unreachable { address: self.0.address.clone(), reason: reason.into() }
    }
}

/// Converts an IPv4 address to its IPv4-mapped form if the socket is IPv6.
fn map_to_socket_family(address: std::net::SocketAddr, endpoint: &quinn::Endpoint) -> std::net::SocketAddr {
    match (address, endpoint.local_addr()) {
        (std::net::SocketAddr::V4(v4), Ok(std::net::SocketAddr::V6(_))) => (v4.ip().to_ipv6_mapped(), v4.port()).into(),
        _ => address,
    }
}

fn unexpected_message() -> ClientError {
    ClientError::Protocol("The node's answer does not fit the question; is it another version?".into())
}

fn event(message: FromServer) -> Result<FeedEvent, ClientError> {
    match message {
        FromServer::Image { book, .. } => Ok(FeedEvent::Image(book)),
        FromServer::Delta { delta, .. } => Ok(FeedEvent::Delta(delta)),
        FromServer::Ended { error, .. } => Err(ClientError::Api(error)),
        _ => Err(unexpected_message()),
    }
}

struct PendingGuard<'a> {
    session: &'a Session,
    id: u64,
}

impl Drop for PendingGuard<'_> {
    fn drop(&mut self) {
        lock(&self.session.waiting).calls.remove(&self.id);
    }
}

/// Unsubscribes when the stream is dropped.
struct Subscription {
    session: Arc<Session>,
    id: u64,
}

impl Subscription {
    fn ended(&self) -> ClientError {
        self.session.ended()
    }

    fn is_lagging(&self) -> bool {
        lock(&self.session.waiting).feeds.get(&self.id).is_some_and(|subscriber| subscriber.lagging)
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        lock(&self.session.waiting).feeds.remove(&self.id);
        let _ = self.session.outgoing.send(FromClient::Unfollow { id: self.id });
    }
}

impl Waiting {
    fn deliver(&mut self, message: FromServer, outgoing: &mpsc::UnboundedSender<FromClient>) {
        match &message {
            FromServer::Answer { id, .. } | FromServer::Detailed { id, .. } | FromServer::Token { id, .. } => {
                if let Some(call) = self.calls.remove(id) {
                    let _ = call.send(message);
                }
            }
            FromServer::Image { id, .. } => {
                if let Some(subscriber) = self.feeds.get_mut(id) {
                    subscriber.lagging = subscriber.events.try_send(message).is_err();
                }
            }
            FromServer::Delta { id, .. }
            | FromServer::DetailedImage { id, .. }
            | FromServer::Redefined { id, .. }
            | FromServer::Events { id, .. } => {
                if let Some(subscriber) = self.feeds.get_mut(id).filter(|subscriber| !subscriber.lagging) {
                    let id = *id;
                    subscriber.lagging = subscriber.events.try_send(message).is_err();
                    if subscriber.lagging {
                        // The reader subscribes again once it has emptied its queue.
                        let _ = outgoing.send(FromClient::Unfollow { id });
                    }
                }
            }
            FromServer::Ended { id, .. } | FromServer::EventsRejected { id, .. } => {
                // Even if the queue is full, dropping the sender ends the reader's stream.
                if let Some(subscriber) = self.feeds.remove(id) {
                    let _ = subscriber.events.try_send(message);
                }
            }
            FromServer::Welcome { .. } | FromServer::Goodbye { .. } => {}
        }
    }
}

impl Session {
    fn ended(&self) -> ClientError {
        let address = self.connection.remote_address().to_string();
        let reason = "the node ended this feed".to_owned();
        lock(&self.waiting).ended.clone().unwrap_or(ClientError::Lost { address, reason })
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.connection.close(VarInt::from_u32(0), b"done");
    }
}

/// Batches queued messages into frames and writes them.
async fn write(mut send: SendStream, mut queue: mpsc::UnboundedReceiver<FromClient>) {
    let mut writer = FrameWriter::default();
    while let Some(message) = queue.recv().await {
        writer.push(&message);
        while !writer.is_full() {
            let Ok(message) = queue.try_recv() else { break };
            writer.push(&message);
        }
        if send.write_chunk(writer.finish()).await.is_err() {
            return;
        }
    }
}

async fn read(recv: &mut RecvStream, reader: &mut FrameReader) -> Result<Vec<FromServer>, String> {
    loop {
        if let Some(messages) = reader.next_frame().map_err(|error| error.to_string())? {
            return Ok(messages);
        }
        match recv.read_chunk(READ_MAX, true).await {
            Ok(Some(chunk)) => reader.feed(&chunk.bytes),
            Ok(None) => return Err("the node ended it".into()),
            Err(error) => return Err(error.to_string()),
        }
    }
}

async fn receive(session: std::sync::Weak<Session>, mut recv: RecvStream, mut reader: FrameReader, address: String) {
    let reason = loop {
        let messages = match read(&mut recv, &mut reader).await {
            Ok(messages) => messages,
            Err(reason) => break reason,
        };
        let Some(session) = session.upgrade() else { return };
        let mut waiting = lock(&session.waiting);
        messages.into_iter().for_each(|message| waiting.deliver(message, &session.outgoing));
    };
    if let Some(session) = session.upgrade() {
        let mut waiting = lock(&session.waiting);
        waiting.ended = Some(ClientError::Lost { address, reason });
        waiting.calls.clear();
        waiting.feeds.clear();
    }
}
