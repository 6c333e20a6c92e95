//! Sends a group's heartbeats and enables openraft's election timer only when needed.
//!
//! By default each leader sends heartbeats at its own phase. Here all groups of a node beat together instead, so their
//! heartbeats to a peer share a frame, as do the replies. A replica may campaign only while it misses its leader.
//!
//! A leader suspends its heartbeats (is *silent*) in two cases:
//!
//! - Periodically, while its followers' replies arrive too late. It commits almost nothing, yet its heartbeats prevent
//!   an election. openraft's setting for this acts as soon as the lease expires, so every half-second stall could cost
//!   an election.
//! - While it is partitioned together with a minority, as is possible with five replicas. Its followers would otherwise
//!   consider their state current while the majority advances under another leader.
//!
//! A follower waits out its leader's lease and then an election timeout, which gives a busy leader time to return. If
//! the leader [seems dead](Transport::seems_dead), it waits only for the lease. Voters enforce the lease either way.
//!
//! Invariant: the election timer is enabled before a follower's election timeout.

use std::{collections::BTreeSet, sync::atomic::Ordering, time::Duration};

use openraft::{ServerState, async_runtime::WatchReceiver};
use tokio::time::Instant;

use super::Engine;
use crate::{ids::RaftId, reached, seam::Transport, timer};

/// Heartbeat intervals without an append after which the leader is missed. A leader skips a heartbeat only after an append.
const MISSED_AFTER: u32 = 2;
/// Election timeouts for which an unanswered leader keeps sending heartbeats. It is then silent for twice as long:
/// enough for in-flight messages to arrive, its lease to expire and other replicas to campaign.
const SILENCE_AFTER: u32 = 4;
/// Time for the other voters' leases to end, and for a node that was busy itself to read its packets.
const CAMPAIGN_MARGIN: Duration = Duration::from_millis(5);

impl Engine {
    /// Beats at each multiple of `every` after `origin`, which all groups of a node share, until the group stops.
    pub async fn beat(&self, origin: Instant, every: Duration, net: &dyn Transport) {
        let metrics = self.raft.server_metrics();
        let mut unanswered_since = None;
        loop {
            timer::sleep_until(next_beat(origin, every, Instant::now())).await;
            let (state, leader) = {
                let m = metrics.borrow_watched();
                (m.state, m.current_leader)
            };
            let missed = match state {
                ServerState::Shutdown => return,
                ServerState::Leader => false,
                ServerState::Candidate => true,
                ServerState::Follower | ServerState::Learner => {
                    // Appends from a deposed leader must not delay an election.
                    let (by, at) = *self.last_leader();
                    let silent = at.elapsed() > every * MISSED_AFTER;
                    leader != Some(by) || (silent && !self.may_be_silent(by, at.elapsed()))
                }
            };
            let (config, may_campaign) = (self.raft.runtime_config(), missed && !self.founding.load(Ordering::Relaxed));
            // Setting it wakes openraft's core.
            if config.is_elect_enabled() != may_campaign {
                config.elect(may_campaign);
            }
            let leads = state == ServerState::Leader;
            let lapsed = leads && !self.is_quorum_with(self.answers.to(|sent| sent.at.elapsed() <= self.election));
            self.lapsed.store(lapsed, Ordering::Relaxed);
            // Periodic silence needs a connected quorum. Without one, a follower that returns to complete the quorum
            // should hear from this leader at once.
            unanswered_since = (lapsed && self.is_quorum_with(self.in_reach(net)))
                .then(|| unanswered_since.unwrap_or_else(Instant::now));
            let silent =
                unanswered_since.is_some_and(|since| is_silent(since.elapsed(), self.election * SILENCE_AFTER));
            reached!("lead.silent_when_unanswered", silent);
            let silent = silent || (lapsed && self.leads_a_minority(net));
            self.silent.store(silent, Ordering::Relaxed);
            if leads && !silent && self.raft.trigger().heartbeat().await.is_err() {
                return;
            }
            if missed && let Some(leader) = leader.filter(|_| state == ServerState::Follower) {
                self.replace_if_dead(leader, every, net).await;
            }
        }
    }

    /// Campaigns if this replica's turn comes before the next beat. Voters take turns by id, so as not to split the vote.
    /// After two beats the election timeout takes over.
    async fn replace_if_dead(&self, leader: RaftId, every: Duration, net: &dyn Transport) {
        let (heard, now) = (*self.last_leader(), Instant::now());
        let rank = self.members().voters().into_iter().filter(|id| *id != leader && *id < self.id).count();
        let turn = heard.1 + self.election + every / 2 * rank as u32;
        if heard.0 != leader || turn > now + every || now > turn + every * 2 || !net.seems_dead(leader.node()) {
            return;
        }
        timer::sleep_until(turn.max(now) + CAMPAIGN_MARGIN).await;
        let has_not_voted = self.raft.server_metrics().borrow_watched().current_leader == Some(leader);
        if has_not_voted && *self.last_leader() == heard && net.seems_dead(leader.node()) {
            reached!("lead.dead_leader_replaced_early");
            // Fails only if the group has stopped.
            let _ = self.raft.trigger().elect(true).await;
        }
    }

    /// Whether the leader has [slower timers](super::leases) than this replica, and the silence is within its lease.
    fn may_be_silent(&self, leader: RaftId, silence: Duration) -> bool {
        self.leases.longer(leader.node()).is_some_and(|lease| silence <= lease)
    }

    /// The connected voters on other nodes.
    fn in_reach(&self, net: &dyn Transport) -> BTreeSet<RaftId> {
        let is_reached = |id: &RaftId| id.node() != self.id.node() && net.connected(id.node());
        self.members().voters().into_iter().filter(is_reached).collect()
    }

    /// Whether this leader is connected to some voters, but too few for a quorum.
    fn leads_a_minority(&self, net: &dyn Transport) -> bool {
        let reached = self.in_reach(net);
        !reached.is_empty() && !self.is_quorum_with(reached)
    }

    /// On the leader: whether no quorum has replied recently. Cheap enough for every read while the lease holds.
    pub fn has_lost_quorum(&self) -> bool {
        self.lapsed.load(Ordering::Relaxed) && !self.is_led()
    }

    /// On the leader: whether a quorum has replied so recently that it cannot yet vote for another candidate.
    pub fn holds_lease(&self) -> bool {
        self.answers.holds_lease(self.election, |followers| self.is_quorum_with(followers))
    }
}

/// Whether a leader is silent after going `unanswered` for this long. It beats for one period in every three.
fn is_silent(unanswered: Duration, period: Duration) -> bool {
    matches!(unanswered.as_nanos() / period.as_nanos() % 3, 1 | 2)
}

/// The first beat after `now`. Beats missed during a pause are skipped.
fn next_beat(origin: Instant, every: Duration, now: Instant) -> Instant {
    let past = (now - origin).as_nanos() % every.as_nanos();
    now + (every - Duration::from_nanos_u128(past))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_leader_resumes_heartbeats_if_not_replaced() {
        let silent = |ms| is_silent(Duration::from_millis(ms), Duration::from_secs(2));
        assert_eq!([0, 1_999, 2_000, 5_999, 6_000, 8_000].map(silent), [false, false, true, true, false, true]);
    }

    #[test]
    fn heartbeats_stay_aligned_after_a_late_wake_up() {
        let (origin, ms) = (Instant::now(), Duration::from_millis);
        let next = |after| next_beat(origin, ms(100), origin + ms(after)) - origin;
        assert_eq!([next(0), next(99), next(100), next(137), next(5_001)], [100, 100, 200, 200, 5_100].map(ms));
    }
}
