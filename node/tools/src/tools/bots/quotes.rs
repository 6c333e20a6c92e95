//! Decides where the maker quotes. Pure: [`Bot`](super::Bot) sends the requests.

use stakehold_actors::domain::{
    trading::ladder::Tick,
    types::{OrderId, OrderView, RunnerId, Side},
};

/// The maker fills this many levels of each side, and cancels quotes beyond the maximum.
const LEVELS: usize = 7;
pub const LEVELS_MAX: usize = 10;
/// In play, prices move too fast to fill the gaps behind this many levels.
const TIGHT_LEVELS: usize = 2;
/// With rounding to the ladder, this gives a back book of about 102 %.
const MARGIN: f64 = 1.008;

/// A resting order of the maker.
#[derive(Clone, Copy, Debug)]
pub struct Quote {
    pub order: OrderId,
    pub level: Level,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level {
    pub runner: RunnerId,
    pub side: Side,
    pub price: u32,
}

impl From<OrderView> for Quote {
    fn from(OrderView { order, runner, side, price, .. }: OrderView) -> Self {
        Self { order, level: Level { runner, side, price } }
    }
}

/// The changes that centre the quotes on the runners' chances.
#[derive(Debug, Default)]
pub struct Plan {
    /// Each level with its distance in ticks from the best price, nearest first.
    pub place: Vec<(usize, Level)>,
    pub cancel: Vec<OrderId>,
}

impl Plan {
    pub fn new(quotes: &[Quote], chances: &[(RunnerId, f64)], in_play: bool) -> Self {
        let mut plan = Self::default();
        for &(runner, chance) in chances {
            for side in [Side::Lay, Side::Back] {
                let own = quotes.iter().filter(|quote| (quote.level.runner, quote.level.side) == (runner, side));
                let wanted: Vec<_> = prices(side, chance).map(|price| Level { runner, side, price }).collect();
                plan.add_side(own, &wanted, in_play);
            }
        }
        plan.place.sort_by_key(|(distance, _)| *distance);
        plan
    }

    fn add_side<'a>(&mut self, own: impl Iterator<Item = &'a Quote>, wanted: &[Level], in_play: bool) {
        let is_behind = |quote: &&Quote| {
            wanted.first().is_some_and(|best| match best.side {
                Side::Lay => quote.level.price <= best.price,
                Side::Back => quote.level.price >= best.price,
            })
        };
        let (mut kept, ahead): (Vec<&Quote>, Vec<&Quote>) = own.partition(is_behind);
        let mut added = 0;
        for (distance, level) in wanted.iter().enumerate() {
            let is_needed = !in_play || distance < TIGHT_LEVELS || kept.len() + added < LEVELS;
            if is_needed && kept.iter().all(|quote| quote.level != *level) {
                self.place.push((distance, *level));
                added += 1;
            }
        }
        kept.sort_by_key(|quote| quote.level.price.abs_diff(wanted[0].price));
        self.cancel.extend(ahead.iter().chain(kept.iter().skip(LEVELS_MAX - added)).map(|quote| quote.order));
    }
}

/// The prices to quote on one side, best first. There are fewer at the ends of the ladder.
fn prices(side: Side, chance: f64) -> impl Iterator<Item = u32> {
    let fair = 100.0 / chance;
    let best = match side {
        Side::Lay => Tick::all().take_while(|tick| f64::from(tick.price()) * MARGIN <= fair).last(),
        Side::Back => Tick::all().find(|tick| f64::from(tick.price()) > fair),
    };
    let next = move |tick: &Tick| if side == Side::Lay { tick.down() } else { tick.up() };
    std::iter::successors(best, next).take(LEVELS).map(Tick::price)
}
