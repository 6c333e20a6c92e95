//! Frame-level tests of the QUIC front end over loopback.

use std::net::SocketAddr;

use quinn::crypto::rustls::QuicServerConfig;
use stakehold_actors::{
    api::{MarketDelta, Response},
    domain::types::{AccountId, MarketId, MarketStatus, Minor, OrderId, OrderView, Reference, Refusal},
};
use stakehold_raft::NodeId;

use super::*;
use crate::{
    client::tls,
    frontend::{
        service::{backend::Backend as _, limits::Limits},
        testing::{
            ADA, ADA_TOKEN, Lease, MARKET, OPERATOR_TOKEN, START_MS, Tap,
            samples::{account_view, order_view},
            served::Served,
        },
    },
    identity::{
        ClusterId,
        pki::{self, Authority, Credentials},
    },
    protocol::frames::{self, ALPN},
};

/// A QUIC and an HTTP front end that share one service.
pub(crate) struct Bridged {
    pub served: Served,
    pub address: SocketAddr,
    pub ca_pem: String,
    https: Arc<rustls::ServerConfig>,
    endpoint: quinn::Endpoint,
}

impl Drop for Bridged {
    fn drop(&mut self) {
        self.endpoint.close(VarInt::from_u32(0), b"");
    }
}

impl Bridged {
    pub(crate) fn tap(&self) -> &Tap {
        &self.served.tap
    }

    /// A TLS configuration for HTTPS with the same certificate.
    pub(crate) fn https(&self) -> Arc<rustls::ServerConfig> {
        Arc::clone(&self.https)
    }

    /// Ends every connection, as the crash of a node would.
    pub(crate) fn cut(&self) {
        self.endpoint.close(VarInt::from_u32(9), b"cut");
    }
}

pub(crate) async fn bridged(limits: Limits) -> Bridged {
    let served = crate::frontend::testing::served::served_with(limits).await;
    let ca = Authority::create(ClusterId(1), START_MS).unwrap();
    let issued = ca.issue(NodeId(1), &[], START_MS).unwrap();
    let own =
        Credentials::from_pem(ca.cert_pem.as_bytes(), issued.cert_pem.as_bytes(), issued.key_pem.as_bytes()).unwrap();
    let mut tls = rustls::ServerConfig::builder_with_provider(pki::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(own.chain, own.key)
        .unwrap();
    let mut https = tls.clone();
    https.alpn_protocols = crate::frontend::http::server::alpn();
    tls.alpn_protocols = vec![ALPN.to_vec()];
    let config = quinn::ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(tls).unwrap()));
    let endpoint = quinn::Endpoint::server(config, "127.0.0.1:0".parse().unwrap()).unwrap();
    let address = endpoint.local_addr().unwrap();
    let (sender, connections) = mpsc::channel(8);
    tokio::spawn(serve(Arc::clone(&served.api), connections));
    let accepting = endpoint.clone();
    tokio::spawn(async move {
        while let Some(incoming) = accepting.accept().await {
            if let Ok(connection) = incoming.await
                && sender.send(connection).await.is_err()
            {
                return;
            }
        }
    });
    Bridged { served, address, ca_pem: ca.cert_pem, https: Arc::new(https), endpoint }
}

/// A client that sends arbitrary frames.
pub(crate) struct Raw {
    _endpoint: quinn::Endpoint,
    connection: Connection,
    send: SendStream,
    recv: RecvStream,
    reader: FrameReader,
    queue: std::collections::VecDeque<FromServer>,
}

impl Raw {
    async fn connect(bridged: &Bridged) -> Self {
        Self::connect_with(bridged, 1 << 20).await
    }

