//! Clients of a Stakehold cluster, over HTTP or the native QUIC protocol. Both take [`Request`]s and return
//! [`Response`]s; `ctl`, `bench` and `replay` are built on them.
//!
//! - [`target`]: discovers the cluster's address and credentials.
//! - [`http`]: HTTP/1.1 with keep-alive. [`rest`] maps requests and responses to HTTP.
//! - `failover`: lets an HTTP client try several nodes.
//! - [`quic`]: multiplexes requests over one connection.
//! - [`events`]: follows the event stream across nodes. `sse` parses server-sent events.
//! - [`tls`]: the trust configuration.
//! - [`cluster`]: operator requests and feeds across all nodes, for the tools.
//! - `members`: lists and changes the nodes.
//! - [`LeaderClient`]: sends each call to its market's leader, which [`Leaders`] tracks.
//!
//! The public clients never retry a request that was sent. A caller that retries must reuse the reference.

pub mod cluster;
pub mod events;
mod failover;
pub mod http;
mod leader_client;
mod leaders;
pub mod members;
pub mod quic;
pub mod rest;
pub mod sse;
pub mod target;
pub mod tls;

use std::{net::SocketAddr, time::Duration};

use futures::stream::BoxStream;
use stakehold_actors::{
    api::{ApiError, BookView, Details, MarketDelta, Request, Response},
    domain::types::{AccountId, MarketId},
};

pub use self::{http::HttpClient, leader_client::LeaderClient, leaders::Leaders, quic::QuicClient, target::Target};

/// Time allowed to establish a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// The exchange returned an error.
    #[error("{0}")]
    Api(#[from] ApiError),
    #[error("{0}")]
    Unauthorized(String),
    /// The request was not sent, so it is safe to retry.
    #[error("{address} cannot be reached ({reason}); is the node running?")]
    Unreachable { address: String, reason: String },
    /// The server's certificate is not from the cluster's CA. The request was not sent.
    #[error(
        "{address} shows a certificate of another cluster than the CA that is known here; set STAKEHOLD_CA to its own, or run this elsewhere."
    )]
    Untrusted { address: String },
    /// The connection closed after the request was sent. Retry with the same reference.
    #[error("The connection to {address} was lost ({reason}); ask again with the same reference.")]
    Lost { address: String, reason: String },
    #[error("No answer came within {seconds} s; ask again with the same reference.")]
    TimedOut { seconds: u64 },
    /// The server is not a Stakehold node, or runs an incompatible version.
    #[error("{0}")]
    Protocol(String),
    /// The client is misconfigured.
    #[error("{0}")]
    Setup(String),
}

/// A feed starts with an image and continues with deltas. A new image follows whenever deltas were skipped.
#[derive(Clone, Debug, PartialEq)]
pub enum FeedEvent {
    Image(BookView),
    Delta(MarketDelta),
}

pub type Feed = BoxStream<'static, Result<FeedEvent, ClientError>>;

/// A client for one node. Clones share its connections.
#[derive(Clone, Debug)]
pub enum Client {
    Http(HttpClient),
    Quic(QuicClient),
}

impl Client {
    /// Creates an HTTP client, which connects on first use.
    ///
    /// # Errors
    /// When the address or the CA is not usable.
    pub fn http(target: &Target) -> Result<Self, ClientError> {
        HttpClient::new(target).map(Self::Http)
    }

    /// Creates a QUIC client, which connects on first use. Requires a tokio runtime.
    ///
    /// # Errors
    /// When there is no QUIC address, token or CA, or no socket.
    pub fn quic(target: &Target) -> Result<Self, ClientError> {
        QuicClient::new(target).map(Self::Quic)
    }

    /// Sends one request.
    ///
    /// # Errors
    /// [`ClientError::Api`] if the exchange returned an error; otherwise the reason why it gave no response.
    pub async fn call(&self, request: Request) -> Result<Response, ClientError> {
        match self {
            Self::Http(client) => client.call(request).await,
            Self::Quic(client) => client.call(request).await,
        }
    }

    /// As [`Self::call`], with the response's details.
    ///
    /// # Errors
    /// As for [`Self::call`].
    pub async fn call_detailed(&self, request: Request) -> Result<(Response, Details), ClientError> {
        match self {
            Self::Http(client) => client.call_detailed(request).await,
            Self::Quic(client) => client.call_detailed(request).await,
        }
    }

    /// Subscribes to a market's feed. If the connection closes, the stream ends with an error and the caller must
    /// resubscribe.
    ///
    /// # Errors
    /// When the market does not exist or the node cannot be reached.
    pub async fn feed(&self, market: MarketId) -> Result<Feed, ClientError> {
        match self {
            Self::Http(client) => client.feed(market, None).await,
            Self::Quic(client) => client.feed(market).await,
        }
    }

    /// Issues another token for an account. Operator only.
    ///
    /// # Errors
    /// As for [`Client::call`].
    pub async fn issue_token(&self, account: AccountId) -> Result<String, ClientError> {
        match self {
            Self::Http(client) => client.issue_token(account).await,
            Self::Quic(client) => client.issue_token(account).await,
        }
    }
}

/// Tries a node's addresses in order. The timeout is split evenly, so that an unresponsive address cannot use all of
/// it.
async fn connect_any<T, C: Future<Output = Result<T, ClientError>>>(
    node: &str,
    addresses: impl Iterator<Item = SocketAddr>,
    connect: impl Fn(SocketAddr) -> C,
) -> Result<T, ClientError> {
    let unreachable = |reason: &str| ClientError::Unreachable { address: node.into(), reason: reason.into() };
    let addresses: Vec<SocketAddr> = addresses.collect();
    let share = CONNECT_TIMEOUT / addresses.len().max(1) as u32;
    let mut failed = unreachable("the name has no address");
    for address in addresses {
        match tokio::time::timeout(share, connect(address)).await {
            Ok(Ok(connected)) => return Ok(connected),
            Ok(Err(error)) => failed = error,
            Err(_) => failed = unreachable("it does not answer"),
        }
    }
    Err(failed)
}

/// The error for a response whose type does not match the request.
pub fn unexpected(response: &Response) -> ClientError {
    ClientError::Protocol(format!("The node gave an answer that does not fit the question: {response:?}."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_connect_timeout_is_split_between_addresses() {
        let [silent, there] = [1, 2].map(|last| SocketAddr::from(([10, 0, 0, last], 7_000)));
        let connect = |address: SocketAddr| async move {
            if address == silent {
                std::future::pending::<()>().await;
            }
            Ok(address)
        };
        let reached =
            tokio::time::timeout(CONNECT_TIMEOUT, connect_any("n1", [silent, there].into_iter(), connect)).await;
        assert_eq!(reached, Ok(Ok(there)));
    }
}
