//! Tells a call's gateway how long the call spent in a bet delay, so that latencies can leave that time out.

use std::{cell::Cell, pin::Pin};

tokio::task_local! {
    static WAITED_MS: Cell<u64>;
}

/// Adds to the result of the innermost [`observe`] that is being polled, if any.
pub fn note(ms: u64) {
    let _ = WAITED_MS.try_with(|waited| waited.set(waited.get() + ms));
}

/// Runs the call, and also returns the milliseconds that it has [noted](note).
pub async fn observe<T>(call: Pin<&mut impl Future<Output = T>>) -> (T, u64) {
    WAITED_MS.scope(Cell::new(0), async { (call.await, WAITED_MS.with(Cell::get)) }).await
}

/// Passes on the result of an [`observe`], which may have run in another task.
pub fn pass_on<T>((outcome, ms): (T, u64)) -> T {
    note(ms);
    outcome
}
