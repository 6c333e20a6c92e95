//! Adds the sportsbook to a plan: terms, offers and feeds for its markets, place markets, and tickets.

use stakehold_actors::{
    api::{Request, sportsbook::BookRequest},
    domain::{
        matches::MatchAction,
        sportsbook::{
            Derivation, EachWay, FeedOdds, HouseTerms, LegRequest, OddsSource, Offer, PricePolicy, TicketRequest,
        },
        types::{AccountId, MarketDefinition, MarketId, MarketResult, Minor, Reference, RunnerId, WinFraction},
    },
};

use crate::{
    cluster::EPOCH_MS,
    generate::profile::Profile,
    plan::{self, Step, What},
    rng::Rng,
};

const FEED_EVERY_MS: u64 = 600;
const TERMS_EVERY_MS: u64 = 4_000;
const REOPEN_EVERY_MS: u64 = 1_500;
const OFFER_EVERY_MS: u64 = 5_000;
/// How long a match's markets are offered.
const MATCH_MS: u64 = 6_000;

/// An offered market, from its creation to its settlement.
struct Race {
    market: MarketId,
    from_ms: u64,
    to_ms: u64,
    prices: Vec<(RunnerId, u32)>,
    each_way: Option<EachWay>,
}

struct Maker<'a> {
    profile: &'a Profile,
    rng: &'a mut Rng,
    id: u64,
    steps: Vec<Step>,
}

pub fn steps(profile: &Profile, steps: &[Step], rng: &mut Rng) -> Vec<Step> {
    let mut maker = Maker { profile, rng, id: plan::last_call(steps), steps: Vec::new() };
    for at in (1_000..profile.until_ms).step_by(TERMS_EVERY_MS as usize) {
        let bankroll = Minor(*maker.rng.pick(&[50_000, 5_000_000, 5_000_000]));
        maker.call(at, BookRequest::SetTerms(HouseTerms { bankroll, ..HouseTerms::default() }).into());
    }
    let mut races = Vec::new();
    for (at, call) in plan::calls(steps) {
        let market = MarketId(call.id);
        let definition = match &call.request {
            Request::CreateMarket { definition, .. } | Request::CreateMarketWith { definition, .. } => definition,
            Request::Match(call) if let MatchAction::Create(fixture) = &call.action => {
                let definition = fixture.markets[0].define(fixture, None).0;
                races.push(maker.race(market, &definition, at / 1_000, at / 1_000 + MATCH_MS));
                continue;
            }
            _ => continue,
        };
        // Plans also have markets that are invalid, or never opened.
        if plan::calls(steps).any(|(_, call)| call.request == Request::OpenMarket { market })
            && (2..=5).contains(&definition.runners.len())
        {
            let settles = |request: &Request| matches!(request, Request::Settle { market: id, .. } if *id == market);
            let settled = plan::calls(steps).find(|(_, call)| settles(&call.request));
            races.push(maker.race(market, definition, at / 1_000, settled.map_or(profile.until_ms, |s| s.0 / 1_000)));
        }
    }
    let (mut at, mut tickets) = (1_500, Vec::new());
    while at < profile.until_ms {
        let open: Vec<&Race> =
            races.iter().filter(|race| (race.from_ms + 300..race.to_ms + 100).contains(&at)).collect();
        if !open.is_empty() {
            maker.customer(at, open, &mut tickets);
        }
        at += 1 + maker.rng.below(2_000 / profile.rate.max(1));
    }
    maker.steps
}

