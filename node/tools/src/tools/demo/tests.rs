//! Tests of the demo's pure parts.

use std::collections::BTreeSet;

use stakehold_actors::{api::MarketView, domain::market::Market};

use super::{
    fixtures::Listing,
    schedule::{Step, Times},
    *,
};

const TIMES: Times = Times { off: 25_000, finish: 50_000 };

fn view(listing: &Listing) -> MarketView {
    Market::new(MarketId::new(0, 1), listing.definition.clone()).unwrap().view()
}

/// The second of each change to a race, which the operator may suspend.
fn changes(times: Times, suspended_at: Option<u64>) -> Vec<(u64, Step)> {
    let (mut market, mut changes) = (view(&Series::Scheduled(&SCHEDULED[0]).fixture(0).markets[0]), Vec::new());
    for second in 0..100 {
        if suspended_at == Some(second) {
            market.summary.status = MarketStatus::Suspended;
        }
        for _ in 0..10 {
            let step = times.step(&market, second * 1_000);
            match step {
                Step::Trade | Step::Wait | Step::Done => break,
                Step::Mark(start) => market.definition.start = start,
                Step::Open => market.summary.status = MarketStatus::Open,
                Step::Suspend => market.summary.status = MarketStatus::Suspended,
                Step::TurnInPlay => market.summary.in_play = true,
                Step::Settle => market.summary.status = MarketStatus::Closed,
            }
            changes.push((second, step));
        }
    }
    changes.retain(|(_, step)| !matches!(step, Step::Mark(_)));
    changes
}

#[test]
fn a_race_runs_to_settlement_unless_the_operator_suspends_it() {
    use Step::*;
    let whole = [(0, Open), (25, Suspend), (27, TurnInPlay), (27, Open), (50, Suspend), (52, Settle)];
    assert_eq!(changes(TIMES, None), whole);
    assert_eq!(changes(TIMES, Some(24)), whole[..1]);
    assert_eq!(changes(TIMES, Some(28)), whole[..4]);
    assert_eq!(changes(Times::NEVER, None), whole[..1]);
}

#[test]
fn fixtures_are_valid_and_share_no_runner() {
    for round in 0..30 {
        let mut names = BTreeSet::new();
        for series in &SCHEDULED {
            let fixture = Series::Scheduled(series).fixture(round);
            fixture.event.validate().unwrap();
            assert_eq!(Vec::from_iter(SCHEDULED.iter().filter_map(|any| any.round_of(fixture.event.event))), [round]);
            let to_win = fixture.markets.iter().filter(|listing| listing.odds.winners() == 1);
            let mut runners = to_win.flat_map(|listing| view(listing).runners);
            assert!(runners.all(|runner| names.insert(runner.name)), "{fixture:?}");
        }
    }
}

#[test]
fn prices_converge_on_the_winner_and_a_removed_runner_never_wins() {
    let fixtures =
        (0..30).flat_map(|round| SCHEDULED.iter().map(move |series| Series::Scheduled(series).fixture(round)));
    for listing in fixtures.flat_map(|fixture| fixture.markets) {
        let (mut market, odds) = (view(&listing), &listing.odds);
        let winner = odds.result(&market)[0];
        let at = winner.0 as usize - 1;
        let [before, after] = [0.0, 1.0].map(|progress| odds.chances(&market, progress, 7_000)[at].1);
        assert!(before < 0.9 && after > 0.9, "{before} {after}");
        market.runners[at].removed = Some(10_000);
        assert!(!odds.result(&market).contains(&winner));
    }
}

#[test]
fn the_winner_of_a_race_is_placed_and_its_book_has_a_margin() {
    for (round, series) in (0..30).flat_map(|round| SCHEDULED[..4].iter().map(move |series| (round, series))) {
        let markets = Series::Scheduled(series).fixture(round).markets;
        let [win, place] = [&markets[0], &markets[1]].map(|listing| listing.odds.result(&view(listing)));
        assert!(win.len() == 1 && place.len() == 2 && place.contains(&win[0]), "{win:?} {place:?}");
        let chances = markets[1].odds.chances(&view(&markets[1]), 0.0, 0);
        assert!((chances.iter().map(|(_, chance)| chance).sum::<f64>() - 2.0).abs() < 1e-9, "{chances:?}");
        for progress in [0.0, 0.5, 0.99] {
            let prices = sportsbook::prices(&view(&markets[0]), &markets[0].odds, progress);
            assert!(prices.iter().map(|(_, price)| 100.0 / f64::from(*price)).sum::<f64>() > 1.0, "{prices:?}");
        }
    }
}

#[test]
fn the_suggested_first_bet_stays_below_the_drifting_price() {
    for standing in &STANDING {
        let listing = &Series::Standing(standing).fixture(0).markets[0];
        for now_ms in (0..1_000).map(|n| n * 15_000) {
            let fair = 100.0 / listing.odds.chances(&view(listing), 0.0, now_ms)[0].1;
            assert!(f64::from(standing.takeable) * 1.01 < fair, "{standing:?}: {fair}");
        }
    }
}
