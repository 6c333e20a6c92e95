//! A match on the rig, with the house's prices and tickets, and results that rest.

use stakehold_actors::{
    domain::{
        command::{Attributed, Command, Verdict},
        matches::{MatchAction, MatchView},
        sportsbook::{
            BookCommand, FeedOdds, HouseTerms, LegRequest, OddsSource, Offer, PricePolicy, PricedLeg, PricedTicket,
            TicketRequest,
        },
        types::{AccountId, Actor, EventId, MarketId, Minor, RunnerId, TicketId},
    },
    shell::prices,
};

use super::{
    corrections::OPENING,
    products::matches::{call, fixture},
    rig::{BACKER, LAYER, Rig},
};

pub const EVENT: EventId = EventId(1);
pub const REST_S: u32 = 10;

/// Some markets of the [`fixture`].
pub struct Markets {
    pub match_odds: MarketId,
    /// At 1.5 goals.
    pub over_under: MarketId,
    pub half_time: MarketId,
    /// At 1.5 and 2.75 goals.
    pub goal_lines: MarketId,
}

pub fn offer(market: MarketId, limit: i64) -> Command {
    let (singles_limit, multiples_limit) = (Minor(limit), Minor::ZERO);
    let offer = Offer { source: OddsSource::Feed, singles_limit, multiples_limit, related: vec![], each_way: None };
    Command::Sportsbook(BookCommand::SetOffer { market, offer: Some(offer) }.into())
}

impl Rig {
    pub fn open_match(&mut self) -> Markets {
        self.ok(fixture(Some(self.now + 600_000), "Ash"));
        self.ok(call(MatchAction::Open));
        self.ok(Command::Sportsbook(
            BookCommand::SetTerms(HouseTerms { bankroll: Minor(OPENING), ..HouseTerms::default() }).into(),
        ));
        let [match_odds, over_under, half_time, goal_lines] = [0, 2, 5, 8].map(|at| self.event().markets[at].market);
        Markets { match_odds, over_under, half_time, goal_lines }
    }

    pub fn match_in_play(&mut self) -> Markets {
        let markets = self.open_match();
        self.ok(call(MatchAction::TurnInPlay { bet_delay_s: None }));
        markets
    }

    pub fn event(&self) -> MatchView {
        self.cell().match_view(self.now, EVENT).unwrap()
    }

    pub fn runner(&self, market: MarketId, name: &str) -> RunnerId {
        self.state(market).view.runners.iter().find(|runner| runner.name.starts_with(name)).expect(name).runner
    }

    /// The backer and the layer bet on the runner at evens.
    pub fn wager(&mut self, market: MarketId, name: &str, size: i64) {
        self.trade(market, self.runner(market, name).0, 200, size);
    }

    /// What the backer and the layer have available, less their deposits.
    pub fn gains(&self) -> [i64; 2] {
        [BACKER, LAYER].map(|account| self.money(account)[0] - OPENING)
    }

    /// Lets results rest, as a leader does.
    pub fn give(&mut self, actor: Actor, command: Command) -> Verdict {
        let command = Box::new(Command::By(Attributed { actor, reason: String::new(), command }.into()));
        let verdict = self.run(Command::Resting { rest_s: REST_S, command });
        self.drain();
        verdict
    }

    pub fn wait_s(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.now += 999;
            self.tick();
            self.drain();
        }
    }

    pub fn next_odds(&self, market: MarketId, prices: &[(&str, u32)]) -> FeedOdds {
        let prices = prices.iter().map(|(name, price)| (self.runner(market, name), *price)).collect();
        let known = self.cell().odds(self.now, market).unwrap();
        FeedOdds { epoch: known.epoch, sequence: known.sequence + 1, prices, valid_until: self.now + 100_000 }
    }

    pub fn set_odds(&self, market: MarketId, prices: &[(&str, u32)]) -> Command {
        Command::Sportsbook(BookCommand::SetOdds { market, odds: self.next_odds(market, prices) }.into())
    }

    /// The command with the test of its prices, as a leader proposes it.
    pub fn tested(&self, command: Command) -> Command {
        let test = prices::test_at_once(&self.cell().price_sheet(self.now, &command).unwrap());
        Command::Tested { test: test.into(), command: command.into() }
    }

    pub fn quotes(&self, market: MarketId) -> Vec<u32> {
        self.cell().odds(self.now, market).unwrap().quotes.iter().filter_map(|(_, price)| *price).collect()
    }

    /// Offers the runner at this price, and places a single on it.
    pub fn single(&mut self, account: AccountId, (market, name): (MarketId, &str), price: u32, unit: i64) -> TicketId {
        self.ok(offer(market, 100_000));
        self.ok(self.set_odds(market, &[(name, price)]));
        let request = TicketRequest {
            account,
            reference: self.reference(),
            legs: vec![LegRequest { market, runner: self.runner(market, name), price }],
            unit: Minor(unit),
            sizes: vec![1],
            each_way: false,
            price_changes: PricePolicy::Any,
        };
        let leg = PricedLeg { price, epoch: self.cell().odds(self.now, market).unwrap().epoch, each_way: None };
        let priced = PricedTicket { request, legs: Ok(vec![leg]), good_until: self.now + 1_000 };
        let Verdict::Ticket(id) = self.run(Command::Sportsbook(BookCommand::Place(priced).into())) else {
            panic!("no ticket")
        };
        self.drain();
        self.cell().sportsbook().ticket(id).unwrap().unwrap();
        id
    }
}
