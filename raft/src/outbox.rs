//! Delivers messages from the outboxes of locally led cells to the leaders of their destination cells.
//!
//! Invariants: a stream's deliveries are sent in order, and an acknowledgement comes only from a receipt, which carries
//! a committed watermark. All state here can be lost safely, because the outbox is replicated and the receiver
//! deduplicates.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard, Weak},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::{
    backoff::Backoff,
    host::{Alarm, Batcher, Group, ProposeError},
    ids::{CellId, NodeId},
    machine::Machine,
    mesh::{Incoming, Kind, Mesh},
    plain, reached,
    replica::{Ack, Delivery, Receipt},
    seldom, timer,
};

/// After a failed or repeatedly refused delivery.
const BACKOFF: Backoff = Backoff::from_ms(10, 500);

/// Number of election timeouts without a reply after which a stream restarts.
const STALL_ELECTIONS: u32 = 6;

/// The sender's view of the host.
pub(crate) trait Cells<M: Machine>: Send + Sync + 'static {
    fn group(&self, cell: CellId) -> Option<Arc<Group<M>>>;
    /// The node that leads the cell, or the one to ask next.
    fn route(&self, cell: CellId, attempt: u32) -> Option<NodeId>;
    /// Records a leader reported by a peer.
    fn hint(&self, cell: CellId, leader: NodeId);
    fn here(&self) -> NodeId;
}

/// The answer to a delivery, on the wire.
#[derive(Debug, Serialize, Deserialize)]
enum Answer {
    Receipt(Receipt),
    NotLeader(Option<NodeId>),
    TryLater,
}

#[derive(Clone, Copy, Debug, Default)]
struct Stream {
    /// Number of the last message sent.
    sent: u64,
    /// Number of unanswered deliveries.
    in_flight: usize,
    /// When the first of them was sent, or the last reply arrived.
    heard: Option<Instant>,
    /// Incremented whenever the stream restarts from a watermark, so that replies to earlier deliveries do not affect
    /// it.
    generation: u64,
    failures: u32,
    /// Whether the last reply named a connected leader, which is tried next.
    redirected: bool,
    /// Whether the stream is backing off until its alarm fires.
    paused: bool,
}

/// Sends the streams of all locally led cells, and receives deliveries from peers.
pub(crate) struct OutboxSender<M: Machine> {
    cells: Weak<dyn Cells<M>>,
    mesh: Arc<Mesh>,
    batcher: Arc<Batcher>,
    max_run: usize,
    max_runs: usize,
    streams: Mutex<BTreeMap<(CellId, CellId), Stream>>,
    /// Captured by reply callbacks.
    this: Weak<Self>,
}

impl<M: Machine> fmt::Debug for OutboxSender<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OutboxSender").finish_non_exhaustive()
    }
}

