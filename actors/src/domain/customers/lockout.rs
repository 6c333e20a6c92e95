//! Exponential lock-out. Known and unknown networks count apart, so a stranger cannot lock the owner out at home.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::credentials::Network;

const FAILURES_TO_LOCK: u32 = 5;
const LOCK_MS_MIN: u64 = 60_000;
const LOCK_MS_MAX: u64 = 3_600_000;
const NETWORKS_MAX: usize = 8;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Lockout {
    /// Those of the latest logins, newest first.
    networks: Vec<Network>,
    known: Failures,
    unknown: Failures,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Failures {
    count: u32,
    locked_until: Stamp,
}

impl Lockout {
    /// Counts an attempt as failed. While the network is locked, counts nothing and returns false.
    pub fn admit(&mut self, network: Network, now: Stamp) -> bool {
        let failures = self.failures(network);
        if now < failures.locked_until {
            return false;
        }
        failures.count = failures.count.saturating_add(1);
        if let Some(doublings) = failures.count.checked_sub(FAILURES_TO_LOCK) {
            let lock_ms = LOCK_MS_MIN.saturating_mul(2_u64.saturating_pow(doublings)).min(LOCK_MS_MAX);
            failures.locked_until = now.saturating_add(lock_ms);
        }
        true
    }

    /// Resets only the network's own count, so that the owner's logins give a stranger no further guesses.
    pub fn succeed(&mut self, network: Network) {
        *self.failures(network) = Failures::default();
        self.networks.retain(|known| *known != network);
        self.networks.insert(0, network);
        self.networks.truncate(NETWORKS_MAX);
    }

    /// The same networks, and no failures.
    pub fn lifted(&self) -> Self {
        Self { networks: self.networks.clone(), ..Self::default() }
    }

    /// False before the first login, when no network is known.
    pub fn is_new(&self, network: Network) -> bool {
        !self.networks.is_empty() && !self.networks.contains(&network)
    }

    pub fn locked_until(&self) -> Stamp {
        self.known.locked_until.max(self.unknown.locked_until)
    }

    fn failures(&mut self, network: Network) -> &mut Failures {
        if self.networks.contains(&network) { &mut self.known } else { &mut self.unknown }
    }
}
