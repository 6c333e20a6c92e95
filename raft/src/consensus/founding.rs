//! Bootstraps a group. Every founder starts its log with the same membership entry, and a normal election follows.
//!
//! With openraft's own bootstrap, one founder writes that entry and campaigns, and the others receive it from the first
//! leader. A replica that has voted can no longer write it. If the candidate then dies or gets the votes too late, a
//! healthy majority is left that knows no voters and never campaigns.
//!
//! Invariant: the entry equals the one that openraft would write, so that older versions can take part in founding.

use std::{collections::BTreeSet, sync::atomic::Ordering, time::Duration};

use openraft::{EntryPayload, async_runtime::WatchReceiver};

use super::{
    Engine, codec,
    types::{Membership, RaftEntry},
};
use crate::{ids::RaftId, timer};

/// The first entry of a group with these voters.
pub(super) fn first_entry(founders: BTreeSet<RaftId>) -> RaftEntry {
    let voters = Membership::new_with_defaults(vec![founders], []);
    RaftEntry { log_id: codec::log_id(0, 0), payload: EntryPayload::Membership(voters) }
}

impl Engine {
    /// Waits up to `after` for another founder to campaign, and campaigns if none does. A founder's automatic elections
    /// are disabled until this returns.
    pub async fn found(&self, after: Duration) {
        let mut metrics = self.raft.server_metrics();
        let another_campaigns = metrics.wait_until(|m| m.vote.leader_id.term > 0);
        if timer::timeout(after, another_campaigns).await.is_err() {
            // No pre-vote is needed, since term 1 cannot depose a leader. Fails only if the group has stopped.
            let _ = self.raft.trigger().elect(false).await;
        }
        self.founding.store(false, Ordering::Relaxed);
    }
}
