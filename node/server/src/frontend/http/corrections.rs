//! Handlers for corrections.

use hyper::HeaderMap;
use stakehold_actors::{api::ApiError, domain::types::Refusal};

use super::{call, idempotency, reply::Reply};
use crate::{
    frontend::service::{CallError, RequestContext},
    protocol::{
        endpoints::{Input, corrections::CorrectionRoute},
        json::{Empty, corrections::Correction},
        problem::Problem,
    },
};

pub(super) async fn serve(
    route: CorrectionRoute,
    context: &mut RequestContext<'_>,
    input: &Input<'_>,
    headers: &HeaderMap,
    request_id: &str,
) -> Result<Reply, Problem> {
    let body = || {
        let mut correction = input.json::<Correction>()?.parse(input.reference(None)).map_err(Problem::invalid)?;
        idempotency::set(headers, input, &mut correction.reference).map(|()| correction)
    };
    match route {
        CorrectionRoute::List => Ok(Reply::json(200, &context.corrections().await?)),
        CorrectionRoute::Preview => Ok(Reply::json(200, &context.preview(body()?).await.map_err(explain)?)),
        CorrectionRoute::Make => {
            let correction = body()?;
            let reference = Some(correction.reference.clone());
            match context.correct(correction).await {
                Ok(()) => Ok(Reply::json(200, &Empty {})),
                Err(CallError::Api(ApiError::ApprovalRequired { approval })) => {
                    Ok(call::approval_required(approval, reference, request_id))
                }
                Err(error) => Err(explain(error).with_reference(reference)),
            }
        }
    }
}

/// The usual sentences of these refusals are about giving a result.
fn explain(error: CallError) -> Problem {
    let message = match error {
        CallError::Api(ApiError::Refused(Refusal::InvalidResult)) => "The result places this runner; resettle first.",
        CallError::Api(ApiError::Refused(Refusal::WrongState)) => {
            "The market is paying out, is too old for this correction, or has no result yet. Before the result, a trader \
             removes a runner."
        }
        _ => return error.into(),
    };
    let mut problem = Problem::from(error);
    problem.message = message.into();
    problem
}
