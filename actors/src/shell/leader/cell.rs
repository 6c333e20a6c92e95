//! The state that this node needs to lead one cell.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use stakehold_raft::{CellId, host::Leadership, reached, seldom};
use tokio::sync::oneshot;

use super::{
    MostlyOne,
    activation::{Activations, Busy},
    admission::{AdmissionControl, Permit, Priority},
    funding::VERDICT_GRACE_MS,
    in_flight::InFlightOrders,
    lock,
    market::{MarketActor, MarketMessage},
    rejected_fundings::{RejectedFundings, first_funding_of},
    wallet::{WalletActor, WalletMessage},
};
use crate::{
    domain::{
        command::{Command, Effect, Fund, Instruction, OrderKey, Verdict},
        market::Market,
        types::{AccountId, MarketId, Minor, OrderView, Refusal},
    },
    shell::{
        failure::{BUSY, Failure},
        limits::Limits,
        replica::{CellReplica, EffectObserver, Proposal},
        router::call::BET_DELAY_MAX_MS,
    },
};

/// What became of an instruction that was sent to be funded.
#[derive(Clone, Debug)]
pub enum Decision {
    Decided(Result<OrderView, Refusal>),
    Pending { short: Minor, attempt: u8 },
}

type Waiting = (u64, oneshot::Sender<Decision>);

pub struct CellLeader {
    pub replica: Arc<CellReplica>,
    pub limits: Limits,
    pub admission: AdmissionControl,
    pub rejected_fundings: Mutex<RejectedFundings>,
    pub in_flight: InFlightOrders,
    waiting: Mutex<BTreeMap<OrderKey, MostlyOne<Waiting>>>,
    term: Mutex<Option<Term>>,
    markets: Mutex<Activations<MarketId, MarketActor>>,
    wallets: Mutex<Activations<AccountId, WalletActor>>,
}

/// The term in which this node leads.
#[derive(Clone, Copy)]
struct Term {
    number: u64,
    /// Monotonic clock.
    began_ms: u64,
    /// Number of markets in the cell when this term began.
    markets: u64,
}

impl CellLeader {
    pub fn new(replica: Arc<CellReplica>, limits: Limits) -> Arc<Self> {
        Arc::new(Self {
            replica,
            admission: AdmissionControl::new(&limits),
            limits,
            rejected_fundings: Mutex::default(),
            in_flight: InFlightOrders::default(),
            waiting: Mutex::default(),
            term: Mutex::default(),
            markets: Mutex::default(),
            wallets: Mutex::default(),
        })
    }

    pub async fn market_command(self: &Arc<Self>, market: MarketId, command: Command) -> Result<Verdict, Failure> {
        let permit = self.admission.admit(Priority::of(&command))?;
        self.ask_market(market, command, permit).await
    }

    pub async fn wallet_command(self: &Arc<Self>, account: AccountId, command: Command) -> Result<Verdict, Failure> {
        let permit = self.admission.admit(Priority::of(&command))?;
        self.ask_wallet(account, command, permit)?.await
    }

    pub async fn ask_market(
        self: &Arc<Self>,
        market: MarketId,
        command: Command,
        permit: Permit,
    ) -> Result<Verdict, Failure> {
        let (reply, receiver) = oneshot::channel();
        self.to_market(market, |busy| MarketMessage::Command { command, reply, permit, busy })?;
        receiver.await.map_err(|_| Failure::NotLeader(None))?
    }

    /// Hands a command to the wallet's actor at once; what is returned waits for its verdict.
    pub fn ask_wallet(
        self: &Arc<Self>,
        account: AccountId,
        command: Command,
        permit: Permit,
    ) -> Result<impl Future<Output = Result<Verdict, Failure>> + use<>, Failure> {
        let (reply, receiver) = oneshot::channel();
        self.to_wallet(account, |busy| WalletMessage { command, reply, permit, busy })?;
        Ok(async { receiver.await.map_err(|_| Failure::NotLeader(None))? })
    }

