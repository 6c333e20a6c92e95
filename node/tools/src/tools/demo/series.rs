//! Lists the events of one series, each when all markets of the one before are closed.

use std::time::Duration;

use futures::future::join_all;
use stakehold_actors::{
    api::{ApiError, MarketView, Request, Response},
    domain::{
        listing::{
            catalogue::{MarketState, MarketUpdate},
            events::Event,
        },
        types::{MarketStatus, Reference, Refusal},
    },
};

use super::{
    Demo,
    fixtures::{BET_DELAY_S, Listing, Series},
    market::LiveMarket,
    odds::Odds,
    sportsbook, tolerate,
};
use crate::client::{ClientError, unexpected};

const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// An event that is listed this soon after the start counts as the first: a restart begins by settling overdue ones.
const OPENING_MS: u64 = 10_000;
const DAY_MS: u64 = 24 * 3_600_000;
/// Standing markets advertise 15:30 UTC of the next day.
const STANDING_TIME_MS: u64 = DAY_MS + (15 * 60 + 30) * 60_000;

pub struct LiveSeries<'a> {
    demo: &'a Demo,
    series: Series,
    round: u64,
    started_ms: u64,
    /// Empty until an event is fully listed.
    markets: Vec<LiveMarket<'a>>,
}

impl<'a> LiveSeries<'a> {
    pub fn new(demo: &'a Demo, series: Series, round: u64) -> Self {
        Self { demo, series, round, started_ms: demo.clock.now_ms(), markets: Vec::new() }
    }

    /// Never returns.
    pub async fn run(mut self) {
        loop {
            join_all(self.markets.drain(..).map(LiveMarket::run)).await;
            if tolerate(self.list().await).is_none() {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Finds or creates the first event that has unsettled markets, and returns it with those.
    pub async fn current(&mut self) -> Result<(Event, Vec<(MarketView, Odds)>), ClientError> {
        loop {
            let (fixture, mut unsettled) = (self.series.fixture(self.round), Vec::new());
            for Listing { reference, definition, odds } in fixture.markets {
                let reference = Reference::new(&reference).expect("short ASCII");
                let create = Request::create_market(definition, self.series.options(), reference);
                let view = match self.demo.exchange.call(create).await {
                    Ok(Response::Market(view)) => self.demo.view(view.summary.market).await?,
                    Ok(other) => return Err(unexpected(&other)),
                    // Another version of the demo had other names in this round.
                    Err(ClientError::Api(ApiError::Refused(Refusal::ReferenceReused))) => continue,
                    Err(error) => return Err(error),
                };
                if view.summary.status != MarketStatus::Closed {
                    unsettled.push((view, odds));
                }
            }
            if !unsettled.is_empty() {
                return Ok((fixture.event, unsettled));
            }
            self.round += 1;
        }
    }

    /// Opens the current event's markets, offers them and sets their time. It is safe to repeat after an error.
    pub async fn list(&mut self) -> Result<(), ClientError> {
        let (event, unsettled) = self.current().await?;
        let (mut states, mut markets) = (Vec::new(), Vec::new());
        // Books come first: a data directory of an older format has no catalogue until it is upgraded.
        for (view, odds) in &unsettled {
            let mut market = LiveMarket::new(self.demo, self.series, view.summary.market, odds.clone());
            market.open(view).await?;
            markets.push(market);
            states.push(self.demo.state(view.summary.market).await?);
        }
        sportsbook::offer_event(self.demo, &unsettled).await?;
        let has_begun = |state: &MarketState| state.view.summary.in_play || state.view.definition.start.is_some();
        if !states.iter().any(has_begun) || states.iter().any(|state| state.catalogue.market_time.is_none()) {
            self.announce(event, &states).await?;
        }
        self.markets = markets;
        Ok(())
    }

    async fn announce(&self, event: Event, states: &[MarketState]) -> Result<(), ClientError> {
        let (demo, now_ms) = (self.demo, self.demo.clock.now_ms());
        let off = match self.series {
            Series::Standing(_) => now_ms - now_ms % DAY_MS + STANDING_TIME_MS,
            Series::Scheduled(series) if now_ms < self.started_ms + OPENING_MS => now_ms + series.first_lead_s * 1_000,
            Series::Scheduled(series) => now_ms + series.lead_s * 1_000,
        };
        self.describe(event, off).await?;
        for market in states.iter().map(|state| state.view.summary.market) {
            let update = MarketUpdate { market_time: Some(Some(off)), ..MarketUpdate::default() };
            demo.exchange.call(demo.update(market, update)).await?;
            if off == now_ms {
                demo.exchange.call(Request::TurnInPlay { market, bet_delay_s: BET_DELAY_S }).await?;
            }
        }
        Ok(())
    }

    /// Records the event, unless the operator has written another record under its id.
    async fn describe(&self, event: Event, off: u64) -> Result<(), ClientError> {
        let known = match self.demo.exchange.call(Request::GetEvent { event: event.event }).await? {
            Response::Event(known) => Event { open_date: None, ..*known },
            other => return Err(unexpected(&other)),
        };
        if known == event || known == Event::named(event.event, &event.name) {
            let event = Box::new(Event { open_date: Some(off), ..event });
            self.demo.exchange.call(Request::PutEvent { event, reference: self.demo.reference() }).await?;
        }
        Ok(())
    }
}
