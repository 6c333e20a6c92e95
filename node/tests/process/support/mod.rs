//! What the tests share.
//!
//! - [`exchange`]: a cluster with customers and staff. [`site`]: nodes that an operator starts one by one.
//! - [`client`], [`sse`], [`metrics`]: HTTP calls, event streams and scrapes.
//! - [`load`]: bets in the background. [`store`]: a backup and its shipper.
//! - [`machine`]: keeps the tests that need the whole machine apart from the others.

pub mod client;
pub mod exchange;
pub mod load;
pub mod machine;
pub mod metrics;
pub mod site;
pub mod sse;
pub mod store;

use std::{path::Path, time::Duration};

use stakehold_actors::domain::types::{EventId, MarketDefinition, Minor};
use tokio::time::{sleep, timeout};

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_stakehold");

/// The program, for a test that is about to start nodes. Waits for a [share](machine::share) of the machine.
pub fn program() -> &'static Path {
    machine::share();
    Path::new(PROGRAM)
}

/// Fails a test that would otherwise hang.
pub async fn in_time<T>(what: &str, work: impl Future<Output = T>) -> T {
    timeout(Duration::from_secs(240), work).await.unwrap_or_else(|_| panic!("timed out: {what}"))
}

/// Polls until there is a value.
pub async fn found<T>(what: &str, mut find: impl AsyncFnMut() -> Option<T>) -> T {
    in_time(what, async {
        loop {
            match find().await {
                Some(value) => return value,
                None => sleep(Duration::from_millis(100)).await,
            }
        }
    })
    .await
}

/// Polls until the condition holds.
pub async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    found(what, async || holds().await.then_some(())).await;
}

/// A win market with two runners.
pub fn two_runners(event_name: &str) -> MarketDefinition {
    MarketDefinition {
        max_stake: Minor(100_000),
        ..MarketDefinition::win(EventId(7), event_name, (1..=2).map(|id| (id, format!("runner {id}"))))
    }
}
