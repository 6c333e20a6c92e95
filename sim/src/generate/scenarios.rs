//! The named scenarios. Each sets the cluster's size, the load and the faults.

mod elastic;
mod groups;
mod load;
mod narrow;
mod network;

use super::{
    Features,
    faults::{KINDS, Kind, fixed::Promise, upgrades::Upgrade},
    profile::Profile,
};
use crate::{
    plan::{Disk, JournalTuning, Net, Tuning, USUAL_ELECTION_MS, WHOLE_SNAPSHOTS},
    rng::{self, Rng},
};

/// A kind of day.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    pub name: &'static str,
    pub what: &'static str,
    pub make: fn(&mut Rng) -> Profile,
}

pub const SCENARIOS: [Scenario; 50] = [
    Scenario { name: "swarm", what: "a random subset of all workloads and faults, chosen by the seed", make: swarm },
    Scenario { name: "quiet-day", what: "a few bets and no faults", make: quiet_day },
    Scenario { name: "busy-day", what: "thousands of bets per second and no faults", make: busy_day },
    Scenario {
        name: "cup-final",
        what: "one market with goals, in-play turns and a twentyfold surge during which a node dies",
        make: cup_final,
    },
    Scenario { name: "bad-network", what: "cuts, flaps, resets, slow links, lost packets", make: network::bad_network },
    Scenario {
        name: "bad-disks",
        what: "failed, slow and full disks, corruption, misdirected writes and missing files",
        make: bad_disks,
    },
    Scenario {
        name: "rolling-upgrade",
        what: "every node in turn drains, stops and comes back with a newer program while bets flow",
        make: rolling_upgrade,
    },
    Scenario {
        name: "settlement-night",
        what: "many markets settle, are corrected and lose runners while leaders die",
        make: settlement_night,
    },
    Scenario {
        name: "thundering-retry",
        what: "the whole cluster loses power at least twice, and all clients keep retrying at once",
        make: thundering_retry,
    },
    Scenario { name: "herds", what: "a swarm with many identical requests at once through all nodes", make: herds },
    Scenario {
        name: "pollers",
        what: "a swarm with continuous audits, status requests and account lists",
        make: pollers,
    },
    Scenario {
        name: "beyond-repair",
        what: "most nodes lose their disks at once; cells that lost a majority must refuse to serve",
        make: beyond_repair,
    },
    Scenario {
        name: "short-handed",
        what: "one node is down for most of the run or never joins; service must continue",
        make: short_handed,
    },
    Scenario {
        name: "broken-link",
        what: "one node's links are broken or very slow for most of the run; service must continue where possible",
        make: network::broken_link,
    },
    Scenario {
        name: "ailing-node",
        what: "one node has a full or hung disk, too little CPU or halted replicas; service must continue",
        make: ailing_node,
    },
    Scenario {
        name: "cells-down",
        what: "some cells are halted or lack a quorum for most of the run; the others must serve",
        make: cells_down,
    },
    Scenario {
        name: "crash-loop",
        what: "a swarm in which nodes crash during start-up, including the founding",
        make: crash_loop,
    },
    Scenario { name: "lemon", what: "a swarm in which a node loses data again before it is rebuilt", make: lemon },
    Scenario {
        name: "far-apart",
        what: "a swarm of nodes in several regions, with slower heartbeats and elections",
        make: far_apart,
    },
    Scenario {
        name: "odd-timers",
        what: "a swarm with long election timeouts, at the edges of what a node accepts",
        make: odd_timers,
    },
    Scenario {
        name: "new-timers",
        what: "a swarm in which every node in turn drains, and comes back with far slower or far quicker timers",
        make: new_timers,
    },
    Scenario {
        name: "narrow-pipes",
        what: "a swarm with small in-flight limits, so that entries, streams and links are often full",
        make: narrow::narrow_pipes,
    },
    Scenario {
        name: "miniature",
        what: "a swarm with small size limits, so that data is split wherever it can be",
        make: narrow::miniature,
    },
    Scenario { name: "thin-links", what: "a node catches up over low-bandwidth links", make: narrow::thin_links },
    Scenario { name: "torn-network", what: "many links are broken for most of the run", make: network::torn_network },
    Scenario { name: "disorder", what: "a swarm with duplicated and reordered frames", make: network::disorder },
    Scenario {
        name: "overload",
        what: "far more requests than the cells have capacity for, without faults",
        make: load::overload,
    },
    Scenario {
        name: "in-play-rush",
        what: "more orders than may wait in a bet delay, without faults",
        make: load::in_play_rush,
    },
    Scenario {
        name: "in-play-burst",
        what: "the bet delays of hundreds of orders end at once, and fill the queues and outboxes on their way",
        make: load::in_play_burst,
    },
    Scenario {
        name: "little-room",
        what: "a swarm with a surge of requests and cells of low capacity",
        make: load::little_room,
    },
    Scenario {
        name: "ladders",
        what: "batches of up to 200 orders, retried and cancelled in flight",
        make: load::ladders,
    },
    Scenario {
        name: "all-in",
        what: "accounts quote a whole field at once, with just enough money for it or a little less",
        make: load::all_in,
    },
    Scenario {
        name: "second-thoughts",
        what: "orders are retried, repriced and cancelled in flight while the bet delay keeps changing",
        make: load::second_thoughts,
    },
    Scenario {
        name: "short-logs",
        what: "a swarm in which logs are purged early, so that a briefly absent follower needs a snapshot",
        make: short_logs,
    },
    Scenario {
        name: "old-copies",
        what: "a swarm in which nodes restart on old copies of their disks, when their peers have the lost entries",
        make: old_copies,
    },
    Scenario {
        name: "long-histories",
        what: "a swarm in which statements fill many archive volumes, with corruption and slow reads",
        make: long_histories,
    },
    Scenario {
        name: "journal",
        what: "a swarm with small journal volumes, retention, lost disks, and the requests of format 11",
        make: journal,
    },
    Scenario { name: "products", what: "a swarm with batches, cross-matching and starting prices", make: products },
    Scenario { name: "sportsbook", what: "a swarm with tickets, offers and feeds of odds", make: sportsbook },
    Scenario {
        name: "features",
        what: "a swarm in which every seed mixes tickets, scores, corrections, payments, approvals and the like",
        make: all_features,
    },
    Scenario {
        name: "catching-up",
        what: "a node returns far behind or empty to peers with slow disks; service must continue",
        make: catching_up,
    },
    Scenario { name: "held-format", what: "a swarm whose logs stay readable by an older version", make: held_format },
    Scenario {
        name: "settings",
        what: "a swarm whose nodes come back with other values of a cluster setting",
        make: settings,
    },
    Scenario { name: "five-replicas", what: "a swarm whose cells have five replicas each", make: five_replicas },
    Scenario { name: "one-node", what: "a swarm of one node, with no peer to restore lost data", make: one_node },
    Scenario {
        name: "many-nodes",
        what: "a swarm of 8 to 16 nodes, of which most have no cell in common, and some have none",
        make: many_nodes,
    },
    Scenario { name: "shared-groups", what: "a swarm whose cells share Raft groups", make: groups::shared_groups },
    Scenario {
        name: "elastic",
        what: "a swarm in which nodes join, drain and leave, replicas move and Raft groups split",
        make: elastic::elastic,
    },
    Scenario {
        name: "backup",
        what: "an elastic swarm that is backed up throughout, and restored to random times",
        make: elastic::backup,
    },
    Scenario {
        name: "recovery",
        what: "payments across a restore, rebuilds as fast as the manual allows, and faults aimed at moves and splits",
        make: elastic::recovery,
    },
];

