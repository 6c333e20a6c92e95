//! Generates random faults and their repairs. Each submodule adds one targeted fault pattern.
//!
//! The damage never exceeds what replication must survive. Faults that destroy synced data (corruption, misdirected
//! writes, lost files, wipes) hit only one node per plan, with time to rebuild in between. If disks are only replaced,
//! nodes may be hit in turn. Other faults cost time but no data, and may hit any number of nodes at once.
//! [`repeated_data_loss`] leaves no time to rebuild.

pub mod absences;
pub mod crash_loops;
pub mod decay;
pub mod fixed;
pub mod operations;
pub mod repeated_data_loss;
pub mod slow_reads;
pub mod upgrades;

use stakehold_raft::CellId;

use super::profile::Profile;
use crate::{
    plan::{Fault, Step, What},
    rng::Rng,
};

/// A kind of fault, as a plan's maker chooses them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Slow,
    Cut,
    CutOneWay,
    Clog,
    Flap,
    Reset,
    Clients,
    /// Clients go away in the middle of their calls: all day long, and not at some moment as everything else.
    HangUp,
    /// Packets are lost and sent again, so that frames come late: all day long too, until faults stop.
    Loss,
    /// Frames come twice: likewise.
    Duplication,
    /// Frames pass each other: likewise.
    Reordering,
    Kill,
    PowerLoss,
    PowerLossOfAll,
    Pause,
    Throttle,
    Drain,
    Clock,
    FailWrite,
    FailSync,
    FailRead,
    SlowDisk,
    /// Reads take up to seconds under nodes that run, for much of the day.
    SlowReads,
    FullDisk,
    Misdirect,
    Rot,
    RotSnapshot,
    /// Logs and snapshots rot under nodes that run, all day long.
    Decay,
    Unmount,
    LoseFiles,
    Wipe,
    Halt,
    /// More than anybody can survive: never among all faults, only if it is asked for.
    WipeMost,
}

pub const KINDS: [Kind; 32] = [
    Kind::Slow,
    Kind::Cut,
    Kind::CutOneWay,
    Kind::Clog,
    Kind::Flap,
    Kind::Reset,
    Kind::Clients,
    Kind::HangUp,
    Kind::Loss,
    Kind::Duplication,
    Kind::Reordering,
    Kind::Kill,
    Kind::PowerLoss,
    Kind::PowerLossOfAll,
    Kind::Pause,
    Kind::Throttle,
    Kind::Drain,
    Kind::Clock,
    Kind::FailWrite,
    Kind::FailSync,
    Kind::FailRead,
    Kind::SlowDisk,
    Kind::SlowReads,
    Kind::FullDisk,
    Kind::Misdirect,
    Kind::Rot,
    Kind::RotSnapshot,
    Kind::Decay,
    Kind::Unmount,
    Kind::LoseFiles,
    Kind::Wipe,
    Kind::Halt,
];

impl Kind {
    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Slow => "slow",
            Kind::Cut => "cut",
            Kind::CutOneWay => "cut-one-way",
            Kind::Clog => "clog",
            Kind::Flap => "flap",
            Kind::Reset => "reset",
            Kind::Clients => "clients",
            Kind::HangUp => "hang-up",
            Kind::Loss => "loss",
            Kind::Duplication => "duplication",
            Kind::Reordering => "reordering",
            Kind::Kill => "kill",
            Kind::PowerLoss => "power",
            Kind::PowerLossOfAll => "power-all",
            Kind::Pause => "pause",
            Kind::Throttle => "throttle",
            Kind::Drain => "drain",
            Kind::Clock => "clock",
            Kind::FailWrite => "fail-write",
            Kind::FailSync => "fail-sync",
            Kind::FailRead => "fail-read",
            Kind::SlowDisk => "slow-disk",
            Kind::SlowReads => "slow-reads",
            Kind::FullDisk => "full-disk",
            Kind::Misdirect => "misdirect",
            Kind::Rot => "rot",
            Kind::RotSnapshot => "rot-snapshot",
            Kind::Decay => "decay",
            Kind::Unmount => "unmount",
            Kind::LoseFiles => "lose-files",
            Kind::Wipe => "wipe",
            Kind::Halt => "halt",
            Kind::WipeMost => "wipe-most",
        }
    }

    pub fn named(name: &str) -> Option<Kind> {
        KINDS.into_iter().chain([Kind::WipeMost]).find(|kind| kind.name() == name)
    }

    /// Whether it goes on for the whole day, beside those that are drawn one at a time.
    pub fn lasts_all_day(self) -> bool {
        use Kind::*;
        matches!(self, HangUp | Loss | Duplication | Reordering | Decay | SlowReads)
    }

    /// Whether it is done only where there are other nodes: to the links between them, or to data that only they could
    /// give back.
    pub fn needs_peers(self) -> bool {
        use Kind::*;
        matches!(
            self,
            Slow | Cut | CutOneWay | Clog | Flap | Reset | Duplication | Reordering | Misdirect | LoseFiles | Wipe
        )
    }

    /// Whether it destroys data that was synced.
    pub(super) fn destroys(self) -> bool {
        matches!(self, Kind::Misdirect | Kind::Rot | Kind::RotSnapshot | Kind::LoseFiles | Kind::Wipe | Kind::WipeMost)
    }
}

