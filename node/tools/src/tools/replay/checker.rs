//! Compares the cluster's book, as its feed shows it, with the recorded book after each message.
//!
//! A feed comes from a follower, which learns of a commit with the leader's next append. Waiting for it would cost a
//! heartbeat per message, so checks are pipelined: they run in order while later messages are replayed.
//!
//! A message is reproduced if, at some point after all earlier messages were checked, the feed's book and market state
//! equal the recorded ones. Any surplus or shortfall stays in the book, so the next message's check finds it at the
//! latest.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use futures::FutureExt as _;
use stakehold_actors::{
    api::ApiError,
    domain::types::{MarketId, MarketStatus, Minor, Refusal, Side},
};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout_at},
};

use super::{
    mirror::Mirror,
    report::{Notes, Verdict},
};
use crate::{
    client::{
        ClientError,
        cluster::{Exchange, is_transient},
    },
    tools::recording::book::Level,
};

/// How long the feed may lag behind acknowledged orders; longer than a leader election. The checker then requests a
/// fresh image, and reports a mismatch if that differs too.
const FEED_TIMEOUT: Duration = Duration::from_secs(10);
const IMAGE_TIMEOUT: Duration = Duration::from_secs(5);
/// The shorter timeout after a mismatch, when lag is unlikely to be the cause.
const TIMEOUT_AFTER_MISMATCH: Duration = Duration::from_secs(1);
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(50);

/// Limits on unchecked messages and on their level changes. A feed drops changes if its reader falls too far behind.
const LAG_MESSAGES_MAX: usize = 32;
const LAG_CHANGES_MAX: usize = 120;

const DIFFERS: &str = "the cluster's book differs from the recorded one";
const UNSEEN: &str = "the feed skipped changes, so that the book after the message was not seen";

/// The state expected after one replayed message.
#[derive(Debug)]
pub struct Check {
    pub message: u64,
    pub line: u64,
    /// Recorded sizes of the levels that the message changed.
    pub levels: Vec<(Level, Minor)>,
    pub status: MarketStatus,
    pub in_play: bool,
    pub judgement: Judgement,
}

#[derive(Debug)]
pub enum Judgement {
    /// The recorded book is crossed: not compared.
    Crossed,
    /// Calls failed: not compared.
    Failed(String),
    /// To be compared.
    Compare {
        /// Levels on which the cluster is known to differ, with the size it has there.
        pending: BTreeMap<Level, Minor>,
        /// Why the message does not count as reproduced even if the cluster has the expected book.
        fault: Option<String>,
    },
}

/// How long the first check has been waiting.
#[derive(Debug)]
struct Waiting {
    since: Instant,
    resubscribed: bool,
}

#[derive(Debug)]
pub struct Checker {
    name: String,
    mirror: Mirror,
    queue: VecDeque<Check>,
    /// Number of level changes in `queue`.
    lag_changes: usize,
    /// Set once the first check's levels have been applied to the mirror.
    waiting: Option<Waiting>,
    /// An image has replaced deltas, so intermediate states are lost.
    skipping: bool,
    /// The next message is being replayed, so the book may be ahead of the queued checks.
    ahead: bool,
    /// The previous message was not reproduced.
    diverged: bool,
    /// The previous message failed with [`DIFFERS`].
    mismatched: bool,
    /// A check failed unexpectedly, so the planner's view of the resting orders may be wrong.
    surprised: bool,
    notes: Arc<Notes>,
    verdicts: mpsc::UnboundedSender<(u64, Verdict)>,
}

impl Checker {
    pub fn new(
        name: &str,
        market: MarketId,
        notes: Arc<Notes>,
        verdicts: mpsc::UnboundedSender<(u64, Verdict)>,
    ) -> Self {
        Self {
            name: name.to_owned(),
            mirror: Mirror::new(market),
            queue: VecDeque::new(),
            lag_changes: 0,
            waiting: None,
            skipping: false,
            ahead: false,
            diverged: false,
            mismatched: false,
            surprised: false,
            notes,
            verdicts,
        }
    }

    /// Waits for the feed's first image, so that no change is missed.
    ///
    /// # Errors
    /// If the feed cannot be opened.
    pub async fn begin(&mut self, exchange: &dyn Exchange) -> Result<(), ClientError> {
        let deadline = Instant::now() + FEED_TIMEOUT;
        while self.mirror.images() == 0 {
            match self.mirror.advance(exchange).await {
                Err(error) if !is_retryable(&error) || Instant::now() > deadline => return Err(error),
                Err(_) => sleep(PAUSE_AFTER_ERROR).await,
                Ok(()) => {}
            }
        }
        Ok(())
    }

    pub fn mirror(&self) -> &Mirror {
        &self.mirror
    }

    /// Whether a check has failed unexpectedly since the last call.
    pub fn take_surprise(&mut self) -> bool {
        std::mem::take(&mut self.surprised)
    }

    /// Queues a check and decides those that are ready. Waits while the queue exceeds its limits.
    pub async fn push(&mut self, check: Check, exchange: &dyn Exchange) {
        self.ahead = false;
        self.lag_changes += check.levels.len();
        self.queue.push_back(check);
        // Poll once without waiting; `settle` is cancel safe.
        let _ = self.settle(0, exchange).now_or_never();
        while self.queue.len() > LAG_MESSAGES_MAX || (self.queue.len() > 1 && self.lag_changes > LAG_CHANGES_MAX) {
            self.settle(self.queue.len() - 1, exchange).await;
        }
    }

