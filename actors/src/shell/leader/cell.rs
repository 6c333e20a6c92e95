//! One cell on this node: the actors of its markets and wallets while it leads, the clients that
//! wait for a verdict, and the feeds that any replica serves. Owns no truth.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, Mutex, MutexGuard, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use futures::FutureExt;
use smallvec::SmallVec;
use stakehold_raft::{
    CellId, Machine, NodeId,
    host::{EffectsError, Group, Host, Leadership, Proposal, ProposeError, ReadError},
    meta::{MetaOr, WithMeta},
    mistake, reached,
    seam::World,
    seldom, timer,
};
use tokio::sync::oneshot;

use super::{
    activation::{Activations, Busy},
    admission::{Admission, Limits},
    feed::FeedHub,
    flights::Flights,
    gaps::{Gaps, place_in_line},
    gauges::Latency,
    market::{MarketActor, MarketMessage},
    order::VERDICT_GRACE_MS,
    patience::LONGEST_DELAY_MS,
    relay::Recent,
    wallet::{WalletActor, WalletMessage},
    wire::Failure,
};
use crate::{
    api::{ApiError, MarketDelta},
    domain::{
        cell::Cell,
        command::{Command, Effect, Fund, Instruction, OrderKey, Verdict},
        format::FIRST,
        market::Market,
        types::{AccountId, MarketId, Minor, OrderView, Refusal},
    },
};

/// The machine that every group of an exchange replicates.
pub(super) type ExchangeMachine = WithMeta<Cell>;

/// Pauses of the sweep between two looks for markets that were settled long ago, and how many are then made final.
const FINALISE_EVERY: u64 = 10;
const FINALISED_TOGETHER: usize = 16;

/// A newer format that was proposed.
type Raising = Proposal<<ExchangeMachine as Machine>::Verdict>;

/// A command that was handed to the cell.
pub(super) struct Enqueued {
    /// By the clock that only goes on.
    at_ns: u64,
    proposal: Result<Proposal<<ExchangeMachine as Machine>::Verdict>, ProposeError>,
}

impl Enqueued {
    /// Whether it has a place in the queue, which nothing that comes later passes.
    pub(super) fn is_taken(&self) -> bool {
        self.proposal.is_ok()
    }
}

/// What became of an instruction that was sent to be funded.
#[derive(Clone, Debug)]
pub(super) enum Decision {
    Decided(Result<OrderView, Refusal>),
    Pending { short: Minor, attempt: u8 },
}

/// A list that asks for no memory until it has a second item.
pub(super) type MostlyOne<T> = SmallVec<[T; 1]>;

/// Someone who waits for the verdict on what it sent: a content, and where to tell.
type Waiting = (u64, oneshot::Sender<Decision>);

/// The hash of a state, kept for whoever asks again.
#[derive(Debug, Default)]
pub(super) struct Hashed(Mutex<Option<(u64, u64, String)>>);

impl Hashed {
    /// The hash of the state that entry `applied` has made; empty if another one was taken less than `every_ms`
    /// ago, by a clock that only goes on.
    pub(super) fn at(&self, applied: u64, now_ms: u64, every_ms: u64, hash: impl FnOnce() -> String) -> String {
        let mut last = lock(&self.0);
        match &*last {
            Some((at, _, digest)) if *at == applied => digest.clone(),
            Some((_, when, digest)) if now_ms < when + every_ms => {
                if mistake!("status.digest_of_an_older_entry") {
                    digest.clone()
                } else {
                    String::new()
                }
            }
            _ => {
                let digest = hash();
                *last = Some((applied, now_ms, digest.clone()));
                digest
            }
        }
    }
}

/// Since when this node leads a cell.
#[derive(Clone, Copy, Debug)]
struct Led {
    term: u64,
    /// By the clock that only goes on, in milliseconds.
    since_ms: u64,
    /// So many markets there were then.
    markets: u64,
}

