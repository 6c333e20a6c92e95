//! The HTTP/1.1 client. Each concurrent request uses its own keep-alive connection, so the pool needs no queue or
//! thread.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::{
    HeaderMap, Method, StatusCode,
    body::Incoming,
    client::conn::http1::{self, SendRequest},
    header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderValue},
};
use hyper_util::rt::TokioIo;
use rustls_pki_types::ServerName;
use serde::de::DeserializeOwned;
use serde_json::Value;
use stakehold_actors::{
    api::{Details, Request, Response},
    domain::types::{AccountId, MarketId, decimals::Decimals},
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpStream, lookup_host},
};
use tokio_rustls::TlsConnector;

use super::{
    CONNECT_TIMEOUT, ClientError, Feed, FeedEvent, Target, connect_any,
    failover::{Failover, Repeat},
    rest,
    sse::Reader,
    target::checked_token,
    tls,
};
use crate::{
    protocol::{
        endpoints::{self, NoBody, Prepared, tokens},
        json::{Empty, accounts, acts::REASON, books, cluster, markets::Market, payments::ClusterCurrency},
    },
    sys::{cleartext, text::trim},
};

/// Longer than a node's longest response time, including a bet delay.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(95);

/// Longer than a node takes to fetch a market's book.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(15);
/// Nodes before format 11 send a heartbeat only every 15 s. A silence this long means that the node is down or frozen.
const FEED_IDLE_TIMEOUT: Duration = Duration::from_secs(50);
/// Limit of the body with which a subscription is refused.
const REFUSAL_BYTES_MAX: usize = 1 << 20;

/// An HTTP client for one node. Clones share the connection pool.
#[derive(Clone)]
pub struct HttpClient {
    shared: Arc<Shared>,
    authorization: Option<HeaderValue>,
    /// Set by [`Self::with_reason`].
    reason: Option<HeaderValue>,
    /// Set by [`Self::with_failover`].
    failover: Option<Arc<Failover>>,
}

impl std::fmt::Debug for HttpClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HttpClient").field("address", &self.shared.address).finish_non_exhaustive()
    }
}

type Sender = SendRequest<Full<Bytes>>;

struct Shared {
    url: String,
    /// `host:port`.
    address: String,
    host: HeaderValue,
    is_exposed: bool,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    idle: Mutex<Vec<Sender>>,
}

impl HttpClient {
    /// # Errors
    /// When the URL, the token or the CA is not usable.
    pub fn new(target: &Target) -> Result<Self, ClientError> {
        let setup = |what: &str| ClientError::Setup(format!("{:?} is not usable: {what}.", target.http));
        let (scheme, authority) = target.http.split_once("://").ok_or_else(|| setup("it has no scheme"))?;
        let authority = authority.trim_end_matches('/');
        let uri: hyper::http::uri::Authority = authority.parse().map_err(|_| setup("it is no address"))?;
        let name = uri.host().trim_start_matches('[').trim_end_matches(']').to_owned();
        let (tls, port) = match scheme {
            "http" => (None, 80),
            "https" => {
                let ca = target.ca_pem.as_deref().ok_or_else(|| {
                    ClientError::Setup(
                        "For https the cluster's CA certificate is needed; name its file in STAKEHOLD_CA.".into(),
                    )
                })?;
                let server = ServerName::try_from(name).map_err(|_| setup("its host is no name"))?;
                (Some((TlsConnector::from(Arc::new(tls::config(ca, &[b"http/1.1"])?)), server)), 443)
            }
            _ => return Err(setup("it is neither http nor https")),
        };
        let address = if uri.port().is_some() { authority.to_owned() } else { format!("{authority}:{port}") };
        let host = HeaderValue::from_str(authority).map_err(|_| setup("it is no address"))?;
        let (url, is_exposed) = (target.http.clone(), cleartext::is_exposed(&target.http));
        let shared = Arc::new(Shared { url, address, host, is_exposed, tls, idle: Mutex::default() });
        let token = target.token.as_deref().map(|token| checked_token(token, "The token")).transpose()?;
        Ok(Self { shared, authorization: None, reason: None, failover: None }.with_token(token))
    }

