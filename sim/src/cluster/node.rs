//! One simulated node: a persistent disk, and a runtime with virtual time for each process lifetime ("life"). A crash
//! drops the runtime and all its tasks.

use std::{
    any::Any,
    fmt,
    future::Future,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::FutureExt;
use stakehold_actors::{
    api::{ApiError, Call, Principal, Request, Response},
    domain::{
        cell::Cell,
        containers::filing::Filing,
        types::{AccountId, MarketId},
    },
    shell::{
        Exchange, FeedEvent, Limits,
        kernel::{Kernel, Record},
    },
};
use stakehold_raft::{
    CellId, Cells, HostConfig, NodeId,
    disk::{Faults, MemDisk},
    host::{Cluster, ClusterConfig, Role},
    seam::{Class, Clock, Inbound, World},
    timer,
    topology::{Change, Refusal, Topology},
};
use tokio::{
    runtime::{Builder, EnterGuard, RngSeed, Runtime},
    task::{AbortHandle, JoinHandle},
    time::Instant,
};

use super::{
    clients::Ask,
    seam::{Plug, SimClock, SimEntropy, SimFate, TracedDisk, lock},
    timers::{self, Alarms},
    watch,
};
use crate::{plan::JournalTuning, rng};

/// From when a node that leaves has drained until it stops: longer than others take to look who should lead.
const FAREWELL: Duration = Duration::from_millis(1_500);
/// The longest pause of a follower that reads slowly.
const SLOW_US: u64 = 300_000;
/// Of so many windows in which a node has nothing to do, it is run through one all the same, to see that this is true.
const DOUBTED: u64 = 64;
const UNTOLD: &str = "a timer went off of which the simulator was not told; set it by raft/src/timer.rs";

/// An attempt's answer, and when the node gave it, in virtual microseconds.
#[derive(Debug)]
pub struct Answer {
    pub attempt: u64,
    pub at: u64,
    pub outcome: Result<Response, ApiError>,
}

/// A kernel, and what the wires feed.
type Started = (Kernel, Arc<dyn Inbound>);

/// What a node's tasks leave for the driver.
#[derive(Default)]
struct Left {
    started: Mutex<Option<Result<Started, String>>>,
    cluster: Mutex<Option<Arc<Cluster<Cell>>>>,
    answers: Mutex<Vec<Answer>>,
    fed: Mutex<Vec<(MarketId, Option<FeedEvent>)>>,
    tokens: Mutex<Vec<usize>>,
    settled: AtomicBool,
    /// The cells that a node still led when it had drained.
    drained: Mutex<Option<Vec<CellId>>>,
}

/// What reaches a node from another.
enum Arrival {
    Frame(Class, Bytes),
    /// The connection for these classes is lost.
    Lost(&'static [Class]),
}

/// A life of a node, from its start to its end.
pub struct Life {
    runtime: Option<Runtime>,
    clock: Arc<SimClock>,
    plug: Arc<Plug>,
    fate: Arc<SimFate>,
    left: Arc<Left>,
    kernel: Option<Started>,
    /// What has come since it ran last, in its order.
    arrived: Vec<(NodeId, Arrival)>,
    alarms: Alarms,
    /// Windows in which it had nothing to do.
    idle: u64,
    pub paused: bool,
    /// Its whole machine is, and with it the clock that its timers go by.
    pub suspended: bool,
    /// Calls that have come since it was paused.
    pub unread: Vec<Ask>,
    /// It was asked to leave.
    pub leaves: bool,
}

#[derive(Debug)]
pub struct SimNode {
    pub id: NodeId,
    pub disk: MemDisk,
    pub ahead_ms: Arc<AtomicI64>,
    /// See [`SimClock::pace`].
    pub pace: u64,
    /// It has founded its cells, or joined: an empty directory would mean that everything was lost.
    pub member: bool,
    pub lives: u64,
    pub life: Option<Life>,
    /// Its disk was made to fail, or to write astray, since this life began. To be slow or full is not that.
    pub disk_fails: bool,
    /// So long its disk may take for a sync, if it was made slow, in virtual microseconds.
    pub slow_sync_us: Option<u64>,
    /// By then the syncs are over that were begun while it was.
    pub slow_until: u64,
    /// The longest that reads were made to take in this life, in virtual microseconds.
    pub slow_read_us: u64,
    /// How much its disk has room for, in bytes, if that is not enough: it is as full for the next life.
    pub capacity: Option<u64>,
    /// The least that it has been in this life: a call that finds no room may say so when there is some again.
    pub least_capacity: Option<u64>,
    /// Whether another node has said anything to this life, and since when none has, in virtual microseconds.
    pub heard: bool,
    pub silent_since: u64,
    /// When it last got bulk, such as a piece of a snapshot or of a backlog, in virtual microseconds.
    pub bulk_at: u64,
    /// What it once wrote is not what is on its disk.
    pub disk_harmed: bool,
    /// The same of its log alone, of which each start reads all: until it has started on that.
    pub log_harmed: bool,
}

impl fmt::Debug for Life {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Life").field("clock", &self.clock).finish_non_exhaustive()
    }
}

/// So few lines stay with a wallet, and so few fit into a volume, that statements are read from the disk.
pub const FILING: Filing = Filing { lines: 8, volume_bytes: 2_000 };

/// Settlements take few accounts a step, so that much gets in between.
pub(crate) fn empty_cell(id: CellId, cells: Cells) -> Cell {
    Cell::with_settlement_step(id, cells, 3).filing(FILING)
}

pub(super) fn tuned_cell(id: CellId, cells: Cells, journal: Option<JournalTuning>) -> Cell {
    let cell = empty_cell(id, cells);
    match journal {
        Some(journal) => cell.journal_volume_bytes(journal.volume_bytes),
        None => cell,
    }
}

/// Why a life ended by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The node ended itself, as it should when it may not go on.
    Fate(String),
    /// It could not be started on what is on its disk.
    NoStart(String),
    /// It panicked.
    Panic(String),
    /// It drained, as it was asked to, and still led these cells.
    Drained(Vec<CellId>),
}