    /// Connects with a receive window of `window` bytes.
    async fn connect_with(bridged: &Bridged, window: u32) -> Self {
        let mut endpoint = quinn::Endpoint::client("127.0.0.1:0".parse().unwrap()).unwrap();
        let tls = tls::config(&bridged.ca_pem, &[ALPN]).unwrap();
        let crypto = quinn::crypto::rustls::QuicClientConfig::try_from(tls).unwrap();
        let mut config = quinn::ClientConfig::new(Arc::new(crypto));
        let mut transport = quinn::TransportConfig::default();
        transport.receive_window(VarInt::from_u32(window));
        config.transport_config(Arc::new(transport));
        endpoint.set_default_client_config(config);
        let connection = endpoint.connect(bridged.address, "localhost").unwrap().await.unwrap();
        let (send, recv) = connection.open_bi().await.unwrap();
        Self { _endpoint: endpoint, connection, send, recv, reader: FrameReader::default(), queue: Default::default() }
    }

    pub(crate) async fn hello(bridged: &Bridged, token: &str) -> Self {
        let mut raw = Self::connect(bridged).await;
        raw.write(&[FromClient::Hello { token: token.into() }]).await;
        raw
    }

    pub(crate) async fn write(&mut self, messages: &[FromClient]) {
        let mut writer = FrameWriter::default();
        messages.iter().for_each(|message| writer.push(message));
        self.send.write_chunk(writer.finish()).await.unwrap();
    }

    pub(crate) async fn read(&mut self) -> FromServer {
        loop {
            if let Some(message) = self.queue.pop_front() {
                return message;
            }
            while let Some(messages) = self.reader.next_frame().unwrap() {
                self.queue.extend::<Vec<FromServer>>(messages);
            }
            if self.queue.is_empty() {
                let chunk = self.recv.read_chunk(READ_MAX, true).await.unwrap().expect("the server ended it");
                self.reader.feed(&chunk.bytes);
            }
        }
    }
}

fn get(id: u64, account: u64) -> FromClient {
    FromClient::Call { id, request: Request::GetAccount { account: AccountId(account) } }
}

#[tokio::test]
async fn calls_are_answered_out_of_order_and_by_id() {
    let bridged = bridged(Limits::default()).await;
    let mut raw = Raw::hello(&bridged, ADA_TOKEN).await;
    assert_eq!(raw.read().await, FromServer::Welcome { principal: Principal::Account(ADA) });
    bridged.tap().hold(true);
    raw.write(&[get(1, 7)]).await;
    while bridged.tap().asked() == 0 {
        tokio::task::yield_now().await;
    }
    raw.write(&[get(2, 8), get(3, 8)]).await;
    for id in [2, 3] {
        assert_eq!(raw.read().await, FromServer::Answer { id, outcome: Err(ApiError::Forbidden) });
    }
    bridged.tap().hold(false);
    let FromServer::Answer { id: 1, outcome: Ok(Response::Account(view)) } = raw.read().await else { panic!() };
    assert_eq!(view.account, ADA);
    assert_eq!(bridged.tap().asked(), 1, "forbidden calls never reach the backend");
}

#[tokio::test]
async fn an_invalid_token_gets_goodbye() {
    let bridged = bridged(Limits::default()).await;
    let mut raw = Raw::hello(&bridged, "sh_op_nonsense").await;
    let FromServer::Goodbye { sentence } = raw.read().await else { panic!() };
    assert!(sentence.contains("not valid"));
    drop(raw.send);
    assert!(matches!(raw.connection.closed().await, quinn::ConnectionError::ApplicationClosed(_)));
}

#[tokio::test]
async fn a_protocol_violation_closes_the_connection() {
    let bridged = bridged(Limits::default()).await;
    let mut rude = Raw::connect(&bridged).await;
    rude.write(&[get(1, 7)]).await;
    let quinn::ConnectionError::ApplicationClosed(close) = rude.connection.closed().await else { panic!() };
    assert_eq!(&close.reason[..], b"Say hello first.");
    let mut raw = Raw::hello(&bridged, ADA_TOKEN).await;
    raw.read().await;
    raw.send.write_all(&u32::MAX.to_le_bytes()).await.unwrap();
    let quinn::ConnectionError::ApplicationClosed(close) = raw.connection.closed().await else { panic!() };
    assert!(close.reason.starts_with(b"A frame of"), "{close:?}");
    assert_eq!(bridged.tap().asked(), 0);
}

