//! A node's part in electing the [cluster's settings](super::settings).

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use stakehold_raft::{
    CellId, NodeId,
    meta::{Meta, MetaCommand},
    reached, timer,
    topology::NodeRole,
};
use tokio::time::Instant;

use super::{
    auth::Auth,
    router::{RETRY_PAUSE, Router},
    settings::{Ballot, CURRENCY, DECIMALS, InForce},
};
use crate::{api::ApiError, domain::past::format::CLUSTER_SETTINGS};

const START_PAUSE: Duration = Duration::from_millis(50);
const TALLY_PAUSE: Duration = Duration::from_millis(200);
/// A node that the meta cell's leader has not reached for this long counts as stopped.
const STOPPED_AFTER: Duration = Duration::from_secs(5);
/// The record that tells two foundings with one cluster id apart.
pub(super) const FOUNDING_SPACE: &str = "founding";
const FOUNDING_KEY: &[u8] = b"id";

pub struct Voting {
    router: Arc<Router>,
    auth: Arc<Auth>,
    has_voted: AtomicBool,
}

impl Voting {
    pub fn start(router: Arc<Router>, auth: Arc<Auth>) -> Arc<Self> {
        let ballot = router.settings.ballot.clone();
        let voting = Arc::new(Self { has_voted: AtomicBool::new(ballot.is_none()), router, auth });
        if let Some(ballot) = ballot {
            voting.router.host.run_vital(run(Arc::downgrade(&voting), ballot));
        }
        voting
    }

    /// Whether this node's ballot is stored, and any change that it has caused is in force.
    pub fn has_voted(&self) -> bool {
        self.has_voted.load(Relaxed)
    }

    fn in_force(&self) -> Option<(InForce, u64)> {
        self.router.settings.read(InForce::read).flatten()
    }

    /// Zero for a cluster that an older format has founded.
    pub fn founding_id(&self) -> u64 {
        let read = |meta: &Meta| meta.record(FOUNDING_SPACE, FOUNDING_KEY)?.value[..].try_into().ok();
        self.router.settings.read(read).flatten().map_or(0, u64::from_le_bytes)
    }

    /// Stores the first settings of a new cluster, and the id of its founding. No token may be valid before that.
    pub async fn found(&self) -> Result<(), ApiError> {
        let Some(meta) = self.router.settings.ballot.as_ref().and(self.router.host.cell(CellId::META)) else {
            return Ok(());
        };
        let deadline = self.router.default_deadline();
        loop {
            match meta.founding_format() {
                Some(..CLUSTER_SETTINGS) => return Ok(()),
                Some(_) if self.router.settings.electorate().has_quorum() => break,
                _ if self.router.now_ms() >= deadline => return Err(ApiError::Unavailable),
                _ => timer::sleep(RETRY_PAUSE).await,
            }
        }
        if self.founding_id() == 0 {
            let value = self.router.world.entropy.next_u64().max(1).to_le_bytes().into();
            let id =
                MetaCommand::Put { space: FOUNDING_SPACE.into(), key: FOUNDING_KEY.into(), value, expect: Some(0) };
            self.auth.change_meta(id).await?;
        }
        if self.in_force().is_none() {
            self.auth.change_meta(self.router.settings.electorate().tally(&InForce::default()).put(Some(0))).await?;
        }
        Ok(())
    }

    /// Must succeed before money comes in.
    pub async fn fix_currency(&self) -> Result<(), ApiError> {
        self.router.settings.rules().map_err(|_| ApiError::Unavailable)?;
        let applied = self.router.settings.applied();
        if applied.is_currency_fixed || !applied.is_in_force() {
            return Ok(());
        }
        if let Some((current, version)) = self.in_force() {
            // Another call may have come first.
            let _ = self.auth.change_meta(InForce { is_currency_fixed: true, ..current }.put(Some(version))).await;
        }
        self.auth.catch_up().await?;
        if self.router.settings.applied().is_currency_fixed { Ok(()) } else { Err(ApiError::Unavailable) }
    }

