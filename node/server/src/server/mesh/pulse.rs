//! Tells a dead peer from a busy one.
//!
//! QUIC runs on the working thread, so a busy node falls as silent as a dead one. A thread of its own therefore sends a
//! small datagram, the pulse, to the QUIC port of each connected peer. QUIC discards it as malformed.
//!
//! Pulses are not authenticated. A false or missing one only changes how long a follower waits after a lease has ended.

use std::{
    collections::BTreeMap,
    io::{self, IoSliceMut},
    net::{SocketAddr, UdpSocket},
    ops::Range,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, ready},
    thread,
    time::Duration,
};

use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit},
};
use stakehold_raft::NodeId;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_millis(100);
/// The silence of a dead peer. After a longer one it may be back with a release that has no pulse.
const DEAD: Range<Duration> = Duration::from_millis(300)..Duration::from_secs(5);
/// Followed by the sender's id. Too short for QUIC to answer with a stateless reset.
const PREFIX: &[u8] = b"\0pulse";

/// Sends `node`'s pulse to the addresses that `peers` gives, until it gives `None`.
pub(super) fn send(
    node: NodeId,
    listen: SocketAddr,
    peers: impl Fn() -> Option<Vec<SocketAddr>> + Send + 'static,
) -> io::Result<()> {
    // Not the mesh's socket, whose port must be free as soon as the mesh is dropped.
    let socket = UdpSocket::bind((listen.ip(), 0))?;
    let pulse = [PREFIX, &node.0.to_le_bytes()].concat();
    let run = move || {
        while let Some(addresses) = peers() {
            for address in addresses {
                // The next pulse follows in any case.
                let _ = socket.send_to(&pulse, address);
            }
            thread::sleep(INTERVAL);
        }
    };
    thread::Builder::new().name("pulse".into()).spawn(run).map(drop)
}

/// The mesh's socket, which notes the pulses among its datagrams.
#[derive(Debug)]
pub(super) struct PulseListener {
    socket: Arc<dyn AsyncUdpSocket>,
    heard: Mutex<BTreeMap<NodeId, Instant>>,
}

impl PulseListener {
    pub fn new(socket: Arc<dyn AsyncUdpSocket>) -> Self {
        Self { socket, heard: Mutex::default() }
    }

    fn heard(&self) -> MutexGuard<'_, BTreeMap<NodeId, Instant>> {
        self.heard.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// False for a peer whose pulses never arrive.
    pub fn has_stopped(&self, peer: NodeId) -> bool {
        self.heard().get(&peer).is_some_and(|at| DEAD.contains(&at.elapsed()))
    }
}

impl AsyncUdpSocket for PulseListener {
    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let count = ready!(self.socket.poll_recv(cx, buffers, meta))?;
        for (buffer, meta) in buffers.iter().zip(&meta[..count]) {
            if let Some(&[low, high]) = buffer.get(..meta.stride).and_then(|first| first.strip_prefix(PREFIX)) {
                self.heard().insert(NodeId(u16::from_le_bytes([low, high])), Instant::now());
            }
        }
        Poll::Ready(Ok(count))
    }

    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        self.socket.clone().create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.socket.try_send(transmit)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.socket.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.socket.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.socket.may_fragment()
    }
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, net::Ipv4Addr};

    use quinn::{Runtime, TokioRuntime};
    use tokio::time::{advance, pause};

    use super::*;

    #[tokio::test]
    async fn only_a_peer_that_was_heard_and_fell_silent_lately_has_stopped() {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let listener = PulseListener::new(TokioRuntime.wrap_udp_socket(socket).unwrap());
        let (address, peer) = (listener.local_addr().unwrap(), NodeId(258));
        let once = Mutex::new(Some(vec![address]));
        send(peer, address, move || once.lock().unwrap().take()).unwrap();
        let (mut buffer, mut meta) = ([0; 64], [RecvMeta::default()]);
        poll_fn(|cx| listener.poll_recv(cx, &mut [IoSliceMut::new(&mut buffer)], &mut meta)).await.unwrap();
        pause();
        // Leaves out the real time that has passed.
        *listener.heard().get_mut(&peer).unwrap() = Instant::now();
        for (ms, has_stopped) in [(299, false), (1, true), (4_699, true), (1, false)] {
            advance(Duration::from_millis(ms)).await;
            assert_eq!((listener.has_stopped(peer), listener.has_stopped(NodeId(1))), (has_stopped, false));
        }
    }
}
