//! Each address's budget of failed logins, by the generic cell rate algorithm. An IPv6 address counts as its /64.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Mutex, PoisonError},
};

use crate::frontend::service::clients::key;

/// Ten failures a minute.
const INTERVAL_MS: u64 = 6_000;
const BURST: u64 = 30;
const ADDRESSES_MAX: usize = 65_536;

/// When each address has its whole budget again.
#[derive(Default)]
pub(super) struct Addresses(Mutex<BTreeMap<IpAddr, u64>>);

impl Addresses {
    /// Charges a failure in advance, if the address can afford it.
    pub fn charge(&self, address: IpAddr, now_ms: u64) -> bool {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() >= ADDRESSES_MAX {
            all.retain(|_, full_at| *full_at > now_ms);
            // Makes enough room that this scan stays rare.
            while all.len() > ADDRESSES_MAX * 7 / 8 {
                all.pop_last();
            }
        }
        let full_at = all.entry(key(address)).or_default();
        let next = now_ms.max(*full_at) + INTERVAL_MS;
        let can_afford = next <= now_ms + BURST * INTERVAL_MS;
        if can_afford {
            *full_at = next;
        }
        can_afford
    }

    pub fn can_afford(&self, address: IpAddr, now_ms: u64) -> bool {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(&key(address)).is_none_or(|full_at| full_at + INTERVAL_MS <= now_ms + BURST * INTERVAL_MS)
    }

    pub fn refund(&self, address: IpAddr) {
        if let Some(full_at) = self.0.lock().unwrap_or_else(PoisonError::into_inner).get_mut(&key(address)) {
            *full_at = full_at.saturating_sub(INTERVAL_MS);
        }
    }
}
