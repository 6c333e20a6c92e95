//! Lists of markets as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::MarketSummary as ApiSummary,
    domain::{
        listing::catalogue::{BettingType, LadderType, MarketRow},
        types::{EventId, MarketId, MarketStatus, Minor},
    },
};
use utoipa::ToSchema;

use super::{
    catalogue::{CatalogueEvent, MarketFlags},
    mirror, named,
};

mirror! {
    MarketSummary = ApiSummary {
        #[schema(value_type = u64)]
        market: MarketId,
        #[schema(value_type = u64)]
        event: EventId,
        event_name: String,
        name: String,
        market_type: String,
        #[schema(value_type = named::MarketStatus)]
        status: MarketStatus,
        in_play: bool,
        /// Total of backers' stakes matched, in minor units.
        #[schema(value_type = i64)]
        matched: Minor,
    }
    optional {
        event_details: Option<CatalogueEvent>,
        /// The advertised start, or else `start`.
        market_time: Option<u64>,
        start: Option<u64>,
        #[schema(value_type = Option<named::BettingType>)]
        betting_type: Option<BettingType>,
        #[schema(value_type = Option<named::LadderType>)]
        ladder_type: Option<LadderType>,
        race_type: Option<String>,
        flags: Option<MarketFlags>,
        version: Option<u64>,
        settled_at: Option<u64>,
        finalised: Option<bool>,
        winners: Option<u16>,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Markets {
    pub markets: Vec<MarketSummary>,
    /// The `after` of the next page. Absent on the last page; earlier pages can be short or empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub next: Option<MarketId>,
}

impl From<MarketRow> for MarketSummary {
    fn from(row: MarketRow) -> Self {
        Self {
            event_details: Some(row.event.into()),
            market_time: row.market_time,
            start: row.start,
            betting_type: Some(row.betting_type),
            ladder_type: Some(row.ladder_type),
            race_type: row.race_type,
            flags: Some(row.flags.into()),
            version: Some(row.version),
            settled_at: row.settled_at,
            finalised: Some(row.finalised),
            winners: Some(row.winners),
            ..row.summary.into()
        }
    }
}

impl MarketSummary {
    /// `None` without the catalogue fields.
    pub(crate) fn into_row(mut self) -> Option<MarketRow> {
        Some(MarketRow {
            event: self.event_details.take()?.into(),
            market_time: self.market_time,
            start: self.start,
            betting_type: self.betting_type?,
            ladder_type: self.ladder_type?,
            race_type: self.race_type.take(),
            flags: self.flags.take()?.into(),
            version: self.version?,
            settled_at: self.settled_at,
            finalised: self.finalised?,
            winners: self.winners?,
            summary: self.into(),
        })
    }
}
