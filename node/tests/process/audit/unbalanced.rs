//! A cluster whose ledger does not balance.
//!
//! No request can create money, so the fault is built into one cell's initial state. That needs in-process nodes: the
//! production kernel and HTTP front end, on in-memory disks and channels.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use stakehold::client::{Target, target::NodeAddress};
use stakehold_actors::{
    api::Principal,
    domain::{
        cell::Cell,
        command::{Command, Message, Verdict},
        past::format,
        types::{AccountId, MarketId, Minor},
        wallet::transfers::{CreditKind, CreditLine},
    },
    shell::Limits,
};
use stakehold_common::sys::world::{SystemClock, SystemEntropy};
use stakehold_raft::{
    CellId, Cells, HostConfig, Machine as _, NodeId, Out,
    disk::MemDisk,
    ids::kind,
    seam::{Class, Fate, Transport, World},
};
use stakehold_server::{
    frontend::{
        http,
        service::{Api, auth::new_token},
    },
    server::{
        gateway::Gateway,
        kernel::{Kernel, Record},
    },
};
use tokio::{net::TcpListener, sync::mpsc, time::sleep};
use tokio_util::sync::CancellationToken;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// Starts three nodes whose wallets hold `surplus` more than was deposited, and waits until they are ready. They run
/// until the runtime ends, which must be single-threaded like a node's.
pub async fn start(surplus: Minor) -> Target {
    let token = new_token(Principal::Operator, &SystemEntropy);
    let record = Record {
        operator_token_hash: blake3::hash(token.as_bytes()).to_hex().to_string(),
        cluster: "unbalanced".into(),
        members: NODES.map(|node| (node, String::new())).into(),
    };
    let (senders, inboxes): (Vec<_>, Vec<_>) = NODES.iter().map(|_| mpsc::unbounded_channel()).unzip();
    let peers: BTreeMap<_, _> = NODES.into_iter().zip(senders).collect();
    let nodes = NODES.into_iter().zip(inboxes);
    let nodes = nodes.map(|(node, inbox)| start_node(Channels { node, peers: peers.clone() }, inbox, &record, surplus));
    let nodes = futures::future::join_all(nodes).await;
    Target { http: nodes[0].http.clone(), token: Some(token), nodes, ..Target::default() }
}

/// Cell 1 starts with a credit that cell 0 never sent. Each cell's own ledger balances, so only an audit can notice.
fn initial_state(id: CellId, cells: Cells, surplus: Minor) -> Cell {
    let mut cell = Cell::new(id, cells).for_clients();
    if id == CellId(1) {
        let account = AccountId((1_000..).find(|key| cells.cell_of(kind::ACCOUNT, *key) == id).expect("an account"));
        let mut out = Out::new(BTreeSet::new());
        assert_eq!(cell.apply(0, Command::CreateAccount { account, name: "lucky".into() }, &mut out), Verdict::Done);
        let line = CreditLine { account, amount: surplus, kind: CreditKind::Correction, left_market: Minor::ZERO };
        cell.receive(0, CellId(0), Message::Credits { market: MarketId::new(0, 1), lines: vec![line] }, &mut out);
    }
    cell
}

async fn start_node(
    net: Channels,
    mut inbox: mpsc::UnboundedReceiver<Frame>,
    record: &Record,
    surplus: Minor,
) -> NodeAddress {
    let node = net.node;
    let (clock, entropy) = (Arc::new(SystemClock::default()), Arc::new(SystemEntropy));
    let world = World {
        node,
        clock: clock.clone(),
        entropy: entropy.clone(),
        disk: Arc::new(MemDisk::new(node.0.into()).boot()),
        net: Arc::new(net),
        fate: Arc::new(PanicOnExit),
    };
    let mut config = HostConfig::new(Cells::new(2).expect("a power of two"), NODES);
    config.extra = vec![CellId::META];
    config.format = format::NEWEST;
    config.oldest_format = format::OLDEST_SERVED;
    config.segment_bytes = 1 << 20;
    config.reserve_bytes = 1 << 20;
    let cell = |id, cells| initial_state(id, cells, surplus);
    let (kernel, inbound) = Kernel::start(world, config, Limits::default(), cell).await.expect("the node starts");
    tokio::spawn(async move {
        while let Some((from, class, frame)) = inbox.recv().await {
            inbound.frame(from, class, frame);
        }
    });
    kernel.settle(record).await;
    while kernel.exchange.ready().is_err() {
        sleep(Duration::from_millis(20)).await;
    }

    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("a bound address");
    let api =
        Api::new(Arc::new(Gateway(kernel.exchange)), clock, entropy, Default::default(), CancellationToken::new());
    tokio::spawn(http::server::serve(listener, None, api));
    NodeAddress { id: node.0, http: format!("http://{address}"), quic: String::new() }
}

type Frame = (NodeId, Class, Bytes);

/// One node's end of a lossless network.
struct Channels {
    node: NodeId,
    peers: BTreeMap<NodeId, mpsc::UnboundedSender<Frame>>,
}

impl Transport for Channels {
    fn send(&self, to: NodeId, class: Class, frame: Bytes) -> bool {
        self.peers[&to].send((self.node, class, frame)).is_ok()
    }

    fn connected(&self, _: NodeId) -> bool {
        true
    }
}

struct PanicOnExit;

impl Fate for PanicOnExit {
    fn end(&self, reason: &str) {
        panic!("a node exited: {reason}");
    }
}
