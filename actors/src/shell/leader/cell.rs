//! The state that this node needs to lead one cell: its supervised actors, and what no single actor can own.
//!
//! It outlives a term. When the node is deposed, its actors finish the orders that they have accepted, so a hand-over
//! does not restart a bet delay. Those orders keep their permits if the node is elected again.

use std::sync::{Arc, Mutex};

use stakehold_raft::{reached, seldom};
use tokio::sync::{Notify, oneshot};

use super::{
    MostlyOne,
    admission::{AdmissionControl, Permit},
    arrival::ArrivalOrder,
    command::CommandMessage,
    decisions, lock,
    market::{MarketActor, MarketMessage},
    orphans::Orphans,
    rejected_fundings::RejectedFundings,
    reply::Receiver,
    supervisor::ActorPool,
    wallet::WalletActor,
};
use crate::{
    domain::{
        cell::Cell,
        command::Priority,
        command::{Command, Effect, Verdict},
        market::Market,
        ordering::instruction::OrderKey,
        types::{AccountId, MarketId},
    },
    shell::{
        failure::Failure,
        limits::Limits,
        replica::{CellReplica, EffectObserver, settings::SettingsReader},
    },
};

pub struct CellLeader {
    pub replica: Arc<CellReplica>,
    pub limits: Limits,
    pub settings: Arc<SettingsReader>,
    pub admission: AdmissionControl,
    pub markets: Arc<ActorPool<MarketId, MarketActor>>,
    pub wallets: Arc<ActorPool<AccountId, WalletActor>>,
    /// Kept here because a funding that admission control rejects never reaches a wallet's mailbox.
    pub rejected_fundings: Arc<Mutex<RejectedFundings>>,
    /// Wakes the [background](super::background) task.
    pub may_have_steps: Notify,
    wallet_arrivals: Mutex<ArrivalOrder>,
    orphans: Arc<Orphans>,
}

impl CellLeader {
    pub fn new(replica: Arc<CellReplica>, limits: Limits, settings: Arc<SettingsReader>) -> Self {
        let orphans = Arc::new(Orphans::new(replica.clone(), limits.deadline_ms));
        let markets = ActorPool::start(replica.id, {
            let (replica, orphans) = (replica.clone(), orphans.clone());
            move || MarketActor::new(replica.clone(), orphans.clone())
        });
        let rejected_fundings = Arc::new(Mutex::default());
        let wallets = ActorPool::start(replica.id, {
            let (replica, rejected_fundings) = (replica.clone(), rejected_fundings.clone());
            move || WalletActor::new(replica.clone(), rejected_fundings.clone())
        });
        Self {
            replica,
            admission: AdmissionControl::new(&limits),
            limits,
            settings,
            markets,
            wallets,
            rejected_fundings,
            may_have_steps: Notify::new(),
            wallet_arrivals: Mutex::default(),
            orphans,
        }
    }

    /// Admits a command and has the market's actor propose it.
    pub async fn market_command(&self, market: MarketId, command: Command) -> Result<Verdict, Failure> {
        let priority = Priority::of(&command);
        let permit = self.admission.admit(priority)?;
        let verdict = self.ask_market(market, [(command, permit)]).remove(0).await;
        if priority == Priority::Operator {
            self.may_have_steps.notify_one();
        }
        verdict
    }

    /// Admits a command and has the wallet's actor propose it.
    pub async fn wallet_command(&self, account: AccountId, command: Command) -> Result<Verdict, Failure> {
        let permit = self.admission.admit(Priority::of(&command))?;
        self.ask_wallet(account, command, permit).await
    }

    pub fn ask_market(
        &self,
        market: MarketId,
        commands: impl IntoIterator<Item = (Command, Permit)>,
    ) -> MostlyOne<Receiver<Verdict>> {
        let (commands, verdicts) = commands.into_iter().map(CommandMessage::new).unzip();
        self.markets.send(market, MarketMessage::Commands(commands));
        verdicts
    }

    pub fn ask_wallet(&self, account: AccountId, command: Command, permit: Permit) -> Receiver<Verdict> {
        let (command, verdict) = CommandMessage::new((command, permit));
        // Locked until the message is sent: a mailbox with places out of order would deadlock.
        let mut arrivals = lock(&self.wallet_arrivals);
        self.wallets.send(account, (arrivals.join(), command));
        verdict
    }

    /// The longest bet delay among the in-flight orders of the call that begins with `first`.
    pub async fn longest_delay_ms(&self, first: OrderKey) -> u64 {
        let (market, (reply, delay_ms)) = (first.market, oneshot::channel());
        self.markets.notify(&market, || MarketMessage::LongestDelay { first, reply });
        delay_ms.await.unwrap_or(0)
    }

    /// Handles the start and end of each term, until the cell stops.
    pub async fn follow_leadership(self: Arc<Self>) {
        let mut changes = self.replica.group.on_leadership();
        loop {
            let leadership = *changes.borrow_and_update();
            self.orphans.leadership_changed(leadership);
            if leadership.leading {
                reached!("settle.resumed", self.replica.read(is_settling));
            } else {
                self.stand_down();
            }
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Sends the orders that wait for a verdict to the next leader, and stops the idle actors.
    pub fn stand_down(&self) {
        self.markets.notify_all(|| MarketMessage::DecisionsInterrupted);
        self.markets.stop_idle();
        self.wallets.stop_idle();
    }

    /// Passivates idle actors and drops expired records.
    pub fn sweep(&self) {
        let all = seldom!("actor.passivated_at_once");
        self.markets.sweep(all);
        self.wallets.sweep(all);
        self.orphans.expire();
        lock(&self.rejected_fundings).expire(self.replica.monotonic_ms());
    }
}

impl EffectObserver for CellLeader {
    fn effect(&self, _: &Effect) {}

    fn entry_applied(&self, _index: u64, effects: &[Effect]) {
        decisions::notify(&self.markets, effects);
    }

    fn skipped_to(&self, _applied: u64) {
        self.markets.notify_all(|| MarketMessage::DecisionsInterrupted);
    }
}

impl AsRef<CellReplica> for CellLeader {
    fn as_ref(&self) -> &CellReplica {
        &self.replica
    }
}

fn is_settling(cell: &Cell) -> bool {
    cell.market_ids().any(|id| cell.market(id).is_some_and(Market::settling))
}
