//! Sums the ledgers at a consistent cut while bets flow (Chandy-Lamport). Markers travel through every stream between
//! cells, so each amount is counted exactly once, at rest or in transit.
//!
//! A cell remembers only a few audits, so concurrent audits would evict each other. The leader of the first cell
//! therefore coordinates them, one at a time, and all callers that arrive during one audit share the next.

mod totals;

use std::{
    pin::pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use futures::future::{BoxFuture, FutureExt, Shared, WeakShared};
use stakehold_raft::{CellId, NodeId, reached, timer};

use self::totals::add_up;
use super::{
    failure::Failure,
    replica::{CellReplica, LocalCells},
    router::{
        POLL_PAUSE, Router,
        rpc::{PeerRequest, PeerResponse},
    },
};
use crate::{
    api::{ApiError, Details, Response},
    domain::{command::Command, ledger::audit::AuditPart, sportsbook::HouseTotals},
};

/// Audits begin in this cell, so it knows every audit number in use.
const FIRST: CellId = CellId(0);
/// Limit on one audit, whatever its callers' deadlines.
const TIMEOUT_MAX_MS: u64 = 60_000;
/// Stored audit numbers can have a node in these low bits.
const NODE_BITS: u32 = 12;

type Audited = (Response, Details);
type AuditFuture = BoxFuture<'static, Result<Audited, Failure>>;

pub struct Auditor {
    router: Arc<Router>,
    replicas: LocalCells,
    /// The audit that has not begun yet. All its callers own it: if it ended at the first caller's deadline, a long
    /// queue would never see one finish.
    next: Mutex<Option<WeakShared<AuditFuture>>>,
    /// Held by the running audit.
    running: tokio::sync::Mutex<()>,
}

impl Auditor {
    pub fn new(router: Arc<Router>, replicas: LocalCells) -> Self {
        Self { router, replicas, next: Mutex::default(), running: Default::default() }
    }

    fn next(&self) -> MutexGuard<'_, Option<WeakShared<AuditFuture>>> {
        self.next.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sums the ledgers at a cut taken after this call.
    pub async fn audit(self: &Arc<Self>, good_until: u64) -> Result<Audited, ApiError> {
        loop {
            let within_ms = good_until.saturating_sub(self.router.now_ms());
            let leader = self.router.host.leader_of(FIRST);
            let response = match leader {
                Some(node) if node == self.router.world.node => {
                    self.coordinate(within_ms).await.map(PeerResponse::from)
                }
                _ => self.request_at(FIRST, leader, &PeerRequest::WholeAudit { within_ms }, good_until).await,
            };
            match response {
                Ok(PeerResponse::Response(audit)) => return Ok((audit, Details::default())),
                Ok(PeerResponse::Detailed(audit, details)) => return Ok((audit, details)),
                other => self.before_retry(FIRST, leader, other.err(), good_until).await?,
            }
        }
    }

    /// As the first cell's leader, joins or starts an audit that begins after this call.
    pub async fn coordinate(self: &Arc<Self>, within_ms: u64) -> Result<Audited, Failure> {
        self.led_replica(FIRST)?;
        self.router.with_deadline(self.router.now_ms() + within_ms.min(TIMEOUT_MAX_MS), pin!(self.next_audit())).await
    }

    fn next_audit(self: &Arc<Self>) -> Shared<AuditFuture> {
        let mut next = self.next();
        let joined = next.as_ref().and_then(WeakShared::upgrade);
        reached!("audit.shared", joined.is_some());
        let audit = joined.unwrap_or_else(|| self.clone().run_audit().boxed().shared());
        *next = audit.downgrade();
        audit
    }

    async fn run_audit(self: Arc<Self>) -> Result<Audited, Failure> {
        let _running = self.running.lock().await;
        *self.next() = None;
        let replica = self.led_replica(FIRST)?;
        replica.read_barrier().await?;
        let number = next_number(replica.read(|cell| cell.ledger().last_audit()));
        replica.propose(Command::Marker { audit: number }).await?;
        let audit = self.collect(number, self.router.now_ms() + TIMEOUT_MAX_MS).await;
        // Not `Unavailable`, which would make the caller doubt this cell's leader for another cell's outage.
        audit.map_err(|_| ApiError::Unknown.into())
    }

    async fn collect(&self, audit: u64, good_until: u64) -> Result<Audited, ApiError> {
        let parts = self.router.cells.all().map(|cell| self.part(cell, audit, good_until));
        let (parts, cross, house): (Vec<_>, Vec<i128>, Vec<HouseTotals>) =
            futures::future::try_join_all(parts).await?.into_iter().collect();
        let details = Details { cross: cross.iter().sum(), sportsbook: house.into_iter().sum(), ..Details::default() };
        Ok((Response::Audit(Box::new(add_up(&parts))), details))
    }

    /// Polls one cell for its part until all markers have arrived there. Also returns its income from cross-matching and
    /// its sportsbook.
    async fn part(
        &self,
        cell: CellId,
        audit: u64,
        good_until: u64,
    ) -> Result<(AuditPart, i128, HouseTotals), ApiError> {
        loop {
            let leader = self.router.host.leader_of(cell);
            let response = match leader {
                Some(node) if node == self.router.world.node => self.serve_part(cell, audit),
                _ => self.request_at(cell, leader, &PeerRequest::Audit { cell, audit, begin: false }, good_until).await,
            };
            match response {
                Ok(PeerResponse::Audit(Some(part))) => return Ok((part, 0, HouseTotals::default())),
                Ok(PeerResponse::AuditWith(part, cross, house)) => return Ok((part, cross, house)),
                _ => {}
            }
            if self.is_overtaken(audit) {
                return Err(ApiError::Unavailable);
            }
            self.before_retry(cell, leader, response.err(), good_until).await?;
        }
    }

    /// Whether newer audits evicted this one while this node was paused or partitioned. Waiting on would block the
    /// next.
    fn is_overtaken(&self, audit: u64) -> bool {
        self.replicas.get(FIRST).is_some_and(|replica| replica.read(|cell| cell.ledger().has_forgotten_audit(audit)))
    }

    async fn request_at(
        &self,
        cell: CellId,
        leader: Option<NodeId>,
        request: &PeerRequest,
        until: u64,
    ) -> Result<PeerResponse, Failure> {
        let node = leader.ok_or(Failure::NotLeader(None))?;
        self.router.while_leading(cell, node, pin!(self.router.request(node, request, until))).await
    }

    /// Updates the known leader from a failure and pauses. Fails once the deadline has passed.
    async fn before_retry(
        &self,
        cell: CellId,
        asked: Option<NodeId>,
        failure: Option<Failure>,
        good_until: u64,
    ) -> Result<(), ApiError> {
        match failure {
            Some(Failure::NotLeader(Some(next))) if asked != Some(NodeId(next)) => {
                self.router.remember_leader(cell, NodeId(next));
            }
            Some(Failure::NotLeader(_) | Failure::Api(ApiError::Unavailable)) => {
                asked.into_iter().for_each(|node| self.router.host.doubt_leader(cell, node));
            }
            // The node leads, but is busy or has no result yet.
            Some(Failure::Api(_) | Failure::WalletDown) | None => {}
        }
        if self.router.now_ms() >= good_until {
            return Err(ApiError::Unavailable);
        }
        timer::sleep(POLL_PAUSE).await;
        Ok(())
    }

    fn led_replica(&self, cell: CellId) -> Result<Arc<CellReplica>, Failure> {
        let replica = self.replicas.live(cell)?;
        if !replica.group.is_leader() {
            return Err(Failure::not_leader(self.router.host.leader_of(cell)));
        }
        Ok(replica)
    }

    pub fn serve_part(&self, cell: CellId, audit: u64) -> Result<PeerResponse, Failure> {
        let replica = self.led_replica(cell)?;
        Ok(
            match replica.read(|cell| {
                (cell.audit(audit), cell.ledger().cross_income_at(audit), cell.sportsbook().house_totals_at(audit))
            }) {
                (Some(part), cross, house) if cross != 0 || house != HouseTotals::default() => {
                    PeerResponse::AuditWith(part, cross, house)
                }
                (part, ..) => PeerResponse::Audit(part),
            },
        )
    }
}

/// The next number without node bits. A number with them may already be in use in another cell.
fn next_number(last: u64) -> u64 {
    ((last >> NODE_BITS) + 1) << NODE_BITS
}
