//! The sportsbook's commands, messages, requests and responses.

use stakehold_actors::{
    api::sportsbook::{BookRequest, BookResponse},
    domain::{
        containers::paging::Paged,
        ordering::batch::BatchRefusal,
        reads::outcome::{Outcome, Race},
        sportsbook::{
            BookCommand, BookMessage, Derivation, EachWay, Exposure, FeedOdds, HouseTerms, HouseTotals, Leg,
            LegQuestion, LegRequest, LegResult, LegRisk, LegTerms, OddsSource, OddsView, Offer, OfferView, PricePolicy,
            PricedLeg, PricedTicket, Reservation, RunnerRisk, Ticket, TicketRequest, TicketStatus, Withheld,
        },
        types::{EventId, MarketResult, MarketStatus, Minor, Refusal, TicketId, WinFraction},
    },
};

use crate::golden::{
    ACCOUNT, MARKET, RUNNER,
    lines::{check, variants},
    reference,
};

pub const TICKET: TicketId = TicketId(38 << 40 | 5);
pub const TERMS: HouseTerms = HouseTerms { bankroll: Minor(9_000), min_stake: Minor(10), max_return: Minor(8_000) };
const EACH_WAY: Option<EachWay> = Some(EachWay { place_market: MARKET, divisor: 5 });
const PRICED: PricedLeg = PricedLeg { price: 275, epoch: 3, each_way: EACH_WAY };
const EXPOSURE: Exposure = Exposure { market: MARKET, runner: RUNNER, is_single: true, risk: Minor(700) };
const AT: u64 = 1_700_000_000_000;

pub fn request() -> TicketRequest {
    TicketRequest {
        account: ACCOUNT,
        reference: reference("ticket-1"),
        legs: vec![LegRequest { market: MARKET, runner: RUNNER, price: 270 }; 2],
        unit: Minor(30),
        sizes: vec![1, 2],
        each_way: true,
        price_changes: PricePolicy::Better,
    }
}

pub fn ticket() -> Ticket {
    let (win, place) = (Some(LegResult::Ran(WinFraction { numerator: 1, denominator: 2 })), Some(LegResult::Void));
    Ticket {
        ticket: TICKET,
        account: ACCOUNT,
        reference: reference("ticket-1"),
        status: TicketStatus::Settled,
        legs: vec![Leg { market: MARKET, runner: RUNNER, price: 275, each_way: EACH_WAY, deduction: 15, win, place }],
        unit: Minor(100),
        sizes: vec![1],
        each_way: true,
        stake: Minor(200),
        max_return: Minor(410),
        paid: Minor(224),
        placed: AT,
        settled: Some(AT + 1),
    }
}

fn offer() -> Offer {
    let ceilings = vec![(RUNNER, 900)];
    Offer {
        source: OddsSource::Derived(Derivation { depth: Minor(500), margin_bp: 400, max_spread: 6, ceilings }),
        singles_limit: Minor(7_000),
        multiples_limit: Minor(8_000),
        related: vec![reference("team-1")],
        each_way: EACH_WAY,
    }
}

fn feed() -> FeedOdds {
    FeedOdds { epoch: 3, sequence: 4, prices: vec![(RUNNER, 275)], valid_until: AT }
}

fn odds() -> OddsView {
    OddsView {
        market: MARKET,
        status: MarketStatus::Open,
        epoch: 3,
        sequence: 4,
        bet_delay_ms: 5_000,
        each_way: EACH_WAY,
        quotes: vec![(RUNNER, Some(275))],
        removed: vec![RUNNER],
    }
}

