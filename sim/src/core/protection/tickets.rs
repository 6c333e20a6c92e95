//! Tickets at fixed odds. Their stakes, returns and corrections count towards the limits as those of orders do.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    customers::protection::LimitKind,
    sportsbook::{
        BookCommand, FeedOdds, HouseTerms, LegRequest, OddsSource, Offer, PricePolicy, PricedTicket, TicketRequest,
        TicketStatus,
    },
    types::{MarketId, Minor, RunnerId, TicketId},
};

use super::{BALANCE, MARKETS, Run, WALLET};
use crate::oracles::Violation;

const PRICE: u32 = 180;

/// A ticket whose stake was taken.
pub struct Followed {
    id: TicketId,
    market: MarketId,
    stake: i64,
    /// What the model has counted as its return, once it is settled.
    paid: Option<i64>,
}

fn book(command: BookCommand) -> Command {
    Command::Sportsbook(Box::new(command))
}

impl Run {
    pub(super) fn open_book(&mut self) -> Result<(), Violation> {
        let terms = HouseTerms { bankroll: Minor(BALANCE), min_stake: Minor(1), max_return: Minor(BALANCE) };
        self.command(MARKETS, book(BookCommand::SetTerms(terms)))?;
        while self.deliver(MARKETS, WALLET)? {}
        Ok(())
    }

    /// One for each market, so that no entry decides two.
    pub(super) fn ticket(&mut self) -> Result<(), Violation> {
        let (market, limit, runner) = (self.market, Minor(BALANCE), RunnerId(1));
        if self.tickets.iter().any(|ticket| ticket.market == market) {
            return Ok(());
        }
        let (source, related) = (OddsSource::Feed, Default::default());
        let offer = Some(Offer { source, singles_limit: limit, multiples_limit: limit, related, each_way: None });
        self.command(MARKETS, book(BookCommand::SetOffer { market, offer }))?;
        let view = |run: &Self| run.world.books.cell(MARKETS).odds(run.now, market).expect("it is offered");
        let (known, good_until) = (view(self), self.now + 5_000);
        let prices = vec![(runner, PRICE), (RunnerId(2), PRICE)];
        let odds = FeedOdds { epoch: known.epoch, sequence: known.sequence + 1, prices, valid_until: good_until };
        self.command(MARKETS, book(BookCommand::SetOdds { market, odds }))?;
        let leg = view(self).price(runner, PRICE, PricePolicy::Exact, false).expect("it is quoted");
        let stake = 200 * self.rng.between(1, 4);
        let request = TicketRequest {
            account: self.account,
            reference: self.reference(),
            legs: vec![LegRequest { market, runner, price: PRICE }],
            unit: Minor(stake),
            sizes: vec![1],
            each_way: false,
            price_changes: PricePolicy::Exact,
        };
        let place = book(BookCommand::Place(PricedTicket { request, legs: Ok(vec![leg]), good_until }));
        let refusals = self.model.refusals(self.now, &[LimitKind::Stake, LimitKind::Loss], stake);
        let Verdict::Ticket(id) = self.command(WALLET, place.clone())? else { unreachable!("a valid ticket") };
        let refused = self.world.books.cell(WALLET).sportsbook().ticket(id).and_then(Result::err);
        if self.check_refusal(&place, refused.map(|refused| refused.refusal), &refusals)? {
            self.model.in_markets += stake;
            self.tickets.push(Followed { id, market, stake, paid: None });
        }
        // Mostly the legs are reserved before the ticket expires.
        while self.rng.percent(95) && (self.deliver(WALLET, MARKETS)? | self.deliver(MARKETS, WALLET)?) {}
        Ok(())
    }

    /// Counts what the last entry has done to the tickets. The sportsbook's own simulation checks their returns.
    pub(super) fn follow_tickets(&mut self) {
        let (cell, model, now) = (self.world.books.cell(WALLET), &mut self.model, self.now);
        self.tickets.retain_mut(|followed| {
            let Some(Ok(ticket)) = cell.sportsbook().ticket(followed.id) else {
                model.in_markets -= if followed.paid.is_none() { followed.stake } else { 0 };
                return false;
            };
            match followed.paid {
                None if ticket.status != TicketStatus::Settled => return true,
                None => {
                    model.in_markets -= followed.stake;
                    model.count(now, LimitKind::Stake, followed.stake);
                    model.count_loss(now, followed.stake - ticket.paid.0);
                }
                Some(paid) if paid != ticket.paid.0 => model.count_loss(now, paid - ticket.paid.0),
                Some(_) => {}
            }
            followed.paid = Some(ticket.paid.0);
            true
        });
    }
}
