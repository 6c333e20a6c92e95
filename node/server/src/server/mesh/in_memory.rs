//! UDP sockets in memory, on which real meshes can run in virtual time.

use std::{
    collections::BTreeMap,
    fmt,
    io::{self, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, Waker},
    time::Duration,
};

use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit},
};
use tokio::{
    sync::Notify,
    time::{Instant, sleep_until},
};

/// Given a packet's source and destination, the delay of each copy that arrives.
type Delays = dyn Fn(SocketAddr, SocketAddr) -> Vec<Duration> + Send + Sync;

/// What lies between the sockets.
pub(crate) struct Network {
    delays: Box<Delays>,
    state: Mutex<State>,
    sent: Notify,
}

#[derive(Default)]
struct State {
    packets: u64,
    /// By arrival and number, with the destination.
    under_way: BTreeMap<(Instant, u64), (SocketAddr, Packet)>,
    inboxes: BTreeMap<SocketAddr, Inbox>,
}

struct Packet {
    from: SocketAddr,
    contents: Vec<u8>,
}

#[derive(Default)]
struct Inbox {
    packets: Vec<Packet>,
    reader: Option<Waker>,
}

impl Network {
    /// Starts a task that delivers the packets until the runtime ends.
    pub fn start(delays: impl Fn(SocketAddr, SocketAddr) -> Vec<Duration> + Send + Sync + 'static) -> Arc<Self> {
        let network = Arc::new(Self { delays: Box::new(delays), state: Mutex::default(), sent: Notify::new() });
        tokio::spawn(network.clone().deliver());
        network
    }

    pub fn socket(self: &Arc<Self>, address: SocketAddr) -> Arc<dyn AsyncUdpSocket> {
        Arc::new(Socket { address, network: self.clone() })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn deliver(self: Arc<Self>) {
        loop {
            match self.deliver_due() {
                Some(next) => tokio::select! {
                    biased;
                    () = sleep_until(next) => {}
                    () = self.sent.notified() => {}
                },
                None => self.sent.notified().await,
            }
        }
    }

    /// Returns when the next packet is due.
    fn deliver_due(&self) -> Option<Instant> {
        let State { under_way, inboxes, .. } = &mut *self.state();
        for (_, (to, packet)) in under_way.extract_if(..(Instant::now(), u64::MAX), |_, _| true) {
            let inbox = inboxes.entry(to).or_default();
            inbox.packets.push(packet);
            inbox.reader.take().into_iter().for_each(Waker::wake);
        }
        under_way.first_key_value().map(|((at, _), _)| *at)
    }
}

struct Socket {
    address: SocketAddr,
    network: Arc<Network>,
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Socket").field("address", &self.address).finish_non_exhaustive()
    }
}

/// There is always room to send.
#[derive(Debug)]
struct Room;

impl UdpPoller for Room {
    fn poll_writable(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl AsyncUdpSocket for Socket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(Room)
    }

    // Never inlined, so that a profile can leave out what a real socket does in the kernel.
    #[inline(never)]
    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        let (Self { address: from, network }, to) = (self, transmit.destination);
        let state = &mut *network.state();
        for delay in (network.delays)(*from, to) {
            state.packets += 1;
            let packet = Packet { from: *from, contents: transmit.contents.to_vec() };
            state.under_way.insert((Instant::now() + delay, state.packets), (to, packet));
        }
        network.sent.notify_one();
        Ok(())
    }

    #[inline(never)]
    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let mut state = self.network.state();
        let inbox = state.inboxes.entry(self.address).or_default();
        let count = inbox.packets.len().min(buffers.len());
        for (Packet { from, contents }, (buffer, meta)) in
            inbox.packets.drain(..count).zip(buffers.iter_mut().zip(meta))
        {
            buffer[..contents.len()].copy_from_slice(&contents);
            *meta = RecvMeta { addr: from, len: contents.len(), stride: contents.len(), ..RecvMeta::default() };
        }
        if count == 0 {
            inbox.reader = Some(cx.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(Ok(count))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }
}