pub(super) struct Desk {
    pub(super) id: CellId,
    group: Arc<Group<ExchangeMachine>>,
    pub(super) world: World,
    pub(super) limits: Limits,
    pub(super) admission: Admission,
    pub(super) feeds: FeedHub,
    pub(super) recent: Recent,
    pub(super) latency: Latency,
    pub(super) hashed: Hashed,
    /// Acknowledged messages when the outbox was last looked at, and since when none was.
    outbox_at: AtomicU64,
    outbox_since: AtomicU64,
    /// By reference, with the content that the caller sent under it.
    waiting: Mutex<BTreeMap<OrderKey, MostlyOne<Waiting>>>,
    pub(super) flights: Flights,
    gaps: Mutex<Gaps>,
    led: Mutex<Option<Led>>,
    markets: Mutex<Activations<MarketId, MarketActor>>,
    wallets: Mutex<Activations<AccountId, WalletActor>>,
}

impl fmt::Debug for Desk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Desk").field("id", &self.id).finish_non_exhaustive()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("nothing panics while it holds a desk's lock")
}

impl Desk {
    pub(super) fn new(group: Arc<Group<ExchangeMachine>>, world: World, limits: Limits) -> Self {
        Self {
            id: group.id(),
            group,
            world,
            admission: Admission::new(&limits),
            limits,
            feeds: FeedHub::default(),
            recent: Recent::default(),
            latency: Latency::default(),
            hashed: Hashed::default(),
            outbox_at: AtomicU64::new(0),
            outbox_since: AtomicU64::new(u64::MAX),
            waiting: Mutex::default(),
            flights: Flights::default(),
            gaps: Mutex::default(),
            led: Mutex::default(),
            markets: Mutex::default(),
            wallets: Mutex::default(),
        }
    }

    pub(super) fn group(&self) -> &Arc<Group<ExchangeMachine>> {
        &self.group
    }

    /// What this replica has applied. Not linearizable by itself: see [`Desk::fresh`].
    pub(super) fn read<R>(&self, look: impl FnOnce(&Cell) -> R) -> R {
        self.group().read(|replica| look(replica.machine().cell()))
    }

    /// The market's bet delay as this replica has it; 0 if there is no such market.
    pub(super) fn bet_delay_ms(&self, market: MarketId) -> u64 {
        self.read(|cell| cell.market(market).map_or(0, Market::bet_delay_ms))
    }

    /// Returns once a read here sees everything that was acknowledged before the call.
    pub(super) async fn fresh(&self) -> Result<(), Failure> {
        self.group().read_index().await.map_err(unreadable)
    }

    /// Proposes a command at once; what is returned waits for its [verdict](Self::verdict).
    pub(super) fn propose(&self, command: Command) -> impl Future<Output = Result<Verdict, Failure>> {
        self.verdict(self.enqueue(command))
    }

    /// Puts a command into the cell's queue, if that takes it.
    pub(super) fn enqueue(&self, command: Command) -> Enqueued {
        Enqueued { at_ns: self.world.clock.monotonic_ns(), proposal: self.group().propose(MetaOr::Cell(command)) }
    }

    /// As [`Desk::enqueue`], unless the funding would pass one of its call that found no room.
    pub(super) fn enqueue_funding(&self, fund: Fund) -> Enqueued {
        let Some(order) = place_in_line(&fund) else { return self.enqueue(Command::Fund(fund)) };
        let is_admitted = lock(&self.gaps).admit(&order);
        let busy = || Enqueued { at_ns: 0, proposal: Err(ProposeError::Busy(self.id)) };
        let enqueued = if is_admitted { self.enqueue(Command::Fund(fund)) } else { busy() };
        if matches!(enqueued.proposal, Err(ProposeError::Busy(_))) {
            self.turn_away(order);
        }
        enqueued
    }

    /// There is no room for the first funding of this order.
    pub(super) fn turn_away(&self, order: OrderKey) {
        lock(&self.gaps).open(order, self.steady_ms());
    }

    /// What comes of a command. `Busy` of the cell is a failure here: nothing happened, and nothing is remembered.
    pub(super) async fn verdict(&self, command: Enqueued) -> Result<Verdict, Failure> {
        let proposal = command.proposal.map_err(failure)?;
        let verdict = proposal.await.map_err(failure)?;
        self.latency.note(self.world.clock.monotonic_ns().saturating_sub(command.at_ns));
        match verdict {
            MetaOr::Cell(Verdict::Busy) => Err(Failure::Api(ApiError::Busy { retry_after_ms: 20 })),
            MetaOr::Cell(verdict) => Ok(verdict),
            MetaOr::Meta(_) => Err(Failure::Api(ApiError::Unavailable)),
        }
    }

