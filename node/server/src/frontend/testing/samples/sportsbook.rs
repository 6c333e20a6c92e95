//! Sample answers to the sportsbook's requests.

use stakehold_actors::domain::{
    sportsbook::{
        Derivation, EachWay, HouseTotals, Leg, LegResult, OddsSource, OddsView, Offer, OfferView, RunnerRisk, Ticket,
        TicketStatus,
    },
    types::{AccountId, MarketId, MarketStatus, Minor, Reference, RunnerId, TicketId, WinFraction},
};

use super::{AT, MARKET};

pub const TOTALS: HouseTotals = HouseTotals { open_tickets: 2, stakes: 300, risk: 900, result: -40 };
const EACH_WAY: Option<EachWay> = Some(EachWay { place_market: MarketId(MARKET.0 + 1_024), divisor: 4 });

pub fn offer_view() -> OfferView {
    let risks = vec![(RunnerId(1), RunnerRisk { singles: Minor(400), multiples: Minor(500) })];
    OfferView { market: MARKET, offer: Some(offer()), risks }
}

pub fn offer() -> Offer {
    let derivation =
        Derivation { depth: Minor(500), margin_bp: 400, max_spread: 6, ceilings: vec![(RunnerId(1), 900)] };
    Offer {
        source: OddsSource::Derived(derivation),
        singles_limit: Minor(7_000),
        multiples_limit: Minor(8_000),
        related: Vec::from_iter(Reference::new("team-1")),
        each_way: EACH_WAY,
    }
}

pub fn odds() -> OddsView {
    OddsView {
        market: MARKET,
        status: MarketStatus::Open,
        epoch: 1,
        sequence: 2,
        bet_delay_ms: 3_000,
        each_way: EACH_WAY,
        quotes: vec![(RunnerId(1), Some(275)), (RunnerId(2), None)],
        removed: vec![RunnerId(3)],
    }
}

pub fn ticket(account: AccountId) -> Ticket {
    let (win, place) = (Some(LegResult::Ran(WinFraction { numerator: 1, denominator: 2 })), Some(LegResult::Void));
    Ticket {
        ticket: TicketId::new(0, 7),
        account,
        reference: Reference::new("t-1").expect("a valid reference"),
        status: TicketStatus::Settled,
        legs: vec![Leg {
            market: MARKET,
            runner: RunnerId(1),
            price: 275,
            each_way: EACH_WAY,
            deduction: 5,
            win,
            place,
        }],
        unit: Minor(100),
        sizes: vec![1],
        each_way: true,
        stake: Minor(200),
        max_return: Minor(418),
        paid: Minor(233),
        placed: AT,
        settled: Some(AT + 1),
    }
}
