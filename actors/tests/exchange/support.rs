//! An in-process cluster on virtual time, with an in-memory network and disks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use futures::future::BoxFuture;
use stakehold_actors::{
    api::{ApiError, Call, Details, Principal, Request, Response},
    domain::{cell::Cell, containers::filing::Filing, past::format},
    shell::{Exchange, Limits},
};
use stakehold_raft::{
    CellId, Cells, Host, HostConfig, NodeId,
    disk::MemDisk,
    meta::{Founding, Member, Meta, MetaCommand, WithMeta},
    seam::{Class, Clock, Entropy, Fate, Inbound, Transport, World},
};
use tokio::{sync::mpsc, time::Instant};

/// Small volumes, so that tests fill several.
const FILING: Filing = Filing { lines: 50, volume_bytes: 2_000 };

struct TokioClock(Instant);

impl Clock for TokioClock {
    fn now_ms(&self) -> u64 {
        1_000_000_000 + self.0.elapsed().as_millis() as u64
    }

    fn monotonic_ns(&self) -> u64 {
        self.0.elapsed().as_nanos() as u64
    }
}

struct Seeded(AtomicU64);

impl Entropy for Seeded {
    fn next_u64(&self) -> u64 {
        let z = self.0.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed);
        let z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z ^ (z >> 27)
    }
}

struct PanicOnExit;

impl Fate for PanicOnExit {
    fn end(&self, reason: &str) {
        panic!("a node ended: {reason}");
    }
}

type Frame = (u64, Class, Bytes);

#[derive(Default)]
struct Wires {
    inbound: BTreeMap<NodeId, Arc<dyn Inbound>>,
    away: BTreeSet<NodeId>,
    cut_links: BTreeSet<(NodeId, NodeId)>,
    links: BTreeMap<(NodeId, NodeId), mpsc::UnboundedSender<Frame>>,
    /// Incremented by each crash or partition, which drops the frames in flight.
    cuts: u64,
    /// Maximum frame size in bytes.
    largest: Option<usize>,
    /// Report all peers as connected, even across a partition.
    oblivious: bool,
    /// All frames sent since recording began.
    recording: Option<Vec<u8>>,
}

impl Wires {
    fn up(&self, a: NodeId, b: NodeId) -> bool {
        let cut_links = self.cut_links.contains(&(a.min(b), a.max(b)));
        self.inbound.contains_key(&b) && !cut_links && !self.away.contains(&a) && !self.away.contains(&b)
    }
}

#[derive(Default)]
struct Switchboard(Mutex<Wires>);

impl Switchboard {
    fn wires(&self) -> MutexGuard<'_, Wires> {
        self.0.lock().unwrap()
    }
}

struct Port(NodeId, Arc<Switchboard>);

impl Transport for Port {
    fn send(&self, to: NodeId, class: Class, frame: Bytes) -> bool {
        let mut wires = self.1.wires();
        if !wires.up(self.0, to) || wires.largest.is_some_and(|largest| frame.len() > largest) {
            return false;
        }
        if let Some(recording) = &mut wires.recording {
            recording.extend_from_slice(&frame);
        }
        let cuts = wires.cuts;
        let (board, from) = (self.1.clone(), self.0);
        let link = wires.links.entry((from, to)).or_insert_with(|| {
            let (sender, mut receiver) = mpsc::unbounded_channel::<Frame>();
            tokio::spawn(async move {
                while let Some((cuts, class, frame)) = receiver.recv().await {
                    let inbound = {
                        let wires = board.wires();
                        (wires.cuts == cuts && wires.up(from, to)).then(|| wires.inbound[&to].clone())
                    };
                    if let Some(inbound) = inbound {
                        inbound.frame(from, class, frame);
                    }
                }
            });
            sender
        });
        link.send((cuts, class, frame)).is_ok()
    }

    fn connected(&self, to: NodeId) -> bool {
        let wires = self.1.wires();
        wires.oblivious || wires.up(self.0, to)
    }

    fn largest(&self) -> usize {
        self.1.wires().largest.unwrap_or(usize::MAX)
    }
}

struct Node {
    host: Arc<Host<WithMeta<Cell>>>,
    exchange: Arc<Exchange>,
}

