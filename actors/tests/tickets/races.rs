//! Markets with a price for every runner, a firm delay and any offer.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    listing::options::{MarketOptions, NonRunners},
    sportsbook::{
        BookCommand, FeedOdds, LegRequest, OddsSource, OddsView, Offer, PricePolicy, PricedLeg, PricedTicket,
        TicketRequest, Withheld,
    },
    types::{AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, Refusal, RunnerId, TicketId},
};
use stakehold_raft::{CellId, Machine, ids::kind};

use super::cells::{Cells, WAIT_MS};

/// Runners 1, 2, … with these prices, where 0 is none.
pub fn by_runner(prices: &[u32]) -> Vec<(RunnerId, u32)> {
    (1..).map(RunnerId).zip(prices.iter().copied()).filter(|(_, price)| *price > 0).collect()
}

impl Cells {
    /// An open win market of a new event, with fed prices.
    pub fn race(&mut self, cell: u16, prices: &[u32], change: impl FnOnce(&mut Offer)) -> MarketId {
        let event = EventId(self.id_in(kind::EVENT, cell));
        let market = self.create(cell, event, prices.len(), 1);
        self.list(market, prices, change);
        market
    }

    /// Another open market of the same event and runners, without an offer.
    pub fn sibling(&mut self, win: MarketId, winners: u16) -> MarketId {
        let definition = self.of(win).market(win).unwrap().definition().clone();
        self.create(win.cell().unwrap(), definition.event, definition.runners.len(), winners)
    }

    fn create(&mut self, cell: u16, event: EventId, runners: usize, winners: u16) -> MarketId {
        let win = MarketDefinition::win(event, "Race", (1..=runners as u64).map(|id| (id, format!("R{id}"))));
        let command = Command::CreateFirmMarket {
            definition: MarketDefinition { winners, ..win }.into(),
            options: MarketOptions::default(),
            default_non_runners: NonRunners::Covered,
            reference: self.reference(),
        };
        let Verdict::MarketCreated(market) = self.run(cell, command) else { panic!("no market") };
        self.run_in(market, Command::Open { market });
        market
    }

    /// Sets the offer, and feeds the prices if it takes a feed.
    pub fn list(&mut self, market: MarketId, prices: &[u32], change: impl FnOnce(&mut Offer)) {
        let (source, limit) = (OddsSource::Feed, Minor::MAX_AMOUNT);
        let mut offer = Offer { source, singles_limit: limit, multiples_limit: limit, related: vec![], each_way: None };
        change(&mut offer);
        let is_fed = offer.source == OddsSource::Feed;
        self.book(market.cell().unwrap(), BookCommand::SetOffer { market, offer: Some(offer) });
        if is_fed {
            self.feed(market, prices);
        }
    }

    pub fn feed(&mut self, market: MarketId, prices: &[u32]) {
        let OddsView { epoch, sequence, .. } = self.odds(market);
        let odds =
            FeedOdds { epoch, sequence: sequence + 1, prices: by_runner(prices), valid_until: self.now + 60_000 };
        self.book(market.cell().unwrap(), BookCommand::SetOdds { market, odds });
    }

    pub fn odds(&self, market: MarketId) -> OddsView {
        self.of(market).odds(self.now, market).unwrap()
    }

    pub fn withheld(&self, market: MarketId) -> Option<Withheld> {
        self.of(market).withheld(self.now, market)
    }

    /// Also reopens the market.
    pub fn remove(&mut self, market: MarketId, runner: u64, factor: u32) {
        let reference = self.reference();
        self.run_in(market, Command::RemoveRunner { market, runner: RunnerId(runner), factor, reference });
        self.run_in(market, Command::Open { market });
    }

    /// By default one line of all the legs, at the present prices.
    pub fn bet(
        &mut self,
        account: AccountId,
        legs: &[(MarketId, u64)],
        unit: i64,
        change: impl FnOnce(&mut TicketRequest),
    ) -> Result<TicketId, Refusal> {
        let leg = |&(market, runner): &(MarketId, u64)| {
            let quote = self.odds(market).quotes.into_iter().find(|(id, _)| id.0 == runner).unwrap();
            LegRequest { market, runner: quote.0, price: quote.1.unwrap_or(101) }
        };
        let (sizes, legs) = (vec![legs.len() as u8], legs.iter().map(leg).collect());
        let (reference, unit, price_changes) = (self.reference(), Minor(unit), PricePolicy::Any);
        let mut request = TicketRequest { account, reference, legs, unit, sizes, each_way: false, price_changes };
        change(&mut request);
        let priced = |leg: &LegRequest| {
            let OddsView { epoch, each_way, .. } = self.odds(leg.market);
            PricedLeg { price: leg.price, epoch, each_way: each_way.filter(|_| request.each_way) }
        };
        let legs = Ok(request.legs.iter().map(priced).collect());
        let id = self.commit(BookCommand::Place, PricedTicket { request, legs, good_until: self.now + WAIT_MS });
        self.ticket(id).map(|_| id).map_err(|refused| refused.refusal)
    }

    /// Settles or corrects by a finishing order, and pays.
    pub fn finish(&mut self, market: MarketId, order: &[&[u64]]) -> Verdict {
        let result = MarketResult::FinishingOrder(
            order.iter().map(|tied| tied.iter().copied().map(RunnerId).collect()).collect(),
        );
        let command = match (self.reference(), self.of(market).market(market).unwrap().settlement()) {
            (reference, 0) => Command::Settle { market, result, reference },
            (reference, _) => Command::Resettle { market, result, reference },
        };
        let verdict = self.step(CellId(market.cell().unwrap()), |cell, now, out| cell.apply(now, command, out));
        (0..2).for_each(|_| self.pass(1));
        verdict
    }

    pub fn paid(&self, id: TicketId) -> i64 {
        self.ticket(id).unwrap().paid.0
    }
}
