//! An account's results in settled markets as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    reads::cleared::{ClearedAmounts, ClearedMarket as ApiCleared},
    types::{EventId, MarketId, Minor},
};
use utoipa::ToSchema;

/// The account gains `net - commission`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClearedMarket {
    #[schema(value_type = u64)]
    pub market: MarketId,
    #[schema(value_type = u64)]
    pub event: EventId,
    pub event_name: String,
    pub name: String,
    /// 1 for the first result, and one more for each correction.
    pub settlement: u32,
    /// When the market paid this account.
    pub settled_at: u64,
    /// The whole result before commission, not a correction's difference.
    #[schema(value_type = i64)]
    pub net: Minor,
    #[schema(value_type = i64)]
    pub commission: Minor,
    /// Continues the list after this result.
    pub cursor: String,
}

impl From<ApiCleared> for ClearedMarket {
    fn from(ApiCleared { key, event, event_name, name, settlement, amounts }: ApiCleared) -> Self {
        Self {
            market: key.market,
            event,
            event_name,
            name,
            settlement,
            settled_at: key.settled_at,
            net: amounts.net,
            commission: amounts.commission,
            cursor: key.to_string(),
        }
    }
}

impl ClearedMarket {
    /// `None` if the cursor is malformed.
    pub(crate) fn into_result(self) -> Option<ApiCleared> {
        let Self { event, event_name, name, settlement, net, commission, cursor, .. } = self;
        let amounts = ClearedAmounts { net, commission };
        Some(ApiCleared { key: cursor.parse().ok()?, event, event_name, name, settlement, amounts })
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClearedMarkets {
    /// Newest first.
    pub markets: Vec<ClearedMarket>,
    /// The `cursor` of the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Cleared {
    /// `null` if the account has no result in the market.
    pub cleared: Option<ClearedMarket>,
}
