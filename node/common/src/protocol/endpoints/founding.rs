//! Endpoints for `stakehold found`. An empty node has no tokens, so the handler checks that of the founding record.

use super::{
    Endpoint, NoBody, Special,
    description::post,
    errors::{CHANGE_REFUSED, UNAUTHORIZED},
};
use crate::protocol::json::{Empty, founding::FoundingState};

endpoints!(
    pub const PREPARE: Endpoint<(), NoBody, FoundingState> = post(
        "/v1/founding/prepare",
        "prepare_founding",
        "Check whether all founders are empty. Needs the token that `stakehold init` printed",
    )
    .public()
    .errors(&[UNAUTHORIZED])
    .special(Special::PrepareFounding);

    pub const COMMIT: Endpoint<(), NoBody, Empty> = post(
        "/v1/founding/commit",
        "commit_founding",
        "Restart this node as a founder, after such a check. Needs the same token",
    )
    .public()
    .errors(&[UNAUTHORIZED, CHANGE_REFUSED])
    .special(Special::CommitFounding);
);
