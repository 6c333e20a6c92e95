//! A market feed whose changes a test chooses, and which it can cut off, delay or overflow.

use std::sync::{
    Mutex,
    atomic::{AtomicU64, Ordering},
};

use futures::{StreamExt as _, future::BoxFuture, stream};
use stakehold_actors::api::{ApiError, BookView, MarketDelta};
use tokio::sync::{broadcast, watch};

use super::samples;
use crate::{
    frontend::service::backend::{Lagged, MarketFeed},
    protocol::book,
};

/// It begins with the [sample book](samples::book), and a reader lags once it is 64 changes behind.
pub struct ScriptedFeed {
    book: Mutex<BookView>,
    deltas: broadcast::Sender<MarketDelta>,
    pub state: watch::Sender<FeedState>,
    pub opened: AtomicU64,
}

/// How the market's feeds behave.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FeedState {
    Live,
    /// Open feeds end, and new ones are refused.
    CutOff,
    /// New feeds wait.
    SlowImages,
}

impl Default for ScriptedFeed {
    fn default() -> Self {
        let (deltas, state) = (broadcast::Sender::new(64), watch::Sender::new(FeedState::Live));
        Self { book: Mutex::new(samples::book()), deltas, state, opened: AtomicU64::new(0) }
    }
}

impl ScriptedFeed {
    pub fn book(&self) -> BookView {
        self.book.lock().unwrap().clone()
    }

    /// Applies a change to the market's book and sends it to all feeds.
    pub fn push(&self, delta: MarketDelta) {
        let mut book = self.book.lock().unwrap();
        book::apply(&mut book, &delta).unwrap();
        let _ = self.deltas.send(delta);
    }

    pub(super) fn open(&self) -> BoxFuture<'static, Result<MarketFeed, ApiError>> {
        let book = self.book.lock().unwrap();
        let deltas = stream::unfold(self.deltas.subscribe(), |mut deltas| async move {
            match deltas.recv().await {
                Ok(delta) => Some((Ok((delta, None)), deltas)),
                Err(broadcast::error::RecvError::Lagged(_)) => Some((Err(Lagged), deltas)),
                Err(broadcast::error::RecvError::Closed) => None,
            }
        });
        let (mut state, mut later) = (self.state.subscribe(), self.state.subscribe());
        let cut_off = async move { later.wait_for(|state| *state == FeedState::CutOff).await.is_ok() };
        let feed = MarketFeed { image: (book.clone(), None), deltas: deltas.take_until(cut_off).boxed() };
        self.opened.fetch_add(1, Ordering::Relaxed);
        Box::pin(async move {
            match state.wait_for(|state| *state != FeedState::SlowImages).await.as_deref() {
                Ok(FeedState::Live) => Ok(feed),
                _ => Err(ApiError::Unavailable),
            }
        })
    }
}
