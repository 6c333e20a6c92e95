//! Runs local `serve` processes so that a cluster has the nodes that its forecast asks for. It uses only the calls that
//! an operator has: join tokens and decommission.
//!
//! All durable state is in the nodes' directories, and the nodes outlive this process. It can therefore be interrupted
//! at any point.
//!
//! - [`Autoscaler`]: one round a second. Start here.
//! - [`decide`]: the next step towards a size, as a pure function.
//! - [`local`]: the nodes' directories and processes.

mod decide;
mod local;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    time::Duration,
};

use stakehold_actors::api::ApiError;
use stakehold_raft::{backoff::Backoff, seam::Entropy, topology::NodeRole};
use tokio::time::{Instant, sleep};

use self::{
    decide::{Size, Step},
    local::LocalNode,
};
use crate::{
    client::{ClientError, cluster::is_transient, members::MemberClient},
    protocol::{
        endpoints,
        json::{
            cluster::Status,
            members::{Members, NewJoinToken},
            word,
        },
    },
};

pub use self::local::{Launch, Site};

const ROUND_INTERVAL: Duration = Duration::from_secs(1);
const BACKOFF: Backoff = Backoff::from_ms(1_000, 60_000);
/// A join tries every seed four times.
const TOKEN_TTL_S: u64 = 300;

/// The most members that the cluster gets, including those that others started.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub storage: usize,
    pub edges: usize,
}

#[derive(Debug, thiserror::Error)]
pub enum AutoscaleError {
    #[error(transparent)]
    Cluster(#[from] ClientError),
    #[error("{0}.")]
    Local(#[from] io::Error),
}

pub struct Autoscaler<'a> {
    client: MemberClient,
    site: Site,
    limits: Limits,
    zones: Vec<String>,
    entropy: &'a dyn Entropy,
    /// Whether the cluster is known to be the one that the directory's nodes belong to.
    is_verified: bool,
    /// By the node's name.
    starts: BTreeMap<String, Pause>,
    /// After a failed join or a refused decommission.
    steps: BTreeMap<NodeRole, Pause>,
    /// What was last logged about each role's size.
    said: BTreeMap<NodeRole, String>,
}

impl<'a> Autoscaler<'a> {
    pub fn new(client: MemberClient, site: Site, limits: Limits, zones: Vec<String>, entropy: &'a dyn Entropy) -> Self {
        let (starts, steps, said) = Default::default();
        Self { client, site, limits, zones, entropy, is_verified: false, starts, steps, said }
    }

    /// Runs until it is dropped. With limits of 0, it returns once it has no node left.
    ///
    /// # Errors
    /// If the first contact shows wrong credentials or another cluster. Later errors are logged and retried.
    pub async fn run(&mut self) -> Result<(), AutoscaleError> {
        let mut last_error = None;
        loop {
            match self.round().await {
                Ok(()) => last_error = None,
                Err(AutoscaleError::Cluster(error)) if !self.is_verified && !is_transient(&error) => {
                    return Err(error.into());
                }
                Err(error) => {
                    let error = error.to_string();
                    if last_error.replace(error.clone()).as_ref() != Some(&error) {
                        tracing::warn!(error, "a round failed; trying on");
                    }
                }
            }
            if self.is_verified && self.limits.storage + self.limits.edges == 0 && self.node_count() == 0 {
                return Ok(());
            }
            sleep(ROUND_INTERVAL).await;
        }
    }

    pub fn node_count(&self) -> usize {
        self.site.node_count()
    }

    async fn round(&mut self) -> Result<(), AutoscaleError> {
        // The members are read after the scan, so that they include the join of any process that has ended.
        let mut nodes = self.site.scan()?;
        self.starts.retain(|name, _| nodes.iter().any(|node| node.name == *name));
        let members = self.read_members().await;
        if let Ok(members) = &members {
            for node in nodes.extract_if(.., |node| !node.is_running && node.is_removed_from(members)) {
                self.site.delete(&node)?;
                tracing::info!(name = node.name, "deleted the directory of a removed node");
            }
        }
        // Even without an answer, because the cluster may need these nodes for its quorum.
        for node in nodes.iter().filter(|node| !node.is_running && node.id.is_some()) {
            if self.starts.entry(node.name.clone()).or_default().take_turn() {
                tracing::warn!(name = node.name, last_line = node.last_log_line(), "a node has stopped; starting it");
                self.site.start(node, None)?;
            }
        }
        let members = members?;
        let is_listed = |node: &&LocalNode| node.id.is_some_and(|id| members.node(id).is_some());
        match nodes.iter().find(|node| !is_listed(node) && !node.is_removed_from(&members)) {
            Some(node) if !node.is_running && node.id.is_none() => self.end_join(node, &members).await,
            // The sizes are not known until its join has ended.
            Some(_) => Ok(()),
            None => self.resize(&nodes, &members).await,
        }
    }

