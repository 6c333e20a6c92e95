//! From a request to its answer: identity, route, token, limits, body, call, JSON. In this order,
//! so that whoever may not ask costs little.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{TryFutureExt as _, future::BoxFuture};
use hyper::{
    Method, Request, Response, StatusCode,
    body::{Body as _, Incoming},
    header::{self, HeaderMap, HeaderValue},
};
use stakehold_actors::{
    api::{self, ApiError, Call, Details, Principal},
    domain::types::Reference,
    shell::{is_harmless, permitted},
};
use stakehold_raft::seam::{Clock, Entropy};
use tokio_util::sync::CancellationToken;

use super::{
    body::Body,
    idempotency,
    input::{Input, Query},
    request_id::{Identity, Ids, REQUEST_ID},
    routes::{self, Access, Act, Answer, Found, ROUTES},
    upload::{Upload, Uploads, discard},
};
use crate::{
    frontend::service::{
        auth::{self, TokenHash},
        backend::Backend,
        effort::Efforts,
        feed::Feeds,
        limits::{Buckets, InFlight, Limits, Permit, Share, Shares, cost},
        metrics::Metrics,
        unread::Unread,
    },
    protocol::{bounds, diagnosis, json, problem::Problem},
};

/// How long a token may be in doubt after a node has come back.
const TOKEN_WAIT: Duration = Duration::from_secs(2);
const TOKEN_POLL: Duration = Duration::from_millis(10);

/// Everything the front ends of one node share. See [`Api::new`].
pub struct Api {
    pub backend: Arc<dyn Backend>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    pub limits: Limits,
    pub feeds: Feeds,
    pub metrics: Metrics,
    pub in_flight: InFlight,
    /// What each account has of that.
    shares: Arc<Shares>,
    /// What each account has of the native clients' connections.
    pub connections: Arc<Shares>,
    /// The feeds that each account has open.
    following: Arc<Shares>,
    pub(super) uploads: Uploads,
    pub unread: Unread,
    buckets: Buckets,
    pub(in crate::frontend) efforts: Efforts,
    /// Ends feeds when the node drains.
    pub stop: CancellationToken,
    pub(super) openapi: Bytes,
    ids: Ids,
}

impl std::fmt::Debug for Api {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Api").field("limits", &self.limits).finish_non_exhaustive()
    }
}

/// A finished answer, before its headers.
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

    /// The same bytes for whoever asks.
    pub(super) fn shared(media: &'static str, bytes: Bytes) -> Self {
        Self { status: StatusCode::OK, media, body: Body::shared(bytes) }
    }

    pub fn text(status: StatusCode, media: &'static str, text: impl Into<Bytes>) -> Self {
        Self { status, media, body: Body::full(text.into()) }
    }
}

impl Api {
    /// `stop` ends feeds and lets connections finish what they have in flight. The entropy makes
    /// tokens: in production it must be the operating system's.
    pub fn new(
        backend: Arc<dyn Backend>,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
        limits: Limits,
        stop: CancellationToken,
    ) -> Arc<Self> {
        let openapi = crate::frontend::http::openapi::document().to_json().unwrap_or_default().into();
        Arc::new(Self {
            feeds: Feeds::new(Arc::clone(&backend)),
            metrics: Metrics::new(Arc::clone(&backend)),
            in_flight: InFlight::new(limits.in_flight_max),
            shares: Shares::new(limits.in_flight_max * 3 / 4),
            connections: Shares::new(limits.connections_max / 4),
            following: Shares::new(limits.account_feeds),
            uploads: Uploads::new(&limits),
            unread: Unread::new(limits.unread_bytes_max),
            buckets: Buckets::new(limits.account_rate, limits.account_burst),
            efforts: Efforts::new(&limits),
            ids: Ids::new(entropy.next_u64()),
            openapi,
            stop,
            limits,
            backend,
            clock,
            entropy,
        })
    }

    /// A number for a request that brought none.
    pub fn new_id(&self) -> u64 {
        self.ids.next()
    }

    /// A place among what is in flight, until it is dropped.
    ///
    /// # Errors
    /// Busy, when there is none, or none for this account.
    pub fn enter(&self, who: Principal) -> Result<(Permit<'_>, Option<Share>), ApiError> {
        let busy = ApiError::Busy { retry_after_ms: 100 };
        let share = match who {
            Principal::Account(account) => Some(self.shares.enter(account, 1).ok_or(busy.clone())?),
            Principal::Operator => None,
        };
        Ok((self.in_flight.enter(1).ok_or(busy)?, share))
    }

    /// A place among an account's feeds, until it is dropped. The operator's are not counted.
    ///
    /// # Errors
    /// The milliseconds after which to try again, when it has as many as it may.
    pub fn enter_feed(&self, who: Principal) -> Result<Option<Share>, u64> {
        match who {
            Principal::Account(account) => self.following.enter(account, 1).map(Some).ok_or(1_000),
            Principal::Operator => Ok(None),
        }
    }

    /// Makes a call, within what a backend may take at most.
    ///
    /// # Errors
    /// What the backend says, or that this principal may not ask.
    pub async fn call(
        &self,
        who: Principal,
        request_id: u64,
        request: api::Request,
    ) -> Result<api::Response, ApiError> {
        self.call_detailed(who, request_id, request).await.map(|(response, _)| response)
    }

