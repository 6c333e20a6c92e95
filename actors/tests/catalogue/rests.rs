//! Results rest before they pay, and a score keeps deciding its markets.

use stakehold_actors::domain::{
    acts::ActOutcome,
    cell::Cell,
    command::{AdminCommand, Attributed, Command, Verdict},
    matches::MatchAction,
    oversight::{AdminOutcome, AdminQuery},
    past::format::{self, NEWEST},
    types::{Actor, MarketId, MarketStatus, Refusal, RunnerId, Side},
};
use stakehold_raft::{Machine, Out};

use super::{
    corrections::{OPENING, void},
    football::{Markets, REST_S},
    four_eyes::{ANN, BOB, KEY, MAKER, office},
    products::matches::{call, score},
    rig::{BACKER, Rig, shares},
};

const TOKEN: Actor = Actor::Operator;
/// Both sides' stakes of 100.00 are in the market.
const UNPAID: [i64; 2] = [-10_000; 2];

fn settle(rig: &Rig, market: MarketId, parts: &[u32]) -> Command {
    Command::Settle { market, result: shares(parts), reference: rig.reference() }
}

fn confirm(market: MarketId) -> Command {
    Command::Admin(AdminCommand::ConfirmResult { market }.into())
}

/// The actor has said that the backer wins. Commission takes 5 %.
fn resting(actor: Actor) -> (Rig, MarketId) {
    let mut rig = office(NEWEST, 1_000_000);
    let market = rig.traded_market(20_000);
    assert_eq!(rig.give(actor, settle(&rig, market, &[1, 0, 0])), Verdict::Done);
    (rig, market)
}

#[test]
fn a_missed_goal_that_is_corrected_within_the_rest_pays_once() {
    let mut rig = Rig::new(NEWEST);
    let Markets { match_odds: market, over_under, .. } = rig.open_match();
    rig.wager(market, "The Draw", 10_000);
    rig.bet(market, 1, Side::Back, 500, 700);
    rig.give(TOKEN, score(&rig, ["", "0-0", "1-1"]));
    let pending = rig.cell().pending_result(market).unwrap();
    assert_eq!((pending.winners, pending.seconds_left, rig.gains()), (vec!["The Draw".into()], Some(REST_S), UNPAID));
    assert_eq!(rig.run(Command::Open { market }), Verdict::Refused(Refusal::ResultPending));
    assert_eq!(rig.state(over_under).view.summary.status, MarketStatus::Closed, "nothing was at stake there");

    rig.wait_s(REST_S - 1);
    rig.give(TOKEN, score(&rig, ["", "0-0", "2-1"]));
    rig.wait_s(REST_S - 1);
    assert_eq!(rig.gains(), UNPAID);
    rig.wait_s(2);
    assert_eq!((rig.gains(), rig.state(market).view.settlement), ([-10_000, 10_000], 1));
}

#[test]
fn a_repeat_does_not_prolong_the_rest() {
    let (mut rig, market) = resting(KEY);
    rig.wait_s(REST_S - 1);
    assert_eq!((rig.give(KEY, settle(&rig, market, &[1, 0, 0])), rig.gains()), (Verdict::Done, UNPAID));
    assert_eq!(rig.cell().markets().settled_since(u64::MAX).count(), 0);
    rig.wait_s(2);
    assert_eq!(rig.gains(), [9_500, -10_000]);
}

#[test]
fn another_result_stops_the_rest_until_a_second_person_decides() {
    for (approves, at_once, later) in [(true, [-10_000, 9_500], [-10_000, 9_500]), (false, UNPAID, [9_500, -10_000])] {
        let (mut rig, market) = resting(KEY);
        let Verdict::ApprovalRequired(approval) = rig.give(ANN, settle(&rig, market, &[0, 1, 0])) else { panic!() };
        rig.wait_s(2 * REST_S);
        assert_eq!((rig.by(BOB, confirm(market)), rig.gains()), (Verdict::Refused(Refusal::ApprovalPending), UNPAID));
        rig.decide(BOB, approval, approves).unwrap();
        rig.drain();
        assert_eq!(rig.gains(), at_once);
        rig.wait_s(REST_S + 1);
        assert_eq!(rig.gains(), later);
    }
}

