//! Chooses the command that creates a market, by the cell's format and the node's defaults.

use super::{desk::Desk, wire::Failure};
use crate::{
    api::ApiError,
    domain::{
        cell::Cell,
        command::Command,
        format::MARKET_OPTIONS,
        options::{MarketOptions, NonRunners},
        types::{MarketDefinition, Reference},
    },
};

pub(super) async fn command(
    desk: &Desk,
    definition: Box<MarketDefinition>,
    options: MarketOptions,
    reference: Reference,
) -> Result<Command, Failure> {
    let default_non_runners = desk.limits.default_non_runners;
    let names_options = options != MarketOptions::default();
    if !names_options && default_non_runners == NonRunners::Uncovered {
        return Ok(Command::CreateMarket { definition, reference });
    }
    if desk.read(Cell::format) < MARKET_OPTIONS {
        // A new leader may not have applied the entry that raised the format yet.
        desk.fresh().await?;
    }
    match desk.read(Cell::format) {
        MARKET_OPTIONS.. => Ok(Command::CreateMarketWith { definition, options, default_non_runners, reference }),
        format if names_options => Err(Failure::Api(ApiError::Invalid(format!(
            "`non_runners` needs format {MARKET_OPTIONS}, and the market's cell has format {format}; upgrade every node \
             and remove `format` from its configuration."
        )))),
        format => {
            tracing::warn!(cell = %desk.id, format, "`default_non_runners` needs a newer format: the market is UNCOVERED");
            Ok(Command::CreateMarket { definition, reference })
        }
    }
}
