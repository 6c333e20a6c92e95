//! A client's address behind trusted proxies, and the limit on its connections.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    net::{IpAddr, Ipv6Addr, SocketAddr},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hyper::HeaderMap;
use ipnet::IpNet;
use stakehold_actors::domain::types::AccountId;

use super::Api;

/// The key under which an address is limited. An IPv6 address counts as its /64.
pub(super) fn key(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address @ IpAddr::V4(_) => address,
    }
}

/// The number under which an address has an account's limits. No account can have it.
pub(super) fn stand_in(address: IpAddr) -> AccountId {
    AccountId(match key(address) {
        IpAddr::V4(address) => 1 << 61 | u64::from(address.to_bits()),
        IpAddr::V6(address) => 1 << 63 | (address.to_bits() >> 64) as u64,
    })
}

fn is_in(networks: &[IpNet], address: IpAddr) -> bool {
    networks.iter().any(|network| network.contains(&address.to_canonical()))
}

/// Follows `X-Forwarded-For` from the right while the hops are trusted. Anything further left is the client's own text.
fn client_address(trusted: &[IpNet], peer: IpAddr, headers: &HeaderMap) -> IpAddr {
    if !is_in(trusted, peer) {
        return peer;
    }
    let values = headers.get_all("x-forwarded-for").into_iter().rev();
    let hops = values.flat_map(|value| value.as_bytes().rsplit(|byte| *byte == b',')).map_while(|hop| {
        let hop = str::from_utf8(hop).ok()?.trim();
        hop.parse().ok().or_else(|| hop.parse::<SocketAddr>().ok().map(|address| address.ip()))
    });
    let mut client = peer;
    for hop in hops {
        client = hop;
        if !is_in(trusted, hop) {
            break;
        }
    }
    client
}

#[derive(Debug, Default)]
pub(super) struct OpenConnections(Mutex<BTreeMap<IpAddr, usize>>);

impl OpenConnections {
    fn counts(&self) -> MutexGuard<'_, BTreeMap<IpAddr, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Counts a connection against its address until it is dropped.
#[derive(Debug)]
pub(crate) struct AddressSlot(Option<(Arc<OpenConnections>, IpAddr)>);

impl Drop for AddressSlot {
    fn drop(&mut self) {
        let Some((open, address)) = &self.0 else { return };
        if let Entry::Occupied(mut count) = open.counts().entry(*address) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}

impl Api {
    pub(in crate::frontend) fn client_address(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        client_address(&self.access().trusted_proxies, peer, headers)
    }

    /// `None` if the address has all the connections that it may have.
    pub(in crate::frontend) fn admit_connection(&self, peer: IpAddr) -> Option<AddressSlot> {
        let access = self.access();
        if access.connections_per_address == 0 || is_in(&access.trusted_proxies, peer) {
            return Some(AddressSlot(None));
        }
        let mut counts = self.addresses.counts();
        let count = counts.entry(key(peer)).or_default();
        (*count < access.connections_per_address).then(|| {
            *count += 1;
            AddressSlot(Some((self.addresses.clone(), key(peer))))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_client_is_the_rightmost_hop_that_is_not_trusted() {
        let trusted = ["10.0.0.0/24".parse().unwrap()];
        let cases: [(&str, &[&str], &str); 7] = [
            ("10.0.0.5", &["192.0.2.1, 198.51.100.7"], "198.51.100.7"),
            ("::ffff:10.0.0.5", &["192.0.2.1", "198.51.100.7:443,10.0.0.6"], "198.51.100.7"),
            ("10.0.0.5", &["[2001:db8::1]:80"], "2001:db8::1"),
            ("10.0.0.5", &["192.0.2.1, unknown"], "10.0.0.5"),
            ("10.0.0.5", &["10.0.0.7"], "10.0.0.7"),
            ("10.0.0.5", &[], "10.0.0.5"),
            ("203.0.113.9", &["192.0.2.1"], "203.0.113.9"),
        ];
        for (peer, values, client) in cases {
            let mut headers = HeaderMap::new();
            for value in values {
                headers.append("x-forwarded-for", value.parse().unwrap());
            }
            assert_eq!(client_address(&trusted, peer.parse().unwrap(), &headers).to_string(), client);
        }
    }
}
