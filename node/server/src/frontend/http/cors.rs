//! Cross-origin resource sharing. The API uses no cookies, so it never allows the credentials mode.

use hyper::{
    Method, StatusCode,
    header::{self, HeaderMap, HeaderValue},
    http::request::Parts,
};

use super::reply::Reply;
use crate::{config::origins::Origins, frontend::service::Api, protocol::problem::Problem};

const METHODS: &str = "GET, HEAD, POST, PUT, PATCH, DELETE";
const REQUEST_HEADERS: &str = "Authorization, Cache-Control, Content-Type, Idempotency-Key, Last-Event-ID, \
    Stakehold-Reason, X-Request-Id, X-Requested-With";
const RESPONSE_HEADERS: &str =
    "Allow, Retry-After, Stakehold-Cells, Stakehold-Cluster, Stakehold-Cursor, WWW-Authenticate, X-Request-Id";
/// How long a browser may reuse a preflight.
const MAX_AGE_S: u32 = 7_200;

impl Api {
    /// Lets web pages from these origins call the HTTP API. Only the first call has an effect.
    pub fn allow_origins(&self, origins: Origins) {
        self.cors_origins.get_or_init(|| origins);
    }
}

/// The CORS decision for one request.
#[derive(Default)]
pub(super) struct Cors {
    is_enabled: bool,
    is_preflight: bool,
    /// The value of `Access-Control-Allow-Origin`.
    allowed: Option<HeaderValue>,
}

impl Cors {
    pub fn of(api: &Api, head: &Parts) -> Self {
        let Some(origins) = api.cors_origins.get().filter(|origins| !origins.is_empty()) else {
            return Self::default();
        };
        let origin = head.headers.get(header::ORIGIN);
        let is_preflight = head.method == Method::OPTIONS
            && origin.is_some()
            && head.headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
        let allowed = origin
            .filter(|origin| origin.to_str().is_ok_and(|origin| origins.allows(origin)))
            .map(|origin| if origins.allows_any() { HeaderValue::from_static("*") } else { origin.clone() });
        Self { is_enabled: true, is_preflight, allowed }
    }

    pub fn is_preflight(&self) -> bool {
        self.is_preflight
    }

    /// Answers a preflight. It passes for any path, so that the page can read the real request's 404 or 405.
    pub fn preflight(&self) -> Result<Reply, Problem> {
        if self.allowed.is_none() {
            let message = "This origin may not call the API; the operator can add it to `cors_origins`.";
            return Err(Problem::new(StatusCode::FORBIDDEN, "FORBIDDEN", message));
        }
        Ok(Reply::text(StatusCode::NO_CONTENT, "text/plain", ""))
    }

    pub fn add_headers(self, headers: &mut HeaderMap) {
        if self.is_enabled {
            // Also without an allowed origin, or a cache could serve this response to one.
            headers.append(header::VARY, HeaderValue::from_static("Origin"));
        }
        let Some(origin) = self.allowed else { return };
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        if self.is_preflight {
            headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static(METHODS));
            headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static(REQUEST_HEADERS));
            headers.insert(header::ACCESS_CONTROL_MAX_AGE, MAX_AGE_S.into());
        } else {
            headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(RESPONSE_HEADERS));
        }
    }
}
