//! Periodically reads back the log and snapshots, and rewrites corrupt data from memory.
//!
//! Otherwise they are read only at start-up, when corruption costs the replica its data. Over months it could
//! accumulate unnoticed on two nodes, and one power failure would destroy a cell. A running node has both in memory, so
//! it repairs them without a peer and keeps voting. Histories are not in memory; [`super::volumes`] repairs those.

use std::sync::Weak;

use super::Host;
use crate::{machine::Machine, reached, snapshots::SnapshotError, timer};

pub(super) async fn scrub<M: Machine>(host: Weak<Host<M>>) {
    while let Some(every) = host.upgrade().map(|host| host.config.scrub_every) {
        timer::sleep(every).await;
        let Some(host) = host.upgrade() else { return };
        // `compact` later clears out the entries that pin a corrupt segment.
        host.wal.scrub().await;
        for (cell, group) in &host.local().groups {
            match (host.snapshots.scrub(cell.0).await, group.engine().filter(|_| !group.is_halted())) {
                (Ok(()), _) => {}
                (Err(damage @ SnapshotError::Damaged { .. }), Some(engine)) => {
                    reached!("scrub.snapshot_damaged");
                    tracing::error!(%cell, "{damage}: rewriting it; check the disk");
                    engine.make_snapshot().await;
                }
                (Err(error), _) => tracing::warn!(%cell, %error, "a snapshot could not be read back"),
            }
        }
    }
}
