//! Serves the watcher's own metrics.

use std::time::Duration;

use hyper::{Response, header::CONTENT_TYPE, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use tokio::{
    net::TcpListener,
    time::{sleep, timeout},
};

const TIMEOUT: Duration = Duration::from_secs(2);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A metric's name without its prefix, its meaning and its value. A counter's name ends with `_total`.
pub type Metric = (&'static str, &'static str, u64);

/// Answers any path, one connection at a time.
pub async fn serve<const N: usize>(listener: Option<&TcpListener>, read: impl Fn() -> [Metric; N]) -> ! {
    let Some(listener) = listener else { std::future::pending().await };
    let describe = |(name, help, value): Metric| {
        let (kind, name) =
            (if name.ends_with("_total") { "counter" } else { "gauge" }, format!("stakehold_watch_{name}"));
        format!("# HELP {name} {help}.\n# TYPE {name} {kind}\n{name} {value}\n")
    };
    loop {
        let Ok((socket, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let respond = service_fn(|_| {
            let response = Response::builder().header(CONTENT_TYPE, "text/plain; version=0.0.4");
            std::future::ready(response.body(read().map(describe).concat()))
        });
        drop(
            timeout(TIMEOUT, http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(socket), respond))
                .await,
        );
    }
}