impl SimNode {
    pub fn new(id: NodeId, disk_seed: u64, pace: u64) -> Self {
        Self {
            id,
            disk: MemDisk::new(disk_seed),
            ahead_ms: Arc::default(),
            pace,
            member: false,
            lives: 0,
            life: None,
            disk_fails: false,
            slow_sync_us: None,
            slow_read_us: 0,
            slow_until: 0,
            capacity: None,
            least_capacity: None,
            heard: false,
            silent_since: 0,
            bulk_at: 0,
            disk_harmed: false,
            log_harmed: false,
        }
    }

    /// Its disk does something else from now on.
    pub(crate) fn set_disk(&mut self, now: u64, faults: Faults, usual: &Faults) {
        let slow = (faults.sync_delay != usual.sync_delay).then_some(faults.sync_delay.1.as_micros() as u64);
        if let Some(us) = std::mem::replace(&mut self.slow_sync_us, slow) {
            self.slow_until = self.slow_until.max(now + us);
        }
        self.capacity = faults.capacity;
        self.least_capacity = self.least_capacity.into_iter().chain(self.capacity).min();
        self.disk.set_faults(faults);
    }

    /// Whether nothing has to wait for its disk longer than usual.
    pub(crate) fn disk_keeps_up(&self, now: u64) -> bool {
        self.capacity.is_none() && self.slow_sync_us.is_none() && now >= self.slow_until
    }

    /// What it runs, while it lives and has started.
    pub fn kernel(&self) -> Option<&Kernel> {
        self.life.as_ref()?.kernel()
    }

