//! `stakehold health`: a readiness or liveness probe for containers and scripts that have no other HTTP client.

use std::{path::Path, time::Duration};

use clap::Args;
use http_body_util::BodyExt as _;
use hyper::{StatusCode, body::Incoming};
use tokio::time::timeout;

use crate::{
    client::{
        ClientError, HttpClient, Target,
        target::{CA_VARIABLE, URL_VARIABLE, pem, split_urls},
    },
    protocol::endpoints,
};

/// The default address of `serve`, and of the first node of `dev` and `init`.
const URL: &str = "http://127.0.0.1:8081";
/// A node that responds more slowly is unhealthy.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Limit on the part of a 503 response's body that is read.
const REASON_BYTES_MAX: usize = 4096;

/// Check whether a node is ready: exit code 0 if so, 1 if not.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  stakehold health --url http://127.0.0.1:8081
  stakehold health --url https://127.0.0.1:8081 --ca cluster/ca.pem")]
pub struct HealthArgs {
    /// The node's HTTP address. Of a list with commas, the first is checked.
    #[arg(long, env = URL_VARIABLE, default_value = URL)]
    url: String,
    /// The cluster's CA certificate; required for https.
    #[arg(long, value_name = "FILE", env = CA_VARIABLE)]
    ca: Option<String>,
    /// Check liveness instead of readiness.
    #[arg(long)]
    live: bool,
    /// Also require that all replicas on the node vote and are current, as before stopping another node.
    #[arg(long, conflicts_with = "live")]
    caught_up: bool,
}

/// Probes the node once.
///
/// # Errors
/// If the node is unreachable or not ready.
pub async fn run(args: &HealthArgs) -> Result<(), String> {
    let url = split_urls(&args.url)[0];
    let ca_pem = match url.split_once("://") {
        Some(("http", _)) => None,
        Some(("https", _)) => Some(read_ca(args.ca.as_deref())?),
        _ => return Err(format!("{url}: give an address that starts with http:// or https://.")),
    };
    let target = Target { http: url.into(), ca_pem, ..Target::default() };
    let client = HttpClient::new(&target).map_err(|error| error.to_string())?;
    let request = match args.live {
        true => endpoints::node::LIVEZ.into(),
        false => endpoints::node::READYZ.each("caught_up", args.caught_up.then_some(1)),
    };
    timeout(TIMEOUT, probe(&client, url, &request.path))
        .await
        .map_err(|_| format!("{url} did not answer within {} seconds.", TIMEOUT.as_secs()))?
}

async fn probe(client: &HttpClient, url: &str, path: &str) -> Result<(), String> {
    let response = client.get_streaming(path).await.map_err(|error| match error {
        ClientError::Unreachable { reason, .. } => format!("{url} does not answer: {reason}."),
        ClientError::Untrusted { .. } => format!("{url} does not answer: invalid peer certificate: UnknownIssuer."),
        ClientError::Lost { .. } => format!("{url} is not ready: {path} answered nothing."),
        other => other.to_string(),
    })?;
    let (head, body) = response.into_parts();
    let reason = match head.status {
        StatusCode::OK => return Ok(()),
        StatusCode::SERVICE_UNAVAILABLE => first_line(body).await,
        _ => None,
    };
    let reason = reason.unwrap_or_else(|| format!("{path} answered {:?} {}", head.version, head.status));
    Err(format!("{url} is not ready: {}.", reason.trim_end_matches('.')))
}

/// The first line of a body, even if the connection fails before the body ends.
async fn first_line(mut body: Incoming) -> Option<String> {
    let mut text = Vec::new();
    while text.len() < REASON_BYTES_MAX
        && let Some(Ok(frame)) = body.frame().await
    {
        text.extend_from_slice(&frame.into_data().unwrap_or_default());
    }
    text.truncate(REASON_BYTES_MAX);
    String::from_utf8_lossy(&text).lines().next().map(str::to_owned)
}

