//! Handlers for the backup and for resuming. The route table admits only the operator, and confirms the token.

use bytes::Bytes;
use hyper::StatusCode;
use stakehold_actors::api::ApiError;

use super::reply::Reply;
use crate::{
    frontend::service::{Api, payments::RECONCILE_DAYS},
    protocol::{
        endpoints::{Input, backup::BackupRoute},
        json::{
            Empty,
            backup::{BackupReport, Resume, Resumed},
        },
        problem::Problem,
    },
};

/// A restorable point comes from the leaders' clocks, which may be ahead of this node's.
const AHEAD_MS_MAX: u64 = 60_000;

pub(super) async fn serve(api: &Api, route: BackupRoute, input: &Input<'_>) -> Result<Reply, Problem> {
    let backup = api.backup()?;
    match route {
        BackupRoute::Pull => {
            let response = backup.pull(Bytes::copy_from_slice(input.body)).await?;
            return Ok(Reply::text(StatusCode::OK, "application/octet-stream", response));
        }
        BackupRoute::Report => {
            let BackupReport { restorable_at } = input.json()?;
            if restorable_at > api.clock.now_ms() + AHEAD_MS_MAX {
                return Err(Problem::invalid("`restorable_at` is in the future."));
            }
            backup.report(Some(restorable_at)).await?;
        }
        BackupRoute::Forget => backup.report(None).await?,
        BackupRoute::Resume => {
            let (Resume { stopped, force }, hold) = (input.json()?, backup.hold());
            if let Some(hold) = &hold {
                if !stopped.trim().eq_ignore_ascii_case(&hold.cluster) {
                    return Err(Problem::invalid(format!(
                        "This exchange was restored from cluster {}; stop that for good, and name it as stopped.",
                        hold.cluster
                    )));
                }
                resume(api, force).await?;
                tracing::warn!(stopped = hold.cluster, force, "the operator has resumed the restored exchange");
            }
            return Ok(Reply::json(200, &Resumed { was_held: hold.is_some() }));
        }
    }
    Ok(Reply::json(200, &Empty {}))
}

/// Reconciles first, since the old cluster may have paid more before it was stopped.
async fn resume(api: &Api, force: bool) -> Result<(), Problem> {
    // A hold does not keep a customer from losing that money to an accomplice.
    let lost = if force { Vec::new() } else { api.lost_withdrawals().await?.0 };
    if !lost.is_empty() {
        let message = format!(
            "The restore has lost withdrawals, whose money is back in the wallets. Book or dismiss each; \
             `stakehold ctl accounts lost-withdrawals` lists {}.",
            lost.len()
        );
        return Err(Problem::new(StatusCode::CONFLICT, "PAYMENTS_NOT_RECONCILED", message));
    }
    let run = match api.payments().filter(|_| !force) {
        Some(payments) => Some(payments.reconcile(RECONCILE_DAYS).await),
        None => None,
    };
    match api.backup()?.resume(force).await {
        Err(ApiError::Held) => {}
        outcome => return Ok(outcome?),
    }
    let cause = match run {
        None => "The old cluster used a payment provider, and this node has none in its settings.".into(),
        Some(run) => run.error.unwrap_or("`stakehold ctl payments reconcile` waits for the run that has begun.".into()),
    };
    let message = format!("The payments are not reconciled, so a withdrawal could be paid twice. {cause}");
    Err(Problem::new(StatusCode::CONFLICT, "PAYMENTS_NOT_RECONCILED", message))
}