pub struct Cluster {
    board: Arc<Switchboard>,
    clock: Arc<TokioClock>,
    /// For the nodes that boot from now on.
    pub config: HostConfig,
    pub fate: Arc<dyn Fate>,
    disks: BTreeMap<NodeId, MemDisk>,
    nodes: BTreeMap<NodeId, Node>,
    boots: u64,
    calls: AtomicU64,
    limits: Limits,
}

impl Cluster {
    /// Starts three nodes.
    pub async fn start(cells: u16) -> Self {
        Self::of(3, cells).await
    }

    /// Starts `nodes` nodes. They snapshot every 50 entries, so that even short tests exercise snapshots and log
    /// compaction.
    pub async fn of(nodes: u16, cells: u16) -> Self {
        Self::grouped(nodes, cells, None).await
    }

    /// As [`Self::of`], with this many Raft groups.
    pub async fn grouped(nodes: u16, cells: u16, groups: Option<u16>) -> Self {
        Self::limited(nodes, cells, groups, Limits::default()).await
    }

    pub async fn limited(nodes: u16, cells: u16, groups: Option<u16>, limits: Limits) -> Self {
        let mut config = HostConfig::new(Cells::new(cells).unwrap(), (1..=nodes).map(NodeId));
        config.groups = groups;
        config.extra = vec![CellId::META];
        (config.oldest_format, config.format) = (format::OLDEST_SERVED, format::NEWEST);
        config.snapshot_every = 50;
        config.keep_log = 100;
        config.segment_bytes = 1 << 20;
        config.reserve_bytes = 1 << 20;
        let mut cluster = Self {
            board: Arc::default(),
            clock: Arc::new(TokioClock(Instant::now())),
            config,
            fate: Arc::new(PanicOnExit),
            disks: (1..=nodes).map(|n| (NodeId(n), MemDisk::new(u64::from(n)))).collect(),
            nodes: BTreeMap::new(),
            boots: 0,
            calls: AtomicU64::new(0),
            limits,
        };
        for node in 1..=nodes {
            cluster.boot(node).await;
        }
        cluster
    }

    pub async fn boot(&mut self, node: u16) {
        let (world, host) = self.boot_host(node).await;
        let exchange = Exchange::start(world, host.clone(), self.config.cells, self.limits.clone());
        self.nodes.insert(NodeId(node), Node { host, exchange });
    }

    /// Starts a node's replicas without an exchange on top.
    pub async fn boot_host(&mut self, node: u16) -> (World, Arc<Host<WithMeta<Cell>>>) {
        let node = NodeId(node);
        self.boots += 1;
        let world = World {
            node,
            clock: self.clock.clone(),
            entropy: Arc::new(Seeded(AtomicU64::new(u64::from(node.0) << 32 | self.boots))),
            disk: Arc::new(self.disks[&node].boot()),
            net: Arc::new(Port(node, self.board.clone())),
            fate: self.fate.clone(),
        };
        let cells = self.config.cells;
        let make = move |cell| match cell {
            CellId::META => WithMeta::Meta(Meta::default()),
            cell => WithMeta::Cell(Cell::new(cell, cells).filing(FILING)),
        };
        let (host, inbound) = Host::start(world.clone(), self.config.clone(), make).await.expect("the node starts");
        let mut wires = self.board.wires();
        wires.inbound.insert(node, inbound);
        wires.away.remove(&node);
        (world, host)
    }

    /// Records the founding, before which no node is ready.
    pub async fn found(&self) {
        let member = Member { incarnation: 0, zone: String::new(), weight: 100 };
        let founding = Founding {
            cluster: "tested".into(),
            cells: self.config.cells,
            members: self.disks.keys().map(|node| (*node, member.clone())).collect(),
            placement: self.config.placement(),
        };
        self.exchange(1).change_meta(MetaCommand::Found(founding)).await.expect("recorded");
    }

    /// Kills the node and discards its unsynced writes.
    pub async fn crash(&mut self, node: u16) {
        let node = NodeId(node);
        let others: Vec<Arc<dyn Inbound>> = {
            let mut wires = self.board.wires();
            wires.cuts += 1;
            wires.away.insert(node);
            wires.inbound.remove(&node);
            wires.inbound.values().cloned().collect()
        };
        for other in others {
            other.disconnected(node, &Class::ALL);
        }
        self.disks[&node].kill();
        self.nodes.remove(&node).expect("it lives").host.stop().await;
        self.disks[&node].crash(self.boots);
    }

