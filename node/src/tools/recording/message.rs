//! What a recording says, in the words of the exchange-stream format: `mcm` messages with the
//! changes of one or several markets. [`json`](super::json) reads them.

use stakehold_actors::domain::types::{RunnerId, Side};

use super::decimal::Micros;

/// One `mcm` message: its changes take effect together.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// When it was published, in milliseconds since the Unix epoch.
    pub published: u64,
    /// None in a heartbeat.
    pub changes: Vec<MarketChange>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MarketChange {
    /// The market's name in the recording, such as `1.170370562`.
    pub market: String,
    /// What follows replaces everything known of the market's offers.
    pub image: bool,
    pub definition: Option<Definition>,
    pub runners: Vec<RunnerChange>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RunnerChange {
    pub runner: u64,
    pub handicap: Micros,
    /// New totals of prices; size zero removes one.
    pub ladders: Sides<(Micros, Micros)>,
    pub best: Sides<Ranked>,
    pub display: Sides<Ranked>,
    pub traded: Traded,
}

impl RunnerChange {
    /// The changes of the table that these offers are recorded in; whole ladders have none.
    pub fn table(&self, offers: Offers) -> Option<&Sides<Ranked>> {
        match offers {
            Offers::All => None,
            Offers::Best => Some(&self.best),
            Offers::Display => Some(&self.display),
        }
    }
}

/// What is said of either side of a runner's book.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Sides<T> {
    /// What backers can take: unmatched lays.
    pub to_back: Vec<T>,
    /// What layers can take: unmatched backs.
    pub to_lay: Vec<T>,
}

impl<T> Default for Sides<T> {
    fn default() -> Self {
        Self { to_back: Vec::new(), to_lay: Vec::new() }
    }
}

impl<T> Sides<T> {
    /// Each with the side of the orders that rest there.
    pub fn by_side(&self) -> [(Side, &[T]); 2] {
        [(Side::Lay, &self.to_back), (Side::Back, &self.to_lay)]
    }
}

/// The ways in which a recording may tell a market's offers, the truest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Offers {
    /// Whole ladders, by price: `atb`, `atl`.
    #[default]
    All,
    /// The best few prices, by rank: `batb`, `batl`.
    Best,
    /// The same as websites show it, with what could be matched across runners: `bdatb`, `bdatl`.
    Display,
}

/// An entry of a table of best offers; size zero takes the rank away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Ranked {
    pub rank: Micros,
    pub price: Micros,
    pub size: Micros,
}

/// What a change says about the volume traded at each price.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum Traded {
    #[default]
    Unchanged,
    /// An empty list: everything known is void.
    Cleared,
    Levels(Vec<(Micros, Micros)>),
}

/// A market's definition, sent whole whenever anything in it changes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Definition {
    pub status: Status,
    pub in_play: bool,
    pub betting_type: String,
    pub market_type: String,
    /// `None` where older recordings do not name one: then it is the classic ladder.
    pub price_ladder: Option<String>,
    pub winners: u16,
    pub complete: bool,
    pub event: String,
    pub event_name: Option<String>,
    pub name: Option<String>,
    /// Commission in basis points.
    pub base_rate_bp: u32,
    pub runners: Vec<RunnerEntry>,
}

/// What is taken for granted where a recording does not say it.
impl Default for Definition {
    fn default() -> Self {
        Self {
            status: Status::Open,
            in_play: false,
            betting_type: "ODDS".into(),
            market_type: String::new(),
            price_ladder: None,
            winners: 1,
            complete: true,
            event: String::new(),
            event_name: None,
            name: None,
            base_rate_bp: 0,
            runners: Vec::new(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Status {
    Inactive,
    Open,
    Suspended,
    Closed,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RunnerEntry {
    pub runner: RunnerId,
    pub handicap: Micros,
    pub status: RunnerStatus,
    /// Thousandths of a percent, below 100 %.
    pub reduction: u32,
    pub name: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RunnerStatus {
    Active,
    Winner,
    Loser,
    Placed,
    Removed,
}
