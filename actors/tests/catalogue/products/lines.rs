//! Handicaps and goal lines: the worked examples of `docs/football.md`.

use stakehold_actors::domain::{
    ordering::order_details::BetOutcome,
    trading::lines::LineKind,
    types::{RunnerDefinition, Score},
};

use super::*;

fn lines(kind: LineKind, lines: &[&str]) -> MarketDefinition {
    let selections = [1, 2].map(|id| RunnerDefinition { id: RunnerId(id), name: id.to_string() });
    let runners = kind.runners(&selections, lines.iter().map(|line| line.parse().unwrap())).unwrap();
    MarketDefinition { runners, winners: 0, ..definition(0) }
}

fn handicaps() -> Table {
    Table::of(lines(LineKind::Handicap, &["-1", "-0.75", "-0.5", "-0.25", "0"]), MarketOptions::default())
}

fn at(selection: u64, handicap: &str) -> u64 {
    RunnerId(selection).at(handicap.parse().unwrap()).unwrap().0
}

impl Table {
    /// Settles or corrects, and pays out.
    fn score(&mut self, score: &str) {
        let (market, result, reference) = (self.id, MarketResult::Score(score.parse().unwrap()), self.rig.reference());
        self.rig.ok(match self.market().settlement() {
            0 => Command::Settle { market, result, reference },
            _ => Command::Resettle { market, result, reference },
        });
        self.rig.drain();
    }
}

#[test]
fn each_example_pays_its_net_also_as_a_correction() {
    for (kind, runner, score, net, outcome) in [
        (LineKind::Handicap, at(1, "-0.25"), "1-1", -5_000, BetOutcome::Lost),
        (LineKind::Handicap, at(1, "-0.75"), "2-1", 4_500, BetOutcome::Won),
        (LineKind::Handicap, at(1, "-1"), "2-1", 0, BetOutcome::Void),
        (LineKind::Handicap, at(2, "+0.25"), "1-1", 4_500, BetOutcome::Won),
        (LineKind::Handicap, at(2, "0"), "1-1", 0, BetOutcome::Void),
        (LineKind::Handicap, at(2, "+0.5"), "1-1", 9_000, BetOutcome::Won),
        (LineKind::Goals, at(2, "2.25"), "1-1", -5_000, BetOutcome::Lost),
        (LineKind::Goals, at(1, "2.25"), "2-1", -10_000, BetOutcome::Lost),
    ] {
        for earlier in [None, Some("5-0")] {
            let mut table = match kind {
                LineKind::Handicap => handicaps(),
                LineKind::Goals => Table::of(lines(kind, &["2", "2.25"]), MarketOptions::default()),
            };
            table.hold(runner, Back, 190, 10_000);
            let order = table.market().orders_of(AccountId(1))[0].order;
            earlier.into_iter().chain([score]).for_each(|score| table.score(score));
            assert_eq!((table.gain(1), table.gain(2)), (net, -net), "{runner} at {score}");
            let cleared = table.rig.detail(order).facts.cleared.unwrap();
            assert_eq!((cleared.outcome, cleared.profit), (outcome, Minor(net)), "{runner} at {score}");
        }
    }
}

#[test]
fn bets_offset_each_other_only_on_one_line() {
    let mut table = handicaps();
    table.hold(at(1, "-0.5"), Back, 190, 10_000);
    table.hold(at(2, "+0.5"), Back, 200, 10_000);
    assert_eq!(table.margin(1), 1_000);
    table.hold(at(1, "-1"), Lay, 250, 2_000);
    assert_eq!(table.margin(1), 4_000);
    table.score("3-0");
    assert_eq!(table.gain(1), -4_000);
}

#[test]
fn a_cash_out_hedges_each_line_and_promises_nothing_that_a_push_takes_away() {
    for (line, value, score) in [("-0.5", 5_000, "0-1"), ("-0.75", 2_500, "1-0"), ("-1", 0, "1-0")] {
        let mut table = handicaps();
        table.hold(at(1, line), Back, 300, 10_000);
        table.bet(3, limit(at(1, line), Back, 200, 50_000));
        assert_eq!(table.cash_out_share(10_000), (value, vec![(at(1, line), Lay, 15_000)]));
        assert_eq!(table.margin(1), 0);
        table.score(score);
        assert_eq!(table.gain(1), value, "{line}");
    }
}

#[test]
fn what_does_not_fit_lines_is_refused() {
    let definition = lines(LineKind::Handicap, &["-0.5"]);
    let refused = Verdict::Refused(Refusal::InvalidDefinition);
    assert_eq!(create(&mut Rig::new(11), definition.clone(), MarketOptions::default()), refused);
    assert_eq!(create(&mut Rig::new(format::NEWEST), definition, options(None, false)), refused);

    let (mut table, mut plain) = (handicaps(), Table::new());
    let (market, reference) = (table.id, table.rig.reference());
    let removal = Command::RemoveRunner { market, runner: RunnerId(1), factor: 0, reference };
    assert_eq!(table.rig.run(removal), Verdict::Refused(Refusal::RemovalNotAllowed));
    for (table, result) in [
        (&mut table, MarketResult::FinishingOrder(vec![vec![RunnerId(1)]])),
        (&mut plain, MarketResult::Score(Score::default())),
    ] {
        let settle = Command::Settle { market: table.id, result, reference: table.rig.reference() };
        assert_eq!(table.rig.run(settle), Verdict::Refused(Refusal::InvalidResult));
    }
}
