//! Matches that move after their bets, those that wait to be opened, and the commission before the first order.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    matches::{MatchAction, RuleKind, Wait},
    oversight::{AdminOutcome, AdminQuery},
    past::format::NEWEST,
    types::{MarketId, MarketStatus, Minor, OrderRequest, Persistence, Refusal, Side},
};

use super::{
    four_eyes::{ANN, BOB, office},
    products::matches::{call, fixture, score},
    rig::{BACKER, Rig},
};

const DAY: u64 = 86_400_000;

impl Rig {
    fn moved_to(&self, start: Option<u64>) -> Command {
        call(MatchAction::Schedule { start, reference: self.reference() })
    }

    fn kept(&self) -> Command {
        call(MatchAction::Keep { reference: self.reference() })
    }

    fn waiting(&self, now: u64) -> Option<Wait> {
        self.cell().waiting_matches(now).pop().map(|one| one.wait)
    }

    fn commission(&self, commission_bp: u32, markets: &[MarketId]) -> Command {
        call(MatchAction::SetCommission { commission_bp, markets: markets.into(), reference: self.reference() })
    }
}

#[test]
fn a_match_that_moves_far_loses_its_orders_and_waits_to_be_voided_or_kept() {
    for is_kept in [false, true] {
        let mut rig = Rig::new(NEWEST);
        let (market, from) = (rig.open_match().match_odds, rig.event().start);
        rig.wager(market, "Ash", 1_000);
        let lasting = OrderRequest { persistence: Persistence::Persist, ..rig.order(market, 2, Side::Back, 500, 300) };
        rig.bet_as(BACKER, lasting).unwrap();
        rig.ok(rig.moved_to(from.map(|from| from + 3 * DAY)));
        assert_eq!((rig.event().markets[0].status, rig.gains()), (MarketStatus::Open, [-1_300, -1_000]));

        // Short moves add up, and a keep between them changes nothing.
        rig.ok(rig.kept());
        rig.ok(rig.moved_to(from.map(|from| from + 3 * DAY + 1)));
        rig.drain();
        assert_eq!((rig.gains(), rig.cell().moved_matches()), ([-1_000; 2], 1));
        assert_eq!(rig.waiting(rig.now), Some(Wait::Moved { from, at_stake: Minor(2_000) }));
        rig.ok(rig.moved_to(from));
        for command in [call(MatchAction::Open), Command::Open { market }, score(&rig, ["", "0-0", "1-0"])] {
            assert_eq!(rig.run(command), Verdict::Refused(Refusal::MatchMoved));
        }
        if is_kept {
            rig.ok(rig.kept());
            assert_eq!(rig.waiting(rig.now), Some(Wait::Suspended));
            rig.ok(call(MatchAction::Open));
            rig.ok(score(&rig, ["", "0-0", "1-0"]));
        } else {
            rig.ok(call(MatchAction::Void { reference: rig.reference() }));
        }
        rig.wait_s(1);
        assert_eq!((rig.gains(), rig.waiting(rig.now)), (if is_kept { [1_000, -1_000] } else { [0; 2] }, None));
    }
}

#[test]
fn a_move_counts_from_the_start_before_a_postponement_and_only_with_bets() {
    let mut rig = Rig::new(NEWEST);
    let market = rig.open_match().match_odds;
    rig.ok(rig.moved_to(Some(30 * DAY)));
    rig.single(BACKER, (market, "Ash"), 200, 500);
    rig.ok(rig.moved_to(None));
    assert_eq!(rig.waiting(33 * DAY), None);
    assert!(matches!(rig.waiting(33 * DAY + 1), Some(Wait::Moved { from, .. }) if from == Some(30 * DAY)));
    rig.ok(rig.moved_to(Some(26 * DAY)));
    assert_eq!((rig.cell().moved_matches(), rig.quotes(market)), (1, vec![]));
}

#[test]
fn a_far_move_stops_the_betting_at_once_and_keeping_it_needs_a_second_person() {
    let mut rig = office(NEWEST, 1_000);
    let market = rig.open_match().match_odds;
    rig.wager(market, "Ash", 1_000);
    assert_eq!(rig.waits(ANN, rig.moved_to(Some(30 * DAY))), None);
    let outdated = rig.waits(ANN, rig.kept()).unwrap();
    assert_eq!(rig.waits(ANN, rig.moved_to(Some(300 * DAY))), None);
    assert_eq!(rig.decide(BOB, outdated, true), Err(Refusal::ApprovalDecided));
    let approval = rig.waits(ANN, rig.kept()).unwrap();
    assert_eq!(rig.cell().moved_matches(), 1);
    rig.decide(BOB, approval, true).unwrap();
    assert_eq!(rig.cell().moved_matches(), 0);
}

#[test]
fn a_match_is_listed_in_the_week_before_its_start_until_it_opens() {
    let mut rig = Rig::new(NEWEST);
    rig.ok(fixture(Some(10 * DAY), "Ash"));
    assert_eq!([3 * DAY, 3 * DAY + 1, 10 * DAY + 1].map(|now| rig.waiting(now)), [None, Some(Wait::Unopened), None]);
    rig.ok(call(MatchAction::Open));
    assert_eq!(rig.waiting(9 * DAY), None);
}

#[test]
fn the_commission_changes_until_a_market_has_an_order() {
    let mut rig = office(NEWEST, 1_000_000);
    rig.ok(fixture(Some(DAY), "Ash"));
    assert_eq!(rig.waits(ANN, rig.commission(200, &[])), None);
    let markets = rig.open_match();
    rig.wager(markets.match_odds, "Ash", 10_000);
    assert!(rig.waits(ANN, rig.commission(0, &[])).is_some());
    assert_eq!(rig.run(rig.commission(500, &[markets.match_odds])), Verdict::Refused(Refusal::HasOrders));
    rig.ok(rig.commission(500, &[]));
    rig.wager(markets.over_under, "Over", 20_000);
    rig.ok(score(&rig, ["", "0-0", "2-0"]));
    rig.wait_s(1);
    assert_eq!(rig.gains(), [30_000 - 200 - 1_000, -30_000]);
}

#[test]
fn only_ruled_markets_from_after_the_upgrade_have_new_selection_ids() {
    for (format, expected) in [(12, None), (NEWEST, Some(RuleKind::MatchOdds))] {
        let mut rig = Rig::new(format);
        let ruled = rig.open_match().match_odds;
        rig.run(Command::Raise { format: NEWEST });
        let by_hand = rig.market();
        let rules = [ruled, by_hand].map(|market| rig.cell().query_admin(&AdminQuery::NewRule(market)));
        assert_eq!(rules, [expected, None].map(|rule| AdminOutcome::NewRule(Ok(rule))));
    }
}

#[test]
fn a_team_with_bets_cannot_change_sides() {
    let mut rig = Rig::new(NEWEST);
    let market = rig.open_match().match_odds;
    let named = |rig: &Rig, home: &str, away: &str| {
        call(MatchAction::Rename { home: home.into(), away: away.into(), reference: rig.reference() })
    };
    rig.ok(named(&rig, "Elm", "Ash"));
    rig.wager(market, "Ash", 1_000);
    assert_eq!(rig.run(named(&rig, "ash", "Elm FC")), Verdict::Refused(Refusal::HasOrders));
    rig.ok(named(&rig, "Elm FC", "Ash"));
}
