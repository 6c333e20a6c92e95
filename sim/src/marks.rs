//! The lists of coverage marks (`reached!`) and of rare branches that the simulator forces (`seldom!`). A test keeps
//! them in step with the code. `sim swarm --all-marks` fails if no run reaches a mark, since the code behind it went
//! untested.

/// A place in the code that says when it was reached, or asks whether something seldom is to happen.
#[derive(Clone, Copy, Debug)]
pub struct Mark {
    /// Area and what, as `reached!` and `seldom!` have it.
    pub name: &'static str,
    /// When it is reached, or what happens there.
    pub what: &'static str,
}

const fn mark(name: &'static str, what: &'static str) -> Mark {
    Mark { name, what }
}

/// What must be reached.
#[rustfmt::skip]
pub const MARKS: &[Mark] = &[
    // -- money on its way to a market --
    mark("fund.sent", "Money has left a wallet with an order, for another cell."),
    mark("fund.within_a_cell", "Wallet and market are in one cell, and the order is decided in the same apply."),
    mark("fund.wallet_could_not_pay", "An order goes to its market without the money."),
    mark("fund.as_one", "A wallet pays for several orders of a call as one."),
    mark("fund.one_by_one", "A wallet cannot pay the sum for a call, and each order asks for itself."),
    mark("fund.from_earlier_orders", "An order is short, and takes what earlier orders of its call have released."),
    mark("fund.arrived", "An order with its money has come to its market's cell."),
    mark("fund.pending", "What came is not enough any more: it is held, and more is asked for."),
    mark("fund.second", "More money has come for a pending order."),
    mark("fund.within_its_means", "A wallet could not pay a later funding, and the account has enough all the same."),
    mark("fund.same_again", "The same funding has come twice."),
    mark("fund.already_decided", "Money has come for an order that has its verdict."),
    mark("fund.returned", "Money that came for an order goes back."),
    mark("pending.expired", "A pending order's time is over."),
    mark("pending.outdated", "A pending order ends because its market has changed."),
    mark("pending.cancelled", "A pending order is cancelled by its reference."),
    mark("cancel.tombstone", "An order is cancelled whose money is on its way."),
    mark("cancel.tombstone_met", "A call comes whose verdict stood before it."),
    mark("final.forgotten", "A market becomes final, and what it answered is forgotten."),
    mark("final.asked_again", "An instruction comes for a market that has forgotten what it answered."),
    mark("references.index_split", "Answers are so many that a page of their index is split."),
    mark("cancel.sent_to_another_cell", "A wallet sends word to a market to cancel everything."),
    mark("order.expired", "An order comes past its deadline."),
    mark("order.cancelled_on_its_way", "An order comes that was taken in before a cancel-all."),
    mark("order.market_changed_meanwhile", "An order comes that was taken in before its market changed."),
    mark("order.bet_delay_served", "An order in play has waited for the bet delay."),
    mark("order.tries_again_after_its_delay", "An order has served its bet delay, and something on its way is full."),
    mark("order.leadership_lost_in_funding", "The node that waits for an order's verdict leads its market no longer."),

    // -- money on its way back --
    mark("money.sent_back", "Money goes back to a wallet in another cell."),
    mark("money.paid_a_debt", "Money that comes back pays what the account owes."),
    mark("money.collected", "A market takes money back from a wallet."),
    mark("money.owed", "A market takes more back than there is, and the account owes the rest."),
    mark("accounts.asked_for_again", "A cell has more of a page of accounts than it was asked for."),
    mark("audit.shared", "One audit answers several who have asked."),
    mark("audit.crossed_by_money", "An audit counts money that crosses its cut."),

    // -- a market's life --
    mark("market.suspended_at_its_start", "A market suspends itself at its start."),
    mark("market.lapsed_in_play", "Orders lapse at the in-play turn."),
    mark("match.own_order_cancelled", "An order meets one of the same account, which is cancelled."),
    mark("heartbeat.expired", "A heartbeat was not renewed."),
    mark("removal.reduces", "A non-runner shortens the price of a bet on another runner."),
    mark("removal.collects", "A non-runner raises an exposure above what the account has in the market."),
    mark("settle.in_steps", "A settlement is not through after a step."),
    mark("step.taken_early", "A leader takes a step of a long job before its deadline."),
    mark("settle.resumed", "A node begins to lead a cell in the middle of a settlement."),
    mark("settle.paid", "A settlement is through."),
    mark("settle.corrected", "A corrected settlement is through."),
    mark("settle.final", "A settlement is made final."),
    mark("settle.final_by_itself", "It was settled so long ago that a node makes it final."),

    // -- streams between cells --
    mark("stream.gap_refused", "A run of messages comes before the one in front of it."),
    mark("stream.duplicate_skipped", "A run of messages comes that was taken in before."),
    mark("stream.overlap_skipped", "Of a run of messages a part was taken in before."),
    mark("fund.behind_a_gap", "A funding is turned away because one in front of it in its call was."),
    mark("fund.congested", "So much waits for a cell that it is sent no more money for orders."),
    mark("stream.paused", "A stream waits before it is tried again."),

    // -- the write-ahead log --
    mark("wal.segment_unlinked", "A segment that nobody needs is gone."),
    mark("wal.torn_tail_cut", "A write that a crash stopped is cut off."),
    mark("wal.damage_found", "Recovery finds that something acknowledged is lost."),
    mark("wal.sync_failed", "A write or its sync failed, and the node ends."),
    mark("wal.disk_full", "There is no room for another segment."),
    mark("wal.room_again", "There is room for a segment where there was none."),
    mark("log.truncated", "Another leader's entries take the place of some that were not committed."),
    mark("log.purged", "Entries are forgotten that a snapshot replaces."),
    mark("log.carried_forward", "Entries that a cell cannot let go are written once more, and old segments need not stay for them."),

    // -- snapshots --
    mark("snapshot.built", "A snapshot is on the disk."),
    mark("snapshot.disk_full", "A snapshot finds no room."),
    mark("snapshot.received", "A whole snapshot has come from a peer."),
    mark("snapshot.read_back", "A snapshot is read back: a replica starts from it."),
    mark("snapshot.read_for_a_peer", "A snapshot is read for a peer, while entries go on being applied."),
    mark("snapshot.not_read_in_vain", "No snapshot is read for a replica whose node turns everything away."),
    mark("snapshot.kept_for_its_reader", "A snapshot is replaced while it is read for a peer, and its file stays."),
    mark("snapshot.mended_for_a_peer", "The snapshot that a peer needs is damaged, and another is written."),
    mark("scrub.snapshot_damaged", "A node that runs reads a snapshot back, and finds it damaged."),
    mark("scrub.log_damaged", "A node that runs reads its log back, and finds a segment damaged."),

    // -- histories --
    mark("statement.filed", "Lines of a statement go from the wallet into the cell's history."),
    mark("statement.read_from_disk", "A page of a statement has lines that are no longer in memory."),
    mark("filing.finished", "A settled market's orders, trades and answers have left the memory."),
    mark("filing.answer_read", "A leader answers a request from a sealed market's answers."),
    mark("final.filed", "All orders of a market that is final are in the cell's history."),
    mark("final.filed_in_steps", "So many that others get in between."),
    mark("orders.read_from_disk", "Orders of a market that is final are no longer in memory."),
    mark("history.volume_closed", "A volume of a history is full."),
    mark("history.volume_fetched", "A volume that a node lacks comes from another one."),

    // -- leaders and replicas --
    mark("vote.refused", "A vote is refused."),
    mark("vote.pre_vote_refused", "A pre-vote is refused."),
    mark("lead.lost", "A leader that takes proposals is one no longer."),
    mark("lead.lost_with_rounds_under_way", "A leader loses its cell, and whoever waits there does not know the outcome."),
    mark("lead.dead_leader_replaced_early", "A follower campaigns as soon as its dead leader's lease has ended."),
    mark("lead.alone", "A leader that no quorum has answered lately takes nothing in."),
    mark("lead.transferred", "A replica is handed leadership."),
    mark("lead.given_up_on_a_full_disk", "A node has no room, and hands over what it leads."),
    mark("lead.given_up_when_starved", "A node gets too little processor time, and hands over what it leads."),
    mark("lead.given_up_behind_a_broken_link", "A node does not reach all that another does, and hands over what it leads."),
    mark("lead.silent_when_unanswered", "A leader whose followers answer too late falls silent, so that they elect another."),
    mark("lead.kept_after_hand_over", "A hand-over did not come about."),
    mark("round.rejected", "A leader proposes, and its consensus does not take it: it has lost its quorum, or the cell."),
    mark("read.index_shared", "Several readers share one confirmation of the leader."),
    mark("read.no_quorum", "A leader asks for its confirmation, and no quorum answers."),
    mark("clock.not_compared_yet", "A node that has just started leads, and knows nothing of its peers' clocks yet."),
    mark("clock.ahead_so_leads_nothing", "A node's clock is too far ahead, and it leads nothing."),
    mark("clock.set_back_behind_its_cells", "Clocks that were ahead together are set back, and the time of cells stands still."),
    mark("rejoin.new_incarnation", "A replica that lost its data comes back under another name."),
    mark("rejoin.voter_replaced", "A rebuilt replica votes in the place of its former incarnation."),
    mark("rejoin.former_incarnation_ignored", "Something was said to or by a former incarnation, or to another one than this."),

    // -- actors, gateway, feeds --
    mark("retry.joined", "A call joins the one with its reference that is under way."),
    mark("retry.with_another_content", "A call has the reference of another one that is under way."),
    mark("format.raised", "A cell is raised to a newer format."),
    mark("format.not_known_to_all", "A node knows a newer format than another one."),
    mark("busy.refused", "There are too many calls under way in a cell."),
    mark("busy.cell_refused", "There is too much waiting for a round of a cell."),
    mark("round.halved", "What waits is too large for one entry, and half of it is left for the next."),
    mark("busy.disk_full", "An order is refused because the disk is full."),
    mark("actor.passivated", "An idle actor is put to sleep."),
    mark("actor.let_go_with_its_cell", "An actor ends because its node leads the cell no longer."),
    mark("gateway.asks_again", "The outcome of a call is not known, and the gateway asks again."),
    mark("gateway.busy_when_asked_again", "A call whose outcome is not known is asked again, and there is no room for it."),
    mark("retry.interrupted", "A gateway asks again for an order whose market has changed since, or whose account has had all cancelled."),
    mark("gateway.nobody_leads", "A call finds no leader for so long that it is told so."),
    mark("gateway.nobody_can_lead", "A call is told at once that nobody leads: nobody has for long, or can."),
    mark("gateway.outage_known", "A call does not wait for a leader whom others have long been waiting for."),
    mark("gateway.asks_another_replica", "Whom a node takes for a leader does not lead and knows nobody who does, and the next replica is asked."),
    mark("gateway.gave_up_with_the_outcome_open", "A call whose outcome is not known is asked again until its deadline, and nobody answers."),
    mark("link.backlog_as_bulk", "A follower has missed so much that it is sent beside the heartbeats, and not before them."),
    mark("mesh.replies_kept", "Replies for which the transport has no room are sent later."),
    mark("feed.lagged", "Whoever follows a market has missed something and gets the whole book."),
    mark("feed.relayed", "A node without a replica of a market told what it heard from another one."),
    mark("feed.relay_lost_touch", "The node that was asked did not know what came before, and whoever follows gets the whole book."),
    mark("feed.recent_overflowed", "A replica has more changes than it keeps for other nodes, and forgets the oldest."),
    mark("feed.cell_jumped", "A snapshot took the place of changes that a cell's followers were to see."),
];

