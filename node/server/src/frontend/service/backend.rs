//! The front ends' interface to the node: calls, feeds, tokens, health and metrics. The gateway implements it, and
//! tests wrap that.

use std::sync::Arc;

use futures::{future::BoxFuture, stream::BoxStream};
use stakehold_actors::{
    api::{
        ApiError, BookView, Call, Details, MarketDelta, Principal, Response,
        journal::{JournalError, JournalRead},
        stats::ClusterStats,
    },
    domain::{
        customers::login::{LoginOutcome, LoginRequest},
        listing::catalogue::MarketState,
        oversight::{AdminOutcome, AdminRequest},
        sportsbook::HouseTotals,
        types::MarketId,
    },
    shell::{Applied, settings::Electorate},
};
use stakehold_raft::{CellId, Cells, NodeId, journal::Page, seal::KeyUsage, topology::Topology};

/// A node as its front ends see it. Many tasks call it concurrently, so methods must be cheap and must not block.
///
/// Calls come from any front-end thread. The exceptions are health, metrics and [`knows_tokens`](Self::knows_tokens),
/// which combine several of Raft's states and are read on the working thread.
pub trait Backend: Send + Sync + 'static {
    /// Routes a call to the cell's leader. Resolves by the call's `good_until` plus the market's bet delay.
    /// `reason` is for the record of acts, and may be empty.
    fn call(&self, call: Call, reason: &str) -> BoxFuture<'static, Result<(Response, Details), ApiError>>;

    /// A market's current book and definition, and all later changes.
    ///
    /// # Errors
    /// `UNKNOWN_MARKET`, or `Unavailable` if no replica of the market is reachable.
    fn feed(&self, market: MarketId) -> BoxFuture<'static, Result<MarketFeed, ApiError>>;

    /// The cells' journals, if this backend keeps any.
    fn journal(&self) -> Option<Arc<dyn JournalSource>> {
        None
    }

    /// The numbers of records and of retained closed volumes in each local cell's journal.
    fn journal_sizes(&self) -> Vec<(CellId, u64, u64)> {
        Vec::new()
    }

    /// The members and Raft groups, if this backend replicates its cells.
    fn topology(&self) -> Option<Arc<Topology>> {
        None
    }

    /// The number of orders that each local cell has not archived.
    fn orders_in_memory(&self) -> Vec<(CellId, u64)> {
        Vec::new()
    }

    /// This node's files by encryption key, if this backend has any.
    fn key_usage(&self) -> Option<KeyUsage> {
        None
    }

    /// As [`key_usage`](Self::key_usage), for any member that answers.
    fn key_usage_of(&self, _node: NodeId) -> BoxFuture<'_, Option<KeyUsage>> {
        Box::pin(async { None })
    }

    /// The cluster's activity in the last `seconds`.
    fn stats(&self, _seconds: u64) -> BoxFuture<'_, Result<ClusterStats, ApiError>> {
        Box::pin(async { Err(ApiError::Unavailable) })
    }

    /// Reads or changes a login, without checking rights.
    fn login(&self, _request: LoginRequest) -> BoxFuture<'_, Result<LoginOutcome, ApiError>> {
        Box::pin(async { Err(ApiError::Invalid("This node keeps no logins.".into())) })
    }

    /// Reads or changes staff, policy, approvals or restrictions, without checking rights.
    fn admin(&self, _request: AdminRequest) -> BoxFuture<'_, Result<AdminOutcome, ApiError>> {
        Box::pin(async { Err(ApiError::Invalid("This node keeps no staff or acts.".into())) })
    }

    /// The cluster's cells, once this node has the founding record.
    fn cells(&self) -> Option<Cells> {
        None
    }

    /// The number of proposals that wait for approval in each local cell.
    fn pending_approvals(&self) -> Vec<(CellId, u64)> {
        Vec::new()
    }

    /// The number of open markets in each local cell whose offer is not quoted in full.
    fn withheld_offers(&self) -> Vec<(CellId, u64)> {
        Vec::new()
    }

    /// The numbers of open cases, of holds, and of accounts with a time-out or exclusion in each local cell.
    fn integrity_counts(&self) -> Vec<(CellId, [u64; 3])> {
        Vec::new()
    }

    /// In each local cell, the feeds' heartbeats that are armed and the number of expiries so far.
    fn feed_counts(&self) -> Vec<(CellId, (u64, u64))> {
        Vec::new()
    }

    /// In each local cell, the corrections so far and the debts that hold gains.
    fn correction_counts(&self) -> Vec<(CellId, (u64, u64))> {
        Vec::new()
    }

    /// In each local cell, the results that rest and those of them that wait for a confirmation.
    fn result_counts(&self) -> Vec<(CellId, (u64, u64))> {
        Vec::new()
    }

    /// For each local replica, the matches that wait to be voided or kept.
    fn moved_matches(&self) -> Vec<(CellId, u64)> {
        Vec::new()
    }

    /// The identities that wait for a decision in each local cell.
    fn identities_pending(&self) -> Vec<(CellId, u64)> {
        Vec::new()
    }

    /// The sportsbook's position in each local cell.
    fn house_totals(&self) -> Vec<(CellId, HouseTotals)> {
        Vec::new()
    }

    /// The cluster's settings as this node applies them. With `None`, the defaults apply.
    fn settings(&self) -> Option<Arc<Applied>> {
        None
    }

    fn has_unwatched_staff(&self) -> bool {
        false
    }

    fn electorate(&self) -> Electorate {
        Electorate::default()
    }

    /// The cluster's key for stream tickets, once one has been issued.
    fn ticket_key(&self) -> Option<[u8; 32]> {
        None
    }

    /// As [`ticket_key`](Self::ticket_key), but creates the key on first use.
    fn ensure_ticket_key(&self) -> BoxFuture<'_, Result<[u8; 32], ApiError>> {
        Box::pin(async { self.ticket_key().ok_or(ApiError::Unavailable) })
    }

    /// Looks up a token hash in this node's copy of the replicated token records.
    fn principal(&self, token_hash: &[u8; 32]) -> Option<Principal>;

    /// Whether a miss in [`principal`](Self::principal) is conclusive. False while a restarted node catches up.
    fn knows_tokens(&self) -> bool {
        true
    }

    /// Whether the token records were current within the last few seconds. False on a partitioned or lagging node.
    fn has_token_lease(&self) -> bool;

    /// Waits for the token lease. Fails with `Unavailable` if that takes longer than an election.
    fn wait_for_token_lease(&self) -> BoxFuture<'static, Result<(), ApiError>>;

    /// Commits a token's hash; other nodes learn it within their replication lag. Fails with `Forbidden` if the
    /// requesting token, `by`, has been revoked.
    fn issue_token(
        &self,
        principal: Principal,
        hash: [u8; 32],
        by: [u8; 32],
    ) -> BoxFuture<'static, Result<(), ApiError>>;

    /// Revokes all of a principal's tokens except `but`; other nodes follow within their replication lag. Fails with
    /// `Forbidden` if `but` has itself been revoked.
    fn revoke_tokens(&self, principal: Principal, but: Option<[u8; 32]>) -> BoxFuture<'static, Result<(), ApiError>>;

    /// Readiness: whether the node should receive traffic. The error gives the reason.
    fn ready(&self) -> Result<(), String>;

    /// Whether all replicas here vote and are current. The error names one that is not.
    fn caught_up(&self) -> Result<(), String> {
        Ok(())
    }

    /// Liveness: false means that the process should be restarted.
    fn live(&self) -> bool;

    fn gauges(&self) -> Gauges;

    /// Number of actors restarted after a panic since the node started, by kind: `market` or `wallet`.
    fn actor_restarts(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }
}

