//! For how long a node may go by the tokens that its replica of the meta cell has.
//!
//! A replica that is cut off, has halted or cannot write still has those that were revoked since, while its node may
//! well reach the cells that hold money. That it hears a leader proves nothing: both may be in a minority. So a node
//! asks again and again how far the meta cell has come, a quorum confirms the answer, and when its replica has come as
//! far it has a lease. That counts from the question, and outlasts an election.

use std::{
    pin::pin,
    sync::{
        Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use stakehold_raft::{CellId, mistake, timer};

use super::{
    exchange::{Exchange, RETRY},
    wire::{Answer, Ask, Failure},
};
use crate::api::ApiError;

/// A lease lasts so long, or for so many of the longest election timeouts if that is more.
const LEASE: Duration = Duration::from_secs(5);
const ELECTIONS: u32 = 10;
/// So often it is renewed while it lasts.
const RENEWALS: u32 = 5;

/// When it ends, by both clocks: the steady one stands still while a machine is suspended, and the other may be set back.
#[derive(Debug, Default)]
pub(super) struct TokenLease {
    steady_ns: AtomicU64,
    wall_ms: AtomicU64,
}

impl Exchange {
    /// Whether this node knows of every revocation that is older than a lease.
    pub fn has_token_lease(&self) -> bool {
        let (clock, TokenLease { steady_ns, wall_ms }) = (&self.world.clock, &self.token_lease);
        let lasts = clock.monotonic_ns() < steady_ns.load(Ordering::Acquire)
            && clock.now_ms() < wall_ms.load(Ordering::Acquire);
        lasts || mistake!("token.good_for_ever_where_cut_off")
    }

    /// Waits until it [does](Self::has_token_lease), as long as a call waits for a leader.
    ///
    /// # Errors
    /// Unavailable, when that is in vain.
    pub async fn wait_for_token_lease(&self) -> Result<(), ApiError> {
        let mut patience = self.patience(CellId::META);
        while !self.has_token_lease() {
            if patience.is_over() {
                return Err(ApiError::Unavailable);
            }
            timer::sleep(RETRY).await;
        }
        Ok(())
    }

    /// Tries once. Whether there is a new lease.
    async fn renew_token_lease(&self, lease: Duration) -> bool {
        let steady_ns = self.world.clock.monotonic_ns() + lease.as_nanos() as u64;
        let wall_ms = self.world.clock.now_ms() + lease.as_millis() as u64;
        let renewed = matches!(timer::timeout(lease, pin!(self.catch_up_with_meta(wall_ms))).await, Ok(Some(())));
        if renewed {
            self.token_lease.steady_ns.store(steady_ns, Ordering::Release);
            self.token_lease.wall_ms.store(wall_ms, Ordering::Release);
            self.outages.of(CellId::META).end();
        }
        renewed
    }

    /// Waits until this replica has all that the meta cell has committed by now. None if nobody can say what that is.
    pub(super) async fn catch_up_with_meta(&self, good_until: u64) -> Option<()> {
        let (meta, leader) = (self.host.live_cell(CellId::META)?, self.host.leader_of(CellId::META)?);
        if leader == self.world.node {
            return self.meta_here(&Ask::MetaIndex).await.ok().map(|_| ());
        }
        let asked = pin!(self.ask(leader, &Ask::MetaIndex, good_until));
        let index = match self.while_leading(CellId::META, leader, asked).await.ok()? {
            Answer::Meta(index) => index,
            // While a cluster is upgraded, to hear such a leader has to do.
            Answer::Failed(failure) if failure == Failure::question_not_known() => {
                return self.knows_tokens().then_some(());
            }
            _ => return None,
        };
        while meta.status().applied < index && !mistake!("tokens.known_while_behind") {
            timer::sleep(RETRY).await;
        }
        Some(())
    }
}

/// Renews the lease for as long as the exchange lives.
pub(super) async fn keep(exchange: Weak<Exchange>) {
    loop {
        let Some(exchange) = exchange.upgrade() else { return };
        let config = exchange.host.config();
        let lease = LEASE.max(config.election.1 * ELECTIONS);
        let pause = if exchange.renew_token_lease(lease).await { lease / RENEWALS } else { config.heartbeat };
        drop(exchange);
        timer::sleep(pause).await;
    }
}
