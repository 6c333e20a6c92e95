//! No offer stands after the start, or on what a related market has revealed.

use stakehold_actors::domain::{
    command::{AdminCommand, Command, Verdict},
    listing::catalogue::{Catalogue, MarketUpdate},
    past::format,
    types::{Actor, EventId, MarketDefinition, MarketId, MarketResult, MarketStatus, Refusal, RunnerId, WinFraction},
};

use crate::catalogue::rig::{Rig, definition, shares};

const IS_SHUT: Verdict = Verdict::Refused(Refusal::RelatedMarketChanged);

/// A win market, its place market, another with as many winners, and the win market of another event.
fn race(format: u16) -> (Rig, [MarketId; 4]) {
    let mut rig = Rig::new(format);
    let markets = [(1, 1), (1, 2), (1, 1), (2, 1)].map(|(event, winners)| {
        rig.market_with(MarketDefinition { event: EventId(event), winners, ..definition() }, Catalogue::default())
    });
    (rig, markets)
}

fn are_open(rig: &Rig, markets: [MarketId; 4]) -> [bool; 4] {
    markets.map(|market| rig.state(market).view.summary.status == MarketStatus::Open)
}

#[test]
fn after_its_start_a_market_opens_only_in_play_also_if_an_older_format_suspended_it() {
    for format in [format::KNOWN_OUTCOMES - 1, format::NEWEST] {
        let mut rig = Rig::new(format);
        let market =
            rig.market_with(MarketDefinition { start: Some(rig.now + 1), ..definition() }, Catalogue::default());
        rig.tick();
        rig.ok(Command::Raise { format: format::NEWEST });
        let update = MarketUpdate { start: Some(None), ..MarketUpdate::default() }.into();
        rig.ok(Command::UpdateMarket { market, update, reference: rig.reference() });
        assert_eq!(rig.run(Command::Open { market }), Verdict::Refused(Refusal::WrongState));
        rig.ok(Command::TurnInPlay { market, bet_delay_s: 5 });
        rig.ok(Command::Open { market });
    }
}

#[test]
fn a_non_runner_shuts_the_events_other_markets_until_each_is_dealt_with() {
    let (mut rig, markets @ [win, place, other, _]) = race(format::NEWEST);
    rig.remove_third(win);
    assert_eq!(are_open(&rig, markets), [false, false, false, true]);
    assert_eq!([place, other].map(|market| rig.run(Command::Open { market })), [IS_SHUT; 2]);
    rig.ok(Command::Open { market: win });
    rig.remove_third(place);
    rig.by(Actor::Operator, Command::Admin(AdminCommand::DismissNews { market: other }.into()));
    [place, other].into_iter().for_each(|market| rig.ok(Command::Open { market }));
    assert_eq!(are_open(&rig, markets), [true; 4]);
}

#[test]
fn a_result_shuts_the_markets_that_it_tells_about() {
    let placed = (1..=3).map(|id| (RunnerId(id), WinFraction { numerator: u32::from(id < 3), denominator: 1 }));
    for (settled, result, open) in [
        (0, shares(&[1, 0, 0]), [false, false, true, true]),
        (1, MarketResult::Fractions(placed.collect()), [false, false, false, true]),
        (0, MarketResult::FinishingOrder(vec![vec![RunnerId(1)]]), [false, false, false, true]),
        (0, MarketResult::Void, [false, true, true, true]),
    ] {
        let (mut rig, markets) = race(format::NEWEST);
        rig.settle(markets[settled], result);
        assert_eq!(are_open(&rig, markets), open);
    }
}

#[test]
fn a_market_that_is_created_later_knows_the_non_runners_and_the_result() {
    for (is_settled, winners) in [(false, 1), (true, 3)] {
        let (mut rig, [win, ..]) = race(format::NEWEST);
        if is_settled {
            rig.settle(win, shares(&[1, 0, 0]))
        } else {
            rig.remove_third(win)
        }
        let definition = MarketDefinition { winners, ..definition() }.into();
        let Verdict::MarketCreated(market) = rig.run(Command::CreateMarket { definition, reference: rig.reference() })
        else {
            panic!("no market")
        };
        assert_eq!(rig.run(Command::Open { market }), IS_SHUT);
    }
}
