//! Lets `stakehold found` give a running, empty node its founding permit.
//!
//! An orchestrator cannot hand out a permit safely, because it would hand it out again for a wiped volume. Here each
//! node asks all founders itself, over the mesh, and founds only if none of them has data. All nodes check before any
//! founds, since the first ones would otherwise have data when the last ones ask. In between a node does
//! not ask to rejoin, since the first ones would take it in under an incarnation that its founding then falls behind.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use futures::future::{BoxFuture, join_all};
use hyper::StatusCode;
use stakehold_actors::domain::cell::Cell;
use stakehold_raft::{CellId, NodeId, host::Cluster};
use subtle::ConstantTimeEq as _;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::{
    frontend::service::founding::Founder,
    identity::founding::{Founding, token_hash},
    protocol::{json::founding::FoundingState, problem::Problem},
    sys::threads::hop,
};

const PREPARED_FOR: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct NodeFounder(Arc<Shared>);

struct Shared {
    cluster: Arc<Cluster<Cell>>,
    founding: Founding,
    /// Whether the node started without data and without a permit.
    needs_permit: bool,
    prepared_at: Mutex<Option<Instant>>,
    restart: CancellationToken,
}

impl NodeFounder {
    /// Cancels `restart` when the node is to restart with a permit.
    pub fn new(
        cluster: Arc<Cluster<Cell>>,
        founding: Founding,
        needs_permit: bool,
        restart: CancellationToken,
    ) -> Self {
        Self(Arc::new(Shared { cluster, founding, needs_permit, prepared_at: Mutex::default(), restart }))
    }
}

impl Founder for NodeFounder {
    fn accepts(&self, token: &str) -> bool {
        token_hash(token).as_bytes().ct_eq(self.0.founding.operator_token_hash.as_bytes()).into()
    }

    fn prepare(&self) -> BoxFuture<'static, FoundingState> {
        let this = self.0.clone();
        hop::call(async move {
            let founders: Vec<u16> = this.founding.members.iter().map(|member| member.id.0).collect();
            let reports = join_all(founders.iter().map(|id| this.cluster.report_of(NodeId(*id)))).await;
            let (mut with_data, mut silent) = (Vec::new(), Vec::new());
            for (id, report) in founders.iter().zip(reports) {
                match report {
                    Some(report)
                        if report.version > 0 || report.replicas.values().any(|replica| replica.applied > 0) =>
                    {
                        with_data.push(*id);
                    }
                    // A report omits a replica that has halted or has only just started.
                    Some(report) if report.replicas.contains_key(&CellId::META) => {}
                    _ => silent.push(*id),
                }
            }
            let is_empty = with_data.is_empty() && silent.is_empty();
            *this.prepared_at.lock().unwrap_or_else(PoisonError::into_inner) = is_empty.then(Instant::now);
            if !this.restart.is_cancelled() {
                this.cluster.host().pause_rejoining(if is_empty { PREPARED_FOR } else { Duration::ZERO });
            }
            let (cluster, node) = (this.founding.cluster.to_string(), this.cluster.host().node().0);
            FoundingState { cluster, node, founders, with_data, silent }
        })
    }

    fn commit(&self) -> BoxFuture<'static, Result<(), Problem>> {
        let this = self.0.clone();
        hop::call(async move {
            let prepared_at = *this.prepared_at.lock().unwrap_or_else(PoisonError::into_inner);
            if prepared_at.is_none_or(|at| at.elapsed() > PREPARED_FOR) {
                let message = "This node has not seen all founders empty within the last minute.";
                return Err(Problem::new(StatusCode::CONFLICT, "CHANGE_REFUSED", message));
            }
            // A node that has begun to receive entries goes on rejoining.
            if this.needs_permit && this.cluster.host().replicas().all(|replica| replica.status().last_log == 0) {
                this.cluster.host().pause_rejoining(PREPARED_FOR);
                this.restart.cancel();
            }
            Ok(())
        })
    }
}
