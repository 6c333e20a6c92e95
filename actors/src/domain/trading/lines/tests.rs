use proptest::prelude::*;

use super::*;
use crate::domain::{
    trading::position::{cost, liability},
    types::{EventId, Side},
};

fn market(kind: LineKind, quarters: impl IntoIterator<Item = i16>) -> MarketDefinition {
    let names = if kind == LineKind::Goals { ["Under", "Over"] } else { ["Home", "Away"] };
    let selections = [0, 1].map(|at| RunnerDefinition { id: RunnerId(at as u64 + 1), name: names[at].into() });
    let runners = kind.runners(&selections, quarters.into_iter().map(Handicap)).unwrap();
    MarketDefinition { runners, winners: 0, ..MarketDefinition::win(EventId(1), "Match", []) }
}

#[test]
fn an_id_tells_its_selection_and_handicap() {
    for selection in [0, 1, RUNNER_ID_MAX].map(RunnerId) {
        for handicap in (-QUARTERS_MAX..=QUARTERS_MAX).map(Handicap) {
            let id = selection.at(handicap).unwrap();
            assert_eq!((id.selection(), id.handicap(), id.at(handicap)), (selection, handicap, Some(id)));
            assert_eq!(format!("{handicap:+}").parse(), Ok(handicap));
            assert!(id.0 < 1 << 53);
        }
    }
    assert_eq!(RunnerId(7).at(Handicap(-1)), Some(RunnerId(10_000_000_007)));
    assert_eq!(RunnerId(10_000_000_007).at(Handicap(1)), None);
    assert_eq!(RunnerId(10_000_000_007).at(Handicap::ZERO), None);
    assert_eq!(RunnerId(u64::MAX).selection(), RunnerId(u64::MAX));
}

#[test]
fn handicaps_and_scores_are_read_as_typed() {
    assert_eq!([" −0.250", "+1.50", "2.", "-0"].map(|text| text.parse::<Handicap>().unwrap().0), [-1, 6, 8, 0]);
    for bad in ["", "0.3", "0.025", "1000", "--1", "-+1", "1,5"] {
        assert!(bad.parse::<Handicap>().is_err(), "{bad}");
    }
    assert_eq!(["2-1", "2 – 1", "2:1"].map(str::parse), [Ok(Score { home: 2, away: 1 }); 3]);
    assert!(["2", "2-", "-1-2", "2-1-0"].iter().all(|text| text.parse::<Score>().is_err()));
}

#[test]
fn runners_must_be_pairs_of_one_kind() {
    assert_eq!(market(LineKind::Handicap, -16..=16).check_lines(), Ok(()));
    assert_eq!(market(LineKind::Goals, 2..102).check_lines(), Ok(()));
    let changed = |kind, change: fn(&mut Vec<RunnerDefinition>)| {
        let mut definition = market(kind, 2..5);
        change(&mut definition.runners);
        definition
    };
    for (definition, cause) in [
        (market(LineKind::Goals, 2..103), "1 to 100 pairs"),
        (market(LineKind::Goals, 1..3), "at least 0.5"),
        (market(LineKind::Handicap, [1, 2, 1]), "repeats a line"),
        (changed(LineKind::Handicap, |runners| runners.truncate(5)), "pairs"),
        (changed(LineKind::Handicap, |runners| runners.swap(2, 3)), "same two selections"),
        (changed(LineKind::Handicap, |runners| runners.swap(3, 5)), "opposite handicaps"),
        (changed(LineKind::Goals, |runners| runners.reverse()), "must be under"),
    ] {
        let error = definition.check_lines().unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn fractions_are_a_result_only_if_a_score_gives_them() {
    let definition = market(LineKind::Handicap, -4..=-2);
    let mut fractions = definition.line_fractions(&MarketResult::Score(Score { home: 2, away: 1 }), false).unwrap();
    let stored = Some(fractions.clone());
    fractions.reverse();
    assert_eq!(definition.line_fractions(&MarketResult::Fractions(fractions.clone()), false), stored);
    fractions[0].1.numerator = 1;
    assert_eq!(definition.line_fractions(&MarketResult::Fractions(fractions), false), None);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_score_costs_more_than_the_exposure_or_pays_less_than_the_least_profit(
        is_goals in any::<bool>(),
        bets in prop::collection::vec((0..16u16, any::<bool>(), 1..2_000i64, 101..500u32), 1..8),
        (home, away) in (0..4u16, 0..4u16),
    ) {
        let definition = if is_goals { market(LineKind::Goals, 2..10) } else { market(LineKind::Handicap, -4..4) };
        let mut positions = Positions::default();
        for (runner, is_back, stake, price) in bets {
            let (side, stake) = (if is_back { Side::Back } else { Side::Lay }, Minor(stake));
            let mut unmatched = positions.clone();
            unmatched.get_mut(runner).reopen(side, Minor::ZERO, cost(side, stake, price));
            positions.get_mut(runner).fill(side, stake, liability(stake, price));
            prop_assert!(exposure(&positions) <= exposure(&unmatched), "a fill raised the exposure");
        }
        let results: Vec<_> = definition.line_results(Score { home, away }).map(|(_, result)| result).collect();
        let least = least_profit(&definition, &positions);
        prop_assert!(net(&results, &positions) >= least && least >= -exposure(&positions));
    }
}
