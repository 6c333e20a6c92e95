//! The memory budget for request bodies that are being received.

use std::{sync::Arc, time::Duration};

use stakehold_actors::api::Principal;

use super::limits::{InFlight, Limits, Permit, Share, Shares};

/// The operator has a separate budget, so that accounts' uploads cannot prevent the suspension of a market.
#[derive(Debug)]
pub(in crate::frontend) struct Uploads {
    accounts: InFlight,
    shares: Arc<Shares>,
    operator: InFlight,
    pub bytes_max: usize,
    pub time: Duration,
}

impl Uploads {
    pub fn new(limits: &Limits) -> Self {
        let all = limits.body_bytes_in_flight_max;
        Self {
            accounts: InFlight::new(all),
            shares: Shares::new(all / 4),
            operator: InFlight::new(all),
            bytes_max: limits.body_bytes_max,
            time: limits.body_time,
        }
    }

    /// Bytes currently reserved by accounts.
    #[cfg(test)]
    pub fn of_accounts(&self) -> usize {
        self.accounts.now()
    }

    pub fn reserve(&self, who: Principal, bytes: usize) -> Option<(Permit<'_>, Option<Share>)> {
        Some(match who {
            Principal::Account(account) => (self.accounts.enter(bytes)?, Some(self.shares.enter(account, bytes)?)),
            Principal::Operator | Principal::Staff { .. } => (self.operator.enter(bytes)?, None),
        })
    }
}
