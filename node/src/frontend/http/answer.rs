//! Turns an HTTP request into its response: request id, route, authentication, limits, body, call, JSON. The body is
//! read only after authentication and admission, so rejecting a client is cheap.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hyper::{
    Method, Request, Response, StatusCode,
    body::{Body as _, Incoming},
    header::{self, HeaderMap, HeaderValue},
};
use stakehold_actors::{
    api::{self, ApiError, Principal},
    domain::types::Reference,
    shell::is_harmless,
};
use tokio_util::sync::CancellationToken;

use super::{
    body::Body,
    idempotency,
    input::{Input, Query},
    request_id::{Identity, REQUEST_ID},
    routes::{self, Access, Act, Answer, Found, ROUTES},
    upload::{Upload, discard},
};
use crate::{
    frontend::service::{Api, auth::TokenHash, limits::cost},
    protocol::{diagnosis, json, problem::Problem},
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

impl Api {
    /// Serves one HTTP request. Cancels `end`, which closes the connection, if the client stops reading the response.
    pub async fn answer(self: Arc<Self>, request: Request<Incoming>, end: CancellationToken) -> Response<Body> {
        let started = self.clock.monotonic_ns();
        let identity = Identity::new(request.headers(), self.new_id());
        let (head, mut body) = request.into_parts();
        let found = routes::find(&head.method, head.uri.path());
        let at = if let Found::Route(at, _) = &found { Some(*at) } else { None };
        let result = match found {
            Found::Route(at, path) => {
                self.routed(at, path, &head.headers, head.uri.query(), &mut body, &identity).await
            }
            Found::OtherMethods(methods) => {
                let allow: Vec<&str> =
                    methods.iter().map(|m| if **m == Method::GET { "GET, HEAD" } else { m.as_str() }).collect();
                let allow = allow.join(", ");
                let message = format!("This path takes {allow}, not {}.", head.method);
                let mut problem = Problem::new(StatusCode::METHOD_NOT_ALLOWED, "METHOD_NOT_ALLOWED", message);
                problem.allow = Some(allow);
                Err(problem)
            }
            Found::NotANumber(name, text) => {
                Err(Problem::invalid(format!("The {name} in the path is a whole number, not `{text}`.")))
            }
            Found::Nothing => {
                let message = "There is nothing at this path; see /openapi.json for what there is.";
                Err(Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", message))
            }
        };
        let reads = matches!(head.method, Method::GET | Method::HEAD);
        let response = match result.and_then(|(who, reply)| self.unread.watch(reply, who, reads, &end)) {
            Ok(reply) => finish(reply, &identity),
            Err(problem) => {
                tracing::debug!(request_id = %identity.logged(), code = %problem.code, "refused");
                if !body.is_end_stream() {
                    tokio::spawn(discard(body));
                }
                refuse(&problem.with_retry_advice(reads), &identity)
            }
        };
        let took = Duration::from_nanos(self.clock.monotonic_ns().saturating_sub(started));
        self.metrics.answered(at, response.status().as_u16(), took);
        if head.method == Method::HEAD { without_body(response) } else { response }
    }

    /// Who asks, and the answer.
    async fn routed(
        &self,
        at: usize,
        path: Vec<(&'static str, u64)>,
        headers: &HeaderMap,
        query: Option<&str>,
        body: &mut Incoming,
        identity: &Identity,
    ) -> Result<(Principal, Reply), Problem> {
        let route = &ROUTES[at];
        let who = match route.access {
            // Never used by a public route.
            Access::Public => Principal::Account(stakehold_actors::domain::types::AccountId(u64::MAX)),
            Access::Token => self.bearer(headers).await?,
            Access::Operator => match self.bearer(headers).await? {
                Principal::Operator => Principal::Operator,
                Principal::Account(_) => return Err(ApiError::Forbidden.into()),
            },
        };
        // Whoever has no token gets no room: what else a public route is sent, it does not look at.
        let (_permit, body) = if route.access == Access::Public {
            (None, Upload::default())
        } else {
            self.charge(who, 1)?;
            (Some(self.enter(who)?), self.uploads.read(who, body).await?)
        };
        let query = Query::new(query, route.query)?;
        let mut input = Input { who, path, query, body: &body.bytes, fresh: identity.fresh, single: false };
        let reply = match route.act {
            Act::Call(read) => {
                let mut request = read(&mut input)?;
                idempotency::apply(headers, &input, &mut request)?;
                let single = input.single;
                self.has_paid(who, &request).map_err(Problem::too_often)?;
                // One was taken before its body was read.
                let most = self.limits.account_burst.saturating_sub(1);
                self.charge(who, (cost(&request) - 1).min(most))?;
                if !is_harmless(&request) {
                    let fail = |error| Problem::from(error).with_reference(reference_of(&request).cloned());
                    self.confirm_token(bearer_hash(headers)?).await.map_err(fail)?;
                }
                self.called(route.answer, who, identity.id, request, single).await?
            }
            Act::Special(special) => {
                if route.method != Method::GET {
                    self.confirm_token(bearer_hash(headers)?).await?;
                }
                self.special(special, route.answer, input, headers, identity).await?
            }
        };
        Ok((who, reply))
    }

    /// Calls the backend and renders what it says.
    pub(super) async fn called(
        &self,
        answer: Answer,
        who: Principal,
        request_id: u64,
        request: api::Request,
        single: bool,
    ) -> Result<Reply, Problem> {
        let status = if let Answer::Json(status, _) = answer { status } else { 200 };
        let reference = reference_of(&request).cloned();
        let (again, price) = (follow_up_read(&request), price_of(&request));
        let fail = |error: ApiError| Problem::from(error).with_price(price).with_reference(reference.clone());
        let operation = diagnosis::operated_market(&request).map(|_| Box::new(request.clone()));
        let (mut response, mut details) = match (self.call_detailed(who, request_id, request).await, operation) {
            (Err(ApiError::Refused(refusal)), Some(operation)) => {
                let problem = Box::pin(self.diagnose(&operation, refusal, request_id)).await;
                return Err(problem.with_reference(reference));
            }
            (outcome, _) => outcome.map_err(fail)?,
        };
        if let (api::Response::Done, Some(again)) = (&response, again) {
            (response, details) = self.call_detailed(who, request_id, again).await.map_err(fail)?;
        }
        if single && let Some(refusal) = refusal_of_one(&response) {
            return Err(Problem::refused(refusal).with_price(price).with_reference(reference));
        }
        Ok(Reply::encoded(status, json::encode_detailed(response, details)))
    }

    async fn bearer(&self, headers: &HeaderMap) -> Result<Principal, Problem> {
        if !headers.contains_key(header::AUTHORIZATION) {
            return Err(Problem::unauthorized("There is no token; send the header `Authorization: Bearer <token>`."));
        }
        let who = match bearer(headers) {
            Some(token) => self.principal(token).await?,
            None => None,
        };
        who.ok_or_else(|| Problem::unauthorized("This token is not valid here; check it, or ask the operator for one."))
    }

    fn charge(&self, who: Principal, cost: u32) -> Result<(), Problem> {
        self.pay(who, cost).map_err(Problem::too_often)
    }
}

/// The token in the `Authorization` header.
fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token.trim())
}

/// The hash of that token.
pub(super) fn bearer_hash(headers: &HeaderMap) -> Result<[u8; 32], ApiError> {
    bearer(headers).map(|token| TokenHash::of(token).0).ok_or(ApiError::Forbidden)
}

/// The request's idempotency key, if it has one.
pub fn reference_of(request: &api::Request) -> Option<&Reference> {
    request.spec().reference
}

/// The read that fetches the new state when a write returns only `Done`.
fn follow_up_read(request: &api::Request) -> Option<api::Request> {
    match request {
        api::Request::SetAccountCap { account, .. } | api::Request::SetAccountDiscount { account, .. } => {
            Some(api::Request::GetAccount { account: *account })
        }
        _ => diagnosis::operated_market(request).map(|market| api::Request::GetMarket { market }),
    }
}

/// The price of a single-order request, for error messages.
fn price_of(request: &api::Request) -> Option<u32> {
    match request {
        api::Request::Place { orders, .. } if orders.len() == 1 => Some(orders[0].price),
        api::Request::Replace { price, .. } => Some(*price),
        _ => None,
    }
}

fn refusal_of_one(response: &api::Response) -> Option<stakehold_actors::domain::types::Refusal> {
    match response {
        api::Response::Placed { reports, .. } => reports.first()?.outcome.as_ref().err().copied(),
        api::Response::Cancelled { reports, .. } => reports.first()?.outcome.as_ref().err().copied(),
        _ => None,
    }
}

fn finish(reply: Reply, identity: &Identity) -> Response<Body> {
    let mut response = Response::new(reply.body);
    *response.status_mut() = reply.status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(reply.media));
    headers.insert(REQUEST_ID, identity.text.clone());
    if reply.media == "text/event-stream" {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        // nginx otherwise holds events back until its buffer is full.
        headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    }
    response
}

