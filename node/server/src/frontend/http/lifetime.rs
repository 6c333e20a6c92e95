//! Decides when the server ends a connection, for all HTTP versions.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures::{FutureExt as _, future::BoxFuture, stream::FuturesUnordered};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::frontend::service::Api;

/// Watches one connection for silence, unread responses and the node's drain.
#[derive(Default)]
pub(super) struct Lifetime {
    active: AtomicBool,
    end: CancellationToken,
    /// Replaces `header_time` as the time that a connection may be silent.
    silence: Option<Duration>,
}

/// How the server ends a connection.
pub(super) enum Shutdown {
    /// Finish the requests in flight first.
    Graceful,
    /// Close at once, and log this reason.
    Immediate(&'static str),
}

impl Lifetime {
    pub fn with_silence(silence: Duration) -> Self {
        Self { silence: Some(silence), ..Self::default() }
    }

    /// Notes a request. Returns the token that ends the connection if the response is not read.
    pub fn begin_request(&self) -> CancellationToken {
        self.active.store(true, Ordering::Relaxed);
        self.end.clone()
    }

    /// Yields the reasons to end the connection as they arise. `slots` are the listener's free connection slots.
    pub fn shutdowns<'a>(&'a self, api: &'a Api, slots: &'a Semaphore) -> FuturesUnordered<BoxFuture<'a, Shutdown>> {
        let unread = self.end.cancelled().map(|()| Shutdown::Immediate("a client did not take what it had asked for"));
        let draining = api.stop.cancelled().map(|()| Shutdown::Graceful);
        // `FuturesUnordered` polls each of these only when it is woken, rather than several times per request.
        FuturesUnordered::from_iter([unread.boxed(), draining.boxed(), self.idle(api, slots).boxed()])
    }

    /// Header timeouts start only with a request, so a silent connection needs this timer. A connection that has sent
    /// a request may idle until connection slots run low.
    async fn idle(&self, api: &Api, slots: &Semaphore) -> Shutdown {
        let mut new = true;
        loop {
            tokio::time::sleep(self.silence.unwrap_or(api.limits.header_time)).await;
            let scarce = slots.available_permits() < api.limits.connections_max / 4;
            if !self.active.swap(false, Ordering::Relaxed) && (new || scarce) {
                return if new { Shutdown::Immediate("a connection asked for nothing") } else { Shutdown::Graceful };
            }
            new = false;
        }
    }
}

/// Ends a graceful shutdown. Every request has timed out by then; only feeds and unread responses remain.
pub(super) fn grace_period(api: &Api) -> BoxFuture<'static, Shutdown> {
    let over = tokio::time::sleep(api.limits.body_time + api.limits.answer_time_max);
    over.map(|()| Shutdown::Immediate("a client did not leave")).boxed()
}
