//! Returns a replica that lost its data to its group, under a new incarnation.
//!
//! The replica starts empty and sends join requests to the cell's other replicas until the committed membership lists
//! it as a voter ([`ask`]). The leader checks that it has a quorum without the replica, adds it as a learner, and then
//! swaps it for the previous incarnation ([`RaftGroup::replace`]). A node replaces one replica per cell, in a few cells at
//! a time. Requests repeat until they succeed, so this module needs no durable state and tolerates leader changes.
//!
//! Invariant: only a leader that has just heard from a quorum of other replicas admits one. A cell without such a
//! quorum stays unchanged and reports it, because the lost replicas may have held the only copies of committed entries.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, Weak},
};

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{Duration, Instant};

use super::incarnation::unix_seconds;
use crate::{
    host::{Host, RaftGroup},
    ids::{CellId, NodeId, RaftId},
    machine::Machine,
    mesh::{Incoming, Kind},
    plain, timer,
};

/// Interval between join requests.
const JOIN_INTERVAL: Duration = Duration::from_millis(250);
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// A remote replica counts as lost for this long after its last join request.
const JOIN_TTL: Duration = Duration::from_secs(3);
/// A cell that is leaderless for longer than this is reported to the operator. Normal elections are shorter.
const NO_LEADER_AFTER: Duration = Duration::from_secs(5);
/// Maximum number of concurrent replacements per leading node. Each may transfer a whole snapshot.
const MAX_REPLACEMENTS: usize = 4;
/// Seconds that a new incarnation may be ahead of the leader's clock. The node's next one may be refused for as long.
const MAX_AHEAD_SECS: u32 = 60;

/// A join request.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Join {
    id: RaftId,
    /// Whether the sender has lost its data and does not yet know itself as a voter.
    lost: bool,
}

/// The reply to a [`Join`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Reply {
    /// From the leader: the requester is already a voter, as its log will show.
    Voter,
    /// From the leader: a replacement in this cell is in progress.
    Working,
    /// From the leader: all replacement slots are taken.
    Waits,
    /// From the leader: refused for this reason.
    Refused(String),
    /// The responder has not lost data but does not lead. Holds the leader that it knows.
    Follows(Option<NodeId>),
    /// The responder's replica has lost its data too.
    LostToo,
}

impl Reply {
    /// Whether the reply shows a leader other than the requester's previous incarnation.
    fn knows_leader(&self, requester: NodeId) -> bool {
        match self {
            Reply::Voter | Reply::Working | Reply::Waits | Reply::Refused(_) => true,
            Reply::Follows(leader) => leader.is_some_and(|leader| leader != requester),
            Reply::LostToo => false,
        }
    }
}

/// Tracks local and remote replicas that are being rebuilt.
#[derive(Debug, Default)]
pub(in crate::host) struct Rejoins(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// Local replicas that are not voters yet, or were replaced without knowing it.
    here: BTreeMap<CellId, Rebuilding>,
    /// The node that last replied to each local replica as its leader.
    leaders: BTreeMap<CellId, NodeId>,
    /// Remote replicas that lost their data, with the time of their last join request.
    asking: BTreeMap<(CellId, NodeId), (RaftId, Instant)>,
    /// Cells in which this node is replacing a replica.
    in_flight: BTreeSet<CellId>,
    /// See [`Host::pause_rejoining`].
    paused_until: Option<Instant>,
}

#[derive(Debug, Default)]
struct Rebuilding {
    /// The cause of the data loss, if this start-up detected it.
    why: Option<String>,
    /// The progress message for the operator.
    stage: String,
}

