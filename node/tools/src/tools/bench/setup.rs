//! Creates and funds a run's wallets and opens its markets, with many requests in flight.

use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _};
use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::{AccountId, EventId, MarketDefinition, MarketId, Reference, Refusal},
};
use stakehold_raft::backoff::Backoff;
use tokio::time::{Instant, sleep};

use super::{
    run::Progress,
    workload::{FUNDS, RUNNERS, WALLETS_SPAN, Workload},
};
use crate::client::{
    ClientError,
    cluster::{Exchange, is_transient},
};

/// Calls in flight while setting up.
const IN_FLIGHT: usize = 512;
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const BACKOFF: Backoff = Backoff::from_ms(5, 500);

/// Sends an idempotent request, retrying transient errors with exponential backoff.
///
/// # Errors
/// Returns a permanent error immediately, and a transient one after 60 s.
pub async fn insist(exchange: &dyn Exchange, request: Request) -> Result<Response, ClientError> {
    retry(|| exchange.call(request.clone())).await
}

/// As [`insist`], for any idempotent operation.
pub(super) async fn retry<T, F>(mut attempt: impl FnMut() -> F) -> Result<T, ClientError>
where
    F: Future<Output = Result<T, ClientError>>,
{
    let started = Instant::now();
    let mut pause = BACKOFF.first;
    loop {
        match attempt().await {
            Err(error) if is_transient(&error) && started.elapsed() < RETRY_TIMEOUT => {
                sleep(pause).await;
                pause = BACKOFF.next(pause);
            }
            answer => return answer,
        }
    }
}

/// Creates and funds the wallets, creates and opens the markets.
///
/// # Errors
/// When the cluster refuses or cannot be reached.
pub async fn set_up(
    exchange: &dyn Exchange,
    run: u64,
    seed: u64,
    wallets: u64,
    markets: u32,
    progress: &(dyn Fn(u64, u64) + Sync),
) -> Result<Workload, ClientError> {
    assert!(wallets < WALLETS_SPAN, "checked where the option is read");
    let total = wallets + u64::from(markets);
    let mut workload = Workload { run, seed, wallets, markets: Vec::new() };
    let markets = futures::stream::iter(0..u64::from(markets))
        .map(|n| open_market(exchange, run, n))
        .buffered(IN_FLIGHT)
        .try_collect::<Vec<MarketId>>()
        .await?;
    progress(markets.len() as u64, total);
    let mut funded =
        futures::stream::iter(1..=wallets).map(|n| fund_wallet(exchange, &workload, n)).buffer_unordered(IN_FLIGHT);
    let mut done = markets.len() as u64;
    while let Some(result) = funded.next().await {
        result?;
        done += 1;
        if done.is_multiple_of(500) {
            progress(done, total);
        }
    }
    drop(funded);
    progress(total, total);
    workload.markets = markets;
    Ok(workload)
}

/// As [`set_up`], as one phase of a run.
pub async fn set_up_with_progress(
    exchange: &dyn Exchange,
    run: u64,
    seed: u64,
    wallets: u64,
    markets: u32,
    progress: &Progress<'_>,
) -> Result<Workload, ClientError> {
    set_up(exchange, run, seed, wallets, markets, &|done, total| progress("setting up", done * 1000 / total.max(1)))
        .await
}

pub(super) async fn fund_wallet(exchange: &dyn Exchange, workload: &Workload, n: u64) -> Result<(), ClientError> {
    let account = workload.account(n);
    let create = Request::CreateAccount { account, name: format!("bench {n}") };
    insist(exchange, create).await.map_err(|error| explain_taken(account, error))?;
    let reference = reference(&format!("fund-{:x}-{n:x}", workload.run));
    insist(exchange, Request::Deposit { account, amount: FUNDS, reference }).await.map(|_| ())
}

/// Repeating an account's creation succeeds, so `ACCOUNT_EXISTS` means that the account has another owner.
pub(crate) fn explain_taken(account: AccountId, error: ClientError) -> ClientError {
    match error {
        ClientError::Api(ApiError::Refused(Refusal::AccountExists)) => ClientError::Setup(format!(
            "Account {account} exists and does not belong to this run; run the command again to get other numbers."
        )),
        error => error,
    }
}

pub(super) async fn open_market(exchange: &dyn Exchange, run: u64, n: u64) -> Result<MarketId, ClientError> {
    let definition = MarketDefinition {
        name: format!("bench {n}"),
        // One event per market, so that markets spread over the cells.
        ..MarketDefinition::win(
            EventId(run * 100_000 + n),
            &format!("bench {n}"),
            (1..=RUNNERS).map(|id| (id, format!("runner {id}"))),
        )
    };
    let reference = reference(&format!("market-{run:x}-{n:x}"));
    let create = Request::CreateMarket { definition: Box::new(definition), reference };
    let market = match insist(exchange, create).await? {
        Response::Market(view) => view.summary.market,
        _ => {
            return Err(ClientError::Protocol(
                "The cluster answered the creation of a market with something else.".into(),
            ));
        }
    };
    insist(exchange, Request::OpenMarket { market }).await?;
    Ok(market)
}

pub(super) fn reference(text: &str) -> Reference {
    Reference::new(text).expect("short visible ASCII")
}