impl Scenario {
    pub fn named(name: &str) -> Option<&'static Scenario> {
        SCENARIOS.iter().find(|scenario| scenario.name == name)
    }
}

/// Names the dice that say how large things are that have been of one size before.
const SIZES: u64 = 0x512E;

/// Small segments, snapshots and queues: what is rare in production happens all the time.
fn tuning(rng: &mut Rng) -> Tuning {
    let mut sizes = Rng::new(rng::of(rng.clone().draw(), &[SIZES]));
    Tuning {
        snapshot_chunk: *sizes.pick(&[WHOLE_SNAPSHOTS, 16 << 10, 2 << 10]),
        snapshot_every: *rng.pick(&[20, 50, 200]),
        keep_log: *rng.pick(&[20, 100, 400]),
        segment_bytes: *rng.pick(&[256 << 10, 512 << 10, 1 << 20]),
        pipes: None,
        scrub_ms: None,
        replicas: None,
        format_held: false,
        miniature: false,
        journal: None,
        votes: false,
        soft_delay: sizes.percent(30),
        heartbeat_ms: 100,
        election_ms: (USUAL_ELECTION_MS / 2, USUAL_ELECTION_MS),
        calls_per_cell: *rng.pick(&[256, 1_024, 4_096]),
        max_queue: *rng.pick(&[64, 1024, 8192]),
    }
}

