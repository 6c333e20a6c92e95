//! A subscription's events from the journals of all cells. Their cursor is the stream's `clk`.

use std::sync::Arc;

use futures::{FutureExt as _, future::BoxFuture};
use tokio::time::sleep;

use super::reads::{RETRY_PAUSE, Reader, is_transient};
use crate::{
    frontend::service::events::{Entry, EventStream},
    protocol::{
        cursor::Cursor,
        events::{EventType, EventsError, Selection},
    },
};

/// An [`EventStream`] that reopens itself after an outage.
pub struct Journal {
    reader: Reader,
    types: &'static [EventType],
    events: EventStream,
    reopening: Option<BoxFuture<'static, Result<EventStream, EventsError>>>,
}

impl Journal {
    /// Starts after the cursor, or now.
    pub async fn open(
        reader: &Reader,
        types: &'static [EventType],
        after: Option<Cursor>,
    ) -> Result<Self, EventsError> {
        let events = open_events(reader.clone(), types, after).await?;
        if events.cursor.positions.len() != usize::from(events.cluster.cells.count()) {
            return Err(EventsError::InvalidCursor);
        }
        Ok(Self { reader: reader.clone(), types, events, reopening: None })
    }

    /// The next event, or `None` if only the cursor or [`is_stalled`](Self::is_stalled) may have changed. Cancel-safe.
    pub async fn step(&mut self) -> Result<Option<Arc<Entry>>, EventsError> {
        if let Some(reopening) = &mut self.reopening {
            let stalled = self.events.stalled.clone();
            (self.events, self.reopening) = (reopening.await?, None);
            self.events.stalled = stalled;
        }
        let step = self.events.step().await;
        if step.is_none() {
            let open = open_events(self.reader.clone(), self.types, Some(self.cursor().clone()));
            self.reopening = Some(sleep(RETRY_PAUSE).then(|()| open).boxed());
        }
        Ok(step.flatten())
    }

    pub fn cursor(&self) -> &Cursor {
        &self.events.cursor
    }

    pub fn is_stalled(&self) -> bool {
        !self.events.stalled.is_empty()
    }
}

async fn open_events(reader: Reader, types: &[EventType], after: Option<Cursor>) -> Result<EventStream, EventsError> {
    let selection = Selection { cursor: after.map(|after| after.to_string()), types: types.into(), cells: Vec::new() };
    loop {
        match reader.api.events.open(reader.who, &selection).await {
            Err(EventsError::Api(error)) if is_transient(&error) => {}
            outcome => return outcome,
        }
        sleep(RETRY_PAUSE).await;
    }
}
