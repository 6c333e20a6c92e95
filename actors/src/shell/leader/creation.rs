//! Chooses the command that creates a market, by the cell's format and the node's defaults.

use super::cell::CellLeader;
use crate::{
    api::ApiError,
    domain::{
        cell::Cell,
        command::Command,
        format::MARKET_OPTIONS,
        options::{MarketOptions, NonRunners},
        types::{MarketDefinition, Reference},
    },
    shell::failure::Failure,
};

pub async fn command(
    leader: &CellLeader,
    definition: Box<MarketDefinition>,
    options: MarketOptions,
    reference: Reference,
) -> Result<Command, Failure> {
    let replica = &leader.replica;
    let default_non_runners = leader.limits.default_non_runners;
    let names_options = options != MarketOptions::default();
    if !names_options && default_non_runners == NonRunners::Uncovered {
        return Ok(Command::CreateMarket { definition, reference });
    }
    if replica.read(Cell::format) < MARKET_OPTIONS {
        // A new leader may not have applied the entry that raised the format yet.
        replica.read_barrier().await?;
    }
    match replica.read(Cell::format) {
        MARKET_OPTIONS.. => Ok(Command::CreateMarketWith { definition, options, default_non_runners, reference }),
        format if names_options => Err(Failure::Api(ApiError::Invalid(format!(
            "`non_runners` needs format {MARKET_OPTIONS}, and the market's cell has format {format}; upgrade every node \
             and remove `format` from its configuration."
        )))),
        format => {
            tracing::warn!(cell = %replica.id, format, "`default_non_runners` needs a newer format: the market is UNCOVERED");
            Ok(Command::CreateMarket { definition, reference })
        }
    }
}