/// Some are rich, some always at their limit.
const RICH_AND_POOR: &[i64] = &[2_000, 20_000, 200_000, 2_000_000];

fn quiet_day(rng: &mut Rng) -> Profile {
    Profile {
        nodes: 3,
        founders: None,
        backup: false,
        recovery: false,
        cells: 4,
        groups: None,
        clients: 8,
        accounts: 20,
        deposits: RICH_AND_POOR,
        markets: 6,
        rate: 50,
        surge: 1,
        until_ms: 20_000,
        net: Net::clean(1_000, 3_000),
        disk: Disk { read_us: (0, 0), write_us: (0, 0), sync_us: (500, 3_000) },
        tuning: tuning(rng),
        seldom: 0,
        slow_followers: 0,
        tokens: 2,
        faults: vec![],
        fault_rate: 0,
        promise: None,
        short_handed: 0,
        broken_links: 0,
        ailing: 0,
        outages: 0,
        drifting: 0,
        hanging_up: 0,
        relapsing: 0,
        decaying: 0,
        reads_take_time: 0,
        reads_stall: 0,
        herding: 0,
        polling: 0,
        far_apart: 0,
        hasty: 0,
        miniatures: 0,
        upgrade: Some(Upgrade::Over),
        market_ms: 10_000,
        hot_market: 20,
        hot_wallet: 10,
        repeats: 5,
        patience_ms: 5_000,
        in_play: 40,
        rush: None,
        ladders: 0,
        bookmakers: 0,
        waverers: 0,
        features: Features::default(),
        mixing: 0,
        extremes: 10,
    }
}

fn busy_day(rng: &mut Rng) -> Profile {
    Profile {
        clients: 64,
        accounts: 400,
        deposits: &[2_000_000],
        markets: 12,
        rate: 4_000,
        until_ms: 10_000,
        market_ms: 20_000,
        in_play: 20,
        hot_wallet: 0,
        ..quiet_day(rng)
    }
}

fn swarm(rng: &mut Rng) -> Profile {
    let mut files = Rng::new(rng::of(rng.clone().draw(), &[0xF11E]));
    let comes = |kind: &Kind| match kind {
        Kind::Unmount | Kind::LoseFiles | Kind::Halt => files.percent(15),
        _ => !kind.lasts_all_day() && rng.percent(35),
    };
    let faults = KINDS.into_iter().filter(comes).collect();
    Profile {
        nodes: *rng.pick(&[3, 3, 3, 4, 5, 5, 7]),
        founders: None,
        backup: false,
        recovery: false,
        // Rarely one: nothing travels between cells then, and that is where money is lost.
        cells: match rng.below(30) {
            0 => 1,
            1..=7 => 2,
            8..=18 => 4,
            19..=24 => 8,
            _ => 16,
        },
        groups: None,
        clients: *rng.pick(&[2, 8, 32]),
        accounts: *rng.pick(&[4, 12, 40]),
        deposits: RICH_AND_POOR,
        markets: *rng.pick(&[2, 5, 12]),
        rate: *rng.pick(&[20, 50, 100, 200]),
        surge: *rng.pick(&[1, 1, 5, 20]),
        until_ms: 20_000,
        net: Net {
            least_us: *rng.pick(&[1_000, 1_000, 2_000, 5_000]),
            most_us: *rng.pick(&[6_000, 20_000]),
            lost: *rng.pick(&[0, 0, 10, 100]),
            duplicated: 0,
            reordered: 0,
            kb_per_s: None,
        },
        disk: Disk {
            read_us: (0, 0),
            write_us: (0, *rng.pick(&[0, 1_000])),
            sync_us: (*rng.pick(&[0, 500]), *rng.pick(&[1_000, 8_000])),
        },
        seldom: *rng.pick(&[0, 2, 20]),
        slow_followers: 20,
        tokens: 2,
        faults,
        fault_rate: *rng.pick(&[20, 60, 150]),
        promise: None,
        short_handed: 12,
        broken_links: 30,
        ailing: 30,
        outages: 30,
        drifting: 25,
        hanging_up: 25,
        relapsing: 12,
        decaying: 20,
        reads_take_time: 40,
        reads_stall: 15,
        herding: 25,
        polling: 15,
        far_apart: 8,
        hasty: 8,
        miniatures: 40,
        upgrade: None,
        market_ms: *rng.pick(&[4_000, 8_000, 15_000]),
        hot_market: *rng.pick(&[0, 30, 80]),
        hot_wallet: *rng.pick(&[0, 10, 50]),
        repeats: *rng.pick(&[0, 5, 30]),
        patience_ms: *rng.pick(&[300, 1_500, 5_000]),
        in_play: *rng.pick(&[0, 40, 100]),
        rush: None,
        ladders: 0,
        bookmakers: 0,
        waverers: 0,
        features: Features::default(),
        mixing: 50,
        extremes: 10,
        tuning: tuning(rng),
    }
}

