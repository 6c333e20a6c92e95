//! Aims faults at the stages of moves and splits, which last too short a time for random faults to hit them.

use stakehold_raft::{NodeId, topology::NodeState};

use super::Run;
use crate::{
    plan::{Fault, Operation},
    rng::{self, Rng},
};

/// The faults that end the last aimed one, and when.
#[derive(Debug, Default)]
pub(super) struct Aimed(Option<(u64, Vec<Fault>)>);

impl Run {
    /// One at a time, so that changes still end.
    pub(super) fn aim_faults(&mut self) {
        let stages = self.watch.take_stages();
        if self.resting || self.setup.aimed == 0 {
            return;
        }
        for fault in self.aimed.0.take_if(|(at, _)| *at <= self.now).into_iter().flat_map(|(_, faults)| faults) {
            if fault.nodes().iter().all(|node| self.nodes.contains_key(&NodeId(*node))) {
                self.inject(&fault);
            }
        }
        let mut dice = Rng::new(rng::of(self.setup.choices, &[0xA1ED, self.now]));
        // A leader reads its task again and again while it waits.
        let chance = |stage: &str| u64::from(self.setup.aimed) * if stage == "move.task_read" { 1 } else { 4 };
        let hit = stages.into_iter().find(|(id, stage)| self.nodes.contains_key(id) && dice.percent(chance(stage)));
        let Some((NodeId(node), _)) = hit.filter(|_| self.aimed.0.is_none()) else { return };
        let others = Vec::from_iter(self.nodes.keys().map(|id| id.0).filter(|other| *other != node));
        let other = if others.is_empty() { node } else { *dice.pick(&others) };
        let links = |both: bool| {
            others.iter().flat_map(move |to| [(*to, node), (node, *to)].into_iter().take(1 + usize::from(both)))
        };
        let (mut begin, mut end) = match dice.below(6) {
            0 => (vec![Fault::Pause { node }], vec![Fault::Resume { node }]),
            1 => (vec![Fault::PowerLoss { node }], vec![Fault::Start { node }]),
            2 => (vec![Fault::PowerLoss { node: other }], vec![Fault::Start { node: other }]),
            3 => (vec![Fault::Pause { node: other }], vec![Fault::Resume { node: other }]),
            kind => links(kind == 4).map(|(from, to)| (Fault::Cut { from, to }, Fault::Heal { from, to })).unzip(),
        };
        // The operator changes course meanwhile, so that the node goes on with a move that is over, or has begun anew.
        let is_leaving = |state| matches!(state, NodeState::Drained | NodeState::Leaving);
        let leaving =
            self.topology().and_then(|it| it.members().find(|(_, node)| is_leaving(node.state)).map(|(id, _)| id.0));
        if let Some(node) = leaving.filter(|_| dice.percent(70)) {
            begin.push(Fault::Operate(Operation::Undrain { node }));
            end.push(Fault::Operate(Operation::Decommission { node }));
        }
        begin.iter().for_each(|fault| self.inject(fault));
        let lasts_ms = self.setup.tuning.election_ms.1 * (1 + dice.below(8)) / 2;
        self.aimed.0 = Some((self.now + lasts_ms * 1_000, end));
    }
}
