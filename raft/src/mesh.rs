//! Request-reply messaging between nodes, which coalesces small messages into frames.
//!
//! Messages are buffered per peer and class. The host calls [`Mesh::flush`] once per round to send each buffer as
//! one frame, so all groups' appends to a peer travel together, as do their replies.
//!
//! A request that cannot be sent fails locally. A peer would not notice a dropped reply, so replies are kept until the
//! transport accepts them or the connection breaks.
//!
//! Message bodies are opaque here: [`crate::consensus`], [`crate::host`] and the `outbox` module interpret them.
//! Sockets are behind [`crate::seam`].

mod frame;

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    future::Future,
    mem,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll},
};

use bytes::Bytes;
use serde::Serialize;
use tokio::sync::{Notify, oneshot};

pub(crate) use frame::Kind;
use frame::{HEADER, Header, Messages};

use crate::{
    ids::NodeId,
    limit, reached,
    seam::{Class, Transport},
    seldom,
};

/// Size in bytes at which a buffer is sent without waiting for the next flush.
fn full_frame() -> usize {
    limit!(1 << 20, miniature = 256)
}

/// Traffic counters of a node's mesh.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MeshStatus {
    pub frames_sent: u64,
    pub messages_sent: u64,
    pub bytes_sent: u64,
    pub frames_received: u64,
    pub messages_received: u64,
    /// Requests awaiting a reply.
    pub pending: usize,
    /// Frames that the transport rejected.
    pub dropped: u64,
}

/// Why a request will never get a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lost {
    /// Not sent: there is no connection, or the transport rejected the frame.
    NotConnected,
    /// Not sent: too many requests are in flight.
    Busy,
    /// The connection broke. The request may have arrived.
    Broken,
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Lost::NotConnected => "not connected",
            Lost::Busy => "too many requests under way",
            Lost::Broken => "the connection broke",
        })
    }
}

impl std::error::Error for Lost {}

type Done = Box<dyn FnOnce(Result<Bytes, Lost>) + Send>;

/// A request in flight, which resolves to its reply.
pub(crate) struct Call {
    mesh: Arc<Mesh>,
    to: NodeId,
    class: Class,
    id: u64,
    answer: oneshot::Receiver<Result<Bytes, Lost>>,
}

impl Call {
    /// Whether the peer has replied to a later request of the same class. Until then this request may still be queued
    /// on a saturated link, where a retry would only lengthen the queue.
    pub fn is_overtaken(&self) -> bool {
        self.mesh.lock().peers.get(&self.to).is_some_and(|peer| peer.answered[self.class as usize] > self.id)
    }
}

impl Future for Call {
    type Output = Result<Bytes, Lost>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.answer).poll(cx).map(|answer| answer.unwrap_or(Err(Lost::Broken)))
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        // A completed request has already left the pending map.
        if !self.answer.is_terminated() {
            self.mesh.forget(self.to, self.id);
        }
    }
}

/// A request from another node.
#[derive(Debug)]
pub(crate) struct Incoming {
    pub from: NodeId,
    pub kind: Kind,
    pub group: u16,
    pub body: Bytes,
    pub reply: ReplyTo,
}

/// The return address of a request. The reply uses the request's class, so that one disconnect signals the loss of
/// either.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplyTo {
    to: NodeId,
    class: Class,
    kind: Kind,
    group: u16,
    id: u64,
}

/// The id of a request that wants no reply. An older release sends one all the same, which matches nothing.
const NO_REPLY: u64 = 0;

impl ReplyTo {
    pub fn is_wanted(self) -> bool {
        self.id != NO_REPLY
    }
}

/// Initial buffer capacity in bytes, enough for most frames.
const TYPICAL_FRAME_BYTES: usize = 512;

#[derive(Default)]
struct Buffer {
    bytes: Vec<u8>,
    messages: u64,
    /// Requests in the buffer, to be failed if the transport does not take the frame.
    requests: Vec<u64>,
    /// Reply frames that the transport rejected. They are retried before new frames.
    kept: VecDeque<Bytes>,
}

