//! Handlers for the cluster's status and audit, and for the node control of `stakehold dev`.

use futures::future::join_all;
use hyper::StatusCode;
use stakehold_actors::api::{Request, Response};
use stakehold_raft::{CellId, NodeId};

use super::{call, reply::Reply};
use crate::{
    frontend::service::{Api, RequestContext, dev::NodeCommand},
    protocol::{
        cell_name,
        endpoints::Input,
        json::{
            Empty,
            cluster::{Audit, Status, WorstCase},
        },
        problem::Problem,
    },
};

/// The status, with the fields that the answering node adds.
pub(super) async fn status(api: &Api, context: &mut RequestContext<'_>) -> Result<Reply, Problem> {
    let mut status = match context.call(Request::Status).await?.0 {
        Response::Status(status) => Status::from(*status),
        other => return Err(call::unexpected(&other)),
    };
    status.dev = api.node_control.get().map(|_| true);
    if let Ok(backup) = api.backup() {
        (status.backup, status.hold) = (backup.status(), backup.hold());
    }
    let local = api.inspect(|api| api.backend.gauges()).await.cells;
    let topology = api.backend.topology();
    status.groups = topology.as_ref().map(|topology| topology.groups.range(..CellId::META).count() as u16);
    let group_of = |cell| topology.as_ref()?.groups.iter().find(|(_, plan)| plan.cells.contains(&cell));
    for cell in &mut status.cells {
        let group = cell_name::parse(&cell.cell).and_then(group_of);
        cell.group = group.map(|(group, _)| group.to_string());
        cell.voters = group.map(|(_, plan)| plan.voters.iter().map(|node| node.0).collect());
        let age_ms = local.iter().find(|here| here.cell == cell.cell && !here.halted).map(|here| here.outbox_age_ms);
        cell.outbox.iter_mut().filter(|outbox| outbox.waiting > 0).for_each(|outbox| outbox.age_ms = age_ms);
    }
    for node in &mut status.nodes {
        let member = topology.as_ref().and_then(|topology| topology.nodes.get(&NodeId(node.node)));
        (node.role, node.state) = member.map(|member| (member.role, member.state)).unzip();
    }
    let reachable = status.nodes.iter_mut().filter(|node| node.reachable);
    join_all(reachable.map(|node| async move {
        node.encryption = api.backend.key_usage_of(NodeId(node.node)).await.map(Into::into);
    }))
    .await;
    Ok(Reply::json(200, &status))
}

/// The audit, with the house's worst case.
pub(super) async fn audit(api: &Api, context: &mut RequestContext<'_>) -> Result<Reply, Problem> {
    let (view, details) = match context.call(Request::Audit).await? {
        (Response::Audit(view), details) => (*view, details),
        (other, _) => return Err(call::unexpected(&other)),
    };
    let (ticket_risk, debt) = (details.sportsbook.risk, -view.owed);
    let unrecoverable_winnings = api.unrecoverable_winnings().await;
    let total = ticket_risk + debt + unrecoverable_winnings.unwrap_or(0);
    let audit = Audit {
        cross: Some(details.cross),
        sportsbook: Some(details.sportsbook.into()),
        worst_case: Some(WorstCase { ticket_risk, debt, unrecoverable_winnings, total }),
        ..view.into()
    };
    Ok(Reply::json(200, &audit))
}

pub(super) async fn control(api: &Api, input: &Input<'_>, command: NodeCommand) -> Result<Reply, Problem> {
    let Some(control) = api.node_control.get() else {
        let message = "Only `stakehold dev` can stop and start nodes, and it did not start this one.";
        return Err(Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", message));
    };
    input.json::<Empty>()?;
    Ok(Reply::json(200, &control.send(command).await?))
}
