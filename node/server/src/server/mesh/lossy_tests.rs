//! Checks that the real mesh (QUIC, TLS, queues and streams) keeps the contract that the simulated network assumes,
//! while packets are lost, duplicated and reordered and links are cut for seconds.
//!
//! Frames of one class must arrive whole, once and in order. Only frames in flight on a broken connection may be lost,
//! and traffic must resume when the network heals.
//!
//! Time is virtual. TLS keys are random, so nothing here depends on packet contents.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use crate::{
    identity::{
        ClusterId,
        pki::{Authority, Credentials},
    },
    server::mesh::{Limits, Mesh, MeshConfig, in_memory::Network},
};
use bytes::Bytes;
use stakehold_raft::{
    NodeId,
    seam::{Class, Inbound, Transport},
};

const NOW: u64 = 1_790_000_000_000;
const CLUSTER: ClusterId = ClusterId(0xC0FFEE);
/// In a hundred packets.
const LOST: u64 = 2;
const TWICE: u64 = 3;
/// In microseconds, one way.
const LEAST: u64 = 1_000;
const MOST: u64 = 12_000;

/// A pseudo-random number that depends only on its arguments.
fn draw(seed: u64, keys: &[u64]) -> u64 {
    keys.iter().fold(seed, |seed, key| xxhash_rust::xxh3::xxh3_64_with_seed(&key.to_le_bytes(), seed))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

// -- the network --

#[derive(Default)]
struct Weather {
    packets: u64,
    lost: u64,
    /// Nothing from the one reaches the other.
    cut: Vec<(SocketAddr, SocketAddr)>,
}

impl Weather {
    fn delays(&mut self, seed: u64, from: SocketAddr, to: SocketAddr) -> Vec<Duration> {
        self.packets += 1;
        let choice = draw(seed, &[self.packets]);
        if self.cut.contains(&(from, to)) || choice % 100 < LOST {
            self.lost += 1;
            return Vec::new();
        }
        let copies = if (choice >> 8) % 100 < TWICE { 2 } else { 1 };
        (0..copies)
            .map(|copy| Duration::from_micros(LEAST + draw(seed, &[self.packets, copy]) % (MOST - LEAST)))
            .collect()
    }
}

// -- who listens --

/// What one node has heard of the other.
#[derive(Default)]
struct Heard {
    /// The last number of each class, and of how many it was.
    last: BTreeMap<u8, (u64, u64)>,
    /// Whether a gap may follow: a connection has ended since.
    broken: BTreeMap<u8, bool>,
    ends: u64,
    gaps: u64,
}

#[derive(Default)]
struct Ear(Mutex<Heard>);

impl Inbound for Ear {
    fn frame(&self, _: NodeId, class: Class, frame: Bytes) {
        let heard = &mut *lock(&self.0);
        let number = u64::from_le_bytes(frame[..8].try_into().expect("a number comes first"));
        assert_eq!(frame, content(class, number), "whole, and as it was sent");
        let broken = std::mem::take(heard.broken.entry(class as u8).or_default());
        let (last, count) = heard.last.entry(class as u8).or_default();
        assert!(number > *last, "{class:?} {number} comes after {last}");
        let gap = number > *last + 1;
        assert!(!gap || broken, "{class:?} {number} comes after {last}, and no connection has ended between them");
        heard.gaps += u64::from(gap);
        (*last, *count) = (number, *count + 1);
    }

    fn disconnected(&self, _: NodeId, classes: &[Class]) {
        let heard = &mut *lock(&self.0);
        heard.ends += 1;
        heard.broken.extend(classes.iter().map(|class| (*class as u8, true)));
    }
}

/// A frame of every size: some are a packet, some are many.
fn content(class: Class, number: u64) -> Bytes {
    let long = (draw(class as u64, &[number]) % 3_000) as usize;
    number.to_le_bytes().into_iter().chain(std::iter::repeat_n(number as u8, long)).collect()
}

struct Node {
    mesh: Arc<Mesh>,
    ear: Arc<Ear>,
    peer: NodeId,
    /// The last number of each class that was taken.
    sent: BTreeMap<u8, u64>,
}

impl Node {
    fn new(network: &Arc<Network>, id: u16, address: SocketAddr, peer: (u16, SocketAddr), ca: &Authority) -> Self {
        let issued = ca.issue(NodeId(id), &[], NOW).unwrap();
        let credentials =
            Credentials::from_pem(ca.cert_pem.as_bytes(), issued.cert_pem.as_bytes(), issued.key_pem.as_bytes())
                .unwrap();
        let config =
            MeshConfig { node: NodeId(id), cluster: CLUSTER, life: NOW, listen: address, limits: Limits::default() };
        let mesh = Mesh::over(network.socket(address), config, credentials, NOW).unwrap();
        let (ear, peer_id) = (Arc::new(Ear::default()), NodeId(peer.0));
        mesh.start([(peer_id, peer.1.to_string())].into(), ear.clone()).unwrap();
        Self { mesh, ear, peer: peer_id, sent: BTreeMap::new() }
    }

    /// Whether the last frame of each class has arrived.
    fn has_heard_all_of(&self, peer: &Self) -> bool {
        let heard = lock(&self.ear.0);
        peer.sent.iter().all(|(class, sent)| heard.last.get(class).is_some_and(|(last, _)| last == sent))
    }

    /// One frame of each class, if there is a connection that takes it.
    fn speak(&mut self) {
        for class in Class::ALL {
            let number = self.sent.get(&(class as u8)).map_or(1, |last| last + 1);
            if self.mesh.send(self.peer, class, content(class, number)) {
                self.sent.insert(class as u8, number);
            }
        }
    }
}

async fn speak(nodes: &mut [Node; 2], ms: u64) {
    for _ in 0..ms / 10 {
        nodes.iter_mut().for_each(Node::speak);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn conversation(seed: u64) {
    let addresses: [SocketAddr; 2] = ["10.0.0.1:7000".parse().unwrap(), "10.0.0.2:7000".parse().unwrap()];
    let weather = Arc::new(Mutex::new(Weather::default()));
    let network = Network::start({
        let weather = weather.clone();
        move |from, to| lock(&weather).delays(seed, from, to)
    });

    let ca = Authority::create(CLUSTER, NOW).unwrap();
    let [a, b] = addresses;
    let mut nodes = [Node::new(&network, 1, a, (2, b), &ca), Node::new(&network, 2, b, (1, a), &ca)];
    speak(&mut nodes, 2_000).await;
    let heard = |nodes: &[Node; 2]| nodes.each_ref().map(|node| lock(&node.ear.0).last.clone());
    let before = heard(&nodes);
    assert!(before.iter().all(|last| last.len() == Class::ALL.len()), "{before:?}");

    // Short silence is late frames and no more; long silence, one way or both, ends the connection.
    let ends = |nodes: &[Node; 2]| nodes.each_ref().map(|node| lock(&node.ear.0).ends);
    let calm = ends(&nodes);
    lock(&weather).cut = vec![(a, b)];
    speak(&mut nodes, 300).await;
    lock(&weather).cut.clear();
    speak(&mut nodes, 1_000).await;
    assert_eq!(ends(&nodes), calm, "no connection ends by a short silence");
    for cut in [vec![(a, b)], vec![(b, a)], vec![(a, b), (b, a)]] {
        let before = ends(&nodes);
        lock(&weather).cut = cut;
        // The side that still hears notices as much later as the other goes on speaking.
        speak(&mut nodes, 5_000).await;
        for (node, before) in nodes.iter().zip(before) {
            assert!(lock(&node.ear.0).ends > before, "a connection that hears nothing ends");
            assert!(!node.mesh.connected(node.peer));
        }
        lock(&weather).cut.clear();
        speak(&mut nodes, 3_000).await;
        assert!(nodes.iter().all(|node| node.mesh.connected(node.peer)));
    }
    let arrives = async {
        while !(nodes[0].has_heard_all_of(&nodes[1]) && nodes[1].has_heard_all_of(&nodes[0])) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(10), arrives).await.expect("what is under way at the end arrives");
    for node in &nodes {
        let heard = lock(&node.ear.0);
        for class in Class::ALL {
            let (last, count) = heard.last[&(class as u8)];
            assert!(count > last / 3, "{class:?}: {count} of {last}");
        }
        assert!(heard.gaps > 0, "frames were under way when connections ended");
    }
    let state = lock(&weather);
    assert!(state.lost > 100 && state.packets > 5_000, "{} of {} packets were lost", state.lost, state.packets);
}

#[test]
fn frames_arrive_in_order_once_and_whole_or_are_lost_with_their_connection() {
    for seed in 0..5 {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        runtime.block_on(conversation(seed));
    }
}
