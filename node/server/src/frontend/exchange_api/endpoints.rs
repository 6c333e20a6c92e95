//! Turns an HTTP request into its response: path, session, body, operations, compression.

use std::{net::IpAddr, pin::pin, sync::Arc};

use bytes::Bytes;
use hyper::{
    Method, Request, Response, StatusCode,
    body::{Body as _, Incoming},
    header::{self, HeaderValue},
    http::request::Parts,
};
use serde_json::value::RawValue;
use stakehold_actors::{api::Principal, domain::types::AccountId};
use tokio_util::sync::CancellationToken;

use super::{
    call::{Call, Credentials, Held},
    fault::{Code, Fault, Service},
    gzip,
    identity::{Action, Peer},
    operations::{self, Operation},
    rpc,
    state::State,
};
use crate::{
    frontend::{
        http::{body::Body, reply::Reply, upload::discard},
        service::upload::{Purpose, Sender},
    },
    protocol::json,
    sys::{text, threads::hop},
};

/// Requests that were not admitted share one part of the budget for responses. No account can have this number.
const REJECTED: Principal = Principal::Account(AccountId(u64::MAX - 2));
/// The largest body of such a request that is parsed for its id.
const REJECTED_BYTES_MAX: usize = 64 << 10;
/// The same, while its sender owes processor time.
const IN_DEBT_BYTES_MAX: usize = 2 << 10;
const JSON: &str = "application/json";

pub(super) async fn answer(
    state: Arc<State>,
    peer: Arc<Peer>,
    request: Request<Incoming>,
    end: CancellationToken,
) -> Response<Body> {
    let (head, mut body) = request.into_parts();
    let path = head.uri.path().trim_matches('/');
    let address = state.api.client_address(peer.address, &head.headers);
    if let Some(action) = Action::ALL.into_iter().find(|action| action.route().eq_ignore_ascii_case(path)) {
        // Boxed, so that it does not enlarge the future of every bet.
        let mut answer = Box::pin(action.answer(&state.api, &peer, &head, body));
        return finish(Reply::json(200, &state.api.metered(Some(address), answer.as_mut()).await));
    }
    let id = state.api.new_id();
    let response = match Endpoint::find(path) {
        Ok(endpoint) => {
            let serve = pin!(endpoint.serve(&state, &head, address, &mut body, id, &end));
            let served = state.api.metered(Some(address), serve).await;
            served.unwrap_or_else(|fault| finish(endpoint.refuse(&fault, id)))
        }
        Err(fault) => {
            state.api.metrics.answered(None, fault.status().as_u16(), std::time::Duration::ZERO);
            finish(Reply::json(fault.status().as_u16(), &fault.rest(Service::Sports, id)))
        }
    };
    if !body.is_end_stream() {
        tokio::spawn(discard(body));
    }
    response
}

#[derive(Clone, Copy)]
enum Endpoint {
    Rpc(Service),
    Rest(&'static Operation),
}

impl Endpoint {
    fn find(path: &str) -> Result<Self, Fault> {
        let mut segments = path.split('/').filter(|segment| !segment.is_empty());
        let [root, service, style, version, first, second, third] =
            std::array::from_fn(|_| segments.next().unwrap_or(""));
        let unknown = || Fault::new(Code::UnknownMethod, "There is nothing at this path.");
        let service = match (root, service, version) {
            ("exchange", "betting", "v1" | "v1.0") => Service::Sports,
            ("exchange", "account", "v1" | "v1.0") => Service::Account,
            ("exchange", "heartbeat", "v1" | "v1.0") => Service::Heartbeat,
            _ => return Err(unknown()),
        };
        match (style, second, third) {
            // Some clients repeat the method in the path.
            ("json-rpc", ..) => Ok(Self::Rpc(service)),
            ("rest", "", _) => Operation::find(service, first).map(Self::Rest),
            ("rest", "navigation", "menu.json") => Operation::find(service, operations::MENU).map(Self::Rest),
            _ => Err(unknown()),
        }
    }

