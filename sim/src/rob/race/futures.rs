//! What can happen in a race after the league's first moves.

use std::fmt;

use stakehold_actors::domain::types::{MarketResult, RunnerId};

use super::{News, Race};

#[derive(Clone, Debug)]
pub struct Future {
    pub(super) news: Vec<News>,
    /// The placed runners. Without any, the event is void.
    order: Vec<RunnerId>,
    /// The first two tie.
    is_dead_heat: bool,
}

impl Future {
    pub fn is_void(&self) -> bool {
        self.order.is_empty()
    }

    pub fn result(&self) -> MarketResult {
        if self.is_void() {
            return MarketResult::Void;
        }
        let (first, rest) = self.order.split_at(1 + usize::from(self.is_dead_heat));
        MarketResult::FinishingOrder([first].into_iter().chain(rest.chunks(1)).map(<[_]>::to_vec).collect())
    }
}

/// Every result after no news, after each piece of news, and after each two removals.
pub fn all(house: &Race) -> Vec<Future> {
    let news = house.possible_news();
    let mut stories: Vec<Vec<News>> = [Vec::new()].into_iter().chain(news.iter().map(|one| vec![*one])).collect();
    let removals: Vec<News> = news.into_iter().filter(|one| matches!(one, News::Removal(_))).collect();
    for (at, first) in removals.iter().enumerate().filter(|_| removals.len() > 3) {
        stories.extend(removals[at + 1..].iter().map(|second| vec![*first, *second]));
    }
    let mut futures = Vec::new();
    for news in stories {
        let live: Vec<RunnerId> = house.runners().filter(|runner| !news.contains(&News::Removal(*runner))).collect();
        let longer = |order: Vec<RunnerId>| {
            let rest = live.iter().filter(|runner| !order.contains(runner));
            rest.map(|runner| [&order[..], &[*runner]].concat()).collect::<Vec<_>>()
        };
        let places = house.places().max(2).min(live.len());
        let orders = (0..places).fold(vec![Vec::new()], |orders, _| orders.into_iter().flat_map(longer).collect());
        for order in orders.into_iter().chain([Vec::new()]) {
            let may_tie = matches!(order[..], [first, second, ..] if first < second);
            futures.extend(may_tie.then(|| Future { news: news.clone(), order: order.clone(), is_dead_heat: true }));
            futures.push(Future { news: news.clone(), order, is_dead_heat: false });
        }
    }
    futures
}

impl fmt::Display for Future {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.news.iter().try_for_each(|news| write!(f, "{news}, and "))?;
        let order: Vec<String> = self.order.iter().map(RunnerId::to_string).collect();
        write!(f, "the order is {}{}", order.join(", "), if self.is_dead_heat { " with a dead heat" } else { "" })
    }
}