impl Rejoins {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no code that holds this lock panics")
    }

    /// Records that a local replica lost its data and restarts as `new`.
    pub fn lost(&self, cell: CellId, new: RaftId, why: String) {
        let stage = format!("the replica of cell {cell} has no data and is rebuilt as {new}");
        self.lock().here.insert(cell, Rebuilding { why: Some(why), stage });
    }

    /// Updates a local replica's progress message, and logs it if it changed.
    fn set_stage(&self, cell: CellId, stage: String) {
        let mut inner = self.lock();
        let known = inner.here.entry(cell).or_default();
        if known.stage != stage {
            tracing::warn!(%cell, "{stage}");
            known.stage = stage;
        }
    }

    /// Drops what is known about a local replica that has been removed.
    pub fn forget(&self, cell: CellId) {
        self.lock().leaders.remove(&cell);
        self.done(cell);
    }

    fn done(&self, cell: CellId) {
        self.lock().here.remove(&cell);
    }

    /// The leader of a cell whose local replica is rejoining. That replica gets no appends until it has a slot, but
    /// other cells on this node may need to deliver messages to the cell in the meantime.
    pub fn leader(&self, cell: CellId) -> Option<NodeId> {
        self.lock().leaders.get(&cell).copied()
    }

    /// The cell's remote replicas that lost their data and are asking to rejoin.
    fn asking(&self, cell: CellId) -> BTreeSet<RaftId> {
        let inner = self.lock();
        let of_cell = inner.asking.range((cell, NodeId(0))..=(cell, NodeId(u16::MAX)));
        of_cell.filter(|(_, (_, at))| at.elapsed() <= JOIN_TTL).map(|(_, (id, _))| *id).collect()
    }

    /// Acquires a replacement slot for the cell. Returns false if none is available.
    fn begin(&self, cell: CellId) -> bool {
        let mut inner = self.lock();
        inner.in_flight.len() < MAX_REPLACEMENTS && inner.in_flight.insert(cell)
    }
}

/// Releases a replacement slot on drop.
struct SlotGuard(Arc<Rejoins>, CellId);

impl Drop for SlotGuard {
    fn drop(&mut self) {
        self.0.lock().in_flight.remove(&self.1);
    }
}

/// "n1", "n1 and n2", "n1, n2 and n3".
fn list(nodes: &BTreeSet<NodeId>, last: &str) -> String {
    let names: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
    match names.split_last() {
        Some((only, [])) => only.clone(),
        Some((end, rest)) => format!("{} {last} {end}", rest.join(", ")),
        None => "no node".into(),
    }
}

fn no_quorum(cell: CellId, lost: &BTreeSet<NodeId>) -> String {
    format!(
        "cell {cell} has no quorum without the replicas on {}, which lost their data: restore the disk of {} as it was last (an earlier copy lacks what was acknowledged since), or else use `stakehold recover-group`; until then the cell stands still, and what the others hold is untouched",
        list(lost, "and"),
        list(lost, "or"),
    )
}

impl<M: Machine> Host<M> {
    /// Operator messages about cells whose replicas are being rebuilt, cannot be rebuilt or lack a volume.
    pub fn notices(&self) -> BTreeMap<CellId, String> {
        let notice = |(cell, known): (&CellId, &Rebuilding)| match &known.why {
            Some(why) => (*cell, format!("{} ({why})", known.stage)),
            None => (*cell, known.stage.clone()),
        };
        let mut notices: BTreeMap<CellId, String> = self.rejoins.lock().here.iter().map(notice).collect();
        let (local, view) = (self.local(), self.view());
        for (cell, group) in &local.groups {
            let voters = group.engine().map(|engine| engine.members().voters()).unwrap_or_default();
            if !voters.contains(&group.raft_id) {
                continue;
            }
            let asking = self.rejoins.asking(*cell);
            let lost: BTreeSet<NodeId> = asking.difference(&voters).map(|id| id.node()).collect();
            let replicas = view.voters_of(*cell).len();
            if replicas - lost.len().min(replicas) <= replicas / 2 {
                notices.insert(*cell, no_quorum(*cell, &lost));
            }
        }
        for (group, notice) in notices.clone() {
            let others = local.groups.get(&group).into_iter().flat_map(|group| group.cells().skip(1));
            notices.extend(others.map(|cell| (cell, format!("in one Raft group with {group}: {notice}"))));
        }
        for cell in local.serving.keys() {
            if let Some(volume) = self.missing_volume(*cell) {
                let state = self.archive.seal_error(cell.0, volume);
                let state = state.map_or_else(|| "is missing here".into(), |error| error.to_string());
                let (volume, of) = volume
                    .checked_sub(crate::journal::FIRST_VOLUME)
                    .map_or((volume, "history"), |number| (number, "journal"));
                let reported =
                    || format!("volume {volume} of its {of} {state}, and is asked for at the other replicas");
                notices.entry(*cell).or_insert_with(reported);
            }
        }
        notices
    }

