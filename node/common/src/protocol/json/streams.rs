//! The items of streams other than [journal records](super::events), and stream tickets.

use serde::{Deserialize, Serialize};
use stakehold_actors::{api::MarketDelta, domain::listing::catalogue::MarketState};
use utoipa::ToSchema;

use super::{
    all,
    books::{Book, Delta},
    events::JournalEvent,
    market_data::PublicTrade,
    markets::Market,
};
use crate::protocol::feed::Image;

/// The `data` of one server-sent event on `/v1/stream`. The event's name tells which.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub enum StreamItem {
    Image(FeedImage),
    Delta(FeedDelta),
    Event(JournalEvent),
    Heartbeat(StreamHeartbeat),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FeedImage {
    #[serde(flatten)]
    pub book: Book,
    /// The market at its latest version, with non-runners and result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub definition: Option<Box<Market>>,
    /// If this image replaces deltas that the client has not received: their trades, oldest first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trades: Option<Vec<PublicTrade>>,
    /// False if `trades` lacks some.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trades_complete: Option<bool>,
}

impl From<Image> for FeedImage {
    fn from(Image { book, definition, missed }: Image) -> Self {
        let (trades, trades_complete) = missed.map(|missed| (all(missed.trades), missed.complete)).unzip();
        Self { book: book.into(), definition: definition.map(|state| Box::new(state.into())), trades, trades_complete }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FeedDelta {
    #[serde(flatten)]
    pub delta: Delta,
    /// The market, if this change raised its version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub definition: Option<Box<Market>>,
}

impl FeedDelta {
    pub fn new(delta: &MarketDelta, definition: Option<&MarketState>) -> Self {
        Self { delta: delta.clone().into(), definition: definition.map(|state| Box::new(state.clone().into())) }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StreamHeartbeat {
    /// The node's time.
    pub at: u64,
    /// The cells that the node cannot read at present. Their events follow when it can.
    pub stalled: Vec<u16>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StreamTicket {
    /// Pass it as `?ticket=` to any stream on any node.
    pub ticket: String,
    /// Streams that are open by then stay open.
    pub expires: u64,
}
