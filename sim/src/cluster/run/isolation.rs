//! Checks what an isolated node reports: that it cannot serve or lead, that its messages are pending, and that its
//! tokens may be out of date. It must still know the cluster's founding settings.

use std::collections::BTreeMap;

use stakehold_actors::{api::Principal, shell::kernel::Kernel};
use stakehold_raft::{CellId, NodeId};

use super::{Run, TOKEN_HASH};
use crate::{cluster::node::SimNode, oracles::Violation, plan::Tuning};

/// After so long in silence it has noticed, in virtual microseconds.
const NOTICED_US: u64 = 2_500_000;
/// So much less its alarm may say, in milliseconds.
const SLACK_MS: u64 = 1_000;
/// What it has known for so long is on its disk, in virtual microseconds.
const KEPT_US: u64 = 2_000_000;

/// Since when each node knows whose the operator's token is, and when that was last seen.
pub(super) type Founded = BTreeMap<NodeId, (u64, u64)>;

/// What a node says that has heard nobody for so long, and is not so.
fn says(node: &SimNode, kernel: &Kernel, tuning: Tuning, silent_us: u64, clocks_right: bool) -> Option<String> {
    let _inside = node.enter();
    if !node.heard && kernel.exchange.knows_tokens() {
        return Some("that it knows all tokens, and it has heard nobody since it was started".into());
    }
    if silent_us < tuning.stretched(NOTICED_US) {
        return None;
    }
    if kernel.exchange.ready().is_ok() {
        return Some("that it can serve".into());
    }
    let gauges = kernel.exchange.cell_gauges();
    if let Some(gauge) = gauges.iter().find(|gauge| gauge.leads) {
        return Some(format!("that {} has a leader", gauge.cell));
    }
    let quiet = |age_ms: u64| age_ms + SLACK_MS < silent_us / 1_000;
    let mut gauges = gauges.into_iter().filter(|_| clocks_right);
    let gauge = gauges.find(|gauge| gauge.outbox_depth > 0 && quiet(gauge.outbox_age_ms))?;
    Some(format!("that {} messages of {} wait for {} ms", gauge.outbox_depth, gauge.cell, gauge.outbox_age_ms))
}

impl Run {
    pub(super) fn look_at_who_is_alone(&mut self) {
        if self.is_one_node() {
            return;
        }
        let clocks_right = !self.clients.clocks_wrong();
        for (id, node) in &self.nodes {
            let Some(kernel) = node.kernel().filter(|_| node.life.as_ref().is_some_and(|life| !life.paused)) else {
                continue;
            };
            let silent_us = self.now - node.silent_since;
            let needs_no_peer =
                || self.is_elastic() && kernel.host.replicas().any(|group| group.status().voters == [group.raft_id()]);
            if let Some(what) = says(node, kernel, self.setup.tuning, silent_us, clocks_right)
                && !needs_no_peer()
            {
                let message = format!("{id}, which has heard nobody for {silent_us} us, says {what}");
                self.watch.violated(Violation::new("L1", message));
            }
            // It may know what is gone from its disk, as long as it lives, and may halt before it has read what is there.
            if node.disk_harmed || node.log_harmed || self.watch.halted().contains(&(*id, CellId::META)) {
                continue;
            }
            if kernel.exchange.principal(&TOKEN_HASH) == Some(Principal::Operator) {
                self.founded.entry(*id).or_insert((self.now, self.now)).1 = self.now;
            } else if let Some((_, last)) = self.founded.get(id).filter(|(first, last)| last - first >= KEPT_US)
                // Nor does anything seldom happen, such as that a commit is not noted.
                && self.setup.seldom == 0
            {
                let message = format!("{id} knew whose the operator's token is until {last} us, and does not any more");
                self.watch.violated(Violation::new("Gateway", message));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{
        cluster::run::run,
        generate::{self, Scenario, Wish},
        plan::{Fault, Step, What},
        trace::Trace,
    };

    /// The node remembers until it loses power: that does not mean that it is on its disk.
    #[test]
    fn a_node_may_forget_what_a_misdirected_write_destroyed() {
        let wish = Wish { nodes: Some(3), cells: Some(1), until_ms: Some(6_000), ..Wish::default() };
        let mut plan = generate::plan(Scenario::named("quiet-day").expect("it is one"), 1, &wish);
        let mut found = 0;
        for after in 1..=4 {
            let start = |node| Fault::Start { node };
            let faults = [
                (1_000, Fault::PowerLossOfAll),
                (1_100, start(1)),
                (1_100, start(2)),
                (1_100, start(3)),
                (1_150, Fault::Misdirect { node: 1, after }),
                (5_000, Fault::PowerLossOfAll),
                (5_100, start(1)),
                (5_500, start(2)),
                (5_500, start(3)),
            ];
            plan.steps = faults.map(|(ms, fault)| Step { at: ms * 1_000, what: What::Fault(fault) }).into();
            let outcome = run(&plan, Trace::default());
            assert_eq!(outcome.violation, None, "write {after}");
            found += outcome.seen.marks.get("wal.damage_found").copied().unwrap_or_default();
        }
        assert!(found > 0, "it destroyed nothing");
    }
}