    /// As long as this is kept, its time is the time.
    pub fn enter(&self) -> Option<EnterGuard<'_>> {
        self.life.as_ref()?.runtime.as_ref().map(Runtime::enter)
    }

    /// Whether its clock is right.
    pub(crate) fn has_the_time(&self) -> bool {
        self.ahead_ms.load(Ordering::Relaxed) == 0
    }

    /// The cells it says it leads.
    pub fn leads(&self) -> Vec<CellId> {
        let cells = self.kernel().into_iter().flat_map(|kernel| kernel.host.replicas());
        cells.filter(|group| group.leadership().leading).map(|group| group.id()).collect()
    }

    /// Begins a life on what is on the disk.
    pub fn start(&mut self, now_us: u64, choices: u64, config: HostConfig, limits: Limits, record: Record) {
        self.start_tuned(now_us, choices, (None, None), config, limits, record);
    }

    /// With a first `topology`, the node is elastic.
    pub(super) fn start_tuned(
        &mut self,
        now_us: u64,
        choices: u64,
        (journal, topology): (Option<JournalTuning>, Option<Topology>),
        mut config: HostConfig,
        limits: Limits,
        record: Record,
    ) {
        self.lives += 1;
        self.least_capacity = self.capacity;
        config.found = !self.member;
        let seed = rng::of(choices, &[0x11FE, u64::from(self.id.0), self.lives]);
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()))
            .on_before_task_poll(watch::poll)
            .build()
            .expect("a runtime without I/O can always be made");
        let began = {
            let _inside = runtime.enter();
            Instant::now()
        };
        let clock = Arc::new(SimClock::new(now_us, began, self.ahead_ms.clone(), self.pace));
        let plug = Arc::new(Plug::default());
        let fate = Arc::new(SimFate::default());
        let left = Arc::new(Left::default());
        let world = World {
            node: self.id,
            clock: clock.clone(),
            entropy: Arc::new(SimEntropy { seed, drawn: AtomicU64::new(0) }),
            disk: Arc::new(TracedDisk { disk: self.disk.boot() }),
            net: plug.clone(),
            fate: fate.clone(),
        };
        let starting = left.clone();
        let cell = move |id, cells| tuned_cell(id, cells, journal);
        runtime.spawn(async move {
            let started = match topology {
                None => Kernel::start(world, config, limits, cell).await,
                Some(topology) => {
                    let configs = (config, ClusterConfig::new(topology));
                    Kernel::start_elastic(world, configs, limits, cell).await.map(|(kernel, cluster, inbound)| {
                        *lock(&starting.cluster) = Some(cluster);
                        (kernel, inbound)
                    })
                }
            };
            let started = started.map_err(|error| error.to_string());
            let kernel = started.as_ref().ok().map(|(kernel, _)| kernel.clone());
            *lock(&starting.started) = Some(started);
            if let Some(kernel) = kernel {
                kernel.settle(&record).await;
                starting.settled.store(true, Ordering::Relaxed);
            }
        });
        self.life = Some(Life {
            runtime: Some(runtime),
            clock,
            plug,
            fate,
            left,
            kernel: None,
            arrived: Vec::new(),
            alarms: Alarms::default(),
            idle: 0,
            paused: false,
            suspended: false,
            unread: Vec::new(),
            leaves: false,
        });
    }

    /// Ends the life without a word to anyone.
    pub fn end(&mut self) {
        if let Some(life) = &mut self.life {
            // Its tasks are dropped inside its own time: some look at the clock as they go.
            life.finish();
        }
        self.life = None;
    }

    /// Runs the node until `to_us`; how its life ended, if it did.
    pub fn run(&mut self, to_us: u64) -> Option<End> {
        let member = &mut self.member;
        let life = self.life.as_mut().filter(|life| !life.paused)?;
        watch::window();
        let until = life.clock.tick(to_us);
        let was_idle = life.is_idle(until);
        let hear = life.hear();
        let window = async move {
            // By a task of the node's, as its transport does it: whoever polls anything outside of them throws dice
            // of the thread's own, which fall otherwise in every process.
            hear();
            // Timers go by whole milliseconds: one that runs slowly may be there already.
            if Instant::now() < until {
                tokio::time::sleep_until(until).await;
            } else {
                tokio::task::yield_now().await;
            }
        };
        if let Err(panic) = life.block_on(window) {
            return Some(End::Panic(panic));
        }
        if was_idle && (watch::has_polled() || life.has_tasks()) {
            return Some(End::Panic(UNTOLD.into()));
        }
        life.alarms.forget(until);
        *member |= life.left.settled.load(Ordering::Relaxed);
        if let Some(reason) = life.fate.reason() {
            return Some(End::Fate(reason));
        }
        if let Some(led) = lock(&life.left.drained).take() {
            return Some(End::Drained(led));
        }
        if life.kernel.is_none()
            && let Some(started) = lock(&life.left.started).take()
        {
            match started {
                Ok(started) => life.kernel = Some(started),
                Err(reason) => return Some(End::NoStart(reason)),
            }
        }
        None
    }
}

/// How a follower of a market reads.
#[derive(Clone, Copy, Debug)]
pub enum Reads {
    AtOnce,
    /// With a pause after each change, until some moment of the run.
    Slowly {
        seed: u64,
        until_us: u64,
    },
}

impl Life {
    /// What it runs, once it has started.
    pub fn kernel(&self) -> Option<&Kernel> {
        self.kernel.as_ref().map(|(kernel, _)| kernel)
    }

    pub fn plug(&self) -> &Plug {
        &self.plug
    }

    pub(crate) fn clock_ms(&self) -> u64 {
        let _inside = self.runtime.as_ref().map(Runtime::enter);
        self.clock.now_ms()
    }

