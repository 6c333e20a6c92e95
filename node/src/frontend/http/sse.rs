//! Encodes a market's feed as server-sent events.

use bytes::Bytes;
use futures::{StreamExt as _, future::Either, stream};
use hyper::StatusCode;

use super::{answer::Reply, body::Body};
use crate::{
    frontend::service::{
        Api,
        feed::{Change, Event, Subscription},
        limits::Share,
    },
    protocol::json::books,
};

/// Maximum number of events per write.
const EVENTS_PER_WRITE: usize = 64;

/// Streams a subscription until it ends or the node drains. The stream holds the account's feed slot.
pub(super) fn reply(api: &Api, subscription: Subscription, slot: Option<Share>) -> Reply {
    let heartbeat = api.limits.feed_heartbeat;
    let stop = api.stop.clone();
    let events = stream::unfold((subscription, stop, slot), move |(mut subscription, stop, slot)| async move {
        let chunk = tokio::select! {
            biased;
            () = stop.cancelled() => return None,
            event = subscription.next() => batch(event?, &mut subscription),
            () = tokio::time::sleep(heartbeat) => Bytes::from_static(b": heartbeat\n\n"),
        };
        Some((chunk, (subscription, stop, slot)))
    });
    // Proxies and browsers report the stream as open only after its first bytes.
    let greeting = stream::once(std::future::ready(Bytes::from_static(b"retry: 1000\n\n")));
    let body = Body::stream(greeting.chain(events).boxed());
    Reply { status: StatusCode::OK, media: "text/event-stream", body }
}

/// Encodes `first` and the events that are already waiting as one chunk.
fn batch(first: Event, subscription: &mut Subscription) -> Bytes {
    let encode = |event: &Event| match event {
        Event::Image(book) => sse("image", book.sequence, &books::Book::from(book.clone())),
        Event::Delta(change) => change.sse(),
    };
    let mut chunk = Either::Left(encode(&first));
    for _ in 1..EVENTS_PER_WRITE {
        let Some(event) = subscription.try_next() else { break };
        let mut bytes = match chunk {
            Either::Left(first) => first.to_vec(),
            Either::Right(bytes) => bytes,
        };
        bytes.extend_from_slice(&encode(&event));
        chunk = Either::Right(bytes);
    }
    match chunk {
        Either::Left(bytes) => bytes,
        Either::Right(bytes) => bytes.into(),
    }
}

impl Change {
    /// The change as a server-sent event, encoded once for all subscribers.
    pub fn sse(&self) -> Bytes {
        self.encoded(|delta| sse("delta", delta.sequence, &books::Delta::from(delta.clone())))
    }
}

/// One server-sent event.
pub fn sse<T: serde::Serialize>(event: &str, id: u64, data: &T) -> Bytes {
    let mut text = format!("event: {event}\nid: {id}\ndata: ").into_bytes();
    // Plain structs with string keys: serialising them to memory cannot fail.
    serde_json::to_writer(&mut text, data).expect("plain data");
    text.extend_from_slice(b"\n\n");
    text.into()
}