    async fn read_members(&mut self) -> Result<Members, AutoscaleError> {
        let members = self.client.list().await?;
        if !self.is_verified {
            let Status { cluster, .. } = self.client.send(endpoints::cluster::CLUSTER).await?;
            if cluster.is_empty() {
                return Err(ClientError::Api(ApiError::Unavailable).into());
            }
            self.site.claim(&cluster).map_err(|error| ClientError::Setup(format!("{error}.")))?;
            self.is_verified = true;
        }
        if members.has_meta_leader() { Ok(members) } else { Err(ClientError::Api(ApiError::Unavailable).into()) }
    }

    /// Repeats an interrupted join that the cluster has recorded, and otherwise gives the node up.
    async fn end_join(&mut self, node: &LocalNode, members: &Members) -> Result<(), AutoscaleError> {
        if !self.starts.entry(node.name.clone()).or_default().take_turn() {
            return Ok(());
        }
        tracing::warn!(name = node.name, last_line = node.last_log_line(), "a node has stopped before it had joined");
        if members.present().any(|member| member.name == node.name) {
            let token = self.token(node.role).await?;
            return Ok(self.site.start(node, Some(&token))?);
        }
        self.steps.entry(node.role).or_default().delay();
        Ok(self.site.delete(node)?)
    }

    async fn resize(&mut self, nodes: &[LocalNode], members: &Members) -> Result<(), AutoscaleError> {
        let forecast = self.client.send(endpoints::forecast::SHOW.query("minutes", 0)).await?;
        let own: BTreeSet<u16> = nodes.iter().filter_map(|node| node.id).collect();
        for (role, counts, max) in [
            (NodeRole::Storage, forecast.storage, self.limits.storage),
            (NodeRole::Edge, forecast.edge, self.limits.edges),
        ] {
            let size = Size { role, desired: counts.desired as usize, max };
            let step = size.next_step(members, &own);
            self.say(size, members, &step);
            let is_due = self.steps.entry(role).or_default().is_due();
            let outcome = match step {
                Step::Add if is_due => self.add(role, nodes, members).await,
                Step::Remove(candidates) if is_due => self.remove_one_of(&candidates).await,
                Step::Add | Step::Remove(_) | Step::Hold(_) => continue,
            };
            // One change a round, because it outdates `members`.
            return outcome.inspect_err(|_| self.steps.entry(role).or_default().delay());
        }
        Ok(())
    }

    fn say(&mut self, size: Size, members: &Members, step: &Step) {
        let why = if let Step::Hold(why) = step { why.as_str() } else { "changing the size" };
        let text = format!("{} now, {} desired: {why}", size.current(members), size.desired);
        if self.said.insert(size.role, text.clone()).as_ref() != Some(&text) {
            tracing::info!(role = word(size.role), "{text}");
        }
    }

    async fn add(&mut self, role: NodeRole, nodes: &[LocalNode], members: &Members) -> Result<(), AutoscaleError> {
        let token = self.token(role).await?;
        let name = format!("auto-{:012x}", self.entropy.next_u64() >> 16);
        let node = self.site.create(name, role, decide::emptiest_zone(&self.zones, role, members), nodes)?;
        self.starts.entry(node.name.clone()).or_default().delay();
        self.site.start(&node, Some(&token))?;
        tracing::info!(name = node.name, role = word(role), port = node.http_port, "started a new node");
        Ok(())
    }

    /// The zone rule may allow one node to leave and not another.
    async fn remove_one_of(&self, candidates: &[u16]) -> Result<(), AutoscaleError> {
        let mut outcome = Ok(());
        for node in candidates {
            outcome = self.client.change_state(*node, endpoints::members::DECOMMISSION, false).await.map(drop);
            match outcome {
                Ok(()) => tracing::info!(node, "began to decommission a node"),
                Err(ClientError::Api(ApiError::Invalid(_))) => continue,
                Err(_) => {}
            }
            break;
        }
        Ok(outcome?)
    }

    async fn token(&self, role: NodeRole) -> Result<String, ClientError> {
        let terms = NewJoinToken { role: Some(role), ttl_s: Some(TOKEN_TTL_S), ..NewJoinToken::default() };
        Ok(self.client.create_token(&terms).await?.token)
    }
}

/// Exponential back-off, which starts over once it has not been needed for its longest delay.
#[derive(Default)]
struct Pause {
    /// The end and the length of the last delay.
    last: Option<(Instant, Duration)>,
}

impl Pause {
    fn is_due(&self) -> bool {
        self.last.is_none_or(|(end, _)| Instant::now() >= end)
    }

    fn delay(&mut self) {
        let recent = self.last.filter(|(end, _)| end.elapsed() < BACKOFF.longest);
        let length = recent.map_or(BACKOFF.first, |(_, length)| BACKOFF.next(length));
        self.last = Some((Instant::now() + length, length));
    }

    /// If an attempt is due, delays the next one and returns true.
    fn take_turn(&mut self) -> bool {
        self.is_due().then(|| self.delay()).is_some()
    }
}
