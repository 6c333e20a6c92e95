//! Takes one demo market through the steps of its [`schedule`](super::schedule).

use stakehold_actors::{
    api::{MarketView, Request},
    domain::{
        listing::catalogue::MarketUpdate,
        types::{MarketId, MarketResult, MarketStatus},
    },
};
use tokio::time::{Instant, sleep_until};

use super::{
    Demo, MAKER, TAKER,
    fixtures::{BET_DELAY_S, Series},
    odds::Odds,
    schedule::{Step, Times},
    sportsbook, tolerate,
};
use crate::{
    client::ClientError,
    protocol::json::markets::outright,
    tools::bots::{Bot, Stage},
};

/// The first move quotes, the second trades at several prices, and the third quotes those again.
const OPENING_MOVES: usize = 3;
/// Before the off, a place market makes one move in this many, which keeps the demo's load low.
const PLACE_PACE: u64 = 4;

pub struct LiveMarket<'a> {
    demo: &'a Demo,
    series: Series,
    market: MarketId,
    odds: Odds,
    bot: Bot,
}

impl<'a> LiveMarket<'a> {
    pub fn new(demo: &'a Demo, series: Series, market: MarketId, odds: Odds) -> Self {
        // The chances come with each move, so the bot needs no initial odds.
        let stage = Stage { market, maker: MAKER, taker: TAKER };
        let bot = Bot::new(demo.exchange.clone(), stage, demo.entropy.clone(), demo.entropy.next_u64());
        Self { demo, series, market, odds, bot }
    }

    /// Opens a new market, and gives it a full book and some traded volume.
    pub async fn open(&mut self, view: &MarketView) -> Result<(), ClientError> {
        if view.summary.status == MarketStatus::Inactive {
            self.demo.exchange.call(Request::OpenMarket { market: self.market }).await?;
        }
        if !view.summary.in_play {
            let chances = self.odds.chances(view, 0.0, self.demo.clock.now_ms());
            for _ in 0..OPENING_MOVES {
                tolerate(self.bot.trade(&chances).await);
            }
            if view.summary.status == MarketStatus::Inactive && self.series.options().catalogue.flags.starting_price {
                tolerate(self.bot.bet_at_starting_price(&chances).await);
            }
        }
        Ok(())
    }

    /// Runs until the market is closed.
    pub async fn run(mut self) {
        loop {
            // A bet delay counts towards the pause.
            let (begun, pause) = (Instant::now(), self.bot.pause());
            match tolerate(self.step().await) {
                Some(Step::Done) => return,
                Some(Step::Trade) | None => sleep_until(begun + pause).await,
                Some(Step::Wait) => sleep_until(begun + pause / 2).await,
                Some(Step::Open | Step::Mark(_) | Step::Suspend | Step::TurnInPlay | Step::Settle) => {}
            }
        }
    }

    fn rests(&self, view: &MarketView) -> bool {
        self.odds.winners() > 1 && !view.summary.in_play && !self.demo.entropy.next_u64().is_multiple_of(PLACE_PACE)
    }

    async fn step(&mut self) -> Result<Step, ClientError> {
        let (demo, market) = (self.demo, self.market);
        let (state, now_ms) = (demo.state(market).await?, demo.clock.now_ms());
        let times = match (self.series, state.catalogue.market_time) {
            (Series::Scheduled(series), Some(off)) => Times { off, finish: off + series.length_s * 1_000 },
            _ => Times::NEVER,
        };
        let step = times.step(&state.view, now_ms);
        let request = match step {
            Step::Wait | Step::Done => return Ok(step),
            Step::Trade if self.rests(&state.view) => return Ok(step),
            Step::Trade => {
                if self.odds.winners() == 1 {
                    tolerate(sportsbook::feed(demo, &state.view, &self.odds, times.progress(now_ms)).await);
                }
                let chances = self.odds.chances(&state.view, times.progress(now_ms), now_ms);
                return self.bot.trade(&chances).await.map(|()| step);
            }
            Step::Open => Request::OpenMarket { market },
            Step::Mark(start) => demo.update(market, MarketUpdate { start: Some(start), ..MarketUpdate::default() }),
            Step::Suspend => Request::SuspendMarket { market },
            Step::TurnInPlay => Request::TurnInPlay { market, bet_delay_s: BET_DELAY_S },
            Step::Settle => {
                let winners = self.odds.result(&state.view);
                let result = outright(&state.view, &winners).ok().filter(|_| !winners.is_empty());
                Request::Settle { market, result: result.unwrap_or(MarketResult::Void), reference: demo.reference() }
            }
        };
        demo.exchange.call(request).await.map(|_| step)
    }
}
