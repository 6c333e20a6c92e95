//! The HTTP listener: accepts connections up to the limit, serves HTTP/1.1 and HTTP/2 with optional TLS, and drains.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::{Arc, LazyLock},
    time::Duration,
};

use futures::{FutureExt as _, StreamExt as _};
use hyper::{Request, Response, body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Interval, MissedTickBehavior},
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{
    body::Body,
    lifetime::{Lifetime, Shutdown, grace_period},
    openapi,
};
use crate::frontend::service::{AddressSlot, Api};

/// Largest decoded header section in HTTP/2 and HTTP/3.
pub(super) const HEADER_BYTES_MAX: u32 = 16 << 10;

/// TLS handshakes per second, for HTTP and for the Betfair-compatible API each.
const HANDSHAKE_RATE_MAX: u32 = 500;

const FULL: &str =
    r#"{"error":{"code":"BUSY","message":"Too many connections; try again in a second.","request_id":"none"}}"#;

/// Serves until `api.stop` is cancelled, then waits for requests in flight for at most
/// [`Limits::drain_time`](crate::frontend::service::limits::Limits::drain_time).
///
/// # Errors
/// Only if the listener's address cannot be read. Connection errors are logged.
pub async fn serve(listener: TcpListener, tls: Option<Arc<rustls::ServerConfig>>, api: Arc<Api>) -> io::Result<()> {
    // Build the document now, so that its first request does not stall a busy worker thread.
    LazyLock::force(&openapi::JSON);
    let address = listener.local_addr()?;
    tracing::info!(%address, tls = tls.is_some(), "serving HTTP");
    let tls = tls.map(TlsAcceptor::from);
    let protocol = protocol(&api);
    let slots = Arc::new(Semaphore::new(api.limits.connections_max));
    let connections = TaskTracker::new();
    let mut pace = handshake_pace();
    while let Some((stream, peer)) = accept(&listener, &api).await {
        match admit(&api, &slots, peer) {
            Some(slot) => {
                if tls.is_some() {
                    pace.tick().await;
                }
                let (tls, protocol, shared) = (tls.clone(), protocol.clone(), Arc::clone(&api));
                api.threads().spawn_tcp(&connections, stream, move |stream| {
                    connection(stream, peer.ip(), tls, protocol, shared, slot)
                });
            }
            None => {
                api.metrics.turned_away();
                if tls.is_none() {
                    reject(stream).await;
                }
            }
        }
    }
    drop(listener);
    drain(&connections, &api).await;
    Ok(())
}

/// A connection's place within the limits of its front end and of its address.
pub(in crate::frontend) type Slot = (OwnedSemaphorePermit, AddressSlot);

pub(in crate::frontend) fn admit(api: &Api, slots: &Arc<Semaphore>, peer: SocketAddr) -> Option<Slot> {
    Arc::clone(slots).try_acquire_owned().ok().zip(api.admit_connection(peer.ip()))
}

/// Ticks once for each TLS handshake that may begin. Further connections wait in the kernel's backlog.
pub(in crate::frontend) fn handshake_pace() -> Interval {
    let mut pace = tokio::time::interval(Duration::from_secs(1) / HANDSHAKE_RATE_MAX);
    pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
    pace
}

