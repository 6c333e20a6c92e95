//! The price projection of a book: its weight, and the ladders that it selects.

use std::collections::BTreeSet;

use stakehold_actors::domain::{
    ordering::starting_price::RunnerSp,
    trading::depth::{BookView, RunnerBook},
    types::Minor,
};

use super::common::PriceSize;
use crate::frontend::exchange_api::{
    fault::Fault,
    wire::{Decimal, Price},
};

const DEPTH_DEFAULT: usize = 3;

words! { PriceData { SpAvailable, SpTraded, ExBestOffers, ExAllOffers, ExTraded } }
words! { RollupModel { Stake, Payout, ManagedLiability, None } }

params! {
    #[derive(Default)]
    PriceProjection {} optional {
        price_data: BTreeSet<PriceData>,
        ex_best_offers_overrides: Overrides,
        #[serde(alias = "virtualize")]
        virtualise: bool,
    }
}

params! {
    #[derive(Default)]
    Overrides {} optional { best_prices_depth: u16, rollup_model: Option<RollupModel>, rollup_limit: Option<Decimal> }
}

object! {
    ExchangePrices {
        available_to_back: Vec<PriceSize>,
        available_to_lay: Vec<PriceSize>,
        traded_volume: Vec<PriceSize>,
    }
}

object! {
    StartingPrices { back_stake_taken: Vec<PriceSize>, lay_liability_taken: Vec<PriceSize> } optional {
        near_price: Price,
        far_price: Price,
        #[serde(rename = "actualSP")]
        actual_sp: Price,
    }
}

impl PriceProjection {
    pub fn check(&self) -> Result<(), Fault> {
        let Overrides { rollup_model, rollup_limit, .. } = self.ex_best_offers_overrides;
        if rollup_model == Some(RollupModel::ManagedLiability) {
            return Err(Fault::invalid("`rollupModel` must be STAKE, PAYOUT or NONE."));
        }
        if rollup_limit.is_some_and(|limit| limit.money().is_none_or(Minor::is_negative)) {
            return Err(Fault::invalid("`rollupLimit` must be an amount of zero or more."));
        }
        Ok(())
    }

    pub fn has(&self, data: PriceData) -> bool {
        self.price_data.contains(&data)
    }

    pub fn has_starting_prices(&self) -> bool {
        self.has(PriceData::SpAvailable) || self.has(PriceData::SpTraded)
    }

    fn depth(&self) -> usize {
        Some(self.ex_best_offers_overrides.best_prices_depth.into()).filter(|depth| *depth > 0).unwrap_or(DEPTH_DEFAULT)
    }

    /// The published weight of this projection for so many markets.
    pub fn weight(&self, markets: usize) -> usize {
        let of = |data, weight| if self.has(data) { weight * markets } else { 0 };
        let exchange = if self.has(PriceData::ExAllOffers) {
            17 * markets + of(PriceData::ExTraded, 15)
        } else if self.has(PriceData::ExBestOffers) {
            (5 * markets * self.depth()).div_ceil(DEPTH_DEFAULT) + of(PriceData::ExTraded, 15)
        } else {
            of(PriceData::ExTraded, 17)
        };
        let weight = exchange + of(PriceData::SpAvailable, 3) + of(PriceData::SpTraded, 7);
        if self.price_data.is_empty() { 2 * markets } else { weight }
    }

    pub fn exchange(
        &self,
        book: Option<&RunnerBook>,
        traded: &[(u32, Minor)],
        min_stake: Minor,
    ) -> Option<ExchangePrices> {
        let is_wanted =
            self.has(PriceData::ExBestOffers) || self.has(PriceData::ExAllOffers) || self.has(PriceData::ExTraded);
        is_wanted.then(|| ExchangePrices {
            available_to_back: self.offers(book.map_or(&[], |book| &book.to_back), min_stake),
            available_to_lay: self.offers(book.map_or(&[], |book| &book.to_lay), min_stake),
            traded_volume: self.ladder(PriceData::ExTraded, traded),
        })
    }

    pub fn starting(&self, runner: &RunnerSp) -> StartingPrices {
        StartingPrices {
            back_stake_taken: self.ladder(PriceData::SpTraded, &runner.backs),
            lay_liability_taken: self.ladder(PriceData::SpTraded, &runner.lays),
            near_price: runner.near.map(Price),
            far_price: runner.far.map(Price),
            actual_sp: runner.actual.map(Price),
        }
    }

    fn ladder(&self, data: PriceData, levels: &[(u32, Minor)]) -> Vec<PriceSize> {
        levels.iter().filter(|_| self.has(data)).map(|level| (*level).into()).collect()
    }

    /// Among the best offers, a level below the roll-up limit is added to the next worse one.
    fn offers(&self, levels: &[(u32, Minor)], min_stake: Minor) -> Vec<PriceSize> {
        if self.has(PriceData::ExAllOffers) || !self.has(PriceData::ExBestOffers) {
            return self.ladder(PriceData::ExAllOffers, levels);
        }
        let Overrides { rollup_model, rollup_limit, .. } = self.ex_best_offers_overrides;
        let limit = rollup_limit.and_then(Decimal::money).unwrap_or(min_stake);
        let mut carried = Minor::ZERO;
        let rolled_up = levels.iter().filter_map(|&(price, size)| {
            carried += size;
            let is_enough = match rollup_model {
                Some(RollupModel::None) => true,
                Some(RollupModel::Payout) => carried.0.saturating_mul(price.into()) / 100 >= limit.0,
                _ => carried >= limit,
            };
            is_enough.then(|| (price, std::mem::take(&mut carried)).into())
        });
        rolled_up.take(self.depth()).collect()
    }
}

/// The unmatched stake on both sides of all runners.
pub fn total_available(book: &BookView) -> Minor {
    let levels = book.runners.iter().flat_map(|runner| runner.to_back.iter().chain(&runner.to_lay));
    Minor(levels.fold(0, |total, (_, size)| size.0.saturating_add(total)))
}
