//! Handlers of the three streams: a market's feed, the events, and both [`combined`].

mod combined;

use std::{collections::BTreeSet, str::FromStr, time::Duration};

use bytes::Bytes;
use futures::{StreamExt as _, future::try_join_all, stream::BoxStream};
use hyper::header::{HeaderMap, HeaderName};
use stakehold_actors::{
    api::{ApiError, Principal},
    domain::types::{MarketId, Refusal},
};
use stakehold_raft::CellId;

use self::combined::{Combined, Resume};
use super::{
    reply::Reply,
    sse::{self, Source},
};
use crate::{
    frontend::service::{
        Api, RequestContext,
        events::EventStream,
        follow::{FeedItem, follow},
    },
    protocol::{
        endpoints::Query,
        events::{EventsError, Selection},
        json::{TrimmedBody, TrimmedDetail, streams::FeedImage},
        problem::Problem,
    },
};

/// Markets on one `/v1/stream`. Every event's id names each of them.
const MARKETS_MAX: usize = 64;
const STREAM_HEARTBEAT: Duration = Duration::from_secs(1);

/// An authenticated request for a stream.
pub(super) struct StreamRequest<'r, 'a> {
    pub api: &'r Api,
    pub context: &'r mut RequestContext<'a>,
    pub query: Query<'r>,
    pub headers: &'r HeaderMap,
    pub request_id: &'r str,
}

impl StreamRequest<'_, '_> {
    pub async fn feed(self, market: MarketId) -> Result<Reply, Problem> {
        let slots = Vec::from_iter(self.context.admit_feed()?);
        let last = self.last_event_id().and_then(|id| id.parse().ok()).or(self.query.get("after"));
        let items = follow(self.api.shared(), self.context.principal(), market, last).await?;
        Ok(sse::reply(self.api, self.context.caller(), slots, self.api.limits.feed_heartbeat, Feed(items)))
    }

    pub async fn events(self) -> Result<Reply, Problem> {
        // `EventSource` ignores unknown events, and learns its first cursor only from one.
        let has_heartbeat_events = self.query.get("heartbeat").map_or(self.query.text("ticket").is_some(), |on| on > 0);
        let interval = self.api.limits.feed_heartbeat;
        self.open(BTreeSet::new(), true, has_heartbeat_events, interval).await
    }

    pub async fn stream(self) -> Result<Reply, Problem> {
        let markets: BTreeSet<_> = self.numbers("markets")?.into_iter().map(MarketId).collect();
        if markets.len() > MARKETS_MAX {
            return Err(Problem::invalid(format!("A stream carries at most {MARKETS_MAX} markets; open another one.")));
        }
        // The operator and staff have no events of their own.
        let has_events =
            matches!(self.context.principal(), Principal::Account(_)) || !self.query.list("types").is_empty();
        self.open(markets, has_events, true, STREAM_HEARTBEAT).await
    }

    async fn open(
        self,
        markets: BTreeSet<MarketId>,
        has_events: bool,
        has_heartbeat_events: bool,
        interval: Duration,
    ) -> Result<Reply, Problem> {
        let (api, who) = (self.api, self.context.principal());
        let Resume { cursor, mut books } =
            self.last_event_id().or(self.query.text("cursor")).unwrap_or_default().parse()?;
        books.retain(|market, _| markets.contains(market));
        let selection = self.selection(cursor)?;
        let mut slots = Vec::from_iter(self.context.admit_events()?);
        for _ in &markets {
            slots.extend(self.context.admit_feed()?);
        }
        let events = if has_events { api.events.open(who, &selection).await.map(Some) } else { Ok(None) };
        let events = match events {
            Ok(events) => events,
            Err(error) => return self.reject(error),
        };
        let feeds = markets.iter().map(|market| follow_named(api, who, *market, books.get(market).copied()));
        let (feeds, headers) = (try_join_all(feeds).await?, events.as_ref().map(describe));
        let source = Combined::new(events, feeds, books, has_heartbeat_events);
        let mut reply = sse::reply(api, self.context.caller(), slots, interval, source);
        reply.body.headers = headers.map(Box::new);
        Ok(reply)
    }

    /// It overrides the query, which `EventSource` repeats unchanged when it reconnects.
    fn last_event_id(&self) -> Option<String> {
        let id = String::from_utf8_lossy(self.headers.get("last-event-id")?.as_bytes().trim_ascii());
        (!id.is_empty()).then(|| id.into_owned())
    }

    fn selection(&self, cursor: String) -> Result<Selection, Problem> {
        let types: Result<_, String> = self.query.list("types").iter().map(|name| name.parse()).collect();
        let cells = self.numbers("cells")?.into_iter().map(CellId).collect();
        Ok(Selection { cursor: Some(cursor), types: types.map_err(Problem::invalid)?, cells })
    }

    fn numbers<T: FromStr>(&self, name: &str) -> Result<Vec<T>, Problem> {
        let wrong =
            |item: &str| Problem::invalid(format!("`{name}` lists the numbers of {name}; `{item}` is not one."));
        self.query.list(name).iter().map(|item| item.parse().map_err(|_| wrong(item))).collect()
    }

    /// A [`Problem`] has no field for the oldest cursor, so that error gets a reply of its own.
    fn reject(&self, error: EventsError) -> Result<Reply, Problem> {
        let problem = Problem::from(error.clone());
        let EventsError::Trimmed { oldest } = error else { return Err(problem) };
        let error = TrimmedDetail { detail: problem.body(self.request_id).error, cursor: oldest };
        Ok(Reply::json(problem.status.as_u16(), &TrimmedBody { error }))
    }
}

/// As [`follow`], with an error that says which of several markets is unknown.
async fn follow_named(
    api: &Api,
    who: Principal,
    market: MarketId,
    last: Option<u64>,
) -> Result<BoxStream<'static, FeedItem>, Problem> {
    follow(api.shared(), who, market, last).await.map_err(|error| match error {
        ApiError::Refused(Refusal::UnknownMarket) => {
            Problem { message: format!("There is no market {market}.").into(), ..error.into() }
        }
        error => error.into(),
    })
}

fn describe(events: &EventStream) -> HeaderMap {
    let headers = [
        ("stakehold-cursor", events.cursor.to_string()),
        ("stakehold-cluster", events.cluster.id.clone()),
        ("stakehold-cells", events.cluster.cells.count().to_string()),
    ];
    headers
        .into_iter()
        .filter_map(|(name, value)| Some((HeaderName::from_static(name), value.try_into().ok()?)))
        .collect()
}

struct Feed(BoxStream<'static, FeedItem>);

impl Source for Feed {
    async fn next(&mut self) -> Option<Bytes> {
        Some(match self.0.next().await? {
            FeedItem::Image(image) => sse::sse("image", image.book.sequence, &FeedImage::from(*image)),
            FeedItem::Delta(change) => change.sse(),
        })
    }
}
