//! The `mcm` messages of the exchange-stream format, each with changes to one or more markets. [`json`](super::json)
//! parses them.

use stakehold_actors::domain::{
    trading::lines::Handicap,
    types::{RunnerId, Side},
};

use super::decimal::Micros;

/// One `mcm` message: its changes take effect together.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// When it was published, in milliseconds since the Unix epoch.
    pub published: u64,
    /// Empty in a heartbeat.
    pub changes: Vec<MarketChange>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MarketChange {
    /// The market's name in the recording, such as `1.170370562`.
    pub market: String,
    /// Whether this change replaces all of the market's offers.
    pub image: bool,
    pub definition: Option<Definition>,
    pub runners: Vec<RunnerChange>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RunnerChange {
    pub runner: u64,
    pub handicap: Micros,
    /// The new total size at each price. Size zero removes the level.
    pub ladders: Sides<(Micros, Micros)>,
    pub best: Sides<Ranked>,
    pub display: Sides<Ranked>,
    pub traded: Traded,
}

/// A handicap that is on no line is ignored here. The survey then finds the market unsupported.
fn runner_at(selection: RunnerId, handicap: Micros) -> RunnerId {
    Handicap::from_millionths(handicap.0).and_then(|handicap| selection.at(handicap)).unwrap_or(selection)
}

impl RunnerEntry {
    /// The exchange's runner, whose id includes the handicap.
    pub(crate) fn id(&self) -> RunnerId {
        runner_at(self.runner, self.handicap)
    }
}

impl Definition {
    pub(crate) fn has_lines(&self) -> bool {
        self.betting_type == "ASIAN_HANDICAP_DOUBLE_LINE"
    }

    /// Whether it is a line market whose prices have steps of 0.01, as Betfair's do.
    pub(crate) fn has_fine_lines(&self) -> bool {
        self.has_lines() && self.price_ladder.as_deref() == Some("FINEST")
    }
}

impl RunnerChange {
    /// The exchange's runner, whose id includes the handicap.
    pub(crate) fn id(&self) -> RunnerId {
        runner_at(RunnerId(self.runner), self.handicap)
    }

    /// The changes to the ranked table for `offers`. Full ladders have no table.
    pub fn table(&self, offers: Offers) -> Option<&Sides<Ranked>> {
        match offers {
            Offers::All => None,
            Offers::Best => Some(&self.best),
            Offers::Display => Some(&self.display),
        }
    }
}

/// Entries for both sides of a runner's book.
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
    /// Each list, with the side of its resting orders.
    pub(crate) fn by_side(&self) -> [(Side, &[T]); 2] {
        [(Side::Lay, &self.to_back), (Side::Back, &self.to_lay)]
    }
}

/// The forms in which offers can be recorded, most accurate first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Offers {
    /// Whole ladders, by price: `atb`, `atl`.
    #[default]
    All,
    /// The best few prices, by rank: `batb`, `batl`.
    Best,
    /// The best few prices as websites display them, including virtual cross-runner offers: `bdatb`, `bdatl`.
    Display,
}

/// An entry of a best-offer table. Size zero removes the rank.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Ranked {
    pub rank: Micros,
    pub price: Micros,
    pub size: Micros,
}

/// A change to the volume traded at each price.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum Traded {
    #[default]
    Unchanged,
    /// An empty list, which resets the runner's traded volume.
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
    /// `None` in older recordings, and means the classic ladder.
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

/// The values assumed for fields that a recording omits.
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
