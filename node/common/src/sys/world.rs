//! Production implementations of the seam's clock, entropy and fatal error handler, and the runtime. The disk is
//! `stakehold_raft::disk::RealDisk`, and the network is the server's `Mesh`.
#![expect(clippy::disallowed_methods, reason = "this module implements the seam's clock")]

use std::{
    fmt,
    pin::{Pin, pin},
    sync::Mutex,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use rand::{TryRng, rngs::SysRng};
use rustix::time::{ClockId, clock_gettime};
use stakehold_raft::seam::{Clock, Entropy, Fate};
use tokio::sync::mpsc;

/// The machine's clock.
#[derive(Clone, Copy, Debug)]
pub struct SystemClock {
    since: Instant,
}

impl Default for SystemClock {
    fn default() -> Self {
        Self { since: Instant::now() }
    }
}

impl Clock for SystemClock {
    fn now_ms(&self) -> u64 {
        // A clock before 1970 has not been set yet.
        SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_millis() as u64)
    }

    fn monotonic_ns(&self) -> u64 {
        self.since.elapsed().as_nanos() as u64
    }

    fn busy_ns(&self) -> u64 {
        let used = clock_gettime(ClockId::ThreadCPUTime);
        used.tv_sec.unsigned_abs() * 1_000_000_000 + used.tv_nsec.unsigned_abs()
    }
}

/// The operating system's random number generator, used for tokens and cluster ids.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemEntropy;

impl Entropy for SystemEntropy {
    /// # Panics
    /// If the generator fails. A fallback could produce guessable tokens.
    fn next_u64(&self) -> u64 {
        SysRng.try_next_u64().expect("the operating system gives randomness")
    }
}

/// Reports a fatal error to the task that runs the node, which then stops it. Under `serve` the process exits; under
/// `dev` the other nodes continue.
pub struct NodeFate {
    sender: Mutex<Option<mpsc::Sender<String>>>,
}

impl fmt::Debug for NodeFate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeFate").finish_non_exhaustive()
    }
}

impl NodeFate {
    /// Also returns the receiver of the error. Only the first error is delivered.
    pub fn new() -> (Self, mpsc::Receiver<String>) {
        let (sender, receiver) = mpsc::channel(1);
        (Self { sender: Mutex::new(Some(sender)) }, receiver)
    }
}

impl Fate for NodeFate {
    fn end(&self, reason: &str) {
        tracing::error!(reason, "the node may not go on");
        let sender = self.sender.lock().unwrap_or_else(std::sync::PoisonError::into_inner).take();
        if let Some(sender) = sender {
            // The channel has capacity for this message. If the receiver is gone, the node has already stopped.
            let _ = sender.try_send(reason.to_string());
        }
    }
}

/// Task polls between I/O polls on a busy node: about 1 ms of work. Input that arrives meanwhile is handled as one
/// batch. With tokio's default of 61, a bet costs 3 % more.
pub const EVENT_INTERVAL: u32 = 200;

/// Runs `work` on a single-threaded runtime. The actors rely on its order of tasks.
pub fn on_runtime<T>(work: impl Future<Output = T>) -> T {
    let mut output = None;
    block_on(pin!(async { output = Some(work.await) }));
    output.expect("the work has ended")
}

/// Not generic, or the scheduler's loop would be compiled in the caller's crate, which `release` does not optimise.
#[inline(never)]
fn block_on(work: Pin<&mut dyn Future<Output = ()>>) {
    runtime().expect("the system gives a runtime").block_on(work);
}

pub(super) fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().event_interval(EVENT_INTERVAL).build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_passes_and_randomness_differs() {
        let clock = SystemClock::default();
        assert!(clock.now_ms() > 1_700_000_000_000);
        let before = clock.monotonic_ns();
        assert!(clock.monotonic_ns() >= before);
        assert_ne!(SystemEntropy.next_u64(), SystemEntropy.next_u64());
    }

    #[test]
    fn only_the_first_fatal_error_is_delivered() {
        let (fate, mut reasons) = NodeFate::new();
        fate.end("an fsync failed");
        fate.end("and then everything else did");
        assert_eq!(reasons.try_recv().unwrap(), "an fsync failed");
        assert!(reasons.try_recv().is_err());
    }
}
