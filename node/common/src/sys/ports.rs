//! Loopback ports that stay reserved while no process listens on them.
//!
//! Binding port 0 and closing the socket reserves nothing: the kernel can hand the port out again at once. Instead,
//! ports outside the ephemeral range are divided into aligned blocks, and a UDP socket on a block's first port is its
//! lock. The lock holds across threads and processes, and the kernel releases it when its owner dies.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    ops::RangeInclusive,
};

use tokio::net::TcpSocket;

/// The lock and the ports that it guards.
const BLOCK: u16 = 1 + Ports::COUNT;
/// The search starts here, and wraps around to [`LOWEST`]. Both are multiples of [`BLOCK`].
const START: u16 = 25_000;
const LOWEST: u16 = 1_024;
/// Covers the default ephemeral ranges of Linux, macOS and FreeBSD.
const USUAL_EPHEMERAL: RangeInclusive<u16> = 10_000..=u16::MAX;

/// [`Ports::COUNT`] consecutive ports, each for both TCP and UDP, reserved until this is dropped.
#[derive(Debug)]
pub struct Ports {
    first: u16,
    _lock: UdpSocket,
}

impl Ports {
    pub const COUNT: u16 = 3;

    /// # Errors
    /// When no block is free, or no socket can be opened.
    pub fn reserve() -> io::Result<Self> {
        let taken = |tried: &io::Result<Self>| tried.as_ref().is_err_and(|e| e.kind() == io::ErrorKind::AddrInUse);
        let free = blocks(&ephemeral()).into_iter().map(Self::lock).find(|tried| !taken(tried));
        free.unwrap_or(Err(io::ErrorKind::AddrInUse.into()))
    }

    pub fn first(&self) -> u16 {
        self.first
    }

    /// # Panics
    /// When `index` is not below [`Ports::COUNT`].
    pub fn address(&self, index: u16) -> SocketAddr {
        assert!(index < Self::COUNT, "port {index} of this block is not reserved");
        (Ipv4Addr::LOCALHOST, self.first + index).into()
    }

    fn lock(block: u16) -> io::Result<Self> {
        let ports = Self { first: block + 1, _lock: UdpSocket::bind((Ipv4Addr::LOCALHOST, block))? };
        // Other programs do not take the lock.
        for address in (0..Self::COUNT).map(|index| ports.address(index)) {
            let tcp = TcpSocket::new_v4()?;
            tcp.set_reuseaddr(true)?;
            tcp.bind(address)?;
            UdpSocket::bind(address)?;
        }
        Ok(ports)
    }
}

/// The first port of every block. Blocks in the ephemeral range come last, for systems where it covers all ports.
fn blocks(ephemeral: &RangeInclusive<u16>) -> Vec<u16> {
    let mut blocks: Vec<u16> = (START..=u16::MAX).chain(LOWEST..START).step_by(BLOCK.into()).collect();
    blocks.sort_by_key(|block| block <= ephemeral.end() && block + Ports::COUNT >= *ephemeral.start());
    blocks
}

fn ephemeral() -> RangeInclusive<u16> {
    #[cfg(target_os = "linux")]
    if let Ok(text) = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range")
        && let [Ok(low), Ok(high)] = text.split_whitespace().map(str::parse).collect::<Vec<_>>()[..]
    {
        return low..=high;
    }
    USUAL_EPHEMERAL
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, net::TcpListener, thread};

    use super::*;

    #[test]
    fn concurrent_reservations_share_no_port() {
        let threads = [(); 16].map(|()| thread::spawn(Ports::reserve));
        let held = threads.map(|thread| thread.join().unwrap().unwrap());
        let all: BTreeSet<_> = held.iter().flat_map(|ports| (0..Ports::COUNT).map(|n| ports.address(n))).collect();
        assert_eq!(all.len(), held.len() * usize::from(Ports::COUNT));
    }

    #[test]
    fn a_block_with_a_port_in_use_is_not_reserved() {
        let ports = Ports::reserve().unwrap();
        let (block, _listener) = (ports.first() - 1, TcpListener::bind(ports.address(2)).unwrap());
        drop(ports);
        assert_eq!(Ports::lock(block).unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }

    #[test]
    fn the_ephemeral_range_is_the_last_resort() {
        for (ephemeral, first) in
            [(32_768..=60_999, START), (25_003..=61_000, 61_004), (USUAL_EPHEMERAL, LOWEST), (1_024..=65_535, START)]
        {
            assert_eq!(blocks(&ephemeral)[0], first, "{ephemeral:?}");
        }
    }
}