    /// Sends no join request for this long. A node that may yet become a founder must not make a later incarnation
    /// known, or its peers would ignore the founder for good.
    pub fn pause_rejoining(&self, time: Duration) {
        self.rejoins.lock().paused_until = Some(Instant::now() + time);
    }

    /// Handles a peer's join request.
    pub(in crate::host) fn handle_join(&self, incoming: &Incoming) {
        let cell = CellId(incoming.group);
        let join = plain::read::<Join>(&incoming.body).ok().filter(|join| join.id.node() == incoming.from);
        let reply = join.map(|join| self.consider(cell, join));
        self.mesh.reply(incoming.reply, |to| {
            if let Some(reply) = &reply {
                to.extend_from_slice(&postcard::to_vec(reply).expect("plain data"));
            }
        });
    }

    fn consider(&self, cell: CellId, join: Join) -> Reply {
        let Some(group) = self.local().groups.get(&cell).cloned() else { return Reply::Follows(self.leader_of(cell)) };
        let Some(engine) = group.engine() else { return Reply::Follows(None) };
        let requester = join.id;
        if join.lost {
            self.rejoins.lock().asking.insert((cell, requester.node()), (requester, Instant::now()));
        }
        let members = engine.members();
        if !group.is_leader() {
            let lost = group.raft_id.incarnation() > 0 && !members.voters().contains(&group.raft_id);
            return if lost { Reply::LostToo } else { Reply::Follows(group.leader()) };
        }
        if members.settled && members.target().contains(&requester) {
            return Reply::Voter;
        }
        let of_node = |id: &RaftId| id.node() == requester.node();
        let Some(old) = members.target().into_iter().rfind(of_node) else {
            return Reply::Refused(format!("{} is not a member of cell {cell}", requester.node()));
        };
        let latest = members.voters().into_iter().chain(members.learners.iter().copied()).filter(of_node).max();
        let latest = latest.unwrap_or(old);
        if latest > requester {
            return Reply::Refused(format!(
                "cell {cell} knows {latest}, which is later than {requester}: an old disk has come back, or the clock of {} was set back; set the clock right, empty the data directory and start it again",
                requester.node()
            ));
        }
        let most = unix_seconds(&*self.world.clock).max(latest.incarnation()).saturating_add(MAX_AHEAD_SECS);
        if requester.incarnation() > most {
            return Reply::Refused(format!(
                "{requester} got its number from a clock that is far ahead of {}'s: set the clock of {} right, empty its data directory and start it again",
                self.world.node,
                requester.node()
            ));
        }
        let mut healthy = engine.heard(self.config.election.1 * 2);
        healthy.retain(|id| id.node() != requester.node());
        if !members.is_quorum(&healthy) {
            return Reply::Refused(format!(
                "cell {cell} has no quorum without this replica: start the nodes that are away, or restore this one's disk as it was last (an earlier copy lacks what was acknowledged since)"
            ));
        }
        if self.rejoins.lock().in_flight.contains(&cell) {
            return Reply::Working;
        }
        if !self.rejoins.begin(cell) {
            return Reply::Waits;
        }
        let slot = SlotGuard(self.rejoins.clone(), cell);
        self.spawn(replace(slot, group.clone(), old, requester, self.config.snapshot_stall));
        Reply::Working
    }
}

