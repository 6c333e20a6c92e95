//! The cluster's settings as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::shell::{Applied, settings::Electorate};
use utoipa::ToSchema;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterSettings {
    /// False until all nodes of an older cluster are upgraded. The values are then the answering node's own.
    pub in_force: bool,
    /// Whether the exchange has money, so that the currency and its decimals cannot change.
    pub currency_fixed: bool,
    /// What the operator must do before settings can be in force.
    pub problem: Option<String>,
    pub settings: Vec<ClusterSetting>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterSetting {
    pub name: String,
    /// As in an environment variable. A provider's URL is `set` or empty.
    pub value: String,
    /// The storage nodes that name another value.
    pub disagreeing: Vec<NodeValue>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeValue {
    pub node: u16,
    pub value: String,
}

impl ClusterSettings {
    pub fn new(applied: &Applied, electorate: &Electorate) -> Self {
        let dissent = electorate.ballots.iter().flat_map(|(node, ballot)| {
            ballot
                .dissent(&applied.settings)
                .map(|(name, value)| (name, NodeValue { node: node.0, value: value.into() }))
        });
        let dissent = Vec::from_iter(dissent);
        let setting = |(name, value): (&String, &String)| {
            let disagreeing = dissent.iter().filter(|(of, _)| of == name).map(|(_, own)| own.clone()).collect();
            ClusterSetting { name: name.clone(), value: value.clone(), disagreeing }
        };
        Self {
            in_force: applied.is_in_force(),
            currency_fixed: applied.is_currency_fixed,
            problem: electorate.inherit().err().filter(|_| !applied.is_in_force()),
            settings: applied.settings.0.iter().map(setting).collect(),
        }
    }

    /// The number of settings on which the nodes differ.
    pub fn disputed(&self) -> usize {
        let named = self.settings.iter().filter(|setting| !setting.disagreeing.is_empty()).count();
        named.max(self.problem.iter().len())
    }
}
