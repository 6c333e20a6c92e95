//! The public paths of `stakehold_raft`. Each module has a block, so that equal names do not collide.

#[rustfmt::skip]
const _: () = {
    { use stakehold_raft::{CellId, Cells, Group, Grouping, Host, HostConfig, Machine, NodeId, Out, RaftId, backup, disk,
        grouping, history, host, ids, journal, kept, limit, machine, meta, mistake, node_random, placement, plain,
        points, reached, replica, seal, seam, seldom, snapshots, taken_in, timer, topology, wal, wall_clock}; }
    { use stakehold_raft::backup::{BackupError, Catalog, Cut, Executed, MemoryStore, Period, Progress, Pruned, Restored,
        Shipper, ShipperConfig, Source, Store, Verified, prune, restore, verify}; }
    { use stakehold_raft::disk::{Faults, MemDisk, OpenError, RealDisk}; }
    { use stakehold_raft::grouping::Grouping; }
    { use stakehold_raft::history::{Gather, History, Place, VolumeHash, entry, hash}; }
    { use stakehold_raft::host::{CellStatus, Cluster, ClusterConfig, Effects, EffectsError, Group, Halted, Host,
        HostConfig, HostError, HostStatus, Leadership, LogStatus, MeshStatus, Overview, Proposal, ProposeError,
        ReadError, Replier, RequestError, Role, SeedError, Subscription, formats, seed_node}; }
    { use stakehold_raft::host::formats::FIRST; }
    { use stakehold_raft::ids::{CellId, Cells, NodeId, RaftId, kind}; }
    { use stakehold_raft::ids::kind::{ACCOUNT, EVENT, USER_NAME}; }
    { use stakehold_raft::journal::{FIRST_VOLUME, Journal, Page, Position, PositionError, Read, Volume}; }
    { use stakehold_raft::machine::{Chunks, Coming, LOOK_AHEAD, Machine, Out, Stamp}; }
    { use stakehold_raft::meta::{Founding, FrozenWithMeta, Member, Meta, MetaCommand, MetaOr, MetaVerdict, Record,
        WithMeta}; }
    { use stakehold_raft::placement::{Member, Placement, place}; }
    { use stakehold_raft::plain::{read, write}; }
    { use stakehold_raft::points::{EntryId, Hooks, Kept, Vote, Witness, applied, applied_in_group, applying, attach,
        detach, halts, is_miniature, kept, members, mistake, node_random, now_ms, reached, sealed, seldom, split,
        taken_in, timer, waits}; }
    { use stakehold_raft::replica::{Ack, Applied, Batch, CONGESTED_AT, Delivery, FrozenReplica, Item, Origin, Outcome,
        Receipt, Replica}; }
    { use stakehold_raft::seal::{FileCounts, Key, KeyId, KeyUsage, Keyring, OVERHEAD, Place, SealError, Sealer}; }
    { use stakehold_raft::seam::{Class, Clock, Disk, Entropy, Fate, Inbound, Transport, World}; }
    { use stakehold_raft::snapshots::{SnapshotError, SnapshotMeta, SnapshotStore, Writer}; }
    { use stakehold_raft::timer::{Sleep, Timeout, sleep, sleep_until, timeout, timeout_at}; }
    { use stakehold_raft::topology::{Applicant, Change, GroupPlan, Hash, JoinToken, MoveReason, NODES_MAX, Node,
        NodeReport, NodeRole, NodeState, Observed, Refusal, RefusalKind, ReplicaReport, Settings, SettingsChange,
        Survive, TOKEN_USES_MAX, Task, TaskKind, TaskReport, Topology, check_zone}; }
    { use stakehold_raft::wal::{Done, Group, GroupState, LogEntry, Position, Record, Recovered, Wal, WalConfig,
        WalError, WalStats}; }
};
