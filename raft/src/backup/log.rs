//! The shipper's task that copies the logs. Each round asks all nodes, and writes one log object.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::{StreamExt as _, TryFutureExt as _, stream::FuturesUnordered};
use tokio::{sync::watch, time::Instant};

use super::{
    BackupError, Catalog, Progress,
    objects::{Chunk, Entry, GroupState, HEAD, Head, LogObject, Position, log_name},
    protocol::{LogReply, Request, Response, Wanted},
    shipper::{Context, Outage},
};
use crate::{
    ids::{CellId, NodeId},
    machine::Stamp,
    timer,
};

/// Once all leaders have answered, the other nodes get this long to learn which entries to retain.
const FOLLOWER_GRACE: Duration = Duration::from_millis(100);

/// The durable end of the log, for the base task.
#[derive(Clone, Debug, Default)]
pub(super) struct Shipped {
    /// Of the last log object.
    pub number: u64,
    pub chain: u64,
    /// Empty before the first object.
    pub groups: BTreeMap<CellId, GroupState>,
    /// The earliest start of the rounds in which the groups were last complete. `None` until this run has had one.
    pub confirmed_at: Option<Instant>,
    /// No shipped entry has a later stamp.
    pub stamp: Stamp,
}

impl Shipped {
    pub fn resume(catalog: &Catalog) -> Self {
        let Some((number, last)) = &catalog.last_log else { return Self::default() };
        Self { number: *number, chain: last.chain, groups: last.groups.clone(), ..Self::default() }
    }

    pub fn complete_at(&self) -> Stamp {
        self.groups.values().map(|group| group.complete_at).min().unwrap_or(0)
    }
}

pub(super) struct LogTask<'a> {
    context: &'a Context,
    shipped: watch::Sender<Shipped>,
    /// By group, the start of the last round in which it was complete.
    confirmed_at: BTreeMap<CellId, Instant>,
    /// The groups whose next entries come from a follower.
    followers: BTreeMap<CellId, NodeId>,
    has_gap: bool,
    behind_since: Option<Instant>,
    /// Whether the next round is to start at once.
    has_more: bool,
}

impl<'a> LogTask<'a> {
    pub fn new(context: &'a Context, shipped: watch::Sender<Shipped>) -> Self {
        let (confirmed_at, followers) = Default::default();
        Self { context, shipped, confirmed_at, followers, has_gap: false, behind_since: None, has_more: false }
    }

    pub async fn run(mut self) -> Result<!, BackupError> {
        let mut outage = Outage::of("reading the logs");
        loop {
            let began = Instant::now();
            self.has_more = false;
            let mut next = self.shipped.borrow().clone();
            next.number += 1;
            let (chunks, failure) = if self.has_gap || next.groups.is_empty() {
                self.begin_chain(&mut next).await.map_or_else(|error| (None, Some(error)), |()| (Some([].into()), None))
            } else {
                self.pull(&mut next, began).await
            };
            match failure {
                Some(error @ BackupError::WentBackwards { .. }) => return Err(error),
                Some(error) => outage.continues(&error),
                None => outage.ends(),
            }
            if let Some(chunks) = chunks {
                self.write(next, chunks).await?;
            }
            if !self.has_more {
                timer::sleep(self.context.config.interval.saturating_sub(began.elapsed())).await;
            }
        }
    }

    /// Continues from the groups' present positions, which takes a new base to be of use.
    async fn begin_chain(&mut self, next: &mut Shipped) -> Result<(), BackupError> {
        let Context { cluster, config, .. } = self.context;
        let cells: Vec<CellId> = cluster.cells.all().chain(config.extra.iter().copied()).collect();
        let mut groups = BTreeMap::new();
        // A leader that has not applied a split yet names cells that another group has too.
        let covers = |groups: &BTreeMap<CellId, GroupState>| {
            let mut found: Vec<CellId> = groups.values().flat_map(|group| &group.cells).copied().collect();
            found.sort();
            found == cells
        };
        let failure = self
            .ask_all(&Request::Ends, |_, response| {
                if let Response::Ends(ends) = response {
                    let state = |(cells, last)| GroupState { cells, last, complete_at: 0 };
                    groups.extend(ends.into_iter().map(|(group, end)| (group, state(end))));
                }
                covers(&groups)
            })
            .await;
        if !covers(&groups) {
            return Err(failure.unwrap_or_else(|| BackupError::Source("a group has no leader".into())));
        }
        // A leader that is new, or deposed without knowing it, can be behind for a moment.
        let is_behind = |(group, now): (&CellId, &GroupState)| {
            let (from, to) = (next.groups.get(group)?.last.index, now.last.index);
            (to < from).then_some(BackupError::WentBackwards { group: *group, from, to })
        };
        if let Some(error) = groups.iter().find_map(is_behind) {
            let has_lasted =
                self.behind_since.get_or_insert_with(Instant::now).elapsed() >= self.context.config.timeout;
            return Err(if has_lasted { error } else { BackupError::Source(error.to_string()) });
        }
        self.behind_since = None;
        (self.has_gap, self.confirmed_at) = Default::default();
        *next = Shipped { number: next.number, chain: next.number, groups, ..Shipped::default() };
        Ok(())
    }

