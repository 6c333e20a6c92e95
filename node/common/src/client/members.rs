//! The operator's calls about the cluster's members. Each is safe to repeat, and outlives the node that it began with.

use std::{
    net::IpAddr,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use hyper::{Method, Uri};
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use super::{ClientError, HttpClient, Target, cluster::is_transient, rest};
use crate::protocol::{
    endpoints::{Endpoint, NoBody, Prepared, backup, members},
    json::{
        self,
        members::{ChangeMemberState, IssuedJoinToken, Members, NewJoinToken, UpdateMember, UpdatePlacementSettings},
    },
};

const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// A change may wait through an election of the meta cell.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// Members that are tried after the targets.
const LEARNT_MAX: usize = 8;

/// Calls the targets in turn, and then the members that [`list`](Self::list) has last seen.
pub struct MemberClient {
    target_count: usize,
    nodes: Mutex<Nodes>,
}

struct Nodes {
    /// The targets, then the learnt members.
    all: Vec<(Target, HttpClient)>,
    /// The index of the node to try first.
    first: usize,
}

impl MemberClient {
    /// `targets` must not be empty.
    pub fn new(targets: &[Target]) -> Result<Self, ClientError> {
        let all = targets.iter().map(|target| Ok((target.clone(), HttpClient::new(target)?)));
        let nodes = Nodes { all: all.collect::<Result<_, ClientError>>()?, first: 0 };
        Ok(Self { target_count: targets.len(), nodes: Mutex::new(nodes) })
    }

    /// The members as one node sees them. If that node is cut off, the next call begins with another.
    pub async fn list(&self) -> Result<Members, ClientError> {
        let members = self.send(members::LIST).await?;
        let mut nodes = self.nodes();
        let source = nodes.all[nodes.first].0.clone();
        if !members.has_meta_leader() {
            nodes.first = (nodes.first + 1) % nodes.all.len();
            return Ok(members);
        }
        let mut known = nodes.all.split_off(self.target_count);
        let urls = members.present().filter(|node| node.reachable).map(|node| &node.http);
        for url in urls.filter(|url| may_follow(&source.http, url)) {
            if nodes.all.len() < self.target_count + LEARNT_MAX && nodes.position(url).is_none() {
                let target = Target { http: url.clone(), ..source.clone() };
                let kept = known.extract_if(.., |(known, _)| known.http == *url).next();
                nodes.all.extend(kept.or_else(|| HttpClient::new(&target).ok().map(|client| (target, client))));
            }
        }
        nodes.first = nodes.position(&source.http).unwrap_or(0);
        Ok(members)
    }

    /// A repeated attempt may leave a token that nobody has seen, which expires unused.
    pub async fn create_token(&self, token: &NewJoinToken) -> Result<IssuedJoinToken, ClientError> {
        self.send(members::CREATE_TOKEN.with(token)).await
    }

    pub async fn revoke_tokens(&self) -> Result<Members, ClientError> {
        self.send(members::REVOKE_TOKENS).await
    }

    /// Drains, undrains or decommissions a node.
    pub async fn change_state(
        &self,
        node: u16,
        action: Endpoint<u64, ChangeMemberState, Members>,
        dry_run: bool,
    ) -> Result<Members, ClientError> {
        self.send(action.at(node.into()).with(&ChangeMemberState { dry_run })).await
    }

    pub async fn update(&self, node: u16, update: &UpdateMember) -> Result<Members, ClientError> {
        self.send(members::UPDATE.at(node.into()).with(update)).await
    }

    pub async fn configure(&self, settings: &UpdatePlacementSettings) -> Result<Members, ClientError> {
        self.send(members::CONFIGURE.with(settings)).await
    }

    pub async fn rebalance(&self, dry_run: bool) -> Result<Members, ClientError> {
        self.send(members::REBALANCE.with(&ChangeMemberState { dry_run })).await
    }

    pub async fn report_backup(&self, restorable_at: u64) -> Result<(), ClientError> {
        self.send(backup::REPORT.with(&json::backup::BackupReport { restorable_at })).await.map(drop)
    }

    /// A client with the first target's credentials, for the address of a member.
    pub fn client_for(&self, url: &str) -> Result<HttpClient, ClientError> {
        let source = self.nodes().all[0].0.clone();
        if !may_follow(&source.http, url) {
            return Err(ClientError::Setup(format!(
                "The cluster lists a node at {url:?}, to which the token for {} may not go; name a node by the \
                 address that `ctl nodes list` shows.",
                source.http
            )));
        }
        HttpClient::new(&Target { http: url.into(), ..source })
    }

    /// Sends a request that is safe to repeat.
    pub async fn send<A: DeserializeOwned>(&self, request: impl Into<Prepared<NoBody, A>>) -> Result<A, ClientError> {
        let Prepared { method, path, body, .. } = request.into();
        let body = Bytes::from(body);
        let limit = if method == Method::GET { READ_TIMEOUT } else { WRITE_TIMEOUT };
        let (first, clients) = {
            let nodes = self.nodes();
            (nodes.first, Vec::from_iter(nodes.all.iter().map(|(_, client)| client.clone())))
        };
        let mut failures = Vec::new();
        for index in (first..clients.len()).chain(0..first) {
            let late = Err(ClientError::TimedOut { seconds: limit.as_secs() });
            match timeout(limit, clients[index].exchange(method.clone(), &path, body.clone())).await.unwrap_or(late) {
                Ok(answer) => {
                    self.nodes().first = index;
                    return rest::read(&answer);
                }
                Err(verdict @ ClientError::Api(_)) if !is_transient(&verdict) => return Err(verdict),
                Err(error) => failures.push(error),
            }
        }
        // A node that was reached has more to say than one that was not.
        let best = failures.into_iter().min_by_key(|error| matches!(error, ClientError::Unreachable { .. }));
        Err(best.unwrap_or_else(|| ClientError::Setup("No node is named.".into())))
    }

    fn nodes(&self) -> MutexGuard<'_, Nodes> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Nodes {
    fn position(&self, url: &str) -> Option<usize> {
        self.all.iter().position(|(target, _)| target.http == url)
    }
}

/// Whether the token for `source` may go to an address that it lists: not without its TLS, and not to this machine if
/// the address means the source's.
fn may_follow(source: &str, listed: &str) -> bool {
    let is_local = |url: &str| {
        let host = url.parse::<Uri>().ok().and_then(|uri| Some(uri.host()?.trim_matches(['[', ']']).to_owned()));
        let is_local_ip = |ip: IpAddr| ip.is_loopback() || ip.is_unspecified();
        host.is_some_and(|host| host == "localhost" || host.parse().is_ok_and(is_local_ip))
    };
    (listed.starts_with("https://") || !source.starts_with("https://")) && (is_local(source) || !is_local(listed))
}

#[cfg(test)]
mod tests {
    use super::may_follow;

    #[test]
    fn a_token_keeps_its_tls_and_does_not_turn_to_this_machine() {
        for (source, listed, expected) in [
            ("http://127.0.0.1:1", "http://localhost:2", true),
            ("https://a.example", "https://b.example:2", true),
            ("https://a.example", "http://b.example", false),
            ("http://a.example", "http://127.0.0.1:2", false),
            ("http://a.example", "http://[::1]:2", false),
        ] {
            assert_eq!(may_follow(source, listed), expected, "{source} lists {listed}");
        }
    }
}
