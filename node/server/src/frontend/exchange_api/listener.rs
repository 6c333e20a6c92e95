//! Accepts TLS connections within the limits, and hands each to the request endpoints or to the stream.

use std::{net::IpAddr, sync::Arc, time::Duration};

use hyper_util::{rt::TokioExecutor, server::conn::auto};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{Mutex, Semaphore},
    time::Interval,
};
use tokio_rustls::TlsAcceptor;

use super::{endpoints, identity::Peer, state::State, stream};
use crate::frontend::{http::server, service::Api};

/// Time for the handshake, and again for the first request.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// Time between requests. Clients expect three minutes, and a shorter time would close connections that they reuse.
const IDLE_MAX: Duration = Duration::from_secs(210);
/// A client that asks for a host name with this prefix gets the stream on either port.
const STREAM_HOST_PREFIX: &str = "stream-api";

/// The ports that are on.
pub(crate) struct Listeners {
    pub tls: Arc<rustls::ServerConfig>,
    pub requests: Option<TcpListener>,
    pub stream: Option<TcpListener>,
}

/// Serves until `api.stop` is cancelled, then drains.
pub(crate) async fn serve(listeners: Listeners, api: Arc<Api>) {
    let mut protocol = server::protocol(&api);
    protocol.http1().header_read_timeout(IDLE_MAX);
    let acceptor = Arc::new(Acceptor {
        tls: listeners.tls.into(),
        protocol,
        pace: Mutex::new(server::handshake_pace()),
        slots: Arc::new(Semaphore::new(api.limits.connections_max)),
        state: Arc::new(State::new(api)),
    });
    tokio::join!(acceptor.listen(listeners.requests, Port::Requests), acceptor.listen(listeners.stream, Port::Stream));
    server::drain(&acceptor.state.tasks, &acceptor.state.api).await;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Port {
    Requests,
    Stream,
}

struct Acceptor {
    state: Arc<State>,
    tls: TlsAcceptor,
    protocol: auto::Builder<TokioExecutor>,
    /// Shared by both ports.
    pace: Mutex<Interval>,
    slots: Arc<Semaphore>,
}

impl Acceptor {
    async fn listen(self: &Arc<Self>, listener: Option<TcpListener>, port: Port) {
        let Some(listener) = listener else { return };
        if let Ok(address) = listener.local_addr() {
            tracing::info!(%address, ?port, "serving the Betfair-compatible API");
        }
        while let Some((socket, peer)) = server::accept(&listener, &self.state.api).await {
            match server::admit(&self.state.api, &self.slots, peer) {
                Some(slot) => {
                    self.pace.lock().await.tick().await;
                    let acceptor = Arc::clone(self);
                    let serve = move |socket| acceptor.connection(socket, peer.ip(), port, slot);
                    self.state.api.threads().spawn_tcp(&self.state.tasks, socket, serve);
                }
                None => self.state.api.metrics.turned_away(),
            }
        }
    }

    async fn connection(self: Arc<Self>, socket: TcpStream, address: IpAddr, port: Port, _slot: server::Slot) {
        let api = &self.state.api;
        let _open = api.metrics.connection();
        let Some(io) = server::handshake(&self.tls, socket, api, SILENCE_MAX).await else { return };
        let (_, session) = io.get_ref();
        if port == Port::Stream || session.server_name().is_some_and(|name| name.starts_with(STREAM_HOST_PREFIX)) {
            return stream::serve(Arc::clone(&self.state), io, api.stop.clone()).await;
        }
        let certificate = session.peer_certificates().and_then(<[_]>::first).map(|certificate| certificate.to_vec());
        let peer = Arc::new(Peer { address, certificate });
        let answer = |request, end| endpoints::answer(Arc::clone(&self.state), Arc::clone(&peer), request, end);
        server::serve_stream(io, &self.protocol, api, &self.slots, SILENCE_MAX, answer).await;
    }
}
