//! Audits during an upgrade, while the first cell is led by a program that makes none for others. Then each node makes
//! its own, and numbers them as that program does: by the time, and by itself.

use std::sync::atomic::Ordering;

use stakehold_raft::{host::CellStatus, mistake};

use super::{NODE_BITS, number_behind};
use crate::{
    api::{ApiError, Response},
    domain::cell::Cell,
    shell::exchange::Exchange,
};

impl Exchange {
    pub(super) async fn audit_alone(&self, good_until: u64) -> Result<Response, ApiError> {
        // Cells know the highest numbers only: so not the time of a clock that runs ahead, nor one before theirs.
        let seen = self.desks.values().map(|desk| desk.group().read(|replica| replica.stamp() + 1));
        let mut number = seen.fold(self.host.now_ms(), u64::max) << NODE_BITS;
        if !mistake!("audit.alone_goes_by_the_time") {
            let known = self.last_audit_here(good_until).await?;
            self.auditor.own.fetch_max(number.max(number_behind(known)), Ordering::Relaxed);
            number = self.auditor.own.fetch_add(1 << NODE_BITS, Ordering::Relaxed);
        }
        self.collect(number + u64::from(self.world.node.0) % (1 << NODE_BITS), true, good_until).await
    }

    /// The highest number that the cells here know. While their time stands still, ahead of a clock that was set back, a
    /// node that has restarted would come to a number of its last life, and be told the books of then.
    async fn last_audit_here(&self, good_until: u64) -> Result<u64, ApiError> {
        let mut last = 0;
        for desk in self.desks.values() {
            let group = desk.group();
            let logged = group.status().last_log;
            let lags = |now: CellStatus| now.halted.is_none() && now.applied < logged.min(now.last_log);
            while group.read(|replica| replica.stamp()) > self.host.now_ms() && lags(group.status()) {
                if self.world.clock.now_ms() >= good_until {
                    return Err(ApiError::Unavailable);
                }
                self.breathe().await;
            }
            last = last.max(desk.read(Cell::last_audit));
        }
        Ok(last)
    }
}