fn held_format(rng: &mut Rng) -> Profile {
    // It makes a difference where a cell stands still.
    let mut profile = rng.pick(&[cells_down, ailing_node, lemon, swarm])(rng);
    profile.tuning.format_held = true;
    profile
}

fn settings(rng: &mut Rng) -> Profile {
    let mut profile = rng.pick(&[swarm, rolling_upgrade, groups::shared_groups, elastic::elastic])(rng);
    profile.tuning.votes = true;
    profile.faults.extend([Kind::Kill, Kind::PowerLossOfAll]);
    profile
}

fn short_logs(rng: &mut Rng) -> Profile {
    let mut profile = if rng.percent(25) { old_copies(rng) } else { Profile { short_handed: 0, ..swarm(rng) } };
    (profile.tuning.snapshot_every, profile.tuning.keep_log) = (*rng.pick(&[3, 8]), *rng.pick(&[1, 4, 10]));
    // A follower that is ahead of its disk, and dies so.
    profile.faults.extend([Kind::FullDisk, Kind::SlowDisk, Kind::PowerLoss]);
    Profile { rate: profile.rate.min(50), surge: profile.surge.min(5), cells: profile.cells.min(4), ..profile }
}

fn cup_final(rng: &mut Rng) -> Profile {
    Profile {
        clients: 64,
        accounts: 60,
        markets: 2,
        surge: 20,
        hot_market: 90,
        in_play: 100,
        market_ms: 15_000,
        rate: 60,
        faults: vec![Kind::Kill, Kind::Pause, Kind::SlowDisk],
        fault_rate: 20,
        promise: Some(Promise::DeathInTheSurge),
        seldom: 2,
        slow_followers: 50,
        patience_ms: 1_500,
        ..quiet_day(rng)
    }
}

fn bad_disks(rng: &mut Rng) -> Profile {
    Profile {
        faults: vec![
            Kind::PowerLoss,
            Kind::FailWrite,
            Kind::FailSync,
            Kind::FailRead,
            Kind::Misdirect,
            Kind::SlowDisk,
            Kind::FullDisk,
            Kind::Rot,
            Kind::RotSnapshot,
            Kind::Decay,
            Kind::Unmount,
            Kind::LoseFiles,
            Kind::Wipe,
        ],
        fault_rate: 60,
        until_ms: 30_000,
        seldom: 2,
        ..quiet_day(rng)
    }
}

fn rolling_upgrade(rng: &mut Rng) -> Profile {
    Profile {
        promise: Some(Promise::EveryNodeInTurn),
        upgrade: Some(Upgrade::InTurn),
        until_ms: 30_000,
        rate: 80,
        ..quiet_day(rng)
    }
}

