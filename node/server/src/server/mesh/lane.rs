//! A lane is the main or bulk link to one peer. Each successive connection on it, with its streams, is a session.
//!
//! A new session ends the previous one first, so every frame delivered after [`Inbound::disconnected`] belongs to the
//! next connection.

use std::{
    net::SocketAddr,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use quinn::{
    Connection, ConnectionError, ReadError, ReadExactError, RecvStream, SendStream, TransportErrorCode, VarInt,
    WriteError,
};
use stakehold_raft::{
    NodeId,
    seam::{Class, Inbound},
};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::timeout,
};
use tracing::{info, warn};

use super::{
    Limits,
    frames::{Deframer, FrameError, HELLO_BYTES, Hello},
    queue::SendQueue,
};
use crate::identity::founding::describe_groups;

/// Time allowed for the peer's hello on all streams.
const HELLO_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum chunks read from a stream per wake-up.
const READ_CHUNKS_MAX: usize = 32;

/// QUIC application close codes, sent to the peer with a reason phrase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum CloseCode {
    Draining = 0,
    Replaced = 1,
    NotAMember = 2,
    WrongDirection = 3,
    OlderLife = 4,
    Protocol = 5,
    Busy = 6,
}

impl CloseCode {
    /// The code as a QUIC variable-length integer.
    pub fn code(self) -> VarInt {
        VarInt::from_u32(self as u32)
    }
}

pub(super) fn close(connection: &Connection, code: CloseCode, reason: &str) {
    connection.close(code.code(), reason.as_bytes());
}

/// Which classes share a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LaneKind {
    Main,
    Bulk,
}

impl LaneKind {
    pub fn of(class: Class) -> Self {
        match class {
            Class::Raft | Class::Request => Self::Main,
            Class::Bulk => Self::Bulk,
        }
    }

    fn classes(self) -> &'static [Class] {
        match self {
            Self::Main => &[Class::Raft, Class::Request],
            Self::Bulk => &[Class::Bulk],
        }
    }
}

/// An authenticated connection with hellos exchanged on every stream.
#[derive(Debug)]
pub(super) struct Greeted {
    connection: Connection,
    life: u64,
    groups: Option<u16>,
    send: Vec<(Class, SendStream)>,
    receive: Vec<(Class, RecvStream)>,
}

