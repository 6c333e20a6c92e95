//! Turns an HTTP request into its response: request id, route, authentication, limits, body, call, JSON. The body is
//! read only after authentication and admission, so rejecting a client is cheap.

use std::{
    net::{IpAddr, Ipv4Addr},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use hyper::{
    Method, Request, Response, StatusCode, Version,
    body::{Body as _, Incoming},
    header::{self, HeaderMap, HeaderValue},
    http::request::Parts,
};
use stakehold_actors::{
    api::Principal,
    domain::{customers::login::Holder, types::AccountId},
    shell::bet_delay,
};
use tokio_util::sync::CancellationToken;

use super::{
    admin,
    body::Body,
    call, console,
    cors::Cors,
    idempotency,
    reply::{authenticated, bearer, wrong_method},
    request_id::{Identity, REQUEST_ID},
    rights,
    routes::{self, Found},
    special::Client,
    upload::{RequestBody, Upload, discard},
};
use crate::{
    frontend::service::{
        Api, RequestContext,
        login::tokens,
        upload::{Purpose, Sender},
    },
    protocol::{
        endpoints::{Access, Act, Answer, Input, Query, ROUTES, Route, Special, payments::PaymentRoute},
        json::{self, acts::REASON},
        problem::{NEEDS_FACTOR, Problem},
    },
};

pub use super::reply::Reply;

/// Stands in for the caller of a public route. No account can have this number.
const ANONYMOUS: Principal = Principal::Account(AccountId(u64::MAX));

impl Api {
    /// Serves one HTTP request. Cancels `end`, which closes the connection, if the client stops reading the response.
    /// The client's address is unknown here, so it counts as 0.0.0.0.
    pub async fn answer(self: Arc<Self>, request: Request<Incoming>, end: CancellationToken) -> Response<Body> {
        self.respond(request, Ipv4Addr::UNSPECIFIED.into(), end).await
    }

    /// [`Api::answer`] for any HTTP version.
    pub(super) async fn respond(
        &self,
        request: Request<impl RequestBody>,
        peer: IpAddr,
        end: CancellationToken,
    ) -> Response<Body> {
        let started = self.clock.monotonic_ns();
        let identity = Identity::new(request.headers(), self.new_id());
        let (head, mut body) = request.into_parts();
        let found = routes::find(&head.method, head.uri.path());
        let mut at = if let Found::Route(at, _) = &found { Some(*at) } else { None };
        let cors = Cors::of(self, &head);
        let mut delay_ms = 0;
        let result = match found {
            _ if cors.is_preflight() => cors.preflight().map(|reply| (ANONYMOUS, reply)),
            Found::Route(at, path) => {
                let address = self.client_address(peer, &head.headers);
                let routed = pin!(self.routed(at, path, &head, address, &mut body, &identity));
                let result;
                (result, delay_ms) = bet_delay::observe(pin!(self.metered(Some(address), routed))).await;
                result
            }
            Found::OtherMethods(methods) => Err(wrong_method(&head.method, &methods)),
            Found::NotANumber(name, text) => {
                Err(Problem::invalid(format!("The {name} in the path is a whole number, not `{text}`.")))
            }
            Found::Nothing => match console::serve(&head, self.site().logo.as_ref()) {
                Some(served) => {
                    at = Some(ROUTES.len());
                    served.map(|reply| (ANONYMOUS, reply))
                }
                None => {
                    let message = "There is nothing at this path; see /openapi.json for what there is.";
                    Err(Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", message))
                }
            },
        };
        let reads = matches!(head.method, Method::GET | Method::HEAD);
        let mut response = match result.and_then(|(who, reply)| self.unread.watch(reply, who, reads, &end)) {
            Ok(reply) => finish(reply, &identity),
            Err(mut problem) => {
                if problem.code == "FORBIDDEN" && Box::pin(self.lacks_factor(&head.headers, peer, identity.id)).await {
                    problem.message = NEEDS_FACTOR.into();
                }
                tracing::debug!(request_id = %identity.logged(), code = %problem.code, "refused");
                if !body.is_end_stream() {
                    tokio::spawn(discard(body));
                }
                refuse(&problem.with_retry_advice(reads), &identity)
            }
        };
        cors.add_headers(response.headers_mut());
        if let Some(alt_svc) = self.alt_svc.get().filter(|_| head.version != Version::HTTP_3) {
            response.headers_mut().insert(header::ALT_SVC, alt_svc.clone());
        }
        let took = Duration::from_nanos(self.clock.monotonic_ns().saturating_sub(started));
        self.metrics.answered(at, response.status().as_u16(), took.saturating_sub(Duration::from_millis(delay_ms)));
        if head.method == Method::HEAD { without_body(response) } else { response }
    }

    /// Whether the request comes from a member of staff who has no second factor.
    async fn lacks_factor(&self, headers: &HeaderMap, peer: IpAddr, request_id: u64) -> bool {
        let is_staff =
            |token: &&str| matches!(tokens::claimed(token), Some(Holder::Staff(staff)) if staff.maker().is_none());
        let Some(token) = bearer(headers).ok().filter(is_staff) else { return false };
        match RequestContext::authenticate(self, token, self.client_address(peer, headers), request_id).await {
            Ok(mut context) => context.login().await.is_ok_and(|login| login.factors.is_empty()),
            Err(_) => false,
        }
    }

    /// Serves the route at index `at`. Also returns the principal, whose budget the response is charged to.
    async fn routed(
        &self,
        at: usize,
        path: Vec<(&'static str, u64)>,
        head: &Parts,
        address: IpAddr,
        body: &mut impl RequestBody,
        identity: &Identity,
    ) -> Result<(Principal, Reply), Problem> {
        let (route, headers, query) = (&ROUTES[at], &head.headers, head.uri.query());
        let mut context = match route.access {
            // A proxy's probes can share its clients' address.
            Access::Public if matches!(route.act, Act::Special(Special::Live | Special::Ready)) => None,
            Access::Public => {
                let paid = if route.method == Method::GET { self.bill_as_read() } else { self.check_payer() };
                paid.map(|()| None).map_err(Problem::too_often)?
            }
            Access::Token | Access::Operator => Some(match ticket(route, headers, query)? {
                Some(ticket) => RequestContext::redeem(self, &ticket, address, identity.id).await?,
                None => RequestContext::authenticate(self, bearer(headers)?, address, identity.id).await?,
            }),
        };
        let (who, body) = match &mut context {
            Some(context) => {
                rights::check(route, context)?;
                if let Some(reason) = reason(context.principal(), headers)? {
                    context.set_reason(&reason)?;
                }
                context.is_cancel = route.is_cancel;
                // The full cost depends on the body, which only an admitted client may make the node read.
                context.prepay(1)?;
                context.admit()?;
                if route.method == Method::GET {
                    context.begin_read()?;
                }
                let sender = Sender::Known(context.payer());
                (context.principal(), self.uploads.read(sender, body, route.body_limit()).await?)
            }
            None if route.body.is_some() => {
                let is_webhook = matches!(route.act, Act::Special(Special::Payments(PaymentRoute::Webhook(_))));
                let sender = Sender::Anonymous(if is_webhook { Purpose::Webhook } else { Purpose::Login }, address);
                (ANONYMOUS, self.uploads.read(sender, body, route.body_limit()).await?)
            }
            None => (ANONYMOUS, Upload::default()),
        };
        let query = Query::new(query, route.query)?;
        let mut input = Input { who, path, query, body: &body.bytes, fresh: identity.fresh, single: false };
        input.resolve_me()?;
        let reply = match route.act {
            Act::Call(read) => {
                let mut request = read(&mut input)?;
                idempotency::apply(headers, &input, &mut request)?;
                let (context, earlier) =
                    (authenticated(context.as_mut())?, idempotency::as_stored_earlier(&input, &request));
                match (call::reply(context, route.answer, request, input.single, identity.as_str()).await, earlier) {
                    (Err(problem), Some(earlier)) if problem.code == "REFERENCE_REUSED" => {
                        Box::pin(call::reply(context, route.answer, *earlier, false, identity.as_str())).await?
                    }
                    (reply, _) => reply?,
                }
            }
            Act::Special(special) => {
                // Without the lease, a write fails before any of its preparatory reads.
                if route.method != Method::GET && route.access != Access::Public {
                    authenticated(context.as_mut())?.confirm_token().await?;
                }
                let (deed, client) = (admin::deed_to_note(route, &input), Client { headers, address });
                let served = self.special(special, route.answer, context.as_mut(), input, client, identity.as_str());
                let reply = Box::pin(served).await?;
                if let Some(deed) = deed {
                    Box::pin(authenticated(context.as_mut())?.note_after(deed)).await;
                }
                reply
            }
        };
        Ok((who, reply))
    }
}

/// The ticket of a request for a stream that has no `Authorization` header.
fn ticket(route: &Route, headers: &HeaderMap, query: Option<&str>) -> Result<Option<String>, Problem> {
    if !matches!(route.answer, Answer::Events(_)) || headers.contains_key(header::AUTHORIZATION) {
        return Ok(None);
    }
    Ok(Query::new(query, route.query)?.text("ticket"))
}

/// The reason for an act, as UTF-8 or percent-encoded. Customers give none, since the journal would keep their text.
fn reason(who: Principal, headers: &HeaderMap) -> Result<Option<String>, Problem> {
    if matches!(who, Principal::Account(_)) {
        return Ok(None);
    }
    let Some(value) = headers.get(REASON) else { return Ok(None) };
    let text = str::from_utf8(value.as_bytes()).map_err(|_| Problem::invalid("Encode `Stakehold-Reason` as UTF-8."))?;
    Ok(Some(percent_encoding::percent_decode_str(text).decode_utf8().as_deref().unwrap_or(text).trim().into()))
}

fn finish(reply: Reply, identity: &Identity) -> Response<Body> {
    let mut response = Response::new(reply.body);
    *response.status_mut() = reply.status;
    if let Some(headers) = response.body_mut().headers.take() {
        *response.headers_mut() = *headers;
    }
    let headers = response.headers_mut();
    if reply.status != StatusCode::NO_CONTENT {
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(reply.media));
    }
    headers.insert(REQUEST_ID, identity.text.clone());
    // Many responses hold a token, a code or a customer's money.
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    if reply.media == "text/event-stream" {
        // nginx otherwise holds events back until its buffer is full.
        headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    }
    response
}

/// The answer to `HEAD`. Dropping a feed's body ends its subscription.
fn without_body(mut response: Response<Body>) -> Response<Body> {
    if let Some(length) = response.body().size_hint().exact().filter(|_| response.status() != StatusCode::NOT_MODIFIED)
    {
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
