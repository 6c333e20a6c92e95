//! The QUIC transport under `h3`. `h3-quinn` provides the streams that the server opens. Those that the client opens
//! are wrapped here, to limit their [`Frames`] and to learn when a response is [`Closed`], which `h3-quinn` hides.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::{Buf as _, Bytes};
use futures::{
    FutureExt as _, StreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use h3::{
    error::Code,
    quic::{self, ConnectionErrorIncoming, StreamErrorIncoming, StreamId, WriteBuf},
};
use quinn::{Connection, ConnectionError, RecvStream, SendStream, VarInt};
use tokio::sync::Semaphore;

use super::frames::{CONNECTION_BYTES_MAX, Frames};

pub(super) struct Transport {
    connection: Connection,
    outgoing: h3_quinn::Connection,
    requests: Accepting<(SendStream, RecvStream)>,
    unidirectional: Accepting<RecvStream>,
    frame_budget: Arc<Semaphore>,
    closed: Option<Closed>,
    rejects_requests: bool,
}

/// Resolves when the client has acknowledged a whole response, cancelled it, or disconnected.
pub(super) type Closed = BoxFuture<'static, ()>;

type Accepting<T> = BoxStream<'static, Result<T, ConnectionError>>;

impl Transport {
    pub fn new(connection: Connection) -> Self {
        Self {
            outgoing: h3_quinn::Connection::new(connection.clone()),
            requests: stream::repeat(connection.clone()).then(|from| async move { from.accept_bi().await }).boxed(),
            unidirectional: stream::repeat(connection.clone())
                .then(|from| async move { from.accept_uni().await })
                .boxed(),
            frame_budget: Arc::new(Semaphore::new(CONNECTION_BYTES_MAX)),
            closed: None,
            rejects_requests: false,
            connection,
        }
    }

    /// The signal for the request that was accepted last.
    pub fn take_closed(&mut self) -> Option<Closed> {
        self.closed.take()
    }

    /// Rejects all further requests. `h3` would still accept the one that its `GOAWAY` names, which the client takes
    /// as safe to send again.
    pub fn reject_requests(&mut self) {
        self.rejects_requests = true;
    }

    fn receiver(&self, stream: RecvStream) -> Receiver {
        let id = stream_id(stream.id());
        let frames = Frames::new(stream, self.connection.clone(), Arc::clone(&self.frame_budget));
        let chunks =
            stream::try_unfold(frames, |mut frames| async { Ok(frames.next().await?.map(|bytes| (bytes, frames))) });
        Receiver { id, chunks: chunks.fuse().boxed() }
    }
}

fn poll_accept<T>(streams: &mut Accepting<T>, context: &mut Context<'_>) -> Poll<Result<T, ConnectionErrorIncoming>> {
    let accepted = ready!(streams.poll_next_unpin(context)).expect("the stream repeats for ever");
    Poll::Ready(accepted.map_err(|error| ConnectionErrorIncoming::Undefined(Arc::new(error))))
}

impl quic::Connection<Bytes> for Transport {
    type RecvStream = Receiver;
    type OpenStreams = Self;

    fn poll_accept_recv(&mut self, context: &mut Context<'_>) -> Poll<Result<Receiver, ConnectionErrorIncoming>> {
        poll_accept(&mut self.unidirectional, context).map_ok(|stream| self.receiver(stream))
    }

    fn poll_accept_bidi(&mut self, context: &mut Context<'_>) -> Poll<Result<Duplex, ConnectionErrorIncoming>> {
        loop {
            let (mut send, mut recv) = ready!(poll_accept(&mut self.requests, context))?;
            if !self.rejects_requests {
                self.closed = Some(send.stopped().map(drop).boxed());
                return Poll::Ready(Ok(Duplex(Sender { stream: send, writing: None }, self.receiver(recv))));
            }
            let rejected = wire_code(Code::H3_REQUEST_REJECTED);
            let _ = (send.reset(rejected), recv.stop(rejected));
        }
    }

    fn opener(&self) -> Self {
        Self::new(self.connection.clone())
    }
}

impl quic::OpenStreams<Bytes> for Transport {
    type BidiStream = Duplex;
    type SendStream = h3_quinn::SendStream<Bytes>;

    fn poll_open_bidi(&mut self, _: &mut Context<'_>) -> Poll<Result<Duplex, StreamErrorIncoming>> {
        Poll::Ready(Err(stream_error("HTTP/3 forbids a server to open bidirectional streams")))
    }

    fn poll_open_send(&mut self, context: &mut Context<'_>) -> Poll<Result<Self::SendStream, StreamErrorIncoming>> {
        quic::OpenStreams::<Bytes>::poll_open_send(&mut self.outgoing, context)
    }

    fn close(&mut self, code: Code, reason: &[u8]) {
        // Closing again would replace the first reason.
        if self.connection.close_reason().is_none() {
            self.connection.close(wire_code(code), reason);
        }
    }
}

pub(super) struct Receiver {
    id: StreamId,
    chunks: BoxStream<'static, Result<Bytes, StreamErrorIncoming>>,
}

impl quic::RecvStream for Receiver {
    type Buf = Bytes;

    fn poll_data(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, StreamErrorIncoming>> {
        self.chunks.poll_next_unpin(context).map(Option::transpose)
    }

    fn stop_sending(&mut self, _: u64) {
        // Dropping the reader stops the stream.
        self.chunks = stream::empty().boxed();
    }

    fn recv_id(&self) -> StreamId {
        self.id
    }
}

pub(super) struct Sender {
    stream: SendStream,
    writing: Option<WriteBuf<Bytes>>,
}

impl quic::SendStream<Bytes> for Sender {
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StreamErrorIncoming>> {
        while let Some(frame) = self.writing.as_mut().filter(|frame| frame.has_remaining()) {
            let written =
                ready!(Pin::new(&mut self.stream).poll_write(context, frame.chunk())).map_err(stream_error)?;
            frame.advance(written);
        }
        self.writing = None;
        Poll::Ready(Ok(()))
    }

    fn send_data<T: Into<WriteBuf<Bytes>>>(&mut self, data: T) -> Result<(), StreamErrorIncoming> {
        self.writing = Some(data.into());
        Ok(())
    }

    fn poll_finish(&mut self, _: &mut Context<'_>) -> Poll<Result<(), StreamErrorIncoming>> {
        Poll::Ready(self.stream.finish().map_err(stream_error))
    }

    fn reset(&mut self, code: u64) {
        let _ = self.stream.reset(wire_code(code.into()));
    }

    fn send_id(&self) -> StreamId {
        stream_id(self.stream.id())
    }
}

/// A request's stream until its headers are read.
pub(super) struct Duplex(Sender, Receiver);

impl quic::BidiStream<Bytes> for Duplex {
    type SendStream = Sender;
    type RecvStream = Receiver;

    fn split(self) -> (Sender, Receiver) {
        (self.0, self.1)
    }
}

impl quic::SendStream<Bytes> for Duplex {
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StreamErrorIncoming>> {
        self.0.poll_ready(context)
    }

    fn send_data<T: Into<WriteBuf<Bytes>>>(&mut self, data: T) -> Result<(), StreamErrorIncoming> {
        self.0.send_data(data)
    }

    fn poll_finish(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StreamErrorIncoming>> {
        self.0.poll_finish(context)
    }

    fn reset(&mut self, code: u64) {
        self.0.reset(code);
    }

    fn send_id(&self) -> StreamId {
        self.0.send_id()
    }
}

impl quic::RecvStream for Duplex {
    type Buf = Bytes;

    fn poll_data(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, StreamErrorIncoming>> {
        self.1.poll_data(context)
    }

    fn stop_sending(&mut self, code: u64) {
        self.1.stop_sending(code);
    }

    fn recv_id(&self) -> StreamId {
        self.1.recv_id()
    }
}

pub(super) fn wire_code(code: Code) -> VarInt {
    VarInt::from_u64(code.value()).expect("error codes have 62 bits")
}

pub(super) fn stream_error(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> StreamErrorIncoming {
    StreamErrorIncoming::Unknown(error.into())
}

fn stream_id(id: quinn::StreamId) -> StreamId {
    u64::from(id).try_into().expect("stream ids have 62 bits")
}
