//! What a subject can do beyond its own state while the cell applies an input.

use std::ops::DerefMut;

use stakehold_raft::machine::Stamp;

use super::Base;
use crate::domain::{
    acts::{ActOutcome, Deed},
    types::{Actor, MarketId},
};

/// The application of one command, message or deadline.
///
/// It gives a subject the [`Base`], and those operations of the cell that have outputs. Each subject extends it by a
/// `Host` trait for its own records and messages. All calls take effect at once, so outputs keep their order.
pub(crate) trait Turn: DerefMut<Target = Base> {
    fn now(&self) -> Stamp;

    fn mandate(&self) -> &Mandate;

    /// Writes an act that involves no approval to the journal and the list of acts.
    fn record_act(&mut self, actor: Actor, reason: String, deed: Deed, outcome: ActOutcome);
}

/// What the commands around the running one have said about it.
#[derive(Default)]
pub(crate) struct Mandate {
    /// `None` is the operator.
    pub actor: Option<Actor>,
    pub is_approved: bool,
    /// See [`Command::Resting`](crate::domain::command::Command::Resting).
    pub rest_s: Option<u32>,
    /// The markets whose prices a test has found to conflict with the new ones.
    pub conflicts: Option<Vec<MarketId>>,
}
