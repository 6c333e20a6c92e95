//! The client's side of C2SP `tlog-witness`.

use std::{sync::Arc, time::Duration};

use reqwest::{StatusCode, Url};

use crate::{
    identity::pki,
    protocol::log::{
        checkpoint::CHECKPOINT_BYTES_MAX,
        keys::{KeyKind, VerifierKey},
        proof::ConsistencyProof,
    },
};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Witness {
    pub key: VerifierKey,
    url: Url,
    client: reqwest::Client,
}

pub(super) enum Response {
    /// Signature lines, not yet verified.
    Cosigned(String),
    /// The witness has last cosigned a tree of this size.
    Conflict(u64),
}

impl Witness {
    /// Reads a verifier key and a URL, in either order. The error is a predicate for the entry.
    pub fn parse(entry: &str) -> Result<Self, String> {
        let words: Vec<&str> = entry.split_whitespace().map(|word| word.trim_matches(['"', '\''])).collect();
        let (key, url) = match words[..] {
            [url, key] if url.contains("://") && key.contains('+') => (key, url),
            [key, url] => (key, url),
            _ => return Err("is not a verifier key and a URL, separated by a space".into()),
        };
        let key = VerifierKey::parse(key, KeyKind::Witness)?;
        let prefix = url.trim_end_matches('/').trim_end_matches("/add-checkpoint");
        let url = Url::parse(&format!("{prefix}/add-checkpoint")).ok().filter(|_| !prefix.contains(['@', '?', '#']));
        let url = url.filter(|url| ["http", "https"].contains(&url.scheme()));
        let url = url.ok_or("has no HTTP URL that is free of credentials and queries")?;
        // The HTTP client takes the process's default, which may be set already.
        let _ = Arc::unwrap_or_clone(pki::provider()).install_default();
        let mut client =
            reqwest::Client::builder().timeout(REQUEST_TIMEOUT).redirect(reqwest::redirect::Policy::none()).no_proxy();
        if url.scheme() == "http" {
            // The container image has no root certificates, and loading them would fail.
            client = client.tls_certs_only([]);
        }
        let client = client.build().map_err(|error| format!("cannot be used: {:#}", anyhow::Error::new(error)))?;
        Ok(Self { key, url, client })
    }

    /// The error is a predicate for the witness. It is public, so it holds neither the URL nor the response.
    pub async fn add_checkpoint(&self, proof: &ConsistencyProof) -> Result<Response, String> {
        let failed = |error: reqwest::Error| if error.is_timeout() { "does not answer" } else { "cannot be reached" };
        let mut response = self.client.post(self.url.clone()).body(proof.to_string()).send().await.map_err(failed)?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(failed)? {
            body.extend(chunk);
            if body.len() > CHECKPOINT_BYTES_MAX {
                return Err("sends too long a response".into());
            }
        }
        let body = String::from_utf8_lossy(&body).into_owned();
        match (response.status(), body.trim().parse()) {
            (StatusCode::OK, _) => Ok(Response::Cosigned(body)),
            (StatusCode::CONFLICT, Ok(size)) if size != proof.old_size => Ok(Response::Conflict(size)),
            (StatusCode::CONFLICT | StatusCode::UNPROCESSABLE_ENTITY, _) => Err("has cosigned another history".into()),
            (StatusCode::FORBIDDEN, _) => Err("does not know the log's key".into()),
            (StatusCode::NOT_FOUND, _) => {
                Err(format!("has not registered the origin {} (see `ctl log origins`)", proof.checkpoint.origin))
            }
            (status, _) => Err(format!("answers with status {}", status.as_u16())),
        }
    }
}
