//! Executes writes on the cells that this node leads.
//!
//! [`requests`] turns a call into commands or orders. They pass [`admission`] control and [`pacing`], and go to a [`market`] or
//! [`wallet`] actor of the cell's [`CellLeader`]. An [`order`] is a plain state in its [`order_call`]. A [`pass`] moves it
//! on, and gets its money through [`funding`]. [`actor`] runs the actors on ractor, and [`supervisor`] activates and restarts them.
//! [`direct`] carries the node's own requests, for [`logins`] and [`admin`]. [`background`] paces long jobs.
//!
//! ractor's mailboxes are unbounded, so a caller takes a permit before it sends a message.

mod actor;
mod admin;
mod admission;
mod alarms;
mod arrival;
pub mod background;
mod backlog;
pub mod cancel;
pub mod cell;
mod command;
mod creation;
pub mod deadline;
mod decisions;
pub mod direct;
mod formats;
pub mod funding;
mod in_flight;
pub mod instructions;
mod logins;
pub mod maintenance;
mod market;
mod order;
mod order_call;
mod orphans;
mod pacing;
mod pass;
mod payments;
mod rejected_fundings;
mod reply;
pub mod requests;
mod resting;
mod sportsbook;
mod staff_payouts;
mod supervisor;
mod verdicts;
mod wallet;

use std::{
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::Duration,
};

use smallvec::SmallVec;
use stakehold_raft::reached;

use self::{
    actor::Entity, backlog::Backlog, cell::CellLeader, market::MarketActor, pacing::Pacing, wallet::WalletActor,
};
use super::{
    failure::Failure,
    limits::Limits,
    replica::{CellReplica, LocalCells},
    router::Router,
};
use crate::{api::ApiError, domain::types::AccountId};

const DISK_FULL_RETRY_MS: u64 = 1_000;

/// A list that does not allocate for its first item.
type MostlyOne<T> = SmallVec<T, 1>;

/// The [`CellLeader`]s of this node, and the router by which they reach other cells.
pub struct Leaders {
    router: Arc<Router>,
    pub local: LocalCells<CellLeader>,
    pub turns: Arc<background::Turns>,
    backlog: Backlog,
    pacing: Pacing,
    pub(super) resting: resting::RestingLimit,
    release_wait: Duration,
    has_unpaid_withdrawals: OnceLock<bool>,
}

impl Leaders {
    pub fn new(router: Arc<Router>, limits: &Limits) -> Self {
        let local = LocalCells::default();
        let (backlog, pacing) = (Backlog::new(limits, router.cells), Pacing::new(limits));
        Self {
            router,
            local,
            turns: Arc::default(),
            backlog,
            pacing,
            resting: resting::RestingLimit::new(limits.resting_orders),
            release_wait: Duration::from_millis(limits.cancel_wait_ms),
            has_unpaid_withdrawals: OnceLock::new(),
        }
    }

    pub fn actor_restarts(&self) -> [(&'static str, u64); 2] {
        [
            (MarketActor::KIND, self.local.iter().map(|leader| leader.markets.restarts()).sum()),
            (WalletActor::KIND, self.local.iter().map(|leader| leader.wallets.restarts()).sum()),
        ]
    }

    /// Waits briefly for the account's wallet to credit the money that a cell has released so far. False on timeout.
    async fn wait_for_releases(&self, from: &CellReplica, account: AccountId) -> bool {
        from.flush_outbox(self.router.wallet_cell(account), self.release_wait).await
    }

    /// Rejects orders on a full disk. The reserve is for cancels, settlement and money in transit.
    fn check_disk_space(&self) -> Result<(), Failure> {
        if self.router.host.disk_is_full() {
            reached!("busy.disk_full");
            return Err(ApiError::DiskFull { retry_after_ms: DISK_FULL_RETRY_MS }.into());
        }
        Ok(())
    }
}

/// Ignores poisoning, so that one actor's panic does not spread to the others.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
