//! Serves the web console and the API reference from embedded [`files`], and the table of [`rights`]. They hold no
//! data, so they need no token.

pub(super) mod files;
mod rights;

use std::{collections::BTreeMap, sync::LazyLock};

use bytes::Bytes;
use hyper::{
    Method, StatusCode,
    header::{self, HeaderMap, HeaderValue},
    http::request::Parts,
};

use super::reply::{Reply, wrong_method};
use crate::{
    frontend::service::site::Logo,
    protocol::{json, problem::Problem},
};

/// The `route` label in metrics. Its index follows those of the route table.
pub(in crate::frontend) const ROUTE_NAME: &str = "console";
const ROOT: &str = "/console/";
const POLICY: &str = "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'";

static RIGHTS: LazyLock<Vec<u8>> = LazyLock::new(|| json::bytes(&rights::table()));
static BY_PATH: LazyLock<BTreeMap<&str, File>> = LazyLock::new(|| {
    let all = files::FILES.iter().copied().chain([("rights.json", RIGHTS.as_slice())]);
    all.filter_map(|(path, bytes)| Some((path, File::new(path, bytes)?))).collect()
});

/// The response, or `None` if the path is not the console's.
pub(super) fn serve(head: &Parts, logo: Option<&Logo>) -> Option<Result<Reply, Problem>> {
    let reply = match head.uri.path() {
        "/" | "/console" => redirect(),
        "/docs" | "/docs/" => BY_PATH.get("docs.html")?.reply(&head.headers),
        "/console/logo" => logo.map(|Logo { media, bytes }| File::of(media, bytes.clone()))?.reply(&head.headers),
        ROOT => BY_PATH.get("index.html")?.reply(&head.headers),
        path => BY_PATH.get(path.strip_prefix(ROOT)?)?.reply(&head.headers),
    };
    let reads = matches!(head.method, Method::GET | Method::HEAD);
    Some(if reads { Ok(reply) } else { Err(wrong_method(&head.method, &[&Method::GET])) })
}

/// Temporary, because a browser would apply a permanent redirect to the next program on this port.
fn redirect() -> Reply {
    let mut reply = Reply::text(StatusCode::FOUND, "text/plain; charset=utf-8", format!("See {ROOT}\n"));
    reply.body.headers = Some(Box::new(HeaderMap::from_iter([(header::LOCATION, HeaderValue::from_static(ROOT))])));
    reply
}

/// A response that is the same for everyone, and that a client can revalidate.
pub(super) struct File {
    bytes: Bytes,
    media: &'static str,
    etag: HeaderValue,
}

impl File {
    /// `None` for an unknown kind of file.
    fn new(path: &str, bytes: &'static [u8]) -> Option<Self> {
        let media = match path.rsplit_once('.')?.1 {
            "html" => "text/html; charset=utf-8",
            "css" => "text/css; charset=utf-8",
            "js" => "text/javascript; charset=utf-8",
            "json" => "application/json",
            "svg" => "image/svg+xml; charset=utf-8",
            _ => return None,
        };
        Some(Self::of(media, Bytes::from_static(bytes)))
    }

    pub fn of(media: &'static str, bytes: Bytes) -> Self {
        let etag = format!("\"{:016x}\"", xxhash_rust::xxh3::xxh3_64(&bytes)).parse().expect("visible ASCII");
        Self { bytes, media, etag }
    }

    pub fn reply(&self, request: &HeaderMap) -> Reply {
        let mut reply = if self.is_cached(request) {
            Reply::text(StatusCode::NOT_MODIFIED, self.media, "")
        } else {
            Reply::shared(self.media, self.bytes.clone())
        };
        reply.body.headers = Some(Box::new(HeaderMap::from_iter([
            (header::ETAG, self.etag.clone()),
            (header::CACHE_CONTROL, HeaderValue::from_static("no-cache")),
            (header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY)),
            (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
            (header::REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
        ])));
        reply
    }

    /// Uses the weak comparison, because a proxy that compresses marks the tag as weak.
    fn is_cached(&self, request: &HeaderMap) -> bool {
        let lists = request.get_all(header::IF_NONE_MATCH).iter().filter_map(|list| list.to_str().ok());
        let mut tags = lists.flat_map(|list| list.split(',')).map(|tag| tag.trim().trim_start_matches("W/"));
        tags.any(|tag| tag == "*" || self.etag == tag)
    }
}
