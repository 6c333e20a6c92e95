//! Determines which requests depend on a cell without a quorum. These must fail fast, because they hold capacity while
//! they wait. All others must be [served](super::availability) as usual.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::{
    api::Request,
    domain::types::{AccountId, MarketId},
};
use stakehold_raft::{CellId, Cells, NodeId, ids::kind};

use super::availability::{Try, decided_in};
use crate::plan::Setup;

/// Refusals that are no further apart are of one outage.
const APART_ELECTIONS: u64 = 4;
/// An outage that has lasted so long is known to the node.
const KNOWN_AFTER_ELECTIONS: u64 = 8;

/// The cells that have no quorum of nodes that are well.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Down {
    pub cells: BTreeSet<CellId>,
    /// There are some, and most replicas of each are gone or have halted: they do not answer even now and then.
    pub surely: bool,
}

/// What a cell that is down means for a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hit {
    Not,
    /// It is carried out, and its answer waits a moment for the cell to hear of that.
    Delayed,
    Refused,
}

#[derive(Clone, Debug)]
pub struct Outages {
    cells: Cells,
    /// The longest election timeout, in virtual microseconds.
    election_us: u64,
    pub down: Down,
    /// When a node began to refuse those who need these cells, and when it last did, in virtual microseconds.
    refusals: BTreeMap<(NodeId, Vec<CellId>), (u64, u64)>,
}

impl Outages {
    pub fn new(setup: &Setup) -> Self {
        Self {
            cells: Cells::new(setup.cells).expect("the plan was checked"),
            election_us: setup.tuning.election_ms.1 * 1_000,
            down: Down::default(),
            refusals: BTreeMap::new(),
        }
    }

    fn wallet(&self, account: AccountId) -> CellId {
        self.cells.cell_of(kind::ACCOUNT, account.0)
    }

    /// The cells without which a call cannot be carried out, first the one that is asked; None if it may need any.
    fn needed(&self, request: &Request) -> Option<Vec<CellId>> {
        use Request as R;
        let of = |market: MarketId| market.cell().map(CellId).into_iter();
        Some(match *request {
            R::Status => Vec::new(),
            R::CreateMarket { ref definition, .. } | R::CreateMarketWith { ref definition, .. } => {
                vec![self.cells.cell_of(kind::EVENT, definition.event.0)]
            }
            R::CancelAll { account, market: None } => vec![self.wallet(account)],
            R::Place { account, market, .. }
            | R::PlaceWith { account, market, .. }
            | R::Replace { account, market, .. }
            | R::ReplaceAll { account, market, .. }
            | R::ReplaceWith { account, market, .. } => of(market).chain([self.wallet(account)]).collect(),
            R::PlaceBatch(ref batch) => of(batch.market).chain([self.wallet(batch.account)]).collect(),
            R::CashOut(ref call) => of(call.market).chain([self.wallet(call.account)]).collect(),
            R::Amend(ref call) => of(call.market).collect(),
            R::Cancel { market, .. }
            | R::CancelAll { market: Some(market), .. }
            | R::SetPersistence { market, .. }
            | R::ListOrders { market: Some(market), .. }
            | R::PageOrders { market: Some(market), .. }
            | R::RemoveRunner { market, .. }
            | R::Finalise { market } => of(market).collect(),
            _ => vec![decided_in(self.cells, request)?],
        })
    }

    pub fn hit(&self, request: &Request) -> Hit {
        let down = &self.down.cells;
        match *request {
            _ if down.is_empty() => Hit::Not,
            _ if self.needed(request).is_none_or(|cells| cells.iter().any(|cell| down.contains(cell))) => Hit::Refused,
            Request::CancelAll { market: None, .. } => Hit::Delayed,
            Request::Cancel { account, .. } | Request::CancelAll { account, .. }
                if down.contains(&self.wallet(account)) =>
            {
                Hit::Delayed
            }
            Request::Amend(ref call) if down.contains(&self.wallet(call.account)) => Hit::Delayed,
            _ => Hit::Not,
        }
    }

    /// Whether the cell that is asked is surely down: there is nobody who could begin anything.
    pub fn is_hopeless(&self, request: &Request) -> bool {
        let asked = || self.needed(request)?.first().copied();
        self.down.surely && asked().is_some_and(|cell| self.down.cells.contains(&cell))
    }

    /// A call is told `now` that nobody leads, and nothing has changed `since`. Whether its node had long been telling
    /// others the same when it came.
    pub fn was_known(&mut self, asked: Try<'_>, since: u64, now: u64) -> bool {
        let Some(cells) = self.needed(asked.request).filter(|_| self.down.surely) else { return false };
        let (first, last) = self.refusals.entry((asked.node, cells)).or_insert((now, now));
        if *first < since || now > *last + APART_ELECTIONS * self.election_us {
            *first = now;
        }
        *last = now;
        asked.at >= *first + KNOWN_AFTER_ELECTIONS * self.election_us
    }
}
