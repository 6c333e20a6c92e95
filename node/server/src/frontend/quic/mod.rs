//! The native front end: each client multiplexes calls and feeds over one QUIC connection. [`crate::protocol::frames`]
//! defines the wire format. The mesh owns the sockets and certificates.
//!
//! One task per connection reads frames, polls the calls and feeds, and batches their output into frames. If the client
//! stops reading, the task stops reading too. Calls in flight still complete and release their slots, and the
//! connection is closed after a timeout.

mod topic;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use futures::{
    FutureExt as _, StreamExt as _,
    future::BoxFuture,
    stream::{BoxStream, FuturesUnordered, SelectAll},
};
use quinn::{Connection, RecvStream, SendStream, VarInt};
use stakehold_actors::api::{ApiError, Principal, Request, Response, sportsbook::BookResponse};
use tokio::sync::mpsc;
use tokio_util::{
    sync::{CancellationToken, DropGuard},
    task::TaskTracker,
};

use self::topic::Topic;
use crate::{
    frontend::service::{
        Api, CallError, Caller, RequestContext,
        limits::Share,
        unread::{PIECE, Room, UNREAD_TIME},
    },
    protocol::frames::{FRAME_MAX, FrameReader, FrameWriter, FromClient, FromServer, HELLO_MAX},
};

/// Timeout for each step of a connection's greeting and close.
const HELLO_TIME: Duration = Duration::from_secs(10);
/// Markets that one connection may follow at a time.
const FOLLOWED_MAX: usize = 1_024;
const READ_MAX: usize = 64 << 10;

/// Serves the connections that come through the channel until it closes or `api.stop` is
/// cancelled; then lets calls in flight finish.
pub async fn serve(api: Arc<Api>, mut connections: mpsc::Receiver<Connection>) {
    let open = TaskTracker::new();
    loop {
        let connection = tokio::select! {
            biased;
            () = api.stop.cancelled() => break,
            connection = connections.recv() => connection,
        };
        let Some(connection) = connection else { break };
        let slot = api.admit_connection(connection.remote_address().ip());
        let Some(slot) = slot.filter(|_| open.len() < api.limits.connections_max) else {
            api.metrics.turned_away();
            connection.close(VarInt::from_u32(1), b"Too many connections; try again in a second.");
            continue;
        };
        let (threads, api) = (api.threads(), Arc::clone(&api));
        threads.spawn(&open, async move {
            let _counted = (api.metrics.connection(), slot);
            let ended = tokio::select! {
                biased;
                // A unidirectional stream would stay buffered, unread, for the life of the connection.
                Ok(_) = connection.accept_uni() => Err("Use the one stream that goes both ways.".to_owned()),
                ended = client(&api, &connection) => ended,
            };
            if let Err(sentence) = ended {
                tracing::debug!(client = %connection.remote_address(), sentence, "a client's connection ended");
                connection.close(VarInt::from_u32(1), sentence.as_bytes());
            }
        });
    }
    open.close();
    if tokio::time::timeout(api.limits.drain_time, open.wait()).await.is_err() {
        tracing::warn!(left = open.len(), "clients did not finish in time");
    }
}

/// Serves one connection. The error is the close reason.
async fn client(api: &Arc<Api>, connection: &Connection) -> Result<(), String> {
    // A drain does not wait for unauthenticated connections.
    let greeted = api.stop.run_until_cancelled(greet(api, connection)).await;
    let (mut link, caller, messages) = greeted.ok_or("This node is stopping; connect to another one.")??;
    let who = caller.principal();
    let _share = match who {
        Principal::Account(account) => {
            let share = api.connections.enter(account, 1);
            Some(share.ok_or("This account has too many connections; one is enough for many calls.")?)
        }
        Principal::Operator | Principal::Staff { .. } => None,
    };
    link.reader.allow(FRAME_MAX);
    link.writer.push(&FromServer::Welcome { principal: who });
    let mut session = Session {
        api,
        caller,
        calls: FuturesUnordered::new(),
        finished: VecDeque::new(),
        reservations: Vec::new(),
        feeds: SelectAll::new(),
        followed: BTreeMap::new(),
    };
    for message in messages {
        session.dispatch(message, &mut link.writer);
    }
    session.run(&mut link).await?;
    let _ = link.send.finish();
    let _ = tokio::time::timeout(HELLO_TIME, link.send.stopped()).await;
    Ok(())
}

