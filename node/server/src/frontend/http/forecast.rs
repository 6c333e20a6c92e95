//! Handlers for the traffic forecast and its calendar.

use hyper::StatusCode;

use super::reply::Reply;
use crate::{
    frontend::service::{Api, RequestContext},
    protocol::{
        endpoints::Input,
        json::{
            Empty,
            forecast::{MINUTES_DEFAULT, MINUTES_MAX, NewCalendarEntry},
        },
        problem::Problem,
    },
};

pub(super) async fn show(api: &Api, context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    let minutes = input.query.get("minutes").unwrap_or(MINUTES_DEFAULT);
    if minutes > MINUTES_MAX {
        return Err(Problem::invalid(format!("`minutes` is from 0 to {MINUTES_MAX}.")));
    }
    // The token lease also shows that this node's copy of the forecast is recent.
    context.confirm_token().await?;
    Ok(Reply::json(200, &api.forecast()?.view(minutes).await?))
}

pub(super) async fn add_entry(api: &Api, input: &Input<'_>) -> Result<Reply, Problem> {
    let entry = input.json::<NewCalendarEntry>()?.into_entry(api.clock.now_ms()).map_err(Problem::invalid)?;
    api.forecast()?.add_entry(entry.clone()).await?;
    Ok(Reply::json(201, &entry))
}

pub(super) async fn remove_entry(api: &Api, input: &Input<'_>) -> Result<Reply, Problem> {
    let entry = input.number("entry")?;
    if api.forecast()?.remove_entry(entry).await? {
        return Ok(Reply::json(200, &Empty {}));
    }
    let message = format!("The calendar has no entry {entry}; it may have ended or been removed.");
    Err(Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", message))
}
