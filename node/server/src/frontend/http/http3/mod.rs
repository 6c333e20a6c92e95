//! HTTP/3 connections. The mesh owns the socket, and hands over the connections that negotiated the ALPN `h3`.
//!
//! - [`request`]: passes one request to the code that all HTTP versions share, and sends the response.
//! - [`transport`]: connects the `h3` crate to quinn.
//! - [`frames`]: bounds the frames that reach `h3`.

mod frames;
mod request;
mod transport;

use std::{sync::Arc, time::Duration};

use futures::{FutureExt as _, StreamExt as _, future::ready};
use h3::error::Code;
use hyper::header::HeaderValue;
use quinn::Connection;
use tokio::{
    sync::{Semaphore, mpsc},
    task::JoinSet,
};
use tokio_util::task::TaskTracker;

use self::{
    request::Outcome,
    transport::{Transport, wire_code},
};
use super::{
    lifetime::{Lifetime, Shutdown, grace_period},
    server::{HEADER_BYTES_MAX, admit},
};
use crate::frontend::service::Api;

/// Caps the configured requests per connection, because quinn allocates an entry for each permitted stream.
const STREAMS_MAX: u32 = 16_384;
/// Unacknowledged response bytes per connection. Like a socket buffer, they are outside the unread budget.
const SEND_WINDOW: u64 = 512 << 10;
/// Streams without valid headers after which a connection is retired. `h3` never forgets some of them.
const INVALID_MAX: u32 = 1_024;
/// Time for `GOAWAY` to reach an idle client, since closing a QUIC connection discards unsent data.
const LINGER: Duration = Duration::from_millis(250);

impl Api {
    /// Adds `Alt-Svc` with this UDP port to HTTP/1.1 and HTTP/2 responses. Only the first call has an effect.
    pub fn announce_http3(&self, port: u16) {
        self.alt_svc.get_or_init(|| HeaderValue::from_str(&format!("h3=\":{port}\"; ma=3600")).expect("visible ASCII"));
    }
}

/// Serves the connections from the channel until it closes or `api.stop` is cancelled, then waits for requests in
/// flight for at most [`Limits::drain_time`](crate::frontend::service::limits::Limits::drain_time).
pub async fn serve(api: Arc<Api>, mut connections: mpsc::Receiver<Connection>) {
    let slots = Arc::new(Semaphore::new(api.limits.connections_max));
    let open = TaskTracker::new();
    while let Some(Some(connection)) = api.stop.run_until_cancelled(connections.recv()).await {
        let Some(slot) = admit(&api, &slots, connection.remote_address()) else {
            api.metrics.turned_away();
            connection.close(wire_code(Code::H3_EXCESSIVE_LOAD), b"Too many connections; try again in a second.");
            continue;
        };
        let (threads, api) = (api.threads(), Arc::clone(&api));
        threads.spawn(&open, async move {
            let (_counted, (slot, _address)) = (api.metrics.connection(), slot);
            if let Err(error) = serve_connection(&api, &connection, slot.semaphore()).await {
                tracing::debug!(client = %connection.remote_address(), ?error, "an HTTP/3 connection ended");
            }
        });
    }
    drop(connections);
    open.close();
    if tokio::time::timeout(api.limits.drain_time, open.wait()).await.is_err() {
        tracing::warn!(left = open.len(), "HTTP/3 connections did not finish in time");
    }
}

/// Returning closes the connection and aborts its requests.
async fn serve_connection(
    api: &Arc<Api>,
    connection: &Connection,
    slots: &Semaphore,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    connection.set_max_concurrent_bi_streams(api.limits.per_connection_max.min(STREAMS_MAX).into());
    connection.set_send_window(SEND_WINDOW);
    // Validated by the handshake, unlike an address that the connection migrates to.
    let peer = connection.remote_address().ip();
    let lifetime = Lifetime::default();
    let mut shutdowns = lifetime.shutdowns(api, slots);
    let mut builder = h3::server::builder();
    // `h3` would put a GREASE frame after a response's body, where aioquic then misses the end of the stream.
    builder.send_grease(false).max_field_section_size(HEADER_BYTES_MAX.into());
    let mut server = tokio::select! {
        server = builder.build(Transport::new(connection.clone())) => server?,
        _ = shutdowns.next() => return Err("a client did not accept the control stream".into()),
    };
    let (mut requests, mut invalid, mut leaving) = (JoinSet::new(), 0, false);
    loop {
        tokio::select! {
            biased;
            Some(shutdown) = shutdowns.next() => match shutdown {
                Shutdown::Immediate(why) => return Err(why.into()),
                Shutdown::Graceful => {
                    leaving = true;
                    server.inner.conn.reject_requests();
                    shutdowns.push(grace_period(api));
                    // `GOAWAY` names the first request that will not be processed: one after the last accepted.
                    tokio::time::timeout(api.limits.header_time, server.shutdown(1)).await??;
                }
            },
            Some(outcome) = requests.join_next() => match outcome? {
                Outcome::Served => {}
                Outcome::TooSlow => return Err("a request's headers did not arrive in time".into()),
                Outcome::Invalid => {
                    invalid += 1;
                    if invalid == INVALID_MAX {
                        shutdowns.push(ready(Shutdown::Graceful).boxed());
                    }
                }
            },
            accepted = server.accept() => {
                // `None`: the client sent `GOAWAY`, and its requests are done.
                let Some(resolver) = accepted? else { return Ok(()) };
                let closed = server.inner.conn.take_closed().expect("a stream was just accepted");
                requests.spawn(request::serve(Arc::clone(api), peer, resolver, closed, lifetime.begin_request()));
            }
            () = tokio::time::sleep(LINGER), if leaving && requests.is_empty() => return Ok(()),
        }
    }
}
