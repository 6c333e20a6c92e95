//! Races the revocation of a stolen token. During and after the revocation, the thief uses it on all nodes to issue
//! more tokens and to revoke the owner's. One lease later, no node may accept the thief's tokens, however it is
//! partitioned, and the owner's token must still work.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use stakehold_actors::{api::Principal, domain::types::AccountId, shell::Exchange};
use stakehold_raft::{NodeId, timer};
use tokio::task::AbortHandle;

use super::Run;
use crate::{
    cluster::{EVEN_PACE, seam::lock},
    oracles::Violation,
    rng::{self, Rng},
};

const OWNER: Principal = Principal::Account(AccountId(7_999_999));
/// For so long a node may go by a token that was revoked, in virtual microseconds.
const LEASE_US: u64 = 5_000_000;

type Token = [u8; 32];

#[derive(Clone, Debug, Default)]
struct Held {
    /// The stolen one first.
    by_thief: Vec<Token>,
    by_owner: Option<Token>,
    revoked: bool,
}

#[derive(Debug, Default)]
pub(super) struct Theft {
    held: Arc<Mutex<Held>>,
    /// What the owner has asked for last. He asks again until it is done.
    asked: Option<AbortHandle>,
    /// When the revocation was known to be done, in virtual microseconds.
    revoked_at: Option<u64>,
}

fn token(dice: &mut Rng) -> Token {
    [(); 32].map(|()| dice.draw() as u8)
}

async fn make_two(exchange: Arc<Exchange>, held: Arc<Mutex<Held>>, [stolen, own]: [Token; 2]) {
    if exchange.create_token(OWNER, stolen).await.is_ok() && exchange.create_token(OWNER, own).await.is_ok() {
        *lock(&held) = Held { by_thief: vec![stolen], by_owner: Some(own), revoked: false };
    }
}

async fn revoke(exchange: Arc<Exchange>, held: Arc<Mutex<Held>>, own: Token) {
    if exchange.revoke_tokens(OWNER, Some(own)).await.is_ok() {
        lock(&held).revoked = true;
    }
}

/// His token was looked at a moment ago, or by a node that lags: here nobody does.
async fn steal(exchange: Arc<Exchange>, held: Arc<Mutex<Held>>, after: Duration, new: Token) {
    timer::sleep(after).await;
    let Held { by_thief, revoked, .. } = lock(&held).clone();
    if exchange.issue_token(OWNER, new, by_thief[0]).await.is_ok() {
        lock(&held).by_thief.push(new);
    }
    if revoked {
        // What comes of it is seen a lease later.
        let _ = exchange.revoke_tokens(OWNER, Some(by_thief[0])).await;
    }
}

impl Run {
    pub(super) fn tend_theft(&mut self) {
        if let Some(revoked_at) = self.theft.revoked_at {
            return self.look_at_leases(revoked_at);
        }
        let under_way = self.theft.asked.as_ref().is_some_and(|asked| !asked.is_finished());
        if self.setup.tokens == 0 || self.resting || under_way {
            return;
        }
        let mut dice = Rng::new(rng::of(self.setup.choices, &[0x741E, self.now]));
        let id = NodeId(1 + dice.below(u64::from(self.setup.nodes)) as u16);
        let life = self.nodes.get(&id).and_then(|node| node.life.as_ref());
        let Some(life) = life.filter(|life| !life.paused) else { return };
        let held = self.theft.held.clone();
        let Held { by_owner, revoked, .. } = lock(&held).clone();
        match by_owner {
            _ if revoked => {
                self.theft.revoked_at = Some(self.now);
                self.watch.note("token", None, &[], || "the stolen token is revoked".into());
                self.let_thief_try(&mut dice);
            }
            None if self.now >= self.until() / 16 => {
                let tokens = [token(&mut dice), token(&mut dice)];
                self.theft.asked = life.spawn(|exchange| make_two(exchange, held, tokens));
            }
            Some(own) if self.now >= self.until() / 3 => {
                self.theft.asked = life.spawn(|exchange| revoke(exchange, held, own));
                self.let_thief_try(&mut dice);
            }
            _ => {}
        }
    }

    fn let_thief_try(&self, dice: &mut Rng) {
        for life in self.nodes.values().filter_map(|node| node.life.as_ref()) {
            let (after, new) = (Duration::from_micros(dice.below(2 * self.setup.net.most_us)), token(dice));
            life.spawn(|exchange| steal(exchange, self.theft.held.clone(), after, new));
        }
    }

    fn look_at_leases(&self, revoked_at: u64) {
        let lease_us = self.setup.tuning.stretched(LEASE_US) * EVEN_PACE / (EVEN_PACE - u64::from(self.setup.drift));
        if self.now <= revoked_at + lease_us {
            return;
        }
        let held = lock(&self.theft.held);
        for (id, node) in self.nodes.iter().filter(|(_, node)| node.life.as_ref().is_some_and(|life| !life.paused)) {
            let _inside = node.enter();
            let Some(kernel) = node.kernel().filter(|kernel| kernel.exchange.has_token_lease()) else { continue };
            let is_good = |token: &Token| kernel.exchange.principal(token).is_some();
            let wrong = if held.by_thief.iter().any(is_good) {
                "goes by a token of the thief"
            } else if !held.by_owner.iter().all(is_good) {
                "has lost the owner's token"
            } else {
                continue;
            };
            let message =
                format!("{id} {wrong}, {} ms after the stolen one was revoked", (self.now - revoked_at) / 1_000);
            self.watch.violated(Violation::new("Gateway", message));
        }
    }
}