    /// What its clock says at this moment of the run, even if it has not lived until then.
    pub(crate) fn clock_ms_at(&self, now_us: u64) -> u64 {
        self.clock_ms() + now_us.saturating_sub(self.clock_us()) / 1_000
    }

    pub(crate) fn take_answers(&self) -> Vec<Answer> {
        std::mem::take(&mut lock(&self.left.answers))
    }

    /// Somebody follows a market on this node, through another one if it has no replica of it, until he is gone.
    /// None if it knows nothing of the market, or not yet.
    pub fn follow(&self, market: MarketId, reads: Reads) -> Option<AbortHandle> {
        let (Some((kernel, _)), Some(runtime)) = (&self.kernel, &self.runtime) else { return None };
        let _inside = runtime.enter();
        let mut feed = kernel.exchange.feed(market).ok()?;
        let (left, clock) = (self.left.clone(), self.clock.clone());
        let follows = runtime.spawn(async move {
            let mut read = 0;
            while let Some(event) = feed.next().await {
                lock(&left.fed).push((market, Some(event)));
                read += 1;
                if let Reads::Slowly { seed, until_us } = reads {
                    let left_us = until_us.saturating_sub(clock.now_us());
                    let pause = Duration::from_micros(left_us.min(rng::of(seed, &[read]) % SLOW_US));
                    timer::sleep(pause).await;
                }
            }
            lock(&left.fed).push((market, None));
        });
        Some(follows.abort_handle())
    }

    /// What those who follow were told. None: that the feed has ended.
    pub(crate) fn take_fed(&self) -> Vec<(MarketId, Option<FeedEvent>)> {
        std::mem::take(&mut lock(&self.left.fed))
    }

    /// A frame arrives: the node takes it when it runs next. One that has not started hears nothing.
    pub fn frame(&mut self, from: NodeId, class: Class, frame: Bytes) {
        self.arrive(from, Arrival::Frame(class, frame));
    }

    /// The connection for these classes is lost.
    pub fn disconnected(&mut self, from: NodeId, classes: &'static [Class]) {
        self.arrive(from, Arrival::Lost(classes));
    }

    fn arrive(&mut self, from: NodeId, arrival: Arrival) {
        if self.kernel.is_some() {
            self.arrived.push((from, arrival));
        }
    }

    /// A client's call arrives; the answer is among those that are taken later, unless the client is gone before.
    /// None if the node does not answer yet.
    pub fn call(&self, attempt: u64, principal: Principal, request: Request, good_until: u64) -> Option<AbortHandle> {
        let (Some((kernel, _)), Some(runtime)) = (&self.kernel, &self.runtime) else { return None };
        let (exchange, left, clock) = (kernel.exchange.clone(), self.left.clone(), self.clock.clone());
        let _inside = runtime.enter();
        let serves = runtime.spawn(async move {
            let outcome = exchange.call(Call { principal, request_id: attempt, good_until, request }, "").await;
            let outcome = outcome.map(|(response, _)| response);
            lock(&left.answers).push(Answer { attempt, at: clock.now_us(), outcome });
        });
        Some(serves.abort_handle())
    }