#[tokio::test]
async fn request_bounds_are_enforced() {
    let bridged = bridged(Limits::default()).await;
    let mut raw = Raw::hello(&bridged, OPERATOR_TOKEN).await;
    raw.read().await;
    for (account, name, sentence) in [(0, "Bob", "`account` is between 1 and"), (8, "B\n", "`name` has a control")] {
        let request = Request::CreateAccount { account: AccountId(account), name: name.into() };
        raw.write(&[FromClient::Call { id: 1, request }]).await;
        let FromServer::Answer { outcome: Err(ApiError::Invalid(message)), .. } = raw.read().await else { panic!() };
        assert!(message.starts_with(sentence), "{message}");
    }
    assert_eq!(bridged.tap().asked(), 0);
}

#[tokio::test]
async fn calls_over_the_connection_limit_get_busy() {
    let bridged = bridged(Limits { per_connection_max: 2, ..Limits::default() }).await;
    bridged.tap().hold(true);
    let mut raw = Raw::hello(&bridged, OPERATOR_TOKEN).await;
    raw.read().await;
    raw.write(&[get(1, 7), get(2, 7), get(3, 7)]).await;
    let FromServer::Answer { id: 3, outcome: Err(ApiError::Busy { .. }) } = raw.read().await else { panic!() };
    bridged.tap().hold(false);
    let mut ids = Vec::new();
    for _ in 0..2 {
        let FromServer::Answer { id, outcome: Ok(_) } = raw.read().await else { panic!() };
        ids.push(id);
    }
    ids.sort_unstable();
    assert_eq!(ids, [1, 2]);
}

#[tokio::test]
async fn feeds_need_no_call_slot() {
    let bridged = bridged(Limits { per_connection_max: 1, ..Limits::default() }).await;
    bridged.tap().hold(true);
    let mut raw = Raw::hello(&bridged, ADA_TOKEN).await;
    raw.read().await;
    raw.write(&[get(1, 7), FromClient::Follow { id: 2, market: MARKET }]).await;
    assert!(matches!(raw.read().await, FromServer::Image { id: 2, .. }));
}

#[tokio::test]
async fn a_long_answer_arrives_and_one_that_is_too_long_fails_alone() {
    let bridged = bridged(Limits::default()).await;
    let mut raw = Raw::hello(&bridged, ADA_TOKEN).await;
    raw.read().await;
    let long = |bytes| Ok(Response::Account(account_view(ADA, "x".repeat(bytes))));
    bridged.tap().answer_next(long(2 * frames::FRAME_MAX));
    raw.write(&[get(1, 7)]).await;
    let FromServer::Answer { id: 1, outcome: Ok(Response::Account(view)) } = raw.read().await else { panic!() };
    assert_eq!(view.name.len(), 2 * frames::FRAME_MAX);
    bridged.tap().answer_next(long(frames::ANSWERS_MAX));
    raw.write(&[get(2, 7)]).await;
    let FromServer::Answer { id: 2, outcome: Err(ApiError::Invalid(message)) } = raw.read().await else { panic!() };
    assert!(message.contains("ask for less"), "{message}");
    raw.write(&[get(3, 7)]).await;
    assert!(matches!(raw.read().await, FromServer::Answer { id: 3, outcome: Ok(_) }));
}

#[tokio::test]
async fn revocation_applies_to_open_connections() {
    let bridged = bridged(Limits::default()).await;
    let mut raw = Raw::hello(&bridged, ADA_TOKEN).await;
    raw.read().await;
    bridged.tap().revoke_tokens(Principal::Account(ADA), None).await.unwrap();
    raw.write(&[get(1, 7), FromClient::Follow { id: 2, market: MARKET }]).await;
    let ended = ApiError::Invalid("This token has ended; ask the operator for another one.".into());
    assert_eq!(raw.read().await, FromServer::Answer { id: 1, outcome: Err(ended.clone()) });
    assert_eq!(raw.read().await, FromServer::Ended { id: 2, error: ended });
    assert_eq!(bridged.tap().asked(), 0);
}

