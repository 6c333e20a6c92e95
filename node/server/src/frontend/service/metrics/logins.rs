//! Counts of logins by outcome, and of acts that were not recorded.

use std::{
    fmt,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use super::Encoder;

#[derive(Debug, Default)]
pub(crate) struct LoginMetrics {
    pub accepted: AtomicU64,
    pub denied: AtomicU64,
    pub shed: AtomicU64,
    pub unrecorded_acts: AtomicU64,
}

impl LoginMetrics {
    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        let unrecorded = self.unrecorded_acts.load(Relaxed);
        to.counter("acts_unrecorded", "Administrative acts that only the log has, since cell 0 was down", unrecorded)?;
        to.counter("logins_accepted", "Logins that opened a session", self.accepted.load(Relaxed))?;
        to.counter("logins_denied", "Logins with wrong credentials or during a lock-out", self.denied.load(Relaxed))?;
        to.counter("logins_shed", "Logins that a limit or an outage left unchecked", self.shed.load(Relaxed))
    }
}