/// Reads `Hello` and authenticates the client. Also returns the other messages of the first frame.
async fn greet(api: &Api, connection: &Connection) -> Result<(Link, Caller, Vec<FromClient>), String> {
    let accepted = tokio::time::timeout(HELLO_TIME, connection.accept_bi()).await;
    let Ok(Ok((send, recv))) = accepted else { return Err("No stream was opened in time.".into()) };
    let mut link = Link { send, recv, reader: FrameReader::new(HELLO_MAX), writer: FrameWriter::default() };
    let hello = tokio::time::timeout(HELLO_TIME, link.read()).await.map_err(|_| "No hello came in time.")??;
    let mut messages = hello.unwrap_or_default().into_iter();
    let Some(FromClient::Hello { token }) = messages.next() else { return Err("Say hello first.".into()) };
    match RequestContext::authenticate(api, &token, connection.remote_address().ip(), api.new_id()).await {
        Ok(context) => Ok((link, context.caller(), messages.collect())),
        Err(error @ CallError::InvalidToken) => {
            link.writer.push(&FromServer::Goodbye { sentence: error.to_string() });
            tokio::time::timeout(HELLO_TIME, link.flush()).await.map_err(|_| error.to_string())??;
            // Wait until the client has received `Goodbye` or disconnected.
            let _ = link.send.finish();
            let _ = tokio::time::timeout(HELLO_TIME, link.send.stopped()).await;
            Err(error.to_string())
        }
        Err(error) => Err(error.to_string()),
    }
}

struct Link {
    send: SendStream,
    recv: RecvStream,
    reader: FrameReader,
    writer: FrameWriter,
}

impl Link {
    /// The next frame's messages, or `None` at the end of the stream. Cancel-safe.
    async fn read(&mut self) -> Result<Option<Vec<FromClient>>, String> {
        read(&mut self.recv, &mut self.reader).await
    }

    async fn flush(&mut self) -> Result<(), String> {
        if self.writer.is_empty() {
            return Ok(());
        }
        let mut frame = self.writer.finish();
        while !frame.is_empty() {
            let piece = frame.split_to(frame.len().min(PIECE));
            let written = tokio::time::timeout(UNREAD_TIME, self.send.write_chunk(piece)).await;
            written.map_err(|_| "Answers were not read in time.")?.map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}

async fn read(recv: &mut RecvStream, reader: &mut FrameReader) -> Result<Option<Vec<FromClient>>, String> {
    loop {
        if let Some(messages) = reader.next_frame().map_err(|error| error.to_string())? {
            return Ok(Some(messages));
        }
        match recv.read_chunk(READ_MAX, true).await {
            Ok(Some(chunk)) => reader.feed(&chunk.bytes),
            Ok(None) => return Ok(None),
            Err(error) => return Err(error.to_string()),
        }
    }
}

/// A response and its memory reservation.
type Done = (FromServer, Option<Room>);

/// An authenticated connection's calls and feeds.
struct Session<'a> {
    api: &'a Arc<Api>,
    caller: Caller,
    calls: FuturesUnordered<BoxFuture<'a, Done>>,
    /// Responses that completed during a blocked write. Bounded by the limit on calls in flight.
    finished: VecDeque<Done>,
    /// Memory reservations of the responses in the frame being sent.
    reservations: Vec<Room>,
    feeds: SelectAll<BoxStream<'static, FromServer>>,
    /// Removing an entry ends the feed and releases its slot.
    followed: BTreeMap<u64, (DropGuard, Option<Share>)>,
}

impl<'a> Session<'a> {
    async fn run(&mut self, link: &mut Link) -> Result<(), String> {
        let stop = self.api.stop.clone();
        let (mut reading, mut leaving) = (true, false);
        loop {
            // Batch all ready output into one frame.
            while !link.writer.is_full() {
                if let Some(done) = self.finished.pop_front() {
                    self.write(done, &mut link.writer);
                } else if let Some(Some(done)) = self.calls.next().now_or_never() {
                    self.write(done, &mut link.writer);
                } else if let Some(Some(event)) = self.feeds.next().now_or_never() {
                    self.event(&event, &mut link.writer);
                } else {
                    break;
                }
            }
            self.flush(link).await?;
            self.reservations.clear();
            if (leaving || !reading) && self.calls.is_empty() && self.finished.is_empty() {
                return Ok(());
            }
            tokio::select! {
                biased;
                // Keep reading during a drain: an explicit rejection tells the client that its call had no effect.
                () = stop.cancelled(), if !leaving => {
                    leaving = true;
                    self.feeds = SelectAll::new();
                    for id in std::mem::take(&mut self.followed).into_keys() {
                        link.writer.push(&FromServer::Ended { id, error: ApiError::Unavailable });
                    }
                }
                () = std::future::ready(()), if !self.finished.is_empty() => {}
                Some(done) = self.calls.next(), if !self.calls.is_empty() => self.write(done, &mut link.writer),
                messages = read(&mut link.recv, &mut link.reader), if reading => match messages? {
                    Some(messages) => {
                        for message in messages {
                            self.dispatch(message, &mut link.writer);
                        }
                    }
                    None => reading = false,
                },
                Some(event) = self.feeds.next(), if !self.feeds.is_empty() => self.event(&event, &mut link.writer),
            }
        }
    }

