//! Chooses the command that creates a market, by the cell's format and the cluster's defaults.

use super::{cell::CellLeader, formats};
use crate::{
    domain::{
        command::Command,
        format::{LINES, MARKET_OPTIONS, MARKET_SAFEGUARDS},
        listing::options::{MarketOptions, NonRunners},
        types::{MarketDefinition, Reference},
    },
    shell::{failure::Failure, limits::Rules},
};

pub async fn command(
    leader: &CellLeader,
    definition: Box<MarketDefinition>,
    options: MarketOptions,
    reference: Reference,
) -> Result<Command, Failure> {
    let replica = &leader.replica;
    let Rules { default_non_runners, default_firm_delay, .. } = leader.settings.rules()?;
    if definition.check_lines().is_ok() {
        formats::require(replica, LINES, "A line market").await?;
    }
    if default_firm_delay {
        match formats::current(replica, MARKET_SAFEGUARDS).await? {
            MARKET_SAFEGUARDS.. => {
                return Ok(Command::CreateFirmMarket { definition, options, default_non_runners, reference });
            }
            format => {
                tracing::warn!(cell = %replica.id, format, "`default_firm_delay` needs a newer format: the market's delay is not firm")
            }
        }
    }
    let names_options = options != MarketOptions::default();
    if !names_options && default_non_runners == NonRunners::Uncovered {
        return Ok(Command::CreateMarket { definition, reference });
    }
    if names_options {
        let what = if options.non_runners.is_some() { "`non_runners`" } else { "A market's catalogue" };
        formats::require(replica, MARKET_OPTIONS, what).await?;
    }
    match formats::current(replica, MARKET_OPTIONS).await? {
        MARKET_OPTIONS.. => Ok(Command::CreateMarketWith { definition, options, default_non_runners, reference }),
        format => {
            tracing::warn!(cell = %replica.id, format, "`default_non_runners` needs a newer format: the market is UNCOVERED");
            Ok(Command::CreateMarket { definition, reference })
        }
    }
}