impl<M: Machine> OutboxSender<M> {
    pub fn new(
        cells: Weak<dyn Cells<M>>,
        mesh: Arc<Mesh>,
        batcher: Arc<Batcher>,
        (max_run, max_runs): (usize, usize),
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            cells,
            mesh,
            batcher,
            max_run,
            max_runs,
            streams: Mutex::default(),
            this: this.clone(),
        })
    }

    fn streams(&self) -> MutexGuard<'_, BTreeMap<(CellId, CellId), Stream>> {
        self.streams.lock().expect("no code that holds this lock panics")
    }

    /// Restarts the streams of `cell` from their acknowledged positions, after a leadership change.
    pub fn reset(&self, cell: CellId) {
        let mut streams = self.streams();
        for ((_, _), stream) in streams.range_mut((cell, CellId(0))..=(cell, CellId(u16::MAX))) {
            *stream = Stream { generation: stream.generation + 1, ..Stream::default() };
        }
    }

    /// Ends a stream's backoff.
    pub fn resume(&self, from: CellId, to: CellId) {
        if let Some(stream) = self.streams().get_mut(&(from, to)) {
            stream.paused = false;
        }
        self.batcher.mark_streams(from, [to]);
    }

    /// Sends the unsent messages from `from` to `to`, up to the limit on deliveries in flight.
    pub fn send(&self, from: CellId, to: CellId) {
        let Some(cells) = self.cells.upgrade() else { return };
        let Some(group) = cells.group(from).filter(|group| group.is_leader()) else { return };
        loop {
            let (delivery, generation, attempt) = {
                let mut streams = self.streams();
                let stream = streams.entry((from, to)).or_default();
                if stream.paused || stream.in_flight >= self.max_runs {
                    return;
                }
                if seldom!("pump.sends_again") {
                    stream.sent = 0;
                }
                let max_run = if seldom!("pump.small_run") { 1 } else { self.max_run };
                let Some(delivery) = group.read(|replica| replica.outgoing(to, stream.sent, max_run)) else {
                    if stream.in_flight == 0 {
                        // A late receipt covered everything. Reset the backoff so that later messages do not inherit
                        // it.
                        stream.failures = 0;
                    }
                    return;
                };
                stream.sent = delivery.first + delivery.messages.len() as u64 - 1;
                if stream.in_flight == 0 {
                    stream.heard = Some(Instant::now());
                }
                stream.in_flight += 1;
                (delivery, stream.generation, if stream.redirected { 0 } else { stream.failures })
            };
            self.dispatch(&*cells, from, to, generation, attempt, delivery);
        }
    }

    fn dispatch(
        &self,
        cells: &dyn Cells<M>,
        from: CellId,
        to: CellId,
        generation: u64,
        attempt: u32,
        delivery: Delivery,
    ) {
        let this = self.this.clone();
        let answered = move |answer: Option<Answer>| {
            if let Some(outbox) = this.upgrade() {
                outbox.answered(from, to, generation, answer);
            }
        };
        let route = cells.route(to, attempt);
        tracing::debug!(%from, %to, generation, first = delivery.first, ?route, "sending messages");
        match route {
            Some(node) if node == cells.here() => {
                let Some(group) = cells.group(to) else { return answered(None) };
                let later = answered.clone();
                let done = move |receipt: Option<Receipt>| later(receipt.map(Answer::Receipt));
                if let Err(why) = group.deliver(delivery, done) {
                    answered(Some(refusal(why)));
                }
            }
            Some(node) => {
                self.mesh.request(
                    node,
                    Kind::Deliver,
                    to.0,
                    |body| {
                        let all = std::mem::take(body);
                        *body = plain::write(&delivery, all);
                    },
                    move |reply| answered(reply.ok().and_then(|bytes| plain::read(&bytes).ok())),
                );
            }
            None => answered(None),
        }
    }

    fn answered(&self, from: CellId, to: CellId, generation: u64, answer: Option<Answer>) {
        let Some(cells) = self.cells.upgrade() else { return };
        tracing::debug!(%from, %to, generation, ?answer, "messages are answered");
        let mut pause = None;
        {
            let mut streams = self.streams();
            let Some(stream) = streams.get_mut(&(from, to)) else { return };
            let current = stream.generation == generation;
            match &answer {
                // A committed watermark is valid even if it answers an earlier generation.
                Some(Answer::Receipt(receipt)) => {
                    if let Some(group) = cells.group(from) {
                        group.acknowledge(Ack { by: to, through: receipt.watermark, hash: receipt.hash });
                    }
                    if current && receipt.refused {
                        let failures = stream.failures + 1;
                        let sent = receipt.watermark;
                        *stream = Stream { sent, generation: stream.generation + 1, failures, ..Stream::default() };
                        // The first refusal only repositions the stream. Back off if it repeats.
                        pause = (failures > 1).then_some(failures);
                    } else if current {
                        stream.in_flight -= 1;
                        stream.failures = 0;
                        stream.heard = Some(Instant::now());
                    }
                }
                Some(Answer::NotLeader(_) | Answer::TryLater) | None if current => {
                    let failures = stream.failures + 1;
                    let redirected =
                        matches!(&answer, Some(Answer::NotLeader(Some(leader))) if self.mesh.connected(*leader));
                    *stream = Stream { generation: stream.generation + 1, failures, redirected, ..Stream::default() };
                    pause = Some(failures);
                }
                Some(_) | None => {}
            }
            if pause.is_some() {
                reached!("stream.paused");
                stream.paused = true;
            }
        }
        if let Some(Answer::NotLeader(Some(leader))) = answer {
            cells.hint(to, leader);
        }
        match pause {
            Some(failures) => {
                let wait = BACKOFF.after(failures.saturating_sub(1));
                self.batcher.set_alarm_by(Alarm::Stream(from, to), wait);
            }
            None => self.batcher.mark_streams(from, [to]),
        }
    }

    /// Restarts and reroutes streams that have had no reply for `timeout`. A partitioned leader holds the deliveries
    /// that it accepted, without replying, until it hears from its peers again.
    fn restart_stalled(&self, timeout: Duration) {
        let silent = |stream: &Stream| stream.heard.is_some_and(|heard| heard.elapsed() >= timeout);
        let streams = self.streams();
        let waiting = streams.iter().filter(|(_, stream)| stream.in_flight > 0 && silent(stream));
        let waiting: Vec<_> = waiting.map(|((from, to), stream)| (*from, *to, stream.generation)).collect();
        drop(streams);
        for (from, to, generation) in waiting {
            self.answered(from, to, generation, None);
        }
    }

    /// Handles a delivery from another node, proposing it if this node leads the destination cell.
    pub fn incoming(&self, incoming: &Incoming) {
        let Some(cells) = self.cells.upgrade() else { return };
        let (mesh, reply) = (self.mesh.clone(), incoming.reply);
        let answer = move |answer: &Answer| {
            let bytes = postcard::to_vec(answer).expect("an answer is plain data");
            mesh.reply(reply, |to| to.extend_from_slice(&bytes));
        };
        let Ok(delivery) = plain::read::<Delivery>(&incoming.body) else {
            return answer(&Answer::TryLater);
        };
        let to = CellId(incoming.group);
        let Some(group) = cells.group(to) else {
            return answer(&Answer::NotLeader(cells.route(to, 0).filter(|node| *node != cells.here())));
        };
        let later = answer.clone();
        let done = move |receipt: Option<Receipt>| match receipt {
            Some(receipt) => later(&Answer::Receipt(receipt)),
            None => later(&Answer::TryLater),
        };
        if let Err(why) = group.deliver(delivery, done) {
            answer(&refusal(why));
        }
    }
}

