//! Reads a client's stream frame by frame (RFC 9114, section 7.1), and passes on only what `h3` can take safely.
//!
//! `h3` buffers every frame except `DATA` whole, whatever length it declares, and takes an empty `DATA` frame for the
//! end of the body. This reader limits the former, and drops empty `DATA` frames and frames of unknown types.

use std::sync::Arc;

use bytes::Bytes;
use h3::{error::Code, quic::StreamErrorIncoming as Error};
use quinn::{Connection, Dir, RecvStream};
use tokio::sync::Semaphore;

use super::transport::{stream_error, wire_code};

const DATA: u64 = 0x00;
const HEADERS: u64 = 0x01;
/// Bytes of buffered frames over a stream's life. It exceeds the header limit, so that most excesses get a 431.
const STREAM_BYTES_MAX: u64 = 64 << 10;
/// Bytes of incomplete frames on one connection.
pub(super) const CONNECTION_BYTES_MAX: usize = 512 << 10;

pub(super) struct Frames {
    stream: RecvStream,
    connection: Connection,
    /// What is left of [`CONNECTION_BYTES_MAX`].
    budget: Arc<Semaphore>,
    /// Counts towards [`STREAM_BYTES_MAX`].
    buffered: u64,
    /// A unidirectional stream starts with its type.
    expects_type: bool,
    /// Unread bytes of the current frame's payload.
    remaining: u64,
}

impl Frames {
    pub fn new(stream: RecvStream, connection: Connection, budget: Arc<Semaphore>) -> Self {
        Self { expects_type: stream.id().dir() == Dir::Uni, stream, connection, budget, buffered: 0, remaining: 0 }
    }

    /// The next bytes for `h3`. They never span two frames, which keeps it from reading ahead.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        if self.remaining > 0 {
            return self.payload().await.map(Some);
        }
        loop {
            // quinn's reads do not yield while data is buffered.
            tokio::task::coop::consume_budget().await;
            let mut bytes = Vec::new();
            let Some(kind) = self.varint(&mut bytes).await? else { return Ok(None) };
            if std::mem::take(&mut self.expects_type) {
                return Ok(Some(bytes.into()));
            }
            self.remaining = self.varint(&mut bytes).await?.ok_or_else(truncated)?;
            // Includes the types that are reserved because HTTP/2 has them.
            let is_defined = matches!(kind, 0x00..=0x09 | 0x0d);
            match (self.stream.id().dir(), kind) {
                _ if !is_defined => {
                    while self.remaining > 0 {
                        self.payload().await?;
                    }
                }
                (Dir::Bi, DATA) if self.remaining == 0 => {}
                (Dir::Bi, DATA) => return Ok(Some(bytes.into())),
                (Dir::Bi, HEADERS) | (Dir::Uni, _) => return self.whole(bytes).await.map(Some),
                (Dir::Bi, _) => return Err(self.close(Code::H3_FRAME_UNEXPECTED, "A request has a control frame.")),
            }
        }
    }

    /// Completes the frame whose type and length are in `frame`.
    async fn whole(&mut self, mut frame: Vec<u8>) -> Result<Bytes, Error> {
        self.buffered = self.buffered.saturating_add(frame.len() as u64 + self.remaining);
        let _reserved = u32::try_from(self.remaining)
            .ok()
            .filter(|_| self.buffered <= STREAM_BYTES_MAX)
            .and_then(|bytes| Arc::clone(&self.budget).try_acquire_many_owned(bytes).ok())
            .ok_or_else(|| self.close(Code::H3_EXCESSIVE_LOAD, "The headers or control frames are too large."))?;
        while self.remaining > 0 {
            frame.extend_from_slice(&self.payload().await?);
        }
        Ok(frame.into())
    }

    async fn payload(&mut self) -> Result<Bytes, Error> {
        let bytes = self.read(usize::try_from(self.remaining).unwrap_or(usize::MAX)).await?.ok_or_else(truncated)?;
        self.remaining -= bytes.len() as u64;
        Ok(bytes)
    }

    /// Reads a variable-length integer (RFC 9000, section 16), and appends its encoding to `raw`.
    async fn varint(&mut self, raw: &mut Vec<u8>) -> Result<Option<u64>, Error> {
        let Some(first) = self.read(1).await?.map(|bytes| bytes[0]) else { return Ok(None) };
        raw.push(first);
        let mut value = u64::from(first & 0x3f);
        for _ in 1..1 << (first >> 6) {
            let byte = self.read(1).await?.ok_or_else(truncated)?[0];
            raw.push(byte);
            value = value << 8 | u64::from(byte);
        }
        Ok(Some(value))
    }

    /// From 1 to `max` bytes, or `None` at the end of the stream.
    async fn read(&mut self, max: usize) -> Result<Option<Bytes>, Error> {
        Ok(self.stream.read_chunk(max, true).await.map_err(stream_error)?.map(|chunk| chunk.bytes))
    }

    fn close(&self, code: Code, reason: &'static str) -> Error {
        self.connection.close(wire_code(code), reason.as_bytes());
        stream_error(reason)
    }
}

impl Drop for Frames {
    /// Declines the rest of the request with the code that leaves its response valid.
    fn drop(&mut self) {
        let _ = self.stream.stop(wire_code(Code::H3_NO_ERROR));
    }
}

fn truncated() -> Error {
    stream_error("the stream ended inside a frame")
}
