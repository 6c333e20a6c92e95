//! The oracle `Settings`: a command carries only a value that the cluster has elected, never one from its leader's file.
//! I7 then has every replica apply that value.

use std::collections::BTreeSet;

use stakehold_actors::{
    domain::{command::Command, format::CLUSTER_SETTINGS, listing::options::NonRunners},
    shell::settings::InForce,
};
use stakehold_raft::{
    meta::{MetaCommand, MetaOr},
    plain,
    replica::{Batch, Item},
};

use crate::oracles::{Violation, ensure};

pub(in crate::cluster) const SETTING: &str = "default_non_runners";

/// Every value that has been in force.
#[derive(Default)]
pub(super) struct Elected(BTreeSet<String>);

impl Elected {
    /// An entry of the meta cell.
    pub fn hear(&mut self, entry: &[u8]) {
        let batch = postcard::from_bytes::<Batch<MetaOr<MetaCommand, Command>>>(entry);
        for item in batch.into_iter().flat_map(|batch| batch.items) {
            if let Item::Command(MetaOr::Meta(MetaCommand::Put { space, value, .. })) = item
                && space == "settings"
            {
                self.0.extend(plain::read::<InForce>(&value).map(|in_force| in_force.values.text(SETTING).to_owned()));
            }
        }
    }

    /// Below that format, each node uses its own settings.
    pub fn check(&self, format: u16, items: &[Item<Command>]) -> Result<(), Violation> {
        for item in items.iter().filter(|_| format >= CLUSTER_SETTINGS) {
            let carried = match item {
                Item::Command(
                    Command::CreateMarketWith { default_non_runners, .. }
                    | Command::CreateFirmMarket { default_non_runners, .. },
                ) => *default_non_runners,
                _ => continue,
            };
            // The value of nodes without a ballot, and the first of those with one.
            let is_elected = carried == NonRunners::Covered || self.0.contains(carried.name());
            ensure!(is_elected, "Settings", "a market is created as {carried}, and elected were {:?}", self.0);
        }
        Ok(())
    }
}
