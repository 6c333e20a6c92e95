//! Fills a market with an exact number of bets, spread evenly over the wallets, and settles it.

use std::{collections::BTreeMap, time::Duration};

use futures::{Stream, StreamExt as _, future::try_join_all, stream};
use stakehold_actors::{
    api::{Request, Response},
    domain::types::{AccountId, MarketId, MarketResult, RunnerId, WinFraction},
};
use stakehold_raft::ids::{Cells, kind};
use tokio::time::{sleep, timeout};

use super::{
    counters::{cell_count, fetch_status},
    http::Answer,
    modes::Bench,
    run::Progress,
    setup::{insist, open_market, reference},
    transport::native_answer,
    verify::{Checks, calls_at_once},
    workload::{RUNNERS, Workload},
};
use crate::client::{
    ClientError,
    cluster::{Exchange, is_transient},
    unexpected,
};

const BATCH_MAX: u64 = 50;
pub(super) const SETTLEMENT_TIMEOUT: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(20);

pub(super) struct FilledMarket<'a> {
    exchange: &'a dyn Exchange,
    /// Has only this market.
    workload: Workload,
    client: u32,
    bets: u64,
    batch: u64,
    /// By call number.
    answers: Vec<Answer>,
}

impl<'a> FilledMarket<'a> {
    /// Opens the run's market `number` and places `bets` bets in it, with the operator's token.
    pub async fn new(bench: &Bench<'a>, number: u64, bets: u64, progress: &Progress<'_>) -> Result<Self, ClientError> {
        let (exchange, wallets) = (&*bench.target.exchange, bench.workload());
        let workload = Workload { markets: vec![open_market(exchange, wallets.run, number).await?], ..*wallets };
        let (client, batch) = (bench.load.new_clients(1), (bets / workload.wallets).clamp(1, BATCH_MAX));
        let filled = Self { exchange, workload, client, bets, batch, answers: Vec::new() };
        let (mut calls, mut answers) = (filled.send_all(), Vec::new());
        while let Some(response) = calls.next().await {
            match native_answer(Ok(response?)) {
                Some(Answer::Refused(code)) => {
                    return Err(ClientError::Setup(format!("Market {} cannot be filled: {code}.", filled.market())));
                }
                answer => answers.extend(answer),
            }
            progress("filling a market", answers.len() as u64 * batch * 1000 / bets);
        }
        drop(calls);
        Ok(Self { answers, ..filled })
    }

    pub fn market(&self) -> MarketId {
        self.workload.markets[0]
    }

    fn bets_in_call(&self, n: u64) -> u32 {
        self.batch.min(self.bets - n * self.batch) as u32
    }

    fn send_all(&self) -> impl Stream<Item = Result<Response, ClientError>> + Unpin {
        let place = move |n: u64| {
            let account = self.workload.account(1 + n % self.workload.wallets);
            let (_, orders) = self.workload.orders(self.client, n, self.bets_in_call(n));
            let reference = self.workload.reference(self.client, n);
            insist(self.exchange, Request::Place { account, market: self.market(), reference, orders })
        };
        stream::iter(0..self.bets.div_ceil(self.batch)).map(place).buffered(calls_at_once(self.batch as u32))
    }

    /// Lets the first runner win. Returns once the payouts have reached the cells of [`payees`].
    pub async fn settle(&self, payees: &[AccountId]) -> Result<(), ClientError> {
        let (exchange, market) = (self.exchange, self.market());
        let share = |id: u64| (RunnerId(id), WinFraction { numerator: u32::from(id == 1), denominator: 1 });
        let result = MarketResult::Fractions((1..=RUNNERS).map(share).collect());
        let settlement = async {
            insist(
                exchange,
                Request::Settle { market, result, reference: reference(&format!("bench-settle-{market}")) },
            )
            .await?;
            loop {
                match insist(exchange, Request::GetMarketState { market }).await? {
                    Response::MarketState(state) if state.settled_at.is_some() => break,
                    Response::MarketState(_) => sleep(POLL).await,
                    other => return Err(unexpected(&other)),
                }
            }
            let credits = payees.iter().map(|&account| insist(exchange, Request::AwaitCredits { account, market }));
            try_join_all(credits).await.map(drop)
        };
        let late = || format!("Market {market} was not paid out within {} s.", SETTLEMENT_TIMEOUT.as_secs());
        timeout(SETTLEMENT_TIMEOUT, settlement).await.map_err(|_| ClientError::Setup(late()))?
    }

    /// Resends every call.
    pub async fn find_again(&self, checks: &mut Checks) -> Result<(), ClientError> {
        let mut repeats = self.send_all().zip(stream::iter((0..).zip(&self.answers)));
        while let Some((response, (n, expected))) = repeats.next().await {
            let answer = match response {
                Err(error) if is_transient(&error) => return Err(error),
                response => native_answer(response),
            };
            checks.count(self.workload.reference(self.client, n), self.bets_in_call(n), expected, answer);
        }
        Ok(())
    }
}

/// The run's last wallet in each cell.
pub(super) async fn payees(bench: &Bench<'_>) -> Result<Vec<AccountId>, ClientError> {
    let cells = Cells::new(cell_count(&fetch_status(&*bench.target.exchange).await?));
    let cells = cells.map_err(|error| ClientError::Protocol(format!("The cluster reports {error}.")))?;
    let accounts = (1..=bench.workload().wallets).map(|n| bench.workload().account(n));
    let by_cell: BTreeMap<_, _> = accounts.map(|account| (cells.cell_of(kind::ACCOUNT, account.0), account)).collect();
    Ok(by_cell.into_values().collect())
}