#[test]
fn sportsbook_encoding_is_stable() {
    let (account, market, ticket_id) = (ACCOUNT, MARKET, TICKET);
    let priced = || PricedTicket { request: request(), legs: Ok(vec![PRICED]), good_until: AT };
    check("sportsbook.txt", include_str!("sportsbook.txt"), |lines| {
        variants!(lines, BookCommand {
            "place": BookCommand::Place(_) => BookCommand::Place(priced()),
            "set terms": BookCommand::SetTerms(_) => BookCommand::SetTerms(TERMS),
            "set offer": BookCommand::SetOffer { .. } => BookCommand::SetOffer { market, offer: Some(offer()) },
            "set odds": BookCommand::SetOdds { .. } => BookCommand::SetOdds { market, odds: feed() },
            "set match odds": BookCommand::SetMatchOdds { .. } =>
                BookCommand::SetMatchOdds { event: EventId(42), odds: vec![(market, feed())] },
            "hold": BookCommand::Hold(_) => BookCommand::Hold(priced()),
            "confirm": BookCommand::Confirm(_) => BookCommand::Confirm(priced()),
        });
        let reservation = Reservation { ticket: TICKET, leg: 2, exposure: EXPOSURE, terms: PRICED, good_until: AT };
        let outcome = Outcome { removed: vec![RUNNER], deducted: 25, result: Some(MarketResult::Void), is_final: true };
        let related = vec![reference("event-1")];
        let risk = LegRisk { market, runner: RUNNER, risk: RunnerRisk { singles: Minor(1), multiples: Minor(2) } };
        let ask = |question| BookMessage::Ask { ticket: TICKET, leg: 2, risk, question };
        let terms = LegTerms {
            removals: 1,
            runners: 9,
            may_shrink: true,
            is_handicap: false,
            is_fed: true,
            delay_ms: 3,
            is_firm: true,
        };
        let race = Race { factors: vec![25_000], order: vec![vec![RUNNER]] };
        variants!(lines, BookMessage {
            "reserve": BookMessage::Reserve(_) => BookMessage::Reserve(reservation),
            "reserved": BookMessage::Reserved { .. } =>
                BookMessage::Reserved { ticket: TICKET, leg: 2, exposure: EXPOSURE, related, deducted: 5 },
            "declined": BookMessage::Declined { .. } =>
                BookMessage::Declined { ticket: TICKET, leg: 2, refusal: Refusal::NotOffered },
            "release": BookMessage::Release(_) => BookMessage::Release(vec![EXPOSURE]),
            "outcome": BookMessage::Outcome(..) => BookMessage::Outcome(market, outcome.clone()),
            "terms": BookMessage::Terms(_) => BookMessage::Terms(TERMS),
            "ask to reserve": BookMessage::Ask { .. } => ask(LegQuestion::Reserve { terms: PRICED, good_until: AT }),
            "ask to quote": BookMessage::Ask { .. } => ask(LegQuestion::Quote { terms: PRICED, delay_ms: 3_000 }),
            "ask to raise": BookMessage::Ask { .. } => ask(LegQuestion::Raise),
            "booked": BookMessage::Booked { .. } =>
                BookMessage::Booked { ticket: TICKET, leg: 2, risk, related: vec![reference("event-1")], terms },
            "quoted": BookMessage::Quoted { .. } => BookMessage::Quoted { ticket: TICKET, leg: 2, price: 275 },
            "raised": BookMessage::Raised { .. } => BookMessage::Raised { ticket: TICKET, leg: 2, risk },
            "outcome with a race": BookMessage::OutcomeWith(..) => BookMessage::OutcomeWith(market, outcome, race),
        });
        variants!(lines, BookRequest {
            "ask to place": BookRequest::Place(_) => BookRequest::Place(request()),
            "ask for a ticket": BookRequest::Ticket { .. } => BookRequest::Ticket { account, ticket: ticket_id },
            "ask for tickets": BookRequest::Tickets { .. } =>
                BookRequest::Tickets { account, finalised: true, before: Some(9), limit: 50 },
            "ask for odds": BookRequest::Odds { .. } => BookRequest::Odds { market },
            "ask to set odds": BookRequest::SetOdds { .. } => BookRequest::SetOdds { market, odds: feed() },
            "ask to set match odds": BookRequest::SetMatchOdds { .. } =>
                BookRequest::SetMatchOdds { event: EventId(42), odds: vec![(market, feed())] },
            "ask for an offer": BookRequest::Offer { .. } => BookRequest::Offer { market },
            "ask to end an offer": BookRequest::SetOffer { .. } => BookRequest::SetOffer { market, offer: None },
            "ask for the house": BookRequest::House => BookRequest::House,
            "ask to set terms": BookRequest::SetTerms(_) => BookRequest::SetTerms(TERMS),
            "ask for all odds": BookRequest::AllOdds { .. } => BookRequest::AllOdds { after: Some(market), limit: 50 },
            "ask what is withheld": BookRequest::Withheld { .. } => BookRequest::Withheld { market },
        });
        let risks = vec![(RUNNER, RunnerRisk { singles: Minor(1), multiples: Minor(2) })];
        variants!(lines, BookResponse {
            "ticket": BookResponse::Ticket(_) => BookResponse::Ticket(ticket()),
            "refused": BookResponse::Refused(_) =>
                BookResponse::Refused(BatchRefusal { refusal: Refusal::PriceChanged, index: Some(1) }),
            "tickets": BookResponse::Tickets(_) => BookResponse::Tickets(Paged { items: vec![ticket()], next: Some(4) }),
            "odds": BookResponse::Odds(_) => BookResponse::Odds(odds()),
            "offer": BookResponse::Offer(_) => BookResponse::Offer(OfferView { market, offer: Some(offer()), risks }),
            "house": BookResponse::House(..) =>
                BookResponse::House(TERMS, HouseTotals { open_tickets: 1, stakes: 2, risk: 3, result: -4 }),
            "all odds": BookResponse::AllOdds(_) => BookResponse::AllOdds(Paged { items: vec![odds()], next: None }),
            "withheld": BookResponse::Withheld(_) => BookResponse::Withheld(Some(Withheld::EachWayMultiples)),
        });
    });
}
