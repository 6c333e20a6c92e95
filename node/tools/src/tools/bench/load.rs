//! Sends bets in a closed or an open loop.
//!
//! A closed loop waits for each answer, so a stalled cluster also stalls the load and few samples show it ("coordinated
//! omission"). An open loop sends on a schedule and measures from the intended time.

use std::{cell::Cell, sync::Arc, time::Duration};

use tokio::{
    task::{JoinSet, yield_now},
    time::{Instant, sleep, sleep_until},
};

use super::{
    sample::{Call, Outcome, Sample},
    transport::Transport,
};

/// Calls in one open loop. Their samples take 64 bytes each.
pub(crate) const CALLS_MAX: u64 = 50_000_000;
/// An open loop that is behind its schedule lets the answers be read after this many calls.
const BURST_MAX: u64 = 64;

#[derive(Clone, Copy, Debug)]
pub enum Pace {
    Closed { clients: u32 },
    Open(OpenLoop),
}

#[derive(Clone, Copy, Debug)]
pub struct OpenLoop {
    /// Bets per second.
    pub rate: u32,
    pub in_flight: u32,
}

/// Dropping a loop's future aborts its calls, so an interrupted run stops betting before its money is withdrawn.
pub struct Load {
    pub(super) transport: Arc<Transport>,
    pub(super) batch: u32,
    /// Each loop takes new client numbers, so that no two share a reference.
    next_client: Cell<u32>,
}

impl Load {
    pub fn new(transport: Transport, batch: u32) -> Self {
        Self { transport: Arc::new(transport), batch, next_client: Cell::new(0) }
    }

    /// Reserves `count` client numbers and returns the first.
    pub(super) fn new_clients(&self, count: u32) -> u32 {
        self.next_client.replace(self.next_client.get() + count)
    }

    pub(super) async fn run(&self, pace: Pace, duration: Duration) -> Vec<Sample> {
        let start = Instant::now();
        match pace {
            Pace::Closed { clients } => self.closed_loop(clients, start + duration).await,
            Pace::Open(OpenLoop { rate, in_flight }) => {
                self.open_loop(self.schedule(rate, start, start + duration), in_flight).await
            }
        }
    }

    /// Evenly spaced due times for `rate` bets a second.
    pub(super) fn schedule(&self, rate: u32, start: Instant, end: Instant) -> impl Iterator<Item = Instant> {
        let due = move |n| start + Duration::from_secs(n * u64::from(self.batch)) / rate;
        (0_u64..).map(due).take_while(move |due| *due < end)
    }

    /// Leaves out the calls that were acknowledged after `end`.
    async fn closed_loop(&self, clients: u32, end: Instant) -> Vec<Sample> {
        let (first, batch, mut tasks) = (self.new_clients(clients), self.batch, JoinSet::new());
        for client in first..first + clients {
            let transport = self.transport.clone();
            tasks.spawn(async move {
                let mut samples = Vec::new();
                for (n, due) in (0..).map(|n| (n, Instant::now())).take_while(|(_, due)| *due < end) {
                    let sample = send(&transport, Call { client, n, batch }, client as usize, due).await;
                    if matches!(sample.outcome, Outcome::Broken) {
                        sleep(Duration::from_millis(10)).await;
                    }
                    if sample.acknowledged_at().is_none_or(|at| at <= end) {
                        samples.push(sample);
                    }
                }
                samples
            });
        }
        tasks.join_all().await.into_iter().flatten().collect()
    }

    /// Returns one sample for each due time, in order. A call that is due while `in_flight` others wait is not sent.
    pub(super) async fn open_loop(&self, schedule: impl Iterator<Item = Instant>, in_flight: u32) -> Vec<Sample> {
        let (client, mut tasks) = (self.new_clients(1), JoinSet::new());
        // Chunks, because growing one large vector would stall the schedule.
        let mut chunks: Vec<Vec<Sample>> = Vec::new();
        let mut record = |sample| match chunks.last_mut().filter(|chunk| chunk.len() < 4_096) {
            Some(chunk) => chunk.push(sample),
            None => chunks.push(vec![sample]),
        };
        for (n, due) in (0_u64..).zip(schedule) {
            if due > Instant::now() {
                sleep_until(due).await;
            } else if n.is_multiple_of(BURST_MAX) {
                yield_now().await;
            }
            while let Some(sample) = tasks.try_join_next() {
                record(sample.expect("a call does not panic"));
            }
            let call = Call { client, n, batch: self.batch };
            if tasks.len() < in_flight as usize {
                let transport = self.transport.clone();
                tasks.spawn(async move { send(&transport, call, n as usize, due).await });
            } else {
                record(Sample { call, due, outcome: Outcome::Unsent });
            }
        }
        chunks.push(tasks.join_all().await);
        let mut samples: Vec<Sample> = chunks.into_iter().flatten().collect();
        samples.sort_unstable_by_key(|sample| sample.call.n);
        samples
    }
}

async fn send(transport: &Transport, call: Call, spread: usize, due: Instant) -> Sample {
    let node = transport.node_for(call, spread);
    let outcome = transport.place(node, call).await.map_or(Outcome::Broken, |answer| {
        let latency_us = u32::try_from(due.elapsed().as_micros()).unwrap_or(u32::MAX);
        Outcome::Answered { node: node as u16, latency_us, answer }
    });
    Sample { call, due, outcome }
}
