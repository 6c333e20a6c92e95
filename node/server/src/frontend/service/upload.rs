//! The memory budget for request bodies that are being received.

use std::{net::IpAddr, sync::Arc, time::Duration};

use stakehold_actors::{api::Principal, domain::types::AccountId};

use super::{
    clients::stand_in,
    limits::{InFlight, Limits, Permit, Share, Shares},
};

/// One address may use this part of an anonymous purpose's share.
const ADDRESS_ONE_IN: usize = 16;

/// The operator has a separate budget, so that accounts' uploads cannot prevent the suspension of a market.
#[derive(Debug)]
pub(in crate::frontend) struct Uploads {
    accounts: InFlight,
    shares: Arc<Shares>,
    /// By [`Purpose`].
    addresses: [Arc<Shares>; 3],
    operator: InFlight,
    pub bytes_max: usize,
    pub time: Duration,
}

#[derive(Clone, Copy)]
pub(in crate::frontend) enum Sender {
    Known(Principal),
    Anonymous(Purpose, IpAddr),
}

/// Each has the share of one account.
#[derive(Clone, Copy)]
pub(in crate::frontend) enum Purpose {
    Login,
    Webhook,
    /// A call that was not admitted, and whose body is read only for its id.
    Rejected,
}

pub(in crate::frontend) type Reservation<'a> = (Permit<'a>, [Option<Share>; 2]);

impl Uploads {
    pub fn new(limits: &Limits) -> Self {
        let all = limits.body_bytes_in_flight_max;
        Self {
            accounts: InFlight::new(all),
            shares: Shares::new(all / 4),
            addresses: std::array::from_fn(|_| Shares::new(all / 4 / ADDRESS_ONE_IN)),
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

    pub fn reserve(&self, sender: Sender, bytes: usize) -> Option<Reservation<'_>> {
        let (account, of_address) = match sender {
            Sender::Known(Principal::Account(account)) => (account, None),
            Sender::Known(Principal::Operator | Principal::Staff { .. }) => {
                return Some((self.operator.enter(bytes)?, [None, None]));
            }
            // No account can have this number.
            Sender::Anonymous(purpose, address) => (
                AccountId(u64::MAX - purpose as u64),
                Some(self.addresses[purpose as usize].enter(stand_in(address), bytes)?),
            ),
        };
        Some((self.accounts.enter(bytes)?, [Some(self.shares.enter(account, bytes)?), of_address]))
    }
}
