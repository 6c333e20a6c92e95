//! Handlers for staff, service keys, the policy, approvals, acts and restrictions on accounts.

use stakehold_actors::{
    api::ApiError,
    domain::{
        acts::{ActQuery, Deed},
        command::AdminCommand,
        containers::paging::PAGE_MAX,
        customers::{keys::Scope, login::Holder},
        types::{AccountId, ApprovalId, MarketId, Role, Roles, StaffId},
    },
};

use super::{call, logins::grant, reply::Reply};
use crate::{
    frontend::service::{CallError, RequestContext, admin::IssuedCode},
    protocol::{
        endpoints::{Act, Input, Route, Special, admin::AdminRoute, backup::BackupRoute, members::MemberRoute},
        json::{
            Empty,
            acts::{self, Acts, Approval, Approvals, ApproveAll, ApprovedAll, FailedApproval},
            all,
            backup::{DismissLostWithdrawal, LostWithdrawal, LostWithdrawals},
            logins::{ResetCode, ResetLogin, SetStanding},
            members::ChangeMemberState,
            staff::{
                AddServiceKey, AddStaff, AddedServiceKey, FeedHeartbeat, FeedHeartbeatReport, Policy, ServiceKey,
                ServiceKeys, SetRoles, StaffList,
            },
        },
        problem::Problem,
    },
};

/// The proposals that one call approves.
const APPROVALS_MAX: usize = 200;

pub(super) async fn serve(
    route: AdminRoute,
    context: &mut RequestContext<'_>,
    input: &Input<'_>,
    request_id: &str,
) -> Result<Reply, Problem> {
    let command = match route {
        AdminRoute::Staff => return Ok(Reply::json(200, &StaffList { staff: all(context.staff().await?) })),
        AdminRoute::Policy => {
            let (policy, safeguards) = context.policy().await?;
            return Ok(Reply::json(200, &Policy::new(policy, safeguards)));
        }
        AdminRoute::LostWithdrawals => {
            let (found, complete) = context.lost_withdrawals().await?;
            let lost =
                found.into_iter().map(|(account, reference, amount)| LostWithdrawal { account, reference, amount });
            return Ok(Reply::json(200, &LostWithdrawals { withdrawals: lost.collect(), complete }));
        }
        AdminRoute::DismissLostWithdrawal => {
            let DismissLostWithdrawal { reference } = input.json()?;
            AdminCommand::DismissLostWithdrawal { account: input.account()?, reference }
        }
        AdminRoute::DismissNews => {
            input.json::<Empty>().and(input.market()).map(|market| AdminCommand::DismissNews { market })?
        }
        AdminRoute::PendingResults => return Ok(Reply::json(200, &context.pending_results().await?)),
        AdminRoute::WaitingMatches => return Ok(Reply::json(200, &context.waiting_matches().await?)),
        AdminRoute::ConfirmResult => {
            input.json::<Empty>().and(input.market()).map(|market| AdminCommand::ConfirmResult { market })?
        }
        AdminRoute::ApproveAll => return approve_all(context, input).await,
        AdminRoute::Approvals => return list_approvals(context, input).await,
        AdminRoute::Acts => return list_acts(context, input).await,
        AdminRoute::Approve | AdminRoute::Reject => {
            input.json::<Empty>()?;
            let decided = context.decide(ApprovalId(input.number("approval")?), route == AdminRoute::Approve).await?;
            return Ok(Reply::json(200, &Approval::from(decided)));
        }
        AdminRoute::AddStaff => {
            let AddStaff { user, name, roles } = input.json()?;
            let roles = roles.into_iter().collect();
            return Ok(code_reply(context.add_staff(&user, name.as_deref(), roles).await?));
        }
        AdminRoute::ServiceKeys => {
            let (mut keys, thresholds): (Vec<ServiceKey>, _) =
                (all(context.service_keys().await?), context.key_thresholds().await?);
            for key in &mut keys {
                key.daily_threshold = thresholds.iter().find(|(of, _)| of.0 == key.key).map(|(_, amount)| *amount);
            }
            return Ok(Reply::json(200, &ServiceKeys { keys }));
        }
        AdminRoute::AddServiceKey => {
            let AddServiceKey { name, roles, networks, expires, daily_threshold } = input.json()?;
            // Only its roles limit it.
            let grant = grant(vec![Scope::Read, Scope::Trade, Scope::Withdraw], networks, expires)?;
            let (key, token, approval) =
                context.add_service_key(&name, Roles::from_iter(roles), grant, daily_threshold).await?;
            return Ok(Reply::json(201, &AddedServiceKey { key: key.0, token, approval: approval.map(|id| id.0) }));
        }
        AdminRoute::FeedHeartbeat => {
            let (expired_at, complete) = context.feed_heartbeat(input.json::<FeedHeartbeat>()?.timeout_ms).await?;
            return Ok(Reply::json(200, &FeedHeartbeatReport { expired_at, complete }));
        }
        AdminRoute::RevokeServiceKey => AdminCommand::RevokeServiceKey { key: StaffId(input.number("key")?) },
        AdminRoute::Reset => {
            let (holder, user) = match input.holder()? {
                holder @ Holder::Account(_) => (holder, input.json::<ResetLogin>()?.user),
                holder @ Holder::Staff(_) => input.json::<Empty>().map(|_| (holder, None))?,
            };
            return Ok(code_reply(context.reset_login(holder, user.as_deref()).await?));
        }
        AdminRoute::SetStanding => {
            AdminCommand::SetStanding { account: input.account()?, standing: input.json::<SetStanding>()?.standing }
        }
        AdminRoute::ReleaseHold => AdminCommand::ReleaseHold { account: input.account()? },
        AdminRoute::SetRoles => {
            AdminCommand::SetRoles { staff: input.staff()?, roles: Roles::from_iter(input.json::<SetRoles>()?.roles) }
        }
        AdminRoute::DisableStaff => AdminCommand::DisableStaff { staff: input.staff()? },
        AdminRoute::SetPolicy => {
            context.require_role(Roles::of(&[Role::Admin]))?;
            let (given, (policy, safeguards)) = (input.json::<Policy>()?, context.policy().await?);
            given.command(policy, safeguards).map_err(Problem::invalid)?
        }
    };
    match context.administer(command).await {
        Ok(()) => Ok(Reply::json(200, &Empty {})),
        Err(CallError::Api(ApiError::ApprovalRequired { approval })) => {
            Ok(call::approval_required(approval, None, request_id))
        }
        Err(error) => Err(error.into()),
    }
}

