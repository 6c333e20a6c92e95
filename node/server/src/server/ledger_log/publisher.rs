//! A leader's checkpoints. A signature cannot be taken back, so a key signs a root only once two replicas have computed
//! it. A checkpoint is published when its quorum of witnesses has cosigned.
//!
//! The replica that confirms a root also signs it if it has the key, so a leader can publish without one.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    rc::Rc,
    sync::atomic::Ordering::Relaxed,
    time::Duration,
};

use futures::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
use serde::{Deserialize, Serialize};
use stakehold_actors::api::ledger_log::LogReplica;
use stakehold_raft::{NodeId, machine::Stamp, plain};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    PeerRequest,
    replica::Replica,
    witnesses::Response,
    worker::{Shared, WAIT_MAX, WAIT_POLL},
};
use crate::protocol::log::{
    checkpoint::Checkpoint,
    proof::ConsistencyProof,
    tree::{Hash, TILE_WIDTH},
};

const INTERVAL: Duration = Duration::from_secs(1);
/// Tiles in one request, which stand for four million records.
const TILES_MAX: u64 = 16_384;
/// The problem of a tree that has not reached the journal's end.
pub(super) const BUILDING: &str = "the leader is building its Merkle tree";

/// What a leader wants signed.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Head {
    epoch: u32,
    size: u64,
    root: [u8; 32],
}

/// Consecutive tiles of a signed tree: each one's root, and the stamp of its last record.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Tiles {
    epoch: u32,
    first: u64,
    tiles: Vec<([u8; 32], Stamp)>,
}

/// Sent between nodes as postcard: append variants only.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Confirmation {
    /// The replica lacks the records or the epoch.
    Behind,
    Differs,
    /// With the signed checkpoint and its verifier key, if the node has the key.
    Agrees(Option<(String, String)>),
}

/// The state of one term as leader, in one epoch.
pub(super) struct Publisher {
    replica: Rc<Replica>,
    pub epoch: u32,
    /// The newest signed checkpoint, and when its size was the journal's.
    signed: RefCell<Option<(Checkpoint, u64)>>,
    pub published: RefCell<Option<Checkpoint>>,
    /// When the journal last had no record beyond the published checkpoint, on the monotonic clock.
    pub current_at_ns: Cell<u64>,
    /// The verifier key of the signatures.
    pub key: RefCell<Option<String>>,
    signing_problem: Cell<Option<&'static str>>,
    witnesses: Vec<WitnessState>,
    /// The replica that confirmed the last root.
    confirmer: Cell<Option<NodeId>>,
    /// The whole tiles that each of the others is known to have.
    adopted: RefCell<BTreeMap<NodeId, u64>>,
}

#[derive(Default)]
struct WitnessState {
    /// The size of the tree that it is believed to have cosigned last.
    size: Cell<u64>,
    is_busy: Cell<bool>,
    problem: RefCell<Option<String>>,
}

impl Publisher {
    pub fn new(replica: Rc<Replica>, epoch: u32) -> Self {
        let Shared { settings, clock, .. } = &*replica.shared;
        Self {
            epoch,
            signed: RefCell::default(),
            published: RefCell::default(),
            current_at_ns: Cell::new(clock.monotonic_ns().max(1)),
            key: RefCell::new(settings.key.as_ref().map(|key| key.verifier().to_string())),
            signing_problem: Cell::default(),
            confirmer: Cell::default(),
            adopted: RefCell::default(),
            witnesses: settings.witnesses.iter().map(|_| WitnessState::default()).collect(),
            replica,
        }
    }

    pub fn published_size(&self) -> u64 {
        self.published.borrow().as_ref().map_or(0, |checkpoint| checkpoint.size)
    }

    pub fn problem(&self) -> Option<String> {
        let of_witness = || self.witnesses.iter().find_map(|witness| witness.problem.borrow().clone());
        self.signing_problem.get().map(String::from).or_else(of_witness)
    }

    /// Runs until it is dropped.
    pub async fn run(self: Rc<Self>) {
        let mut requests = JoinSet::new();
        loop {
            let pause = sleep(INTERVAL);
            self.signing_problem.set(self.sign_if_due(&mut requests).await.err());
            while requests.try_join_next().is_some() {}
            for (number, witness) in self.replica.shared.settings.witnesses.iter().enumerate() {
                let signed = self.signed.borrow().clone().filter(|(signed, _)| !signed.has_signature_of(&witness.key));
                if let Some((checkpoint, _)) = signed
                    && !self.witnesses[number].is_busy.replace(true)
                {
                    requests.spawn_local(self.clone().ask_witness(number, checkpoint));
                }
            }
            pause.await;
        }
    }