    // -- waiting for the verdict of something that was funded --

    pub(super) fn wait_for(&self, instruction: &Instruction) -> oneshot::Receiver<Decision> {
        let (sender, receiver) = oneshot::channel();
        let mut waiting = lock(&self.waiting);
        let queue = waiting.entry(instruction.key()).or_default();
        queue.retain(|(_, sender)| !sender.is_closed());
        queue.push((instruction.content(), sender));
        receiver
    }

    /// A verdict for `content` (0: for whatever was sent) under a reference.
    fn decide(&self, key: &OrderKey, content: u64, decision: impl Fn() -> Decision) {
        let mut waiting = lock(&self.waiting);
        let Some(queue) = waiting.remove(key) else { return };
        let (told, others): (MostlyOne<_>, _) =
            queue.into_iter().partition(|(sent, _)| content == 0 || *sent == content);
        for (_, sender) in told {
            // Whoever stopped waiting asks again with the same reference.
            let _ = sender.send(decision());
        }
        if !others.is_empty() {
            waiting.insert(key.clone(), others);
        }
    }

    /// Forgets those who wait no longer: what was not funded is never decided.
    fn forget_who_left(&self) {
        lock(&self.waiting).retain(|_, queue| {
            queue.retain(|(_, sender)| !sender.is_closed());
            !queue.is_empty()
        });
    }

    // -- instructions in flight --

    pub(super) fn in_flight(&self, key: &OrderKey) -> bool {
        if mistake!("cancel.in_the_bet_delay_not_found") {
            return lock(&self.waiting).contains_key(key);
        }
        self.flights.may_arrive(key)
    }

    /// Whether orders may be on their way to the market of which this node knows nothing: whoever led before had taken
    /// them in, and their money comes from another cell, or their gateways ask again.
    pub(super) fn has_lately_taken_over(&self, market: MarketId) -> bool {
        let term = self.group().leadership().term;
        let Some(led) = lock(&self.led).filter(|led| led.term == term) else { return true };
        // They serve the bet delay that the market had then, and the cell does not remember which that was.
        let in_play = self.read(|cell| cell.market(market).is_some_and(Market::in_play));
        let delay_ms = match in_play && !mistake!("cancel.new_leader_goes_by_the_new_delay") {
            true => LONGEST_DELAY_MS,
            false => self.bet_delay_ms(market),
        };
        let longest = self.limits.deadline_ms + delay_ms + VERDICT_GRACE_MS;
        self.steady_ms() < led.since_ms + longest && market.number().is_some_and(|number| number <= led.markets)
    }

    /// Milliseconds by the clock that only goes on.
    pub(super) fn steady_ms(&self) -> u64 {
        self.world.clock.monotonic_ns() / 1_000_000
    }

    // -- actors --

    /// Sends to the market's actor, waking it if need be. Take a permit first.
    pub(super) fn to_market(
        self: &Arc<Self>,
        market: MarketId,
        make: impl FnOnce(Busy) -> MarketMessage,
    ) -> Result<(), Failure> {
        lock(&self.markets).send(market, || (MarketActor, self.clone()), |busy| Box::new(make(busy)))
    }

    /// Sends to the wallet's actor, waking it if need be. Take a permit first.
    pub(super) fn to_wallet(
        self: &Arc<Self>,
        account: AccountId,
        make: impl FnOnce(Busy) -> WalletMessage,
    ) -> Result<(), Failure> {
        lock(&self.wallets).send(account, || (WalletActor, self.clone()), |busy| Box::new(make(busy)))
    }

    /// Passivates the actors that have had nothing to do for a while.
    fn passivate(&self) {
        let at_once = seldom!("actor.passivated_at_once");
        lock(&self.markets).passivate(at_once);
        lock(&self.wallets).passivate(at_once);
    }

    pub(super) fn actors(&self) -> (usize, usize) {
        (lock(&self.markets).len(), lock(&self.wallets).len())
    }