    /// A client whose requests, except subscriptions, go to the next target when one cannot be reached. After a lost
    /// answer they do so only for a read, or a write with a reference.
    pub fn with_failover(targets: &[Target]) -> Result<Self, ClientError> {
        let nodes: Vec<Self> = targets.iter().map(Self::new).collect::<Result<_, _>>()?;
        let first = nodes.first().cloned().ok_or_else(|| ClientError::Setup("No node is named.".into()))?;
        Ok(Self { failover: Some(Arc::new(Failover::new(nodes))), ..first })
    }

    /// The URL of the node that answered last.
    pub fn url(&self) -> &str {
        &self.failover.as_ref().map_or(self, |failover| failover.current()).shared.url
    }

    /// One client for each distinct node that the targets name or list, in that order. Never empty.
    pub fn for_each_node(targets: &[Target]) -> Result<Vec<Self>, ClientError> {
        let mut clients: Vec<Self> = Vec::new();
        for target in targets {
            for url in std::iter::once(&target.http).chain(target.nodes.iter().map(|node| &node.http)) {
                let client = Self::new(&Target { http: url.clone(), ..target.clone() })?;
                if clients.iter().all(|known| known.address() != client.address()) {
                    clients.push(client);
                }
            }
        }
        if clients.is_empty() { Err(ClientError::Setup("No node is named.".into())) } else { Ok(clients) }
    }

    /// `host:port`.
    pub(super) fn address(&self) -> &str {
        &self.shared.address
    }

    /// A client with another token that shares this one's connections.
    #[must_use]
    pub fn with_token(&self, token: Option<&str>) -> Self {
        let authorization = token.map(trim).and_then(|token| {
            let mut value = HeaderValue::from_str(&format!("Bearer {token}")).ok()?;
            value.set_sensitive(true);
            Some(value)
        });
        let failover = self.failover.as_ref().map(|failover| Arc::new(failover.map(|node| node.with_token(token))));
        Self { authorization, failover, ..self.clone() }
    }

    /// A client whose administrative calls are recorded with this reason.
    #[must_use]
    pub fn with_reason(&self, text: &str) -> Self {
        let escape =
            |byte: u8| if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") };
        let reason = HeaderValue::from_str(&text.bytes().map(escape).collect::<String>()).ok();
        let failover = self.failover.as_ref().map(|failover| Arc::new(failover.map(|node| node.with_reason(text))));
        Self { reason, failover, ..self.clone() }
    }

    /// Sends a request to an [endpoint](endpoints), and reads the JSON of a successful response.
    ///
    /// # Errors
    /// As for [`Self::call`].
    pub async fn send<A: DeserializeOwned>(&self, request: impl Into<Prepared<NoBody, A>>) -> Result<A, ClientError> {
        rest::read(&self.fetch(request).await?)
    }

    /// As [`Self::send`], without decoding the body.
    ///
    /// # Errors
    /// As for [`Self::call`].
    pub async fn fetch<A>(&self, request: impl Into<Prepared<NoBody, A>>) -> Result<Bytes, ClientError> {
        let Prepared { method, path, body, .. } = request.into();
        self.exchange(method, &path, body.into()).await
    }

    /// The decimals of the cluster's currency. A node without that route has two.
    pub async fn decimals(&self) -> Result<Decimals, ClientError> {
        let Prepared { method, path, .. } = endpoints::payments::CURRENCY.at(());
        let (status, body) = self.round_trip(method, &path, Bytes::new()).await?;
        match status.as_u16() {
            200 => Decimals::new(rest::read::<ClusterCurrency>(&body)?.decimals)
                .ok_or_else(|| ClientError::Protocol("The cluster's currency has too many decimals.".into())),
            404 => Ok(Decimals::TWO),
            status => Err(rest::failure(status, &body)),
        }
    }

    /// Sends one request.
    ///
    /// # Errors
    /// [`ClientError::Api`] if the exchange returned an error; otherwise the reason why it gave no response.
    pub async fn call(&self, request: Request) -> Result<Response, ClientError> {
        self.call_with_body(request, None).await.map(|(response, _)| response)
    }

