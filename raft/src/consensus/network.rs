//! openraft's RPCs over the mesh. Appends are pipelined: many are in flight at once, and replies are yielded in order.

use std::{
    collections::VecDeque,
    future::Future,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use futures::{FutureExt, Stream, StreamExt, future::BoxFuture, stream::BoxStream};
use openraft::{
    EmptyNode, RaftNetworkFactory, RaftNetworkV2,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::{Backoff, RPCOption},
    raft::{
        AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use tokio::time::Instant;

use super::{
    answers::{Answers, Sent},
    backlog::{SendMode, is_backlog},
    body::Body,
    codec, transfer,
    types::{RaftVote, Snapshot, Types},
};
use crate::{
    ids::RaftId,
    mesh::{Call, Kind, Lost, Mesh},
    reached, timer,
};

/// In a busy group, a commit index waits this long, plus the recent interval between entries, to piggyback on the next
/// entry. This halves the group's messages, and its followers apply that much later.
const COMMIT_LINGER: Duration = Duration::from_millis(2);
/// A group that has sent an entry within this time is busy.
const BUSY: Duration = Duration::from_millis(10);

/// How often a stream extends the timeout for appends that may still be queued on the link. An abandoned append stays
/// queued and is resent behind itself, until every reply is late. The number is bounded because openraft cannot purge
/// what a stream has yet to send, and a link may be permanently too slow.
const MAX_EXTENSIONS: u32 = 30;

/// How to reach the peers of one group.
#[derive(Clone)]
pub(crate) struct Links {
    pub mesh: Arc<Mesh>,
    pub group: u16,
    pub answers: Arc<Answers>,
    /// A stream that has sent no entries for this long has paused.
    pub heartbeat: Duration,
    /// An append that is unanswered for this long ends the stream, but see [`MAX_EXTENSIONS`].
    pub timeout: Duration,
    pub snapshot_stall: Duration,
    pub snapshot_chunk: usize,
}

impl RaftNetworkFactory<Types> for Links {
    type Network = Link;

    async fn new_client(&mut self, target: RaftId, _node: &EmptyNode) -> Link {
        Link { links: self.clone(), target, for_heartbeats: false }
    }

    async fn new_heartbeat_client(&mut self, target: RaftId, node: &EmptyNode) -> Link {
        Link { for_heartbeats: true, ..self.new_client(target, node).await }
    }
}

pub(crate) struct Link {
    links: Links,
    target: RaftId,
    /// openraft sends no heartbeat while the previous one is unanswered, so such a link waits for only one interval.
    for_heartbeats: bool,
}

fn lost(why: Lost) -> RPCError<Types> {
    match why {
        Lost::NotConnected | Lost::Busy => RPCError::Unreachable(Unreachable::new(&why)),
        Lost::Broken => RPCError::Network(NetworkError::new(&why)),
    }
}

fn unanswered(what: &str) -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::from_string(format!("no usable answer to {what}")))
}

/// The result of one append.
type Appended = Result<AppendResult<Types>, RPCError<Types>>;

impl Link {
    fn pipeline<S>(&self, input: S) -> Pipeline<'_, S> {
        Pipeline {
            link: self,
            input: Some(input),
            in_flight: VecDeque::new(),
            mode: SendMode::Live,
            alarm: Box::pin(timer::sleep(self.links.timeout)),
            extensions: MAX_EXTENSIONS,
            held: None,
            entries_sent: None,
            pace: None,
            stood_still: false,
            failed: false,
        }
    }

    async fn call(
        &self,
        kind: Kind,
        limit: Duration,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> Result<Bytes, RPCError<Types>> {
        let target = self.target;
        let call = self.links.mesh.call(target.node(), kind, self.links.group, |to| {
            codec::put_target(to, target);
            write(to);
        });
        match timer::timeout(limit, call).await {
            Ok(answer) => answer.map_err(lost),
            Err(_) => Err(unanswered("a call in time")),
        }
    }

    async fn vote_call(
        &self,
        kind: Kind,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let mut answer = self.call(kind, option.soft_ttl(), |to| codec::put_vote_request(to, &rpc)).await?;
        codec::take_vote_response(&mut answer).ok_or_else(|| unanswered("a vote request"))
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = Body;

    async fn append_entries(&mut self, rpc: AppendEntriesRequest<Types>, option: RPCOption) -> Appended {
        let mut answer = self.call(Kind::Append, option.soft_ttl(), |to| codec::put_append(to, &rpc)).await?;
        codec::take_append_reply(&mut answer).ok_or_else(|| unanswered("an append"))
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Appended>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let answers = self.pipeline(input);
        let answers = if self.for_heartbeats {
            answers.take_until(timer::sleep(self.links.heartbeat)).boxed()
        } else {
            answers.boxed()
        };
        async move { Ok(answers) }.boxed()
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.vote_call(Kind::Vote, rpc, option).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.vote_call(Kind::PreVote, rpc, option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        mut snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        // Not cancellable: that would leave a partial file and hide a write error.
        snapshot.snapshot = snapshot.snapshot.rebuilt().await.map_err(transfer::disk_failed)?;
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = transfer::send(&self.links, self.target, vote, snapshot) => sent,
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        self.call(Kind::Transfer, option.soft_ttl(), |to| {
            codec::put_vote(to, req.from_leader());
            codec::put_target(to, *req.to_node_id());
            codec::put_optional_log_id(to, req.last_log_id());
        })
        .await?;
        Ok(Ok(()))
    }

    fn backoff(&self) -> Option<Backoff> {
        let delays = crate::backoff::Backoff::from_ms(20, 500);
        Some(Backoff::new((0..).map(move |pauses| delays.after(pauses))))
    }
}

struct InFlight {
    answer: Call,
    sent: Sent,
}

/// Sends requests as they come and yields the answers in the same order, all in the task that
/// polls it.
struct Pipeline<'s, S> {
    link: &'s Link,
    input: Option<S>,
    in_flight: VecDeque<InFlight>,
    mode: SendMode,
    /// Fires when the oldest reply may be overdue. It is reset only after firing, not for every request.
    alarm: Pin<Box<timer::Sleep>>,
    /// Remaining timeout extensions, out of [`MAX_EXTENSIONS`].
    extensions: u32,
    /// A delayed empty request, which only carries a commit index. The next request with entries supersedes it.
    held: Option<(AppendEntriesRequest<Types>, Pin<Box<timer::Sleep>>)>,
    entries_sent: Option<Instant>,
    /// The interval between the last two requests with entries.
    pace: Option<Duration>,
    /// The last request had no entries although more were committed.
    stood_still: bool,
    failed: bool,
}

impl<S: Stream<Item = AppendEntriesRequest<Types>> + Unpin> Pipeline<'_, S> {
    fn send(&mut self, request: &AppendEntriesRequest<Types>) {
        let Link { links, target, .. } = self.link;
        let paused = self.pace.is_none_or(|pace| pace >= links.heartbeat);
        self.mode = self.mode.next(is_backlog(request), self.in_flight.len(), paused);
        if let (SendMode::CatchingUp, Some(committed)) = (self.mode, request.leader_commit) {
            reached!("link.backlog_as_bulk");
            links.answers.sending_backlog(*target, committed.index);
        }
        let write = |to: &mut Vec<u8>| {
            codec::put_target(to, *target);
            codec::put_append(to, request);
        };
        // After entries, an empty request carries only the commit index. If it is lost, the next heartbeat has that too.
        if request.entries.is_empty() && self.entries_sent.is_some() {
            return links.mesh.tell(self.mode.class(), target.node(), Kind::Append, links.group, write);
        }
        let answer = links.mesh.call_as(self.mode.class(), target.node(), Kind::Append, links.group, write);
        self.in_flight.push_back(InFlight { answer, sent: links.answers.sending(request.vote.leader_id.term) });
    }

    /// Whether the stream's next entries have been purged. openraft defers such a purge; if it did not, the stream would
    /// send empty requests for ever. Detection needs two in a row, because a single one looks like a heartbeat.
    fn is_stuck(&mut self, request: &AppendEntriesRequest<Types>) -> bool {
        let stands = request.entries.is_empty() && request.leader_commit > request.prev_log_id;
        std::mem::replace(&mut self.stood_still, stands) && stands
    }

    /// Sends a request, or holds back an empty one that the next may supersede.
    fn take(&mut self, request: AppendEntriesRequest<Types>) {
        if request.entries.is_empty() {
            if self.entries_sent.is_some_and(|sent| sent.elapsed() < BUSY) {
                let wait = COMMIT_LINGER + self.pace.filter(|pace| *pace < BUSY).unwrap_or_default();
                let until = Box::pin(timer::sleep(wait));
                let until = self.held.take().map_or(until, |(_, until)| until);
                self.held = Some((request, until));
                return;
            }
        } else {
            let now = Instant::now();
            self.pace = self.entries_sent.replace(now).map(|before| now - before);
        }
        self.held = None;
        self.send(&request);
    }

    /// Sends the held request once its delay has passed or the input has ended.
    fn release(&mut self, cx: &mut Context<'_>) {
        let alone = self.input.is_none();
        if self.held.as_mut().is_some_and(|(_, until)| alone || until.as_mut().poll(cx).is_ready())
            && let Some((request, _)) = self.held.take()
        {
            self.send(&request);
        }
    }

    fn overdue(&mut self, cx: &mut Context<'_>) -> bool {
        let timeout = self.link.links.timeout;
        while self.alarm.as_mut().poll(cx).is_ready() {
            let due = match self.in_flight.front() {
                Some(oldest) if oldest.sent.at.elapsed() < timeout => oldest.sent.at + timeout,
                Some(oldest) if self.extensions == 0 || oldest.answer.is_overtaken() => return true,
                Some(_) => {
                    self.extensions -= 1;
                    Instant::now() + timeout
                }
                None => Instant::now() + timeout,
            };
            self.alarm.as_mut().reset(due);
        }
        false
    }
}

impl<S: Stream<Item = AppendEntriesRequest<Types>> + Unpin> Stream for Pipeline<'_, S> {
    type Item = Appended;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        if this.failed {
            return Poll::Ready(None);
        }
        while this.in_flight.len() < this.mode.window() {
            let Some(input) = &mut this.input else { break };
            match Pin::new(input).poll_next(cx) {
                Poll::Ready(Some(request)) if this.is_stuck(&request) => {
                    this.failed = true;
                    let why = NetworkError::from_string("what the follower is to be sent next has been purged");
                    return Poll::Ready(Some(Err(RPCError::Network(why))));
                }
                Poll::Ready(Some(request)) => this.take(request),
                Poll::Ready(None) => this.input = None,
                Poll::Pending => break,
            }
        }
        this.release(cx);
        if this.overdue(cx) {
            this.failed = true;
            return Poll::Ready(Some(Err(unanswered("an append in time"))));
        }
        let Some(oldest) = this.in_flight.front_mut() else {
            return if this.input.is_none() { Poll::Ready(None) } else { Poll::Pending };
        };
        let answer = ready!(Pin::new(&mut oldest.answer).poll(cx));
        let sent = oldest.sent;
        this.in_flight.pop_front();
        if answer.as_ref().is_ok_and(Bytes::is_empty) {
            this.link.links.answers.refused(this.link.target, sent);
        }
        let item = match answer {
            Ok(mut bytes) => codec::take_append_reply(&mut bytes).ok_or_else(|| unanswered("an append")),
            Err(why) => Err(lost(why)),
        };
        if matches!(item, Ok(Ok(_) | Err(AppendError::Conflict { .. }))) {
            this.link.links.answers.answered(this.link.target, sent);
        }
        this.failed = !matches!(item, Ok(Ok(_)));
        Poll::Ready(Some(item))
    }
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;
    use crate::{
        ids::NodeId,
        seam::{Class, Transport},
    };

    /// A transport that accepts every frame and never replies.
    struct Silent;

    impl Transport for Silent {
        fn send(&self, _to: NodeId, _class: Class, _frame: Bytes) -> bool {
            true
        }

        fn connected(&self, _to: NodeId) -> bool {
            true
        }
    }

    fn link() -> Link {
        let links = Links {
            mesh: Arc::new(Mesh::new(Arc::new(Silent), Arc::default(), 4, 0)),
            group: 0,
            answers: Arc::default(),
            heartbeat: Duration::from_millis(100),
            timeout: Duration::from_secs(1),
            snapshot_stall: Duration::from_secs(5),
            snapshot_chunk: 1_024,
        };
        Link { links, target: RaftId::new(NodeId(2), 0), for_heartbeats: false }
    }

    fn without_entries((prev, committed): (u64, u64)) -> AppendEntriesRequest<Types> {
        AppendEntriesRequest {
            vote: RaftVote::new(1, RaftId::new(NodeId(1), 0)),
            prev_log_id: Some(codec::log_id(1, prev)),
            entries: Vec::new(),
            leader_commit: Some(codec::log_id(1, committed)),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_that_is_given_up_waits_for_no_answers() {
        let (mut link, option) = (link(), RPCOption::new(Duration::from_secs(1)));
        let (mesh, heartbeat) = (link.links.mesh.clone(), without_entries((0, 0)));
        let mut answers = link.stream_append(stream::iter([heartbeat]), option).await.expect("it is connected");
        assert!(answers.next().now_or_never().is_none());
        assert_eq!(mesh.status().pending, 1);
        drop(answers);
        assert_eq!(mesh.status().pending, 0);
    }

    #[tokio::test(start_paused = true)]
    async fn an_append_that_may_be_queued_is_waited_for_longer_and_not_for_ever() {
        let (mut link, option) = (link(), RPCOption::new(Duration::from_secs(1)));
        let (timeout, began) = (link.links.timeout, Instant::now());
        let input = stream::iter([without_entries((0, 0))]);
        let mut answers = link.stream_append(input, option).await.expect("it is connected");
        assert!(matches!(timer::timeout(timeout * 2 * MAX_EXTENSIONS, answers.next()).await, Ok(Some(Err(_)))));
        assert!(began.elapsed() > timeout * MAX_EXTENSIONS, "in virtual time");
    }

    #[tokio::test(start_paused = true)]
    async fn an_unanswered_heartbeat_ends_when_the_next_is_due() {
        let (mut link, began) = (Link { for_heartbeats: true, ..link() }, Instant::now());
        let (every, input) = (link.links.heartbeat, stream::iter([without_entries((0, 0))]));
        let mut answers = link.stream_append(input, RPCOption::new(every)).await.expect("it is connected");
        assert!(answers.next().await.is_none());
        assert!((every..every * 2).contains(&began.elapsed()), "in virtual time");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_stuck_behind_the_commit_index_ends() {
        for (requests, ends) in [(vec![(5, 9), (5, 9)], true), (vec![(5, 9)], false), (vec![(5, 4), (5, 5)], false)] {
            let (mut link, option) = (link(), RPCOption::new(Duration::from_secs(1)));
            let input = stream::iter(requests.clone()).map(without_entries);
            let mut answers = link.stream_append(input, option).await.expect("it is connected");
            assert_eq!(matches!(answers.next().now_or_never(), Some(Some(Err(_)))), ends, "{requests:?}");
        }
    }
}
