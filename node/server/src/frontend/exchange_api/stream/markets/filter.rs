//! Applies a market filter. Pure.

use stakehold_actors::domain::{
    listing::{
        catalogue::{MarketFlags, MarketRow, MarketState},
        events::Event,
    },
    reads::views::MarketSummary,
    types::EventId,
};

use crate::frontend::exchange_api::{
    stream::request::MarketFilter,
    wire::{
        Id, MarketRef,
        market::{BettingType, event_type},
    },
};

/// The published race type of a market without one.
const NO_RACE_TYPE: &str = "NO_VALUE";

impl MarketFilter {
    pub(super) fn admits_row(&self, row: &MarketRow) -> bool {
        self.admits_market(&row.summary, row.winners, row.flags, row.race_type.as_deref())
            && self.admits_event(&row.event)
    }

    /// The conditions that need no event record. They depend only on what is fixed at a market's creation.
    pub(super) fn admits_state(&self, MarketState { view, catalogue, .. }: &MarketState) -> bool {
        self.admits_market(&view.summary, view.definition.winners, catalogue.flags, catalogue.race_type.as_deref())
    }

    pub(super) fn admits_event(&self, event: &Event) -> bool {
        self.admits_event_id(event.event)
            && (self.event_type_ids.is_empty() || self.event_type_ids.contains(&event_type(event).0))
            && has_label(&self.venues, event.venue.as_deref())
            && has_label(&self.country_codes, event.country.as_deref())
    }

    fn admits_event_id(&self, event: EventId) -> bool {
        self.event_ids.is_empty() || self.event_ids.contains(&Id(event.0))
    }

    fn admits_market(
        &self,
        summary: &MarketSummary,
        winners: u16,
        flags: MarketFlags,
        race_type: Option<&str>,
    ) -> bool {
        (self.market_ids.is_empty() || self.market_ids.contains(&MarketRef(summary.market)))
            && self.admits_event_id(summary.event)
            && (self.betting_types.is_empty() || self.betting_types.contains(&BettingType::of(winners)))
            && has_label(&self.market_types, Some(&summary.market_type))
            && has_label(&self.race_types, race_type.or(Some(NO_RACE_TYPE)))
            && self.bsp_market.is_none_or(|wanted| wanted == flags.starting_price)
            && self.turn_in_play_enabled.is_none_or(|wanted| wanted == flags.in_play)
            // Every market has the plain bet delay, which is no model.
            && self.bet_delay_models.is_empty()
    }
}

fn has_label(wanted: &[String], label: Option<&str>) -> bool {
    wanted.is_empty()
        || label.is_some_and(|label| wanted.iter().any(|wanted| wanted.trim().eq_ignore_ascii_case(label)))
}
