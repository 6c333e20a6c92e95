//! The prices in a match's markets never add up to a sure profit.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    past::format::NEWEST,
    sportsbook::BookCommand,
};

use super::{
    football::{EVENT, Markets, offer},
    products::matches::score,
    rig::Rig,
};

/// Over 1.5 goals is at 2.50, and the home team at 2.00.
fn priced() -> (Rig, Markets) {
    let mut rig = Rig::new(NEWEST);
    let markets = rig.match_in_play();
    for market in [markets.match_odds, markets.over_under, markets.goal_lines] {
        rig.ok(offer(market, 100_000));
    }
    rig.ok(rig.tested(rig.set_odds(markets.match_odds, &[("Ash", 200)])));
    rig.ok(rig.tested(rig.set_odds(markets.over_under, &[("Over", 250)])));
    (rig, markets)
}

#[test]
fn new_prices_end_only_the_older_ones_that_conflict() {
    // Under 2.75 goals wins whenever over 1.5 loses. Together they are a sure profit from 1.67 on.
    for (line, price, older) in [("Under 1.5", 166, vec![250]), ("Under 1.5", 167, vec![]), ("Under 2.75", 167, vec![])]
    {
        let (mut rig, markets) = priced();
        rig.ok(rig.tested(rig.set_odds(markets.goal_lines, &[(line, price)])));
        let quotes = [markets.goal_lines, markets.over_under, markets.match_odds].map(|market| rig.quotes(market));
        assert_eq!(quotes, [vec![price], older, vec![200]], "{line} at {price}");
    }
}

#[test]
fn a_test_counts_only_while_its_prices_and_score_are_current() {
    for has_goal in [false, true] {
        let (mut rig, markets) = priced();
        let tested = rig.tested(rig.set_odds(markets.goal_lines, &[("Under 1.5", 160)]));
        rig.ok(if has_goal {
            score(&rig, ["1-0", "", ""])
        } else {
            rig.tested(rig.set_odds(markets.over_under, &[("Over", 300)]))
        });
        assert_ne!(rig.run(tested), Verdict::Done);
        assert!(rig.quotes(markets.goal_lines).is_empty());
    }
}

#[test]
fn prices_without_a_test_end_all_others() {
    let (mut rig, markets) = priced();
    rig.ok(rig.set_odds(markets.goal_lines, &[("Under 1.5", 101)]));
    let quotes = [markets.goal_lines, markets.over_under, markets.match_odds].map(|market| rig.quotes(market));
    assert_eq!(quotes, [vec![101], vec![], vec![]]);
}

#[test]
fn one_call_moves_several_markets_together() {
    for (over, quoted) in [(150, vec![150]), (170, vec![])] {
        let (mut rig, markets) = priced();
        let odds = [(markets.goal_lines, ("Under 1.5", 250)), (markets.over_under, ("Over", over))];
        let odds = odds.map(|(market, price)| (market, rig.next_odds(market, &[price]))).into();
        rig.ok(rig.tested(Command::Sportsbook(BookCommand::SetMatchOdds { event: EVENT, odds }.into())));
        assert_eq!([rig.quotes(markets.goal_lines), rig.quotes(markets.over_under)], [vec![250], quoted]);
    }
}