/// What must be reached when the members change. Only the `elastic` scenario can reach these.
#[rustfmt::skip]
pub const ELASTIC_MARKS: &[Mark] = &[
    mark("cluster.change_refused", "The meta leader refuses a change of the members."),
    mark("cluster.peer_refused", "A node refuses a request from a removed node or an edge."),
    mark("move.task_read", "A leader has read its group's move or split, and is about to take a step."),
    mark("move.learner_added", "A leader has added the incoming replica as a learner."),
    mark("move.voters_change", "A leader begins or completes a change of voters."),
    mark("move.waits_for_volumes", "A learner has caught up, but lacks archive volumes."),
    mark("move.promoted_beside_the_leader", "A leaving leader promotes its successor first."),
    mark("move.handed_over", "A leaving leader hands over to a replica that stays."),
    mark("move.joint_change_resumed", "A leader completes an interrupted joint change."),
    mark("move.cancelled", "A leader ends a cancelled move."),
    mark("move.reported", "A leader reports the end of a move."),
    mark("move.replica_deleted", "A node deletes a replica that has moved away."),
    mark("split.proposed", "A leader proposes to split cells off."),
    mark("split.done", "A replica creates the group that has split off, from its own state."),
    mark("split.skipped_by_a_snapshot", "A replica learns of a split from a snapshot, and starts the new group empty."),
    mark("split.snapshot_deferred", "A snapshot waits until the group that has split off is durable."),
];

