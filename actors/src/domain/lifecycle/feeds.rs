//! Suspends the events of a feed that has gone silent.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Host, Lifecycle, suspend};
use crate::domain::{
    acts::{ActOutcome, Deed},
    deadlines::{Deadline, MAX_HEARTBEAT_MS, MIN_HEARTBEAT_MS},
    market::Market,
    sportsbook::Sportsbook,
    types::{Actor, EventId, MarketStatus, Refusal, StaffId},
};

/// Every cell has its own, so that a silent feed's events are suspended while other cells are down.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Heartbeats {
    pub due: BTreeMap<StaffId, Stamp>,
    /// Each key's last expiry.
    pub expired: BTreeMap<StaffId, Stamp>,
    pub expiries: u64,
}

impl Lifecycle {
    pub(crate) fn note_feeder(&mut self, key: StaffId, event: EventId) {
        if self.feeders.get(&event).is_none_or(|keys| !keys.contains(&key)) {
            self.feeders.get_or_default(event).push(key);
        }
    }

    /// Returns when it last expired.
    pub(crate) fn feed_heartbeat(
        &mut self,
        turn: &mut impl Host,
        key: StaffId,
        timeout_ms: u64,
    ) -> Result<Option<Stamp>, Refusal> {
        if timeout_ms != 0 && !(MIN_HEARTBEAT_MS..=MAX_HEARTBEAT_MS).contains(&timeout_ms) {
            return Err(Refusal::InvalidAmount);
        }
        self.arm_feed(turn, key, timeout_ms);
        Ok(self.heartbeats.expired.get(&key).copied())
    }

    /// A feed that acts after its heartbeat has expired is watched again.
    pub(crate) fn rearm_feed(&mut self, turn: &mut impl Host, key: StaffId) {
        if let Some(&timeout_ms) = self.feed_timeouts.get(&key).filter(|_| !self.heartbeats.due.contains_key(&key)) {
            self.arm_feed(turn, key, timeout_ms);
        }
    }

    /// 0 disarms it.
    fn arm_feed(&mut self, turn: &mut impl Host, key: StaffId, timeout_ms: u64) {
        self.feed_timeouts.remove(&key);
        if timeout_ms != 0 && turn.rules.known_outcomes {
            self.feed_timeouts.insert(key, timeout_ms);
        }
        let heartbeats = Arc::make_mut(&mut self.heartbeats);
        if let Some(due) = heartbeats.due.remove(&key) {
            turn.deadlines.clear(due, Deadline::Feed(key));
        }
        if timeout_ms != 0 {
            let due = turn.now().saturating_add(timeout_ms);
            heartbeats.due.insert(key, due);
            turn.deadlines.set(due, Deadline::Feed(key));
        }
    }

    /// An event is in play if one of its markets is.
    pub(crate) fn feed_expired(&mut self, turn: &mut impl Host, book: &mut Sportsbook, key: StaffId) {
        let heartbeats = Arc::make_mut(&mut self.heartbeats);
        heartbeats.due.remove(&key);
        heartbeats.expired.insert(key, turn.now());
        heartbeats.expiries += 1;
        let is_running = |market: &&Market| market.in_play() && market.status() != MarketStatus::Closed;
        let running = turn.markets.live_after(None).filter_map(|id| turn.markets.get(id)).filter(is_running);
        let is_fed = |event: &EventId| self.feeders.get(event).is_some_and(|keys| keys.contains(&key));
        for event in running.map(|market| market.definition().event).filter(is_fed).collect::<BTreeSet<_>>() {
            for id in turn.markets.by_event[&event].clone() {
                // A market that is inactive or closed refuses, and takes no bets anyway.
                let _ = suspend(turn, book, id);
            }
            let deed = Deed::new("feed_silent").with(format!("event {event}"));
            turn.record_act(Actor::Staff(key), String::new(), deed, ActOutcome::Done);
        }
    }

    /// The feeds' heartbeats that are armed, and the number of expiries so far.
    pub fn feed_counts(&self) -> (u64, u64) {
        (self.heartbeats.due.len() as u64, self.heartbeats.expiries)
    }
}