    /// Sends the current frame. Keeps polling calls meanwhile, because they hold node-wide in-flight slots.
    async fn flush(&mut self, link: &mut Link) -> Result<(), String> {
        let mut written = std::pin::pin!(link.flush());
        loop {
            tokio::select! {
                biased;
                written = written.as_mut() => return written,
                Some(done) = self.calls.next(), if !self.calls.is_empty() => self.finished.push_back(done),
            }
        }
    }

    /// Appends a response to the frame. An oversized response fails its call but not the connection.
    fn write(&mut self, (answer, reservation): Done, writer: &mut FrameWriter) {
        if !writer.push_if_it_fits(&answer)
            && let FromServer::Answer { id, .. } | FromServer::Detailed { id, .. } = answer
        {
            let sentence = "The answer is too large for one frame; ask for less at once, such as one market's orders.";
            writer.push(&FromServer::Answer { id, outcome: Err(ApiError::Invalid(sentence.into())) });
        }
        self.reservations.extend(reservation);
    }

    fn event(&mut self, event: &FromServer, writer: &mut FrameWriter) {
        if let FromServer::Ended { id, .. } | FromServer::EventsRejected { id, .. } = event {
            self.followed.remove(id);
        }
        writer.push(event);
    }

    fn dispatch(&mut self, message: FromClient, writer: &mut FrameWriter) {
        let detailed = matches!(message, FromClient::CallDetailed { .. });
        match message {
            FromClient::Call { id, request } | FromClient::CallDetailed { id, request } => {
                match self.begin_call(
                    request.spec().cost,
                    matches!(request, Request::Cancel { .. } | Request::CancelAll { .. }),
                ) {
                    Ok(context) => self.calls.push(call(self.api, context, id, request, detailed).boxed()),
                    Err(error) => writer.push(&FromServer::Answer { id, outcome: Err(error) }),
                }
            }
            FromClient::IssueToken { id, account } => match self.begin_call(1, false) {
                Ok(context) => self.calls.push(issue_token(context, id, Principal::Account(account)).boxed()),
                Err(error) => writer.push(&FromServer::Token { id, outcome: Err(error) }),
            },
            FromClient::Follow { id, market } => self.subscribe(id, Topic::Book(market), writer),
            FromClient::FollowDetailed { id, market, after } => {
                self.subscribe(id, Topic::Market(market, after), writer)
            }
            FromClient::FollowEvents { id, selection } => self.subscribe(id, Topic::Events(selection), writer),
            FromClient::Unfollow { id } => {
                self.followed.remove(&id);
            }
            FromClient::Hello { .. } => {}
        }
    }

    /// As [`begin`](Self::begin), subject to the connection's limit on calls in flight.
    fn begin_call(&self, cost: u32, is_cancel: bool) -> Result<RequestContext<'a>, ApiError> {
        if self.calls.len() >= self.api.limits.per_connection_max as usize {
            return Err(ApiError::Busy { retry_after_ms: 100 });
        }
        self.begin(cost, is_cancel)
    }

