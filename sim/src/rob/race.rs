//! A race. Its operator follows the manual, with the defaults of `init`. It knows each runner's true chance, and prices it
//! with a margin.

mod futures;

use std::{fmt, rc::Rc};

use stakehold_actors::domain::{
    command::{Command, Verdict},
    listing::{
        catalogue::{Catalogue, MarketFlags},
        options::{MarketOptions, NonRunners},
    },
    sportsbook::{BookCommand, Derivation, EachWay, HouseTerms, OddsSource, Offer, PRICES, standard_terms},
    types::{EventId, MarketDefinition, MarketId, MarketResult, Minor, RunnerId},
};

use self::futures::Future;
use super::{
    exchange::Exchange,
    house::{AFTER_DELAY_MS, DELAY_S, House, LIMIT},
    league::League,
    moves::{Act, Slip, When},
};
use crate::rng::Rng;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum News {
    Removal(RunnerId),
    /// The markets are suspended, and the runner's chance trebles.
    Goal(RunnerId),
    /// Its chance rises by half, with no suspension.
    Support(RunnerId),
}

#[derive(Debug)]
struct Setup {
    declared: u64,
    /// The win market, and perhaps a place market, each with its number of winners.
    markets: Vec<(MarketId, usize)>,
    each_way: Option<EachWay>,
    /// Whether the place market has an offer of its own.
    offers_places: bool,
    margin_percent: i64,
    commission_bp: u32,
    is_derived: bool,
    is_crossed: bool,
    is_in_play: bool,
    /// Whether new prices follow a reopening before a customer can act.
    is_prompt: bool,
    past: Vec<News>,
}

#[derive(Clone)]
pub struct Race {
    exchange: Exchange,
    setup: Rc<Setup>,
    /// The live runners. Their chances are in proportion to these.
    weights: Vec<(RunnerId, f64)>,
}

impl Race {
    /// The event at the moment when the league begins.
    pub fn new(rng: &mut Rng) -> Self {
        let (declared, mut exchange) = (rng.between(2, 9) as u64, Exchange::new());
        let (commission_bp, is_crossed) = (*rng.pick(&[0, 500]), rng.percent(20));
        let (places, divisor) = standard_terms(declared as usize, false);
        let mut create = |winners: usize| {
            let win = MarketDefinition::win(EventId(1), "Race", (1..=declared).map(|id| (id, id.to_string())));
            let definition = MarketDefinition { winners: winners as u16, bet_delay_s: DELAY_S, commission_bp, ..win };
            let cross_matching = is_crossed && winners == 1;
            let flags = MarketFlags { cross_matching, starting_price: true, ..MarketFlags::default() };
            let command = Command::CreateFirmMarket {
                definition: definition.into(),
                options: MarketOptions {
                    non_runners: None,
                    catalogue: Catalogue { flags, ..Catalogue::default() }.into(),
                },
                default_non_runners: NonRunners::Covered,
                reference: exchange.reference(),
            };
            let Verdict::MarketCreated(market) = exchange.must(command) else { unreachable!("it was not refused") };
            (market, winners)
        };
        let mut markets = vec![create(1)];
        markets.extend((places > 1 && rng.percent(70)).then(|| create(places)));
        let fixed = markets.get(1).map(|&(place_market, _)| EachWay { place_market, divisor });
        let setup = Setup {
            declared,
            markets,
            each_way: *rng.pick(&[None, Some(EachWay::STANDARD), fixed, fixed]),
            offers_places: rng.percent(50),
            margin_percent: rng.between(1, 20),
            commission_bp,
            is_derived: rng.percent(40),
            is_crossed,
            is_in_play: rng.percent(20),
            is_prompt: rng.percent(50),
            past: Vec::new(),
        };
        let skew = rng.between(1, 4) as i32;
        let weights = (1..=declared).map(|id| (RunnerId(id), (rng.between(10, 40) as f64).powi(skew))).collect();
        let mut house = Self { exchange, setup: Rc::new(setup), weights };
        house.book(BookCommand::SetTerms(HouseTerms { bankroll: Minor(100 * LIMIT.0), ..HouseTerms::default() }));
        house.in_each_market(|market| Command::Open { market });
        if house.setup.is_in_play {
            house.turn_in_play();
            house.in_each_market(|market| Command::Open { market });
        }
        house.reprice();
        for _ in 0..rng.below(5) {
            // Removals come first among them.
            let news = house.possible_news();
            let news = *rng.pick(&news[..if rng.clone().percent(50) { house.weights.len() } else { news.len() }]);
            house.reprice();
            house.announce(news);
            Rc::get_mut(&mut house.setup).expect("the house has no copy yet").past.push(news);
        }
        house
    }

