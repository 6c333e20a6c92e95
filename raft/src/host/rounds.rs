//! Decides when the locally led groups start their rounds.

use std::{
    collections::BTreeSet,
    mem,
    sync::{Arc, Weak},
};

use tokio::time::Instant;

use super::{Batcher, Host};
use crate::{machine::Machine, timer};

impl<M: Machine> Host<M> {
    /// Called when a peer's entries arrive. They cost this node a sync and a packet, which lingering rounds can share.
    pub(super) fn join_round(&self) {
        if self.batcher.join_round() {
            self.wal.expect_more();
        }
    }
}

/// The batching loop. Each pass sends deliveries, which may become proposals, then proposes, then flushes frames.
///
/// A pass starts once [new work stops arriving](Batcher::gather). It yields before the flush, so that the appends which
/// the groups produce for their rounds go out in the same pass.
///
/// All groups start their rounds together, at least [`Batcher::linger`] after the previous start, or half of that if a
/// delivery has arrived since. This spreads the fixed cost of a round over more commands and groups.
/// After a quarter of that time they also [join a peer's round](Host::join_round). Without that minimum, leaders would
/// keep triggering each other.
pub(super) async fn run<M: Machine>(host: Weak<Host<M>>, batcher: Arc<Batcher>) {
    let mut held = BTreeSet::new();
    let (mut next_round, mut next_if_delivered) = (Instant::now(), Instant::now());
    let mut next_if_joined = Instant::now();
    loop {
        if held.is_empty() {
            batcher.wake.notified().await;
        } else {
            tokio::select! {
                biased;
                () = batcher.wake.notified() => {}
                () = timer::sleep_until(next_round) => {}
            }
        }
        batcher.gather().await;
        let Some(host) = host.upgrade() else { return };
        loop {
            let marks = batcher.take_marks();
            let mut idle = marks.streams.is_empty();
            for (from, to) in marks.streams {
                host.outbox.send(from, to);
            }
            held.extend(marks.groups);
            if marks.delivered {
                next_round = next_round.min(next_if_delivered);
            }
            let now = Instant::now();
            if !held.is_empty() && (now >= next_round || marks.joins_round) {
                idle = false;
                let local = host.local();
                let in_flight = local.groups.values().map(|group| group.in_flight()).sum();
                let linger = batcher.linger(in_flight);
                (next_round, next_if_delivered) = (now + linger, now + linger / 2);
                next_if_joined = now + linger / 4;
                for id in mem::take(&mut held) {
                    if let Some(group) = local.groups.get(&id) {
                        group.propose_rounds().await;
                    }
                }
            }
            batcher.allow_joining((!held.is_empty()).then_some(next_if_joined));
            if !idle {
                tokio::task::yield_now().await;
            }
            // Flush on every pass, because under load the loop never becomes idle.
            host.mesh.flush();
            if idle {
                break;
            }
        }
    }
}
