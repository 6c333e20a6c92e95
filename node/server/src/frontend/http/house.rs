//! Handlers for the sportsbook's terms. The cells store the bankroll of one cell, and the operator thinks of all.

use stakehold_actors::{
    api::{
        ApiError, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::types::Minor,
};

use super::{call, reply::Reply};
use crate::{
    frontend::service::{Api, CallError, RequestContext},
    protocol::{
        endpoints::Input,
        json::sportsbook::{SetSportsbookTerms, Sportsbook},
        problem::Problem,
    },
};

pub(super) async fn serve(
    api: &Api,
    context: &mut RequestContext<'_>,
    change: Option<&Input<'_>>,
    request_id: &str,
) -> Result<Reply, Problem> {
    let cells = api.backend.cells().map_or(1, |cells| i64::from(cells.count()));
    let request = match change {
        Some(input) => {
            BookRequest::SetTerms(input.json::<SetSportsbookTerms>()?.per_cell(cells).map_err(Problem::invalid)?)
        }
        None => BookRequest::House,
    };
    match context.call(request.into()).await {
        Ok((Response::Sportsbook(response), _)) if let BookResponse::House(terms, totals) = *response => {
            let total_bankroll = Some(Minor(terms.bankroll.0 * cells));
            Ok(Reply::json(200, &Sportsbook { terms: terms.into(), totals: totals.into(), total_bankroll }))
        }
        Ok((other, _)) => Err(call::unexpected(&other)),
        Err(CallError::Api(ApiError::ApprovalRequired { approval })) => {
            Ok(call::approval_required(approval, None, request_id))
        }
        Err(error) => Err(error.into()),
    }
}