impl Buffer {
    fn is_empty(&self) -> bool {
        self.bytes.is_empty() && self.kept.is_empty()
    }
}

/// State for one peer, split by class so that replication never waits for client requests in a bet delay.
#[derive(Default)]
struct Peer {
    buffers: [Buffer; Class::ALL.len()],
    pending: [BTreeMap<u64, Done>; Class::ALL.len()],
    /// Highest request id that the peer has replied to, including abandoned requests.
    answered: [u64; Class::ALL.len()],
}

#[derive(Default)]
struct Inner {
    peers: BTreeMap<NodeId, Peer>,
    next: u64,
    stats: MeshStatus,
}

impl Inner {
    /// Records a reply and returns its callback, if the request is still pending.
    fn take_reply(&mut self, from: NodeId, class: Class, header: Header) -> Option<Done> {
        let (peer, class) = (self.peers.get_mut(&from)?, class as usize);
        // A higher id belongs to a request from before this node restarted.
        if header.id <= self.next {
            peer.answered[class] = peer.answered[class].max(header.id);
        }
        // Older releases reply in the kind's default class, even to a request sent as bulk.
        peer.pending[class].remove(&header.id).or_else(|| peer.pending[Class::Bulk as usize].remove(&header.id))
    }
}

/// A node's endpoint for messages to and from its peers.
pub(crate) struct Mesh {
    net: Arc<dyn Transport>,
    wake: Arc<Notify>,
    max_pending: usize,
    inner: Mutex<Inner>,
}

impl fmt::Debug for Mesh {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Mesh").field("status", &self.status()).finish_non_exhaustive()
    }
}