    // -- following the cell --

    /// Hands the cell's effects to whoever waits for them, until the cell stops.
    pub(super) async fn follow(self: Arc<Self>) {
        let mut effects = self.group().subscribe();
        self.recent.begin(self.group().status().applied);
        loop {
            let observe = |effect| self.observe(effect);
            match effects.next().await {
                Ok(entry) if mistake!("feed.delta_out_of_order") => entry.effects.iter().rev().for_each(observe),
                Ok(entry) => {
                    entry.effects.iter().for_each(observe);
                    self.recent.note(entry.index, entry.effects.iter().filter_map(market_change));
                }
                Err(EffectsError::Lagged(_)) => {
                    // Whoever waited asks again, and finds the verdict in the state.
                    reached!("feed.cell_jumped");
                    lock(&self.waiting).clear();
                    self.feeds.reset();
                    self.recent.begin(self.group().status().applied);
                }
                Err(EffectsError::Closed) => return,
            }
        }
    }

    fn observe(&self, effect: &Effect) {
        match effect {
            Effect::OrderDecided { key, content, outcome } => {
                let OrderKey { account, market, reference, index } = key;
                // On every replica, so that it can be seen what was decided before a leader died.
                tracing::debug!(cell = %self.id, %account, %market, %reference, index, taken = outcome.is_ok(), "decided");
                self.decide(key, *content, || Decision::Decided(outcome.clone()));
            }
            Effect::OrderPending { .. } if mistake!("order.shortage_not_told") => {}
            Effect::OrderPending { key, content, short, attempt } => {
                self.decide(key, *content, || Decision::Pending { short: *short, attempt: *attempt });
            }
            Effect::Market(delta) => self.feeds.publish(delta),
            Effect::Order { .. }
            | Effect::Settled { .. }
            | Effect::Credited { .. }
            | Effect::HeartbeatExpired { .. }
            | Effect::Posted(_)
            | Effect::Audited(_) => {}
        }
    }

    /// Lets go of everything when leadership is lost: the new leader's actors take over, and
    /// whoever waited here asks there.
    pub(super) async fn follow_leadership(self: Arc<Self>) {
        let mut leadership = self.group().on_leadership();
        loop {
            let Leadership { leading, term } = *leadership.borrow_and_update();
            let markets = self.read(|cell| cell.market_ids().len() as u64);
            *lock(&self.led) = leading.then(|| Led { term, since_ms: self.steady_ms(), markets });
            reached!(
                "settle.resumed",
                leading
                    && self.read(|cell| {
                        cell.market_ids().any(|id| cell.market(id).is_some_and(|market| market.settling()))
                    })
            );
            if !leading {
                lock(&self.waiting).clear();
                lock(&self.markets).stop();
                lock(&self.wallets).stop();
            }
            if leadership.changed().await.is_err() {
                return;
            }
        }
    }

    /// Whether the cell is new and not yet in its founding format. It serves no call until then.
    pub(super) fn awaits_founding_format(&self) -> bool {
        self.read(Cell::format) == FIRST && self.group.founding_format() != Some(FIRST)
    }

    /// Proposes a newer format once all nodes know it. What is under way is not proposed again.
    fn raise_format(&self, under_way: Option<Raising>) -> Option<Raising> {
        if let Some(mut raising) = under_way
            && (&mut raising).now_or_never().is_none()
        {
            return Some(raising);
        }
        let founding = self.group.founding_format().filter(|_| self.awaits_founding_format());
        let format = founding.unwrap_or_else(|| self.group.agreed_format());
        if !self.group.is_leader() || self.read(Cell::format) >= format {
            return None;
        }
        // Whoever does not take it now is asked again.
        let raising = self.group.propose(MetaOr::Cell(Command::Raise { format })).ok()?;
        tracing::info!(cell = %self.id, format, "all nodes know a newer format: the cell is to be raised to it");
        Some(raising)
    }

