//! The parameters of a [scenario](super::scenarios), from which a seed generates a plan.

use stakehold_actors::api::Request;

use super::{
    Features,
    faults::{Kind, fixed::Promise, upgrades::Upgrade},
    workloads::rushes::Rush,
};
use crate::{
    plan::{Disk, FORMAT, Net, PlannedCall, Setup, Step, Tuning, What},
    rng::Rng,
};

/// What a plan is made from.
#[derive(Clone, Debug)]
pub struct Profile {
    pub nodes: u16,
    /// See [`Setup::founders`]. With it, the plan has membership operations.
    pub founders: Option<u16>,
    /// See [`Setup::backup`].
    pub backup: bool,
    /// Whether there are [payments](Setup::payments), [aimed faults](Setup::aimed), and rounds of rebuilds.
    pub recovery: bool,
    pub cells: u16,
    /// See [`Setup::groups`]. A plan with fewer cells gets one group per cell.
    pub groups: Option<u16>,
    pub clients: u16,
    pub accounts: u64,
    /// What an account begins with is one of these, in minor units.
    pub deposits: &'static [i64],
    /// Markets that are there at the same time.
    pub markets: u64,
    /// Client calls in a virtual second.
    pub rate: u64,
    /// A second with so many times the rate, if any.
    pub surge: u64,
    pub until_ms: u64,
    pub net: Net,
    pub disk: Disk,
    pub tuning: Tuning,
    pub seldom: u32,
    /// In a hundred.
    pub slow_followers: u32,
    /// Accounts that are given tokens.
    pub tokens: u32,
    pub faults: Vec<Kind>,
    /// Faults in a hundred virtual seconds.
    pub fault_rate: u64,
    /// What goes wrong besides, in every plan.
    pub promise: Option<Promise>,
    /// Of a hundred plans, those in which a node is missing, and nothing else is wrong.
    pub short_handed: u64,
    /// Of a hundred of those, the ones in which it is missing only for some of the others.
    pub broken_links: u64,
    /// Of a hundred of the rest, the ones in which it is there, and of little use.
    pub ailing: u64,
    /// Of a hundred that are left then, the ones in which some cells have no quorum.
    pub outages: u64,
    /// Of a hundred plans, those in which timers run too fast or too slow.
    pub drifting: u64,
    /// Of a hundred plans, those in which clients go away in the middle of their calls.
    pub hanging_up: u64,
    /// Of a hundred plans, those in which nodes die again while they start.
    pub relapsing: u64,
    /// Of a hundred plans, those in which disks rot under nodes that run.
    pub decaying: u64,
    /// Of a hundred plans, those in which a read takes time, so that much can happen before its answer.
    pub reads_take_time: u64,
    /// Of a hundred plans, those in which it takes seconds when a peer comes back.
    pub reads_stall: u64,
    /// Of a hundred plans, those in which many ask for the same at once.
    pub herding: u64,
    /// Of a hundred plans, those in which some ask for the same all day.
    pub polling: u64,
    /// Of a hundred plans, those in which nodes are [in several regions](Self::spread_over_regions).
    pub far_apart: u64,
    /// Of a hundred others, those in which they are [quick to elect](Self::hurry_elections).
    pub hasty: u64,
    /// Of a hundred plans in which seldom things happen, those in [miniature](Tuning::miniature). Neither lets the time
    /// of an answer be judged, so they share their days.
    pub miniatures: u64,
    /// None: the dice say.
    pub upgrade: Option<Upgrade>,
    /// How long a market lives, in milliseconds.
    pub market_ms: u64,
    /// Of a hundred calls, those that go to the first market, and to the first account.
    pub hot_market: u64,
    pub hot_wallet: u64,
    /// Of a hundred calls, those that repeat an earlier one, through another node.
    pub repeats: u64,
    pub patience_ms: u64,
    /// Of a hundred markets, those that turn in-play.
    pub in_play: u64,
    /// Whether one more does, and everybody bets on it.
    pub rush: Option<Rush>,
    /// Calls with dozens of orders, in the whole day.
    pub ladders: usize,
    /// Further accounts, which stake all they have in one market.
    pub bookmakers: u64,
    /// Bets with second thoughts, in one more market whose bet delay keeps changing.
    pub waverers: u64,
    pub features: Features,
    /// Of a hundred plans, those with a random subset of further features.
    pub mixing: u64,
    /// Calls with something in them that makes no sense; of a hundred calls, one more.
    pub extremes: usize,
}