#[test]
fn only_another_person_or_the_operator_confirms() {
    let own = || Verdict::Refused(Refusal::OwnProposal);
    for (giver, confirmer, verdict) in [
        (ANN, ANN, own()),
        (KEY, MAKER, own()),
        (ANN, KEY, Verdict::Forbidden),
        (ANN, BOB, Verdict::Done),
        (KEY, TOKEN, Verdict::Done),
    ] {
        let (mut rig, market) = resting(giver);
        assert_eq!(rig.by(confirmer, confirm(market)), verdict);
        rig.drain();
        assert_eq!(rig.gains(), if verdict == Verdict::Done { [9_500, -10_000] } else { UNPAID });
    }
}

#[test]
fn an_outage_does_not_use_up_the_rest() {
    let (mut rig, _) = resting(ANN);
    rig.now += 3_600_000;
    rig.wait_s(REST_S - 1);
    assert_eq!(rig.gains(), UNPAID);
    rig.wait_s(1);
    assert_eq!(rig.gains(), [9_500, -10_000]);
}

#[test]
fn after_a_restore_only_a_confirmation_pays() {
    let (rig, market) = resting(ANN);
    let (mut cell, out) = (rig.cell().clone(), &mut Out::new([].into()));
    cell.recover(rig.now, None, out);
    let mut pass = |cell: &mut Cell, from: u64| {
        (from..from + 30).for_each(|second| cell.fire(rig.now + 1_000 * second, out));
        cell.wallet(BACKER).unwrap().available().0 - OPENING
    };
    assert_eq!((pass(&mut cell, 0), cell.lifecycle().result_counts()), (-10_000, (1, 1)));
    let command = Command::By(Attributed { actor: BOB, reason: String::new(), command: confirm(market) }.into());
    assert_eq!(cell.apply(rig.now + 30_000, command, &mut Out::new([].into())), Verdict::Done);
    assert_eq!((pass(&mut cell, 30), cell.lifecycle().result_counts()), (9_500, (0, 0)));
}

#[test]
fn a_non_runner_during_the_rest_reduces_the_payout() {
    let (mut rig, market) = resting(ANN);
    let winner = Command::RemoveRunner { market, runner: RunnerId(1), factor: 20_000, reference: rig.reference() };
    assert_eq!(rig.run(winner), Verdict::Refused(Refusal::InvalidResult));
    rig.remove_third(market);
    rig.wait_s(REST_S + 1);
    assert_eq!(rig.gains(), [5_700, -6_000]);
}

#[test]
fn a_ticket_waits_for_the_payout() {
    let mut rig = Rig::new(NEWEST);
    let markets = rig.open_match();
    rig.single(BACKER, (markets.match_odds, "Ash"), 250, 1_000);
    rig.give(TOKEN, score(&rig, ["", "0-0", "1-0"]));
    rig.wait_s(REST_S - 1);
    assert_eq!(rig.gains(), [-1_000, 0]);
    rig.wait_s(3);
    assert_eq!(rig.gains(), [1_500, 0]);
}

#[test]
fn a_goal_does_not_wait_with_its_half_time_score() {
    let mut rig = office(NEWEST, 1_000);
    let markets = rig.match_in_play();
    rig.wager(markets.half_time, "Ash", 10_000);
    rig.bet(markets.match_odds, 1, Side::Lay, 300, 5_000);
    assert!(matches!(rig.give(KEY, score(&rig, ["1-0", "1-0", ""])), Verdict::ApprovalRequired(_)));
    assert_eq!((rig.event().board.live, rig.event().board.half_time), ("1-0".parse().ok(), None));
    assert_eq!((rig.event().markets[0].status, rig.gains()), (MarketStatus::Suspended, UNPAID));
}