    pub fn wait_for(&self, instruction: &Instruction) -> oneshot::Receiver<Decision> {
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

    pub fn in_flight(&self, key: &OrderKey) -> bool {
        self.in_flight.may_arrive(key)
    }

    /// Sends to the market's actor, waking it if need be. Take a permit first.
    pub fn to_market(
        self: &Arc<Self>,
        market: MarketId,
        make: impl FnOnce(Busy) -> MarketMessage,
    ) -> Result<(), Failure> {
        lock(&self.markets).send(market, || (MarketActor, self.clone()), |busy| Box::new(make(busy)))
    }

    /// Sends to the wallet's actor, waking it if need be. Take a permit first.
    pub fn to_wallet(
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

    pub fn actors(&self) -> (usize, usize) {
        (lock(&self.markets).len(), lock(&self.wallets).len())
    }

    /// Enqueues a funding, unless it would overtake a rejected funding of its batch.
    pub fn enqueue_funding(&self, fund: Fund) -> Result<Proposal, Failure> {
        let Some(order) = first_funding_of(&fund) else { return self.replica.enqueue(Command::Fund(fund)) };
        let is_admitted = lock(&self.rejected_fundings).admit(&order);
        let proposal = if is_admitted { self.replica.enqueue(Command::Fund(fund)) } else { Err(BUSY.into()) };
        if proposal.as_ref().is_err_and(|failure| *failure == BUSY.into()) {
            lock(&self.rejected_fundings).reject(order, self.replica.monotonic_ms());
        }
        proposal
    }

    /// Waits briefly for a wallet's cell to credit the money released so far. False on timeout.
    pub async fn wait_for_releases(&self, wallet: CellId) -> bool {
        self.replica.flush_outbox(wallet, Duration::from_millis(self.limits.cancel_wait_ms)).await
    }

    /// Whether orders that a previous leader accepted may still reach the market, with their funding or as retries.
    pub fn may_have_inherited_orders(&self, market: MarketId) -> bool {
        let current = self.replica.group.leadership().term;
        let Some(term) = lock(&self.term).filter(|term| term.number == current) else { return true };
        // They wait out the bet delay of their own time, which the cell does not remember.
        let in_play = self.replica.read(|cell| cell.market(market).is_some_and(Market::in_play));
        let delay_ms = if in_play { BET_DELAY_MAX_MS } else { self.replica.bet_delay_ms(market) };
        let until_ms = term.began_ms + self.limits.deadline_ms + delay_ms + VERDICT_GRACE_MS;
        self.replica.monotonic_ms() < until_ms && market.number().is_some_and(|number| number <= term.markets)
    }

    /// Records the start and end of each term, until the cell stops.
    pub async fn follow_leadership(self: Arc<Self>) {
        let replica = &self.replica;
        let mut leadership = replica.group.on_leadership();
        loop {
            let Leadership { leading, term: number } = *leadership.borrow_and_update();
            let markets = replica.read(|cell| cell.market_ids().len() as u64);
            *lock(&self.term) = leading.then(|| Term { number, began_ms: replica.monotonic_ms(), markets });
            reached!(
                "settle.resumed",
                leading
                    && replica.read(|cell| {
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

    /// Passivates idle actors and drops expired records.
    pub fn sweep(&self) {
        self.passivate();
        self.forget_who_left();
        self.in_flight.forget_old(self.replica.monotonic_ms());
        lock(&self.rejected_fundings).expire(self.replica.monotonic_ms());
    }
}

impl EffectObserver for CellLeader {
    fn effect(&self, effect: &Effect) {
        match effect {
            Effect::OrderDecided { key, content, outcome } => {
                self.decide(key, *content, || Decision::Decided(outcome.clone()))
            }
            Effect::OrderPending { key, content, short, attempt } => {
                self.decide(key, *content, || Decision::Pending { short: *short, attempt: *attempt });
            }
            _ => {}
        }
    }

    fn skipped_to(&self, _applied: u64) {
        lock(&self.waiting).clear();
    }
}

impl AsRef<CellReplica> for CellLeader {
    fn as_ref(&self) -> &CellReplica {
        &self.replica
    }
}
