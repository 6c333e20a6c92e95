//! What the front ends' tests run against: a real one-node exchange in memory, behind a [`Tap`].
//!
//! - `exchange`: starts that exchange, with the accounts, market and orders that the constants here name.
//! - `tap`: records calls, and injects answers, delays and failures. [`feed`] and [`journal`] do that for streams.
//! - [`served`]: the HTTP front end on loopback.
//! - [`samples`]: responses to inject, in which every optional field has a value.
//! - [`backup`], [`forecast`], [`members`]: stand-ins for the parts of a node outside the exchange.

pub mod backup;
mod exchange;
pub mod feed;
pub mod forecast;
pub mod journal;
pub mod members;
pub mod samples;
pub mod served;
mod tap;

use std::sync::atomic::{AtomicU64, Ordering};

use stakehold_actors::domain::types::{AccountId, MarketId, OrderId};
use stakehold_raft::seam::{Clock, Entropy};

pub use self::tap::{Lease, Tap};

/// When every test begins, in milliseconds since the Unix epoch.
pub const START_MS: u64 = 1_700_000_000_000;
/// An open market of event 1, with runners 1 and 2.
pub const MARKET: MarketId = MarketId(100_001_024);
/// An account with 100.00 available.
pub const ADA: AccountId = AccountId(7);
/// Ada backs runner 1 with 10.00 at 3.50, of which 3.00 is matched at 3.55.
pub const ORDER: OrderId = OrderId(1 << 40 | 2);
pub const OPERATOR_TOKEN: &str = "sh_op_00000000000000000000000000000000000000000000000000000000000000aa";
pub const ADA_TOKEN: &str = "sh_acct_7_00000000000000000000000000000000000000000000000000000000000000bb";

/// A clock that a test sets.
#[derive(Debug, Default)]
pub struct ManualClock {
    pub passed_ms: AtomicU64,
    /// Wall-clock time when `passed_ms` is 0.
    pub set_to_ms: AtomicU64,
}

impl Clock for ManualClock {
    fn now_ms(&self) -> u64 {
        self.set_to_ms.load(Ordering::Relaxed) + self.passed_ms.load(Ordering::Relaxed)
    }
    fn monotonic_ns(&self) -> u64 {
        self.passed_ms.load(Ordering::Relaxed) * 1_000_000
    }
}

/// Deterministic entropy that never repeats a value.
#[derive(Debug, Default)]
pub struct Counting(pub AtomicU64);

impl Entropy for Counting {
    fn next_u64(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }
}
