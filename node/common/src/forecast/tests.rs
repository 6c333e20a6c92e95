//! Each term of the prediction, on loads whose result can be worked out by hand.

use proptest::prelude::*;

use super::{
    calendar::{Calendar, Kind},
    peak::{minutes_needed, predict},
    series::Series,
    sizing::{NODES_MAX, Stabilizer, nodes_for},
    *,
};

const LEAD: Minute = 30;
/// Noon of the tenth day.
const NOW: Minute = 9 * DAY_MINUTES + 720;
const FOOTBALL: Kind = Some(1);

fn series(load: impl Fn(Minute) -> u64) -> Series {
    Series::new(0, (0..NOW + DAY_MINUTES).map(|minute| Some(load(minute))))
}

fn football(starts: impl IntoIterator<Item = Minute>) -> Calendar {
    starts.into_iter().map(|start| (start, FOOTBALL)).collect()
}

#[test]
fn without_a_pattern_the_prediction_is_the_mean_of_the_known_recent_minutes() {
    let of = |loads: [Option<u64>; 4]| predict(&Series::new(NOW - 4, loads), &Calendar::default(), NOW, LEAD);
    assert_eq!(of([Some(9_000), Some(100), Some(200), Some(600)]), Some(300));
    assert_eq!(of([Some(9_000), Some(100), None, Some(200)]), Some(150));
    assert_eq!(of([Some(9_000), None, None, None]), None);
}

#[test]
fn a_daily_rise_counts_once_it_is_within_the_lead_time_on_most_days() {
    for (days, minutes_ahead, expected) in [(7, 30, 300), (7, 31, 100), (4, 10, 300), (3, 10, 100)] {
        let is_peak = |minute| (1..=days).any(|day| minute == NOW + minutes_ahead - day * DAY_MINUTES);
        let load = series(|minute| if is_peak(minute) { 300 } else { 100 });
        assert_eq!(predict(&load, &Calendar::default(), NOW, LEAD), Some(expected), "{days} days, {minutes_ahead}");
    }
}

#[test]
fn a_daily_fall_does_not_lower_the_prediction() {
    let load = series(|minute| if minute % DAY_MINUTES < 720 { 100 } else { 10 });
    assert_eq!(predict(&load, &Calendar::default(), NOW, LEAD), Some(100));
}

#[test]
fn a_first_event_doubles_the_load_from_an_hour_before_to_150_minutes_after() {
    let load = series(|_| 100);
    for (starts_in, lead, expected) in [(61, 30, 100), (60, 30, 200), (-150, 30, 200), (-151, 30, 100), (90, 90, 200)] {
        assert_eq!(predict(&load, &football([NOW + starts_in]), NOW, lead), Some(expected), "{starts_in}");
    }
}

#[test]
fn an_event_rises_like_the_second_largest_of_the_last_eight_of_its_kind() {
    // The newest first. The ninth is too old to count.
    let peaks = [300, 900, 100, 700, 200, 400, 500, 600, 1_000];
    let earlier: Vec<(Minute, u64)> = (1..).map(|n| NOW + 10 - n * 500).zip(peaks).collect();
    let load = series(|minute| earlier.iter().find(|(start, _)| *start == minute).map_or(100, |(_, peak)| *peak));
    for (kind, expected) in [(FOOTBALL, 700), (Some(2), 200)] {
        let calendar = earlier.iter().map(|(start, _)| (*start, FOOTBALL)).chain([(NOW + 10, kind)]).collect();
        assert_eq!(predict(&load, &calendar, NOW, LEAD), Some(expected));
    }
}

#[test]
fn a_rise_from_no_load_is_limited() {
    let load = series(|minute| if minute >= NOW - 500 { 5_000 } else { 0 });
    assert_eq!(predict(&load, &football([NOW - 500, NOW]), NOW, LEAD), Some(50_000));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn dropping_the_minutes_that_are_not_needed_changes_no_prediction(
        old in prop::collection::vec(0..2 * DAY_MINUTES, 1..20),
        starts_in in -150_i64..120,
        lead in 1_i64..120,
    ) {
        let load = |minute: Minute| 1_000 + minute.cast_unsigned().pow(2) % 9_973;
        let calendar = football(old.into_iter().chain([NOW + starts_in]));
        let needed = minutes_needed(&calendar, NOW, lead).into_iter().flatten();
        let pruned = Series::sparse(0..NOW, needed.filter(|minute| *minute >= 0).map(|minute| (minute, load(minute))));
        prop_assert_eq!(predict(&pruned, &calendar, NOW, lead), predict(&series(load), &calendar, NOW, lead));
    }

    #[test]
    fn altering_later_load_changes_no_earlier_prediction(
        seed in 1_u64..1_000,
        starts in prop::collection::vec(NOW - 600..NOW + 100, 1..20),
        lead in 1_i64..120,
        later in prop_oneof![Just(0), Just(1_000_000)],
    ) {
        let load = |minute: Minute| 1_000 + minute.cast_unsigned() * seed % 997;
        let (original, altered) = (series(load), series(|minute| if minute < NOW { load(minute) } else { later }));
        let calendar = football(starts);
        for now in NOW - 20..=NOW {
            prop_assert_eq!(predict(&original, &calendar, now, lead), predict(&altered, &calendar, now, lead));
        }
        prop_assert_ne!(predict(&original, &calendar, NOW + 3, lead), predict(&altered, &calendar, NOW + 3, lead));
    }
}

#[test]
fn nodes_carry_the_load_and_the_headroom() {
    for (load, headroom, expected) in [(0, 25, 0), (800, 25, 1), (801, 25, 2), (1_000, 0, 1), (u64::MAX, 25, NODES_MAX)]
    {
        assert_eq!(nodes_for(load, 1_000, headroom), expected, "{load}");
    }
}

#[test]
fn growth_is_immediate_and_each_step_down_waits_for_the_quiet_time() {
    let mut stabilizer = Stabilizer::new(10);
    for (now, needed, desired) in [(0, 3, 3), (1, 7, 7), (5, 5, 7), (11, 3, 7), (12, 3, 5), (16, 3, 3), (17, 4, 4)] {
        assert_eq!(stabilizer.update(now, needed), desired, "at {now}");
    }
}