impl Mesh {
    /// `wake` is notified when there is something to [`flush`](Self::flush). `boot_nonce` is random for each start of
    /// the node and sets the first request id, so that a late reply from before a restart matches no new request.
    pub fn new(net: Arc<dyn Transport>, wake: Arc<Notify>, max_pending: usize, boot_nonce: u64) -> Self {
        let inner = Inner { next: boot_nonce >> 1, ..Inner::default() };
        Self { net, wake, max_pending, inner: Mutex::new(inner) }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Inner> {
        self.inner.lock().expect("no code that holds this lock panics")
    }

    pub fn connected(&self, to: NodeId) -> bool {
        self.net.connected(to)
    }

    /// Sends a request and returns its id, for [`forget`](Self::forget). `done` is called exactly once, possibly before
    /// this returns.
    pub fn request(
        &self,
        to: NodeId,
        kind: Kind,
        group: u16,
        write: impl FnOnce(&mut Vec<u8>),
        done: impl FnOnce(Result<Bytes, Lost>) + Send + 'static,
    ) -> u64 {
        self.request_as(kind.class(), to, kind, group, write, done)
    }

    fn request_as(
        &self,
        class: Class,
        to: NodeId,
        kind: Kind,
        group: u16,
        write: impl FnOnce(&mut Vec<u8>),
        done: impl FnOnce(Result<Bytes, Lost>) + Send + 'static,
    ) -> u64 {
        if !self.net.connected(to) {
            done(Err(Lost::NotConnected));
            return 0;
        }
        let mut guard = self.lock();
        let inner = &mut *guard;
        let peer = inner.peers.entry(to).or_default();
        if peer.pending[class as usize].len() >= self.max_pending {
            drop(guard);
            done(Err(Lost::Busy));
            return 0;
        }
        inner.next += 1;
        let id = inner.next;
        peer.pending[class as usize].insert(id, Box::new(done));
        let buffer = &mut peer.buffers[class as usize];
        buffer.requests.push(id);
        let full = append(buffer, Header { kind, reply: false, group, id }, write);
        let failed = if full { send(&*self.net, to, class, peer, &mut inner.stats) } else { Vec::new() };
        drop(guard);
        self.wake.notify_one();
        fail(failed, Lost::NotConnected);
        id
    }

    /// Sends a request that wants no reply. It is lost without notice if it cannot be sent.
    pub fn tell(&self, class: Class, to: NodeId, kind: Kind, group: u16, write: impl FnOnce(&mut Vec<u8>)) {
        let mut guard = self.lock();
        let inner = &mut *guard;
        let peer = inner.peers.entry(to).or_default();
        let full = append(&mut peer.buffers[class as usize], Header { kind, reply: false, group, id: NO_REPLY }, write);
        let failed = if full { send(&*self.net, to, class, peer, &mut inner.stats) } else { Vec::new() };
        drop(guard);
        self.wake.notify_one();
        fail(failed, Lost::NotConnected);
    }

    /// Abandons a request. Its `done` is dropped without being called.
    pub fn forget(&self, to: NodeId, id: u64) {
        let find = |peer: &mut Peer| peer.pending.iter_mut().find_map(|pending| pending.remove(&id));
        let done = self.lock().peers.get_mut(&to).and_then(find);
        drop(done);
    }

    /// Sends a request and returns a future of the reply. Dropping the future abandons the request.
    pub fn call(self: &Arc<Self>, to: NodeId, kind: Kind, group: u16, write: impl FnOnce(&mut Vec<u8>)) -> Call {
        self.call_as(kind.class(), to, kind, group, write)
    }

    /// Like [`call`](Self::call), in `class`, which must be the kind's default class or [`Class::Bulk`].
    pub fn call_as(
        self: &Arc<Self>,
        class: Class,
        to: NodeId,
        kind: Kind,
        group: u16,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> Call {
        let (tx, answer) = oneshot::channel();
        let id = self.request_as(class, to, kind, group, write, move |result| {
            // The caller may have given up.
            let _ = tx.send(result);
        });
        Call { mesh: self.clone(), to, class, id, answer }
    }

    /// Replies to a request. A reply that exceeds the maximum frame size is sent with an empty body, so that the
    /// requester is not left waiting.
    pub fn reply(&self, to: ReplyTo, write: impl FnOnce(&mut Vec<u8>)) {
        if !to.is_wanted() {
            return;
        }
        let mut guard = self.lock();
        let inner = &mut *guard;
        let peer = inner.peers.entry(to.to).or_default();
        let class = to.class;
        let header = Header { kind: to.kind, reply: true, group: to.group, id: to.id };
        let buffer = &mut peer.buffers[class as usize];
        let before = buffer.bytes.len();
        let mut full = append(buffer, header, write);
        let (bytes, largest) = (buffer.bytes.len() - before, self.net.largest());
        if bytes > largest {
            tracing::warn!(kind = ?to.kind, bytes, largest, "a reply is larger than any frame may be");
            buffer.bytes.truncate(before);
            header.write(&mut buffer.bytes, |_| {});
            full = false;
        }
        let failed = if full { send(&*self.net, to.to, class, peer, &mut inner.stats) } else { Vec::new() };
        drop(guard);
        self.wake.notify_one();
        fail(failed, Lost::NotConnected);
    }

    /// Sends the buffered messages, one frame per peer and class.
    pub fn flush(&self) {
        let mut failed = Vec::new();
        {
            let mut guard = self.lock();
            let inner = &mut *guard;
            for (to, peer) in &mut inner.peers {
                for class in Class::ALL {
                    if !peer.buffers[class as usize].is_empty() {
                        failed.append(&mut send(&*self.net, *to, class, peer, &mut inner.stats));
                    }
                }
            }
        }
        fail(failed, Lost::NotConnected);
    }

    /// Dispatches a frame's messages in order: replies to their callbacks, and requests to `sink`.
    pub fn receive(&self, from: NodeId, class: Class, frame: Bytes, mut sink: impl FnMut(Incoming)) {
        self.lock().stats.frames_received += 1;
        let mut count = 0;
        for (header, body) in Messages::of(frame) {
            count += 1;
            if header.reply {
                let done = self.lock().take_reply(from, class, header);
                if let Some(done) = done {
                    done(Ok(body));
                }
            } else {
                let Header { kind, group, id, .. } = header;
                sink(Incoming { from, kind, group, body, reply: ReplyTo { to: from, class, kind, group, id } });
            }
        }
        self.lock().stats.messages_received += count;
    }

    /// Handles a lost connection: clears the buffers of these classes and fails their pending requests.
    pub fn disconnected(&self, peer: NodeId, classes: &[Class]) {
        let mut gone = Vec::new();
        if let Some(peer) = self.lock().peers.get_mut(&peer) {
            for class in classes {
                peer.buffers[*class as usize] = Buffer::default();
                gone.extend(mem::take(&mut peer.pending[*class as usize]).into_values());
            }
        }
        fail(gone, Lost::Broken);
    }

    pub fn status(&self) -> MeshStatus {
        let inner = self.lock();
        let pending = inner.peers.values().flat_map(|peer| &peer.pending).map(BTreeMap::len).sum();
        MeshStatus { pending, ..inner.stats }
    }
}

/// Buffers a message. Returns `true` if the buffer should be sent now.
fn append(buffer: &mut Buffer, header: Header, write: impl FnOnce(&mut Vec<u8>)) -> bool {
    if buffer.bytes.is_empty() {
        buffer.bytes.reserve(TYPICAL_FRAME_BYTES);
    }
    header.write(&mut buffer.bytes, write);
    buffer.messages += 1;
    buffer.bytes.len() >= full_frame()
}

/// Sends a buffer, and returns the callbacks of requests that could not be sent.
fn send(net: &dyn Transport, to: NodeId, class: Class, peer: &mut Peer, stats: &mut MeshStatus) -> Vec<Done> {
    let buffer = &mut peer.buffers[class as usize];
    let mut push = |frame: Bytes, messages: u64| {
        let len = frame.len() as u64;
        let taken = !seldom!("mesh.no_room") && net.send(to, class, frame);
        if taken {
            stats.frames_sent += 1;
            stats.messages_sent += messages;
            stats.bytes_sent += len;
        } else {
            stats.dropped += 1;
        }
        taken
    };
    while let Some(frame) = buffer.kept.front() {
        if !push(frame.clone(), Messages::of(frame.clone()).count() as u64) {
            break;
        }
        buffer.kept.pop_front();
    }
    let bytes = Bytes::from(mem::take(&mut buffer.bytes));
    let messages = mem::take(&mut buffer.messages);
    let can_send = !bytes.is_empty() && buffer.kept.is_empty();
    if can_send && push(bytes.clone(), messages) {
        buffer.requests.clear();
        return Vec::new();
    }
    if !net.connected(to) {
        buffer.kept.clear();
    } else {
        let frames = replies_of(bytes, net.largest());
        reached!("mesh.replies_kept", !frames.is_empty());
        buffer.kept.extend(frames);
    }
    let requests = mem::take(&mut buffer.requests);
    requests.iter().filter_map(|id| peer.pending[class as usize].remove(id)).collect()
}

/// Extracts a frame's replies and repacks them into frames within `largest` and [`full_frame`] bytes. A larger reply
/// gets its own frame.
fn replies_of(frame: Bytes, largest: usize) -> Vec<Bytes> {
    let mut frames: Vec<Vec<u8>> = Vec::new();
    for (header, body) in Messages::of(frame).filter(|(header, _)| header.reply) {
        let mut reply = Vec::with_capacity(HEADER + body.len());
        header.write(&mut reply, |to| to.extend_from_slice(&body));
        match frames.last_mut() {
            Some(last) if last.len() + reply.len() <= full_frame().min(largest) => last.append(&mut reply),
            _ => frames.push(reply),
        }
    }
    frames.into_iter().map(Bytes::from).collect()
}

fn fail(lost: Vec<Done>, why: Lost) {
    for done in lost {
        done(Err(why));
    }
}

#[cfg(test)]
mod tests;