    async fn sign_if_due(self: &Rc<Self>, requests: &mut JoinSet<()>) -> Result<(), &'static str> {
        let Replica { cell, shared, .. } = &*self.replica;
        let now_ns = shared.clock.monotonic_ns();
        let view = shared.link.replica(*cell).await.filter(|view| view.leads && may_sign(view, self.epoch));
        let Some(LogReplica { end: Some(end), peers, .. }) = view else { return Ok(()) };
        if self.published_size() >= end.sequence {
            self.current_at_ns.set(now_ns);
        }
        let signed_size = self.signed.borrow().as_ref().map_or(0, |(signed, _)| signed.size);
        // Slow witnesses must all be asked about the same checkpoint, or no quorum would form.
        let awaits_quorum = self.published_size() < signed_size && self.witnesses.iter().any(|w| w.is_busy.get());
        if signed_size >= end.sequence || awaits_quorum {
            return Ok(());
        }
        let root = root_at(&self.replica, end.sequence).await.ok_or(BUILDING)?;
        let head = Head { epoch: self.epoch, size: end.sequence, root: root.0 };
        let (note, key) = self.confirm_and_sign(head, &peers).await?;
        self.signed.replace(Some((Checkpoint::parse(&note)?, now_ns)));
        self.key.replace(Some(key));
        self.publish_if_cosigned();
        for node in peers.into_iter().filter(|node| Some(*node) != self.confirmer.get()) {
            requests.spawn_local(self.clone().send_tiles(node, head.size / TILE_WIDTH));
        }
        Ok(())
    }

    /// Asks one replica, and the others only if that fails or is slow. Returns the checkpoint and its verifier key.
    async fn confirm_and_sign(&self, head: Head, peers: &[NodeId]) -> Result<(String, String), &'static str> {
        let Replica { cell, shared, .. } = &*self.replica;
        let request = plain::write(&PeerRequest::Confirm(head), Vec::new());
        let ask = |node| shared.link.ask_peer(node, *cell, request.clone()).map(move |response| (node, response));
        let usual = || peers.iter().copied().cycle().nth(cell.0.into());
        let first = self.confirmer.get().filter(|node| peers.contains(node)).or_else(usual);
        let mut others = Vec::from_iter(peers.iter().copied().filter(|node| Some(*node) != first));
        let mut responses: FuturesUnordered<_> = first.into_iter().map(ask).collect();
        let (mut is_confirmed, mut problem) = (peers.is_empty(), "no second replica confirms the root");
        loop {
            if is_confirmed && let Some(signed) = sign(&self.replica, head) {
                return Ok(signed);
            }
            let (node, response) = match timeout(WAIT_MAX, responses.next()).await {
                Ok(Some(response)) => response,
                Ok(None) if others.is_empty() => {
                    return Err(if is_confirmed { "no replica has `log.key`" } else { problem });
                }
                Ok(None) | Err(_) => {
                    responses.extend(others.drain(..).map(ask));
                    continue;
                }
            };
            match response.and_then(|bytes| plain::read(&bytes).ok()) {
                Some(Confirmation::Agrees(signed)) => {
                    self.confirmer.set(Some(node));
                    is_confirmed = true;
                    if let Some(signed) = signed.filter(|_| shared.settings.key.is_none()) {
                        return Ok(signed);
                    }
                }
                Some(Confirmation::Differs) => problem = "another replica has a different root",
                Some(Confirmation::Behind) | None => {}
            }
        }
    }

    /// Sends what the node lacks of the first `count` tiles. The first request only finds out what that is.
    async fn send_tiles(self: Rc<Self>, node: NodeId, count: u64) {
        let Replica { cell, shared, .. } = &*self.replica;
        let first = self.adopted.borrow().get(&node).copied().unwrap_or(count);
        let tiles = Tiles { epoch: self.epoch, first, tiles: self.replica.tiles(first..count.min(first + TILES_MAX)) };
        let response = shared.link.ask_peer(node, *cell, plain::write(&PeerRequest::Adopt(tiles), Vec::new())).await;
        if let Some(Some(count)) = response.and_then(|bytes| plain::read(&bytes).ok()) {
            self.adopted.borrow_mut().insert(node, count);
        }
    }

    fn publish_if_cosigned(&self) {
        if let Some((signed, at_ns)) = &*self.signed.borrow()
            && signed.cosigners().count() >= self.replica.shared.settings.quorum
        {
            self.published.replace(Some(signed.clone()));
            self.current_at_ns.set(self.current_at_ns.get().max(*at_ns));
        }
    }

    async fn ask_witness(self: Rc<Self>, number: usize, checkpoint: Checkpoint) {
        let (Replica { cell, shared, .. }, state) = (&*self.replica, &self.witnesses[number]);
        let name = shared.settings.witnesses[number].key.name();
        let problem = self.cosign(number, checkpoint).await.err().map(|why| format!("the witness {name} {why}"));
        if let Some(problem) = &problem {
            shared.counts.witness_failures.fetch_add(1, Relaxed);
            if state.problem.borrow().as_ref() != Some(problem) {
                tracing::warn!(%cell, "{problem}");
            }
        }
        state.problem.replace(problem);
        state.is_busy.set(false);
    }

    async fn cosign(&self, number: usize, mut checkpoint: Checkpoint) -> Result<(), String> {
        let (witness, known) = (&self.replica.shared.settings.witnesses[number], &self.witnesses[number].size);
        // The first attempt may only tell a new leader what the witness has seen.
        for _ in 0..2 {
            let old_size = known.replace(0);
            if old_size > checkpoint.size {
                return Err("has cosigned a longer history".into());
            }
            let path = self
                .replica
                .with_prefix(checkpoint.size, old_size.checked_sub(1), |tree| tree.prove_consistency(old_size));
            let path = path.await.map_err(|_| "cannot be sent a proof")?;
            match witness.add_checkpoint(&ConsistencyProof { old_size, path, checkpoint: checkpoint.clone() }).await? {
                Response::Conflict(size) => known.set(size),
                Response::Cosigned(lines) if checkpoint.add_cosignature(&witness.key, &lines) => {
                    known.set(checkpoint.size);
                    // This has no effect on a newer checkpoint, which the cosignature does not fit.
                    if let Some((signed, _)) = &mut *self.signed.borrow_mut() {
                        signed.add_cosignature(&witness.key, &lines);
                    }
                    self.publish_if_cosigned();
                    return Ok(());
                }
                Response::Cosigned(_) => return Err("sends no valid cosignature".into()),
            }
        }
        Err("is also asked by another node".into())
    }
}

