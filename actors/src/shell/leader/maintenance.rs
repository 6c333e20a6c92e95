//! Periodic work for one cell: passivation, the outbox's age, format upgrades, final results, journal retention,
//! erasure, and links between accounts.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use futures::FutureExt;
use stakehold_raft::{Machine, meta::MetaOr, reached, timer};

use super::cell::CellLeader;
use crate::{
    domain::{
        cell::Cell,
        command::Command,
        customers::{
            login::{Asker, Holder, LoginAction, LoginCommand},
            person::{Details, PersonAction},
        },
        past::format::CLUSTER_SETTINGS,
        types::{AccountId, MarketId},
    },
    shell::{
        replica::{CellReplica, ExchangeHost, RaftProposal, hold::Hold},
        router::POLL_PAUSE,
    },
};

const FINALISE_EVERY_TICKS: u64 = 10;
/// Markets made final at a time.
const FINALISE_BATCH: usize = 16;
const ERASE_EVERY_TICKS: u64 = 30 * FINALISE_EVERY_TICKS;
const PEOPLE_BATCH: usize = 64;

/// Runs until the host is dropped.
pub async fn run(leader: Arc<CellLeader>, host: Weak<ExchangeHost>) {
    let replica = &leader.replica;
    let interval = Duration::from_millis(leader.limits.idle_ms.max(10));
    let mut raising = None;
    while !replica.is_served() {
        match host.upgrade() {
            Some(host) => host.end_beside_outdated_peer(),
            None => return,
        }
        raising = raise_format(&leader, raising);
        timer::sleep(POLL_PAUSE).await;
    }
    for tick in 1_u64.. {
        leader.sweep();
        if replica.group.is_leader() && replica.read(Cell::has_steps) {
            leader.may_have_steps.notify_one();
        }
        sample_outbox(replica);
        raising = raise_format(&leader, raising);
        if tick.is_multiple_of(FINALISE_EVERY_TICKS)
            && let Ok(rules) = leader.settings.rules()
        {
            let Some(host) = host.upgrade() else { return };
            // The host's time is checked against its peers, so a clock that jumps a month ahead makes nothing final.
            let now = host.now_ms();
            if let Some(before) = rules.final_after_ms.and_then(|after| now.checked_sub(after))
                && !Hold::may_apply(&host)
            {
                finalise_settled(replica, before);
            }
            if let Some(before) = rules.journal_keep_ms.and_then(|keep| now.checked_sub(keep)) {
                trim_journal(replica, before);
            }
            link_people(replica);
            if let Some(before) = rules.erase_after_ms.and_then(|after| now.checked_sub(after))
                && tick.is_multiple_of(ERASE_EVERY_TICKS)
            {
                erase_closed(replica, before);
            }
        }
        timer::sleep(interval).await;
    }
}

fn sample_outbox(replica: &CellReplica) {
    let (acknowledged, waiting) = replica.group.read(|state| state.outbox_totals());
    replica.outbox_age.sample(waiting > 0, acknowledged, replica.clock.now_ms());
}

/// Proposes a newer format once all nodes support it, unless the last proposal is still pending.
fn raise_format(leader: &CellLeader, pending: Option<RaftProposal>) -> Option<RaftProposal> {
    let replica = &leader.replica;
    if let Some(mut raising) = pending
        && (&mut raising).now_or_never().is_none()
    {
        return Some(raising);
    }
    let highest = if leader.settings.is_awaited() { CLUSTER_SETTINGS - 1 } else { u16::MAX };
    let format = match replica.is_served() {
        true => replica.group.agreed_format().min(highest),
        false => replica.group.founding_format()?,
    };
    if !replica.group.is_leader() || replica.read(Cell::format) >= format {
        return None;
    }
    // A rejected proposal is repeated on the next tick.
    let raising = replica.group.propose(MetaOr::Cell(Command::Raise { format })).ok()?;
    tracing::info!(cell = %replica.id, format, "the cell is to be raised to a newer format");
    Some(raising)
}

/// Makes final the markets settled before `before`. A correction that is already in the queue still applies.
fn finalise_settled(replica: &CellReplica, before: u64) {
    if !replica.group.is_leader() {
        return;
    }
    let settled: Vec<MarketId> =
        replica.read(|cell| cell.markets().settled_since(before).take(FINALISE_BATCH).collect());
    for market in settled {
        reached!("settle.final_by_itself");
        tracing::debug!(cell = %replica.id, %market, "was settled long ago: its result is to be final");
        // A market whose proposal fails is found again next time.
        drop(replica.group.propose(MetaOr::Cell(Command::Finalise { market })));
    }
}

fn erase_closed(replica: &CellReplica, closed_before: u64) {
    if replica.group.is_leader() {
        for account in replica.read(|cell| Vec::from_iter(cell.erasable(closed_before).take(PEOPLE_BATCH))) {
            propose_for(replica, account, PersonAction::Erase { closed_before });
        }
    }
}

/// Folding a name depends on a library's tables, so it happens here and not in the cell.
fn link_people(replica: &CellReplica) {
    if replica.group.is_leader() {
        let marks = |(account, details): (AccountId, &Details)| (account, details.marks());
        for (account, marks) in
            replica.read(|cell| Vec::from_iter(cell.customers().unlinked().take(PEOPLE_BATCH).map(marks)))
        {
            propose_for(replica, account, PersonAction::Link(marks));
        }
    }
}

/// An account whose proposal fails is found again next time.
fn propose_for(replica: &CellReplica, account: AccountId, action: PersonAction) {
    let command =
        LoginCommand { holder: Holder::Account(account), asker: Asker::Node, action: LoginAction::Person(action) };
    drop(replica.group.propose(MetaOr::Cell(Command::Login(Box::new(command)))));
}

fn trim_journal(replica: &CellReplica, before: u64) {
    let is_due = |cell: &Cell| cell.journal().is_some_and(|journal| journal.volumes_before(before) > 0);
    if replica.group.is_leader() && replica.read(|cell| is_due(cell) && cell.ledger().log().secret.is_none()) {
        // A failed proposal is repeated next time.
        drop(replica.group.propose(MetaOr::Cell(Command::TrimJournal { before })));
    }
}
