//! What every handler needs: the [`Reply`] that it returns, and the checks of a request's method and token.

use bytes::Bytes;
use hyper::{
    Method, StatusCode,
    header::{self, HeaderMap},
};

use super::body::Body;
use crate::{
    frontend::service::{CallError, RequestContext},
    protocol::{json, problem::Problem},
};

/// A response without its common headers.
#[derive(Debug)]
pub struct Reply {
    pub status: StatusCode,
    pub media: &'static str,
    pub body: Body,
}

impl Reply {
    pub fn json<T: serde::Serialize>(status: u16, value: &T) -> Self {
        Self::encoded(status, json::bytes(value))
    }

    pub(super) fn encoded(status: u16, body: Vec<u8>) -> Self {
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::OK);
        Self { status, media: "application/json", body: Body::full(body.into()) }
    }

    /// A response whose buffer is shared between clients.
    pub(super) fn shared(media: &'static str, bytes: Bytes) -> Self {
        Self { status: StatusCode::OK, media, body: Body::shared(bytes) }
    }

    pub fn text(status: StatusCode, media: &'static str, text: impl Into<Bytes>) -> Self {
        Self { status, media, body: Body::full(text.into()) }
    }
}

pub(super) fn wrong_method(given: &Method, allowed: &[&Method]) -> Problem {
    let allow: Vec<&str> = allowed.iter().map(|m| if **m == Method::GET { "GET, HEAD" } else { m.as_str() }).collect();
    let allow = allow.join(", ");
    let message = format!("This path takes {allow}, not {given}.");
    Problem { allow: Some(allow), ..Problem::new(StatusCode::METHOD_NOT_ALLOWED, "METHOD_NOT_ALLOWED", message) }
}

/// The token in the `Authorization` header.
pub(super) fn bearer(headers: &HeaderMap) -> Result<&str, Problem> {
    let Some(value) = headers.get(header::AUTHORIZATION) else {
        return Err(Problem::unauthorized("There is no token; send the header `Authorization: Bearer <token>`."));
    };
    match value.to_str().ok().and_then(|value| value.split_once(' ')) {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Ok(token.trim()),
        _ => Err(CallError::InvalidToken.into()),
    }
}

/// Public routes have no context, so a call that is marked public by mistake fails here.
pub(super) fn authenticated<'c, 'a>(
    context: Option<&'c mut RequestContext<'a>>,
) -> Result<&'c mut RequestContext<'a>, CallError> {
    context.ok_or(CallError::InvalidToken)
}
