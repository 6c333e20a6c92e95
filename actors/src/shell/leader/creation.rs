//! Chooses the command that creates a market, by the cluster's defaults.

use super::cell::CellLeader;
use crate::{
    domain::{
        command::Command,
        listing::options::{MarketOptions, NonRunners},
        types::{MarketDefinition, Reference},
    },
    shell::{failure::Failure, limits::Rules},
};

pub fn command(
    leader: &CellLeader,
    definition: Box<MarketDefinition>,
    options: MarketOptions,
    reference: Reference,
) -> Result<Command, Failure> {
    let Rules { default_non_runners, default_firm_delay, .. } = leader.settings.rules()?;
    Ok(if default_firm_delay {
        Command::CreateFirmMarket { definition, options, default_non_runners, reference }
    } else if options == MarketOptions::default() && default_non_runners == NonRunners::Uncovered {
        Command::CreateMarket { definition, reference }
    } else {
        Command::CreateMarketWith { definition, options, default_non_runners, reference }
    })
}
