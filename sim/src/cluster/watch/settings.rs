//! The oracle `Settings`: a command carries only a value that the cluster has elected, never one from its leader's file.
//! I7 then has every replica apply that value.

use std::collections::BTreeSet;

use stakehold_actors::{
    domain::{command::Command, listing::options::NonRunners, past::format::CLUSTER_SETTINGS},
    shell::settings::InForce,
};
use stakehold_raft::{
    meta::{MetaCommand, MetaOr},
    plain,
    replica::{Batch, Item},
};

use crate::{
    cluster::defaults::RESULT_REST_S,
    oracles::{Violation, ensure},
};

pub(in crate::cluster) const SETTING: &str = "default_non_runners";
pub(in crate::cluster) const REST: &str = "result_rest_s";

/// Every setting and value that has been in force.
#[derive(Default)]
pub(super) struct Elected(BTreeSet<(String, String)>);

impl Elected {
    /// An entry of the meta cell.
    pub fn hear(&mut self, entry: &[u8]) {
        let batch = postcard::from_bytes::<Batch<MetaOr<MetaCommand, Command>>>(entry);
        for item in batch.into_iter().flat_map(|batch| batch.items) {
            if let Item::Command(MetaOr::Meta(MetaCommand::Put { space, value, .. })) = item
                && space == "settings"
            {
                self.0.extend(plain::read::<InForce>(&value).into_iter().flat_map(|in_force| in_force.values.0));
            }
        }
    }

    /// Below that format, each node uses its own settings.
    pub fn check(&self, format: u16, items: &[Item<Command>]) -> Result<(), Violation> {
        for item in items.iter().filter(|_| format >= CLUSTER_SETTINGS) {
            // The nodes without a ballot use the last value, and the others begin with it.
            let (name, value, usual) = match item {
                Item::Command(
                    Command::CreateMarketWith { default_non_runners, .. }
                    | Command::CreateFirmMarket { default_non_runners, .. },
                ) => (SETTING, default_non_runners.name().to_owned(), NonRunners::Covered.name().to_owned()),
                Item::Command(Command::Resting { rest_s, .. }) => (REST, rest_s.to_string(), RESULT_REST_S.to_string()),
                _ => continue,
            };
            let is_elected = value == usual || self.0.contains(&(name.to_owned(), value.clone()));
            ensure!(is_elected, "Settings", "a command has {value} as `{name}`, and elected were {:?}", self.0);
        }
        Ok(())
    }
}
