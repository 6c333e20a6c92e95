//! What the requests and streams of one node share.

use std::sync::Arc;

use tokio_util::task::TaskTracker;

use super::{answers::Answers, stream::Streams};
use crate::frontend::service::{Api, limits::Shares};

/// Searches of the catalogue, of orders or of the statement that one account may run at once.
pub(super) const SCANS_MAX: usize = 32;

/// Shared by every connection of both ports.
pub(super) struct State {
    pub api: Arc<Api>,
    pub answers: Answers,
    pub streams: Streams,
    pub scans: Arc<Shares>,
    /// Connections and asynchronous placements, which a drain waits for.
    pub tasks: TaskTracker,
}

impl State {
    pub fn new(api: Arc<Api>) -> Self {
        let (answers, streams, tasks) = Default::default();
        Self { api, answers, streams, tasks, scans: Shares::new(SCANS_MAX) }
    }
}