/// Periodically restarts stalled streams. `election` is the maximum election timeout.
pub(crate) async fn watch<M: Machine>(outbox: Weak<OutboxSender<M>>, election: Duration) {
    let timeout = election * STALL_ELECTIONS;
    loop {
        timer::sleep(timeout / 2).await;
        let Some(outbox) = outbox.upgrade() else { return };
        outbox.restart_stalled(timeout);
    }
}

fn refusal(why: ProposeError) -> Answer {
    match why {
        ProposeError::NotLeader { leader } => Answer::NotLeader(leader),
        ProposeError::Busy(_) | ProposeError::Unknown | ProposeError::Halted => Answer::TryLater,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lines::{check, variants};

    #[test]
    fn delivery_encoding_is_stable() {
        let receipt = |refused| Receipt { watermark: 1_000, hash: 0x0123_4567_89ab_cdef, taken: 3, refused };
        check("deliveries.txt", include_str!("../tests/golden/deliveries.txt"), |lines| {
            variants!(lines, Answer {
                "receipt": Answer::Receipt(_) => Answer::Receipt(receipt(false)),
                "refused": Answer::Receipt(_) => Answer::Receipt(receipt(true)),
                "not the leader": Answer::NotLeader(_) => Answer::NotLeader(Some(NodeId(300))),
                "no leader": Answer::NotLeader(_) => Answer::NotLeader(None),
                "try later": Answer::TryLater => Answer::TryLater,
            });
            let messages = vec![vec![5, 200, 1].into(), vec![].into()];
            lines.value("delivery", &Delivery { from: CellId(37), first: 1_000, hash: 7, messages });
        });
    }
}