    /// As [`Self::call`], with the response's details.
    ///
    /// # Errors
    /// As for [`Self::call`].
    pub async fn call_detailed(&self, request: Request) -> Result<(Response, Details), ClientError> {
        let (response, body) = self.call_with_body(request, None).await?;
        let details = rest::details(&response, &body)?;
        Ok((response, details))
    }

    /// Settles a market or removes a runner, with `more` fields in the body. Also returns the related markets that stay
    /// suspended.
    ///
    /// # Errors
    /// As for [`Self::call`].
    pub async fn call_related(
        &self,
        request: Request,
        more: Option<(&str, Value)>,
    ) -> Result<(Response, Details, Vec<MarketId>), ClientError> {
        let (response, body) = self.call_with_body(request, more).await?;
        let details = rest::details(&response, &body)?;
        Ok((response, details, rest::read::<Market>(&body)?.related_suspended))
    }

    async fn call_with_body(
        &self,
        mut request: Request,
        more: Option<(&str, Value)>,
    ) -> Result<(Response, Bytes), ClientError> {
        if let Request::CreateAccount { account, name } = request {
            self.create_account(Some(account), name).await?;
            request = Request::GetAccount { account };
        }
        // JSON cannot express all invalid requests: it would drop the metadata of an unknown runner, for example.
        request.validate().map_err(|invalid| ClientError::Api(invalid.into()))?;
        let is_batch = matches!(request, Request::PlaceBatch(_));
        let is_ticket = matches!(&request, Request::Sportsbook(_)) && request.spec().reference.is_some();
        let repeat = match (request.is_read(), request.spec().reference) {
            (true, _) => Repeat::Read,
            (false, Some(_)) => Repeat::UnderReference,
            (false, None) => Repeat::Never,
        };
        let rest::Outgoing { method, path, mut body, decode } = rest::outgoing(request);
        if let Some((name, value)) = more {
            let mut fields: Value = rest::read(&body)?;
            fields[name] = value;
            body = fields.to_string().into_bytes();
        }
        let (status, answer) = self.dispatch(method, &path, body.into(), repeat).await?;
        let response = match status.as_u16() {
            200..300 => decode(&answer),
            status if is_batch => rest::batch_refusal(status, &answer),
            status if is_ticket => rest::ticket_refusal(status, &answer),
            status => Err(rest::failure(status, &answer)),
        };
        Ok((response?, answer))
    }

    /// Creates an account and returns its token. The server chooses the id if `account` is `None`.
    ///
    /// # Errors
    /// As for [`HttpClient::call`].
    pub async fn create_account(
        &self,
        account: Option<AccountId>,
        name: String,
    ) -> Result<accounts::CreatedAccount, ClientError> {
        self.send(endpoints::accounts::CREATE_ACCOUNT.with(&accounts::CreateAccount { account, name })).await
    }

    /// # Errors
    /// As for [`HttpClient::call`].
    pub async fn issue_token(&self, account: AccountId) -> Result<String, ClientError> {
        Ok(self.send(tokens::ISSUE_TOKEN.at(account).with(&Empty {})).await?.token)
    }

    /// # Errors
    /// As for [`HttpClient::call`].
    pub async fn issue_operator_token(&self) -> Result<String, ClientError> {
        Ok(self.send(tokens::ISSUE_OPERATOR_TOKEN.with(&Empty {})).await?.token)
    }

    /// Revokes all tokens of an account or, for `None`, all operator tokens except this client's.
    ///
    /// # Errors
    /// As for [`HttpClient::call`].
    pub async fn revoke_tokens(&self, account: Option<AccountId>) -> Result<(), ClientError> {
        let request = account.map_or(tokens::REVOKE_OPERATOR_TOKENS.into(), |id| tokens::REVOKE_TOKENS.at(id));
        self.fetch(request).await.map(drop)
    }

    /// The cluster's status with the fields that only HTTP has, such as each cell's Raft group. Operator only.
    ///
    /// # Errors
    /// As for [`HttpClient::call`].
    pub async fn cluster_status(&self) -> Result<cluster::Status, ClientError> {
        self.send(endpoints::cluster::CLUSTER).await
    }