    /// Returns the new entries, or `None` if no group has advanced, and why a group is not complete.
    async fn pull(
        &mut self,
        next: &mut Shipped,
        began: Instant,
    ) -> (Option<BTreeMap<CellId, Chunk>>, Option<BackupError>) {
        let followers = std::mem::take(&mut self.followers);
        let want = |group, after| (group, Wanted { after, follower: followers.get(&group).copied() });
        let wanted: BTreeMap<_, _> = next.groups.iter().map(|(group, state)| want(*group, state.last)).collect();
        let mut missing: BTreeSet<CellId> = wanted.keys().copied().collect();
        let (mut chunks, mut available, mut gaps) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
        let (mut confirmed, mut has_more, count) = (Vec::new(), false, wanted.len());
        let failure = self
            .ask_all(&Request::Log(wanted), |node, response| {
                let Response::Log(replies) = response else { return false };
                for (group, reply) in replies {
                    match reply {
                        LogReply::Entries { chunk, has_more: more, complete_at, stamp } if missing.remove(&group) => {
                            (has_more, next.stamp) = (has_more || more, next.stamp.max(stamp));
                            confirmed.extend(advance(&mut next.groups, group, &chunk, complete_at));
                            chunks.extend((chunk.last.index > chunk.after).then_some((group, chunk)));
                        }
                        LogReply::Entries { .. } => {}
                        LogReply::Gap => drop(gaps.insert(group)),
                        LogReply::Available => drop(available.insert(group, node)),
                    }
                }
                missing.is_empty()
            })
            .await;
        self.confirmed_at.extend(confirmed.into_iter().map(|group| (group, began)));
        next.confirmed_at = next.groups.keys().map(|group| self.confirmed_at.get(group).copied()).min().flatten();
        self.followers = available.into_iter().filter(|(group, _)| missing.contains(group)).collect();
        if let Some(group) = gaps.iter().find(|group| missing.contains(group) && !self.followers.contains_key(group)) {
            tracing::error!(%group, "no replica has the next entries: the time until the next base cannot be restored");
            self.has_gap = true;
        }
        // Without a leader there is no hurry, and the followers may answer differently each time.
        self.has_more = has_more || self.has_gap || (followers.is_empty() && !self.followers.is_empty());
        let leaderless = |group| BackupError::Source(format!("the leader of {group} sent no entries"));
        let failure = missing.first().map(|group| failure.unwrap_or_else(|| leaderless(group)));
        ((missing.len() < count).then_some(chunks), failure)
    }

    /// Passes each node's response to `take`, which returns whether it has enough. Returns the first failure.
    async fn ask_all(&self, request: &Request, mut take: impl FnMut(NodeId, Response) -> bool) -> Option<BackupError> {
        let Context { nodes, cluster, .. } = self.context;
        let call = |node| async move { (node, nodes.call(node, *cluster, request).await) };
        let mut calls: FuturesUnordered<_> = nodes.source.nodes().into_iter().map(call).collect();
        let mut failure = None;
        while let Some((node, result)) = calls.next().await {
            match result.map(|response| take(node, response)) {
                Ok(true) => break,
                Ok(false) => {}
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        let _ = timer::timeout(FOLLOWER_GRACE, calls.count()).await;
        failure
    }

    async fn write(&mut self, next: Shipped, chunks: BTreeMap<CellId, Chunk>) -> Result<(), BackupError> {
        let Context { objects, progress, base, .. } = self.context;
        let (name, object) =
            (log_name(next.number), LogObject { chain: next.chain, groups: next.groups.clone(), chunks });
        self.context.persist(|| objects.require_start().and_then(|()| objects.create(&name, &object))).await?;
        let head = Head { base: base.borrow().0, log: next.number };
        self.context.persist(|| objects.replace(HEAD, &head)).await?;
        if base.borrow().1 == next.chain && next.confirmed_at.is_some() {
            progress.send_replace(Progress { restorable_at: Some(next.complete_at()), is_current: true });
        }
        self.shipped.send_replace(next);
        Ok(())
    }
}

/// Moves a group to the chunk's end, and adds the groups that split off. Returns the group if it is complete.
fn advance(
    groups: &mut BTreeMap<CellId, GroupState>,
    group: CellId,
    chunk: &Chunk,
    complete_at: Option<Stamp>,
) -> Option<CellId> {
    let mut state = groups.remove(&group)?;
    for (index, entry) in &chunk.entries {
        if let Entry::Split { term, cells } = entry {
            state.cells.retain(|cell| !cells.contains(cell));
            let last = Position { term: *term, index: *index };
            groups.insert(*cells.first()?, GroupState { cells: cells.clone(), last, complete_at: state.complete_at });
        }
    }
    state.last = chunk.last;
    state.complete_at = state.complete_at.max(complete_at.unwrap_or(0));
    groups.insert(group, state);
    complete_at.map(|_| group)
}
