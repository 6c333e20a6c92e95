//! No sure profit, each-way terms by the field, Rule 4, the limits, and tickets in a firm delay.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    customers::protection::ProtectionChange,
    sportsbook::{
        BookCommand, Derivation, EachWay, HouseTerms, OddsSource, Offer, PricePolicy, TicketRequest, TicketStatus,
        Withheld,
    },
    types::{MarketId, Minor, Reference, Refusal},
};

use super::{
    cells::{BALANCE, Cells},
    races::by_runner,
};

fn each_way(request: &mut TicketRequest) {
    request.each_way = true;
}

fn standard(offer: &mut Offer) {
    offer.each_way = Some(EachWay::STANDARD);
}

fn ceilings(prices: &[u32]) -> impl FnOnce(&mut Offer) {
    let derivation = Derivation { depth: Minor(5_000), margin_bp: 500, max_spread: 10, ceilings: by_runner(prices) };
    |offer| offer.source = OddsSource::Derived(derivation)
}

fn turn_in_play(cells: &mut Cells, market: MarketId, prices: &[u32]) {
    cells.run_in(market, Command::TurnInPlay { market, bet_delay_s: 3 });
    cells.feed(market, prices);
}

#[test]
fn a_book_below_100_percent_is_not_quoted() {
    let mut cells = Cells::new(2);
    let (account, market) = (cells.account(0), cells.race(1, &[275, 160], |_| ()));
    assert_eq!(cells.withheld(market), Some(Withheld::SureProfit));
    assert_eq!(cells.bet(account, &[(market, 1)], 100, |_| ()), Err(Refusal::NotOffered));
    cells.feed(market, &[275, 157]);
    assert!(cells.bet(account, &[(market, 1)], 100, |_| ()).is_ok());
    cells.list(market, &[], ceilings(&[400, 200]));
    assert_eq!(cells.withheld(market), Some(Withheld::SureProfit));

    // The favourite is longer for a place than to win.
    let win = cells.race(1, &[150, 600, 600, 600], |_| ());
    let place = cells.sibling(win, 2);
    cells.list(place, &[210, 150, 150, 150], |_| ());
    assert_eq!([win, place].map(|market| cells.withheld(market)), [Some(Withheld::SureProfit), None]);
}

#[test]
fn ceilings_end_with_the_epoch_and_are_not_used_in_a_firm_delay() {
    let mut cells = Cells::new(1);
    let market = cells.race(0, &[0; 3], ceilings(&[190, 380, 380]));
    assert_eq!(cells.withheld(market), None);
    cells.remove(market, 1, 50_000);
    assert_eq!(cells.withheld(market), Some(Withheld::CeilingsEnded));

    cells.run_in(market, Command::Suspend { market });
    cells.list(market, &[], ceilings(&[0, 190, 190]));
    cells.run_in(market, Command::Open { market });
    assert_eq!(cells.withheld(market), None, "they were set for this opening");
    for command in [Command::Suspend { market }, Command::Open { market }] {
        cells.run_in(market, command);
    }
    assert_eq!(cells.withheld(market), Some(Withheld::CeilingsEnded));

    cells.run_in(market, Command::TurnInPlay { market, bet_delay_s: 3 });
    cells.list(market, &[], ceilings(&[0, 190, 190]));
    assert_eq!(cells.withheld(market), Some(Withheld::NeedsFeed));
}

#[test]
fn standard_terms_follow_the_runners_at_the_off() {
    // 10.00 each-way at 11.00, by the finishing position from first to fifth. No removal is large enough for Rule 4.
    for (terms, declared, at_the_off, returns) in [
        (EachWay::STANDARD, 8, 8, [14_000, 3_000, 3_000, 0, 0]),
        (EachWay::STANDARD, 8, 7, [14_500, 3_500, 0, 0, 0]),
        (EachWay::STANDARD, 8, 5, [14_500, 3_500, 0, 0, 0]),
        (EachWay::STANDARD, 8, 4, [22_000, 0, 0, 0, 0]),
        (EachWay::STANDARD, 16, 16, [14_000, 3_000, 3_000, 0, 0]),
        (EachWay::HANDICAP, 16, 16, [14_500, 3_500, 3_500, 3_500, 0]),
        (EachWay::HANDICAP, 16, 15, [14_500, 3_500, 3_500, 0, 0]),
        (EachWay::HANDICAP, 16, 12, [14_500, 3_500, 3_500, 0, 0]),
        (EachWay::HANDICAP, 16, 11, [14_000, 3_000, 3_000, 0, 0]),
    ] {
        let mut cells = Cells::new(2);
        let mut prices = vec![500; declared as usize];
        prices[0] = 1_100;
        let (account, market) = (cells.account(0), cells.race(1, &prices, |offer| offer.each_way = Some(terms)));
        let id = cells.bet(account, &[(market, 1)], 1_000, each_way).unwrap();
        assert_eq!(cells.risk(market), 20_000, "win only is the dearest");
        (at_the_off + 1..=declared).for_each(|runner| cells.remove(market, runner, 1_000));
        for (position, due) in returns.into_iter().enumerate().take(at_the_off as usize) {
            let mut order: Vec<u64> = (2..=at_the_off).collect();
            order.insert(position, 1);
            assert_eq!(cells.finish(market, &order.chunks(1).collect::<Vec<_>>()), Verdict::Done);
            assert_eq!(cells.paid(id), due, "{terms:?}, {at_the_off} runners, position {position}");
        }
    }
}