    /// Cuts the link between two nodes.
    pub fn cut_link(&self, a: u16, b: u16) {
        let (a, b) = (NodeId(a.min(b)), NodeId(a.max(b)));
        let ends = {
            let mut wires = self.board.wires();
            wires.cuts += 1;
            wires.cut_links.insert((a, b));
            [(wires.inbound[&a].clone(), b), (wires.inbound[&b].clone(), a)]
        };
        for (end, other) in ends {
            end.disconnected(other, &Class::ALL);
        }
    }

    /// Makes partitioned peers appear connected.
    pub fn hide_cut_links(&self) {
        self.board.wires().oblivious = true;
    }

    /// Also returns the bytes that the nodes sent to each other during `work`.
    pub async fn record_traffic<T>(&self, work: impl Future<Output = T>) -> (T, Vec<u8>) {
        self.board.wires().recording = Some(Vec::new());
        let output = work.await;
        (output, self.board.wires().recording.take().unwrap())
    }

    /// Limits the size of frames between nodes.
    pub fn limit_frame_size(&self, largest: usize) {
        self.board.wires().largest = Some(largest);
    }

    /// Transfers the node's leaderships and keeps it running.
    pub async fn hand_over(&self, node: u16) {
        self.nodes[&NodeId(node)].host.drain(std::time::Duration::from_secs(1)).await;
    }

    /// A node's disk, for fault injection.
    pub fn disk(&self, node: u16) -> &MemDisk {
        &self.disks[&NodeId(node)]
    }

    pub fn host(&self, node: u16) -> &Host<WithMeta<Cell>> {
        &self.nodes[&NodeId(node)].host
    }

    pub fn exchange(&self, node: u16) -> &Arc<Exchange> {
        &self.nodes[&NodeId(node)].exchange
    }

    /// Whether the node has a replica of the cell.
    pub fn holds(&self, node: u16, cell: CellId) -> bool {
        self.nodes.get(&NodeId(node)).is_some_and(|node| node.host.cell(cell).is_some())
    }

    pub fn leader(&self, cell: CellId) -> Option<u16> {
        self.leaders(cell).next()
    }

    /// All nodes that consider themselves leader, which can include a partitioned one.
    pub fn leaders(&self, cell: CellId) -> impl Iterator<Item = u16> {
        let leads = move |node: &Node| node.host.cell(cell).is_some_and(|group| group.is_leader());
        self.nodes.iter().filter(move |(_, node)| leads(node)).map(|(id, _)| id.0)
    }

    /// Resolves on the next effect or leader change in any cell.
    pub fn next_event(&self) -> impl Future<Output = ()> + use<> {
        let mut events: Vec<BoxFuture<'static, ()>> = Vec::new();
        for group in self.nodes.values().flat_map(|node| node.host.cells()) {
            let (mut effects, mut leadership) = (group.subscribe(), group.on_leadership());
            leadership.mark_unchanged();
            // A group that stops also wakes the caller, whose next wait omits that node.
            events.push(Box::pin(async move { drop(effects.next().await) }));
            events.push(Box::pin(async move { drop(leadership.changed().await) }));
        }
        async move { drop(futures::future::select_all(events).await) }
    }

    /// Calls as the operator through `node`.
    pub async fn call(&self, node: u16, request: Request) -> Result<Response, ApiError> {
        self.call_as(Principal::Operator, node, request).await
    }

    pub async fn call_as(&self, principal: Principal, node: u16, request: Request) -> Result<Response, ApiError> {
        let exchange = self.exchange(node);
        let request_id = self.calls.fetch_add(1, Ordering::Relaxed);
        plain(exchange.call(Call { principal, request_id, good_until: exchange.usual_deadline(), request }, "")).await
    }
}

/// The outcome of a call, without the details.
pub async fn plain(call: impl Future<Output = Result<(Response, Details), ApiError>>) -> Result<Response, ApiError> {
    call.await.map(|(response, _)| response)
}
