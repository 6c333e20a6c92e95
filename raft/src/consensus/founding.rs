//! How a group comes to be: each founder begins its log with the same entry, which names them all as voters, and then
//! there is an election like any other.
//!
//! openraft's own way is that one founder writes that entry and stands, and the others learn it from their first
//! leader. Whoever has voted may not write it any more: where the candidate then dies, or hears the votes too late,
//! a majority is left that is well, knows no voters, and never stands.
//!
//! What must hold here: the entry is the one that openraft would write, so that older programs found along.

use std::{collections::BTreeSet, time::Duration};

use openraft::{EntryPayload, async_runtime::WatchReceiver};

use super::{
    Engine, codec,
    types::{Membership, RaftEntry},
};
use crate::{ids::RaftId, mistake, timer};

/// The first entry of a group with these voters.
pub(super) fn first_entry(founders: BTreeSet<RaftId>) -> RaftEntry {
    let voters = Membership::new_with_defaults(vec![founders], []);
    RaftEntry { log_id: codec::log_id(0, 0), payload: EntryPayload::Membership(voters) }
}

impl Engine {
    /// On a founder, which stands for nothing until this returns: leaves the first election to others for so long,
    /// and stands if none of them has.
    pub async fn found(&self, after: Duration) {
        let mut metrics = self.raft.server_metrics();
        let another_stands = metrics.wait_until(|m| m.vote.leader_id.term > 0);
        if timer::timeout(after, another_stands).await.is_err() {
            // Without a pre-vote: term 1 deposes nobody. A group that has stopped stands for nothing.
            let _ = self.raft.trigger().elect(false).await;
        } else if mistake!("founding.who_has_voted_never_stands") {
            let _ = metrics.wait_until(|m| m.current_leader.is_some()).await;
        }
        self.raft.runtime_config().elect(true);
    }
}
