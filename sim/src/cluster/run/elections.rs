//! L1 for elections: one starts when it is needed, and only then.
//!
//! Client checks would miss late or constant elections. Clients wait longer than an election takes, and
//! [`availability`](crate::cluster::checks::availability) requires no response while leaders change.
//!
//! The time until a candidate *wins* is random and has no useful bound, so the check bounds the time until one
//! *stands*.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::{CellId, NodeId};

use super::{Run, stragglers::Stragglers};
use crate::{
    cluster::EVEN_PACE,
    oracles::Violation,
    plan::{Fault, Setup},
};

/// After so long a cluster to which nothing was done is founded, in virtual microseconds.
const FOUNDED_US: u64 = 2_500_000;
/// After so long nobody hands over any more for what was wrong before: a node takes five seconds to believe that it
/// is starved no longer.
const RECOVERED_US: u64 = 9_000_000;

/// So often one node may come to lead one cell while nothing happens: it may be elected, hand back to a node of which
/// it is not known yet that it is unfit, and be handed the cell again.
const TURNS: usize = 2;

/// Who leads a cell, and in which term.
type Lead = (NodeId, u64);

#[derive(Debug, Default)]
pub(super) struct Elections {
    /// Nodes that see each other while nothing else is wrong, and since when, in virtual microseconds.
    together: Option<(BTreeSet<NodeId>, u64)>,
    /// Leaders that have no reason to go.
    staying: BTreeMap<CellId, Lead>,
    /// More has happened than that some went away at one moment, and came back.
    eventful: bool,
    /// What a node that drains still leads, and since when it has had to get rid of each, in virtual microseconds.
    handing_over: BTreeMap<CellId, u64>,
    /// When something last happened, in virtual microseconds, and who has led each cell since, in turn.
    turns: (u64, BTreeMap<CellId, Vec<Lead>>),
}

/// So long after a leader has gone somebody stands, in virtual microseconds: the leader's lease, which is as long as the
/// longest election timeout; that timeout; two heartbeats, since not all have heard him last at the same moment; and
/// the way of a pre-vote, which may have to wait for a disk.
fn stands_within_us(setup: &Setup) -> u64 {
    let timers_us = 2 * (setup.tuning.election_ms.1 + setup.tuning.heartbeat_ms) * 1_000;
    timers_us * EVEN_PACE / (EVEN_PACE - u64::from(setup.drift)) + 4 * (setup.net.most_us + setup.disk.sync_us.1)
}

impl Run {
    /// To be told of every fault before it is carried out. A follower that goes away deposes nobody, and neither does
    /// he when he comes back, however long he has heard nobody; but he is handed back what is his.
    pub(super) fn excuse_elections(&mut self, fault: &Fault) {
        let first = self.is_first_fault(self.now);
        let Elections { staying, eventful, .. } = &mut self.elections;
        match *fault {
            Fault::Kill { node } | Fault::PowerLoss { node } | Fault::Pause { node } if first => {
                staying.retain(|_, (leader, _)| *leader != NodeId(node));
            }
            Fault::Cut { .. } if first => {}
            Fault::Start { .. } | Fault::Resume { .. } | Fault::Heal { .. } | Fault::HealAll if !*eventful => {
                staying.retain(|cell, (leader, _)| self.placement[cell].first() == Some(leader));
            }
            Fault::Install { .. } | Fault::Retune { .. } => {}
            _ => {
                staying.clear();
                *eventful = true;
            }
        }
    }

    /// `together` are the nodes that have to serve, if nothing else is wrong than that others are away, or links.
    pub(super) fn look_at_elections(&mut self, together: Option<&BTreeSet<NodeId>>, stragglers: &Stragglers) {
        // Heartbeats that are lost are a reason for an election, and votes that are lost one for its being late. So are
        // copies of what a leader has said before he died.
        let Some(together) = together.filter(|_| !self.setup.net.has_late_frames()) else {
            self.elections = Elections { eventful: self.faults > 0, ..Elections::default() };
            return;
        };
        let leads = self.last_leads();
        let restless = self.restless(&leads);
        // Who is lost to some and heard by others may still lead, or stand; who catches up is handed back what is his.
        let wrong = if self.hears_the_lost(together) || !stragglers.is_empty() {
            let turns = std::mem::take(&mut self.elections.turns);
            self.elections = Elections { eventful: true, turns, ..Elections::default() };
            vec![restless]
        } else {
            let needless = self.needless_election(together, &leads);
            vec![self.late_election(together, &leads), needless, self.slow_hand_over(), restless]
        };
        for message in wrong.into_iter().flatten() {
            self.watch.violated(Violation::new("L1", message));
        }
    }