async fn replace<M: Machine>(slot: SlotGuard, group: Arc<RaftGroup<M>>, old: RaftId, new: RaftId, stall: Duration) {
    let cell = slot.1;
    tracing::info!(%cell, %old, %new, "replacing a replica that lost its data");
    match group.replace(old, new, stall).await {
        Ok(()) => tracing::info!(%cell, %old, %new, "the replica is replaced"),
        Err(reason) => tracing::warn!(%cell, %old, %new, reason, "the replica is not replaced yet"),
    }
}

/// Sends join requests until this replica is a voter again.
pub(in crate::host) async fn ask<M: Machine>(host: Weak<Host<M>>, group: Arc<RaftGroup<M>>) {
    let (cell, me) = (group.id(), group.raft_id);
    let Some(engine) = group.engine() else { return };
    let mut led = Instant::now();
    loop {
        let Some(host) = host.upgrade() else { return };
        let members = engine.members();
        if members.settled && members.target().contains(&me) {
            tracing::info!(%cell, %me, "the rebuilt replica is a voter");
            host.rejoins.lock().leaders.remove(&cell);
            host.rejoins.done(cell);
            return;
        }
        if group.is_leader() {
            // This replica was elected during the joint configuration, so it must complete the change itself.
            if let Err(reason) = group.replace(me, me, host.config.snapshot_stall).await {
                tracing::warn!(%cell, %me, reason, "the change of members is not ended yet");
            }
        }
        if !host.view().voters_of(cell).contains(&me.node()) {
            // The leader adds a learner by itself. This loop goes on, in case the node's promotion misses this replica.
            host.rejoins.forget(cell);
            drop(host);
            timer::sleep(JOIN_INTERVAL).await;
            continue;
        }
        let is_paused = host.rejoins.lock().paused_until.is_some_and(|until| Instant::now() < until);
        // Wait out the incarnation's second, so that two wipes within it cannot join under the same id.
        if !is_paused && unix_seconds(&*host.world.clock) != me.incarnation() {
            let lost = !members.voters().contains(&me);
            let replies = ask_all(&host, cell, Join { id: me, lost }).await;
            if replies.values().any(|reply| reply.knows_leader(me.node())) {
                led = Instant::now();
            }
            if let Some(leader) = leader_among(&replies)
                && host.rejoins.lock().leaders.insert(cell, leader) != Some(leader)
            {
                host.moves.send_replace(());
            }
            if let Some(notice) = notice(&host, cell, me, &replies, led.elapsed()).filter(|_| lost) {
                host.rejoins.set_stage(cell, notice);
            }
        }
        drop(host);
        timer::sleep(JOIN_INTERVAL).await;
    }
}

/// Sends join requests for local voters that hear from no leader, to detect a restored old disk. Peers that know a
/// later incarnation ignore all other messages from such a replica.
pub(in crate::host) async fn ask_when_leaderless<M: Machine>(host: Weak<Host<M>>) {
    let mut reported: BTreeSet<CellId> = BTreeSet::new();
    loop {
        timer::sleep(NO_LEADER_AFTER).await;
        let Some(host) = host.upgrade() else { return };
        let mut leaderless = BTreeMap::new();
        for (cell, group) in &host.local().groups {
            let Some(engine) = group.engine().filter(|engine| engine.is_leaderless(NO_LEADER_AFTER)) else { continue };
            if engine.members().voters().contains(&group.raft_id) {
                leaderless.insert(*cell, group.raft_id);
            }
        }
        for cell in reported.extract_if(.., |cell| !leaderless.contains_key(cell)) {
            host.rejoins.done(cell);
        }
        let asked = leaderless.iter().map(|(cell, me)| ask_all(&host, *cell, Join { id: *me, lost: false }));
        for (cell, replies) in leaderless.keys().zip(join_all(asked).await) {
            for reply in replies.into_values() {
                if let Reply::Refused(why) = reply {
                    host.rejoins.set_stage(*cell, why);
                    reported.insert(*cell);
                }
            }
        }
    }
}

