//! Real processes join and leave a cluster while bets flow.

mod admission;
mod autoscale;
mod commands;
mod growth;
mod load;
mod site;

use std::time::Duration;

use tokio::time::{sleep, timeout};

/// Fails a test that would otherwise hang.
async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let wait = async {
        while !holds().await {
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(Duration::from_secs(240), wait).await.unwrap_or_else(|_| panic!("timed out: {what}"));
}