fn settlement_night(rng: &mut Rng) -> Profile {
    Profile {
        accounts: 60,
        markets: 8,
        rate: 80,
        market_ms: 4_000,
        faults: vec![Kind::Kill, Kind::PowerLoss, Kind::Pause, Kind::Drain],
        fault_rate: 60,
        until_ms: 25_000,
        seldom: 10,
        repeats: 15,
        ..quiet_day(rng)
    }
}

fn thundering_retry(rng: &mut Rng) -> Profile {
    Profile {
        clients: 64,
        rate: 80,
        repeats: 40,
        faults: vec![Kind::PowerLossOfAll, Kind::PowerLoss, Kind::Clients],
        fault_rate: 30,
        promise: Some(Promise::TwoPowerLosses),
        patience_ms: 300,
        seldom: 2,
        ..quiet_day(rng)
    }
}

fn herds(rng: &mut Rng) -> Profile {
    Profile { herding: 100, ..swarm(rng) }
}

fn pollers(rng: &mut Rng) -> Profile {
    Profile { polling: 100, ..swarm(rng) }
}

fn beyond_repair(rng: &mut Rng) -> Profile {
    Profile {
        nodes: *rng.pick(&[3, 4, 5]),
        faults: vec![Kind::WipeMost],
        features: Features { lost_majorities: true, ..Features::default() },
        // Once.
        fault_rate: 0,
        until_ms: 12_000,
        patience_ms: 1_500,
        ..quiet_day(rng)
    }
}

fn short_handed(rng: &mut Rng) -> Profile {
    Profile { nodes: *rng.pick(&[3, 4, 5, 7]), cells: *rng.pick(&[4, 16]), short_handed: 100, ..quiet_day(rng) }
}

fn ailing_node(rng: &mut Rng) -> Profile {
    let profile = Profile { short_handed: 100, broken_links: 0, ailing: 100, until_ms: 36_000, ..swarm(rng) };
    Profile { rate: profile.rate.min(100), ..profile }
}

fn cells_down(rng: &mut Rng) -> Profile {
    let (nodes, cells) = (*rng.pick(&[3, 4, 5, 5, 5, 7]), *rng.pick(&[4, 8, 16]));
    Profile { nodes, cells, ailing: 0, outages: 100, until_ms: 28_000, ..ailing_node(rng) }
}

fn crash_loop(rng: &mut Rng) -> Profile {
    Profile { relapsing: 100, short_handed: 0, ..swarm(rng) }
}

fn lemon(rng: &mut Rng) -> Profile {
    let mut profile = Profile { short_handed: 0, relapsing: 0, decaying: 0, reads_stall: 0, surge: 1, ..swarm(rng) };
    // Between two losses a clock that is set back takes an operator: incarnations are read from it.
    profile.faults.retain(|kind| !kind.destroys() && *kind != Kind::Clock);
    if rng.percent(50) {
        profile.nothing_else_is_wrong();
    }
    (profile.tuning.snapshot_every, profile.tuning.keep_log) = (*rng.pick(&[8, 20, 200]), *rng.pick(&[4, 20]));
    (profile.cells, profile.rate) = (*rng.pick(&[1, 2, 2, 4, 8]), profile.rate.min(30));
    profile.tuning.replicas = (profile.nodes >= 5 && rng.percent(60)).then_some(5);
    Profile { promise: Some(Promise::Lemon), ..profile }
}

fn far_apart(rng: &mut Rng) -> Profile {
    let mut profile = Profile { far_apart: 0, hasty: 0, ..swarm(rng) };
    profile.spread_over_regions();
    profile
}

fn odd_timers(rng: &mut Rng) -> Profile {
    // Whether somebody gives way in time is judged only where nothing else is wrong.
    let mut profile = Profile { far_apart: 0, hasty: 0, short_handed: 50, broken_links: 50, ..swarm(rng) };
    let usual = profile.tuning.heartbeat_ms;
    profile.slow_down(*rng.pick(&[1, 2, 4, 8]));
    let Tuning { heartbeat_ms, election_ms: (least, most), .. } = &mut profile.tuning;
    *heartbeat_ms = *rng.pick(&[usual, *heartbeat_ms]);
    *least = *rng.pick(&[2 * *heartbeat_ms + 1, *least, *most - *heartbeat_ms]);
    profile
}