    /// Decides checks until at most `left` remain. Cancel safe.
    pub async fn settle(&mut self, left: usize, exchange: &dyn Exchange) {
        while self.queue.len() > left {
            self.first(exchange).await;
        }
    }

    /// Reads the feed and decides queued checks. `ahead` means that another message is being replayed meanwhile. Never
    /// returns. Cancel safe.
    pub async fn listen(&mut self, exchange: &dyn Exchange, ahead: bool) {
        self.ahead = ahead;
        loop {
            self.settle(0, exchange).await;
            if self.mirror.advance(exchange).await.is_err() {
                sleep(PAUSE_AFTER_ERROR).await;
            }
        }
    }

    /// Decides the oldest queued check.
    async fn first(&mut self, exchange: &dyn Exchange) {
        loop {
            let Some(check) = self.queue.front() else { return };
            if self.waiting.is_none() {
                for &(level, size) in &check.levels {
                    self.mirror.expect(level, size);
                }
                self.waiting = Some(Waiting { since: Instant::now(), resubscribed: false });
            }
            if let Some(verdict) = verdict(check, &self.mirror) {
                return self.decide(verdict);
            }
            let waiting = self.waiting.as_mut().expect("set above");
            if self.skipping && (self.ahead || self.queue.len() > 1) {
                // If a requested image still differs, the cluster is wrong. An unrequested one only means that the feed
                // skipped.
                let why = if waiting.resubscribed { DIFFERS } else { UNSEEN };
                return self.decide(Verdict::Unreproduced(why.into()));
            }
            let timeout = if self.mismatched { TIMEOUT_AFTER_MISMATCH } else { FEED_TIMEOUT };
            let timeout = if waiting.resubscribed { timeout + IMAGE_TIMEOUT } else { timeout };
            let images = self.mirror.images();
            match timeout_at(waiting.since + timeout, self.mirror.advance(exchange)).await {
                Ok(Ok(())) => self.skipping |= self.mirror.images() > images,
                Ok(Err(error)) if !is_retryable(&error) => {
                    self.surprised = true;
                    return self.decide(Verdict::Unreproduced(error.to_string()));
                }
                Ok(Err(_)) => sleep(PAUSE_AFTER_ERROR).await,
                Err(_) if !waiting.resubscribed => {
                    waiting.resubscribed = true;
                    self.mirror.ask_again();
                }
                Err(_) => {
                    self.surprised = true;
                    self.note_difference();
                    return self.decide(Verdict::Unreproduced(DIFFERS.into()));
                }
            }
        }
    }

    fn decide(&mut self, verdict: Verdict) {
        let Some(check) = self.queue.pop_front() else { return };
        self.lag_changes -= check.levels.len();
        self.waiting = None;
        self.skipping &= !self.queue.is_empty();
        self.mismatched = matches!(&verdict, Verdict::Unreproduced(why) if why == DIFFERS);
        match &verdict {
            Verdict::Reproduced => {
                if std::mem::take(&mut self.diverged) {
                    self.notes.resynchronised(&self.name, check.line);
                }
            }
            Verdict::Crossed | Verdict::Unreproduced(_) => self.diverged = true,
        }
        // The receiver is gone if the replay was cancelled.
        let _ = self.verdicts.send((check.message, verdict));
    }

    fn note_difference(&self) {
        let Some(level) = self.mirror.different().first() else { return };
        self.notes.add(format!(
            "{}: runner {} at {}.{:02} ({}): recorded {}, in the cluster {} minor units",
            self.name,
            level.runner,
            level.price / 100,
            level.price % 100,
            if level.side == Side::Lay { "to back" } else { "to lay" },
            self.mirror.recorded_size(level).0,
            self.mirror.cluster_size(level).0,
        ));
    }
}

/// The check's verdict, or `None` if the mirror has not reached the expected state.
fn verdict(check: &Check, mirror: &Mirror) -> Option<Verdict> {
    let (pending, fault) = match &check.judgement {
        Judgement::Crossed => return Some(Verdict::Crossed),
        Judgement::Failed(why) => return Some(Verdict::Unreproduced(why.clone())),
        Judgement::Compare { pending, fault } => (pending, fault),
    };
    let as_expected = mirror.status() == check.status
        && mirror.in_play() == check.in_play
        && mirror.different().iter().eq(pending.keys())
        && pending.iter().all(|(level, size)| mirror.cluster_size(level) == *size);
    as_expected.then(|| match fault {
        Some(fault) => Verdict::Unreproduced(fault.clone()),
        None if mirror.different().is_empty() => Verdict::Reproduced,
        None => Verdict::Unreproduced(DIFFERS.into()),
    })
}

/// Whether a feed error is worth retrying.
fn is_retryable(error: &ClientError) -> bool {
    // A follower may not have applied the market's creation yet.
    is_transient(error) || matches!(error, ClientError::Api(ApiError::Refused(Refusal::UnknownMarket)))
}