#[tokio::test]
async fn a_lost_lease_allows_cancels_but_not_withdrawals_or_new_tokens() {
    let bridged = bridged(Limits::default()).await;
    let mut raw = Raw::hello(&bridged, OPERATOR_TOKEN).await;
    raw.read().await;
    *bridged.tap().lease.lock().unwrap() = Lease::Lost;
    let request = Request::Withdraw { account: ADA, amount: Minor(1), reference: Reference::new("w").unwrap() };
    raw.write(&[FromClient::Call { id: 1, request }]).await;
    assert_eq!(raw.read().await, FromServer::Answer { id: 1, outcome: Err(ApiError::Unavailable) });
    raw.write(&[FromClient::IssueToken { id: 2, account: ADA }]).await;
    assert_eq!(raw.read().await, FromServer::Token { id: 2, outcome: Err(ApiError::Unavailable) });
    raw.write(&[FromClient::Call { id: 3, request: Request::CancelAll { account: ADA, market: None } }]).await;
    assert!(matches!(raw.read().await, FromServer::Answer { id: 3, outcome: Ok(_) }));
    assert_eq!(bridged.tap().asked(), 1);
}

#[tokio::test]
async fn a_stalled_reader_holds_no_in_flight_slots() {
    let bridged = bridged(Limits::default()).await;
    bridged.tap().hold(true);
    let mut stalled = Raw::connect_with(&bridged, 1 << 10).await;
    stalled.write(&[FromClient::Hello { token: OPERATOR_TOKEN.into() }]).await;
    let name = "x".repeat(100);
    // The responses exceed one frame, and the receive window by far.
    let calls: Vec<FromClient> = (0..1_000)
        .map(|id| FromClient::Call {
            id,
            request: Request::CreateAccount { account: AccountId(1_000 + id), name: name.clone() },
        })
        .collect();
    stalled.write(&calls).await;
    while bridged.tap().asked() < calls.len() {
        tokio::task::yield_now().await;
    }
    assert_eq!(bridged.served.api.in_flight.now(), calls.len());
    bridged.tap().hold(false);
    while bridged.served.api.in_flight.now() > 0 {
        tokio::task::yield_now().await;
    }
    let mut answered = std::collections::BTreeSet::new();
    while answered.len() < calls.len() {
        if let FromServer::Answer { id, outcome: Ok(_) } = stalled.read().await {
            answered.insert(id);
        }
    }
}

#[tokio::test]
async fn an_oversized_hello_closes_the_connection() {
    let bridged = bridged(Limits::default()).await;
    let mut rude = Raw::connect(&bridged).await;
    let hello = FromClient::Hello { token: "x".repeat(frames::HELLO_MAX) };
    rude.write(&[hello]).await;
    let quinn::ConnectionError::ApplicationClosed(close) = rude.connection.closed().await else { panic!() };
    assert!(close.reason.starts_with(b"A frame of"), "{close:?}");
}

