//! Routes for `stakehold found`. An empty node has no tokens, so the handler checks that of the founding record.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::founding::FoundingState;

pub(super) const PREPARE: Route = route(
    Method::POST,
    "/v1/founding/prepare",
    "prepare_founding",
    "Check whether all founders are empty. Needs the token that `stakehold init` printed",
    Act::Special(Special::PrepareFounding),
)
.public()
.answer::<FoundingState>();

pub(super) const COMMIT: Route = route(
    Method::POST,
    "/v1/founding/commit",
    "commit_founding",
    "Restart this node as a founder, after such a check. Needs the same token",
    Act::Special(Special::CommitFounding),
)
.public();
