//! Handlers for `stakehold found`.

use hyper::HeaderMap;

use super::reply::{Reply, bearer};
use crate::{
    frontend::service::{Api, founding::Founder},
    protocol::{json::Empty, problem::Problem},
};

pub(super) async fn prepare(api: &Api, headers: &HeaderMap) -> Result<Reply, Problem> {
    Ok(Reply::json(200, &founder(api, headers)?.prepare().await))
}

pub(super) async fn commit(api: &Api, headers: &HeaderMap) -> Result<Reply, Problem> {
    founder(api, headers)?.commit().await?;
    Ok(Reply::json(200, &Empty {}))
}

fn founder<'a>(api: &'a Api, headers: &HeaderMap) -> Result<&'a dyn Founder, Problem> {
    let token = bearer(headers)?;
    let founder = api.founder.get().filter(|founder| founder.accepts(token));
    founder.map(AsRef::as_ref).ok_or_else(|| {
        Problem::unauthorized("Founding takes the operator's token that `stakehold init` printed for this cluster.")
    })
}
