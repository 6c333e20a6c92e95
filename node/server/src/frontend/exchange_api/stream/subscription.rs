//! Decides when a subscription sends changes or a heartbeat.

use std::{sync::Arc, time::Duration};

use futures::FutureExt as _;
use tokio::{
    sync::mpsc,
    task::coop::unconstrained,
    time::{Instant, timeout_at},
};

use super::{
    message::{Batch, ChangeType, Envelope, Topic},
    request::{RequestId, Terms},
    status::Failure,
};
use crate::frontend::service::Api;

/// Inputs that are absorbed without yielding to other tasks.
const INPUTS_PER_TURN: usize = 2_048;

/// The state behind a subscription, and what its client knows of it.
pub trait Source: Send + 'static {
    const TOPIC: Topic;

    /// Waits for one input and absorbs it. Cancel-safe.
    fn advance(&mut self) -> impl Future<Output = Result<(), Failure>> + Send;

    /// The changes since the previous call, and a clock that skips nothing unsent.
    fn take(&mut self) -> (Batch, String);

    /// Whether [`take`](Self::take) must come before more input, to bound memory.
    fn is_full(&self) -> bool;

    /// Whether the state may be out of date.
    fn is_degraded(&self) -> bool;
}

pub struct Subscription<S> {
    api: Arc<Api>,
    id: Option<RequestId>,
    terms: Terms,
    source: S,
    /// The type of the first message, until it is sent.
    opening: Option<ChangeType>,
    clock: String,
    was_degraded: bool,
    /// Whether the source has had input since the last `take`.
    has_input: bool,
    /// When conflation allows the next changes.
    changes_at: Instant,
    heartbeat_at: Instant,
}

impl<S: Source> Subscription<S> {
    pub fn new(api: Arc<Api>, id: Option<RequestId>, terms: Terms, source: S) -> Self {
        let opening = Some(if terms.resume.is_some() { ChangeType::ResubDelta } else { ChangeType::SubImage });
        let (clock, now) = (String::new(), Instant::now());
        Self {
            api,
            id,
            terms,
            source,
            opening,
            clock,
            was_degraded: false,
            has_input: true,
            changes_at: now,
            heartbeat_at: now,
        }
    }

    pub async fn run(mut self, outbox: mpsc::Sender<Vec<u8>>) -> Failure {
        loop {
            if let Err(failure) = self.turn(&outbox).await {
                return failure.of(&self.id);
            }
        }
    }

    async fn turn(&mut self, outbox: &mpsc::Sender<Vec<u8>>) -> Result<(), Failure> {
        let due = if self.has_input { self.heartbeat_at.min(self.changes_at) } else { self.heartbeat_at };
        if self.opening.is_none()
            && let Ok(input) = timeout_at(due, self.source.advance()).await
        {
            input?;
            self.has_input = true;
        }
        // The message is built only once there is room for it, so a slow reader gets the latest state.
        let room = outbox.reserve().await.map_err(|_| Failure::disconnected())?;
        self.absorb_ready()?;
        if let Some(message) = self.message(Instant::now()) {
            room.send(message);
        }
        Ok(())
    }

    fn absorb_ready(&mut self) -> Result<(), Failure> {
        for _ in 0..INPUTS_PER_TURN {
            if self.source.is_full() || unconstrained(self.source.advance()).now_or_never().transpose()?.is_none() {
                break;
            }
            self.has_input = true;
        }
        Ok(())
    }

    fn message(&mut self, now: Instant) -> Option<Vec<u8>> {
        let mut batch = Batch::default();
        if now >= self.changes_at || self.source.is_full() {
            (batch, self.clock) = self.source.take();
            self.has_input = false;
        }
        let is_degraded = self.source.is_degraded();
        let change_type = self.opening.take().or(batch.changes.is_empty().then_some(ChangeType::Heartbeat));
        if change_type != Some(ChangeType::Heartbeat) {
            self.changes_at = now + Duration::from_millis(self.terms.conflate_ms);
            self.api.metrics.exchange_api().sent(batch.is_conflated);
        } else if now < self.heartbeat_at && is_degraded == self.was_degraded {
            return None;
        }
        (self.heartbeat_at, self.was_degraded) = (now + Duration::from_millis(self.terms.heartbeat_ms), is_degraded);
        let Self { id, terms, clock, api, .. } = &*self;
        let (id, now_ms) = (id.as_ref(), api.clock.now_ms());
        Some(Envelope { topic: S::TOPIC, id, terms, change_type, clock, now_ms, is_degraded }.encode(&batch.changes))
    }
}
