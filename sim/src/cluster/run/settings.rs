//! The ballots of a run whose nodes [vote](crate::plan::Tuning::votes), and L1 for their result: at rest, all nodes apply
//! the same values.

use std::{collections::BTreeSet, sync::Arc};

use stakehold_actors::{domain::listing::options::NonRunners, shell::settings::Ballot};

use super::Run;
use crate::cluster::watch::settings::{REST, SETTING};

impl Run {
    /// What a node that starts now finds in its file.
    pub(super) fn ballot(&self) -> Option<Arc<Ballot>> {
        let third = 3 * self.now / (1_000 * self.setup.until_ms).max(1);
        let policy = [NonRunners::Covered, NonRunners::Uncovered, NonRunners::None][third.min(2) as usize];
        let mut ballot = Ballot::default();
        ballot.uses.set(SETTING, policy.name());
        ballot.uses.set(REST, 1 + third % 2);
        ballot.uses.set("default_firm_delay", (third == 1) == self.setup.tuning.soft_delay);
        ballot.names.extend(ballot.uses.0.keys().cloned());
        self.setup.tuning.votes.then(|| Arc::new(ballot))
    }

    /// A sentence while the nodes apply different values.
    pub(super) fn disagreement(&self) -> Option<String> {
        let applied = self.nodes.values().filter_map(|node| Some(node.kernel()?.exchange.settings()));
        let in_force = applied.filter(|applied| applied.is_in_force());
        let values = BTreeSet::from_iter(in_force.map(|applied| format!("{:?}", applied.rules)));
        (values.len() > 1).then(|| format!("the nodes apply {values:?}"))
    }
}
