//! Keeps the commands of different wallet actors in their order of arrival at the cell.
//!
//! The order of fundings becomes time priority in the book. The scheduler alone does not preserve it: an actor that is
//! still starting, or has a long mailbox, would be overtaken by the next one.

use std::{
    mem,
    task::{Context, Poll},
};

use futures::FutureExt;
use tokio::sync::oneshot;

/// Hands out places in one FIFO queue.
pub struct ArrivalOrder {
    last: oneshot::Receiver<()>,
}

/// Blocks the next place until dropped.
pub struct Place {
    predecessor: oneshot::Receiver<()>,
    _successor: oneshot::Sender<()>,
}

impl Default for ArrivalOrder {
    fn default() -> Self {
        Self { last: oneshot::channel().1 }
    }
}

impl ArrivalOrder {
    pub fn join(&mut self) -> Place {
        let (sender, receiver) = oneshot::channel();
        Place { predecessor: mem::replace(&mut self.last, receiver), _successor: sender }
    }
}

impl Place {
    /// Ready once the previous place has been dropped. Must not be polled after that.
    pub fn poll_turn(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.predecessor.poll_unpin(cx).map(drop)
    }
}
