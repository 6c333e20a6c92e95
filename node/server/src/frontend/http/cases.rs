//! Handlers for cases of suspected fraud.

use stakehold_actors::{
    api::ApiError,
    domain::{
        customers::cases::{CaseId, CaseQuery, PAGE_MAX},
        types::AccountId,
    },
};

use super::{call, reply::Reply};
use crate::{
    frontend::service::{CallError, RequestContext},
    protocol::{
        endpoints::{Input, cases::CaseRoute},
        json::{
            Empty,
            cases::{self, Case, Cases, OpenCase},
            lenient,
        },
        problem::Problem,
    },
};

pub(super) async fn serve(
    route: CaseRoute,
    context: &mut RequestContext<'_>,
    input: &Input<'_>,
    request_id: &str,
) -> Result<Reply, Problem> {
    let outcome = match route {
        CaseRoute::List => return list(context, input).await,
        CaseRoute::Show => context.case(CaseId(input.number("case")?)).await,
        CaseRoute::Open => context.open_case(input.json::<OpenCase>()?.try_into().map_err(Problem::invalid)?).await,
        CaseRoute::Confirm | CaseRoute::Dismiss => {
            input.json::<Empty>()?;
            context.review_case(CaseId(input.number("case")?), route == CaseRoute::Confirm).await
        }
    };
    match outcome {
        Ok(case) => Ok(Reply::json(200, &Case::at_time(case, context.now_ms()))),
        Err(CallError::Api(ApiError::ApprovalRequired { approval })) => {
            Ok(call::approval_required(approval, None, request_id))
        }
        Err(error) => Err(error.into()),
    }
}

async fn list(context: &RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    let limit = Some(input.query.limit()).filter(|limit| (1..=PAGE_MAX).contains(limit));
    let status = input.query.text("status").map(|text| lenient::word(&text)).transpose();
    let query = CaseQuery {
        before: input
            .query
            .cursor(|text| cases::parse_cursor(text).ok_or("it is not the `next` of a page of cases"))?,
        limit: limit.ok_or_else(|| Problem::invalid(format!("`limit` must be from 1 to {PAGE_MAX}.")))?,
        status: status.map_err(|_| Problem::invalid("`status` must be `open`, `confirmed` or `dismissed`."))?,
        account: input.query.get("account").map(AccountId),
    };
    let (found, complete) = context.cases(query).await?;
    let next = found.last().filter(|_| found.len() == query.limit as usize).map(|last| cases::cursor(last.key()));
    let cases = found.into_iter().map(|case| Case::at_time(case, context.now_ms())).collect();
    Ok(Reply::json(200, &Cases { cases, next, complete }))
}