fn read_ca(ca: Option<&str>) -> Result<String, String> {
    let ca =
        ca.ok_or_else(|| format!("For https the cluster's CA is needed; name its file with --ca or {CA_VARIABLE}."))?;
    pem(ca, Path::new(".")).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, sync::Arc};

    use stakehold_raft::{NodeId, seam::Clock as _};
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::*;
    use crate::{
        config::keys::KEYS,
        identity::{
            ClusterId,
            pki::{self, Authority as Ca, Credentials},
        },
        sys::world::SystemClock,
    };

    #[test]
    fn the_default_url_matches_the_default_listen_address() {
        let listens = KEYS.iter().find(|key| key.path == "listen.http").and_then(|key| key.default).unwrap();
        assert_eq!(URL, format!("http://{listens}"));
    }

    #[tokio::test]
    async fn only_a_200_is_healthy() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            for answer in [
                "HTTP/1.1 200 OK\r\n\r\n",
                "HTTP/1.1 503 Service Unavailable\r\n\r\n",
                "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 17\r\n\r\nno leader for c3\n",
                "\u{15}\u{3}\u{3}\0\u{2}\u{2}F",
                "",
            ] {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n") {
                    request.push(stream.read_u8().await.unwrap());
                }
                assert!(request.starts_with(b"GET /readyz "));
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        let args = HealthArgs { url, ca: None, live: false, caught_up: false };
        run(&args).await.unwrap();
        let busy = run(&args).await.unwrap_err();
        assert!(busy.ends_with("is not ready: /readyz answered HTTP/1.1 503 Service Unavailable."), "{busy}");
        assert!(run(&args).await.unwrap_err().ends_with(" is not ready: no leader for c3."));
        assert!(run(&args).await.unwrap_err().contains("does it have TLS? Try https://127.0.0.1:"));
        assert!(run(&args).await.unwrap_err().ends_with("/readyz answered nothing."));
        let odd = HealthArgs { url: "ftp://h".into(), ca: None, live: false, caught_up: false };
        assert_eq!(run(&odd).await.unwrap_err(), "ftp://h: give an address that starts with http:// or https://.");
    }

    /// Starts a mock of a ready node, with a certificate issued by `ca`.
    async fn ready(ca: &Ca, now: u64) -> SocketAddr {
        let issued = ca.issue(NodeId(1), &["127.0.0.1".into()], now).unwrap();
        let [ca, chain, key] = [&ca.cert_pem, &issued.cert_pem, &issued.key_pem].map(|pem| pem.as_bytes());
        let credentials = Credentials::from_pem(ca, chain, key).unwrap();
        let config = rustls::ServerConfig::builder_with_provider(pki::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(credentials.chain.clone(), credentials.key.clone_key())
            .unwrap();
        let tls = tokio_rustls::TlsAcceptor::from(Arc::new(config));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            loop {
                // A client that does not trust the CA aborts the handshake.
                let Ok(mut stream) = tls.accept(listener.accept().await.unwrap().0).await else { continue };
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n") {
                    request.push(stream.read_u8().await.unwrap());
                }
                stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
                stream.shutdown().await.unwrap();
            }
        });
        address
    }

    #[tokio::test]
    async fn https_requires_a_certificate_from_the_clusters_ca() {
        let now = SystemClock::default().now_ms();
        let [ours, others] = [1, 2].map(|number| Ca::create(ClusterId(number), now).unwrap());
        let url = format!("https://{}", ready(&ours, now).await);
        let asked = |ca: Option<&Ca>| HealthArgs {
            url: url.clone(),
            ca: ca.map(|ca| ca.cert_pem.clone()),
            live: false,
            caught_up: false,
        };
        run(&asked(Some(&ours))).await.unwrap();
        assert!(run(&asked(Some(&others))).await.unwrap_err().contains("does not answer: invalid peer certificate"));
        assert!(run(&asked(None)).await.unwrap_err().contains("--ca"));
    }
}