#[test]
fn a_result_must_name_the_places_and_a_tie_shares_the_last() {
    let mut cells = Cells::new(2);
    let (account, market) = (cells.account(0), cells.race(1, &[600; 8], standard));
    let id = cells.bet(account, &[(market, 1)], 1_000, each_way).unwrap();
    assert_eq!(cells.finish(market, &[&[2], &[3]]), Verdict::Refused(Refusal::FinishingOrderRequired));
    assert_eq!(cells.finish(market, &[&[2], &[3], &[2]]), Verdict::Refused(Refusal::InvalidResult));
    cells.finish(market, &[&[2], &[3], &[1, 4]]);
    assert_eq!(cells.paid(id), 1_000);
    cells.finish(market, &[&[2], &[]]);
    assert_eq!((cells.paid(id), cells.available(account)), (0, BALANCE - 2_000));
}

#[test]
fn each_way_is_not_quoted_where_it_is_a_sure_profit() {
    let mut cells = Cells::new(1);
    let field = |favourite, others| [vec![favourite], vec![others; 7]].concat();
    let (account, market) = (cells.account(0), cells.race(0, &field(120, 2_800), standard));
    assert_eq!((cells.withheld(market), cells.odds(market).each_way), (Some(Withheld::EachWaySureProfit), None));
    assert!(cells.bet(account, &[(market, 2)], 100, |_| ()).is_ok());

    cells.feed(market, &field(150, 1_300));
    let other = cells.race(0, &[600; 8], standard);
    assert!(cells.bet(account, &[(market, 2)], 100, each_way).is_ok());
    assert_eq!(cells.bet(account, &[(market, 2), (other, 2)], 100, each_way), Err(Refusal::EachWayNotOffered));

    // The place market lets a customer cover the favourite's place.
    let place = cells.sibling(market, 3);
    cells.list(place, &field(125, 300), |_| ());
    assert_eq!((cells.withheld(market), cells.withheld(place)), (Some(Withheld::EachWayMultiples), None));
    cells.feed(market, &field(150, 1_600));
    assert_eq!(cells.withheld(market), Some(Withheld::EachWaySureProfit));
    cells.feed(place, &[]);
    assert_eq!(cells.withheld(market), Some(Withheld::EachWayMultiples));
}

#[test]
fn fixed_terms_stay_for_accepted_tickets_and_end_with_too_small_a_field() {
    let mut cells = Cells::new(2);
    let (account, win) = (cells.account(0), cells.race(1, &[600; 8], |_| ()));
    let place = cells.sibling(win, 3);
    cells.list(win, &[600; 8], |offer| offer.each_way = Some(EachWay { place_market: place, divisor: 5 }));
    let id = cells.bet(account, &[(win, 1)], 1_000, each_way).unwrap();
    for market in [win, place] {
        cells.remove(market, 8, 1_000);
    }
    cells.feed(win, &[600; 7]);
    assert_eq!((cells.withheld(win), cells.odds(win).each_way), (Some(Withheld::FieldTooSmall), None));
    for market in [win, place] {
        cells.finish(market, &[&[2], &[3], &[1]]);
    }
    assert_eq!(cells.paid(id), 2_000);
}

#[test]
fn rule_4_prices_a_second_withdrawal_in_the_market_of_the_bet() {
    let mut cells = Cells::new(2);
    let (account, market) = (cells.account(0), cells.race(1, &[800, 200, 400, 800], |_| ()));
    let id = cells.bet(account, &[(market, 1)], 10_000, |_| ()).unwrap();
    cells.remove(market, 2, 50_000);
    cells.remove(market, 3, 50_000);
    cells.finish(market, &[&[1]]);
    assert_eq!(cells.paid(id), 31_000);
}

#[test]
fn multiples_leave_half_the_bankroll_to_singles() {
    let mut cells = Cells::new(1);
    cells.book(0, BookCommand::SetTerms(HouseTerms { bankroll: Minor(200_000), ..HouseTerms::default() }));
    let (account, legs) = (cells.account(0), [(); 3].map(|()| (cells.race(0, &[1_000, 105], |_| ()), 1)));
    assert!(cells.bet(account, &legs, 100, |_| ()).is_ok());
    assert_eq!(cells.bet(account, &legs, 100, |_| ()), Err(Refusal::LiabilityLimit));
    assert!(cells.bet(account, &legs[..1], 11_122, |_| ()).is_ok());
    assert_eq!(cells.all[0].sportsbook().house_totals().risk, 99_900 + 100_098);
}