    /// Stores this node's ballot. Ends the node if it names another currency than the money has.
    async fn vote(&self, own: &Ballot) -> Result<(), ApiError> {
        self.auth.catch_up().await?;
        let (node, in_force) = (self.router.world.node, self.in_force().map(|(in_force, _)| in_force));
        let stored = self.router.settings.read(|meta| Ballot::all(meta).find(|(of, _)| *of == node)).flatten();
        let stored = stored.map(|(_, ballot)| ballot);
        let mut ballot = own.clone();
        // A node that joins while settings are in force inherits none.
        ballot.inherited.retain(|name| match &stored {
            Some(stored) => stored.inherited.contains(name) && stored.uses.text(name) == own.uses.text(name),
            None => in_force.is_none(),
        });
        if let Some(InForce { values, is_currency_fixed: true }) = &in_force
            && let Some((name, value)) = ballot.dissent(values).find(|(name, _)| [CURRENCY, DECIMALS].contains(name))
        {
            let (currency, decimals) = (values.text(CURRENCY), values.text(DECIMALS));
            self.router.world.fate.end(&format!(
                "`{name}` is {value} here, but the exchange has money in {currency} with {decimals} decimals, which no \
                 setting converts; remove the setting, or correct it"
            ));
            return std::future::pending().await;
        }
        let has_vote = self.router.host.topology().nodes.get(&node).is_some_and(|own| own.role == NodeRole::Storage);
        if has_vote && stored.as_ref() != Some(&ballot) {
            self.auth.change_meta(ballot.put(node)).await?;
            self.auth.catch_up().await?;
        }
        Ok(())
    }

    fn is_change_due(&self) -> bool {
        self.in_force().is_some_and(|(current, _)| self.router.settings.electorate().tally(&current) != current)
    }

    /// What the meta cell's leader has to store. `reached_at` is when each node was last connected.
    fn next_command(&self, reached_at: &mut BTreeMap<NodeId, Instant>) -> Option<MetaCommand> {
        let (router, mut electorate) = (&self.router, self.router.settings.electorate());
        for node in electorate.ballots.keys() {
            let last = reached_at.entry(*node).or_insert_with(Instant::now);
            if *node == router.world.node || router.world.net.connected(*node) {
                *last = Instant::now();
            }
            electorate.stopped.extend((last.elapsed() > STOPPED_AFTER).then_some(*node));
        }
        let Some((current, version)) = self.in_force() else {
            let is_upgraded = router.host.cell(CellId::META)?.agreed_format() >= CLUSTER_SETTINGS;
            let first =
                electorate.inherit().ok().filter(|_| is_upgraded && electorate.ballots.len() == electorate.size);
            return first.map(|first| first.put(Some(0)));
        };
        let next = electorate.tally(&current);
        for (name, value) in next.values.0.iter().filter(|(name, value)| current.values.0.get(*name) != Some(value)) {
            reached!("settings.changed");
            tracing::info!(setting = name, value, "the storage nodes have agreed on a setting");
        }
        let topology = router.host.topology();
        let is_gone =
            |node: &NodeId| topology.nodes.contains_key(node) && topology.members().all(|(id, _)| id != *node);
        let gone = || router.settings.read(|meta| Ballot::all(meta).map(|(node, _)| node).find(is_gone))?;
        (next != current).then(|| next.put(Some(version))).or_else(|| gone().map(Ballot::remove))
    }

    fn leads(&self) -> bool {
        self.router.host.cell(CellId::META).is_some_and(|meta| meta.is_leader()) && self.auth.knows_tokens()
    }
}

async fn run(voting: Weak<Voting>, ballot: Arc<Ballot>) {
    let (mut is_stored, mut reached_at) = (false, BTreeMap::new());
    while let Some(voting) = voting.upgrade() {
        is_stored = is_stored || voting.vote(&ballot).await.is_ok();
        if !voting.leads() {
            reached_at.clear();
        } else if let Some(command) = is_stored.then(|| voting.next_command(&mut reached_at)).flatten() {
            // What fails is found again.
            let _ = voting.auth.change_meta(command).await;
        }
        if is_stored && !voting.has_voted() {
            voting.has_voted.store(!voting.is_change_due(), Relaxed);
        }
        let pause = if voting.has_voted() { TALLY_PAUSE } else { START_PAUSE };
        drop(voting);
        timer::sleep(pause).await;
    }
}
