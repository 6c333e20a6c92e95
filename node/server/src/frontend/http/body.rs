//! Response bodies: one buffer, a list of chunks, or a stream.

use std::{
    collections::VecDeque,
    pin::Pin,
    task::{Context, Poll},
};

use bytes::Bytes;
use futures::{Stream as _, stream::BoxStream};
use hyper::{
    HeaderMap,
    body::{Body as HttpBody, Frame, SizeHint},
};

pub struct Body {
    inner: Inner,
    /// The buffer is shared with other responses, so it is not charged to the memory budget.
    shared: bool,
    /// Response headers that describe this body.
    pub(super) headers: Option<Box<HeaderMap>>,
}

enum Inner {
    Full(Option<Bytes>),
    Pieces(VecDeque<Bytes>),
    Stream(BoxStream<'static, Bytes>),
}

impl std::fmt::Debug for Body {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self.inner {
            Inner::Full(_) => "Body(full)",
            Inner::Pieces(_) => "Body(pieces)",
            Inner::Stream(_) => "Body(stream)",
        })
    }
}

impl Body {
    pub fn full(bytes: Bytes) -> Self {
        Self { inner: Inner::Full(Some(bytes).filter(|bytes| !bytes.is_empty())), shared: false, headers: None }
    }

    /// `None` unless the body is one buffer.
    pub(super) fn as_full(&self) -> Option<&Bytes> {
        if let Inner::Full(bytes) = &self.inner { bytes.as_ref() } else { None }
    }

    pub fn shared(bytes: Bytes) -> Self {
        Self { shared: true, ..Self::full(bytes) }
    }

    /// No chunk may be empty.
    pub(super) fn pieces(pieces: VecDeque<Bytes>) -> Self {
        Self { inner: Inner::Pieces(pieces), shared: false, headers: None }
    }

    pub fn stream(stream: BoxStream<'static, Bytes>) -> Self {
        Self { inner: Inner::Stream(stream), shared: false, headers: None }
    }

    /// If the body is one buffer: that buffer, and whether it is unshared.
    pub(super) fn whole(&self) -> Option<(&Bytes, bool)> {
        match &self.inner {
            Inner::Full(bytes) => bytes.as_ref().map(|bytes| (bytes, !self.shared)),
            Inner::Pieces(_) | Inner::Stream(_) => None,
        }
    }
}

impl HttpBody for Body {
    type Data = Bytes;
    type Error = !;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, !>>> {
        match &mut self.inner {
            Inner::Full(bytes) => Poll::Ready(bytes.take().map(|bytes| Ok(Frame::data(bytes)))),
            Inner::Pieces(pieces) => Poll::Ready(pieces.pop_front().map(|bytes| Ok(Frame::data(bytes)))),
            Inner::Stream(stream) => {
                Pin::new(stream).poll_next(context).map(|bytes| bytes.map(|bytes| Ok(Frame::data(bytes))))
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        match &self.inner {
            Inner::Full(bytes) => bytes.is_none(),
            Inner::Pieces(pieces) => pieces.is_empty(),
            Inner::Stream(_) => false,
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.inner {
            Inner::Full(bytes) => SizeHint::with_exact(bytes.as_ref().map_or(0, |bytes| bytes.len() as u64)),
            Inner::Pieces(pieces) => SizeHint::with_exact(pieces.iter().map(|bytes| bytes.len() as u64).sum()),
            Inner::Stream(_) => SizeHint::default(),
        }
    }
}