#[test]
fn each_single_of_a_ticket_counts_against_its_singles_limit() {
    let mut cells = Cells::new(2);
    let limited = |offer: &mut Offer| offer.singles_limit = Minor(2_000);
    let (account, legs) = (cells.account(0), [0, 1].map(|cell| (cells.race(cell, &[300, 140], limited), 1)));
    assert_eq!(cells.bet(account, &legs, 1_001, |request| request.sizes = vec![1]), Err(Refusal::LiabilityLimit));
    assert!(cells.bet(account, &legs, 1_000, |request| request.sizes = vec![1, 2]).is_ok());
    let (_, risk) = cells.of(legs[1].0).offer(legs[1].0).unwrap().risks[0];
    assert_eq!((risk.singles, risk.multiples), (Minor(2_000), Minor(8_000)));
}

#[test]
fn markets_of_one_event_are_related_unless_both_name_a_part_of_it() {
    let mut cells = Cells::new(1);
    let (account, first) = (cells.account(0), cells.race(0, &[190; 2], |_| ()));
    let (second, event) = (cells.sibling(first, 1), cells.of(first).market(first).unwrap().definition().event);
    let [goals, corners] = ["goals", "corners"].map(|part| format!("event-{event}-{part}"));
    for (keys, is_related) in [(["team-8", "team-9"], true), ([&goals, "team-9"], true), ([&goals, &corners], false)] {
        for (market, key) in [first, second].into_iter().zip(keys) {
            cells.list(market, &[190; 2], |offer| offer.related = vec![Reference::new(key).unwrap()]);
        }
        let refusal = cells.bet(account, &[(first, 1), (second, 1)], 100, |_| ()).err();
        assert_eq!(refusal, is_related.then_some(Refusal::RelatedLegs), "{keys:?}");
    }
}

#[test]
fn after_a_firm_delay_only_the_delayed_legs_market_can_refuse_a_ticket() {
    for suspends_the_live_leg in [false, true] {
        let mut cells = Cells::new(4);
        let limited = |offer: &mut Offer| offer.multiples_limit = Minor(3_000);
        let (account, live, later) =
            (cells.account(0), cells.race(1, &[200; 2], |_| ()), cells.race(2, &[200; 2], limited));
        turn_in_play(&mut cells, live, &[200; 2]);
        let id = cells.bet(account, &[(live, 1), (later, 1)], 1_000, |_| ()).unwrap();
        assert_eq!((cells.available(account), cells.risk(later)), (BALANCE - 1_000, 3_000));

        cells.pass(2_999);
        cells.run(0, Command::Protect { account, change: ProtectionChange::TimeOut { hours: 24 } });
        let market = if suspends_the_live_leg { live } else { later };
        cells.run_in(market, Command::Suspend { market });
        assert_eq!(cells.ticket(id).unwrap().status, TicketStatus::Waiting);
        cells.pass(1);
        let end = (cells.ticket(id).map(|ticket| ticket.status).map_err(|refused| refused.refusal), cells.risk(later));
        assert_eq!(
            end,
            if suspends_the_live_leg { (Err(Refusal::MarketSuspended), 0) } else { (Ok(TicketStatus::Open), 3_000) }
        );
    }
}

#[test]
fn a_delayed_leg_takes_the_price_after_the_delay_as_far_as_its_limit_allows() {
    for (policy, after, end) in [
        (PricePolicy::Any, 150, Ok(150)),
        (PricePolicy::Better, 150, Err(Refusal::PriceChanged)),
        (PricePolicy::Better, 300, Ok(300)),
        // A full limit must not be a way out.
        (PricePolicy::Better, 301, Ok(200)),
    ] {
        let mut cells = Cells::new(2);
        let (account, market) =
            (cells.account(0), cells.race(1, &[200, 0], |offer| offer.singles_limit = Minor(2_000)));
        turn_in_play(&mut cells, market, &[200]);
        let id = cells.bet(account, &[(market, 1)], 1_000, |request| request.price_changes = policy).unwrap();
        cells.feed(market, &[after]);
        cells.pass(3_000);
        assert_eq!(cells.ticket(id).map(|ticket| ticket.legs[0].price).map_err(|refused| refused.refusal), end);
        assert_eq!(cells.risk(market), end.map_or(0, |price| 10 * (i64::from(price) - 100)));
    }
}

#[test]
fn a_ticket_expires_if_its_delay_ends_over_two_seconds_late() {
    for (waited_ms, end) in [(5_000, Ok(TicketStatus::Open)), (5_001, Err(Refusal::Expired.into()))] {
        let mut cells = Cells::new(1);
        let (account, market) = (cells.account(0), cells.race(0, &[200; 2], |_| ()));
        turn_in_play(&mut cells, market, &[200; 2]);
        let id = cells.bet(account, &[(market, 1)], 1_000, |_| ()).unwrap();
        cells.pass(waited_ms);
        assert_eq!(cells.ticket(id).map(|ticket| ticket.status), end);
    }
}
