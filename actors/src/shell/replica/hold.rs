//! The hold on a restored exchange: no withdrawal, settlement or finalisation until the operator resumes it.
//!
//! It is a record in the meta cell's first snapshot. A node that can authenticate a call has that snapshot, so it
//! cannot miss the hold. A second record, the [`Gap`], says which payments the providers must supply.

use serde::{Deserialize, Serialize};
use stakehold_raft::{
    CellId,
    machine::Stamp,
    meta::{Meta, MetaCommand},
    plain,
};

use super::ExchangeHost;

const SPACE: &str = "restore";
const KEY: &[u8] = b"hold";
const GAP_KEY: &[u8] = b"gap";

/// Where a restored exchange comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// The id of the cluster that was backed up.
    pub cluster: String,
    /// The time to which it was restored.
    pub at: Stamp,
}

impl Hold {
    /// According to the local replica.
    pub(in crate::shell) fn read(host: &ExchangeHost) -> Option<Self> {
        let meta = host.cell(CellId::META)?;
        meta.read(|replica| plain::read(&replica.machine().meta().record(SPACE, KEY)?.value).ok())
    }

    /// Whether there is a hold, or the local replica is still empty and cannot tell.
    pub(in crate::shell) fn may_apply(host: &ExchangeHost) -> bool {
        host.cell(CellId::META).is_some_and(|meta| meta.status().applied == 0) || Self::read(host).is_some()
    }

    pub(in crate::shell) fn begin(&self) -> MetaCommand {
        MetaCommand::Put { space: SPACE.into(), key: KEY.into(), value: plain::write(self, Vec::new()), expect: None }
    }

    pub(in crate::shell) fn end() -> MetaCommand {
        MetaCommand::Remove { space: SPACE.into(), key: KEY.into() }
    }
}

/// The time from which a restored exchange may lack payments that its providers have. It is closed by the first
/// complete reconciliation that begins after the resume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::shell) struct Gap {
    pub since: Stamp,
    /// Whether the restored cells have used a provider, which the new nodes' settings may still lack.
    pub had_provider: bool,
    pub is_reconciled: bool,
}

impl Gap {
    pub fn of(meta: &Meta) -> Option<Self> {
        plain::read(&meta.record(SPACE, GAP_KEY)?.value).ok()
    }

    pub fn put(self) -> MetaCommand {
        let value = plain::write(&self, Vec::new());
        MetaCommand::Put { space: SPACE.into(), key: GAP_KEY.into(), value, expect: None }
    }

    pub fn close() -> MetaCommand {
        MetaCommand::Remove { space: SPACE.into(), key: GAP_KEY.into() }
    }
}
