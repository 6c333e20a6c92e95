//! An HTTP/3 front end behind a real mesh endpoint, and a client for it.

use std::{collections::BTreeMap, sync::Arc};

use bytes::{BufMut as _, Bytes};
use h3::{client::SendRequest, error::Code};
use hyper::{Request, Response, http::request::Builder};
use quinn::{Connection, ConnectionError, Endpoint, crypto::rustls::QuicClientConfig};
use stakehold_raft::{
    NodeId,
    seam::{Class, Inbound},
};
use tokio::task::JoinHandle;

use crate::{
    client::tls,
    frontend::{
        http::http3,
        service::limits::Limits,
        testing::{
            ADA_TOKEN,
            served::{Served, served_with},
        },
    },
    identity::{
        ClusterId,
        pki::{Authority, Credentials},
    },
    server::mesh::{ALPN_HTTP3, Mesh, MeshConfig},
};

const NOW: u64 = 1_700_000_000_000;

pub struct Server {
    pub served: Served,
    pub task: JoinHandle<()>,
    mesh: Arc<Mesh>,
    ca_pem: String,
}

struct NoPeers;

impl Inbound for NoPeers {
    fn frame(&self, _: NodeId, _: Class, _: Bytes) {}
    fn disconnected(&self, _: NodeId, _: &[Class]) {}
}

impl Server {
    pub async fn start(limits: Limits) -> Self {
        let (served, node, cluster) = (served_with(limits).await, NodeId(1), ClusterId(1));
        let ca = Authority::create(cluster, NOW).unwrap();
        let own = ca.issue(node, &[], NOW).unwrap();
        let own = Credentials::from_pem(ca.cert_pem.as_bytes(), own.cert_pem.as_bytes(), own.key_pem.as_bytes());
        let listen = "127.0.0.1:0".parse().unwrap();
        let config = MeshConfig { node, cluster, life: NOW, listen, limits: Default::default() };
        let mesh = Mesh::bind(config, own.unwrap(), NOW).unwrap();
        mesh.start(BTreeMap::new(), Arc::new(NoPeers)).unwrap();
        let task = tokio::spawn(http3::serve(Arc::clone(&served.api), mesh.accept_http3()));
        Self { served, task, mesh, ca_pem: ca.cert_pem }
    }

    /// A QUIC connection that has sent nothing. Its small window blocks a large response until it is read.
    pub async fn dial(&self) -> Connection {
        let tls = QuicClientConfig::try_from(tls::config(&self.ca_pem, &[ALPN_HTTP3]).unwrap()).unwrap();
        let (mut config, mut transport) = (quinn::ClientConfig::new(Arc::new(tls)), quinn::TransportConfig::default());
        transport.stream_receive_window(8_192_u32.into());
        config.transport_config(Arc::new(transport));
        let endpoint = Endpoint::client("127.0.0.1:0".parse().unwrap()).unwrap();
        endpoint.connect_with(config, self.mesh.local_addr().unwrap(), "localhost").unwrap().await.unwrap()
    }

    pub async fn client(&self) -> Client {
        let connection = self.dial().await;
        let (driver, requests) = h3::client::new(h3_quinn::Connection::new(connection.clone())).await.unwrap();
        Client { connection, requests, _driver: driver }
    }
}

/// Sends GREASE.
pub struct Client {
    pub connection: Connection,
    requests: SendRequest<h3_quinn::OpenStreams, Bytes>,
    /// Never polled, so the client ignores the server's settings and `GOAWAY`, and the server has to enforce them.
    _driver: h3::client::Connection<h3_quinn::Connection, Bytes>,
}

pub type Stream = h3::client::RequestStream<h3_quinn::BidiStream<Bytes>, Bytes>;

/// A request with Ada's token.
pub fn request(method: &str, path: &str) -> Builder {
    let request = Request::builder().method(method).uri(format!("https://localhost{path}"));
    request.header("authorization", format!("Bearer {ADA_TOKEN}"))
}

impl Client {
    /// Sends only the headers.
    pub async fn open(&mut self, request: Builder) -> Stream {
        self.requests.send_request(request.body(()).unwrap()).await.unwrap()
    }

    /// Sends a request with one `DATA` frame for each part. The server may decline the body.
    pub async fn send(&mut self, request: Builder, parts: &[&'static str]) -> Stream {
        let mut stream = self.open(request).await;
        for &part in parts {
            if stream.send_data(part.into()).await.is_err() {
                return stream;
            }
        }
        let _ = stream.finish().await;
        stream
    }

    pub async fn ask(&mut self, request: Builder, parts: &[&'static str]) -> Response<String> {
        read(self.send(request, parts).await).await
    }
}

pub async fn read(mut stream: Stream) -> Response<String> {
    let (response, mut body) = (stream.recv_response().await.unwrap(), Vec::new());
    while let Some(data) = stream.recv_data().await.unwrap() {
        body.put(data);
    }
    response.map(|()| String::from_utf8(body).unwrap())
}

pub async fn read_until(stream: &mut Stream, text: &str) {
    let mut body = Vec::new();
    while !String::from_utf8_lossy(&body).contains(text) {
        body.put(stream.recv_data().await.unwrap().unwrap());
    }
}

pub async fn close_code(connection: &Connection) -> Code {
    match connection.closed().await {
        ConnectionError::ApplicationClosed(close) => close.error_code.into_inner().into(),
        other => panic!("{other}"),
    }
}