impl Profile {
    /// A call with an operator's rights in this millisecond, by any client through any node.
    pub fn operators_call(&self, id: u64, ms: u64, request: Request, rng: &mut Rng) -> Step {
        let client = rng.below(u64::from(self.clients)) as u16;
        let node = 1 + rng.below(u64::from(self.nodes)) as u16;
        let patience_ms = self.patience_ms / 2 + rng.below(self.patience_ms);
        let call = PlannedCall { id, client, node, operator: true, patience_ms, request };
        Step { at: ms * 1_000 + rng.below(1_000), what: What::Call(call) }
    }

    /// Whoever is asked has the time to answer, and nobody else has an excuse.
    pub fn nothing_else_is_wrong(&mut self) {
        self.faults.clear();
        self.mixing = 0;
        (self.promise, self.seldom, self.relapsing, self.patience_ms) = (None, 0, 0, self.tuning.stretched(5_000));
    }

    /// The day is as it stands here: the dice make no other kind of day of it.
    pub fn no_surprises(&mut self) {
        (self.short_handed, self.broken_links, self.drifting, self.hanging_up, self.reads_stall) = (0, 0, 0, 0, 0);
        (self.relapsing, self.decaying, self.reads_take_time, self.far_apart, self.hasty) = (0, 0, 0, 0, 0);
        (self.ailing, self.outages, self.miniatures, self.mixing) = (0, 0, 0, 0);
        // Where they come every day they are the load, and go with any faults.
        for days in [&mut self.herding, &mut self.polling].into_iter().filter(|days| **days < 100) {
            *days = 0;
        }
    }

    /// Adds some features, and keeps the accounts and markets few enough for them to meet.
    pub(super) fn mix(&mut self, rng: &mut Rng) {
        self.features = self.features.and_others(*rng.pick(&[30, 50, 80]), rng);
        (self.accounts, self.markets) = (self.accounts.min(12), self.markets.min(3));
        (self.rate, self.surge) = (self.rate.clamp(40, 80), self.surge.min(5));
        self.backup |= self.features.payments && rng.percent(40);
        self.tuning.votes |= rng.percent(25);
    }

    /// Cells take in so many calls, with a queue in the proportion of a real node's. In a shorter one the rest of a
    /// call that was begun may find no room until its deadline.
    pub fn make_room_for(&mut self, calls: usize) {
        (self.tuning.calls_per_cell, self.tuning.max_queue) = (calls, 2 * calls);
    }

    /// There and back takes longer than the usual heartbeat, and the operator has done what nodes tell him then.
    pub fn spread_over_regions(&mut self) {
        const TIMES: u64 = 3;
        (self.net.least_us, self.net.most_us) = (TIMES * 15_000, TIMES * 20_000);
        self.slow_down(TIMES);
    }

    /// Heartbeats, elections and the day are so many times as long, and as much happens in it.
    pub(super) fn slow_down(&mut self, times: u64) {
        let Tuning { heartbeat_ms, election_ms: (least, most), .. } = &mut self.tuning;
        for ms in [heartbeat_ms, least, most, &mut self.until_ms, &mut self.market_ms, &mut self.patience_ms] {
            *ms *= times;
        }
        (self.rate, self.fault_rate) = (self.rate.div_ceil(times), self.fault_rate.div_ceil(times));
    }

    /// Nodes are near each other, and set to take over in less than half a second.
    pub fn hurry_elections(&mut self) {
        (self.net.least_us, self.net.most_us) = (1_000, 3_000);
        (self.tuning.heartbeat_ms, self.tuning.election_ms) = (40, (120, 200));
    }

    pub fn setup(&self, scenario: &str, seed: u64, choices: u64) -> Setup {
        Setup {
            format: FORMAT,
            scenario: scenario.into(),
            seed,
            choices,
            nodes: self.nodes,
            founders: self.founders,
            backup: self.backup,
            payments: self.recovery || self.features.payments,
            aimed: if self.recovery { [0, 3, 10][(seed % 3) as usize] } else { 0 },
            sealed: self.recovery && seed.is_multiple_of(4),
            cells: self.cells,
            groups: self.groups,
            clients: self.clients,
            until_ms: self.until_ms,
            rest_ms: self.tuning.stretched(60_000),
            net: self.net,
            disk: self.disk,
            tuning: self.tuning,
            seldom: self.seldom,
            knows: Upgrade::Over.knows(),
            slow_followers: self.slow_followers,
            drift: 0,
            hang_ups: 0,
            thinned: None,
            tokens: self.tokens,
            mistake: None,
            guards: None,
        }
    }
}