    /// As [`Api::call`], with the response's details.
    pub(crate) async fn call_detailed(
        &self,
        who: Principal,
        request_id: u64,
        request: api::Request,
    ) -> Result<(api::Response, Details), ApiError> {
        permitted(who, &request)?;
        bounds::check(&request).map_err(ApiError::Invalid)?;
        let good_until = self.clock.now_ms() + u64::try_from(self.limits.deadline.as_millis()).unwrap_or(10_000);
        let call_of = move |request| Call { principal: who, request_id, good_until, request };
        let call: BoxFuture<'_, _> = match self.efforts.of(who, &request) {
            Some(effort) => {
                let ask = move |request| self.backend.call(call_of(request));
                Box::pin(self.on_credit(effort, request, ask).map_ok(|response| (response, Details::default())))
            }
            None => self.backend.call_detailed(call_of(request)),
        };
        tokio::time::timeout(self.limits.answer_time_max, call).await.unwrap_or(Err(ApiError::Unknown))
    }

    /// Takes so many of the requests that an account has.
    ///
    /// # Errors
    /// The milliseconds until it has enough.
    pub fn pay(&self, who: Principal, cost: u32) -> Result<(), u64> {
        match who {
            Principal::Account(account) if cost > 0 => self.buckets.take(account, cost, self.steady_ms()),
            _ => Ok(()),
        }
    }

    /// The time that fills buckets. Not that of the day: set back an hour, it would fill none for an hour.
    pub(in crate::frontend) fn steady_ms(&self) -> u64 {
        self.clock.monotonic_ns() / 1_000_000
    }

    /// Whom a token speaks for, if anybody. A node that has just come back waits until it can tell.
    ///
    /// # Errors
    /// Unavailable, when it cannot tell for too long.
    pub async fn principal(&self, token: &str) -> Result<Option<Principal>, ApiError> {
        let Some(claimed) = auth::claimed(token) else { return Ok(None) };
        let hash = TokenHash::of(token).0;
        let look = || self.backend.principal(&hash).filter(|principal| *principal == claimed);
        let mut deadline = None;
        loop {
            if let Some(principal) = look() {
                return Ok(Some(principal));
            }
            if self.backend.knows_tokens() {
                // It may have become known between the two.
                return Ok(look());
            }
            let now = tokio::time::Instant::now();
            if now >= *deadline.get_or_insert(now + TOKEN_WAIT) {
                return Err(ApiError::Unavailable);
            }
            tokio::time::sleep(TOKEN_POLL).await;
        }
    }

    /// Makes sure that a token which this node has taken was not revoked long ago. Needed before all that is not
    /// [harmless](is_harmless).
    ///
    /// # Errors
    /// Unavailable, when this node cannot find out; Forbidden, when it was.
    pub async fn confirm_token(&self, token_hash: [u8; 32]) -> Result<(), ApiError> {
        if !self.backend.has_token_lease() {
            self.backend.wait_for_token_lease().await?;
        }
        self.backend.principal(&token_hash).map(|_| ()).ok_or(ApiError::Forbidden)
    }

    /// Answers one HTTP request. `end` ends its connection, when the client does not take what it asked for.
    pub async fn answer(self: Arc<Self>, request: Request<Incoming>, end: CancellationToken) -> Response<Body> {
        let started = self.clock.monotonic_ns();
        let identity = Identity::new(request.headers(), self.ids.next());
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
        let (again, price) = (look_again(&request), price_of(&request));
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

/// The token that a request shows.
fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token.trim())
}

/// The hash of that token.
pub(super) fn bearer_hash(headers: &HeaderMap) -> Result<[u8; 32], ApiError> {
    bearer(headers).map(|token| TokenHash::of(token).0).ok_or(ApiError::Forbidden)
}

/// The reference under which a call is remembered.
pub fn reference_of(request: &api::Request) -> Option<&Reference> {
    match request {
        api::Request::Deposit { reference, .. }
        | api::Request::Withdraw { reference, .. }
        | api::Request::SetAccountCap { reference, .. }
        | api::Request::SetAccountDiscount { reference, .. }
        | api::Request::CreateMarket { reference, .. }
        | api::Request::CreateMarketWith { reference, .. }
        | api::Request::Settle { reference, .. }
        | api::Request::Resettle { reference, .. }
        | api::Request::RemoveRunner { reference, .. }
        | api::Request::Place { reference, .. }
        | api::Request::Replace { reference, .. } => Some(reference),
        _ => None,
    }
}

/// What to read after a call that only says it is done, so that the caller sees the new state.
fn look_again(request: &api::Request) -> Option<api::Request> {
    match request {
        api::Request::SetAccountCap { account, .. } | api::Request::SetAccountDiscount { account, .. } => {
            Some(api::Request::GetAccount { account: *account })
        }
        _ => diagnosis::operated_market(request).map(|market| api::Request::GetMarket { market }),
    }
}

/// The price of the one order that a call is about.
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
        // What is left of the body will not be read.
        StatusCode::PAYLOAD_TOO_LARGE | StatusCode::REQUEST_TIMEOUT => {
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        _ => {}
    }
    response
}