/// Sends `join` to every other replica of the cell. That includes the current leader, and the other replies show
/// whether a quorum is possible.
async fn ask_all<M: Machine>(host: &Host<M>, cell: CellId, join: Join) -> BTreeMap<NodeId, Reply> {
    let body = postcard::to_vec(&join).expect("plain data");
    let view = host.view();
    let others = view.replicas_of(cell).iter().filter(|node| **node != join.id.node());
    let calls = others.map(|node| {
        let call = host.mesh.call(*node, Kind::Join, cell.0, |to| to.extend_from_slice(&body));
        async move {
            let answer = timer::timeout(REPLY_TIMEOUT, call).await.ok()?.ok()?;
            Some((*node, plain::read(&answer).ok()?))
        }
    });
    join_all(calls).await.into_iter().flatten().collect()
}

/// The node that replied as leader. One that refused comes last, since it may have been deposed without knowing.
fn leader_among(replies: &BTreeMap<NodeId, Reply>) -> Option<NodeId> {
    let leaders = replies.iter().filter(|(_, reply)| !matches!(reply, Reply::Follows(_) | Reply::LostToo));
    leaders.min_by_key(|(_, reply)| matches!(reply, Reply::Refused(_))).map(|(node, _)| *node)
}

/// The progress message for the operator, if the replies warrant one.
fn notice<M: Machine>(
    host: &Host<M>,
    cell: CellId,
    me: RaftId,
    replies: &BTreeMap<NodeId, Reply>,
    leaderless: Duration,
) -> Option<String> {
    for (node, reply) in replies {
        match reply {
            Reply::Working => return Some(format!("{node} takes the replica of cell {cell} in again as {me}")),
            Reply::Waits => return Some(format!("the replica of cell {cell} waits for its turn to come back as {me}")),
            Reply::Refused(why) => return Some(why.clone()),
            Reply::Voter | Reply::Follows(_) | Reply::LostToo => {}
        }
    }
    let replicas: BTreeSet<NodeId> = host.view().voters_of(cell).iter().copied().collect();
    let lost: BTreeSet<NodeId> = replicas
        .iter()
        .copied()
        .filter(|node| *node == me.node() || replies.get(node) == Some(&Reply::LostToo))
        .collect();
    if lost == replicas {
        return Some(format!(
            "cell {cell} has no quorum, and no replica has data: a new cluster waits for `stakehold found`, and one that has run needs its disks or a restore"
        ));
    }
    if replicas.len() - lost.len() <= replicas.len() / 2 {
        return Some(no_quorum(cell, &lost));
    }
    (leaderless > NO_LEADER_AFTER).then(|| {
        let silent: BTreeSet<NodeId> =
            replicas.iter().copied().filter(|node| *node != me.node() && !replies.contains_key(node)).collect();
        let notice = format!("cell {cell} has no leader that could take {me} in");
        if silent.is_empty() { notice } else { format!("{notice}; no answer from {}", list(&silent, "and")) }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lines::{check, variants};

    #[test]
    fn join_encoding_is_stable() {
        check("rejoin.txt", include_str!("../../../tests/golden/rejoin.txt"), |lines| {
            lines.value("join", &Join { id: RaftId::new(NodeId(2), 1_700_000_000), lost: true });
            variants!(lines, Reply {
                "voter": Reply::Voter => Reply::Voter,
                "working": Reply::Working => Reply::Working,
                "waits": Reply::Waits => Reply::Waits,
                "refused": Reply::Refused(_) => Reply::Refused("a reason".into()),
                "follows": Reply::Follows(_) => Reply::Follows(Some(NodeId(300))),
                "follows nobody": Reply::Follows(_) => Reply::Follows(None),
                "lost too": Reply::LostToo => Reply::LostToo,
            });
        });
    }
}
