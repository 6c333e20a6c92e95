//! Reaches each storage node at the HTTP address that the cluster lists for it.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use futures::future::BoxFuture;
use stakehold_raft::{NodeId, backup::Source, topology::NodeRole};

use crate::{
    client::{ClientError, HttpClient, members::MemberClient},
    protocol::endpoints::{self, Prepared},
};

#[derive(Default)]
pub(super) struct HttpSource(Mutex<BTreeMap<NodeId, HttpClient>>);

impl HttpSource {
    fn clients(&self) -> MutexGuard<'_, BTreeMap<NodeId, HttpClient>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes over the present members, and keeps the connections to those that were known.
    pub async fn follow(&self, members: &MemberClient) -> Result<(), ClientError> {
        let (list, mut clients) = (members.list().await?, BTreeMap::new());
        for node in list.present().filter(|node| node.role == NodeRole::Storage) {
            let known = self.clients().get(&NodeId(node.node)).filter(|client| client.url() == node.http).cloned();
            clients.insert(NodeId(node.node), known.map_or_else(|| members.client_for(&node.http), Ok)?);
        }
        *self.clients() = clients;
        Ok(())
    }
}

impl Source for HttpSource {
    fn nodes(&self) -> Vec<NodeId> {
        self.clients().keys().copied().collect()
    }

    fn call(&self, node: NodeId, request: Bytes) -> BoxFuture<'static, Result<Bytes, String>> {
        let client = self.clients().get(&node).cloned();
        Box::pin(async move {
            let client = client.ok_or("it has left the cluster")?;
            let Prepared { method, path, .. } = endpoints::backup::PULL.at(());
            let response = client.exchange(method, &path, request).await;
            response.map_err(|error| error.to_string().trim_end_matches('.').into())
        })
    }
}
