//! Subscribes to market feeds on every node. A node must keep a subscriber up to date or disconnect it, because a
//! silent feed makes stale odds look current. [`feeds`](crate::cluster::checks::feeds) checks the contents.

use stakehold_actors::domain::types::MarketId;
use stakehold_raft::{CellId, NodeId};

use super::Run;
use crate::{
    cluster::{
        EVEN_PACE,
        node::{Reads, SimNode},
    },
    rng,
};

/// Of the newest markets, so many are followed.
const FOLLOWED: usize = 3;
/// A feed ends five seconds after its node has lost touch, and that is looked at once a second.
const ENDS_US: u64 = 6_000_000;
/// Another node holds a question twice for two seconds before it says that it knows nothing, or is missed after four.
const RELAYED_US: u64 = 6_000_000;
/// A leader who is cut off with a minority is heard by it until his other connections are given up.
const MISLED_US: u64 = 2_500_000;

/// Whether the node has no replica that could tell of the market.
fn is_relayed(node: &SimNode, market: MarketId) -> bool {
    let _inside = node.enter();
    let group = node.kernel().zip(market.cell()).and_then(|(kernel, cell)| kernel.host.replica(CellId(cell)));
    group.is_none_or(|group| group.is_halted() || group.is_behind())
}

impl Run {
    /// On every node somebody follows the newest markets.
    pub(super) fn follow(&mut self) {
        let markets: Vec<_> = self.clients.markets().rev().take(FOLLOWED).collect();
        for (id, node) in &self.nodes {
            let Some(life) = node.life.as_ref().filter(|life| !life.paused) else { continue };
            self.watch.enter(Some(*id), life.clock_ms());
            for market in &markets {
                if !self.feeds.follows(*id, *market)
                    && let Some(follows) = life.follow(*market, self.reads(*id, *market))
                {
                    self.feeds.begin((*id, *market), follows, self.now, is_relayed(node, *market));
                }
            }
        }
        self.watch.enter(None, 0);
        // Others follow in the place of those who go away.
        if !self.resting {
            let (choices, now, hang_ups) = (self.setup.choices, self.now, u64::from(self.setup.hang_ups));
            let goes = |id: NodeId, market: MarketId| rng::of(choices, &[0x1EA7, u64::from(id.0), market.0, now]);
            self.feeds.leave(|id, market| goes(id, market) % 1_000 < hang_ups);
        }
    }

    /// Where nobody can follow one of the newest markets, in a sentence.
    pub(super) fn unfollowed(&self) -> Option<String> {
        let markets = self.clients.markets().rev().take(FOLLOWED);
        let mut places = markets.flat_map(|market| self.nodes.keys().map(move |id| (*id, market)));
        let (id, market) = places.find(|(id, market)| !self.feeds.follows(*id, *market))?;
        Some(format!("nobody can follow {market} on {id}"))
    }

    /// How a follower reads.
    fn reads(&self, id: NodeId, market: MarketId) -> Reads {
        let seed = rng::of(self.setup.choices, &[0x510E, u64::from(id.0), market.0]);
        match seed % 100 < u64::from(self.setup.slow_followers) {
            true => Reads::Slowly { seed, until_us: self.setup.until_ms * 1_000 },
            false => Reads::AtOnce,
        }
    }

    /// Nobody is left with an old book for longer than it takes his node to notice.
    pub(super) fn look_at_subscribers(&mut self) {
        let ids = || self.nodes.keys().copied();
        // What comes late, and keeps coming, looks like what comes in time.
        let late_us = ids().flat_map(|a| ids().map(move |b| (a, b))).map(|(a, b)| self.wires.more_us(a, b)).max();
        let misled_us =
            if self.config.replicas > 3 || self.is_elastic() { self.setup.tuning.stretched(MISLED_US) } else { 0 };
        let missed_us = 2 * self.setup.tuning.election_ms.1 * 1_000 + late_us.unwrap_or_default() + misled_us;
        let pace = EVEN_PACE - u64::from(self.setup.drift);
        let patience_us = |relayed| (missed_us + ENDS_US + u64::from(relayed) * RELAYED_US) * EVEN_PACE / pace;
        for (id, market) in self.feeds.places() {
            let cell = CellId(market.cell().expect("it is followed"));
            if self.has_to_tell(id, cell) {
                self.feeds.note_in_touch((id, market), self.now);
            }
            let reads_at_once = self.resting || matches!(self.reads(id, market), Reads::AtOnce);
            if !self.runs_at_full_speed(id) || !reads_at_once {
                self.feeds.excuse((id, market));
            } else if let Err(violation) =
                self.watch.books(|books| self.feeds.keeps_up((id, market), self.now, patience_us, books))
            {
                self.watch.violated(violation);
            }
        }
    }
}
