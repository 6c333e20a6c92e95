//! The sportsbook's workload: terms, offers, odds and tickets. It adds to the usual steps, and has more removals, results
//! and corrections than those.

use stakehold_actors::{
    domain::{
        command::{Command, Verdict},
        listing::options::{MarketOptions, NonRunners},
        ordering::batch::BatchRefusal,
        past::format,
        sportsbook::{
            BookCommand, Derivation, EachWay, FeedOdds, HouseTerms, LegRequest, OddsSource, OddsView, Offer,
            PricePolicy, PricedTicket, TicketRequest,
        },
        types::{
            EventId, MarketDefinition, MarketId, MarketResult, Minor, Reference, Refusal, RunnerDefinition, RunnerId,
        },
    },
    shell::prices,
};
use stakehold_raft::{CellId, ids::kind};

use super::{Episode, Failure, Intent, Run, START, Watch};

/// One seed in this many has a second episode, with tickets. Its first is the same as without.
const TICKET_EPISODES: u64 = 7;
/// By then every cell has a sportsbook.
const RAISED: u64 = START + 1_500;
/// So long after that, every cell has the newest format. Tickets of both kinds are then open.
const NEWEST_WITHIN_MS: u64 = 25_000;
/// Races are added while fewer markets are unsettled.
const UNSETTLED_MARKETS: usize = 7;

/// Runs the seed's episode with tickets, if it has one, and adds it to `first`.
pub(super) fn episode(seed: u64, steps: u64, watch: Watch, mut first: Episode) -> Result<Episode, Failure> {
    if !seed.is_multiple_of(TICKET_EPISODES) {
        return Ok(first);
    }
    let mut run = Run { has_tickets: true, has_delays: seed.is_multiple_of(2), ..Run::new(seed, watch) };
    run.raises.retain(|(at, ..)| *at < RAISED);
    for cell in run.world.books.cells.all() {
        let later = RAISED + run.rng.below(NEWEST_WITHIN_MS);
        run.raises.extend([(RAISED, cell, format::SPORTSBOOK), (later, cell, format::NEWEST)]);
    }
    first.add(run.run(seed, steps)?);
    Ok(first)
}

fn cell_of(market: MarketId) -> CellId {
    CellId(market.cell().expect("the markets of an episode have a cell"))
}

fn book(command: BookCommand) -> Command {
    Command::Sportsbook(Box::new(command))
}

impl Run {
    pub(super) fn trade_tickets(&mut self) {
        match self.rng.below(200) {
            0..70 => self.carry(),
            70..100 if !self.intents.is_empty() => self.act(),
            100..130 => self.ticket(),
            130..156 => self.feed(),
            156..160 => {
                let market = self.open_market();
                self.offer(market);
            }
            160..162 => self.terms(),
            162..168 => {
                let (account, reference) = (self.account(), self.reference());
                let amount = Minor(self.rng.between(1, 3_000));
                self.call(self.world.wallet_cell(account), Command::Deposit { account, amount, reference });
            }
            168..176 => self.settle(),
            176 => self.remove(),
            177..181 if !self.has_lines => self.race(),
            _ => {}
        }
    }

    fn odds(&self, market: MarketId) -> Option<OddsView> {
        self.world.books.cell(cell_of(market)).odds(self.now, market)
    }

    /// Adds a win market and its place market.
    fn race(&mut self) {
        let is_unsettled = |id: &&MarketId| {
            self.world.books.cell(cell_of(**id)).market(**id).is_some_and(|market| market.settlement() == 0)
        };
        if self.markets.iter().filter(is_unsettled).count() >= UNSETTLED_MARKETS {
            return;
        }
        let event = *self.rng.pick(&self.events);
        let cell = self.world.books.cells.cell_of(kind::EVENT, event.0);
        let runners = *self.rng.pick(&[4, 4, 5, 6, 8, 9, 12, 16]);
        for winners in [2, 1] {
            let definition = Box::new(MarketDefinition {
                event,
                event_name: "meeting".into(),
                name: "race".into(),
                market_type: "WIN".into(),
                runners: (1..=runners)
                    .map(|n| RunnerDefinition { id: self.runner_id(n), name: n.to_string() })
                    .collect(),
                winners,
                complete: true,
                bet_delay_s: 0,
                min_stake: Minor(1),
                max_stake: Minor(10_000),
                commission_bp: 500,
                start: None,
                market_cap: None,
                event_cap: None,
            });
            let (reference, options) = (self.reference(), MarketOptions::default());
            let default_non_runners = *self.rng.pick(&[NonRunners::Covered, NonRunners::Covered, NonRunners::None]);
            let create = match self.world.books.cell(cell).format() {
                format::MARKET_SAFEGUARDS.. => {
                    Command::CreateFirmMarket { definition, options, default_non_runners, reference }
                }
                _ => Command::CreateMarket { definition, reference },
            };
            if let Verdict::MarketCreated(market) = self.call(cell, create) {
                self.markets.push(market);
                self.propose(cell, Command::Open { market });
                self.offer(market);
            }
        }
    }

