//! A client that sends each call to its market's leader, which saves the hop from the gateway.

use std::sync::Arc;

use futures::future::BoxFuture;
use stakehold_actors::{
    api::{Details, Request, Response, RoutingKey},
    domain::types::MarketId,
};

use super::{
    Client, ClientError, Feed, Leaders, Target,
    cluster::{Exchange, Nodes},
};

/// A client for the nodes in [`Target::nodes`], or for the target's own address if it lists none. It contacts no other
/// address. Clones share its connections.
///
/// A call goes to the nodes in turn if it names no market, or if the leader is unknown or unreachable. A call that was
/// sent is never repeated.
#[derive(Clone, Debug)]
pub struct LeaderClient {
    nodes: Arc<Nodes>,
    leaders: Leaders,
}

impl LeaderClient {
    /// Calls over HTTP. Requires a tokio runtime.
    ///
    /// # Errors
    /// As [`Client::http`].
    pub fn http(target: &Target) -> Result<Self, ClientError> {
        Self::sharing(&Leaders::watch(target)?, target, Client::http)
    }

    /// Calls over QUIC, and finds the leaders over HTTP. Requires a tokio runtime.
    ///
    /// # Errors
    /// As [`Client::http`] and [`Client::quic`].
    pub fn quic(target: &Target) -> Result<Self, ClientError> {
        Self::sharing(&Leaders::watch(target)?, target, Client::quic)
    }

    /// Uses existing `leaders`, so that the clients of many accounts poll only once. `client` is [`Client::http`] or
    /// [`Client::quic`].
    ///
    /// # Errors
    /// When `client` fails, or `leaders` watches another list of nodes.
    pub fn sharing(
        leaders: &Leaders,
        target: &Target,
        client: impl Fn(&Target) -> Result<Client, ClientError>,
    ) -> Result<Self, ClientError> {
        if !leaders.watches(target) {
            return Err(ClientError::Setup("Clients that share leaders must list the same nodes in one order.".into()));
        }
        Ok(Self { nodes: Nodes::with_clients(target, client)?, leaders: leaders.clone() })
    }

    pub fn leaders(&self) -> &Leaders {
        &self.leaders
    }

    /// Sends one request.
    ///
    /// # Errors
    /// As [`Client::call`]. [`ClientError::Unreachable`] means that no node could be reached.
    pub async fn call(&self, request: Request) -> Result<Response, ClientError> {
        let market = market_of(&request);
        self.nodes.send(|node| self.leaders.rank(node, market), |client| client.call(request.clone())).await
    }

    /// As [`Self::call`], with the response's details.
    ///
    /// # Errors
    /// As for [`Self::call`].
    pub async fn call_detailed(&self, request: Request) -> Result<(Response, Details), ClientError> {
        let market = market_of(&request);
        self.nodes.send(|node| self.leaders.rank(node, market), |client| client.call_detailed(request.clone())).await
    }
}

impl Exchange for LeaderClient {
    fn call(&self, request: Request) -> BoxFuture<'_, Result<Response, ClientError>> {
        Box::pin(Self::call(self, request))
    }

    fn feed(&self, market: MarketId) -> BoxFuture<'_, Result<Feed, ClientError>> {
        self.nodes.feed(market)
    }
}

fn market_of(request: &Request) -> Option<MarketId> {
    match request.spec().key {
        RoutingKey::Market(market) => Some(market),
        RoutingKey::Account(_) | RoutingKey::Event(_) | RoutingKey::Cluster => None,
    }
}
