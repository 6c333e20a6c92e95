//! A cell's part of a [`Browse`].

use std::collections::BTreeMap;

use super::Base;
use crate::domain::{
    containers::paging::Paged,
    listing::{
        browse::{Browse, Browsed, Found, Group, Place, largest, push_folded},
        events::{Category, Event},
    },
    market::Market,
    types::MarketId,
};

impl Base {
    /// `has_offer` tells the markets that the sportsbook offers.
    pub(crate) fn browse(&self, query: &Browse, has_offer: impl Fn(MarketId) -> bool) -> Browsed {
        let (mut wanted, mut names) = (String::new(), String::new());
        push_folded(&mut wanted, &query.text);
        let words: Vec<&str> = wanted.split_whitespace().collect();
        let (mut groups, mut places) = (BTreeMap::new(), Vec::new());
        let is_in_state = |market: &&Market| {
            (query.statuses.is_empty() || query.statuses.contains(&market.status()))
                && query.in_play.is_none_or(|in_play| in_play == market.in_play())
                && (!query.offered || has_offer(market.id()))
        };
        let live = self.markets.live_after(None).filter_map(|id| self.markets.get(id));
        for market in live.filter(is_in_state) {
            let event = market.definition().event;
            let record = self.markets.events.get(&event);
            if !has_words(&words, market, record, &mut names) {
                continue;
            }
            let sport = record.and_then(|record| record.sport.as_ref());
            let competition = record.and_then(|record| record.competition.as_ref());
            let id = |category: Option<&Category>| category.map(|category| category.id);
            let new = || Group { sport: sport.cloned(), competition: competition.cloned(), markets: 0 };
            groups.entry((id(sport), id(competition))).or_insert_with(new).markets += 1;
            if query.sport.is_none_or(|wanted| wanted == id(sport).unwrap_or(0))
                && query.competition.is_none_or(|wanted| Some(wanted) == id(competition))
                && query.event.is_none_or(|wanted| wanted == event)
            {
                places.push((Place::new(market.in_play(), market.market_time(), event, market.id()), 0));
            }
        }
        if query.per_event {
            places.sort_unstable_by_key(|(place, _)| (place.event, *place));
            let events = places.chunk_by(|(a, _), (b, _)| a.event == b.event);
            places = events.map(|markets| (markets[0].0, markets.len() as u32 - 1)).collect();
        }
        places.retain(|(place, _)| Some(*place) > query.after);
        places.sort_unstable();
        let Paged { items, next } = Paged { items: places, next: None }.truncated(query.limit as usize, |item| item.0);
        let found = |(Place { event, market, .. }, others)| {
            let score = self.matches.known.get(&event).and_then(|known| known.board.live);
            Some(Found { row: self.markets.get(market)?.row(self.markets.event(event)?), others, score })
        };
        let page = Paged { items: items.into_iter().filter_map(found).collect(), next };
        Browsed { page, groups: largest(groups.into_values().collect()) }
    }
}

/// `names` is a buffer.
fn has_words(words: &[&str], market: &Market, event: Option<&Event>, names: &mut String) -> bool {
    if words.is_empty() {
        return true;
    }
    let definition = market.definition();
    let of_event = event.into_iter().flat_map(Event::names);
    let of_runners = definition.runners.iter().map(|runner| &runner.name);
    names.clear();
    for name in of_event.chain([&definition.event_name, &definition.name]).chain(of_runners) {
        push_folded(names, name);
    }
    words.iter().all(|word| names.contains(word))
}
