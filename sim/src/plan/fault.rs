//! The faults that a plan can contain. The [cluster](crate::cluster) injects them.

use serde::{Deserialize, Serialize};

use super::Operation;

/// What goes wrong, or right again. Times are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    /// The process is killed; the machine goes on.
    Kill {
        node: u16,
    },
    /// The machine loses power: what was not synced may be lost.
    PowerLoss {
        node: u16,
    },
    PowerLossOfAll,
    Start {
        node: u16,
    },
    /// The process is stopped and hears nothing, until it is resumed.
    Pause {
        node: u16,
    },
    /// The same, and it is the whole machine: when it is resumed, no time has passed but by the wall clock.
    Suspend {
        node: u16,
    },
    Resume {
        node: u16,
    },
    /// The process runs for so much of its time only, in turns too short for anybody to take it for dead. With 100
    /// it is as usual again.
    Throttle {
        node: u16,
        percent: u8,
    },
    /// An assertion fails in the next entry that the node's replica of a cell applies, as when its memory is bad; 65535
    /// is the meta cell. All cells of its Raft group stand still there until the node is started again, at the latest
    /// when faults stop.
    Halt {
        node: u16,
        cell: u16,
    },
    /// The node is asked to leave: it drains, stops, and starts again.
    Drain {
        node: u16,
    },
    /// A program that knows formats up to this one is put in the place of the node's own, which runs it when it
    /// is started again.
    Install {
        node: u16,
        format: u16,
    },
    /// The node's configuration gets other timers, which it goes by when it is started again; at time 0, from its first
    /// start on. None is longer than the setup's: oracles go by those.
    Retune {
        node: u16,
        heartbeat_ms: u64,
        election_ms: (u64, u64),
    },
    /// Frames from one node to another do not arrive.
    Cut {
        from: u16,
        to: u16,
    },
    Heal {
        from: u16,
        to: u16,
    },
    HealAll,
    /// Connections between two nodes break and come back.
    Reset {
        a: u16,
        b: u16,
    },
    /// The one for snapshots breaks and comes back; the other stays.
    ResetBulk {
        a: u16,
        b: u16,
    },
    /// Everything between two nodes takes so much longer.
    Slow {
        a: u16,
        b: u16,
        more_ms: u64,
    },
    /// Clients cannot reach the node; its peers can.
    CutClients {
        node: u16,
    },
    HealClients {
        node: u16,
    },
    /// The clock is wrong by so much.
    Clock {
        node: u16,
        ahead_ms: i64,
    },
    /// The write or the sync with this number from now on fails.
    FailWrite {
        node: u16,
        after: u64,
    },
    FailSync {
        node: u16,
        after: u64,
    },
    FailRead {
        node: u16,
        after: u64,
    },
    /// The write with this number from now on lands elsewhere in its file.
    Misdirect {
        node: u16,
        after: u64,
    },
    SlowDisk {
        node: u16,
        sync_ms: u64,
    },
    /// Each read of a node that runs takes so long, until it ends or something else is done to its disk.
    SlowReads {
        node: u16,
        read_ms: u64,
    },
    /// The disk has room for so much more.
    FullDisk {
        node: u16,
        room: u64,
    },
    HealDisk {
        node: u16,
    },
    /// A bit of what is on the disk of a node that is down changes: in the log, or in a snapshot.
    Rot {
        node: u16,
        snapshot: bool,
        place: u64,
    },
    /// Some bytes change, or cannot be read, on the disk of a node that runs: in a segment of its log, or in each of its
    /// snapshots. They are put back if it ends before it has mended them.
    Decay {
        node: u16,
        snapshots: bool,
        place: u64,
        /// The page cache still has what was there.
        #[serde(default)]
        cached: bool,
    },
    /// Volumes of histories change, cannot be read or are removed, on the disk of a node that runs: only such as all
    /// other replicas have.
    DecayHistories {
        node: u16,
        place: u64,
    },
    /// The same on all other replicas of this node's volumes at once. A plan that has it must destroy nothing else.
    DecayOtherHistories {
        node: u16,
        place: u64,
    },
    /// The log of a node that is down, or its snapshots, are not there until it asks for them.
    Unmount {
        node: u16,
        snapshots: bool,
    },
    /// Of a node that is down a folder is gone for good, or a file, or the end of one.
    LoseFiles {
        node: u16,
        place: u64,
    },
    /// The node's disk is copied, all of it in one moment.
    BackUp {
        node: u16,
    },
    /// A node that is down gets the last copy of its disk back, if the others have all that it forgets by that.
    RollBack {
        node: u16,
    },
    /// The node comes back with an empty disk.
    Wipe {
        node: u16,
    },
    /// The same, unless another replica of some cell has lost its disk before and is not whole again.
    NewDisk {
        node: u16,
    },
    /// The operator changes the members or their settings.
    Operate(Operation),
}

impl Fault {
    /// Whether bets may take longer for it, or leaders change.
    pub fn is_an_excuse(&self) -> bool {
        !matches!(
            self,
            Fault::Decay { .. }
                | Fault::DecayHistories { .. }
                | Fault::DecayOtherHistories { .. }
                | Fault::BackUp { .. }
                | Fault::SlowReads { .. }
        )
    }

    /// Whether something that was synced may be gone for good by it, though other replicas lack it as well.
    pub fn destroys(&self) -> bool {
        use Fault::*;
        matches!(
            self,
            Misdirect { .. } | Rot { .. } | LoseFiles { .. } | RollBack { .. } | Wipe { .. } | NewDisk { .. }
        )
    }

    /// Whether a node is started by it, who may then need much of its peers.
    pub fn starts_a_node(&self) -> bool {
        matches!(self, Fault::Start { .. } | Fault::Wipe { .. } | Fault::NewDisk { .. })
    }

    /// The nodes that it names.
    pub fn nodes(&self) -> Vec<u16> {
        match *self {
            Fault::PowerLossOfAll | Fault::HealAll => Vec::new(),
            Fault::Operate(ref operation) => operation.node().into_iter().collect(),
            Fault::Cut { from: a, to: b }
            | Fault::Heal { from: a, to: b }
            | Fault::Reset { a, b }
            | Fault::ResetBulk { a, b }
            | Fault::Slow { a, b, .. } => vec![a, b],
            Fault::Kill { node }
            | Fault::PowerLoss { node }
            | Fault::Start { node }
            | Fault::Pause { node }
            | Fault::Suspend { node }
            | Fault::Resume { node }
            | Fault::Throttle { node, .. }
            | Fault::Drain { node }
            | Fault::Halt { node, .. }
            | Fault::Install { node, .. }
            | Fault::Retune { node, .. }
            | Fault::CutClients { node }
            | Fault::HealClients { node }
            | Fault::Clock { node, .. }
            | Fault::FailWrite { node, .. }
            | Fault::FailSync { node, .. }
            | Fault::FailRead { node, .. }
            | Fault::Misdirect { node, .. }
            | Fault::SlowDisk { node, .. }
            | Fault::SlowReads { node, .. }
            | Fault::FullDisk { node, .. }
            | Fault::HealDisk { node }
            | Fault::Rot { node, .. }
            | Fault::Unmount { node, .. }
            | Fault::LoseFiles { node, .. }
            | Fault::Decay { node, .. }
            | Fault::DecayHistories { node, .. }
            | Fault::DecayOtherHistories { node, .. }
            | Fault::BackUp { node }
            | Fault::RollBack { node }
            | Fault::Wipe { node }
            | Fault::NewDisk { node } => vec![node],
        }
    }
}