#[test]
fn abandoning_pays_what_the_score_has_decided_line_by_line() {
    for (actor, threshold) in [(ANN, 1_000), (TOKEN, 1_000_000)] {
        let mut rig = office(NEWEST, threshold);
        let markets = rig.match_in_play();
        rig.wager(markets.match_odds, "Ash", 1_000);
        rig.wager(markets.over_under, "Over", 200);
        rig.wager(markets.goal_lines, "Over 1.5", 30);
        rig.wager(markets.goal_lines, "Over 2.75", 4_000);
        rig.ok(score(&rig, ["2-0", "", ""]));
        let verdict = rig.give(actor, call(MatchAction::Abandon { reference: rig.reference() }));
        assert_eq!(rig.gains(), [-5_230; 2]);
        match verdict {
            Verdict::ApprovalRequired(approval) => {
                assert!(rig.cell().approval(approval).unwrap().deed.detail.contains("2-0"));
                assert_eq!(rig.decide(BOB, approval, true), Ok(ActOutcome::Done));
                rig.drain();
            }
            _ => rig.wait_s(REST_S + 1),
        }
        assert_eq!(rig.gains(), [230, -230]);
    }
}

#[test]
fn a_resting_abandonment_follows_a_goal_that_is_taken_back() {
    for feed in [TOKEN, KEY] {
        let mut rig = Rig::new(NEWEST);
        let markets = rig.match_in_play();
        rig.wager(markets.over_under, "Over", 10_000);
        rig.ok(score(&rig, ["1-1", "", ""]));
        rig.give(feed, call(MatchAction::Abandon { reference: rig.reference() }));
        if let Verdict::ApprovalRequired(approval) = rig.give(feed, score(&rig, ["1-0", "", ""])) {
            rig.wait_s(2 * REST_S);
            assert_eq!((feed, rig.gains()), (KEY, UNPAID));
            rig.decide(BOB, approval, true).unwrap();
        }
        rig.wait_s(REST_S + 1);
        assert_eq!((rig.gains(), rig.event().board.live), ([0, 0], "1-0".parse().ok()));
    }
}

#[test]
fn voiding_a_match_is_another_result_where_a_score_rests() {
    let mut rig = office(NEWEST, 1_000_000);
    let market = rig.open_match().match_odds;
    rig.wager(market, "Ash", 10_000);
    rig.give(KEY, score(&rig, ["", "0-0", "1-0"]));
    let Verdict::ApprovalRequired(approval) = rig.give(ANN, call(MatchAction::Void { reference: rig.reference() }))
    else {
        panic!()
    };
    rig.wait_s(2 * REST_S);
    assert_eq!(rig.gains(), UNPAID);
    rig.decide(BOB, approval, true).unwrap();
    rig.drain();
    assert_eq!(rig.gains(), [0, 0]);
}

#[test]
fn a_market_follows_the_score_after_a_voided_bet_and_one_that_did_not_is_listed() {
    let older = format::CORRECTIONS;
    for (voided_in, corrected_in, gain, listed) in
        [(NEWEST, NEWEST, -1_000, 0), (older, NEWEST, -1_000, 0), (older, older, 1_000, 1)]
    {
        let mut rig = Rig::new(voided_in);
        let market = rig.open_match().match_odds;
        rig.wager(market, "The Draw", 1_000);
        let [small, _] = rig.trade(market, 1, 200, 5);
        rig.give_at_once(["", "0-0", "1-1"]);
        assert_eq!(rig.correct(void(market, small)), Verdict::Done);
        rig.ok(Command::Raise { format: corrected_in });
        rig.give_at_once(["", "", "2-1"]);
        rig.ok(Command::Raise { format: NEWEST });
        let AdminOutcome::WrongResults(wrong) = rig.cell().query_admin(&AdminQuery::WrongResults) else { panic!() };
        assert_eq!(Vec::from_iter(wrong.iter().map(|it| it.winners.concat())), vec!["Ash"; listed]);
        assert_eq!(rig.gains(), [gain, -gain]);
    }
}

impl Rig {
    fn give_at_once(&mut self, scores: [&str; 3]) {
        self.ok(score(self, scores));
        self.drain();
    }
}
