//! Serves one HTTP/3 request, and does for it what hyper does in the other versions.

use std::{
    net::IpAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::{Buf as _, Bytes};
use h3::{
    error::StreamError,
    server::{RequestResolver, RequestStream},
};
use http_body_util::BodyExt as _;
use hyper::{
    Method, Request, Response, StatusCode,
    body::{Body, Frame, SizeHint},
    header::{self, HeaderValue},
};
use jiff::{Timestamp, fmt::rfc2822::DateTimePrinter};
use tokio_util::sync::CancellationToken;

use super::transport::{Closed, Receiver, Sender, Transport};
use crate::frontend::service::Api;

pub(super) enum Outcome {
    /// The request was answered, or the client cancelled it.
    Served,
    /// The headers were missing, malformed or too large.
    Invalid,
    /// The headers did not arrive in time.
    TooSlow,
}

/// Returns once the client has acknowledged or cancelled the response, so that a drain loses none.
pub(super) async fn serve(
    api: Arc<Api>,
    peer: IpAddr,
    resolver: RequestResolver<Transport, Bytes>,
    mut closed: Closed,
    end: CancellationToken,
) -> Outcome {
    let (request, stream) = match tokio::time::timeout(api.limits.header_time, resolver.resolve_request()).await {
        Ok(Ok(resolved)) => resolved,
        Ok(Err(_)) => return Outcome::Invalid,
        Err(_) => return Outcome::TooSlow,
    };
    let (mut sender, stream) = stream.split();
    let remaining = request.headers().get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    let request = request.map(|()| Incoming { stream, remaining, ended: false });
    tokio::select! {
        biased;
        // Dropping the response frees a feed's slot at once, even if the market is quiet.
        () = &mut closed => {}
        sent = answer(&api, peer, request, &mut sender, end) => match sent {
            Ok(()) => closed.await,
            Err(error) => tracing::debug!(?error, "an HTTP/3 response was not sent"),
        },
    }
    Outcome::Served
}

async fn answer(
    api: &Api,
    peer: IpAddr,
    request: Request<Incoming>,
    sender: &mut RequestStream<Sender, Bytes>,
    end: CancellationToken,
) -> Result<(), StreamError> {
    let is_head = request.method() == Method::HEAD;
    let (mut head, mut body) = api.respond(request, peer, end).await.into_parts();
    // Connection-specific headers make a response malformed (RFC 9114, section 4.2).
    head.headers.remove(header::CONNECTION);
    head.headers.extend(date(api.clock.now_ms()).map(|date| (header::DATE, date)));
    let has_body = !is_head && !matches!(head.status, StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED);
    if let Some(length) = body.size_hint().exact().filter(|_| has_body) {
        head.headers.insert(header::CONTENT_LENGTH, length.into());
    }
    sender.send_response(Response::from_parts(head, ())).await?;
    while let Some(Ok(frame)) = body.frame().await {
        if let Some(data) = frame.into_data().ok().filter(|data| !data.is_empty()) {
            sender.send_data(data).await?;
        }
    }
    sender.finish().await
}

fn date(now_ms: u64) -> Option<HeaderValue> {
    let now = Timestamp::from_millisecond(now_ms.try_into().ok()?).ok()?;
    DateTimePrinter::new().timestamp_to_rfc9110_string(&now).ok()?.try_into().ok()
}

/// A request's body.
struct Incoming {
    stream: RequestStream<Receiver, Bytes>,
    /// Bytes still due according to `Content-Length`.
    remaining: Option<u64>,
    ended: bool,
}

/// The stream failed, or its length differs from `Content-Length`.
struct Broken;

impl Body for Incoming {
    type Data = Bytes;
    type Error = Broken;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Broken>>> {
        let data = ready!(self.stream.poll_recv_data(context)).map_err(|_| Broken)?;
        let Some(data) = data.map(|mut data| data.copy_to_bytes(data.remaining())) else {
            self.ended = true;
            return Poll::Ready(self.remaining.is_some_and(|bytes| bytes > 0).then_some(Err(Broken)));
        };
        if let Some(remaining) = &mut self.remaining {
            *remaining = remaining.checked_sub(data.len() as u64).ok_or(Broken)?;
        }
        Poll::Ready(Some(Ok(Frame::data(data))))
    }

    fn is_end_stream(&self) -> bool {
        self.ended
    }

    /// Never exact, so that the body is always read to its end and checked.
    fn size_hint(&self) -> SizeHint {
        let mut hint = SizeHint::new();
        hint.set_lower(self.remaining.unwrap_or(0));
        hint
    }
}
