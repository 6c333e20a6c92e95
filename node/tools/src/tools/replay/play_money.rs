//! Tracks the money that `replay` and `bench` put into a cluster, and withdraws it afterwards.
//!
//! [`PlayMoney`] sits between a run and the cluster, and journals each deposit and each new market before the request
//! leaves. The run can therefore fail or be dropped at any point. [`PlayMoney::withdraw`] then
//!
//! 1. repeats the requests without an answer, so that none takes effect later;
//! 2. voids the run's markets that have no result;
//! 3. waits until the settlements have reached the wallets;
//! 4. empties the run's accounts, up to the total that the run deposited.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures::{StreamExt as _, future::BoxFuture, stream};
use serde::Serialize;
use stakehold_actors::{
    api::{AccountView, ApiError, Request, Response},
    domain::types::{AccountId, MarketId, MarketResult, Minor, Reference, Refusal},
};
use tokio::time::{Instant, sleep};

use crate::{
    client::{
        ClientError, Feed,
        cluster::{Exchange, is_transient},
        unexpected,
    },
    tools::bench::setup::insist,
};

const IN_FLIGHT_MAX: usize = 256;
/// How long settlements may take to reach the wallets, for all accounts together.
const PAYOUT_TIMEOUT: Duration = Duration::from_secs(60);
const PAYOUT_POLL: Duration = Duration::from_millis(250);
/// Audits that wait for money between cells. A cluster with other traffic may always have some.
const AUDITS_MAX: usize = 20;

/// An [`Exchange`] that remembers what a run has to take back.
pub struct PlayMoney {
    cluster: Arc<dyn Exchange>,
    journal: Mutex<Journal>,
}

#[derive(Default)]
struct Journal {
    /// Deposits and market creations whose outcome is unknown. A run's references are unique.
    pending: BTreeMap<Reference, Request>,
    markets: BTreeSet<MarketId>,
    accounts: BTreeSet<AccountId>,
    /// Withdrawals that are done or in flight. Never above the deposits.
    claimed: i128,
    /// A request ran out of retries. Further ones are not started, because each would wait as long.
    unavailable: bool,
    summary: Withdrawal,
}

/// What became of the play money, in minor units: `play_money` in the JSON report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Withdrawal {
    pub deposited: i128,
    pub withdrawn: i128,
    /// Money above the deposits. It came from others and stays in the run's accounts.
    pub surplus: i128,
    pub markets_voided: u64,
    /// The run's first and last account.
    pub accounts: Option<(AccountId, AccountId)>,
    /// The first failure, if the withdrawal is incomplete.
    pub error: Option<String>,
}

impl PlayMoney {
    pub fn new(cluster: Arc<dyn Exchange>) -> Arc<Self> {
        Arc::new(Self { cluster, journal: Mutex::default() })
    }

    /// The first and last account that a deposit was sent to.
    pub fn accounts(&self) -> Option<(AccountId, AccountId)> {
        self.journal().summary.accounts
    }

    /// Call it once, after the run has ended or was dropped.
    pub async fn withdraw(&self) -> Withdrawal {
        let pending: Vec<Request> = self.journal().pending.values().cloned().collect();
        self.for_each(pending, |request| async { insist(self, request).await.map(drop) }).await;
        let markets = self.journal().markets.clone();
        self.for_each(markets, |market| self.void(market)).await;
        let (accounts, deadline) = (self.journal().accounts.clone(), Instant::now() + PAYOUT_TIMEOUT);
        self.for_each(&accounts, |&account| self.await_margins(account, deadline)).await;
        // Once, and only if there is anything to withdraw.
        self.for_each(accounts.first(), |_| self.await_transfers()).await;
        self.for_each(accounts, |account| self.empty(account)).await;
        self.journal().summary.clone()
    }

    async fn for_each<T, F>(&self, items: impl IntoIterator<Item = T>, step: impl Fn(T) -> F)
    where
        F: Future<Output = Result<(), ClientError>>,
    {
        let items = items.into_iter().take_while(|_| !self.journal().unavailable);
        let mut results = stream::iter(items).map(step).buffer_unordered(IN_FLIGHT_MAX);
        while let Some(result) = results.next().await {
            if let Err(error) = result {
                let mut journal = self.journal();
                journal.unavailable |= is_transient(&error);
                journal.summary.error.get_or_insert_with(|| error.to_string());
            }
        }
    }

