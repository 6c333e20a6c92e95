//! The front ends' interface to the ledger log, and the limits on its public routes.

use std::{
    net::IpAddr,
    ops::{Range, RangeInclusive},
    sync::{Arc, OnceLock},
};

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::ApiError,
    domain::types::{AccountId, OrderId, TicketId},
};
use stakehold_raft::{CellId, machine::Stamp};

use super::{
    Api,
    limits::{Buckets, InFlight, Permit},
};
use crate::protocol::json::log::{CellLog, OrderReceipt};

/// Requests a second, and at once, from one address without a token.
const PUBLIC_RATE: u32 = 200;
const PUBLIC_BURST: u32 = 1_000;
/// Addresses share this many buckets, which bounds their memory.
const PUBLIC_BUCKETS: u64 = 4_096;
/// Requests without a token that a node serves at a time.
const PUBLIC_IN_FLIGHT_MAX: usize = 64;

/// Checks no rights.
pub(crate) trait LogSource: Send + Sync + 'static {
    /// Asks the cell's leader.
    fn ask(&self, cell: CellId, query: LogQuery) -> BoxFuture<'static, Result<LogAnswer, LogError>>;

    fn gauges(&self) -> LogGauges;
}

/// Nodes exchange this and the next two types as postcard: append variants only.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum LogQuery {
    Status,
    Checkpoint,
    /// Part of one tile.
    Hashes {
        level: u8,
        range: Range<u64>,
    },
    /// Part of one tile. The answer may end early.
    Leaves(Range<u64>),
    Record {
        index: u64,
    },
    /// The order's records with this stamp, from the leaf `from` on.
    Receipt {
        order: OrderId,
        at: Stamp,
        from: u64,
    },
    /// The ticket's first record with a stamp in this range.
    TicketReceipt {
        ticket: TicketId,
        within: RangeInclusive<Stamp>,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum LogAnswer {
    Status(CellLog),
    Bytes(Vec<u8>),
    Leaves(Vec<String>),
    Receipt(OrderReceipt),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum LogError {
    #[error("The ledger log is off: {0}.")]
    Off(String),
    #[error("The cell was restored from a backup, and signs nothing until `stakehold ctl log reopen`.")]
    Restored,
    #[error("No published checkpoint covers this yet ({0}); try again.")]
    Pending(String),
    #[error("{0}")]
    NotFound(String),
    #[error(transparent)]
    Api(#[from] ApiError),
}

impl LogError {
    pub fn without_key() -> Self {
        Self::Off("the cell's leader has no `log.key`".into())
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogGauges {
    /// The longest time for which a cell that this node leads has had no checkpoint of its whole journal.
    pub checkpoint_age_ms: u64,
    pub leaves_hashed: u64,
    pub witness_failures: u64,
}

pub(super) struct LogService {
    source: OnceLock<Arc<dyn LogSource>>,
    buckets: Buckets,
    in_flight: InFlight,
}

impl Default for LogService {
    fn default() -> Self {
        let (buckets, in_flight) = (Buckets::new(PUBLIC_RATE, PUBLIC_BURST), InFlight::new(PUBLIC_IN_FLIGHT_MAX));
        Self { source: OnceLock::new(), buckets, in_flight }
    }
}

impl Api {
    pub(crate) fn use_ledger_log(&self, source: Arc<dyn LogSource>) {
        self.metrics.watch_ledger_log(self.ledger_log.source.get_or_init(|| source));
    }

    pub(in crate::frontend) fn ledger_log(&self) -> Result<&dyn LogSource, LogError> {
        self.ledger_log.source.get().map(Arc::as_ref).ok_or_else(LogError::without_key)
    }

    /// Charges a request that has no token to its address. An IPv6 address counts as its /64 network.
    pub(in crate::frontend) fn admit_to_log(&self, address: IpAddr, cost: u32) -> Result<Permit<'_>, ApiError> {
        let network = match address.to_canonical() {
            IpAddr::V4(address) => address.to_bits().into(),
            IpAddr::V6(address) => (address.to_bits() >> 64) as u64,
        };
        let bucket = AccountId(xxhash_rust::xxh3::xxh3_64(&network.to_le_bytes()) % PUBLIC_BUCKETS);
        let busy = |retry_after_ms| ApiError::Busy { retry_after_ms };
        self.ledger_log.buckets.take(bucket, cost, self.clock.monotonic_ns() / 1_000_000).map_err(busy)?;
        self.ledger_log.in_flight.enter(1).ok_or(busy(100))
    }
}