/// Milliseconds that a rebuilt replica has before the next thing is destroyed.
const REBUILD_MS: u64 = 12_000;
/// None of these faults comes before the cluster stands.
pub(super) const QUIET_MS: u64 = 2_500;

struct Maker<'a> {
    profile: &'a Profile,
    rng: &'a mut Rng,
    steps: Vec<Step>,
    /// Any node may get a new disk, and not only always the same.
    any_disk: bool,
}

pub fn steps(profile: &Profile, rng: &mut Rng) -> Vec<Step> {
    let mut maker = Maker { profile, rng, steps: Vec::new(), any_disk: false };
    let quiet_ms = profile.tuning.stretched(QUIET_MS);
    if profile.faults.is_empty() || profile.until_ms <= quiet_ms + 1_000 {
        return Vec::new();
    }
    let span = profile.until_ms - quiet_ms - 500;
    let count = (span * profile.fault_rate / 100_000).max(1);
    let mut times: Vec<u64> = (0..count).map(|_| quiet_ms + maker.rng.below(span)).collect();
    times.sort_unstable();
    // In every other plan: the same node may also lose all twice.
    let nothing_else = !profile.faults.iter().any(|kind| kind.destroys() && *kind != Kind::Wipe);
    maker.any_disk = nothing_else && times[0].is_multiple_of(2);
    let victim = maker.node();
    let mut destroyed_at = None;
    for at in times {
        let kind = *maker.rng.pick(&profile.faults);
        if kind.destroys() {
            if destroyed_at.is_some_and(|before| at < before + profile.tuning.stretched(REBUILD_MS)) {
                continue;
            }
            destroyed_at = Some(at);
        }
        maker.make(at, kind, victim);
    }
    maker.steps
}

/// About half of a node's replicas halt, that of the meta cell as any other.
pub(super) fn halts(profile: &Profile, node: u16, rng: &mut Rng) -> Vec<Fault> {
    let groups = (0..profile.groups.unwrap_or(profile.cells)).chain([CellId::META.0]);
    groups.filter(|_| rng.percent(50)).map(|cell| Fault::Halt { node, cell }).collect()
}

