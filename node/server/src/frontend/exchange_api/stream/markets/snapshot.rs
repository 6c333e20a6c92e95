//! All that the stream shows of a market at one point of its feed. Pure.

use std::sync::{Arc, OnceLock};

use crate::frontend::exchange_api::wire::Selections;
use stakehold_actors::domain::{
    listing::catalogue::MarketState,
    ordering::starting_price::{Reconciliation, RunnerSp, StartingPrices},
    reads::{market_data::DepthView, views::MarketDelta},
    trading::{cross, depth::BookView},
    types::Minor,
};

use crate::{
    frontend::exchange_api::stream::request::LEVELS_MAX,
    protocol::book::{self, Gap},
};

#[derive(Clone)]
pub struct Snapshot {
    pub state: Arc<MarketState>,
    pub selections: Selections,
    pub book: BookView,
    /// For each runner of `book`, lowest price first.
    pub traded: Vec<Arc<Vec<(u32, Minor)>>>,
    starting_prices: Option<Arc<StartingPrices>>,
    /// Computed by the first subscriber that needs it.
    with_virtual: OnceLock<Arc<BookView>>,
}

impl Snapshot {
    pub fn new(DepthView { book, traded, .. }: DepthView, state: MarketState, selections: Selections) -> Self {
        let traded = traded.into_iter().map(Arc::new).collect();
        Self { state: Arc::new(state), selections, book, traded, starting_prices: None, with_virtual: OnceLock::new() }
    }

    /// Skips a delta that the snapshot includes, since the leader's read can be ahead of this node's feed.
    pub fn apply(&mut self, delta: &MarketDelta, definition: Option<&Arc<MarketState>>) -> Result<(), Gap> {
        if delta.sequence <= self.book.sequence {
            return Ok(());
        }
        book::apply(&mut self.book, delta)?;
        self.with_virtual.take();
        if let Some(state) = definition {
            self.state = state.clone();
        }
        for (runner, traded) in self.book.runners.iter().zip(&mut self.traded) {
            for trade in delta.trades.iter().filter(|trade| trade.runner == runner.runner) {
                let traded = Arc::make_mut(traded);
                match traded.binary_search_by_key(&trade.price, |(price, _)| *price) {
                    Ok(at) => traded[at].1 += trade.size,
                    Err(at) => traded.insert(at, (trade.price, trade.size)),
                }
            }
        }
        Ok(())
    }

    pub fn awaits_starting_prices(&self) -> bool {
        self.starting_prices.as_ref().is_some_and(|prices| prices.reconciliation != Reconciliation::Done)
    }

    /// Returns whether they are newer than the present ones.
    pub fn set_starting_prices(&mut self, prices: StartingPrices) -> bool {
        let is_newer = self.starting_prices.as_ref().is_none_or(|known| known.sequence < prices.sequence);
        if is_newer {
            self.starting_prices = Some(Arc::new(prices));
        }
        is_newer
    }

    pub fn starting_price(&self, runner: usize) -> Option<&RunnerSp> {
        self.starting_prices.as_ref()?.runners.get(runner)
    }

    /// The best offers, including virtual ones.
    pub fn displayed(&self) -> &BookView {
        if !self.state.catalogue.flags.cross_matching {
            return &self.book;
        }
        self.with_virtual.get_or_init(|| Arc::new(cross::with_virtual(&self.book, LEVELS_MAX)))
    }

    pub fn matched(&self) -> Minor {
        self.book.runners.iter().map(|runner| runner.matched).sum()
    }
}