impl Maker<'_> {
    fn call(&mut self, at: u64, request: Request) -> u64 {
        self.id += 1;
        let is_operator = !matches!(&request, Request::Sportsbook(request)
            if matches!(**request, BookRequest::Place(_) | BookRequest::Tickets { .. }));
        let mut step = self.profile.operators_call(self.id, at, request, self.rng);
        if let What::Call(call) = &mut step.what {
            call.operator = is_operator;
        }
        self.steps.push(step);
        self.id
    }

    fn reference(&self) -> Reference {
        Reference::new(&format!("book{}", self.id)).expect("short and visible")
    }

    fn race(&mut self, market: MarketId, definition: &MarketDefinition, from_ms: u64, to_ms: u64) -> Race {
        let runners = definition.runners.iter().map(|runner| runner.id);
        // Short prices on a match leave no sure profit across its markets.
        let is_race = definition.event_name != "match";
        let longest = if is_race { 100 * definition.runners.len() as i64 + 50 } else { 140 };
        let prices: Vec<_> = runners.map(|runner| (runner, self.rng.between(101, longest) as u32)).collect();
        let has_places = is_race && definition.winners == 1 && prices.len() > 2;
        let each_way = has_places.then(|| self.place_market(definition, from_ms, to_ms));
        let is_fed = self.rng.percent(80);
        for at in (from_ms + 100..to_ms).step_by(OFFER_EVERY_MS as usize) {
            let derivation = Derivation { depth: Minor(100), margin_bp: 500, max_spread: 40, ceilings: prices.clone() };
            let source = if is_fed { OddsSource::Feed } else { OddsSource::Derived(derivation) };
            let [singles_limit, multiples_limit] = [(); 2].map(|()| Minor(*self.rng.pick(&[5_000, 500_000, 500_000])));
            let related = Vec::from_iter(self.rng.percent(70).then(|| self.reference()));
            let offer = Offer { source, singles_limit, multiples_limit, related, each_way };
            let offer = self.rng.percent(95).then_some(offer);
            self.call(at, BookRequest::SetOffer { market, offer }.into());
        }
        for at in (from_ms + 300..to_ms).step_by(FEED_EVERY_MS as usize).filter(|_| is_fed) {
            let mut prices = prices.clone();
            prices[0].1 += self.rng.below(3) as u32;
            // The client fills in the epoch.
            let odds = FeedOdds { epoch: 0, sequence: at, prices, valid_until: EPOCH_MS + at + 10 * FEED_EVERY_MS };
            self.call(at, BookRequest::SetOdds { market, odds }.into());
        }
        // The base workload leaves a market suspended after a removal and at its start.
        for at in (from_ms..to_ms.saturating_sub(500)).step_by(REOPEN_EVERY_MS as usize).skip(1) {
            self.call(at, Request::OpenMarket { market });
        }
        Race { market, from_ms, to_ms, prices, each_way }
    }

    fn place_market(&mut self, win: &MarketDefinition, from_ms: u64, to_ms: u64) -> EachWay {
        let definition = Box::new(MarketDefinition { winners: 2, start: None, ..win.clone() });
        let market = MarketId(self.call(from_ms, Request::CreateMarket { definition, reference: self.reference() }));
        self.call(from_ms + 50, Request::OpenMarket { market });
        let mut result = || {
            let (count, first) = (win.runners.len() as u64, self.rng.below(5));
            let share = |place: u64| WinFraction { numerator: u32::from((first + place) % count < 2), denominator: 1 };
            MarketResult::Fractions(win.runners.iter().map(|runner| runner.id).zip((0..).map(share)).collect())
        };
        let (first, second) = (result(), result());
        self.call(to_ms, Request::Settle { market, result: first, reference: self.reference() });
        if self.rng.percent(50) {
            self.call(to_ms + 1_000, Request::Resettle { market, result: second, reference: self.reference() });
        }
        EachWay { place_market: market, divisor: *self.rng.pick(&[4, 5]) }
    }

    /// Places a ticket, repeats one of the `earlier` ones, or reads.
    fn customer(&mut self, at: u64, open: Vec<&Race>, earlier: &mut Vec<TicketRequest>) {
        let account = AccountId(1 + self.rng.below(self.profile.accounts));
        let request = match self.rng.below(100) {
            0..10 => BookRequest::Tickets { account, finalised: self.rng.percent(50), before: None, limit: 12 },
            10..13 => BookRequest::Offer { market: self.rng.pick(&open).market },
            13..28 if !earlier.is_empty() => {
                let mut ticket = self.rng.pick(&earlier[earlier.len().saturating_sub(10)..]).clone();
                ticket.unit += Minor(self.rng.percent(15).into());
                BookRequest::Place(ticket)
            }
            _ => {
                let ticket = self.ticket(account, open);
                earlier.push(ticket.clone());
                BookRequest::Place(ticket)
            }
        };
        self.call(at, request.into());
    }

    fn ticket(&mut self, account: AccountId, mut open: Vec<&Race>) -> TicketRequest {
        let (mut legs, mut each_way) = (Vec::new(), self.rng.percent(50));
        for _ in 0..open.len().min(*self.rng.pick(&[1, 1, 2, 2, 3, 4])) {
            let race = open.swap_remove(self.rng.below(open.len() as u64) as usize);
            let (runner, price) = *self.rng.pick(&race.prices);
            legs.push(LegRequest { market: race.market, runner, price });
            each_way &= race.each_way.is_some();
        }
        let most = legs.len() as u8;
        let sizes = (1..=most).filter(|size| *size == most || self.rng.percent(50)).collect();
        let price_changes =
            *self.rng.pick(&[PricePolicy::Exact, PricePolicy::Better, PricePolicy::Any, PricePolicy::Any]);
        let unit = Minor(self.rng.between(90, 400));
        TicketRequest { account, reference: self.reference(), legs, unit, sizes, each_way, price_changes }
    }
}
