//! Journal events and any number of market feeds on one stream, with one id that resumes them all.
//!
//! ```text
//! id = cursor · ("." · market · "-" · sequence)*
//! ```

use std::{collections::BTreeMap, fmt, str::FromStr, task::Poll};

use bytes::Bytes;
use futures::{
    StreamExt as _,
    stream::{self, BoxStream, SelectAll},
};
use stakehold_actors::domain::types::MarketId;

use crate::{
    frontend::{
        http::sse::{self, Source},
        service::{
            events::{Entry, EventStream},
            follow::FeedItem,
        },
    },
    protocol::{
        events::{EventType, EventsError},
        json::{
            self,
            events::JournalEvent,
            streams::{FeedImage, StreamHeartbeat},
        },
    },
};

pub(super) struct Combined {
    events: Option<EventStream>,
    /// Each yields `None` at its end, which ends the whole stream: a silent book would pass for a current one.
    feeds: SelectAll<BoxStream<'static, Option<FeedItem>>>,
    /// The last sequence number sent for each market.
    books: BTreeMap<MarketId, u64>,
    has_heartbeat_events: bool,
    /// Alternates, so that a backlog of one kind does not starve the other.
    books_first: bool,
    has_ended: bool,
}

impl Combined {
    pub fn new(
        events: Option<EventStream>,
        feeds: Vec<BoxStream<'static, FeedItem>>,
        books: BTreeMap<MarketId, u64>,
        has_heartbeat_events: bool,
    ) -> Self {
        let feeds = feeds.into_iter().map(|feed| feed.map(Some).chain(stream::iter([None])).boxed()).collect();
        Self { events, feeds, books, has_heartbeat_events, books_first: false, has_ended: false }
    }

    async fn next_item(&mut self) -> Option<Bytes> {
        self.books_first ^= true;
        if self.books_first
            && let Poll::Ready(Some(item)) = futures::poll!(self.feeds.next())
        {
            return Some(self.book(item?));
        }
        let events = async {
            match &mut self.events {
                Some(events) => events.next().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            entry = events => Some(self.event(&*entry?)),
            Some(item) = self.feeds.next() => Some(self.book(item?)),
        }
    }

    fn book(&mut self, item: FeedItem) -> Bytes {
        self.books.extend([item.position()]);
        match item {
            FeedItem::Image(image) => sse::encode("image", self.id(), &json::bytes(&FeedImage::from(*image))),
            FeedItem::Delta(change) => sse::encode("delta", self.id(), &change.json()),
        }
    }

    fn event(&self, entry: &Entry) -> Bytes {
        let json =
            entry.json.get_or_init(|| json::bytes(&JournalEvent::from(entry.event.clone())).into_boxed_slice().into());
        sse::encode(EventType::of(&entry.event.record).name(), self.id(), json)
    }

    fn id(&self) -> impl fmt::Display {
        fmt::from_fn(|f| {
            match &self.events {
                Some(events) => write!(f, "{}", events.cursor)?,
                None => f.write_str("now")?,
            }
            self.books.iter().try_for_each(|(market, sequence)| write!(f, ".{market}-{sequence}"))
        })
    }
}

impl Source for Combined {
    async fn next(&mut self) -> Option<Bytes> {
        let next = if self.has_ended { None } else { self.next_item().await };
        self.has_ended = next.is_none();
        next
    }

    fn heartbeat(&self, at: u64) -> Option<Bytes> {
        self.has_heartbeat_events.then(|| {
            let stalled = self.events.iter().flat_map(|events| &events.stalled).map(|cell| cell.0).collect();
            sse::encode("heartbeat", self.id(), &json::bytes(&StreamHeartbeat { at, stalled }))
        })
    }
}

/// A parsed id.
pub(super) struct Resume {
    pub cursor: String,
    pub books: BTreeMap<MarketId, u64>,
}

impl FromStr for Resume {
    type Err = EventsError;

    fn from_str(id: &str) -> Result<Self, EventsError> {
        let mut parts = id.trim_matches('"').split('.');
        let cursor = parts.next().unwrap_or_default().to_owned();
        let books = parts.map(|part| {
            let (market, sequence) = part.split_once('-')?;
            Some((MarketId(market.parse().ok()?), sequence.parse().ok()?))
        });
        Ok(Self { cursor, books: books.collect::<Option<_>>().ok_or(EventsError::InvalidCursor)? })
    }
}
