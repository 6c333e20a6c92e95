//! Combines the fundings of one call into one request to the wallet's leader.
//!
//! Only single attempts are combined. Each order gets its own result and [retries](super::funding) by itself.

use std::{
    sync::Arc,
    task::{Context, Poll},
};

use futures::{StreamExt, stream};
use stakehold_raft::NodeId;
use tokio::sync::{mpsc, oneshot};

use super::{Leaders, funding};
use crate::{domain::ordering::instruction::Fund, shell::failure::Failure};

/// An order's handle to its call's batch. An order has at most one attempt queued, which bounds the channel.
#[derive(Clone)]
pub struct FundingBatch(mpsc::UnboundedSender<Attempt>);

struct Attempt {
    leader: NodeId,
    fund: Fund,
    reply: oneshot::Sender<Result<(), Failure>>,
}

impl FundingBatch {
    /// Also returns the task that sends the fundings, which ends with the last handle. Its first poll must directly
    /// follow that of the call's orders, so that no later call overtakes them.
    pub fn new(leaders: Arc<Leaders>, request_id: u64) -> (Self, impl Future<Output = ()>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        let mut queue = Queue { receiver, attempts: Vec::new(), was_polled: false };
        let task = async move {
            let requests = stream::poll_fn(|cx| queue.poll_request(cx));
            requests.for_each_concurrent(None, |attempts| send(&leaders, attempts, request_id)).await;
        };
        (Self(sender), task)
    }

    pub async fn attempt(&self, leader: NodeId, fund: &Fund) -> Result<(), Failure> {
        let (reply, result) = oneshot::channel();
        // A failed send drops the reply.
        let _ = self.0.send(Attempt { leader, fund: fund.clone(), reply });
        result.await.unwrap_or(Err(Failure::UNKNOWN))
    }
}

struct Queue {
    receiver: mpsc::UnboundedReceiver<Attempt>,
    attempts: Vec<Attempt>,
    was_polled: bool,
}

impl Queue {
    /// The oldest attempts that are for the same node.
    fn poll_request(&mut self, cx: &mut Context<'_>) -> Poll<Option<Vec<Attempt>>> {
        let received = self.receiver.poll_recv_many(cx, &mut self.attempts, usize::MAX);
        if std::mem::replace(&mut self.was_polled, true) && matches!(received, Poll::Ready(1..)) {
            // Orders that had to wait wake one another in turn. Yield until no more follow.
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let Some(first) = self.attempts.first() else { return received.map(|_| None) };
        let count = self.attempts.iter().take_while(|attempt| attempt.leader == first.leader).count();
        let rest = self.attempts.split_off(count);
        Poll::Ready(Some(std::mem::replace(&mut self.attempts, rest)))
    }
}

async fn send(leaders: &Leaders, attempts: Vec<Attempt>, request_id: u64) {
    let leader = attempts[0].leader;
    let (funds, replies): (Vec<_>, Vec<_>) = attempts.into_iter().map(|attempt| (attempt.fund, attempt.reply)).unzip();
    let results = funding::attempt_all(leaders, leader, funds, request_id).await;
    let results = results.unwrap_or_else(|failure| vec![Err(failure); replies.len()]);
    for (reply, result) in replies.into_iter().zip(results) {
        let _ = reply.send(result);
    }
}