    async fn void(&self, market: MarketId) -> Result<(), ClientError> {
        let reference = reference(&format!("play-money-void-{market}"));
        match insist(self, Request::Settle { market, result: MarketResult::Void, reference }).await {
            Ok(_) => self.journal().summary.markets_voided += 1,
            // It has a result, which stands.
            Err(ClientError::Api(ApiError::Refused(Refusal::WrongState | Refusal::MarketFinal))) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    async fn await_margins(&self, account: AccountId, deadline: Instant) -> Result<(), ClientError> {
        while self.wallet(account).await?.in_markets.is_positive() && Instant::now() < deadline {
            sleep(PAYOUT_POLL).await;
        }
        Ok(())
    }

    /// A hedged account has no margin, so its wallet does not show that winnings are due. The audit does.
    async fn await_transfers(&self) -> Result<(), ClientError> {
        for _ in 0..AUDITS_MAX {
            match insist(self, Request::Audit).await? {
                Response::Audit(audit) if audit.in_flight == 0 && audit.clearing == 0 => break,
                Response::Audit(_) => sleep(PAYOUT_POLL).await,
                other => return Err(unexpected(&other)),
            }
        }
        Ok(())
    }

    async fn empty(&self, account: AccountId) -> Result<(), ClientError> {
        let wallet = self.wallet(account).await?;
        let mut left = self.journal().claim(wallet.available);
        while left.is_positive() {
            let amount = left.min(Minor::MAX_AMOUNT);
            let reference = reference(&format!("play-money-{:x}", left.0));
            insist(self, Request::Withdraw { account, amount, reference }).await?;
            self.journal().summary.withdrawn += i128::from(amount.0);
            left -= amount;
        }
        if wallet.in_markets.is_positive() {
            let why = format!("Account {account} still has {} in markets.", wallet.in_markets);
            self.journal().summary.error.get_or_insert(why);
        }
        Ok(())
    }

    async fn wallet(&self, account: AccountId) -> Result<AccountView, ClientError> {
        match insist(self, Request::GetAccount { account }).await? {
            Response::Account(view) => Ok(view),
            other => Err(unexpected(&other)),
        }
    }

    fn journal(&self) -> MutexGuard<'_, Journal> {
        self.journal.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Exchange for PlayMoney {
    fn call(&self, request: Request) -> BoxFuture<'_, Result<Response, ClientError>> {
        let (Request::Deposit { reference, .. } | Request::CreateMarket { reference, .. }) = &request else {
            return self.cluster.call(request);
        };
        let reference = reference.clone();
        Box::pin(async move {
            self.journal().sent(&reference, &request);
            let answer = self.cluster.call(request).await;
            self.journal().answered(&reference, &answer);
            answer
        })
    }

    fn feed(&self, market: MarketId) -> BoxFuture<'_, Result<Feed, ClientError>> {
        self.cluster.feed(market)
    }
}

impl Journal {
    fn sent(&mut self, reference: &Reference, request: &Request) {
        if let Request::Deposit { account, .. } = *request {
            let (first, last) = self.summary.accounts.unwrap_or((account, account));
            self.summary.accounts = Some((first.min(account), last.max(account)));
        }
        self.pending.insert(reference.clone(), request.clone());
    }

    fn answered(&mut self, reference: &Reference, answer: &Result<Response, ClientError>) {
        if answer.as_ref().is_err_and(|error| is_transient(error) || !matches!(error, ClientError::Api(_))) {
            return;
        }
        match (self.pending.remove(reference), answer) {
            (Some(Request::Deposit { account, amount, .. }), Ok(_)) => {
                self.accounts.insert(account);
                self.summary.deposited += i128::from(amount.0);
            }
            (_, Ok(Response::Market(view))) => {
                self.markets.insert(view.summary.market);
            }
            _ => {}
        }
    }

    /// Reserves as much of a balance as the run's deposits still cover.
    fn claim(&mut self, balance: Minor) -> Minor {
        let covered = i64::try_from(self.summary.deposited - self.claimed).unwrap_or(i64::MAX);
        let amount = balance.min(Minor(covered));
        self.claimed += i128::from(amount.0);
        self.summary.surplus += i128::from((balance - amount).0);
        amount
    }
}

impl fmt::Display for Withdrawal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let money = |minor: i128| format!("{}.{:02}", minor / 100, minor % 100);
        let (withdrawn, deposited) = (money(self.withdrawn), money(self.deposited));
        write!(f, "Withdrew {withdrawn} of {deposited} in play money; markets voided: {}.", self.markets_voided)?;
        let left = self.deposited - self.withdrawn;
        if let Some(error) = &self.error {
            write!(f, " The withdrawal is incomplete: {error}")?;
        } else if left > 0 {
            let causes = "commission, rounding, or other accounts that bet in the run's markets";
            write!(f, " {} cannot be withdrawn: it went to {causes}.", money(left))?;
        }
        if self.surplus > 0 {
            write!(f, " {} came from others and stays in the run's accounts.", money(self.surplus))?;
        }
        Ok(())
    }
}

fn reference(text: &str) -> Reference {
    Reference::new(text).expect("short visible ASCII")
}

#[cfg(test)]
mod tests;
