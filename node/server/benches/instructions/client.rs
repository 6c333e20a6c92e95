//! One HTTP connection to the cluster. Any refusal is an error, so that no count includes a bet that was not placed.

use anyhow::{Error, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::{
    Method, Request,
    body::Incoming,
    client::conn::http1::{SendRequest, handshake},
    header::{AUTHORIZATION, CONTENT_TYPE, HOST},
};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use stakehold_server::server::node::in_memory::Cluster;

pub struct Client(SendRequest<Full<Bytes>>);

impl Client {
    pub async fn connect(cluster: &Cluster, number: usize) -> Result<Self, Error> {
        let (sender, connection) = handshake(TokioIo::new(cluster.connect(number)?)).await?;
        tokio::spawn(connection);
        Ok(Self(sender))
    }

    pub async fn call(&mut self, method: Method, path: &str, token: &str, body: Value) -> Result<Value, Error> {
        Ok(serde_json::from_slice(&self.open(method, path, token, body).await?.collect().await?.to_bytes())?)
    }

    /// Returns the response's body as it arrives.
    pub async fn open(&mut self, method: Method, path: &str, token: &str, body: Value) -> Result<Incoming, Error> {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(HOST, "localhost")
            .header(AUTHORIZATION, format!("Bearer {token}"))
            .header(CONTENT_TYPE, "application/json")
            .body(if body.is_null() { Full::default() } else { body.to_string().into() })?;
        self.0.ready().await?;
        let (head, body) = self.0.send_request(request).await?.into_parts();
        ensure!(head.status.is_success(), "{path}: {:?}", body.collect().await?.to_bytes());
        Ok(body)
    }
}