/// The next connection, or `None` once the node drains.
pub(in crate::frontend) async fn accept(listener: &TcpListener, api: &Api) -> Option<(TcpStream, SocketAddr)> {
    loop {
        match api.stop.run_until_cancelled(listener.accept()).await? {
            Ok((stream, peer)) => {
                // Responses are small and written whole, so Nagle's algorithm would only add latency.
                let _ = stream.set_nodelay(true);
                return Some((stream, peer));
            }
            Err(error) => {
                // Probably out of file descriptors; back off until some are released.
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

pub(in crate::frontend) async fn drain(connections: &TaskTracker, api: &Api) {
    connections.close();
    if tokio::time::timeout(api.limits.drain_time, connections.wait()).await.is_err() {
        tracing::warn!(left = connections.len(), "connections did not finish in time");
    }
}

/// Sends a 503. It fits in the empty socket buffer, so the accept loop does not stall.
async fn reject(mut stream: TcpStream) {
    let answer = format!(
        "HTTP/1.1 503 Service Unavailable\r\nretry-after: 1\r\nconnection: close\r\n\
         content-type: application/json\r\ncontent-length: {}\r\n\r\n{FULL}",
        FULL.len()
    );
    let _ = tokio::time::timeout(Duration::from_millis(10), stream.write_all(answer.as_bytes())).await;
}

pub(in crate::frontend) fn protocol(api: &Api) -> auto::Builder<TokioExecutor> {
    let mut protocol = auto::Builder::new(TokioExecutor::new());
    protocol.http1().timer(TokioTimer::new()).header_read_timeout(api.limits.header_time).max_headers(64);
    protocol
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(api.limits.per_connection_max)
        .max_header_list_size(HEADER_BYTES_MAX)
        .keep_alive_interval(Duration::from_secs(20))
        .keep_alive_timeout(Duration::from_secs(20));
    protocol
}

async fn connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    peer: IpAddr,
    tls: Option<TlsAcceptor>,
    protocol: auto::Builder<TokioExecutor>,
    api: Arc<Api>,
    slot: Slot,
) {
    let _open = api.metrics.connection();
    let (slots, silence) = (slot.0.semaphore(), api.limits.header_time);
    let answer = |request, end| {
        let api = Arc::clone(&api);
        async move { api.respond(request, peer, end).await }
    };
    let Some(tls) = tls else { return serve_stream(stream, &protocol, &api, slots, silence, answer).await };
    if let Some(stream) = handshake(&tls, stream, &api, silence).await {
        serve_stream(stream, &protocol, &api, slots, silence, answer).await;
    }
}

/// Opens a connection without a socket or TLS, and returns the client's end.
#[cfg(feature = "test-util")]
pub(crate) fn connect_in_memory(
    api: &Arc<Api>,
    slots: &Arc<Semaphore>,
    peer: SocketAddr,
) -> Option<tokio::io::DuplexStream> {
    const BUFFER_BYTES: usize = 1 << 20;
    let (client, server) = tokio::io::duplex(BUFFER_BYTES);
    tokio::spawn(connection(server, peer.ip(), None, protocol(api), Arc::clone(api), admit(api, slots, peer)?));
    Some(client)
}

/// `None` if it fails or takes longer than `time`. A drain does not wait for handshakes.
pub(in crate::frontend) async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(
    tls: &TlsAcceptor,
    stream: S,
    api: &Api,
    time: Duration,
) -> Option<TlsStream<S>> {
    match api.stop.run_until_cancelled(tokio::time::timeout(time, tls.accept(stream))).await? {
        Ok(Ok(stream)) => return Some(stream),
        Ok(Err(error)) => tracing::debug!(%error, "a TLS handshake failed"),
        Err(_) => tracing::debug!("a TLS handshake took too long"),
    }
    None
}

/// Serves one connection, whose first request must arrive within `silence`. `answer` is as [`Api::answer`].
pub(in crate::frontend) async fn serve_stream<S, F>(
    stream: S,
    protocol: &auto::Builder<TokioExecutor>,
    api: &Api,
    slots: &Semaphore,
    silence: Duration,
    answer: impl Fn(Request<Incoming>, CancellationToken) -> F,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let lifetime = Lifetime::with_silence(silence);
    let service = service_fn(|request| answer(request, lifetime.begin_request()).never_error());
    let connection = protocol.serve_connection(TokioIo::new(stream), service);
    let mut connection = std::pin::pin!(connection);
    let mut shutdowns = lifetime.shutdowns(api, slots);
    let ended = loop {
        tokio::select! {
            biased;
            ended = connection.as_mut() => break ended,
            Some(shutdown) = shutdowns.next() => match shutdown {
                Shutdown::Immediate(why) => return tracing::debug!("{why}"),
                Shutdown::Graceful => {
                    connection.as_mut().graceful_shutdown();
                    shutdowns.push(grace_period(api));
                }
            },
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "a connection ended");
    }
}

/// The ALPN protocols that a TLS configuration for [`serve`] must offer.
pub(crate) fn alpn() -> Vec<Vec<u8>> {
    vec![b"h2".to_vec(), b"http/1.1".to_vec()]
}
