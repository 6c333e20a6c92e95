//! Makes and revokes service keys, and suspends the events of a feed that has gone silent.

use std::{collections::BTreeSet, sync::Arc};

use stakehold_raft::machine::Stamp;

use super::{Cell, MAX_HEARTBEAT_MS, MIN_HEARTBEAT_MS, apply_context::ApplyContext};
use crate::domain::{
    acts::{ActOutcome, Deed},
    command::Verdict,
    customers::{
        credentials::{Digest, UserName},
        keys::{Grant, KeyKind},
        login::{Asker, Holder, LoginAction, LoginCommand},
    },
    deadlines::Deadline,
    market::Market,
    staff::{ServiceKey, Staff},
    types::{Actor, EventId, MarketStatus, Refusal, Role, Roles, SERVICE_KEYS_MAX, StaffId},
};

impl Cell {
    fn key_records(&self) -> impl Iterator<Item = (&StaffId, &Staff)> {
        self.admin.staff.iter().filter(|(id, _)| id.maker().is_some())
    }

    pub(super) fn add_service_key(
        &mut self,
        now: Stamp,
        key: StaffId,
        name: String,
        roles: Roles,
        (hash, grant): (Digest, Grant),
    ) -> Result<(), Refusal> {
        // The maker may have been dismissed while the proposal waited.
        let is_entitled = |maker| !matches!(maker, Actor::Staff(staff) if !self.roles_of(staff).has(Role::Admin));
        if !key.maker().is_some_and(is_entitled) || roles.has(Role::Admin) {
            return Err(Refusal::WrongState);
        }
        if self.admin.staff.contains_key(&key) {
            return Err(Refusal::StaffExists);
        }
        if self.key_records().count() as u64 >= SERVICE_KEYS_MAX {
            return Err(Refusal::TooManyStaff);
        }
        let action = LoginAction::AddKey { kind: KeyKind::Api, name: name.clone(), hash, grant: Some(grant) };
        self.logins.apply(now, LoginCommand { holder: Holder::Staff(key), asker: Asker::Node, action });
        let user = UserName::new(&key.to_string()).expect("digits are a user name");
        Arc::make_mut(&mut self.admin.staff).insert(key, Staff { user, name, roles, created: now });
        Ok(())
    }

    pub(super) fn revoke_service_key(&mut self, key: StaffId) -> Result<(), Refusal> {
        key.maker().and(self.admin.staff.get(&key)).ok_or(Refusal::UnknownStaff)?;
        self.logins.disable(Holder::Staff(key));
        Ok(())
    }

    /// A maker has seen the secrets.
    pub(super) fn revoke_keys_of(&mut self, maker: StaffId) {
        for key in self.admin.staff.keys().filter(|key| key.maker() == Some(Actor::Staff(maker))) {
            self.logins.disable(Holder::Staff(*key));
        }
    }

    pub(super) fn service_keys(&self) -> Vec<ServiceKey> {
        let view = |(&key, Staff { name, roles, created, .. }): (&StaffId, &Staff)| {
            let grant = self.logins.view(Holder::Staff(key)).keys.pop().and_then(|key| key.grant);
            ServiceKey { key, name: name.clone(), roles: *roles, created: *created, grant }
        };
        self.key_records().map(view).collect()
    }

    pub(super) fn note_feeder(&mut self, key: StaffId, event: EventId) {
        if self.admin.feeders.get(&event).is_none_or(|keys| !keys.contains(&key)) {
            self.admin.feeders.get_or_default(event).push(key);
        }
    }

    pub(super) fn feed_heartbeat(&mut self, now: Stamp, actor: Actor, timeout_ms: u64) -> Result<Verdict, Refusal> {
        let Some(key) = actor.service_key() else { return Ok(Verdict::Forbidden) };
        if timeout_ms != 0 && !(MIN_HEARTBEAT_MS..=MAX_HEARTBEAT_MS).contains(&timeout_ms) {
            return Err(Refusal::InvalidAmount);
        }
        self.arm_feed(now, key, timeout_ms);
        Ok(Verdict::Heartbeat { expired_at: self.admin.heartbeats.expired.get(&key).copied() })
    }

    /// A feed that acts after its heartbeat has expired is watched again.
    pub(super) fn rearm_feed(&mut self, now: Stamp, key: StaffId) {
        if let Some(&timeout_ms) =
            self.admin.feed_timeouts.get(&key).filter(|_| !self.admin.heartbeats.due.contains_key(&key))
        {
            self.arm_feed(now, key, timeout_ms);
        }
    }

    /// 0 disarms it.
    fn arm_feed(&mut self, now: Stamp, key: StaffId, timeout_ms: u64) {
        self.admin.feed_timeouts.remove(&key);
        if timeout_ms != 0 && self.rules.known_outcomes {
            self.admin.feed_timeouts.insert(key, timeout_ms);
        }
        let heartbeats = Arc::make_mut(&mut self.admin.heartbeats);
        if let Some(due) = heartbeats.due.remove(&key) {
            self.head.deadlines.clear(due, Deadline::Feed(key));
        }
        if timeout_ms != 0 {
            let due = now.saturating_add(timeout_ms);
            heartbeats.due.insert(key, due);
            self.head.deadlines.set(due, Deadline::Feed(key));
        }
    }

    /// An event is in play if one of its markets is.
    pub(super) fn feed_expired(&mut self, ctx: &mut ApplyContext<'_>, key: StaffId) {
        let heartbeats = Arc::make_mut(&mut self.admin.heartbeats);
        heartbeats.due.remove(&key);
        heartbeats.expired.insert(key, ctx.stamp);
        heartbeats.expiries += 1;
        let is_running = |market: &&Market| market.in_play() && market.status() != MarketStatus::Closed;
        let running = self.markets.live_after(None).filter_map(|id| self.market(id)).filter(is_running);
        let is_fed = |event: &EventId| self.admin.feeders.get(event).is_some_and(|keys| keys.contains(&key));
        for event in running.map(|market| market.definition().event).filter(is_fed).collect::<BTreeSet<_>>() {
            for id in self.head.events[&event].clone() {
                // A market that is inactive or closed refuses, and takes no bets anyway.
                let _ = self.suspend(ctx, id);
            }
            let deed = Deed::new("feed_silent").with(format!("event {event}"));
            self.record_act(self.new_act(ctx.stamp, Actor::Staff(key), String::new(), deed, ActOutcome::Done));
        }
    }

    /// The feeds' heartbeats that are armed, and the number of expiries so far.
    pub fn feed_counts(&self) -> (u64, u64) {
        (self.admin.heartbeats.due.len() as u64, self.admin.heartbeats.expiries)
    }
}
