//! The front ends' access to the cluster's settings.

use stakehold_actors::shell::settings::Settings;

use super::{Api, backend::Backend};
use crate::{config::cluster::Shared, protocol::json::settings::ClusterSettings};

impl Api {
    pub(crate) fn settings<T>(&self, read: impl FnOnce(Shared<'_>) -> T) -> T {
        let (applied, defaults) = (self.backend.settings(), Settings::default());
        read(Shared(applied.as_ref().map_or(&defaults, |applied| &applied.settings)))
    }

    /// Whether every node knows format 13, which the cells then have or are about to get.
    pub(in crate::frontend) fn is_upgraded(&self) -> bool {
        self.backend.settings().is_some_and(|settings| settings.is_in_force())
    }

    pub(crate) fn currency(&self) -> String {
        self.settings(|settings| settings.currency().into())
    }
}

/// The values, and who disagrees with them.
pub(in crate::frontend) fn describe(backend: &dyn Backend) -> ClusterSettings {
    backend.settings().map(|applied| ClusterSettings::new(&applied, &backend.electorate())).unwrap_or_default()
}
