//! Creates, opens, suspends and settles markets, one by one or for a whole event.
//!
//! - One market: `catalogue`, `trading`, `results`.
//! - A whole event: `matches`, `scores`, `moves`, `feeds`.
//! - What keeps a market shut: `rests`, `related`, `proposals`.

mod catalogue;
mod feeds;
mod matches;
mod moves;
mod proposals;
mod related;
mod rests;
mod results;
mod scores;
mod trading;
mod views;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub use self::views::{PendingResult, WrongResult};
pub(crate) use self::{
    catalogue::{put_event, require_own_names, update_market},
    feeds::Heartbeats,
    matches::rule_out,
    proposals::{Proposal, Proposals, Proposed, require_no_proposal, shut_for, told_by},
    rests::{amount_at_stake, winners},
    results::finalise,
    trading::{begin_reconciliation, reconciliation_step, set_missed_start, start, suspend, transition, turn_in_play},
};
use self::{moves::Move, related::News, rests::Pending};
use crate::domain::{
    containers::buckets::Buckets,
    listing::events::Event,
    market::{Changes, Market},
    matches::MatchAction,
    sportsbook,
    types::{EventId, MarketId, Refusal, StaffId},
};

/// Each part is copied on its first write after a freeze.
#[derive(Clone, Debug, Default)]
pub struct Lifecycle {
    /// What related markets have revealed about each market.
    pub(crate) news: Arc<BTreeMap<MarketId, Vec<News>>>,
    /// The results that rest.
    pub(crate) pending: Arc<BTreeMap<MarketId, Pending>>,
    /// The markets whose result was reported and then taken back, until they open again.
    pub(crate) revealed: Arc<BTreeSet<MarketId>>,
    /// The matches whose start has changed since they had bets.
    pub(crate) moves: Arc<BTreeMap<EventId, Move>>,
    pub(crate) heartbeats: Arc<Heartbeats>,
    /// The service keys that have changed each event or its markets.
    pub(crate) feeders: Buckets<EventId, Vec<StaffId>>,
    /// The last timeout of each feed that has not disarmed its heartbeat.
    pub(crate) feed_timeouts: BTreeMap<StaffId, u64>,
}

/// What the lifecycle of markets needs from its cell.
pub(crate) trait Host: sportsbook::Host {
    /// Runs a market operation that may advance the epoch, moves its money, and refuses the instructions that it
    /// invalidates.
    fn change_market(
        &mut self,
        id: MarketId,
        act: impl FnOnce(&mut Market, &mut Changes) -> Result<(), Refusal>,
    ) -> Result<(), Refusal>;

    /// Ends a market that has become final. `before` is the market just before, if its orders are to be archived.
    fn retire(&mut self, id: MarketId, before: Option<Arc<Market>>);

    fn proposals(&self) -> &impl Proposals;

    /// Ends the chosen proposals on a whole event.
    fn expire_proposals(&mut self, event: EventId, is_due: impl Fn(&MatchAction) -> bool);

    /// Writes the market's present state to the journal.
    fn record_market(&mut self, id: MarketId);

    fn record_event(&mut self, event: Box<Event>);
}