    /// Starts a request unless the node is draining. Charges it at once, so that a rate-limited call allocates no
    /// future and does not count against the connection's limit.
    fn begin(&self, cost: u32, is_cancel: bool) -> Result<RequestContext<'a>, ApiError> {
        if self.api.stop.is_cancelled() {
            return Err(ApiError::Unavailable);
        }
        let mut context = RequestContext::resume(self.api, self.caller, self.api.new_id()).map_err(wire_error)?;
        context.is_cancel = is_cancel;
        context.prepay(cost).map_err(wire_error)?;
        Ok(context)
    }

    fn subscribe(&mut self, id: u64, topic: Topic, writer: &mut FrameWriter) {
        if let Err(error) = self.follow(id, topic) {
            writer.push(&FromServer::Ended { id, error });
        }
    }

    /// Starts a subscription, which replaces any with the same id.
    fn follow(&mut self, id: u64, topic: Topic) -> Result<(), ApiError> {
        let mut context = self.begin(1, false)?;
        self.followed.remove(&id);
        if self.followed.len() >= FOLLOWED_MAX {
            return Err(ApiError::Invalid(format!("Follow at most {FOLLOWED_MAX} markets on one connection.")));
        }
        let (slot, end) = (topic.admit(&mut context).map_err(wire_error)?, CancellationToken::new());
        self.feeds.push(topic.subscribe(Arc::clone(self.api), self.caller, id, &end));
        self.followed.insert(id, (end.drop_guard(), slot));
        Ok(())
    }
}

async fn call(api: &Api, mut context: RequestContext<'_>, id: u64, request: Request, detailed: bool) -> Done {
    let checked_call = async {
        if request.is_read() {
            context.begin_read()?;
        }
        context.call(request).await
    };
    let outcome = api.metered(None, std::pin::pin!(checked_call)).await.map_err(wire_error);
    let who = context.principal();
    let outcome = outcome.and_then(|answer| Ok((api.unread.room(who, bytes_of_list(&answer.0))?, answer)));
    api.metrics.called(outcome.is_ok());
    match outcome {
        Ok((reservation, (response, details))) if detailed => {
            (FromServer::Detailed { id, response, details }, reservation)
        }
        Ok((reservation, (response, _))) => (FromServer::Answer { id, outcome: Ok(response) }, reservation),
        Err(error) => (FromServer::Answer { id, outcome: Err(error) }, None),
    }
}

/// Approximate memory held by a list response; 0 for other responses. Only reads return lists, so rejecting one hides
/// no effect.
fn bytes_of_list(response: &Response) -> usize {
    match response {
        Response::Orders(orders) => size_of_val(&orders[..]),
        Response::Markets(markets) => size_of_val(&markets[..]),
        Response::Statement { lines } => size_of_val(&lines[..]),
        Response::Accounts(accounts) => size_of_val(&accounts[..]),
        Response::Events(_)
        | Response::MarketState(_)
        | Response::MarketRows(_)
        | Response::Browsed(_)
        | Response::Payments(_)
        | Response::OrderDetails(_)
        | Response::ClearedMarkets(_)
        | Response::Depth(_)
        | Response::PriceHistory(_)
        | Response::StartingPrices(_)
        | Response::DelayRules(_)
        | Response::Match(_)
        | Response::Protection(_)
        | Response::Trades(_) => postcard::serialized_size(response).unwrap_or(0),
        Response::Sportsbook(list) if matches!(**list, BookResponse::Tickets(_) | BookResponse::AllOdds(_)) => {
            postcard::serialized_size(response).unwrap_or(0)
        }
        _ => 0,
    }
}

async fn issue_token(mut context: RequestContext<'_>, id: u64, owner: Principal) -> Done {
    (FromServer::Token { id, outcome: context.issue_token(owner).await.map_err(wire_error) }, None)
}

/// Maps the service's error to the wire's, which has no variants for tokens or per-account limits.
pub(super) fn wire_error(error: CallError) -> ApiError {
    match error {
        CallError::InvalidToken
        | CallError::InvalidTicket
        | CallError::RevokedToken
        | CallError::LoginDenied
        | CallError::TooManyFailures => ApiError::Invalid(error.to_string()),
        CallError::RateLimited { retry_after_ms } | CallError::TooManyFeeds { retry_after_ms, .. } => {
            ApiError::Busy { retry_after_ms }
        }
        CallError::Api(error) => error,
    }
}

#[cfg(test)]
pub(crate) mod tests;