    fn runners(&self) -> impl Iterator<Item = RunnerId> {
        self.weights.iter().map(|(runner, _)| *runner)
    }

    /// The most places that a bet can depend on.
    fn places(&self) -> usize {
        let has_places = self.setup.each_way.is_some() || self.setup.markets.len() > 1;
        if has_places { standard_terms(self.setup.declared as usize, false).0 } else { 1 }
    }

    fn possible_news(&self) -> Vec<News> {
        let removals = self.runners().map(News::Removal).filter(|_| self.weights.len() > 2 && !self.setup.is_crossed);
        removals.chain(self.runners().flat_map(|runner| [News::Goal(runner), News::Support(runner)])).collect()
    }

    /// Leaves the markets open. A slow operator has still to [reprice](Self::reprice) them.
    fn announce(&mut self, news: News) {
        let (News::Removal(runner) | News::Goal(runner) | News::Support(runner)) = news;
        let at = self.runners().position(|live| live == runner).expect("news is about live runners");
        match news {
            News::Removal(_) => {
                for (market, winners) in self.setup.markets.clone() {
                    let factor = (1e5 * self.chance(at, winners, 0) / winners as f64) as u32;
                    let reference = self.exchange.reference();
                    self.exchange.must(Command::RemoveRunner { market, runner, factor, reference });
                }
                self.weights.remove(at);
            }
            News::Goal(_) => {
                self.in_each_market(|market| Command::Suspend { market });
                self.weights[at].1 *= 3.0;
            }
            News::Support(_) => self.weights[at].1 *= 1.5,
        }
        self.in_each_market(|market| Command::Open { market });
        if self.setup.is_prompt {
            self.reprice();
        }
    }

    fn reprice(&mut self) {
        let setup = Rc::clone(&self.setup);
        for &(market, winners) in setup.markets.iter().take(1 + usize::from(setup.offers_places)) {
            let price = |at| (1e4 / self.chance(at, winners, 0) / (100 + setup.margin_percent) as f64) as u32;
            let prices = self.runners().enumerate().map(|(at, runner)| (runner, price(at).min(*PRICES.end())));
            let prices: Vec<_> = prices.filter(|(_, price)| PRICES.contains(price)).collect();
            let derivation =
                Derivation { depth: Minor(5_000), margin_bp: 500, max_spread: 10, ceilings: prices.clone() };
            let source = if setup.is_derived { OddsSource::Derived(derivation) } else { OddsSource::Feed };
            let each_way = setup.each_way.filter(|_| winners == 1);
            let offer = Offer { source, singles_limit: LIMIT, multiples_limit: LIMIT, related: Vec::new(), each_way };
            self.book(BookCommand::SetOffer { market, offer: Some(offer) });
            if !setup.is_derived {
                let odds = self.exchange.next_odds(market, prices);
                self.book(BookCommand::SetOdds { market, odds });
            }
        }
    }

    fn settle(&mut self, result: &MarketResult) {
        if !self.setup.is_in_play {
            self.turn_in_play();
        }
        for market in self.markets() {
            let reference = self.exchange.reference();
            self.exchange.must(Command::Settle { market, result: result.clone(), reference });
        }
        self.exchange.pass(100);
    }

    fn turn_in_play(&mut self) {
        self.in_each_market(|market| Command::TurnInPlay { market, bet_delay_s: DELAY_S });
        self.exchange.pass(100);
    }