/// A success even if it awaits approval, because an error must hold no secret.
fn code_reply(IssuedCode { holder, user, code, approval }: IssuedCode) -> Reply {
    let staff = if let Holder::Staff(staff) = holder { Some(staff.0) } else { None };
    Reply::json(201, &ResetCode { staff, user: user.as_str().into(), code, approval: approval.map(|id| id.0) })
}

fn limit(input: &Input<'_>) -> Result<u32, Problem> {
    let limit = Some(input.query.limit()).filter(|limit| (1..=PAGE_MAX).contains(limit));
    limit.ok_or_else(|| Problem::invalid(format!("`limit` must be from 1 to {PAGE_MAX}.")))
}

async fn list_approvals(context: &RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    let (limit, with_decided) = (limit(input)?, input.query.get("decided") == Some(1));
    let (found, complete) = context.approvals().await?;
    let shown = found.into_iter().filter(|approval| with_decided || approval.is_pending()).take(limit as usize);
    let is_approvable = context.approvable().await;
    let shown = shown.map(|approval| Approval { can_approve: is_approvable(&approval), ..approval.into() });
    Ok(Reply::json(200, &Approvals { approvals: shown.collect(), complete }))
}

async fn approve_all(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    let (ApproveAll { approvals }, mut answer) = (input.json()?, ApprovedAll::default());
    if !(1..=APPROVALS_MAX).contains(&approvals.len()) {
        return Err(Problem::invalid(format!("`approvals` must have 1 to {APPROVALS_MAX} entries.")));
    }
    for (decided, approval) in context.approve_all(&approvals).await?.into_iter().zip(approvals) {
        match decided.map_err(Problem::from) {
            Ok(decided) => answer.approvals.push(decided.into()),
            Err(Problem { code, message, .. }) => {
                answer.failed.push(FailedApproval { approval, code: code.into(), message: message.into() })
            }
        }
    }
    Ok(Reply::json(200, &answer))
}

async fn list_acts(context: &RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    let parse = |text: String| {
        acts::parse_cursor(&text).ok_or_else(|| Problem::invalid("`cursor` is not the `next` of a page of acts."))
    };
    let query = ActQuery {
        before: input.query.text("cursor").map(parse).transpose()?,
        limit: limit(input)?,
        staff: input.query.get("staff").map(StaffId),
        account: input.query.get("account").map(AccountId),
        market: input.query.get("market").map(MarketId),
    };
    let (found, complete) = context.acts(query).await?;
    let next = found.last().filter(|_| found.len() == query.limit as usize).map(|last| acts::cursor(last.key));
    Ok(Reply::json(200, &Acts { acts: all(found), next, complete }))
}

/// The record for a route that changes the cluster rather than a cell, to be written once it has succeeded.
pub(super) fn deed_to_note(route: &Route, input: &Input<'_>) -> Option<Deed> {
    let is_change = match route.act {
        Act::Special(Special::Members(MemberRoute::List)) => false,
        Act::Special(Special::Members(MemberRoute::Drain | MemberRoute::Undrain | MemberRoute::Decommission)) => {
            !input.json::<ChangeMemberState>().is_ok_and(|change| change.dry_run)
        }
        Act::Special(Special::Members(_)) => true,
        Act::Special(special) => matches!(
            special,
            Special::AddCalendarEntry
                | Special::RemoveCalendarEntry
                | Special::Backup(BackupRoute::Forget | BackupRoute::Resume)
        ),
        Act::Call(_) => false,
    };
    let detail = || input.path.iter().map(|(name, value)| format!("{name} {value}")).collect();
    is_change.then(|| Deed::new(route.name).with(detail()))
}
