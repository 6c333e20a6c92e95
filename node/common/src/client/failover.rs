//! Sends a request to the first of several nodes that answers. See [`HttpClient::with_failover`].

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use bytes::Bytes;
use hyper::{Method, StatusCode};

use super::{ClientError, HttpClient};

/// Whether a request may be sent again after a node may have executed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Repeat {
    Read,
    /// A write that takes effect once, however often it is sent.
    UnderReference,
    Never,
}

#[derive(Debug)]
pub(super) struct Failover {
    nodes: Vec<HttpClient>,
    /// The node that answered last. It is tried first.
    current: AtomicUsize,
}

impl Failover {
    /// `nodes` must not be empty.
    pub fn new(nodes: Vec<HttpClient>) -> Self {
        Self { nodes, current: AtomicUsize::new(0) }
    }

    pub fn map(&self, change: impl Fn(&HttpClient) -> HttpClient) -> Self {
        let nodes = self.nodes.iter().map(change).collect();
        Self { nodes, current: self.current.load(Relaxed).into() }
    }

    pub fn current(&self) -> &HttpClient {
        &self.nodes[self.current.load(Relaxed)]
    }

    /// Tries each node at most once. After a write may have been executed, only a verdict replaces that doubt.
    pub async fn round_trip(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        repeat: Repeat,
    ) -> Result<(StatusCode, Bytes), ClientError> {
        let (first, count) = (self.current.load(Relaxed), self.nodes.len());
        let (mut doubt, mut unsent) = (None, Vec::new());
        for index in (first..count).chain(0..first) {
            match self.nodes[index].attempt(method.clone(), path, body.clone()).await {
                Err(error @ (ClientError::Unreachable { .. } | ClientError::Untrusted { .. })) => unsent.push(error),
                Err(error @ (ClientError::Lost { .. } | ClientError::TimedOut { .. })) if repeat != Repeat::Never => {
                    doubt = doubt.or(Some(error));
                }
                outcome => {
                    let is_verdict = outcome.as_ref().is_ok_and(|(status, _)| is_verdict(*status));
                    if is_verdict || doubt.is_none() || repeat == Repeat::Read {
                        self.current.store(index, Relaxed);
                        return outcome;
                    }
                }
            }
        }
        Err(doubt.unwrap_or_else(|| summary(unsent)))
    }
}

/// False for the statuses with which a node or a proxy turns a request away without looking up its reference.
fn is_verdict(status: StatusCode) -> bool {
    !status.is_server_error() && ![401, 403, 408, 429].contains(&status.as_u16())
}

/// One error for all nodes. A foreign certificate takes precedence, because waiting does not cure it.
fn summary(errors: Vec<ClientError>) -> ClientError {
    let (mut addresses, mut reasons) = (Vec::new(), Vec::new());
    for error in errors {
        let ClientError::Unreachable { address, reason } = error else { return error };
        addresses.push(address);
        reasons.push(reason);
    }
    reasons.dedup();
    ClientError::Unreachable { address: addresses.join(", "), reason: reasons.join("; ") }
}