    /// The chance that a runner is among the next `places`, when those whose bits are in `home` have finished.
    fn chance(&self, at: usize, places: usize, home: u32) -> f64 {
        let running = || self.weights.iter().enumerate().filter(|(other, _)| home >> other & 1 == 0);
        let after = |next: usize| match places {
            _ if next == at => 1.0,
            1 => 0.0,
            _ => self.chance(at, places - 1, home | 1 << next),
        };
        running().map(|(next, (_, weight))| weight * after(next)).sum::<f64>()
            / running().map(|(_, (_, weight))| weight).sum::<f64>()
    }

    fn in_each_market(&mut self, command: impl Fn(MarketId) -> Command) {
        self.markets().into_iter().for_each(|market| _ = self.exchange.must(command(market)));
    }

    fn book(&mut self, command: BookCommand) {
        self.exchange.must(Command::Sportsbook(Box::new(command)));
    }
}

impl House for Race {
    type Future = Future;

    fn exchange(&self) -> &Exchange {
        &self.exchange
    }

    fn exchange_mut(&mut self) -> &mut Exchange {
        &mut self.exchange
    }

    fn markets(&self) -> Vec<MarketId> {
        self.setup.markets.iter().map(|(market, _)| *market).collect()
    }

    fn futures(&self) -> Vec<Future> {
        futures::all(self)
    }

    fn is_void(future: &Future) -> bool {
        future.is_void()
    }

    fn play(league: &mut League<'_, Self>, future: &Future) {
        if let Some(news) = future.news.first() {
            league.house.announce(*news);
        }
        league.make(if future.news.is_empty() { When::IfQuiet } else { When::IfNews });
        league.house.reprice();
        league.pass(AFTER_DELAY_MS);
        for news in future.news.iter().skip(1) {
            league.house.announce(*news);
            league.withdraw();
        }
        league.house.settle(&future.result());
    }

    /// Every single and double, to win and each-way.
    fn bets(&self) -> Vec<Act> {
        let legs = self.markets().into_iter().flat_map(|market| self.runners().map(move |runner| (market, runner)));
        let legs = Vec::from_iter(legs);
        let doubles = legs.iter().flat_map(|a| legs.iter().filter(|b| a.0 < b.0).map(|b| vec![*a, *b]));
        let lines = legs.iter().map(|leg| vec![*leg]).chain(doubles);
        lines.flat_map(|legs| [false, true].map(|each_way| Act::Ticket(Slip::small(legs.clone(), each_way)))).collect()
    }
}

impl fmt::Display for News {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Removal(runner) => write!(f, "runner {runner} is removed"),
            Self::Goal(runner) => write!(f, "runner {runner} scores"),
            Self::Support(runner) => write!(f, "runner {runner} shortens"),
        }
    }
}

impl fmt::Display for Race {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Setup { declared, margin_percent, commission_bp, is_derived, is_crossed, is_in_play, .. } = *self.setup;
        write!(f, "{declared} runners, commission of {} %, ", commission_bp / 100)?;
        write!(f, "{} with a margin of {margin_percent} %", if is_derived { "ceilings" } else { "fed prices" })?;
        write!(
            f,
            "{}{}.",
            if is_crossed { ", cross-matching" } else { "" },
            if is_in_play { ", in play" } else { "" }
        )?;
        self.setup.past.iter().try_for_each(|news| write!(f, " Then {news}."))?;
        if !self.setup.is_prompt && !self.setup.past.is_empty() {
            f.write_str(" The operator has not repriced yet.")?;
        }
        for &(market, winners) in &self.setup.markets {
            let odds = self.exchange.odds(market);
            write!(f, "\nMarket {market}, {winners} to be placed")?;
            for (runner, price) in odds.quotes {
                price.iter().try_for_each(|price| write!(f, "; {runner} at {:.2}", f64::from(*price) / 100.0))?;
            }
            odds.each_way.iter().try_for_each(|terms| {
                write!(f, "; each-way at 1/{} by market {}", terms.divisor, terms.place_market)
            })?;
        }
        Ok(())
    }
}
