//! The markets of `stakehold dev`: events are listed, traded by [`bots`](super::bots), played, settled and replaced.
//! All lasting state is in the exchange, so a restart carries on.
//!
//! - [`fixtures`], [`sports`]: the events and their names. Pure, like the next two.
//! - [`odds`]: chances and results.
//! - [`schedule`]: a market's next step.
//! - [`series`], [`market`]: send the requests.
//! - [`scored_match`]: matches with lines and a live score.
//! - [`sportsbook`]: the bankroll, and the offers at fixed odds.
//! - [`collusion`]: two bots that give the fraud watcher a case.

mod collusion;
mod fixtures;
mod market;
mod odds;
mod schedule;
mod scored_match;
mod series;
mod sports;
mod sportsbook;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use stakehold_actors::{
    api::{MarketSummary, MarketView, Request, Response},
    domain::{
        listing::catalogue::{MarketState, MarketUpdate},
        types::{AccountId, MarketId, MarketStatus, Minor, Reference},
    },
};
use stakehold_raft::seam::{Clock, Entropy};

use self::{
    fixtures::{EVENTS, SCHEDULED, STANDING, Series},
    series::LiveSeries,
};
use crate::client::{ClientError, cluster::Exchange, unexpected};

/// The bots' accounts, which the caller creates.
pub const MAKER: AccountId = AccountId(9001);
pub const TAKER: AccountId = AccountId(9002);
/// The numbers and names of the giver and the receiver in [`collusion`], which creates them.
pub const COLLUDERS: [(u64, &str); 2] = [(9003, "Demo giver"), (9004, "Demo receiver")];
/// A bot's opening balance. It gets as much again whenever less than half is available.
pub const BANKROLL: Minor = Minor(100_000_000);
/// How long the operator can correct a result. A final market's orders leave memory.
const FINAL_AFTER_MS: u64 = 5 * 60_000;
const UPKEEP_EVERY: Duration = Duration::from_secs(20);

pub struct Demo {
    pub exchange: Arc<dyn Exchange>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
}

/// An open market, and a price at which a back of runner 1 matches however the odds drift.
#[derive(Clone, Copy, Debug)]
pub struct FirstBet {
    pub market: MarketId,
    pub price: u32,
}

impl Demo {
    /// Lists the first events and fills their books. The returned future runs the demo and never resolves.
    pub async fn open(&self) -> Result<(Option<FirstBet>, impl Future<Output = ()>), ClientError> {
        let (mut all, mut first_bet) = (Vec::new(), None);
        // These are created first and in order, which fixes their ids.
        for standing in &STANDING {
            let mut series = LiveSeries::new(self, Series::Standing(standing), 0);
            let (_, markets) = series.current().await?;
            let open =
                markets.iter().map(|(view, _)| &view.summary).find(|market| market.status != MarketStatus::Suspended);
            first_bet = first_bet.or(open.map(|open| FirstBet { market: open.market, price: standing.takeable }));
            all.push(series);
        }
        let known = self.markets().await?;
        for series in &SCHEDULED {
            let round = known.iter().filter_map(|market| series.round_of(market.event)).max();
            all.push(LiveSeries::new(self, Series::Scheduled(series), round.unwrap_or(0)));
        }
        join_all(all.iter_mut().map(async |series| tolerate(series.list().await))).await;
        let is_funded = tolerate(sportsbook::fund(self).await).is_some();
        let fund = async move {
            if !is_funded {
                sportsbook::fund_eventually(self).await;
            }
        };
        let run = async move {
            let series = join_all(all.into_iter().map(LiveSeries::run));
            let matches = scored_match::run(self, known.into_iter().map(|market| market.event));
            tokio::join!(series, matches, self.upkeep(), collusion::run(self), fund);
        };
        Ok((first_bet, run))
    }

    async fn upkeep(&self) {
        loop {
            tolerate(self.top_up(MAKER).await);
            tolerate(self.top_up(TAKER).await);
            tolerate(self.finalise().await);
            tokio::time::sleep(UPKEEP_EVERY).await;
        }
    }

    async fn top_up(&self, account: AccountId) -> Result<(), ClientError> {
        if let Response::Account(view) = self.exchange.call(Request::GetAccount { account }).await?
            && view.available.0 < BANKROLL.0 / 2
        {
            self.exchange.call(Request::Deposit { account, amount: BANKROLL, reference: self.reference() }).await?;
        }
        Ok(())
    }

    async fn finalise(&self) -> Result<(), ClientError> {
        for MarketSummary { market, event, status, .. } in self.markets().await? {
            if status == MarketStatus::Closed
                && EVENTS.contains(&event.0)
                && self.state(market).await?.settled_at.is_some_and(|at| at + FINAL_AFTER_MS <= self.clock.now_ms())
            {
                self.exchange.call(Request::Finalise { market }).await?;
            }
        }
        Ok(())
    }

    async fn markets(&self) -> Result<Vec<MarketSummary>, ClientError> {
        match self.exchange.call(Request::ListMarkets).await? {
            Response::Markets(markets) => Ok(markets),
            other => Err(unexpected(&other)),
        }
    }

    async fn view(&self, market: MarketId) -> Result<MarketView, ClientError> {
        match self.exchange.call(Request::GetMarket { market }).await? {
            Response::Market(view) => Ok(*view),
            other => Err(unexpected(&other)),
        }
    }

    /// Fails in the first seconds on a data directory from before format 11.
    async fn state(&self, market: MarketId) -> Result<MarketState, ClientError> {
        match self.exchange.call(Request::GetMarketState { market }).await? {
            Response::MarketState(state) => Ok(*state),
            other => Err(unexpected(&other)),
        }
    }

    fn update(&self, market: MarketId, update: MarketUpdate) -> Request {
        Request::UpdateMarket { market, update: Box::new(update), reference: self.reference() }
    }

    /// A new reference. The demo reads the state again instead of repeating a request.
    fn reference(&self) -> Reference {
        Reference::new(&format!("dev-{:016x}", self.entropy.next_u64())).expect("short ASCII")
    }
}

/// Logs an error. They are expected while a node stops or the operator changes a market.
fn tolerate<T>(outcome: Result<T, ClientError>) -> Option<T> {
    outcome.inspect_err(|error| tracing::debug!(%error, "the demo will try again")).ok()
}
