//! Finds a subscription's markets: first by a search, then in the journal.
//!
//! A resumed subscription replays the journal from its clock, and so also finds the markets that closed meanwhile.

use std::{collections::BTreeMap, sync::Arc};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use stakehold_actors::{
    api::ApiError,
    domain::{
        listing::{catalogue::MarketState, events::Event},
        records::Record,
        types::{EventId, MarketId, Refusal},
    },
};
use tokio::sync::mpsc;

use super::mirror::{Mirror, Mirrors};
use crate::{
    frontend::exchange_api::stream::{
        journal::Journal,
        reads::{READS_MAX, Reader, is_settled},
        request::MarketFilter,
        status::{Code, Failure},
    },
    protocol::{
        cursor::Cursor,
        events::{EventType, EventsError},
    },
};

/// Markets at the start of a subscription.
const FIRST_MARKETS_MAX: usize = 200;
/// Markets to which it may grow.
pub const MARKETS_MAX: usize = 1_000;
const TYPES: &[EventType] = &[EventType::Market, EventType::Event];

pub struct Finder {
    reader: Reader,
    mirrors: Mirrors,
    filter: MarketFilter,
    journal: Journal,
    /// A market stays until it is settled, even if its event no longer passes the filter.
    unsettled: BTreeMap<MarketId, EventId>,
}

pub struct News {
    pub found: Vec<Found>,
    /// Valid once `found` has been sent.
    pub clock: String,
    pub is_stalled: bool,
}

/// A market that is new or settled, or whose event has changed. Its mirror shows that already.
pub struct Found {
    pub id: MarketId,
    pub event: Arc<Event>,
    pub mirror: Mirror,
    pub is_settled: bool,
}

/// A [`Found`] before it has a mirror.
struct Hit {
    id: MarketId,
    event: Event,
    /// The least version and feed sequence to show.
    seen: (u64, u64),
    is_settled: bool,
}

impl Finder {
    pub async fn open(
        reader: Reader,
        mirrors: Mirrors,
        filter: MarketFilter,
        resume: Option<Cursor>,
    ) -> Result<(Self, News), Failure> {
        check_count(filter.market_ids.len(), FIRST_MARKETS_MAX)?;
        let is_wildcard = filter.market_ids.is_empty();
        // The journal opens before the search, so that no market falls between the two.
        let journal = match Journal::open(&reader, TYPES, resume.clone()).await {
            Ok(journal) if is_wildcard || resume.is_none() => journal,
            // Named markets need no replay. An old clock is no error, since clients would retry it for ever.
            Ok(_) | Err(EventsError::Trimmed { .. }) => Journal::open(&reader, TYPES, None).await?,
            Err(error) => return Err(error.into()),
        };
        let mut finder = Self { reader, mirrors, filter, journal, unsettled: BTreeMap::new() };
        let limit = if resume.is_some() { MARKETS_MAX } else { FIRST_MARKETS_MAX };
        let hits = if is_wildcard { finder.search(None, limit).await? } else { finder.look_up().await? };
        let news = finder.announce(hits).await?;
        Ok((finder, news))
    }

    pub async fn run(mut self, out: mpsc::Sender<Result<News, Failure>>) {
        loop {
            let news = self.next().await;
            let has_failed = news.is_err();
            if out.send(news).await.is_err() || has_failed {
                return;
            }
        }
    }

    async fn next(&mut self) -> Result<News, Failure> {
        let entry = self.journal.step().await?;
        let hits = match entry.as_ref().map(|entry| &entry.event.record) {
            Some(Record::Market(state)) if state.version <= 1 || is_settled(state) && !state.view.finalised => {
                let is_followed = self.unsettled.contains_key(&state.view.summary.market);
                Vec::from_iter(examine(&self.reader, &self.filter, state, is_followed).await?)
            }
            Some(Record::Event(event)) if self.concerns(event) => self.search(Some(event.event), MARKETS_MAX).await?,
            _ => Vec::new(),
        };
        self.announce(hits).await
    }

    fn concerns(&self, event: &Event) -> bool {
        self.filter.market_ids.is_empty() && self.filter.admits_event(event)
            || self.unsettled.values().any(|id| *id == event.event)
    }

    async fn search(&mut self, event: Option<EventId>, limit: usize) -> Result<Vec<Hit>, Failure> {
        let (mut hits, mut after) = (Vec::new(), None);
        loop {
            let page = self.reader.markets(event, after).await?;
            for row in page.items {
                let id = row.summary.market;
                if self.filter.admits_row(&row) || self.unsettled.contains_key(&id) {
                    hits.push(Hit { id, event: row.event, seen: (row.version, 0), is_settled: false });
                }
            }
            check_count(hits.len(), limit)?;
            after = page.next;
            if after.is_none() {
                return Ok(hits);
            }
        }
    }

    async fn look_up(&mut self) -> Result<Vec<Hit>, ApiError> {
        let (reader, filter) = (&self.reader, &self.filter);
        let hits = stream::iter(filter.market_ids.clone()).map(|id| async move {
            match reader.state(id.0).await {
                Err(ApiError::Refused(Refusal::UnknownMarket)) => Ok(Vec::new()),
                state => examine(reader, filter, &*state?, false).await.map(Vec::from_iter),
            }
        });
        hits.buffered(READS_MAX).try_concat().await
    }

    async fn announce(&mut self, hits: Vec<Hit>) -> Result<News, Failure> {
        for hit in &hits {
            if hit.is_settled {
                self.unsettled.remove(&hit.id)
            } else {
                self.unsettled.insert(hit.id, hit.event.event)
            };
        }
        check_count(self.unsettled.len(), MARKETS_MAX)?;
        let (mirrors, api) = (&self.mirrors, &self.reader.api);
        let found = stream::iter(hits).map(|Hit { id, event, seen, is_settled }| async move {
            Found { id, event: Arc::new(event), mirror: mirrors.follow(api, id, seen).await, is_settled }
        });
        let found = found.buffered(READS_MAX).collect().await;
        let is_stalled = self.filter.market_ids.is_empty() && self.journal.is_stalled();
        Ok(News { found, clock: self.journal.cursor().to_string(), is_stalled })
    }
}

async fn examine(
    reader: &Reader,
    filter: &MarketFilter,
    state: &MarketState,
    is_followed: bool,
) -> Result<Option<Hit>, ApiError> {
    if !filter.admits_state(state) {
        return Ok(None);
    }
    let (id, event) = (state.view.summary.market, *reader.event(state.view.summary.event).await?);
    let hit = Hit { id, event, seen: (state.version, state.sequence), is_settled: is_settled(state) };
    Ok((is_followed || filter.admits_event(&hit.event)).then_some(hit))
}

fn check_count(markets: usize, limit: usize) -> Result<(), Failure> {
    if markets > limit {
        let message = format!("The filter selects more than {limit} markets; narrow it, or use several connections.");
        return Err(Code::SubscriptionLimitExceeded.because(message));
    }
    Ok(())
}
