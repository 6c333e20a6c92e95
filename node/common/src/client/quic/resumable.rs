//! Subscriptions that lose nothing: after its queue overflows, one resumes from the last item that it returned.

use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use stakehold_actors::{
    api::MarketDelta,
    domain::{listing::catalogue::MarketState, types::MarketId},
};

use super::{ClientError, QuicClient, unexpected_message};
use crate::protocol::{
    events::{Event, EventsError, Selection},
    feed::Image,
    frames::{FromClient, FromServer},
};

/// Messages buffered per subscription.
const QUEUE: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventBatch {
    /// Resumes the stream after this batch, on any node.
    pub cursor: String,
    /// Empty in the first batch and in heartbeats.
    pub events: Vec<Event>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MarketItem {
    Image(Box<Image>),
    /// With the definition, if the change raised the market's version.
    Delta(Box<MarketDelta>, Option<Box<MarketState>>),
}

#[derive(Clone, Debug, thiserror::Error)]
pub enum SubscriptionError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Rejected(EventsError),
}

impl QuicClient {
    /// Follows the event stream from the first poll on. The stream ends after an error.
    pub fn events(&self, selection: Selection) -> BoxStream<'static, Result<EventBatch, SubscriptionError>> {
        let request = |id, selection| FromClient::FollowEvents { id, selection };
        self.resumable(selection, request, |selection, message| {
            let FromServer::Events { cursor, events, .. } = message else { return None };
            selection.cursor = Some(cursor.clone());
            Some(EventBatch { cursor, events })
        })
    }

    /// As [`Self::feed`], with definitions and missed trades, optionally resumed after a sequence number. The stream
    /// ends after an error.
    pub fn feed_detailed(
        &self,
        market: MarketId,
        after: Option<u64>,
    ) -> BoxStream<'static, Result<MarketItem, SubscriptionError>> {
        let request = |id, (market, after)| FromClient::FollowDetailed { id, market, after };
        self.resumable((market, after), request, |(_, after), message| {
            let (sequence, item) = match message {
                FromServer::DetailedImage { image, .. } => (image.book.sequence, MarketItem::Image(image)),
                FromServer::Delta { delta, .. } => (delta.sequence, MarketItem::Delta(Box::new(delta), None)),
                FromServer::Redefined { delta, definition, .. } => {
                    (delta.sequence, MarketItem::Delta(Box::new(delta), Some(definition)))
                }
                _ => return None,
            };
            *after = Some(sequence);
            Some(item)
        })
    }

    /// `request` subscribes at a position, and `advance` moves the position past a message.
    fn resumable<P: Clone + Send + Sync + 'static, T: Send + 'static>(
        &self,
        position: P,
        request: fn(u64, P) -> FromClient,
        advance: fn(&mut P, FromServer) -> Option<T>,
    ) -> BoxStream<'static, Result<T, SubscriptionError>> {
        let items =
            stream::try_unfold((self.clone(), position, None), move |(client, mut position, open)| async move {
                let (guard, mut queue) = match open {
                    Some(open) => open,
                    None => client.subscribe(QUEUE, |id| request(id, position.clone())).await?,
                };
                let item = match queue.recv().await.ok_or_else(|| guard.ended())? {
                    FromServer::Ended { error, .. } => return Err(ClientError::Api(error).into()),
                    FromServer::EventsRejected { error, .. } => return Err(SubscriptionError::Rejected(error)),
                    message => advance(&mut position, message).ok_or_else(unexpected_message)?,
                };
                let is_spent = queue.is_empty() && guard.is_lagging();
                Ok(Some((item, (client, position, (!is_spent).then_some((guard, queue))))))
            });
        items.boxed()
    }
}