    /// Makes final what was settled long enough ago. Who does not lead, or has no room, does it another time. A
    /// correction that is on its way into the log at this moment still counts, and is the last one.
    fn finalise_settled(&self, now: u64) {
        let after = self.limits.final_after_ms.map(|after| if mistake!("final.too_soon") { after / 2 } else { after });
        let Some(before) = after.and_then(|after| now.checked_sub(after)) else { return };
        if !self.group.is_leader() || mistake!("final.never_by_itself") {
            return;
        }
        let settled: Vec<MarketId> = self.read(|cell| cell.settled_since(before).take(FINALISED_TOGETHER).collect());
        for market in settled {
            reached!("settle.final_by_itself");
            tracing::debug!(cell = %self.id, %market, "was settled long ago: its result is to be final");
            // What comes of it is seen the next time.
            drop(self.group.propose(MetaOr::Cell(Command::Finalise { market })));
        }
    }

    /// Puts idle actors to sleep, and looks after what nobody asks for, now and then.
    pub(super) async fn sweep(self: Arc<Self>, host: Weak<Host<ExchangeMachine>>) {
        let pause = std::time::Duration::from_millis(self.limits.idle_ms.max(10));
        let mut raising = None;
        for pauses in 1_u64.. {
            self.passivate();
            self.forget_who_left();
            self.flights.forget_old(self.steady_ms());
            lock(&self.gaps).forget_old(self.steady_ms());
            self.watch_outbox();
            raising = self.raise_format(raising);
            if pauses.is_multiple_of(FINALISE_EVERY) {
                let Some(host) = host.upgrade() else { return };
                // A clock that has jumped a month ahead makes nothing final.
                self.finalise_settled(host.now_ms());
            }
            timer::sleep(pause).await;
        }
    }

    /// Notes whether messages to other cells wait, and whether any of them got through.
    fn watch_outbox(&self) {
        let (waiting, acknowledged) = self.group.read(|replica| {
            let streams = replica.streams();
            let waiting = streams.values().any(|(acked, last, _)| acked < last);
            (waiting, streams.values().map(|(acked, ..)| acked).sum::<u64>())
        });
        let moved = self.outbox_at.swap(acknowledged, Ordering::Relaxed) != acknowledged;
        if !waiting && !mistake!("outbox.age_never_ends") {
            self.outbox_since.store(u64::MAX, Ordering::Relaxed);
        } else if moved || self.outbox_since.load(Ordering::Relaxed) == u64::MAX || mistake!("outbox.alarm_never_rises")
        {
            self.outbox_since.store(self.world.clock.now_ms(), Ordering::Relaxed);
        }
    }

    /// For how long messages have waited without any of them getting through.
    pub(super) fn outbox_age_ms(&self, now: u64) -> u64 {
        now.saturating_sub(self.outbox_since.load(Ordering::Relaxed))
    }
}

fn market_change(effect: &Effect) -> Option<&MarketDelta> {
    match effect {
        Effect::Market(delta) => Some(delta),
        _ => None,
    }
}

pub(super) fn failure(error: ProposeError) -> Failure {
    match error {
        ProposeError::Busy(_) => Failure::Api(ApiError::Busy { retry_after_ms: 20 }),
        ProposeError::NotLeader { leader } => Failure::NotLeader(leader.map(|NodeId(n)| n)),
        ProposeError::Unknown => Failure::Api(ApiError::Unknown),
        ProposeError::Halted => Failure::Api(ApiError::Unavailable),
    }
}

pub(super) fn unreadable(error: ReadError) -> Failure {
    match error {
        ReadError::NotLeader { leader } => Failure::NotLeader(leader.map(|NodeId(n)| n)),
        ReadError::NoQuorum | ReadError::Halted => Failure::Api(ApiError::Unavailable),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_that_changes_is_hashed_now_and_then_and_one_that_does_not_once() {
        let (hashed, mut count) = (Hashed::default(), 0);
        let mut at = |applied, now_ms| {
            hashed.at(applied, now_ms, 1_000, || {
                count += 1;
                format!("{count}")
            })
        };
        assert_eq!(at(7, 5_000), "1");
        assert_eq!(at(7, 5_001), "1");
        assert_eq!(at(8, 5_999), "", "too early");
        assert_eq!(at(7, 5_999), "1");
        assert_eq!(at(8, 6_000), "2");
        assert_eq!(at(8, 60_000), "2");
    }
}
