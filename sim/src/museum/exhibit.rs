//! An entry of the [`catalogue`](super::catalogue): a mutant, its simulation level, the oracle that must catch it and
//! the conditions that a run needs to trigger it.

use crate::core::Watch;

/// Which simulation is enough to show a mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// What a node keeps on its disk, alone.
    Disk,
    /// Cells alone with an ideal log.
    Core,
    /// Whole nodes.
    Cluster,
    /// Whole nodes, in the plan of the corpus that guards against it: others show it too seldom.
    Plan,
    /// The search for a robbery.
    Rob,
}

/// What a run must contain, or the mistake has no occasion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// Nodes are killed and come back with what was written.
    Restarts,
    /// Disks run full, and have room again.
    FullDisks,
    /// Nodes sleep for seconds, and go on where they were.
    Pauses,
    /// A node gets a small part of its time, and nothing else is wrong.
    Starvation,
    /// A node is missing, and nothing else is wrong.
    ShortHanded,
    /// The same of a link between two nodes.
    BrokenLink,
    /// The same of a quorum of some cells.
    CellsDown,
    /// There is no other node.
    OneNode,
    /// There are more nodes than cells to lead.
    FewCells,
    /// There are so many that what is seldom in one of them is not in all.
    ManyCells,
    /// All nodes of the cluster lose power at once.
    PowerLoss,
    /// A node comes back with an empty directory.
    Wipe,
    /// And so again, while it is taken in.
    WipedAgain,
    /// A node comes back with an older copy of its directory.
    OldCopies,
    /// A node comes back far behind, and the disks of its peers read slowly.
    Straggler,
    /// Bytes change in the log at rest.
    LogRot,
    /// Bytes change in a snapshot at rest.
    SnapshotRot,
    /// Bytes change in both while their node runs.
    Decay,
    /// A node is started without its log, or without its snapshots.
    Unmounted,
    /// Leaders are cut off from the others, or followers fall behind.
    Partitions,
    /// Frames are lost or late, so that messages between cells are sent again.
    Loss,
    /// Nodes drain: they hand over what they lead, and take nothing meanwhile.
    HandOvers,
    /// The same, now and then, and nothing else happens.
    Leaving,
    /// Nodes come back with a newer program, one by one, and some with the older one again.
    Upgrades,
    /// A node's clock jumps ahead, further than is tolerated.
    ClockJumps,
    /// Snapshots are taken every few entries, and restored.
    Snapshots,
    /// They travel in many pieces, and some are given up on the way.
    SmallPieces,
    /// Statements are so long that most of their lines are in a cell's history, and its volumes on the disk.
    LongStatements,
    /// Segments of the log are so small that old ones are unlinked.
    SmallSegments,
    /// Segments are as small, and snapshots so rare that entries keep many of them.
    RareSnapshots,
    /// Nothing else happens.
    Calm,
    /// What happens seldom happens often.
    Mishaps,
    /// All that can come in pieces does.
    Miniature,
    /// Few calls may be under way in a cell.
    SmallQueues,
    /// More orders than may wait out a bet delay, and nothing else.
    Rush,
    /// So many bets that more waits for a cell that is out of reach than a stream takes.
    Congestion,
    /// References come again: with the same content, with another, and at other nodes.
    Retries,
    /// Clients go away in the middle of their calls, and ask again elsewhere.
    HangUps,
    /// Cancels and cancel-alls while money is on its way.
    CancelsInFunding,
    /// Orders that come when their deadline has passed.
    LateOrders,
    /// Fundings that turn out to be too small, because margin was released meanwhile.
    Pending,
    /// Orders are reduced.
    Reductions,
    FillOrKill,
    /// Accounts and markets with caps that are reached.
    Caps,
    Suspensions,
    /// All markets turn in-play, and their leaders serve the bet delays.
    InPlay,
    /// Markets that suspend themselves at their start.
    ScheduledStarts,
    Heartbeats,
    Removals,
    Settlements,
    /// Settlements of more accounts than one step pays.
    ManySteps,
    DeadHeats,
    /// Accounts with a discount on commission.
    Discounts,
    Resettlements,
    Audits,
    /// A token is stolen, and revoked.
    Thief,
    /// Many ask for the same at once.
    Herds,
    /// Somebody follows the markets' changes.
    Feeds,
    /// Somebody follows them on nodes without a replica.
    Relays,
    /// Cells share Raft groups.
    SharedGroups,
    /// The members change. The plan is that of the `elastic` scenario.
    Elastic,
    /// The cluster is backed up. The plan is that of the `backup` scenario.
    Backup,
    /// The plan is that of the `recovery` scenario.
    Recovery,
    /// The plan is that of the `features` scenario.
    Features,
}

/// A mistake that is known.
#[derive(Clone, Copy, Debug)]
pub struct Exhibit {
    /// As `mistake!` has it.
    pub name: &'static str,
    /// Where in the program it is made.
    pub layer: &'static str,
    pub level: Level,
    /// The oracle that must see it.
    pub oracle: &'static str,
    /// Oracles that may see it first, because the mistake breaks what they watch as well.
    pub also: &'static [&'static str],
    pub needs: &'static [Need],
    /// What is done wrong.
    pub what: &'static str,
}

impl Exhibit {
    /// Whether the oracle is one that is named for the mistake.
    pub fn names(&self, oracle: &str) -> bool {
        self.oracle == oracle || self.also.contains(&oracle)
    }

    /// Who looks for it among cells alone: the reference exchange would see most mistakes before whoever is named.
    pub fn watch(&self) -> Watch {
        if self.names("Reference") { Watch::All } else { Watch::Invariants }
    }
}