    /// Whether the first thing that is done to the cluster is done in the window that begins then.
    fn is_first_fault(&self, at: u64) -> bool {
        at.checked_sub(self.calm_until).is_some_and(|after| after < self.window())
    }

    /// Who was last seen to lead each cell.
    fn last_leads(&self) -> BTreeMap<CellId, Lead> {
        let mut leads = BTreeMap::new();
        for (&(node, cell), &(term, _)) in &self.leading {
            let last = leads.entry(cell).or_insert((node, term));
            if term > last.1 {
                *last = (node, term);
            }
        }
        leads
    }

    /// A cell whose leader went with the first fault, and in which nobody has stood since. Later on there are excuses:
    /// who has once lost to a longer log lets others go first.
    fn late_election(&self, together: &BTreeSet<NodeId>, leads: &BTreeMap<CellId, Lead>) -> Option<String> {
        let gone = self.leaving.moved();
        if !self.is_first_fault(gone)
            || gone < self.setup.tuning.stretched(FOUNDED_US)
            || self.now < gone + stands_within_us(&self.setup)
        {
            return None;
        }
        let stood = |cell: CellId, term: u64| {
            let mut replicas = together.iter().filter_map(|id| self.nodes[id].kernel()?.host.replica(cell));
            replicas.any(|replica| replica.status().term > term)
        };
        let (cell, (leader, term)) =
            leads.iter().find(|(cell, (leader, term))| !together.contains(leader) && !stood(**cell, *term))?;
        let ms = (self.now - gone) / 1_000;
        Some(format!(
            "{leader}, who led {cell} in term {term}, is gone for {ms} ms, and none of {together:?} has stood"
        ))
    }

    /// A cell that was led by the best of those who are there and see all, and has had an election all the same.
    fn needless_election(&mut self, together: &BTreeSet<NodeId>, leads: &BTreeMap<CellId, Lead>) -> Option<String> {
        let since = match &self.elections.together {
            Some((before, since)) if before == together => *since,
            _ => self.elections.together.insert((together.clone(), self.now)).1,
        };
        let settled = if self.faults == 0 {
            self.setup.tuning.stretched(FOUNDED_US)
        } else {
            since.max(self.leaving.moved()) + self.setup.tuning.stretched(RECOVERED_US)
        };
        let fit: BTreeSet<NodeId> = together.iter().copied().filter(|id| self.sees_all(*id, together)).collect();
        let staying = &mut self.elections.staying;
        staying.retain(|_, (leader, _)| fit.contains(leader));
        if let Some((cell, (leader, term))) = staying.iter().find(|(cell, lead)| leads[cell] != **lead) {
            let (next, next_term) = leads[cell];
            return Some(format!(
                "{leader} led {cell} in term {term} with nothing in its way, and now {next} does in term {next_term}"
            ));
        }
        if self.now >= settled && !self.clients.clocks_wrong() {
            let best = |cell: &CellId| self.placement[cell].iter().find(|id| fit.contains(id));
            staying.extend(leads.iter().filter(|(cell, (leader, _))| best(cell) == Some(leader)));
        }
        None
    }

    /// A cell that goes back and forth while nothing happens.
    fn restless(&mut self, leads: &BTreeMap<CellId, Lead>) -> Option<String> {
        let (since, turns) = &mut self.elections.turns;
        if *since != self.leaving.moved() {
            *since = self.leaving.moved();
            turns.clear();
        }
        leads.iter().find_map(|(cell, lead)| {
            let turns = turns.entry(*cell).or_default();
            if turns.last() != Some(lead) {
                turns.push(*lead);
            }
            // The first led it before.
            let times = turns.iter().skip(1).filter(|(leader, _)| *leader == lead.0).count();
            (times > TURNS).then(|| {
                format!("nothing happens since {since} us, and {} has come to lead {cell} {times} times", lead.0)
            })
        })
    }

    /// A node that drains, and gets rid of a cell no sooner than if it had died. That it has many is no excuse.
    fn slow_hand_over(&mut self) -> Option<String> {
        let before = std::mem::take(&mut self.elections.handing_over);
        let id = self.drains_unhindered()?;
        let since = |cell| (cell, before.get(&cell).copied().unwrap_or(self.now));
        self.elections.handing_over = self.nodes[&id].leads().into_iter().map(since).collect();
        let (cell, since) = self.elections.handing_over.iter().min_by_key(|(_, since)| **since)?;
        let ms = (self.now - since) / 1_000;
        (ms >= self.setup.tuning.election_ms.1)
            .then(|| format!("{id} drains with nothing in its way, and has not handed over {cell} for {ms} ms"))
    }
}
