//! Handlers for the cluster's members. The route table admits only the operator, and confirms the token of a write.

use hyper::{StatusCode, Uri, http::uri::Authority};
use stakehold_actors::api::ApiError;
use stakehold_raft::{
    NodeId,
    topology::{Change, JoinToken, NodeRole, Refusal, RefusalKind, SettingsChange},
};

use super::reply::Reply;
use crate::{
    frontend::service::{Api, membership::Membership},
    protocol::{
        endpoints::{Input, members::MemberRoute},
        json::members::{
            ChangeMemberState, IssuedJoinToken, Members, NewJoinToken, TOKEN_TTL_S_DEFAULT, TOKEN_TTL_S_MAX,
            UpdateMember, UpdatePlacementSettings,
        },
        problem::Problem,
    },
};

pub(super) async fn serve(api: &Api, route: MemberRoute, input: &Input<'_>) -> Result<Reply, Problem> {
    let membership = api.membership.get().ok_or(ApiError::Unavailable)?;
    let of_state = |change: fn(NodeId) -> Change| {
        Ok::<_, Problem>(Some((change(node(input)?), input.json::<ChangeMemberState>()?.dry_run)))
    };
    let change = match route {
        MemberRoute::List => None,
        MemberRoute::CreateToken => return Ok(Reply::json(201, &create_token(api, membership, input.json()?).await?)),
        MemberRoute::RevokeTokens => Some((Change::RevokeTokens, false)),
        MemberRoute::Drain => of_state(Change::Drain)?,
        MemberRoute::Undrain => of_state(Change::Undrain)?,
        MemberRoute::Decommission => of_state(Change::Decommission)?,
        MemberRoute::Update => Some((update(node(input)?, input.json()?)?, false)),
        MemberRoute::Configure => Some((configure(input.json()?), false)),
        MemberRoute::Rebalance => Some((Change::Rebalance, input.json::<ChangeMemberState>()?.dry_run)),
    };
    let changed = match change {
        Some((change, is_dry_run)) => Some(membership.change(change, is_dry_run).await.map_err(problem)?),
        None => None,
    };
    let overview = membership.overview().await;
    let topology = changed.as_ref().unwrap_or(&overview.topology);
    Ok(Reply::json(200, &Members::new(topology, &overview.reports, api.clock.now_ms())))
}

fn node(input: &Input<'_>) -> Result<NodeId, Problem> {
    let number = input.number("node")?;
    let message = format!("n{number} is not a member of the cluster.");
    number.try_into().map(NodeId).map_err(|_| problem(Refusal { kind: RefusalKind::UnknownNode, message }))
}

async fn create_token(api: &Api, membership: &Membership, body: NewJoinToken) -> Result<IssuedJoinToken, Problem> {
    let ttl_s = body.ttl_s.unwrap_or(TOKEN_TTL_S_DEFAULT);
    if !(1..=TOKEN_TTL_S_MAX).contains(&ttl_s) {
        return Err(Problem::invalid(format!("`ttl_s` is from 1 to {TOKEN_TTL_S_MAX} seconds, which is 365 days.")));
    }
    let replaces = body.replaces.map(NodeId);
    let role = match (body.role, replaces) {
        (Some(role), _) => role,
        (None, Some(old)) => {
            membership.overview().await.topology.nodes.get(&old).map_or(NodeRole::Storage, |node| node.role)
        }
        (None, None) => NodeRole::Storage,
    };
    let token =
        JoinToken { role, expires_ms: api.clock.now_ms() + ttl_s * 1_000, uses: body.uses.unwrap_or(1), replaces };
    let terms = (&token).into();
    Ok(IssuedJoinToken { token: membership.create_token(token, api.is_upgraded()).await.map_err(problem)?, terms })
}

fn update(node: NodeId, UpdateMember { zone, quic, http }: UpdateMember) -> Result<Change, Problem> {
    let zone = zone.map(|zone| zone.trim().to_owned());
    let quic = quic.map(|address| address.trim().to_owned());
    let http = http.map(|url| url.trim().trim_end_matches('/').to_owned());
    if quic.as_deref().is_some_and(|address| !is_host_and_port(address)) {
        return Err(Problem::invalid("`quic` is a host and a port, such as 10.0.0.4:9080."));
    }
    if http.as_deref().is_some_and(|url| !is_origin(url)) {
        return Err(Problem::invalid("`http` is a URL without a path, such as http://10.0.0.4:8080."));
    }
    Ok(Change::Update { node, zone, quic, http })
}

fn is_host_and_port(address: &str) -> bool {
    address.parse::<Authority>().is_ok_and(|parsed| {
        !parsed.host().is_empty() && !address.contains('@') && parsed.port_u16().is_some_and(|port| port > 0)
    })
}

fn is_origin(url: &str) -> bool {
    let Some(("http" | "https", address)) = url.split_once("://") else { return false };
    let is_bare_host = url.parse::<Uri>().is_ok_and(|parsed| parsed.host() == Some(address));
    is_bare_host || is_host_and_port(address)
}

fn configure(settings: UpdatePlacementSettings) -> Change {
    Change::Configure(SettingsChange {
        replicas: settings.replicas,
        survive: settings.survive,
        primary_region: settings.primary_region.map(|region| region.trim().to_owned()),
        is_paused: settings.paused,
        absent_after_ms: settings.absent_after_s.map(|seconds| seconds.saturating_mul(1_000)),
    })
}

fn problem(Refusal { kind, message }: Refusal) -> Problem {
    match kind {
        RefusalKind::Invalid | RefusalKind::BadToken => Problem::invalid(message),
        RefusalKind::UnknownNode => Problem::new(StatusCode::NOT_FOUND, "UNKNOWN_NODE", message),
        RefusalKind::Conflict => Problem::new(StatusCode::CONFLICT, "CHANGE_REFUSED", message),
        RefusalKind::Unavailable => ApiError::Unavailable.into(),
    }
}
