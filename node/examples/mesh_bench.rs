//! Measures mesh throughput: two nodes, each on its own thread, echo 200-byte frames over loopback with mutual TLS.
//!
//! `cargo run --profile dist --example mesh_bench [seconds per figure]`
#![expect(clippy::disallowed_methods, reason = "a measurement takes real time")]

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc,
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use stakehold_common::identity::{
    ClusterId,
    pki::{Authority, Credentials},
};
use stakehold_raft::{
    NodeId,
    seam::{Class, Inbound, Transport},
};
use stakehold_server::server::mesh::{Limits, Mesh, MeshConfig};
use stakehold_tools::tools::harness::{Ports, Usage};

const CLUSTER: ClusterId = ClusterId(1);
const NOW: u64 = 1_790_000_000_000;

/// Sends every frame back.
struct Echo {
    mesh: Arc<Mesh>,
    frames: AtomicU64,
}

impl Inbound for Echo {
    fn frame(&self, from: NodeId, class: Class, frame: Bytes) {
        self.frames.fetch_add(1, Ordering::Relaxed);
        // False only when the measurement is over and the connection is being closed.
        self.mesh.send(from, class, frame);
    }

    fn disconnected(&self, from: NodeId, classes: &[Class]) {
        eprintln!("{from} is gone: {classes:?}");
    }
}

fn node(node: u16, credentials: Credentials, peer: (u16, String), tell: mpsc::Sender<Arc<Echo>>, listen: String) {
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async move {
            let config = MeshConfig {
                node: NodeId(node),
                cluster: CLUSTER,
                life: NOW,
                listen: listen.parse().expect("an address"),
                limits: Limits::default(),
            };
            let mesh = Mesh::bind(config, credentials, NOW).expect("a free port");
            let echo = Arc::new(Echo { mesh: mesh.clone(), frames: AtomicU64::new(0) });
            mesh.start(BTreeMap::from([(NodeId(peer.0), peer.1)]), echo.clone()).expect("TLS");
            tell.send(echo).expect("the main thread waits");
            std::future::pending::<()>().await;
        });
    });
}

fn cpu_us() -> u64 {
    Usage::of(std::process::id()).unwrap_or_default().cpu_us
}

fn main() {
    let seconds: u64 = std::env::args().nth(1).and_then(|s| s.parse().ok()).unwrap_or(4);
    println!("{:>12} {:>12} {:>12} {:>16}", "outstanding", "echoes/s", "round trip", "CPU per frame");
    for outstanding in [1u64, 64, 1024] {
        let ca = Authority::create(CLUSTER, NOW).expect("randomness");
        let credentials = |n: u16| {
            let issued = ca.issue(NodeId(n), &[], NOW).expect("randomness");
            Credentials::from_pem(ca.cert_pem.as_bytes(), issued.cert_pem.as_bytes(), issued.key_pem.as_bytes())
                .expect("as written")
        };
        let (tell, told) = mpsc::channel();
        let ports = Ports::reserve().expect("free ports");
        let [one, two] = [0, 1].map(|n| ports.address(n).to_string());
        node(1, credentials(1), (2, two.clone()), tell.clone(), one.clone());
        node(2, credentials(2), (1, one), tell, two);
        let echoes = [told.recv().expect("n1"), told.recv().expect("n2")];
        while !echoes.iter().all(|e| e.mesh.connected(NodeId(1)) || e.mesh.connected(NodeId(2))) {
            std::thread::yield_now();
        }
        // The nodes report in any order; n1 is the one connected to n2.
        let first = echoes.iter().find(|e| e.mesh.connected(NodeId(2))).expect("connected");
        for _ in 0..outstanding {
            assert!(first.mesh.send(NodeId(2), Class::Raft, Bytes::from_static(&[0x5a; 200])));
        }
        std::thread::sleep(Duration::from_millis(500));
        let (before, cpu, since) = (first.frames.load(Ordering::Relaxed), cpu_us(), Instant::now());
        std::thread::sleep(Duration::from_secs(seconds));
        let count = first.frames.load(Ordering::Relaxed) - before;
        let (cpu, took) = (cpu_us() - cpu, since.elapsed());
        let rate = count as f64 / took.as_secs_f64();
        println!(
            "{outstanding:>12} {rate:>12.0} {:>9.0} us {:>13.2} us",
            1e6 * outstanding as f64 / rate,
            cpu as f64 / count as f64 / 2.0
        );
        // Closing the connection stops this pair's traffic before the next measurement.
        let stop = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        for echo in &echoes {
            stop.block_on(echo.mesh.close());
        }
    }
}
