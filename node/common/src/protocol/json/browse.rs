//! Markets in the order in which people look for them, as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    containers::paging::Paged,
    listing::browse::{Browsed, Found, Group, Place},
    types::{EventId, MarketId},
};
use utoipa::ToSchema;

use super::{catalogue::Category, lines::Goals, markets::MarketSummary};

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FoundMarkets {
    pub markets: Vec<FoundMarket>,
    /// The cursor of the next page.
    pub next: Option<String>,
    /// What the query selects without `sport`, `competition` and `event`. At most the 500 largest groups.
    pub groups: Vec<MarketGroup>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FoundMarket {
    #[serde(flatten)]
    pub market: MarketSummary,
    /// With `per_event`, the event's further markets that were selected.
    pub others: u32,
    /// A match's latest score.
    pub score: Option<Goals>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MarketGroup {
    pub sport: Option<Category>,
    pub competition: Option<Category>,
    pub markets: u32,
}

impl From<Browsed> for FoundMarkets {
    fn from(Browsed { page, groups }: Browsed) -> Self {
        let market =
            |Found { row, others, score }| FoundMarket { market: row.into(), others, score: score.map(Into::into) };
        let group = |Group { sport, competition, markets }| MarketGroup {
            sport: sport.map(Into::into),
            competition: competition.map(Into::into),
            markets,
        };
        let (markets, groups) = (page.items.into_iter().map(market).collect(), groups.into_iter().map(group).collect());
        Self { markets, next: page.next.map(cursor), groups }
    }
}

impl FoundMarkets {
    /// `None` without the catalogue fields, or with a malformed cursor.
    pub(crate) fn into_browsed(self) -> Option<Browsed> {
        let found = |FoundMarket { market, others, score }| {
            Some(Found { row: market.into_row()?, others, score: score.map(Into::into) })
        };
        let group = |MarketGroup { sport, competition, markets }| Group {
            sport: sport.map(Into::into),
            competition: competition.map(Into::into),
            markets,
        };
        let next = self.next.as_deref().map(parse_cursor).transpose().ok()?;
        let page = Paged { items: self.markets.into_iter().map(found).collect::<Option<_>>()?, next };
        Some(Browsed { page, groups: self.groups.into_iter().map(group).collect() })
    }
}

pub fn cursor(Place { time, event, market }: Place) -> String {
    format!("{time}.{event}.{market}")
}

/// # Errors
/// If [`cursor`] has not written the text.
pub fn parse_cursor(text: &str) -> Result<Place, &'static str> {
    match text.split('.').map(str::parse).collect::<Vec<_>>()[..] {
        [Ok(time), Ok(event), Ok(market)] => Ok(Place { time, event: EventId(event), market: MarketId(market) }),
        _ => Err("expected the `next` of a page of markets"),
    }
}
