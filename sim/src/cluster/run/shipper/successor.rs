//! Runs a restored exchange on one node, against the provider's books as the old one has left them.
//!
//! The operator resumes as soon as the exchange allows it, and approves every withdrawal. The payers keep asking for
//! all that their wallets show.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    thread,
    time::Duration,
};

use stakehold_actors::{
    api::{Principal, Request, Response},
    domain::{
        cell::Cell,
        payments::PaymentStatus,
        types::{AccountId, Flow},
    },
    shell::kernel::Kernel,
};
use stakehold_raft::{
    CellId, Cells, HostConfig, NodeId,
    backup::{Catalog, Cut},
    disk::MemDisk,
    host::{Volumes, seed_node_from},
    meta::WithMeta,
    seam::World,
    timer,
};
use tokio::{
    runtime::{Builder, RngSeed},
    time::Instant,
};

use crate::{
    books::CONGESTED_AT,
    cluster::{
        EPOCH_MS, EVEN_PACE, Plug, SimClock, SimEntropy, SimFate, defaults,
        node::tuned_cell,
        provider::{self, PAYERS, SimProvider},
        seam::lock,
    },
    hooks,
    museum::catalogue,
    oracles::Violation,
    plan::Setup,
    rng::{self, Rng},
};

/// The rounds after the resume in which the payers withdraw, and all rounds. One takes a second or more.
const GREEDY_ROUNDS: u64 = 4;
const ROUNDS_MAX: u64 = 400;

#[derive(Clone, Copy)]
pub struct Successor<'a> {
    pub setup: &'a Setup,
    pub provider: &'a SimProvider,
}

/// Runs a task on a thread and a runtime of its own, since the watch of this thread follows the old cluster.
pub fn apart<T: Send, F: Future<Output = Result<T, Violation>>>(
    setup: &Setup,
    seed: u64,
    task: impl FnOnce() -> F + Send,
) -> Result<T, Violation> {
    let mistake = setup.mistake.as_deref().and_then(catalogue::find).map(|exhibit| exhibit.name);
    let run = || {
        let mut builder = Builder::new_current_thread();
        builder.enable_time().start_paused(true).rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()));
        let runtime = builder.build().expect("a runtime without I/O can always be made");
        // That seed decides only whether limits are in miniature, which must be as in the old cluster.
        let limits = u64::from(!setup.tuning.miniature);
        hooks::with(limits, mistake, 0, Rng::new(seed), || runtime.block_on(task()))
    };
    thread::scope(|scope| scope.spawn(run).join()).unwrap_or_else(|panic| Err(Violation::of_panic(&*panic)))
}

/// A node with an empty disk and no peers.
pub fn lone_world(seed: u64, now_us: u64) -> World {
    World {
        node: NodeId(1),
        clock: Arc::new(SimClock::new(now_us, Instant::now(), Arc::default(), EVEN_PACE)),
        entropy: Arc::new(SimEntropy { seed, drawn: 0.into() }),
        disk: Arc::new(MemDisk::new(seed).boot()),
        net: Arc::new(Plug::default()),
        fate: Arc::new(SimFate::default()),
    }
}

impl Successor<'_> {
    pub fn run(self, at: u64, cut: &Cut<WithMeta<Cell>>, catalog: &Catalog) -> Result<(), Violation> {
        let seed = rng::of(self.setup.choices, &[0x5CC5, at]);
        let outcome = apart(self.setup, seed, || self.operate(seed, cut, catalog));
        outcome.map_err(|found| Violation::new(found.oracle, format!("after a restore to {at}, {}", found.message)))
    }

    async fn start(
        self,
        seed: u64,
        cut: &Cut<WithMeta<Cell>>,
        volumes: &impl Volumes,
    ) -> Result<(Kernel, World), String> {
        let now_ms = cut.iter().map(|replica| replica.stamp()).fold(self.provider.now_ms.load(Relaxed), u64::max);
        let world = lone_world(seed, (now_ms - EPOCH_MS) * 1_000);
        let config = HostConfig {
            extra: vec![CellId::META],
            groups: Some(1),
            format: stakehold_actors::domain::past::format::NEWEST,
            oldest_format: stakehold_actors::domain::past::format::OLDEST_SERVED,
            found: false,
            congested_at: CONGESTED_AT,
            segment_bytes: 1 << 20,
            reserve_bytes: 0,
            ..HostConfig::new(Cells::new(self.setup.cells).expect("the plan was checked"), [world.node])
        };
        seed_node_from(&world, &config, cut, volumes).await.map_err(|error| error.to_string())?;
        let limits = defaults::limits(self.setup);
        let cell = |id, cells| tuned_cell(id, cells, self.setup.tuning.journal);
        let (kernel, _) =
            Kernel::start(world.clone(), config, limits, cell).await.map_err(|error| error.to_string())?;
        Ok((kernel, world))
    }

    pub async fn operate(self, seed: u64, cut: &Cut<WithMeta<Cell>>, volumes: &impl Volumes) -> Result<(), Violation> {
        let (Kernel { host, exchange }, world) =
            self.start(seed, cut, volumes).await.map_err(|why| Violation::new("Backup", why))?;
        let provider = SimProvider::new(lock(&self.provider.books).clone(), seed);
        let driver = provider.driver(exchange.clone());
        tokio::spawn(driver.clone().run());
        let cells = || host.replicas().filter(|cell| cell.id() != CellId::META);
        let mut resumed = 0;
        for round in 0..ROUNDS_MAX {
            provider.now_ms.store(world.clock.now_ms(), Relaxed);
            if exchange.hold().is_some() && exchange.resume_if_reconciled().await.is_err() {
                driver.reconcile(world.clock.now_ms(), &|_| {}).await;
            }
            resumed += u64::from(exchange.hold().is_none());
            for account in PAYERS.map(AccountId).filter(|_| resumed <= GREEDY_ROUNDS) {
                let wallet =
                    provider::ask(&exchange, Principal::Account(account), Request::GetAccount { account }).await;
                if let Some(Response::Account(wallet)) = wallet {
                    provider::begin(&exchange, account, (Flow::Withdrawal, wallet.available), round).await;
                }
            }
            timer::sleep(Duration::from_secs(1)).await;
            let payments =
                cells().flat_map(|cell| cell.read(|replica| provider::payments_of(replica.machine().cell())));
            let payments = Vec::from_iter(payments);
            if resumed > 0 {
                provider.check_payouts(&payments)?;
            }
            if resumed > GREEDY_ROUNDS && payments.iter().all(|payment| !payment.status.is_unfinished()) {
                let ours =
                    cells().map(|cell| cell.read(|replica| provider::providers_account(replica.machine().cell())));
                return provider.check_balance(ours.sum());
            }
            for payment in payments.iter().filter(|payment| payment.status == PaymentStatus::AwaitingApproval) {
                provider::review(&exchange, payment, true).await;
            }
            for payment in payments.iter().filter(|it| it.status == PaymentStatus::Requested && resumed > GREEDY_ROUNDS)
            {
                provider::release_hold(&exchange, payment.id.account).await;
            }
            provider.is_faulty.store(resumed <= GREEDY_ROUNDS, Relaxed);
            provider.end_payments(50);
        }
        Err(Violation::new("L1", "the exchange does not resume, or its payments do not end"))
    }
}