impl Maker<'_> {
    fn node(&mut self) -> u16 {
        1 + self.rng.below(u64::from(self.profile.nodes)) as u16
    }

    fn two(&mut self) -> (u16, u16) {
        let a = self.node();
        let others = u64::from(self.profile.nodes) - 1;
        let b = 1 + (u64::from(a) - 1 + 1 + self.rng.below(others)) % u64::from(self.profile.nodes);
        (a, b as u16)
    }

    fn at(&mut self, ms: u64, fault: Fault) {
        let at = ms * 1_000 + self.rng.below(1_000);
        self.steps.push(Step { at, what: What::Fault(fault) });
    }

    /// A while: mostly short, sometimes longer than any time-out.
    fn a_while(&mut self) -> u64 {
        self.profile.tuning.stretched(match self.rng.below(4) {
            0 => 20 + self.rng.below(200),
            1 | 2 => 300 + self.rng.below(1_500),
            _ => 1_500 + self.rng.below(4_000),
        })
    }

    fn make(&mut self, at: u64, kind: Kind, victim: u16) {
        let then = at + self.a_while();
        let node = self.node();
        match kind {
            Kind::Slow => {
                let (a, b) = self.two();
                let more_ms = 10 + self.rng.below(400);
                // Or all links of a node, and for about as long as an election takes: answers come from before one.
                let all = (1..=self.profile.nodes).filter(|other| *other != a);
                let (others, more_ms) =
                    if at.is_multiple_of(3) { (all.collect(), more_ms + 500) } else { (vec![b], more_ms) };
                for b in others {
                    self.at(at, Fault::Slow { a, b, more_ms });
                    self.at(then, Fault::Slow { a, b, more_ms: 0 });
                }
            }
            Kind::Cut => {
                let side: Vec<u16> = (1..=self.profile.nodes).filter(|_| self.rng.percent(40)).collect();
                let pairs = self.across(&side);
                for (from, to) in pairs {
                    self.at(at, Fault::Cut { from, to });
                    self.at(then, Fault::Heal { from, to });
                }
            }
            Kind::CutOneWay => {
                let (from, to) = self.two();
                self.at(at, Fault::Cut { from, to });
                self.at(then, Fault::Heal { from, to });
            }
            // Any subset of directions, healed in another order.
            Kind::Clog => {
                let nodes = self.profile.nodes;
                let all = (1..=nodes).flat_map(|from| (1..=nodes).map(move |to| (from, to)));
                for (from, to) in all.filter(|(from, to)| from != to).collect::<Vec<_>>() {
                    if self.rng.percent(30) {
                        self.at(at, Fault::Cut { from, to });
                        let then = at + self.a_while();
                        self.at(then, Fault::Heal { from, to });
                    }
                }
            }
            Kind::Flap => {
                let (a, b) = self.two();
                for n in 0..3 + self.rng.below(8) {
                    let at = at + n * 150;
                    self.at(at, Fault::Cut { from: a, to: b });
                    self.at(at, Fault::Cut { from: b, to: a });
                    let then = at + 20 + self.rng.below(120);
                    self.at(then, Fault::Heal { from: a, to: b });
                    self.at(then, Fault::Heal { from: b, to: a });
                }
            }
            Kind::Reset => {
                let (a, b) = self.two();
                self.at(at, if at.is_multiple_of(3) { Fault::ResetBulk { a, b } } else { Fault::Reset { a, b } });
            }
            Kind::Clients => {
                self.at(at, Fault::CutClients { node });
                self.at(then, Fault::HealClients { node });
            }
            // They last all day.
            Kind::HangUp | Kind::Loss | Kind::Duplication | Kind::Reordering | Kind::Decay | Kind::SlowReads => {}
            Kind::Kill => {
                self.at(at, Fault::Kill { node });
                self.at(then, Fault::Start { node });
            }
            Kind::PowerLoss => {
                self.at(at, Fault::PowerLoss { node });
                self.at(then, Fault::Start { node });
            }
            Kind::PowerLossOfAll => {
                self.at(at, Fault::PowerLossOfAll);
                for node in 1..=self.profile.nodes {
                    let then = at + 50 + self.rng.below(1_000);
                    self.at(then, Fault::Start { node });
                }
            }
            Kind::Pause => {
                self.at(at, if at.is_multiple_of(4) { Fault::Suspend { node } } else { Fault::Pause { node } });
                self.at(then, Fault::Resume { node });
            }
            Kind::Throttle => {
                let percent = *self.rng.pick(&[5, 10, 20, 50]);
                self.at(at, Fault::Throttle { node, percent });
                self.at(then + 12_000, Fault::Throttle { node, percent: 100 });
            }
            Kind::Drain => self.at(at, Fault::Drain { node }),
            Kind::Halt => {
                // Or on what it applies again when it starts.
                if self.rng.percent(20) {
                    self.at(at, Fault::Kill { node });
                    self.at(at + 50, Fault::Start { node });
                }
                for halt in halts(self.profile, node, self.rng) {
                    self.at(at + 1, halt);
                }
                self.at(then + 1_000, Fault::Drain { node });
            }
            Kind::Clock => {
                let ahead_ms = *self.rng.pick(&[-2_000, -400, -50, 50, 400, 700, 5_000, 5_000]);
                // Or those of all nodes, which have one time server: then nobody can tell.
                for node in if at.is_multiple_of(5) { 1..=self.profile.nodes } else { node..=node } {
                    self.at(at, Fault::Clock { node, ahead_ms });
                    self.at(then + 3_000, Fault::Clock { node, ahead_ms: 0 });
                }
            }
            Kind::FailWrite => {
                let after = 1 + self.rng.below(50);
                self.at(at, Fault::FailWrite { node, after });
            }
            Kind::FailSync => {
                let after = 1 + self.rng.below(50);
                self.at(at, Fault::FailSync { node, after });
            }
            // Nothing reads while all goes well: what fails is the next start.
            Kind::FailRead => {
                let after = 1 + self.rng.below(20);
                self.at(at, Fault::Kill { node });
                self.at(at + 50, Fault::Start { node });
                self.at(at + 50, Fault::FailRead { node, after });
                self.at(then + 100, Fault::HealDisk { node });
            }
            Kind::SlowDisk => {
                let sync_ms = 5 + self.rng.below(200);
                self.at(at, Fault::SlowDisk { node, sync_ms });
                self.at(then, Fault::HealDisk { node });
            }
            Kind::FullDisk => {
                let room = self.rng.below(1 << 19);
                // Where there is next to none, a snapshot finds no room either.
                let room = if room.is_multiple_of(3) { room >> 6 } else { room };
                self.at(at, Fault::FullDisk { node, room });
                // Whoever is started again finds it as full.
                if room.is_multiple_of(2) {
                    let meanwhile = at.midpoint(then);
                    self.at(meanwhile, Fault::Kill { node });
                    self.at(meanwhile + 50, Fault::Start { node });
                }
                self.at(then, Fault::HealDisk { node });
            }
            Kind::Misdirect => {
                let after = 1 + self.rng.below(50);
                self.at(at, Fault::Misdirect { node: victim, after });
                self.at(then, Fault::PowerLoss { node: victim });
                self.at(then + 100, Fault::Start { node: victim });
            }
            Kind::Rot | Kind::RotSnapshot => {
                let (snapshot, place) = (kind == Kind::RotSnapshot, self.rng.draw());
                self.at(at, Fault::Kill { node: victim });
                self.at(at + 10, Fault::Rot { node: victim, snapshot, place });
                let then = at + 20 + self.rng.below(1_000);
                self.at(then, Fault::Start { node: victim });
            }
            Kind::Unmount => {
                let snapshots = self.rng.percent(50);
                // Or on all nodes, which were set up alike.
                for node in if self.rng.percent(30) { 1..=self.profile.nodes } else { node..=node } {
                    self.at(at, Fault::PowerLoss { node });
                    self.at(at + 10, Fault::Unmount { node, snapshots });
                    self.at(then, Fault::Start { node });
                }
            }
            Kind::LoseFiles => {
                let place = self.rng.draw();
                self.at(at, Fault::PowerLoss { node: victim });
                self.at(at + 10, Fault::LoseFiles { node: victim, place });
                let then = at + 20 + self.rng.below(1_000);
                self.at(then, Fault::Start { node: victim });
            }
            Kind::Wipe if self.any_disk => self.at(at, Fault::NewDisk { node }),
            Kind::Wipe => self.at(at, Fault::Wipe { node: victim }),
            Kind::WipeMost => {
                let nodes = self.profile.nodes;
                for nth in 0..nodes / 2 + 1 {
                    self.at(at, Fault::Wipe { node: 1 + (victim - 1 + nth) % nodes });
                }
            }
        }
    }

    /// Both directions between a side and the rest.
    fn across(&self, side: &[u16]) -> Vec<(u16, u16)> {
        let rest = (1..=self.profile.nodes).filter(|node| !side.contains(node));
        rest.flat_map(|b| side.iter().flat_map(move |a| [(*a, b), (b, *a)])).collect()
    }
}