    async fn serve(
        self,
        state: &State,
        head: &Parts,
        address: IpAddr,
        body: &mut Incoming,
        id: u64,
        end: &CancellationToken,
    ) -> Result<Response<Body>, Fault> {
        let api = &state.api;
        self.check_method(head)?;
        let mut call = Call::admit(state, Credentials::of(&head.headers), id, false).await;
        let who = call.as_ref().map_or(REJECTED, |call| Principal::Account(call.account));
        // Even a rejected call is read, because its response must repeat its id.
        let (sender, bytes_max) = match &call {
            Ok(_) => (Sender::Known(who), api.limits.body_bytes_max),
            Err(_) if api.check_payer().is_err() => (Sender::Anonymous(Purpose::Rejected, address), IN_DEBT_BYTES_MAX),
            Err(_) => (Sender::Anonymous(Purpose::Rejected, address), REJECTED_BYTES_MAX),
        };
        let or_rejection = |fault: Fault| call.as_ref().err().cloned().unwrap_or(fault);
        let upload = api.uploads.read(sender, body, bytes_max).await.map_err(|problem| or_rejection(problem.into()))?;
        let plain = gzip::decompress(&upload.bytes, bytes_max).map_err(or_rejection)?;
        let expanded = plain.len().checked_sub(upload.bytes.len()).filter(|bytes| *bytes > 0);
        let busy = || Fault::new(Code::ServiceBusy, "Too many request bodies are in memory; try again shortly.");
        let _expanded = expanded.map(|bytes| api.uploads.reserve(sender, bytes).ok_or_else(busy)).transpose()?;
        let text = str::from_utf8(&plain).map_err(|_| Fault::new(Code::NotJson, "The body is not UTF-8 text."))?;
        let text = text::trim(text);
        let operation = match self {
            _ if !call.as_ref().is_err_and(|fault| fault.code == Code::TooManyRequests) => None,
            Self::Rpc(service) => rpc::operation_of(text, service),
            Self::Rest(operation) => Some(operation),
        };
        if operation.is_some_and(|operation| operation.name == "cancelOrders") {
            call = Call::admit(state, Credentials::of(&head.headers), id, true).await;
        }
        let bytes = match self {
            Self::Rpc(service) => rpc::answer(api, &mut call, service, text, id).await?,
            Self::Rest(operation) => {
                let params = if text.is_empty() { text } else { rpc::check_json::<&RawValue>(text)?.get() };
                Box::<str>::from(operation.run(api, &mut call, params).await?).into_string().into_bytes()
            }
        };
        let compressed = gzip::compress(&head.headers, &bytes);
        let encoding = compressed.is_some().then_some((header::CONTENT_ENCODING, HeaderValue::from_static("gzip")));
        let mut held = call.map(|call| call.held).unwrap_or_default();
        let only_reads = held.updates.is_empty();
        if only_reads {
            // `watch` charges the whole response instead.
            held = Held::default();
        }
        let body = Bytes::from_owner(Guarded { bytes: compressed.unwrap_or(bytes), held });
        let mut response = finish(api.unread.watch(Reply::text(StatusCode::OK, JSON, body), who, only_reads, end)?);
        response.headers_mut().extend(encoding);
        Ok(response)
    }

    /// Without its parameters, `cancelOrders` cancels everything, so a query must not pass for a call.
    fn check_method(self, head: &Parts) -> Result<(), Fault> {
        let is_allowed = match self {
            Self::Rest(operation) if operation.name == operations::MENU => {
                matches!(head.method, Method::GET | Method::POST)
            }
            Self::Rest(_) => head.method == Method::POST && head.uri.query().is_none_or(str::is_empty),
            Self::Rpc(_) => head.method == Method::POST,
        };
        is_allowed.then_some(()).ok_or_else(|| Fault::new(Code::NotACall, "Use POST, with the parameters in the body."))
    }

    fn refuse(self, fault: &Fault, id: u64) -> Reply {
        match self {
            Self::Rpc(service) => Reply::json(200, &rpc::Response::new(None, Err(fault.rpc(service, id)))),
            Self::Rest(operation) => Reply::text(fault.status(), JSON, json::bytes(&fault.rest(operation.service, id))),
        }
    }
}

/// A response's bytes. The transport drops them once they are written, which releases the updates of their orders.
struct Guarded {
    bytes: Vec<u8>,
    held: Held,
}

impl Drop for Guarded {
    fn drop(&mut self) {
        // HTTP/2 copies a small body, and writes the copy later in the same poll.
        if !self.held.updates.is_empty() {
            hop::drop_after_poll(std::mem::take(&mut self.held.updates));
        }
    }
}

impl AsRef<[u8]> for Guarded {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

fn finish(reply: Reply) -> Response<Body> {
    let mut response = Response::new(reply.body);
    *response.status_mut() = reply.status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(JSON));
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