    /// Sends a raw API request and returns the body of a successful response.
    ///
    /// # Errors
    /// As for [`HttpClient::call`].
    pub async fn exchange(&self, method: Method, path: &str, body: Bytes) -> Result<Bytes, ClientError> {
        let (status, body) = self.round_trip(method, path, body).await?;
        if status.is_success() { Ok(body) } else { Err(rest::failure(status.as_u16(), &body)) }
    }

    /// Sends a raw request and returns the status and body, whatever the status.
    pub async fn round_trip(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<(StatusCode, Bytes), ClientError> {
        let repeat = if method == Method::GET { Repeat::Read } else { Repeat::Never };
        self.dispatch(method, path, body, repeat).await
    }

    async fn dispatch(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        repeat: Repeat,
    ) -> Result<(StatusCode, Bytes), ClientError> {
        match &self.failover {
            // Boxed, so that it does not enlarge the futures of a client for one node.
            Some(failover) => Box::pin(failover.round_trip(method, path, body, repeat)).await,
            None => self.attempt(method, path, body).await,
        }
    }

    /// One round trip to this client's own node.
    pub(super) async fn attempt(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<(StatusCode, Bytes), ClientError> {
        let whole = async {
            let (response, sender) = self.transmit(method, path, body, None).await?;
            let status = response.status();
            let body = response.into_body().collect().await.map_err(|error| self.lost(&error))?.to_bytes();
            self.return_to_pool(sender);
            Ok((status, body))
        };
        let late = Err(ClientError::TimedOut { seconds: RESPONSE_TIMEOUT.as_secs() });
        tokio::time::timeout(RESPONSE_TIMEOUT, whole).await.unwrap_or(late)
    }

    /// Sends a GET and returns as soon as the headers arrive. The caller must bound the wait and the body's size.
    pub async fn get_streaming(&self, path: &str) -> Result<hyper::Response<Incoming>, ClientError> {
        self.transmit(Method::GET, path, Bytes::new(), None).await.map(|(response, _)| response)
    }

    /// Subscribes to a market's feed, resuming after sequence number `last` if the node still can.
    ///
    /// # Errors
    /// When the market does not exist or the node cannot be reached.
    pub async fn feed(&self, market: MarketId, last: Option<u64>) -> Result<Feed, ClientError> {
        let events = stream::try_unfold(self.raw_feed(market, last).await?, |mut reader| async move {
            loop {
                let message = reader.next().await?;
                let event = match &*message.name {
                    b"image" => FeedEvent::Image(rest::read::<books::Book>(&message.data)?.into()),
                    b"delta" => FeedEvent::Delta(rest::read::<books::Delta>(&message.data)?.into()),
                    _ => continue,
                };
                return Ok(Some((event, reader)));
            }
        });
        Ok(events.boxed())
    }

    /// As [`Self::feed`], without decoding the events.
    pub async fn raw_feed(&self, market: MarketId, last: Option<u64>) -> Result<Reader, ClientError> {
        match self.subscribe(&endpoints::markets::FEED.at(market).path, last, FEED_IDLE_TIMEOUT).await? {
            Subscription::Open { reader, .. } => Ok(*reader),
            Subscription::Refused { status, body } => Err(rest::failure(status, &body)),
        }
    }

    /// Requests server-sent events. The connection does not return to the pool.
    pub(super) async fn subscribe(
        &self,
        path: &str,
        last: Option<u64>,
        idle_timeout: Duration,
    ) -> Result<Subscription, ClientError> {
        let begun = async {
            let (head, body) = self.transmit(Method::GET, path, Bytes::new(), last).await?.0.into_parts();
            if head.status.is_success() {
                let reader = Box::new(Reader::new(body, self.address(), idle_timeout));
                return Ok(Subscription::Open { headers: head.headers, reader });
            }
            let body = Limited::new(body, REFUSAL_BYTES_MAX).collect().await.map_err(|error| self.lost(&error))?;
            Ok(Subscription::Refused { status: head.status.as_u16(), body: body.to_bytes() })
        };
        let late = ClientError::TimedOut { seconds: SUBSCRIBE_TIMEOUT.as_secs() };
        tokio::time::timeout(SUBSCRIBE_TIMEOUT, begun).await.map_err(|_| late)?
    }

    async fn transmit(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        last_event: Option<u64>,
    ) -> Result<(hyper::Response<Incoming>, Sender), ClientError> {
        if self.shared.is_exposed && (self.authorization.is_some() || !body.is_empty()) {
            cleartext::require_private(&self.shared.url, "your token or password").map_err(ClientError::Setup)?;
        }
        let mut request = hyper::Request::new(Full::new(body));
        *request.method_mut() = method;
        *request.uri_mut() =
            path.parse().map_err(|_| ClientError::Setup(format!("{path:?} is not a path that can be asked for.")))?;
        let headers = request.headers_mut();
        headers.insert(HOST, self.shared.host.clone());
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if let Some(authorization) = &self.authorization {
            headers.insert(AUTHORIZATION, authorization.clone());
        }
        if let Some(reason) = &self.reason {
            headers.insert(REASON, reason.clone());
        }
        if let Some(last) = last_event {
            headers.insert("last-event-id", HeaderValue::from(last));
        }
        loop {
            let kept = self.shared.idle.lock().unwrap_or_else(PoisonError::into_inner).pop();
            let reused = kept.is_some();
            let mut sender = match kept {
                Some(sender) if sender.is_closed() => continue,
                Some(sender) => sender,
                None => self.connect().await?,
            };
            match sender.try_send_request(request).await {
                Ok(response) => return Ok((response, sender)),
                Err(mut error) => match error.take_message() {
                    // A pooled connection failed before sending the request; try another.
                    Some(unsent) if reused => request = unsent,
                    _ => return Err(self.broken(error.error())),
                },
            }
        }
    }

    fn return_to_pool(&self, sender: Sender) {
        if !sender.is_closed() {
            self.shared.idle.lock().unwrap_or_else(PoisonError::into_inner).push(sender);
        }
    }

    async fn connect(&self) -> Result<Sender, ClientError> {
        let connecting = async {
            let found = lookup_host(&self.shared.address).await.map_err(|error| self.unreachable(&error))?;
            let stream = connect_any(&self.shared.address, found, |address| async move {
                TcpStream::connect(address).await.map_err(|error| self.unreachable(&error))
            });
            let stream = stream.await?;
            stream.set_nodelay(true).map_err(|error| self.unreachable(&error))?;
            match &self.shared.tls {
                None => self.handshake(stream).await,
                Some((connector, name)) => {
                    let stream = connector.connect(name.clone(), stream).await;
                    let stream = stream.map_err(|error| match tls::is_foreign(&error) {
                        true => ClientError::Untrusted { address: self.shared.address.clone() },
                        false => self.unreachable(&error),
                    });
                    self.handshake(stream?).await
                }
            }
        };
        let late = Err(self.unreachable(&"it does not answer"));
        tokio::time::timeout(CONNECT_TIMEOUT, connecting).await.unwrap_or(late)
    }

    async fn handshake<S>(&self, stream: S) -> Result<Sender, ClientError>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let (sender, connection) =
            http1::handshake(TokioIo::new(stream)).await.map_err(|error| self.unreachable(&error))?;
        // The task ends once the sender is dropped and its response is done. Errors surface through those two.
        tokio::spawn(connection);
        Ok(sender)
    }

    fn unreachable(&self, reason: &dyn std::fmt::Display) -> ClientError {
        ClientError::Unreachable { address: self.shared.address.clone(), reason: reason.to_string() }
    }

    fn broken(&self, error: &hyper::Error) -> ClientError {
        let address = &self.shared.address;
        match error.is_parse() && self.shared.tls.is_none() {
            true => ClientError::Protocol(tls::not_http(address)),
            false => self.lost(error),
        }
    }

    fn lost(&self, reason: &dyn std::fmt::Display) -> ClientError {
        ClientError::Lost { address: self.shared.address.clone(), reason: reason.to_string() }
    }
}

/// The response to a request for server-sent events.
pub(super) enum Subscription {
    Open { headers: HeaderMap, reader: Box<Reader> },
    Refused { status: u16, body: Bytes },
}