/// Why a connection failed or ended.
#[derive(Debug, thiserror::Error)]
pub(super) enum LaneError {
    #[error(transparent)]
    Connection(#[from] quinn::ConnectionError),
    #[error(transparent)]
    Write(#[from] quinn::WriteError),
    #[error("the stream ended early ({0})")]
    Hello(#[from] quinn::ReadExactError),
    #[error("the stream broke ({0})")]
    Read(#[from] quinn::ReadError),
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error("the peer opened a stream that does not belong here")]
    Stream,
    #[error("the peer ended a stream")]
    Ended,
    #[error("the peer did not say hello in time")]
    Slow,
}

impl LaneError {
    /// Whether the connection ended because this node or the peer is stopping in an orderly way.
    pub fn is_shutdown(&self) -> bool {
        let (Self::Connection(error)
        | Self::Write(WriteError::ConnectionLost(error))
        | Self::Read(ReadError::ConnectionLost(error))
        | Self::Hello(ReadExactError::ReadError(ReadError::ConnectionLost(error)))) = self
        else {
            return false;
        };
        match error {
            ConnectionError::LocallyClosed => true,
            ConnectionError::ApplicationClosed(close) => close.error_code == CloseCode::Draining.code(),
            // A closing endpoint refuses new handshakes, and aborts running ones without its application's code.
            ConnectionError::ConnectionClosed(close) => {
                [TransportErrorCode::CONNECTION_REFUSED, TransportErrorCode::APPLICATION_ERROR]
                    .contains(&close.error_code)
            }
            _ => false,
        }
    }
}

/// Opens the lane's streams and waits for the peer's.
pub(super) async fn greet(
    connection: Connection,
    kind: LaneKind,
    life: u64,
    groups: Option<u16>,
) -> Result<Greeted, LaneError> {
    let classes = kind.classes();
    let greeting = async {
        let mut send = Vec::with_capacity(classes.len());
        for class in classes {
            let mut stream = connection.open_uni().await?;
            // Raft traffic takes priority over requests under congestion.
            let priority = i32::from(*class == Class::Raft);
            stream.set_priority(priority).map_err(|_| LaneError::Stream)?;
            stream.write_all(&Hello { class: *class, groups, life }.encode()).await?;
            send.push((*class, stream));
        }
        let mut receive: Vec<(Class, RecvStream)> = Vec::with_capacity(classes.len());
        let mut peer = None;
        while receive.len() < classes.len() {
            let mut stream = connection.accept_uni().await?;
            let mut bytes = [0; HELLO_BYTES];
            stream.read_exact(&mut bytes).await?;
            let hello = Hello::decode(bytes)?;
            let known = receive.iter().any(|(c, _)| *c == hello.class);
            if known || !classes.contains(&hello.class) || peer.is_some_and(|peer| peer != (hello.life, hello.groups)) {
                return Err(LaneError::Stream);
            }
            peer = Some((hello.life, hello.groups));
            receive.push((hello.class, stream));
        }
        Ok((send, receive, peer.unwrap_or_default()))
    };
    let (send, receive, (life, groups)) = match timeout(HELLO_TIMEOUT, greeting).await {
        Ok(greeted) => greeted?,
        Err(_) => return Err(LaneError::Slow),
    };
    Ok(Greeted { connection, life, groups, send, receive })
}

/// The send queues and current session of a lane. It outlives its connections.
pub(super) struct Lane {
    pub peer: NodeId,
    pub kind: LaneKind,
    /// From this node's founding record. The peer must have the same.
    pub groups: Option<u16>,
    frame_max: usize,
    queues: Vec<(Class, Arc<SendQueue>)>,
    /// Incremented for each session. Frames from earlier generations are discarded.
    generation: AtomicU64,
    up: AtomicBool,
    lost: AtomicBool,
    /// The peer's address in the latest session.
    address: Mutex<Option<SocketAddr>>,
    /// The mesh has dropped this lane.
    is_shut: AtomicBool,
    #[cfg(test)]
    came_up: tokio::sync::Notify,
    /// Held during [`Inbound::disconnected`], so no method that `Inbound` can call may lock it.
    session: Mutex<Option<Session>>,
}

impl std::fmt::Debug for Lane {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Lane").field("peer", &self.peer).field("kind", &self.kind).finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct Session {
    generation: u64,
    life: u64,
    connection: Connection,
    task: AbortHandle,
}

impl Lane {
    pub fn new(peer: NodeId, kind: LaneKind, groups: Option<u16>, limits: &Limits) -> Self {
        let queue = |class: &Class| (*class, Arc::new(SendQueue::new(limits.queue_bytes(*class), limits.frame_bytes)));
        Self {
            peer,
            kind,
            groups,
            frame_max: limits.frame_bytes,
            queues: kind.classes().iter().map(queue).collect(),
            generation: AtomicU64::new(0),
            up: AtomicBool::new(false),
            lost: AtomicBool::new(false),
            address: Mutex::new(None),
            is_shut: AtomicBool::new(false),
            #[cfg(test)]
            came_up: tokio::sync::Notify::new(),
            session: Mutex::new(None),
        }
    }

    pub fn push(&self, class: Class, frame: Bytes) -> bool {
        self.queue(class).is_some_and(|q| q.push(frame))
    }

    #[cfg(test)]
    pub fn held(&self) -> usize {
        self.queues.iter().map(|(_, q)| q.held()).sum()
    }

    fn queue(&self, class: Class) -> Option<&Arc<SendQueue>> {
        self.queues.iter().find(|(c, _)| *c == class).map(|(_, q)| q)
    }

    pub fn is_up(&self) -> bool {
        self.up.load(Ordering::Acquire)
    }

    pub fn address(&self) -> Option<SocketAddr> {
        self.address.lock().unwrap_or_else(PoisonError::into_inner).filter(|_| self.is_up())
    }

    /// Whether the last session ended without an orderly shutdown.
    pub fn was_lost(&self) -> bool {
        self.lost.load(Ordering::Acquire)
    }

    /// Waits until a session is established.
    #[cfg(test)]
    pub async fn until_up(&self) {
        loop {
            let mut came_up = std::pin::pin!(self.came_up.notified());
            came_up.as_mut().enable();
            if self.is_up() {
                return;
            }
            came_up.await;
        }
    }

    /// Starts a session, replacing the current one, and waits until it ends.
    pub async fn run(self: &Arc<Self>, greeted: Greeted, inbound: &Arc<dyn Inbound>) {
        let connection = greeted.connection.clone();
        if greeted.groups != self.groups {
            if self.kind == LaneKind::Main {
                let (theirs, ours) = (describe_groups(greeted.groups), describe_groups(self.groups));
                warn!(
                    peer = %self.peer,
                    "refused a peer that has {theirs}, while this node has {ours}; all nodes need the same founding record"
                );
            }
            // The connection stays open and unused. Closing it could discard this node's hello, from which the peer
            // learns the reason, and every redial would repeat the warning.
            connection.closed().await;
        } else if self.start(greeted, inbound) {
            connection.closed().await;
        }
    }

    /// Ends the session, and refuses later ones.
    pub fn shut(&self, inbound: &Arc<dyn Inbound>) {
        self.is_shut.store(true, Ordering::Release);
        if let Some(old) = self.session.lock().unwrap_or_else(PoisonError::into_inner).take() {
            self.end(&old, inbound);
            close(&old.connection, CloseCode::NotAMember, "this node was removed, or has another address");
        }
    }

    /// Returns false if the lane is shut, or the current session belongs to a newer process of the peer.
    fn start(self: &Arc<Self>, greeted: Greeted, inbound: &Arc<dyn Inbound>) -> bool {
        let Greeted { connection, life, send, receive, .. } = greeted;
        let mut slot = self.session.lock().unwrap_or_else(PoisonError::into_inner);
        if self.is_shut.load(Ordering::Acquire) {
            return false;
        }
        if slot.as_ref().is_some_and(|old| old.life > life && old.connection.close_reason().is_none()) {
            warn!(
                peer = %self.peer, lane = ?self.kind,
                "refused a connection of an older process of this node while a newer one is connected; two processes may be running with one node's certificate"
            );
            close(&connection, CloseCode::OlderLife, "a newer process of this node is connected");
            return false;
        }
        let generation = self.generation.fetch_add(1, Ordering::AcqRel) + 1;
        if let Some(old) = slot.take() {
            self.end(&old, inbound);
            close(&old.connection, CloseCode::Replaced, "a newer connection took its place");
        }
        for (_, queue) in &self.queues {
            queue.open(generation);
        }
        info!(peer = %self.peer, lane = ?self.kind, address = %connection.remote_address(), "peer connected");
        let task = tokio::spawn({
            let (lane, inbound, connection) = (self.clone(), inbound.clone(), connection.clone());
            async move {
                let error = lane.run_streams(generation, send, receive, &inbound).await;
                lane.ended(generation, &connection, &error, &inbound);
            }
        })
        .abort_handle();
        *self.address.lock().unwrap_or_else(PoisonError::into_inner) = Some(connection.remote_address());
        *slot = Some(Session { generation, life, connection, task });
        self.up.store(true, Ordering::Release);
        #[cfg(test)]
        self.came_up.notify_waiters();
        true
    }

    fn end(&self, old: &Session, inbound: &Arc<dyn Inbound>) {
        self.up.store(false, Ordering::Release);
        old.task.abort();
        for (_, queue) in &self.queues {
            queue.close();
        }
        inbound.disconnected(self.peer, self.kind.classes());
    }

    fn ended(&self, generation: u64, connection: &Connection, error: &LaneError, inbound: &Arc<dyn Inbound>) {
        let mut slot = self.session.lock().unwrap_or_else(PoisonError::into_inner);
        if slot.as_ref().is_some_and(|s| s.generation == generation)
            && let Some(old) = slot.take()
        {
            info!(peer = %self.peer, lane = ?self.kind, %error, "peer disconnected");
            self.lost.store(!error.is_shutdown(), Ordering::Release);
            self.end(&old, inbound);
        }
        drop(slot);
        close(connection, CloseCode::Protocol, &error.to_string());
    }

    /// Runs a task for each stream until one of them fails.
    async fn run_streams(
        self: &Arc<Self>,
        generation: u64,
        send: Vec<(Class, SendStream)>,
        receive: Vec<(Class, RecvStream)>,
        inbound: &Arc<dyn Inbound>,
    ) -> LaneError {
        let mut tasks = JoinSet::new();
        for (class, stream) in send {
            let queue = self.queue(class).expect("a lane has a queue for each of its classes").clone();
            tasks.spawn(write(queue, generation, stream));
        }
        for (class, stream) in receive {
            tasks.spawn(self.clone().read(generation, class, stream, inbound.clone()));
        }
        match tasks.join_next().await {
            Some(Ok(error)) => error,
            Some(Err(_)) | None => LaneError::Ended,
        }
    }

    async fn read(
        self: Arc<Self>,
        generation: u64,
        class: Class,
        mut stream: RecvStream,
        inbound: Arc<dyn Inbound>,
    ) -> LaneError {
        let mut deframer = Deframer::new(self.frame_max);
        let mut chunks = [const { Bytes::new() }; READ_CHUNKS_MAX];
        loop {
            let count = match stream.read_chunks(&mut chunks).await {
                Ok(Some(count)) => count,
                Ok(None) => return LaneError::Ended,
                Err(error) => return error.into(),
            };
            for chunk in &mut chunks[..count] {
                if self.generation.load(Ordering::Acquire) != generation {
                    return LaneError::Ended;
                }
                let deliver = |frame| inbound.frame(self.peer, class, frame);
                if let Err(error) = deframer.push(std::mem::take(chunk), deliver) {
                    return error.into();
                }
            }
        }
    }
}

/// Writes all queued frames in one call. The next batch accumulates while QUIC applies backpressure.
async fn write(queue: Arc<SendQueue>, generation: u64, mut stream: SendStream) -> LaneError {
    loop {
        let mut batch = queue.take(generation).await;
        if let Err(error) = stream.write_all_chunks(&mut batch.chunks).await {
            return error.into();
        }
        queue.written(&batch);
    }
}
