//! Serves a [`Witness`] over HTTP/1.1, at `POST /add-checkpoint` and `GET /ORIGIN_HASH/checkpoint`.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{CONTENT_TYPE, HeaderValue},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use stakehold_raft::seam::Clock as _;
use tokio::{
    net::TcpListener,
    sync::Semaphore,
    time::{sleep, timeout},
};

use super::witness::{Refusal, Witness};
use crate::sys::world::SystemClock;

const CONNECTIONS_MAX: usize = 512;
const BODY_BYTES_MAX: usize = 20 << 10;
const HEAD_BYTES_MAX: usize = 16 << 10;
/// For a request's head, which includes idle time, and again for its body.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Runs until it is dropped.
pub async fn serve(listener: TcpListener, witness: Witness) {
    let (witness, slots) = (Arc::new(Mutex::new(witness)), Arc::new(Semaphore::new(CONNECTIONS_MAX)));
    while let Ok(slot) = slots.clone().acquire_owned().await {
        let Ok((socket, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let witness = witness.clone();
        tokio::spawn(async move {
            let service = service_fn(|request| respond(&witness, request));
            let mut server = http1::Builder::new();
            server.timer(TokioTimer::new()).header_read_timeout(READ_TIMEOUT).max_buf_size(HEAD_BYTES_MAX);
            drop((server.serve_connection(TokioIo::new(socket), service).await, slot));
        });
    }
}

async fn respond(witness: &Mutex<Witness>, request: Request<Incoming>) -> Result<Response<Full<Bytes>>, !> {
    let (head, body) = request.into_parts();
    let lock = || witness.lock().expect("the witness's lock is not poisoned");
    let cosigned = match (head.method, &Vec::from_iter(head.uri.path().rsplit('/').take(2))[..]) {
        (Method::GET, ["checkpoint", origin_hash]) => lock().checkpoint(origin_hash).map(|last| last.to_string()),
        (Method::POST, ["add-checkpoint", _]) => {
            match timeout(READ_TIMEOUT, Limited::new(body, BODY_BYTES_MAX).collect()).await {
                Ok(Ok(body)) => lock().add_checkpoint(
                    &String::from_utf8_lossy(&body.to_bytes()),
                    SystemClock::default().now_ms() / 1_000,
                ),
                _ => Err(Refusal::Malformed(format!(
                    "the body must arrive within 10 s, with {BODY_BYTES_MAX} bytes at most"
                ))),
            }
        }
        _ => {
            let routes = "This witness serves only POST /add-checkpoint and GET /ORIGIN_HASH/checkpoint.\n";
            return Ok(response(StatusCode::NOT_FOUND, routes.into()));
        }
    };
    let status = match &cosigned {
        Ok(_) => StatusCode::OK,
        Err(Refusal::Malformed(_)) => StatusCode::BAD_REQUEST,
        Err(Refusal::UnknownLog) => StatusCode::NOT_FOUND,
        Err(Refusal::Unsigned) => StatusCode::FORBIDDEN,
        Err(Refusal::Conflict(_)) => StatusCode::CONFLICT,
        Err(Refusal::Inconsistent) => StatusCode::UNPROCESSABLE_ENTITY,
        Err(Refusal::Storage) => StatusCode::INTERNAL_SERVER_ERROR,
    };
    Ok(response(status, cosigned.unwrap_or_else(|refusal| format!("{refusal}\n"))))
}

fn response(status: StatusCode, body: String) -> Response<Full<Bytes>> {
    let media = if status == StatusCode::CONFLICT { "text/x.tlog.size" } else { "text/plain; charset=utf-8" };
    let mut response = Response::new(Full::from(body));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media));
    response
}
