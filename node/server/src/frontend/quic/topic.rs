//! What a native client can subscribe to, as streams of messages.

use std::{sync::Arc, time::Duration};

use futures::{
    FutureExt as _, StreamExt as _,
    stream::{self, BoxStream},
};
use stakehold_actors::{
    api::{ApiError, Principal},
    domain::types::MarketId,
};
use tokio_util::sync::CancellationToken;

use super::wire_error;
use crate::{
    frontend::service::{
        Api, CallError, Caller, RequestContext,
        events::EventStream,
        feed::{Event, Subscription},
        follow::{FeedItem, follow},
        limits::Share,
    },
    protocol::{
        events::{EventsError, Selection},
        frames::FromServer,
    },
};

/// Stored size after which a batch takes no more events.
const BATCH_BYTES: usize = 16 << 10;

type Messages = BoxStream<'static, FromServer>;

pub(super) enum Topic {
    /// Plain images and deltas.
    Book(MarketId),
    /// The same with definitions and missed trades, after an optional sequence number.
    Market(MarketId, Option<u64>),
    Events(Selection),
}

impl Topic {
    pub fn admit(&self, context: &mut RequestContext<'_>) -> Result<Option<Share>, CallError> {
        match self {
            Self::Book(_) | Self::Market(..) => context.admit_feed(),
            Self::Events(_) => context.admit_events(),
        }
    }

    /// The topic's messages until `end`. The session cancels that after a message which ends the subscription.
    pub fn subscribe(self, api: Arc<Api>, caller: Caller, id: u64, end: &CancellationToken) -> Messages {
        let ended = move |error| FromServer::Ended { id, error };
        // Spawned because feeds are not polled during a blocked write, and a pending subscription holds memory.
        let opened =
            tokio::spawn(end.clone().run_until_cancelled_owned(self.open(api.clone(), caller.principal(), id)));
        let messages = opened.map(move |opened| match opened.ok().flatten() {
            Some(Ok(messages)) => messages,
            Some(Err(EventsError::Api(error))) => stream::iter([ended(error)]).boxed(),
            Some(Err(error)) => stream::iter([FromServer::EventsRejected { id, error }]).boxed(),
            None => stream::empty().boxed(),
        });
        let authorised =
            move |message| if caller.is_valid(&api) { message } else { ended(wire_error(CallError::RevokedToken)) };
        let messages = messages.flatten_stream().chain(stream::iter([ended(ApiError::Unavailable)]));
        messages.map(authorised).take_until(end.clone().cancelled_owned()).boxed()
    }

    async fn open(self, api: Arc<Api>, who: Principal, id: u64) -> Result<Messages, EventsError> {
        Ok(match self {
            Self::Book(market) => book(id, api.feeds.subscribe(market, None).await?),
            Self::Market(market, after) => {
                follow(api, who, market, after).await?.map(move |item| detailed(id, item)).boxed()
            }
            Self::Events(selection) => batches(id, api.events.open(who, &selection).await?, api.limits.feed_heartbeat),
        })
    }
}

fn book(id: u64, subscription: Subscription) -> Messages {
    Box::pin(stream::unfold(subscription, move |mut subscription| async move {
        let message = match subscription.next().await? {
            Event::Image(book) => FromServer::Image { id, book },
            Event::Delta(change) => FromServer::Delta { id, delta: change.delta.clone() },
        };
        Some((message, subscription))
    }))
}

fn detailed(id: u64, item: FeedItem) -> FromServer {
    match item {
        FeedItem::Image(image) => FromServer::DetailedImage { id, image },
        FeedItem::Delta(change) => match (change.delta.clone(), change.definition.as_deref()) {
            (delta, Some(state)) => FromServer::Redefined { id, delta, definition: Box::new(state.clone()) },
            (delta, None) => FromServer::Delta { id, delta },
        },
    }
}

fn batches(id: u64, source: EventStream, heartbeat: Duration) -> Messages {
    let first = FromServer::Events { id, cursor: source.cursor.to_string(), events: Vec::new() };
    let rest = stream::unfold(source, move |mut source| async move {
        let mut next = match tokio::time::timeout(heartbeat, source.next()).await {
            Ok(entry) => Some(entry?),
            Err(_) => None,
        };
        let (mut events, mut bytes) = (Vec::new(), 0);
        while let Some(entry) = next {
            events.push(entry.event.clone());
            bytes += entry.bytes;
            next = if bytes < BATCH_BYTES { source.next().now_or_never().flatten() } else { None };
        }
        Some((FromServer::Events { id, cursor: source.cursor.to_string(), events }, source))
    });
    stream::iter([first]).chain(rest).boxed()
}