/// What `recover-group` can come to. The simulator counts these itself.
#[rustfmt::skip]
pub const RECOVERY_MARKS: &[Mark] = &[
    mark("recover.not_needed", "Every group has a majority among the survivors."),
    mark("recover.refused", "The survivors do not add up to a whole exchange."),
    mark("recover.without_a_majority", "A new cluster is made although a group has lost its majority."),
];

/// What needs the full queues of the `little-room` scenario.
#[rustfmt::skip]
pub const ROOM_MARKS: &[Mark] = &[
    mark("order.waited_for_room", "An order's bet delay is over, and there is no room for it yet."),
    mark("fund.waited_for_room", "An order was taken in, and its wallet's cell has no room for its funding yet."),
];

/// What only the `settings` scenario can reach.
pub const SETTINGS_MARKS: &[Mark] =
    &[mark("settings.changed", "The storage nodes agree on another value of a setting.")];

/// What happens seldom, and in a simulation as often as its plan says. None of it is in the pure code of
/// a cell, whose replicas would differ.
#[rustfmt::skip]
pub const SELDOM: &[Mark] = &[
    mark("wal.slow_sync", "A write to the log begins a few milliseconds later."),
    mark("wal.small_batch", "Entries begin a batch of their own."),
    mark("log.commit_not_noted", "The commit index is not noted in the log."),
    mark("snapshot.early", "A cell makes a snapshot, or lets go of entries behind one, before it must."),
    mark("snapshot.transfer_given_up", "A snapshot is given up on its way to a peer."),
    mark("apply.late", "A replica applies what is committed some milliseconds later."),
    mark("round.delayed", "A round waits a few milliseconds between its making and its proposal."),
    mark("round.small", "A round takes only one of what waits."),
    mark("read.late_round", "A reader's confirmation begins a few milliseconds later."),
    mark("lead.given_away", "A node hands over a cell that it should lead."),
    mark("lead.hand_over_lost", "A hand-over does not reach anybody."),
    mark("mesh.no_room", "The transport has no room for a frame, and the connection stays."),
    mark("pump.small_run", "A run of messages is one message."),
    mark("pump.sends_again", "Messages that are not acknowledged are sent once more."),
    mark("busy.at_once", "A call is refused as if too many were under way."),
    mark("busy.queue_full", "A command or a message is refused as if too much waited."),
    mark("actor.passivated_at_once", "Actors are put to sleep as soon as they have nothing to do."),
    mark("accounts.asked_for_few", "Each cell is asked for about half of its part of a page of accounts."),
    mark("work.dear_read", "A read takes so much processor time that its account's next ones wait."),
    mark("gateway.answer_lost", "The answer of another node is lost, and the gateway asks again."),
    mark("fund.answer_lost", "That money is on its way is not heard, and it is sent again."),
    mark("feed.image_at_once", "Whoever follows a market gets the whole book in place of the next change."),
    mark("feed.recent_forgotten", "A replica that tells others what its markets do has forgotten what came before."),
];