    /// Somebody does something with its exchange. None if the node does not answer yet.
    pub fn spawn<F>(&self, task: impl FnOnce(Arc<Exchange>) -> F) -> Option<AbortHandle>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        Some(self.runtime.as_ref()?.spawn(task(self.kernel()?.exchange.clone())).abort_handle())
    }

    /// Makes the changes in order, up to the first refusal. `None` unless the node is elastic and has started.
    pub(super) fn change(&self, changes: Vec<Change>) -> Option<JoinHandle<Result<(), Refusal>>> {
        let cluster = lock(&self.left.cluster).clone()?;
        Some(self.runtime.as_ref()?.spawn(async move {
            for change in changes {
                cluster.change(change).await?;
            }
            Ok(())
        }))
    }

    /// Somebody has a token made for an account, or `only` this one left to it. If that is done, its number is among
    /// those that are taken later. False if the node does not answer yet.
    pub fn token(&self, number: usize, account: AccountId, token: [u8; 32], only: bool) -> bool {
        let (left, owner) = (self.left.clone(), Principal::Account(account));
        let asked = self.spawn(|exchange| async move {
            let done = match only {
                true => exchange.revoke_tokens(owner, Some(token)).await,
                false => exchange.create_token(owner, token).await,
            };
            if done.is_ok() {
                lock(&left.tokens).push(number);
            }
        });
        asked.is_some()
    }

    pub(crate) fn take_tokens(&self) -> Vec<usize> {
        std::mem::take(&mut lock(&self.left.tokens))
    }

    /// Asks the node to leave. False if it has not come up yet, and goes on.
    pub fn drain(&self, limit: Duration) -> bool {
        let (Some((kernel, _)), Some(runtime)) = (&self.kernel, &self.runtime) else { return false };
        let (host, left) = (kernel.host.clone(), self.left.clone());
        runtime.spawn(async move {
            host.drain(limit).await;
            // Its clients have time to finish, and it serves them.
            timer::sleep(FAREWELL).await;
            let led =
                host.replicas().filter(|group| group.status().role == Role::Leader).map(|group| group.id()).collect();
            host.stop().await;
            *lock(&left.drained) = Some(led);
        });
        true
    }

    /// The node goes on: its clocks have done so all the time, unless its machine was suspended. What has arrived is
    /// read before any timer goes off.
    pub fn resume(&mut self, now_us: u64) -> Result<(), String> {
        self.paused = false;
        if std::mem::take(&mut self.suspended) {
            let _inside = self.runtime.as_ref().map(Runtime::enter);
            self.clock.slept_until(now_us);
        }
        let (until, hear) = (self.clock.tick(now_us), self.hear());
        // What it does here is collected at the end of a window: the next must not be skipped.
        timers::set(until);
        self.block_on(async move {
            hear();
            tokio::time::advance(until.saturating_duration_since(Instant::now())).await;
        })
    }

    /// Lets its time pass until `to_us` without running it, if it has nothing to do until then.
    pub fn skip(&mut self, to_us: u64) -> bool {
        let until = self.clock.tick(to_us);
        if !self.is_idle(until) {
            return false;
        }
        self.idle += 1;
        if self.idle.is_multiple_of(DOUBTED) {
            return false;
        }
        let _inside = self.runtime.as_ref().map(Runtime::enter);
        // The clock moves when this is first polled.
        tokio::time::advance(until - Instant::now()).now_or_never();
        true
    }

    fn is_idle(&self, until: Instant) -> bool {
        self.arrived.is_empty() && !self.has_tasks() && !self.alarms.is_any_due(until)
    }

    /// Whether a task has been spawned or woken, and has not run since.
    fn has_tasks(&self) -> bool {
        let queues = self.runtime.as_ref().map(Runtime::metrics);
        queues.is_some_and(|queues| queues.global_queue_depth() + queues.worker_local_queue_depth(0) > 0)
    }

    /// Hands the node what has arrived since it ran last.
    fn hear(&mut self) -> impl FnOnce() + use<> {
        let (arrived, inbound) =
            (std::mem::take(&mut self.arrived), self.kernel.as_ref().map(|(_, inbound)| inbound.clone()));
        move || {
            let Some(inbound) = inbound else { return };
            for (from, arrival) in arrived {
                match arrival {
                    Arrival::Frame(class, frame) => inbound.frame(from, class, frame),
                    Arrival::Lost(classes) => inbound.disconnected(from, classes),
                }
            }
        }
    }

    fn clock_us(&self) -> u64 {
        let _inside = self.runtime.as_ref().map(Runtime::enter);
        self.clock.now_us()
    }

    /// The message if a task of the node panicked. The others go on until the window ends: to drop them
    /// where the one was running makes those panic that wake each other, and a second panic aborts.
    fn block_on(&mut self, future: impl Future<Output = ()>) -> Result<(), String> {
        let Some(runtime) = &self.runtime else { return Ok(()) };
        // What is from before is not this node's.
        watch::last_panic();
        let run = catch_unwind(AssertUnwindSafe(|| runtime.block_on(future)));
        self.alarms.collect();
        match (run, watch::last_panic()) {
            (Ok(()), None) => Ok(()),
            (_, Some(message)) => Err(message),
            (Err(panic), None) => Err(text(&*panic)),
        }
    }

    fn finish(&mut self) {
        let Some(runtime) = self.runtime.take() else { return };
        {
            let _inside = runtime.enter();
            self.kernel = None;
            lock(&self.left.started).take();
            lock(&self.left.cluster).take();
        }
        // What panics while it is torn down has nothing left to say.
        let _ = catch_unwind(AssertUnwindSafe(|| drop(runtime)));
    }
}

impl Drop for Life {
    fn drop(&mut self) {
        self.finish();
    }
}

fn text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or(panic.downcast_ref::<&'static str>().copied()).unwrap_or("a panic without a message").to_owned()
}