fn new_timers(rng: &mut Rng) -> Profile {
    let mut profile = Profile { far_apart: 0, hasty: 0, short_handed: 0, ..swarm(rng) };
    // Each turn is long enough for everybody to have to serve again.
    profile.until_ms = 6_000 * u64::from(profile.nodes);
    let quicker = profile.tuning;
    profile.slow_down(*rng.pick(&[3, 6, 12]));
    if rng.percent(50) {
        profile.nothing_else_is_wrong();
    }
    Profile { promise: Some(Promise::NewTimersInTurn(quicker)), ..profile }
}

fn old_copies(rng: &mut Rng) -> Profile {
    let mut profile = Profile { short_handed: 0, decaying: 0, ..swarm(rng) };
    profile.faults.retain(|kind| !kind.destroys());
    if rng.percent(50) {
        profile.nothing_else_is_wrong();
    }
    Profile { promise: Some(Promise::OldCopies), ..profile }
}

fn long_histories(rng: &mut Rng) -> Profile {
    let mut profile = Profile { accounts: 4, rate: 160, upgrade: Some(Upgrade::Over), ..swarm(rng) };
    (profile.tuning.snapshot_every, profile.tuning.keep_log) = (20, 20);
    Profile { cells: profile.cells.min(4), decaying: 75, reads_take_time: 100, ..profile }
}

fn journal(rng: &mut Rng) -> Profile {
    let mut profile = Profile { short_handed: 0, decaying: 50, surge: 1, ..swarm(rng) };
    let keep_ms = *rng.pick(&[None, Some(3_000), Some(20_000)]);
    profile.tuning.journal = Some(JournalTuning { volume_bytes: 4_000, keep_ms });
    profile.faults.extend([Kind::PowerLoss, Kind::Drain, Kind::Wipe, Kind::RotSnapshot]);
    profile.upgrade = Some(if rng.percent(25) { Upgrade::Somewhen } else { Upgrade::Over });
    Profile { cells: profile.cells.min(4), rate: profile.rate.min(100), ..profile }
}

fn products(rng: &mut Rng) -> Profile {
    let features = Features { products: true, ..Features::default() };
    let mut profile = Profile { features, mixing: 0, markets: 3, accounts: 12, rate: 70, surge: 1, ..swarm(rng) };
    // Its markets wait for the newest format, which needs all nodes, and must outlast that wait.
    (profile.upgrade, profile.short_handed) = (Some(Upgrade::Over), 0);
    (profile.market_ms, profile.until_ms) = (12_000, 30_000);
    Profile { cells: profile.cells.min(4), deposits: &[20_000, 200_000, 2_000_000], ..profile }
}

fn sportsbook(rng: &mut Rng) -> Profile {
    let features = Features { tickets: true, ..Features::default() };
    Profile { features, markets: 5, rate: 25, market_ms: 8_000, ..products(rng) }
}

fn all_features(rng: &mut Rng) -> Profile {
    Profile { mixing: 100, short_handed: 0, upgrade: Some(Upgrade::Over), ..swarm(rng) }
}

fn catching_up(rng: &mut Rng) -> Profile {
    let mut profile = Profile { short_handed: 0, far_apart: 0, reads_stall: 75, until_ms: 30_000, ..swarm(rng) };
    (profile.tuning.snapshot_every, profile.tuning.keep_log) = (profile.tuning.snapshot_every.min(50), 20);
    profile.nothing_else_is_wrong();
    Profile { promise: Some(Promise::Straggler), rate: profile.rate.min(100), ..profile }
}

fn five_replicas(rng: &mut Rng) -> Profile {
    let mut profile = Profile { nodes: *rng.pick(&[5, 5, 7]), short_handed: 40, ..swarm(rng) };
    profile.tuning.replicas = Some(5);
    Profile { cells: profile.cells.min(8), rate: profile.rate.min(100), ..profile }
}

fn one_node(rng: &mut Rng) -> Profile {
    Profile { nodes: 1, far_apart: 0, ..swarm(rng) }
}

fn many_nodes(rng: &mut Rng) -> Profile {
    Profile { nodes: *rng.pick(&[8, 9, 12, 16]), ..swarm(rng) }
}
