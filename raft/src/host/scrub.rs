//! Reads the log and the snapshots back now and then, and has what is damaged written anew from memory.
//!
//! Otherwise they are read only when a node starts, and damage costs the replica then. Over months it could gather unseen
//! on two nodes, and one power cut would end a cell for good. A node that runs has all of both in memory: it has lost
//! nothing, needs no peer, and goes on voting. The histories are not in memory, and are left to [`super::volumes`].

use std::sync::Weak;

use super::Host;
use crate::{machine::Machine, mistake, reached, snapshots::SnapshotError, timer};

pub(super) async fn scrub<M: Machine>(host: Weak<Host<M>>) {
    while let Some(every) = host.upgrade().map(|host| host.config.scrub_every) {
        timer::sleep(every).await;
        let Some(host) = host.upgrade() else { return };
        if !mistake!("scrub.log_left_out") {
            // Who has entries in a segment that is given up is asked by `compact` to let go of them.
            host.wal.scrub().await;
        }
        for (cell, group) in host.groups.iter().filter(|_| !mistake!("scrub.snapshots_left_out")) {
            match (host.snapshots.scrub(cell.0).await, group.engine().filter(|_| !group.is_halted())) {
                (Ok(()), _) => {}
                (Err(damage @ SnapshotError::Damaged { .. }), Some(engine)) => {
                    reached!("scrub.snapshot_damaged");
                    tracing::error!(%cell, "{damage}: it is written anew; look at the disk");
                    engine.make_snapshot().await;
                }
                (Err(error), _) => tracing::warn!(%cell, %error, "a snapshot could not be read back"),
            }
        }
    }
}