#[tokio::test]
async fn a_feed_can_be_opened_restarted_and_closed() {
    let bridged = bridged(Limits::default()).await;
    let feed = bridged.tap().scripted_feed();
    let mut raw = Raw::hello(&bridged, ADA_TOKEN).await;
    raw.read().await;
    let unknown = FromClient::Follow { id: 4, market: MarketId(5) };
    raw.write(&[FromClient::Follow { id: 3, market: MARKET }, unknown]).await;
    let (mut image, mut ended) = (false, false);
    for _ in 0..2 {
        match raw.read().await {
            FromServer::Image { id: 3, book } => image = book.sequence == 10,
            FromServer::Ended { id: 4, error } => ended = error == ApiError::Refused(Refusal::UnknownMarket),
            other => panic!("{other:?}"),
        }
    }
    assert!(image && ended);
    let delta = |sequence| MarketDelta {
        market: MARKET,
        sequence,
        at: 0,
        status: MarketStatus::Suspended,
        in_play: false,
        levels: Default::default(),
        trades: Default::default(),
    };
    feed.push(delta(11));
    assert_eq!(raw.read().await, FromServer::Delta { id: 3, delta: delta(11) });
    raw.write(&[FromClient::Follow { id: 3, market: MARKET }]).await;
    assert!(matches!(raw.read().await, FromServer::Image { id: 3, book } if book.sequence == 11));
    raw.write(&[FromClient::Unfollow { id: 3 }, get(9, 7)]).await;
    assert!(matches!(raw.read().await, FromServer::Answer { id: 9, .. }));
    while bridged.served.api.feeds.followed() > 0 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_drain_does_not_wait_for_unauthenticated_connections() {
    let bridged = bridged(Limits::default()).await;
    let silent = Raw::connect(&bridged).await;
    // Connections are accepted in order, so this also waits for the silent one.
    Raw::hello(&bridged, ADA_TOKEN).await.read().await;
    bridged.served.stop.cancel();
    let quinn::ConnectionError::ApplicationClosed(close) = silent.connection.closed().await else { panic!() };
    assert_eq!(&close.reason[..], b"This node is stopping; connect to another one.");
}

#[tokio::test]
async fn a_drain_finishes_calls_in_flight_and_rejects_new_ones() {
    let bridged = bridged(Limits::default()).await;
    bridged.tap().hold(true);
    let mut raw = Raw::hello(&bridged, ADA_TOKEN).await;
    raw.read().await;
    raw.write(&[get(1, 7)]).await;
    while bridged.tap().asked() == 0 {
        tokio::task::yield_now().await;
    }
    raw.write(&[FromClient::Follow { id: 2, market: MARKET }]).await;
    assert!(matches!(raw.read().await, FromServer::Image { id: 2, .. }));
    bridged.served.stop.cancel();
    assert_eq!(raw.read().await, FromServer::Ended { id: 2, error: ApiError::Unavailable });
    raw.write(&[get(3, 7), FromClient::Follow { id: 4, market: MARKET }]).await;
    assert_eq!(raw.read().await, FromServer::Answer { id: 3, outcome: Err(ApiError::Unavailable) });
    assert_eq!(raw.read().await, FromServer::Ended { id: 4, error: ApiError::Unavailable });
    bridged.tap().hold(false);
    assert!(matches!(raw.read().await, FromServer::Answer { id: 1, outcome: Ok(_) }));
    assert!(raw.recv.read_chunk(READ_MAX, true).await.unwrap().is_none());
    assert_eq!(bridged.served.api.in_flight.now(), 0);
}

#[tokio::test]
async fn an_accounts_feeds_are_counted_over_all_its_connections() {
    let bridged = bridged(Limits { account_feeds: 1, ..Limits::default() }).await;
    let follow = |id| FromClient::Follow { id, market: MARKET };
    let (mut one, mut other) = (Raw::hello(&bridged, ADA_TOKEN).await, Raw::hello(&bridged, ADA_TOKEN).await);
    one.read().await;
    other.read().await;
    one.write(&[FromClient::Follow { id: 0, market: MarketId(5) }]).await;
    assert!(matches!(one.read().await, FromServer::Ended { id: 0, .. }));
    one.write(&[follow(1)]).await;
    assert!(matches!(one.read().await, FromServer::Image { id: 1, .. }));
    other.write(&[follow(2)]).await;
    assert!(matches!(other.read().await, FromServer::Ended { id: 2, error: ApiError::Busy { .. } }));
    one.write(&[FromClient::Unfollow { id: 1 }, follow(3)]).await;
    assert!(matches!(one.read().await, FromServer::Image { id: 3, .. }));
}

#[tokio::test]
async fn all_of_an_accounts_orders_are_fetched_by_the_page() {
    let bridged = bridged(Limits::default()).await;
    let older = OrderView { order: OrderId(1), ..order_view() };
    bridged.tap().answer_next(Ok(Response::Orders(vec![older; 1_000])));
    let mut raw = Raw::hello(&bridged, ADA_TOKEN).await;
    raw.read().await;
    raw.write(&[FromClient::Call { id: 1, request: Request::ListOrders { account: ADA, market: Some(MARKET) } }]).await;
    let FromServer::Answer { outcome: Ok(Response::Orders(orders)), .. } = raw.read().await else { panic!() };
    assert_eq!((orders.len(), bridged.tap().asked()), (1_001, 2));
}