    /// Some of the runners, with dead heats, and now and then a fault.
    pub(super) fn finishing_order(&mut self, mut live: Vec<RunnerId>) -> MarketResult {
        let mut order: Vec<Vec<RunnerId>> = Vec::new();
        while !live.is_empty() && self.rng.percent(90) {
            // Mostly the first runners, which carry most bets.
            let runner = live.remove(self.rng.below(live.len().min(5) as u64) as usize);
            match order.last_mut().filter(|_| self.rng.percent(20)) {
                Some(tied) => tied.push(runner),
                None => order.push(vec![runner]),
            }
        }
        order.extend(self.rng.percent(10).then(Vec::new));
        order.extend(self.rng.percent(5).then(|| vec![self.some_runner()]));
        MarketResult::FinishingOrder(order)
    }

    fn terms(&mut self) {
        let terms = HouseTerms {
            bankroll: Minor(*self.rng.pick(&[0, 3_000, 100_000, 100_000, 1_000_000, 1_000_000, 1_000_000])),
            min_stake: Minor(*self.rng.pick(&[1, 1, 10])),
            max_return: Minor(*self.rng.pick(&[2_000, 100_000, 100_000])),
        };
        let cell = if self.rng.percent(90) { CellId(0) } else { self.pair().0 };
        self.propose(cell, book(BookCommand::SetTerms(terms)));
    }

    fn prices(&mut self, odds: &OddsView, choice: &[u32]) -> Vec<(RunnerId, u32)> {
        let runners = odds.quotes.iter().map(|(runner, _)| runner).chain(&odds.removed);
        let mut prices: Vec<_> = runners.map(|runner| (*runner, *self.rng.pick(choice))).collect();
        prices.retain(|_| self.rng.percent(95));
        prices
    }

    fn offer(&mut self, market: MarketId) {
        let Some(odds) = self.odds(market) else { return };
        let source = match self.rng.percent(75) {
            true => OddsSource::Feed,
            false => OddsSource::Derived(Derivation {
                depth: Minor(*self.rng.pick(&[1, 20, 150])),
                margin_bp: *self.rng.pick(&[0, 500, 9_990]),
                max_spread: *self.rng.pick(&[20, 100, 350, 350]),
                ceilings: self.prices(&odds, &[180, 100_000]),
            }),
        };
        // Mostly the market before, which is the place market of a race.
        let before = self.markets.iter().copied().rfind(|other| cell_of(*other) == cell_of(market) && *other < market);
        let cell = self.world.books.cell(cell_of(market));
        let winners = |id| cell.market(id).map(|market| market.definition().winners);
        let place_market = before.filter(|place| winners(*place) > winners(market) || self.rng.percent(5));
        let each_way = place_market.map(|place_market| EachWay { place_market, divisor: *self.rng.pick(&[4, 5]) });
        let standard = (winners(market) == Some(1) && self.rng.percent(50))
            .then(|| *self.rng.pick(&[EachWay::STANDARD, EachWay::HANDICAP]));
        let event = cell.market(market).map_or(0, |market| market.definition().event.0);
        let (each_way, keys) = (standard.or(each_way), [(95, format!("event-{event}-{market}")), (10, "team".into())]);
        let related = keys.iter().filter(|(chance, _)| self.rng.percent(*chance));
        let related = related.filter_map(|(_, key)| Reference::new(key).ok()).collect();
        let [singles_limit, multiples_limit] = [(); 2].map(|()| Minor(*self.rng.pick(&[500, 50_000, 500_000])));
        let offer = Offer { source, singles_limit, multiples_limit, related, each_way };
        let offer = self.rng.percent(95).then_some(offer);
        self.propose(cell_of(market), book(BookCommand::SetOffer { market, offer }));
    }

    fn feed(&mut self) {
        let market = self.open_market();
        let Some(odds) = self.next_odds(market) else { return };
        self.price(cell_of(market), BookCommand::SetOdds { market, odds });
    }

    pub(super) fn price_match(&mut self, event: EventId) {
        let cell = self.world.books.cells.cell_of(kind::EVENT, event.0);
        let own = self.world.books.cell(cell);
        let is_fed = |id: &MarketId| {
            own.offer(*id).and_then(|view| view.offer).is_some_and(|offer| offer.source == OddsSource::Feed)
        };
        let rows = own.match_view(self.now, event).map(|view| view.markets).unwrap_or_default();
        let markets = Vec::from_iter(rows.iter().map(|row| row.market).filter(is_fed));
        let odds = markets.into_iter().filter_map(|market| Some((market, self.next_odds(market)?))).collect();
        self.price(cell, BookCommand::SetMatchOdds { event, odds });
    }

