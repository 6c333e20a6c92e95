//! The state of the cluster and the audit as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::api::{AuditView, CellView, ClusterStatus, LedgerView, NodeView, ReplicaView};
use stakehold_raft::topology::{NodeRole, NodeState};
use utoipa::ToSchema;

use super::{
    backup::{BackupStatus, RestoreHold},
    encryption::Encryption,
    mirror, named,
};

mirror! {
    Node = NodeView {
        node: u16,
        /// Increases whenever the node's replicas rejoin under new Raft ids.
        incarnation: u32,
        reachable: bool,
        /// Number of cells that the node leads.
        leads: u32,
        fsyncs: u64,
        log_bytes: u64,
        version: String,
        note: Option<String>,
    }
    optional {
        #[schema(value_type = Option<named::NodeRole>)]
        role: Option<NodeRole>,
        #[schema(value_type = Option<named::NodeState>)]
        state: Option<NodeState>,
        /// Absent if the node did not report it.
        encryption: Option<Encryption>,
    }
}

mirror! {
    Replica = ReplicaView {
        node: u16,
        applied: u64,
        committed: u64,
        /// The state hash at `applied`, in hex. Empty if the state is too large to hash on demand, or is changing.
        digest: String,
        /// The reason, if the replica has halted.
        halted: Option<String>,
    }
}

/// The cells that the answering node leads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LedCells {
    pub cells: Vec<u16>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Outbox {
    /// The destination cell.
    pub to: String,
    pub waiting: u64,
    /// How long the cell's messages have waited without any being acknowledged; the same for all its destinations.
    /// Absent if none waits, or if the answering node has no running replica of the cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Cell {
    pub cell: String,
    /// The cell's Raft group, named after its lowest cell. The cells of a group repeat its leader, term and log
    /// indexes, so a sum of entries must count each group once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    pub leader: Option<u16>,
    pub term: u64,
    pub replicas: Vec<Replica>,
    pub outbox: Vec<Outbox>,
    /// The nodes that vote in its group, whether or not they have reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voters: Option<Vec<u16>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Status {
    pub cluster: String,
    pub nodes: Vec<Node>,
    pub cells: Vec<Cell>,
    /// Number of Raft groups, without that of the meta cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<u16>,
    /// True under `stakehold dev`, whose nodes can be stopped and started. Otherwise absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dev: Option<bool>,
    /// Absent unless a backup has reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,
    /// Present from a restore until the operator resumes the exchange.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<RestoreHold>,
}

impl From<ClusterStatus> for Status {
    fn from(status: ClusterStatus) -> Self {
        let cell = |cell: CellView| Cell {
            cell: cell.cell,
            group: None,
            voters: None,
            leader: cell.leader,
            term: cell.term,
            replicas: cell.replicas.into_iter().map(Into::into).collect(),
            outbox: cell.outbox.into_iter().map(|(to, waiting)| Outbox { to, waiting, age_ms: None }).collect(),
        };
        Self {
            cluster: status.cluster,
            nodes: status.nodes.into_iter().map(Into::into).collect(),
            cells: status.cells.into_iter().map(cell).collect(),
            groups: None,
            dev: None,
            backup: None,
            hold: None,
        }
    }
}

impl From<Status> for ClusterStatus {
    fn from(status: Status) -> Self {
        let cell = |cell: Cell| CellView {
            cell: cell.cell,
            leader: cell.leader,
            term: cell.term,
            replicas: cell.replicas.into_iter().map(Into::into).collect(),
            outbox: cell.outbox.into_iter().map(|outbox| (outbox.to, outbox.waiting)).collect(),
        };
        Self {
            cluster: status.cluster,
            nodes: status.nodes.into_iter().map(Into::into).collect(),
            cells: status.cells.into_iter().map(cell).collect(),
        }
    }
}

mirror! {
    /// A checkpoint of one cell's ledger. The hash for a given number of postings is permanent and equal on all
    /// replicas.
    Ledger = LedgerView {
        cell: String,
        /// Total number of postings.
        postings: u64,
        /// Hash over all postings in order, in hex.
        hash: String,
    }
}

mirror! {
    /// Ledger totals in minor units, taken at a consistent cut without pausing betting.
    Audit = AuditView {
        /// The sum over all accounts of all cells; anything but zero is a bug.
        #[schema(value_type = i64)]
        sum: i128,
        conserved: bool,
        #[schema(value_type = i64)]
        available: i128,
        #[schema(value_type = i64)]
        margin: i128,
        #[schema(value_type = i64)]
        held: i128,
        #[schema(value_type = i64)]
        owed: i128,
        #[schema(value_type = i64)]
        commission: i128,
        #[schema(value_type = i64)]
        rounding: i128,
        #[schema(value_type = i64)]
        clearing: i128,
        #[schema(value_type = i64)]
        in_flight: i128,
        /// Deposits minus withdrawals.
        #[schema(value_type = i64)]
        external: i128,
        cells: u32,
        /// Each cell's ledger at the cut. The ledgers of a later audit extend these.
        #[schema(value_type = Vec<Ledger>)]
        ledgers: Vec<LedgerView>,
        /// One message per violated invariant; normally empty.
        problems: Vec<String>,
    }
    derived {
        /// Conditions that need the operator's attention although the ledgers balance.
        #[serde(default)]
        warnings: Vec<String> = debt_warning(owed, &format!("{} minor units", owed.abs())).into_iter().collect()
    }
    optional {
        /// The part of `rounding` that is the house's income from cross-matching.
        #[schema(value_type = Option<i64>)]
        cross: Option<i128>,
        /// The sportsbook at the cut. Its `stakes` are part of `margin`, and its `result` is part of `rounding`.
        sportsbook: Option<super::sportsbook::SportsbookTotals>,
        worst_case: Option<WorstCase>,
    }
}

/// What the house could lose although the ledgers balance, in minor units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WorstCase {
    /// The returns less the stakes, if every open ticket wins.
    #[schema(value_type = i64)]
    pub ticket_risk: i128,
    /// What accounts owe.
    #[schema(value_type = i64)]
    pub debt: i128,
    /// What corrections could collect for markets and tickets that are not final, beyond the accounts' available
    /// balances. It is read just after the cut. Null if a cell did not answer in time.
    #[schema(value_type = Option<i64>)]
    pub unrecoverable_winnings: Option<i128>,
    /// The sum of the known parts.
    #[schema(value_type = i64)]
    pub total: i128,
}

/// The audit's warning if accounts are in debt; `amount` is the debt in the reader's units.
pub fn debt_warning(owed: i128, amount: &str) -> Option<String> {
    (owed != 0).then(|| {
        format!(
            "Accounts owe {amount} after non-runners or corrected results. The operator bears this debt until they \
             pay it; the list of accounts shows which ones owe."
        )
    })
}
