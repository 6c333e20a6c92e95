//! The bounded queue between senders and a stream's writer task.
//!
//! Frames are encoded as they are queued, with small ones coalesced into one buffer, so the writer passes the whole
//! backlog to QUIC in one call. A push never waits: it fails if it would exceed the limit.

use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::{BufMut, Bytes, BytesMut};
use tokio::sync::Notify;

/// Frames below this size in bytes are copied, which is cheaper than a separate chunk.
const COPY_BELOW: usize = 8 * 1024;
/// Size of a coalescing buffer. It bounds the bytes that a reallocation copies.
const BUFFER_BYTES: usize = 64 * 1024;
/// Size of a frame's length prefix.
pub(super) const LENGTH_BYTES: usize = 4;

/// A batch from [`SendQueue::take`]. Pass it to [`SendQueue::written`] to release its capacity.
#[derive(Debug)]
pub(super) struct Batch {
    pub chunks: Vec<Bytes>,
    generation: u64,
    bytes: usize,
}

/// The queue for one peer and class. Closed while there is no connection.
#[derive(Debug)]
pub(super) struct SendQueue {
    /// Maximum bytes queued or being written, including length prefixes.
    limit: usize,
    frame_max: usize,
    state: Mutex<State>,
    filled: Notify,
}

#[derive(Debug, Default)]
struct State {
    open: bool,
    generation: u64,
    closed_chunks: Vec<Bytes>,
    buffer: BytesMut,
    /// Bytes queued or being written.
    held: usize,
}

impl State {
    fn is_empty(&self) -> bool {
        self.closed_chunks.is_empty() && self.buffer.is_empty()
    }

    fn close_buffer(&mut self) {
        if !self.buffer.is_empty() {
            self.closed_chunks.push(self.buffer.split().freeze());
        }
    }
}

impl SendQueue {
    pub fn new(limit: usize, frame_max: usize) -> Self {
        Self { limit, frame_max, state: Mutex::default(), filled: Notify::new() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // No update panics part-way, so the state is consistent even if the lock is poisoned.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a frame. Returns false if the queue is closed or full, or the frame is too large.
    pub fn push(&self, frame: Bytes) -> bool {
        let bytes = frame.len() + LENGTH_BYTES;
        let mut state = self.lock();
        if !state.open || frame.len() > self.frame_max || state.held + bytes > self.limit {
            return false;
        }
        let was_empty = state.is_empty();
        state.held += bytes;
        if state.buffer.capacity() - state.buffer.len() < LENGTH_BYTES + COPY_BELOW {
            state.close_buffer();
            state.buffer.reserve(BUFFER_BYTES);
        }
        state.buffer.put_u32_le(frame.len() as u32);
        if frame.len() < COPY_BELOW {
            state.buffer.put_slice(&frame);
        } else {
            state.close_buffer();
            state.closed_chunks.push(frame);
        }
        drop(state);
        if was_empty {
            self.filled.notify_one();
        }
        true
    }

    /// Waits for frames and takes all of them. A writer with a stale `generation` gets none.
    pub async fn take(&self, generation: u64) -> Batch {
        loop {
            {
                let mut state = self.lock();
                if state.generation == generation && !state.is_empty() {
                    state.close_buffer();
                    let chunks = std::mem::take(&mut state.closed_chunks);
                    let bytes = chunks.iter().map(Bytes::len).sum();
                    return Batch { chunks, generation, bytes };
                }
            }
            self.filled.notified().await;
        }
    }

    /// Releases a batch's capacity once QUIC has accepted it.
    pub fn written(&self, batch: &Batch) {
        let mut state = self.lock();
        if state.generation == batch.generation {
            state.held -= batch.bytes;
        }
    }

    /// Opens the queue, empty, for a new connection.
    pub fn open(&self, generation: u64) {
        *self.lock() = State { open: true, generation, ..State::default() };
    }

    /// Closes the queue and discards its frames.
    pub fn close(&self) {
        let mut state = self.lock();
        *state = State { generation: state.generation, ..State::default() };
    }

    /// Bytes queued or being written.
    #[cfg(test)]
    pub fn held(&self) -> usize {
        self.lock().held
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn frames_come_out_in_order_whatever_their_size() {
        let queue = SendQueue::new(1 << 20, 1 << 19);
        queue.open(1);
        let frames: Vec<Bytes> =
            [0usize, 1, 300, COPY_BELOW - 1, COPY_BELOW, 100_000, 7].map(|n| Bytes::from(vec![n as u8; n])).into();
        let mut expected = Vec::new();
        for frame in &frames {
            expected.extend_from_slice(&(frame.len() as u32).to_le_bytes());
            expected.extend_from_slice(frame);
            assert!(queue.push(frame.clone()));
        }
        let batch = queue.take(1).await;
        assert_eq!(batch.chunks.concat(), expected);
        assert_eq!(queue.held(), expected.len());
        queue.written(&batch);
        assert_eq!(queue.held(), 0);
    }

    #[tokio::test]
    async fn the_bound_counts_what_is_being_written() {
        let queue = SendQueue::new(1_000, 500);
        queue.open(1);
        let frame = Bytes::from_static(&[7; 496]);
        assert!(queue.push(frame.clone()));
        assert!(queue.push(frame.clone()));
        assert!(!queue.push(Bytes::new()), "full to the byte");
        let batch = queue.take(1).await;
        assert!(!queue.push(frame.clone()), "still held: the writer is not done");
        queue.written(&batch);
        assert!(queue.push(frame.clone()));
        assert!(!queue.push(Bytes::from(vec![0; 501])), "larger than a frame may be");
    }

    #[tokio::test]
    async fn a_closed_queue_refuses_and_discards_frames() {
        let queue = SendQueue::new(1_000, 500);
        assert!(!queue.push(Bytes::from_static(b"early")));
        queue.open(1);
        assert!(queue.push(Bytes::from_static(b"lost")));
        let batch = queue.take(1).await;
        assert!(queue.push(Bytes::from_static(b"lost too")));
        queue.close();
        assert!(!queue.push(Bytes::from_static(b"late")));
        queue.open(2);
        assert!(queue.push(Bytes::from_static(b"new")));
        queue.written(&batch);
        assert_eq!(queue.held(), 7, "a stale writer releases nothing");
        assert_eq!(queue.take(2).await.chunks.concat(), b"\x03\0\0\0new");
    }
}
