//! Places the benchmark's bets through the Betfair-compatible API: JSON-RPC over TLS, with a session for each wallet.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    io,
    net::SocketAddr,
    sync::{Arc, LazyLock},
};

use futures::{StreamExt as _, stream};
use memchr::memmem::Finder;
use stakehold_actors::domain::types::{AccountId, Minor, Side};
use stakehold_raft::seam::Entropy as _;
use tokio::{io::AsyncWriteExt as _, net::TcpStream};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::{
    http::{Answer, Keys, read_response},
    run::Progress,
    workload::Workload,
};
use crate::{
    client::{Client, ClientError, Target, tls},
    sys::world::SystemEntropy,
    tools::logins,
};

/// Each wallet costs two password hashes, and a node computes one at a time.
pub const WALLETS_MAX: u64 = 10_000;
const LOGINS_AT_ONCE: usize = 3;

static KEYS: LazyLock<Keys> =
    LazyLock::new(|| Keys { code: Finder::new(br#""errorCode":""#), order: Finder::new(br#""betId":""#) });

/// The nodes' API ports, and the wallets' sessions once they have logged in.
pub struct Access {
    nodes: Vec<SocketAddr>,
    tls: TlsConnector,
    operator: Client,
    /// The header lines with each wallet's key and session.
    headers: BTreeMap<AccountId, String>,
}

impl Access {
    pub fn new(target: &Target, nodes: Vec<SocketAddr>) -> Result<Self, ClientError> {
        let tls = Arc::new(tls::config(target.ca_pem.as_deref().unwrap_or_default(), &[b"http/1.1"])?).into();
        Ok(Self { nodes, tls, operator: Client::http(target)?, headers: BTreeMap::new() })
    }

    pub async fn log_in_all(self, workload: &Workload, progress: &Progress<'_>) -> Result<Self, ClientError> {
        let mut logins = stream::iter(1..=workload.wallets)
            .map(|n| self.log_in(workload.account(n)))
            .buffer_unordered(LOGINS_AT_ONCE);
        let mut headers = BTreeMap::new();
        while let Some(login) = logins.next().await {
            headers.extend([login?]);
            progress("logging in", headers.len() as u64 * 1000 / workload.wallets);
        }
        drop(logins);
        Ok(Self { headers, ..self })
    }

    async fn log_in(&self, account: AccountId) -> Result<(AccountId, String), ClientError> {
        let (user, password) = (format!("bench-{account}"), format!("{:016x}", SystemEntropy.next_u64()));
        let key = logins::enrol(&self.operator, account, &user, &password).await?.app_key;
        let failed = |cause: &dyn std::fmt::Display| ClientError::Setup(format!("{user} cannot log in: {cause}."));
        let mut connection = self.connect(account.0 as usize).await.map_err(|error| failed(&error))?;
        connection.body = format!("username={user}&password={password}");
        let (_, body) = connection.post("/api/login", "").await.map_err(|error| failed(&error))?;
        let answer: serde_json::Value = serde_json::from_slice(body).map_err(|error| failed(&error))?;
        let token =
            answer["token"].as_str().filter(|token| !token.is_empty()).ok_or_else(|| failed(&answer["error"]))?;
        Ok((
            account,
            format!("x-application: {key}\r\nx-authentication: {token}\r\ncontent-type: application/json\r\n"),
        ))
    }

    pub(super) fn nodes(&self) -> usize {
        self.nodes.len()
    }

    pub(super) async fn connect(&self, node: usize) -> io::Result<Connection> {
        let address = self.nodes[node % self.nodes.len()];
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        let stream = Box::new(self.tls.connect(address.ip().into(), socket).await?);
        Ok(Connection {
            stream,
            host: address.to_string(),
            request: String::new(),
            body: String::new(),
            answer: Vec::with_capacity(4096),
        })
    }
}

pub struct Connection {
    stream: Box<TlsStream<TcpStream>>,
    host: String,
    request: String,
    body: String,
    answer: Vec<u8>,
}

impl Connection {
    pub async fn place(
        &mut self,
        access: &Access,
        workload: &Workload,
        client: u32,
        n: u64,
        batch: u32,
    ) -> io::Result<Answer> {
        let ((bet, orders), body) = (workload.orders(client, n, batch), &mut self.body);
        body.clear();
        body.push_str(r#"{"jsonrpc":"2.0","method":"SportsAPING/v1.0/placeOrders","id":1,"params":{"customerRef":""#);
        workload.reference_text(client, n, body);
        let _ = write!(body, r#"","marketId":"1.{}","instructions":["#, bet.market);
        for order in orders {
            let (side, price) = (if order.side == Side::Back { "BACK" } else { "LAY" }, Minor(order.price.into()));
            let _ = write!(body, r#"{{"orderType":"LIMIT","selectionId":{},"side":"{side}","#, order.runner);
            let _ = write!(body, r#""limitOrder":{{"price":{price},"size":{}}}}},"#, order.size);
        }
        body.pop();
        body.push_str("]}}");
        let (status, body) = self.post("/exchange/betting/json-rpc/v1", &access.headers[&bet.account]).await?;
        Ok(KEYS.answer(status, body))
    }

    async fn post(&mut self, path: &str, headers: &str) -> io::Result<(u16, &[u8])> {
        let Self { stream, host, request, body, answer } = self;
        request.clear();
        let length = body.len();
        let _ =
            write!(request, "POST {path} HTTP/1.1\r\nhost: {host}\r\n{headers}content-length: {length}\r\n\r\n{body}");
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        read_response(stream, answer).await
    }
}
