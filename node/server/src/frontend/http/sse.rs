//! Server-sent events: their encoding, and the loop that writes any stream.
//!
//! Once they have seen an `id` or a `retry` field, some clients dispatch an empty event at every blank line. So no
//! stream sends `retry`, and a comment heartbeat has no blank line after it.

use std::{fmt::Display, io::Write as _, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, stream};
use hyper::StatusCode;
use tokio::time::{Instant, Interval, MissedTickBehavior};

use super::{body::Body, reply::Reply};
use crate::{
    frontend::service::{Api, Caller, feed::Change, limits::Share},
    protocol::json::{self, streams::FeedDelta},
};

/// Size after which a write takes no more events.
const CHUNK_BYTES: usize = 32 << 10;
/// Proxies and browsers report a stream as open only after its first bytes.
const GREETING: &[u8] = b": open\n\n";
const COMMENT_HEARTBEAT: &[u8] = b": heartbeat\n";

/// What a stream carries.
pub(super) trait Source: Send + 'static {
    /// The next encoded event. Must be cancel-safe, and keep returning `None` after the end.
    fn next(&mut self) -> impl Future<Output = Option<Bytes>> + Send;

    /// A heartbeat event, if the stream has those instead of comments.
    fn heartbeat(&self, _now: u64) -> Option<Bytes> {
        None
    }
}

/// Streams a source until it ends, its token is revoked or the node drains.
pub(super) fn reply(api: &Api, caller: Caller, slots: Vec<Share>, heartbeat: Duration, source: impl Source) -> Reply {
    let first_heartbeat = source.heartbeat(api.clock.now_ms());
    let beats_when_busy = first_heartbeat.is_some();
    let greeting = first_heartbeat.unwrap_or(Bytes::from_static(GREETING));
    let mut ticks = tokio::time::interval_at(Instant::now() + heartbeat, heartbeat.max(Duration::from_millis(1)));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let writer = Writer { api: api.shared(), caller, ticks, beats_when_busy, source, _slots: slots };
    let chunks = stream::unfold(writer, |mut writer| async move { Some((writer.chunk().await?, writer)) });
    let body = stream::iter([greeting]).chain(chunks).take_until(api.stop.child_token().cancelled_owned());
    Reply { status: StatusCode::OK, media: "text/event-stream", body: Body::stream(body.boxed()) }
}

struct Writer<S> {
    api: Arc<Api>,
    caller: Caller,
    ticks: Interval,
    /// Heartbeat events carry state, while comments only fill a silence.
    beats_when_busy: bool,
    source: S,
    _slots: Vec<Share>,
}

impl<S: Source> Writer<S> {
    async fn chunk(&mut self) -> Option<Bytes> {
        let chunk = tokio::select! {
            biased;
            _ = self.ticks.tick() => {
                self.source.heartbeat(self.api.clock.now_ms()).unwrap_or(Bytes::from_static(COMMENT_HEARTBEAT))
            }
            event = self.source.next() => self.batch(event?),
        };
        if !self.beats_when_busy {
            self.ticks.reset();
        }
        if chunk.len() >= CHUNK_BYTES {
            // A fast reader with a backlog shares this thread with bets.
            tokio::task::yield_now().await;
        }
        self.caller.is_valid(&self.api).then_some(chunk)
    }

    /// Appends the events that are already waiting. A lone event is not copied.
    fn batch(&mut self, first: Bytes) -> Bytes {
        let mut rest = Vec::new();
        while first.len() + rest.len() < CHUNK_BYTES
            && let Some(Some(event)) = self.source.next().now_or_never()
        {
            rest.extend_from_slice(&event);
        }
        if rest.is_empty() { first } else { [&first[..], &rest].concat().into() }
    }
}

impl Change {
    /// The change as a server-sent event, encoded once for all subscribers.
    pub fn sse(&self) -> Bytes {
        self.encoded(|delta| sse("delta", delta.sequence, &FeedDelta::new(delta, self.definition.as_deref())))
    }

    /// The data of that event.
    pub(super) fn json(&self) -> Bytes {
        let event = self.sse();
        event.slice(memchr::memchr(b'{', &event).expect("the data is an object")..event.len() - 2)
    }
}

/// One server-sent event.
pub fn sse<T: serde::Serialize>(event: &str, id: u64, data: &T) -> Bytes {
    encode(event, id, &json::bytes(data))
}

/// `json` is compact, so it has no line break.
pub(super) fn encode(event: &str, id: impl Display, json: &[u8]) -> Bytes {
    let mut text = Vec::with_capacity(json.len() + 64);
    write!(text, "event: {event}\nid: {id}\ndata: ").expect("a write to memory");
    text.extend_from_slice(json);
    text.extend_from_slice(b"\n\n");
    text.into()
}