/// What happens only in runs with aimed faults, and then to one node for seconds on end: the races of moves and splits
/// need a node that is far behind.
#[rustfmt::skip]
pub const SPELLS: &[Mark] = &[
    mark("topology.missed", "A node hears of no new topology unless it asks the meta leader."),
    mark("topology.not_saved", "A node has no room to save the topology."),
    mark("move.step_held", "A leader stalls between noting its members and reading its task."),
    mark("split.held", "A leader stalls just before it proposes a split."),
    mark("round.held", "A round waits for 60 ms between its making and its proposal."),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::sources;

    fn listed(marks: &[Mark]) -> BTreeSet<String> {
        let names: BTreeSet<String> = marks.iter().map(|mark| mark.name.to_owned()).collect();
        assert_eq!(names.len(), marks.len(), "a name is listed twice");
        assert!(marks.iter().all(|mark| mark.name.contains('.') && mark.what.ends_with('.')));
        names
    }

    #[test]
    fn every_mark_in_the_code_is_listed_and_every_listed_one_is_in_the_code() {
        assert_eq!(sources::names("reached"), listed(&[MARKS, ELASTIC_MARKS, ROOM_MARKS, SETTINGS_MARKS].concat()));
        assert_eq!(sources::names("seldom"), listed(&[SELDOM, SPELLS].concat()));
    }
}