    /// Tests a match's prices as its leader does, in most cases.
    fn price(&mut self, cell: CellId, command: BookCommand) {
        let (own, command) = (self.world.books.cell(cell), book(command));
        let sheet = own.price_sheet(self.now, &command).filter(|_| self.rng.percent(90));
        let command = match sheet.map(|sheet| prices::test_at_once(&sheet)) {
            Some(test) => Command::Tested { test: Box::new(test), command: Box::new(command) },
            None => command,
        };
        self.call(cell, command);
    }

    fn next_odds(&mut self, market: MarketId) -> Option<FeedOdds> {
        let view = self.odds(market)?;
        let is_long = self.rng.percent(20);
        Some(FeedOdds {
            epoch: view.epoch,
            sequence: view.sequence + self.rng.below(4),
            // The longer prices make books on either side of a sure profit.
            prices: self.prices(
                &view,
                if is_long { &[150, 600, 1_100, 1_400, 1_400] } else { &[101, 150, 150, 275, 275, 333, 1_100] },
            ),
            valid_until: self.now + *self.rng.pick(&[300, 20_000, 20_000]),
        })
    }

    /// A gateway prices a ticket. It reaches its cell now or later, and may be retried.
    fn ticket(&mut self) {
        let each_way = self.rng.percent(30);
        let mut choice: Vec<OddsView> = self.markets.iter().filter_map(|market| self.odds(*market)).collect();
        if self.rng.percent(95) {
            choice.retain(|odds| odds.quotes.iter().any(|q| q.1.is_some()) && (odds.each_way.is_some() || !each_way));
        }
        let (mut views, mut legs) = (Vec::new(), Vec::new());
        for _ in 0..*self.rng.pick(&[1, 1, 2, 2, 3, 4, 5]) {
            let at = self.rng.below(choice.len() as u64) as usize;
            let Some(odds) = choice.get(at).filter(|odds| !odds.quotes.is_empty()).cloned() else { continue };
            if self.rng.percent(97) {
                choice.remove(at);
            }
            let (runner, quote) = *self.rng.pick(&odds.quotes);
            let price = quote.filter(|_| self.rng.percent(95)).unwrap_or(200);
            legs.push(LegRequest { market: odds.market, runner, price });
            views.push(odds);
        }
        if legs.is_empty() {
            return;
        }
        let mut sizes: Vec<u8> = (1..=legs.len() as u8).filter(|_| self.rng.percent(60)).collect();
        if sizes.is_empty() {
            sizes.push(legs.len() as u8);
        }
        let reference = match self.rng.percent(5) {
            true => Reference::new("again").expect("short and visible"),
            false => self.reference(),
        };
        let (account, unit) = (self.account(), Minor(*self.rng.pick(&[1, 7, 20, 33, 150])));
        let price_changes = *self.rng.pick(&[PricePolicy::Exact, PricePolicy::Better, PricePolicy::Any]);
        let priced = legs.iter().zip(&views).zip(0..).map(|((leg, odds), index)| {
            let priced = odds.price(leg.runner, leg.price, price_changes, each_way);
            priced.map_err(|refusal| BatchRefusal { refusal, index: Some(index) })
        });
        let (priced, good_until) = (priced.collect(), self.now + *self.rng.pick(&[400, 5_000, 5_000, 5_000]));
        let request = TicketRequest { account, reference, legs, unit, sizes, each_way, price_changes };
        let (cell, ticket) = (self.world.wallet_cell(account), PricedTicket { request, legs: priced, good_until });
        match self.rng.below(10) {
            0..2 => self.intents.push_back(Intent::Propose(cell, book(BookCommand::Place(ticket)))),
            2..5 => self.delay(cell, ticket),
            _ => drop(self.call(cell, book(BookCommand::Place(ticket)))),
        }
    }

    /// A ticket with a bet delay, during which its price or its market may change, or its gateway may fail.
    fn delay(&mut self, cell: CellId, mut ticket: PricedTicket) {
        let mut held = ticket.clone();
        if let (Ok(legs), PricePolicy::Any) = (&mut held.legs, held.request.price_changes) {
            legs[0].price = *self.rng.pick(&[101, 500]);
        }
        self.call(cell, book(BookCommand::Hold(held)));
        match self.rng.below(10) {
            0 => return,
            1 => ticket.legs = Err(BatchRefusal { refusal: Refusal::MarketChanged, index: Some(0) }),
            2 => ticket.good_until = self.now + 1_000,
            _ => {}
        }
        self.intents.push_front(Intent::Propose(cell, book(BookCommand::Confirm(ticket))));
    }
}