/// The answer to `HEAD`. Dropping a feed's body ends its subscription.
fn without_body(mut response: Response<Body>) -> Response<Body> {
    if let Some(length) = response.body().size_hint().exact() {
        response.headers_mut().insert(header::CONTENT_LENGTH, length.into());
    }
    response.map(|_| Body::full(Bytes::new()))
}

fn refuse(problem: &Problem, identity: &Identity) -> Response<Body> {
    let body: json::ErrorBody = problem.body(identity.as_str());
    let mut response = finish(Reply::json(problem.status.as_u16(), &body), identity);
    let headers = response.headers_mut();
    if let Some(ms) = problem.retry_after_ms {
        headers.insert(header::RETRY_AFTER, HeaderValue::from(ms.div_ceil(1000).max(1)));
    }
    if let Some(allow) = problem.allow.as_deref().and_then(|allow| HeaderValue::from_str(allow).ok()) {
        headers.insert(header::ALLOW, allow);
    }
    match problem.status {
        StatusCode::UNAUTHORIZED => {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static(r#"Bearer realm="stakehold""#));
        }
        // The rest of the body will not be read.
        StatusCode::PAYLOAD_TOO_LARGE | StatusCode::REQUEST_TIMEOUT => {
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        _ => {}
    }
    response
}
