//! Audits during an upgrade, while the first cell's leader runs a release that does not coordinate them. Each node
//! then runs its own, numbered as in that release: by time and node id.

use std::sync::atomic::Ordering;

use stakehold_raft::{host::CellStatus, timer};

use super::{Audited, Auditor, NODE_BITS, next_number};
use crate::{api::ApiError, domain::cell::Cell, shell::router::POLL_PAUSE};

impl Auditor {
    pub(super) async fn legacy_audit(&self, good_until: u64) -> Result<Audited, ApiError> {
        // Cells keep only the highest numbers, so the time must be neither ahead of the cluster nor behind the cells.
        let cell_times = self.replicas.iter().map(|replica| replica.group.read(|state| state.stamp() + 1));
        let by_time = cell_times.fold(self.router.host.now_ms(), u64::max) << NODE_BITS;
        let node = u64::from(self.router.world.node.0) % (1 << NODE_BITS);
        let last = self.last_local_audit(good_until).await?;
        self.legacy_number.fetch_max(by_time.max(next_number(last)), Ordering::Relaxed);
        let number = self.legacy_number.fetch_add(1 << NODE_BITS, Ordering::Relaxed);
        self.collect(number + node, true, good_until).await
    }

    /// The highest audit number that the local cells know. Cell time stands still after the clock is set back, so
    /// without this a restarted node could reuse a number and receive that old audit's totals.
    async fn last_local_audit(&self, good_until: u64) -> Result<u64, ApiError> {
        let mut last = 0;
        for replica in self.replicas.iter() {
            let group = &replica.group;
            let logged = group.status().last_log;
            let lags = |now: CellStatus| now.halted.is_none() && now.applied < logged.min(now.last_log);
            while group.read(|replica| replica.stamp()) > self.router.host.now_ms() && lags(group.status()) {
                if self.router.now_ms() >= good_until {
                    return Err(ApiError::Unavailable);
                }
                timer::sleep(POLL_PAUSE).await;
            }
            last = last.max(replica.read(Cell::last_audit));
        }
        Ok(last)
    }
}
