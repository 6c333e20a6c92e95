//! Reads request bodies within their size, time and memory limits.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::{StatusCode, body::Body};
use smallvec::SmallVec;

use crate::{
    frontend::service::upload::{Reservation, Sender, Uploads},
    protocol::problem::Problem,
};

/// A request body in any HTTP version.
pub(in crate::frontend) trait RequestBody:
    Body<Data = Bytes, Error: Send> + Unpin + Send + 'static
{
}

impl<B: Body<Data = Bytes, Error: Send> + Unpin + Send + 'static> RequestBody for B {}

/// A request body and its reservation in the [`Uploads`] budget.
#[derive(Default)]
pub(in crate::frontend) struct Upload<'a> {
    /// The body of a single bet fits inline.
    pub bytes: SmallVec<u8, 192>,
    reservation: Option<Reservation<'a>>,
}

impl Uploads {
    /// Reads a whole body of at most `bytes_max`, or the node's limit if that is lower.
    ///
    /// # Errors
    /// The body is too large, too slow or truncated, or the memory budget is exhausted.
    pub(in crate::frontend) async fn read(
        &self,
        sender: Sender,
        body: &mut impl RequestBody,
        bytes_max: usize,
    ) -> Result<Upload<'_>, Problem> {
        let (size, bytes_max) = (body.size_hint(), bytes_max.min(self.bytes_max));
        if size.exact() == Some(0) {
            return Ok(Upload::default());
        }
        if size.lower() > bytes_max as u64 {
            return Err(too_large(bytes_max));
        }
        tokio::time::timeout(self.time, self.gather(sender, body, bytes_max)).await.unwrap_or_else(|_| {
            let message = "The body did not arrive in time; send the request again.";
            Err(Problem::new(StatusCode::REQUEST_TIMEOUT, "BODY_TOO_SLOW", message))
        })
    }

    /// Reserves memory as bytes arrive, so a client cannot exhaust the budget with `Content-Length` alone.
    async fn gather(
        &self,
        sender: Sender,
        body: &mut impl RequestBody,
        bytes_max: usize,
    ) -> Result<Upload<'_>, Problem> {
        let mut upload = Upload::default();
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|_| Problem::invalid("The body broke off before its end."))?;
            let Ok(part) = frame.into_data() else { continue };
            let size = upload.bytes.len() + part.len();
            if size > bytes_max {
                return Err(too_large(bytes_max));
            }
            drop(upload.reservation.take());
            upload.reservation = Some(self.reserve(sender, size).ok_or_else(|| Problem::busy(100))?);
            // Copy, because even a one-byte slice would pin its whole read buffer.
            upload.bytes.extend_from_slice_copy(&part);
        }
        Ok(upload)
    }
}

fn too_large(max: usize) -> Problem {
    let message = format!("The body is larger than {max} bytes; send less in one request.");
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "BODY_TOO_LARGE", message)
}

/// Limits on draining the body of a rejected request. Closing at once would reset the connection, and many clients
/// would never see the response.
const LINGER: Duration = Duration::from_secs(1);
const LINGER_BYTES: usize = 128 << 20;

pub(in crate::frontend) async fn discard(mut body: impl RequestBody) {
    let all = async {
        let mut left = LINGER_BYTES;
        while let Some(Ok(frame)) = body.frame().await {
            let size = frame.data_ref().map_or(0, Bytes::len);
            match left.checked_sub(size) {
                Some(rest) => left = rest,
                None => return,
            }
        }
    };
    let _ = tokio::time::timeout(LINGER, all).await;
}
