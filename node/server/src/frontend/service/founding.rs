//! The front ends' interface for `stakehold found`.

use futures::future::BoxFuture;

use crate::protocol::{json::founding::FoundingState, problem::Problem};

/// A founder that can be told to found its cluster.
pub(crate) trait Founder: Send + Sync + 'static {
    /// Whether this is the operator's token of the founding record. An empty node knows no other.
    fn accepts(&self, token: &str) -> bool;

    /// Asks all founders whether they have data. If none has, [`commit`](Self::commit) is allowed for a minute.
    fn prepare(&self) -> BoxFuture<'static, FoundingState>;

    /// Restarts the node with a founding permit.
    fn commit(&self) -> BoxFuture<'static, Result<(), Problem>>;
}
