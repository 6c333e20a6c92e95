//! Serves the metrics: on the API's port by the caller's rights, and in full on a listener of their own.

use std::{convert::Infallible, net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    HeaderMap, Request, Response,
    header::{ACCEPT, CONTENT_TYPE, HeaderValue},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::TokioIo;
use stakehold_actors::domain::types::{Role, Roles};
use tokio::{net::TcpListener, sync::Semaphore, time::timeout};

use super::{
    accept,
    reply::{Reply, bearer},
    server,
};
use crate::frontend::service::{Api, RequestContext, metrics::Audience};

/// Of the listener of their own.
const CONNECTIONS_MAX: usize = 16;
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(10);
/// The node's health must be readable while it cannot check a token.
const TOKEN_TIME_MAX: Duration = Duration::from_secs(1);

pub(super) async fn reply(api: &Api, headers: &HeaderMap, address: IpAddr) -> Reply {
    let as_auditor = async {
        let context = RequestContext::authenticate(api, bearer(headers).ok()?, address, api.new_id()).await.ok()?;
        context.require_role(Roles::of(&[Role::Auditor])).ok().map(|()| Audience::Auditor)
    };
    let audience = timeout(TOKEN_TIME_MAX, as_auditor).await.ok().flatten().unwrap_or(Audience::Public);
    let (media_type, text) = render(api, headers, audience).await;
    Reply::shared(media_type, text)
}

async fn render(api: &Api, headers: &HeaderMap, audience: Audience) -> (&'static str, Bytes) {
    let format = accept::metrics_format(headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default());
    let now = api.clock.monotonic_ns();
    let text = api.inspect(move |api| {
        if audience == Audience::Auditor {
            api.renew_worst_case();
        }
        api.metrics.render((format, audience), now, api.in_flight.now(), api.feeds.followed())
    });
    (format.media_type(), text.await)
}

/// Answers one request on each connection, whatever its path, until `api.stop` is cancelled.
pub async fn serve(listener: TcpListener, api: Arc<Api>) {
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    while let Some((stream, _)) = server::accept(&listener, &api).await {
        let (Ok(slot), api) = (slots.clone().try_acquire_owned(), api.clone()) else { continue };
        let respond = service_fn(move |request: Request<_>| {
            let api = api.clone();
            async move {
                let (media_type, text) = render(&api, request.headers(), Audience::Auditor).await;
                let mut response = Response::new(Full::new(text));
                response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
                Ok::<_, Infallible>(response)
            }
        });
        tokio::spawn(async move {
            let connection = http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), respond);
            drop((timeout(CONNECTION_TIME_MAX, connection).await, slot));
        });
    }
}