/// The second replica's side.
pub(super) async fn confirm(replica: &Replica, head: Head) -> Confirmation {
    let Some(root) = root_at(replica, head.size).await else { return Confirmation::Behind };
    if root.0 != head.root {
        tracing::error!(cell = %replica.cell, size = head.size, "the leader's Merkle root differs from this replica's");
        return Confirmation::Differs;
    }
    match replica.shared.link.replica(replica.cell).await {
        Some(view) if may_sign(&view, head.epoch) => Confirmation::Agrees(sign(replica, head)),
        _ => Confirmation::Behind,
    }
}

/// The side of any other replica.
pub(super) async fn adopt(replica: &Replica, Tiles { epoch, first, tiles }: Tiles) -> Option<u64> {
    let view = replica.shared.link.replica(replica.cell).await.filter(|view| may_sign(view, epoch))?;
    Some(replica.adopt(first, &tiles, view.end?.sequence))
}

fn may_sign(view: &LogReplica, epoch: u32) -> bool {
    view.log.epoch == epoch && !view.log.is_restored
}

async fn root_at(replica: &Replica, size: u64) -> Option<Hash> {
    replica.wake();
    let built = async {
        replica.catch_up(size).await;
        while replica.end().sequence < size {
            sleep(WAIT_POLL).await;
            replica.catch_up(size).await;
        }
    };
    timeout(WAIT_MAX, built).await.ok()?;
    replica.with_prefix(size, None, |tree| tree.root()).await.ok()
}

fn sign(replica: &Replica, Head { epoch, size, root }: Head) -> Option<(String, String)> {
    let key = replica.shared.settings.key.as_ref()?;
    Some((Checkpoint::sign(key, replica.cell, epoch, size, Hash(root)).to_string(), key.verifier().to_string()))
}