/// Unfiltered access to the journals of all cells.
pub trait JournalSource: Send + Sync + 'static {
    /// `None` until this node has the cluster's founding record.
    fn cluster(&self) -> Option<ClusterInfo>;

    fn read(&self, cell: CellId, read: JournalRead) -> BoxFuture<'_, Result<Page, JournalError>>;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterInfo {
    pub id: String,
    pub cells: Cells,
}

/// An image or delta, and the definition that comes with it.
pub type Defined<T> = (T, Option<Arc<MarketState>>);

/// A book image and the deltas after it. Sequence numbers continue from the image's without gaps.
pub struct MarketFeed {
    pub image: Defined<BookView>,
    pub deltas: BoxStream<'static, Result<Defined<MarketDelta>, Lagged>>,
}

impl std::fmt::Debug for MarketFeed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MarketFeed").field("image", &self.image).finish_non_exhaustive()
    }
}

/// The reader was too slow and missed deltas. It must open a new feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lagged;

/// The backend's metrics.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Gauges {
    /// Time from proposal to commit on cells this node leads.
    pub commit_latency: Distribution,
    pub cells: Vec<CellGauges>,
    /// Name and depth of each mailbox or channel.
    pub queues: Vec<(String, u64)>,
    /// Conditions that impair the node as a leader, and whether each is active.
    pub troubles: Vec<(&'static str, bool)>,
    pub fsyncs: u64,
    pub log_bytes: u64,
    /// Number of times that a log segment, snapshot or volume was found corrupt.
    pub disk_damage: u64,
}

/// One cell as this node's replica sees it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CellGauges {
    pub cell: String,
    pub leads: bool,
    /// Committed and not yet applied here, in log entries.
    pub apply_lag: u64,
    /// Number of unacknowledged messages to other cells; `outbox_age_ms` is the age of the oldest.
    pub outbox_depth: u64,
    pub outbox_age_ms: u64,
    /// Money in those messages, in minor units (collections are negative).
    pub in_flight: i64,
    /// The sum over the cell's accounts and its open transit balances; anything but 0 is a bug.
    pub conservation: i64,
    /// Total debt of the cell's accounts, in minor units.
    pub owed: i64,
    pub halted: bool,
    /// Version of the cell's encoding and rules. Rises once all nodes support a newer one.
    pub format: u16,
}

/// A Prometheus histogram.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Distribution {
    pub sum_seconds: f64,
    pub count: u64,
    /// Upper bound in seconds and non-cumulative count of each bucket, in ascending order.
    pub buckets: Vec<(f64, u64)>,
}
